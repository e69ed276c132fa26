"""The web page moves to a node on another host."""

from support import ENDLESS, REPOSITORY, SIGKILL
from support.browser import HOSTILE, launch_chromium, open_tab, save_screenshots

PENGUINS = ["--train", REPOSITORY / "docs/examples/penguins.csv", "--label", "species"]


def test_the_page_moves_to_another_host_with_the_typed_row_but_without_the_token(swarm, lab):
    lab.run("up 4")
    token = ["--http-token-file", swarm.write("token", "secret")]
    first = lab.start(1, *PENGUINS, *ENDLESS, "--http", "0.0.0.0:7421", *token)
    lab.start(2, "--http", "127.0.0.1:7421")  # The browser cannot reach this page.
    lab.start(3, "--http", "0.0.0.0:7421")
    with lab.on(3) as third:
        third.await_own_updates()

    with lab.network(4), launch_chromium(hosts="10.77.0.*") as browser:
        page = open_tab(browser, "http://10.77.0.1:7421/#token=secret")
        page.wait_for_text("#members", "h3")
        page.page.get_by_label("island").select_option("Biscoe")
        row = {"body_mass_g": "5500", "bill_depth_mm": f"{HOSTILE} &field=#%"}
        for label, text in row.items():
            page.page.get_by_label(label).fill(text)
        first.signal(SIGKILL)

        page.wait_for_text("#move-note", "h1 stopped responding, so this page has moved to h3")
        assert page.page.url == "http://10.77.0.3:7421/"
        assert "add #token=TOKEN" in page.text("#token-note")
        assert {label: page.page.get_by_label(label).input_value() for label in row} == row
        assert page.page.get_by_label("island").input_value() == "Biscoe"
        assert "Gentoo" in page.ask({"bill_depth_mm": "14", "flipper_length_mm": "225"}).inner_text()
        save_screenshots(page, "moved")
