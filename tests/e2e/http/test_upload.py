"""Uploads of result files at the end of a run, including failures and retries."""

import json
import os
import re
import ssl

from support import (
    DATA,
    FILES,
    HOGWILD,
    SIGKILL,
    SwarmTest,
    clean_environment,
    hogwild,
    needs_tool,
    run,
    wait_until,
)
from support.terminal import Terminal, strip_ansi_escapes
from support.upload_server import Target

TABLE_HEADING = r" +seconds +epoch +rows .* test_loss +accuracy\n"


class Upload(SwarmTest):
    def train(self, *arguments):
        node = self.start("node-1", *DATA, "--epochs", "1", *arguments)
        node.assert_ends(limit=40)
        return node

    def test_a_busy_server_is_retried_and_the_report_is_sent_last_with_all_links(self):
        with Target([503]) as target:
            node = self.train("--upload", target.url, "--upload-model")
            self.assertEqual(sorted(target.stored), FILES)
            self.assertEqual(len(target.requests), len(FILES) + 1)
            self.assertEqual(target.requests[-1], "/report.json")
            for name in ["model.liblinear", "weights.csv", "val_stats.csv", "train_stats.csv"]:
                self.assertEqual(target.stored[name], (node.out / name).read_bytes())
            sent = json.loads(target.stored["report.json"])
            self.assertEqual(set(sent["links"]), set(FILES) - {"report.json"})
            self.assertEqual(node.report()["links"]["report.json"], f"{target.url}/link/report.json")
            self.assertIn(f"{target.url}/link/weights.csv", target.stored["report.html"].decode())

    def test_a_rejected_file_is_reported_and_the_others_are_uploaded(self):
        with Target([403]) as target:
            node = self.train("--upload", target.url, "--upload-model", "--on-finish", "exit")
            report = node.report()
            self.assertEqual(set(report["links"]), set(FILES) - {"model.liblinear"})
            self.assertEqual(list(report["upload"]["errors"]), ["model.liblinear"])
            self.assertIn("403", report["upload"]["errors"]["model.liblinear"])
            self.assertRegex(node.stdout, TABLE_HEADING)

    def test_the_report_command_retries_a_failed_upload(self):
        with Target([403] * len(FILES)) as target:
            node = self.train("--upload", target.url, "--upload-model")
            self.assertFalse(node.report()["links"])
        retry_command = re.search(r'again="hogwild (report \S+) --upload', node.log).group(1).split()
        with Target([500]) as target:
            completed = hogwild(*retry_command, "--upload", target.url, "--upload-model")
            self.assertIn(f"to {target.url}", completed.stderr)
            self.assertEqual(sorted(target.stored), FILES)
            for name in FILES:
                self.assertIn(f"{name}  {target.url}/link/{name}", completed.stdout)
            links = node.report()["links"]
            self.assertEqual(set(links), set(FILES))
            printed = hogwild("report", node.out)
            self.assertIn(links["weights.csv"], printed.stdout)
            self.assertIn(links["weights.csv"], (node.out / "report.html").read_text())
        with Target([403] * len(FILES)) as target:
            completed = hogwild("report", node.out, "--upload", target.url, "--upload-model", code=1)
            self.assertIn("model.liblinear was not sent", completed.stderr)
        hogwild("report", self.directory, code=3)
        hogwild("report", self.write("report.json", "{}").parent, code=3)

    def test_a_proxy_from_the_environment_is_used_and_reported(self):
        with Target() as proxy:
            node = self.train()
            completed = hogwild(
                "report",
                node.out,
                "--upload",
                "http://upload.invalid/x",
                "--upload-model",
                env=clean_environment(http_proxy=proxy.url),
            )
            self.assertIn(f"through the proxy {proxy.url[7:]}", completed.stderr)
            self.assertEqual(proxy.requests[0], "http://upload.invalid/x/model.liblinear")

    @needs_tool("openssl")
    def test_https_requires_a_trusted_certificate(self):
        certificate, key = self.certificate()
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(certificate, key)
        with Target(tls=context) as target:
            url = target.url.replace("http:", "https:")
            node = self.train("--upload", url, "--upload-model", "--ca-file", certificate)
            self.assertEqual(sorted(target.stored), FILES, node.log)
            target.stored.clear()
            untrusted = run("report", node.out, "--upload", url, "--upload-model")
            self.assertEqual((untrusted.returncode, target.stored), (1, {}))
            self.assertIn("certificate that is not trusted", untrusted.stderr)
            hogwild(
                "report",
                node.out,
                "--upload",
                url,
                "--upload-model",
                env=clean_environment(SSL_CERT_FILE=str(certificate)),
            )
            self.assertEqual(sorted(target.stored), FILES)

    def test_an_unreachable_server_does_not_fail_the_run_and_the_statistics_are_printed(self):
        node = self.train("--upload", "http://127.0.0.1:9")
        node.await_log("upload_failed")
        self.assertRegex(node.stdout, TABLE_HEADING)
        updates = [line.split(",")[1] for line in (node.out / "val_stats.csv").read_text().splitlines()[1:]]
        self.assertEqual([line.split()[2] for line in node.stdout.splitlines()[1:]], updates)
        self.assertFalse(node.report()["links"])
        self.assertEqual(sorted(os.listdir(node.out)), FILES)

    def test_the_result_is_shown_during_the_upload_and_a_failure_afterwards(self):
        with Target(["stall", *[403] * len(FILES)]) as target:
            command = [HOGWILD, "local", "async", 2, 0, *DATA, "--epochs", 1, "--out", self.directory]
            terminal = self.enterContext(Terminal([*command, "--upload", target.url]))
            self.assertTrue(target.stalled.wait(40))
            terminal.await_text("model identical on both nodes")
            self.assertNotIn("test_loss", terminal.read())  # level 0 shows no table
            target.released.set()
            self.assertEqual(terminal.end(), 0, terminal.read())
        screen = strip_ansi_escapes(terminal.read())
        self.assertRegex(screen, rf"\nThe upload to {target.url} failed \(.* 403 .*report\.html\.\n{TABLE_HEADING}")
        self.assertEqual((screen.count("model identical"), screen.count("event=")), (1, 0), screen)

    def test_a_signal_during_the_upload_does_not_hide_the_result(self):
        with Target(["stall"]) as target:
            node = self.start("node-1", *DATA, "--epochs", "1", "--upload", target.url)
            self.assertTrue(target.stalled.wait(40))
            node.await_log("event=result ")
            node.process.terminate()
            node.assert_ends(0, "event=result ")
            self.assertEqual(node.report()["node"]["state"], "finished")

    def test_a_node_that_does_not_upload_logs_the_command_to_do_so(self):
        run = [*DATA, "--epochs", 1]
        _, second = self.start_together(run, [*run, "--upload", "http://127.0.0.1:9"])
        second.assert_ends(0, r"event=not_uploaded again=\"hogwild report \S+ --upload http://127.0.0.1:9")

    def test_the_next_member_uploads_the_files_if_the_uploader_dies(self):
        with Target(["stall"]) as target:
            nodes = self.start_swarm(3, "--epochs", "1", "--upload", target.url, "--upload-model")
            self.assertTrue(target.stalled.wait(40))
            uploader = wait_until(
                lambda: next((node for node in nodes if "event=uploading" in node.log), None), "an uploader"
            )
            uploader.signal(SIGKILL)
            rest = [node for node in nodes if node is not uploader]
            report = self.assert_same_result(rest, accuracy=0.5)
            self.assertEqual(sorted(target.stored), FILES)
            self.assertIn("report.json", report["links"])
            self.assertEqual(len({str(node.report()["links"]) for node in rest}), 1)
