"""The main job on machines that differ from a developer's. In each, it works, or an error names the cure.

The sections drop one kind of assumption each. `.ci/run` runs the tests that are marked `smoke` or `default`.
"""

import fcntl
import json
import pathlib
import random
import re
import resource
import shutil
import subprocess

import pytest

from support import (
    ANY_PORTS,
    DATA,
    ENDLESS,
    HOGWILD,
    IDLE,
    LIMIT_SECONDS,
    REPOSITORY,
    SGD,
    clean_environment,
    connect,
    hogwild,
    memory_limit,
    needs_root,
    needs_tool,
    own_network,
    run,
    shell,
    synthetic_file,
    wait_until,
)
from support.host import control_group
from support.upload_server import SENT_FILES, Target, make_server_tls, strip_run_id
from support.wordnet import needs_wordnet, read_noun_topics

PENGUINS = REPOSITORY / "docs/examples/penguins.csv"
MEBIBYTE = 1 << 20
TINY_DATA = "synth:rcv1?n=500"
MANY_THREADS = ("--threads", 64)  # the default on a host with 64 CPUs
# The commands that train, with the arguments that they need beside the job.
TRAINING_COMMANDS = {
    "train": ["train"],
    "node": ["node", *ANY_PORTS],
    "local": ["local", "async", 2, "--first-port", 0],
}


def run_command(*command, cwd=None, **variables):
    """Runs any command, which must succeed, with additional environment variables. Returns all its output."""
    completed = subprocess.run(
        list(map(str, command)),
        cwd=cwd,
        env=clean_environment(**variables),
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        timeout=LIMIT_SECONDS,
        check=False,
    )
    assert completed.returncode == 0, completed.stdout
    return completed.stdout


def install_file(source, destination):
    destination.parent.mkdir(parents=True, exist_ok=True)
    shutil.copy(source, destination)


def install_program(root):
    """Copies the program to /hogwild below `root`, with its libraries. A static program has none."""
    install_file(HOGWILD, root / "hogwild")
    for library in re.findall(r"\s/(\S+) \(0x", shell(f"ldd {HOGWILD} || true")):
        install_file(f"/{library}", root / library)


# ---- Networks -------------------------------------------------------------------------------------------------------


class Machines:
    """Hosts that share the private network 10.77.0.0/24, and whose nodes choose their own addresses.

    The default route of each host leads to another network, in which it has the address 10.0.2.15, as under Vagrant.
    """

    def __init__(self, swarm, lab, count):
        self.key = swarm.write("cluster.key", hogwild("keygen").stdout)
        self._swarm, self._lab = swarm, lab
        lab.run(f"up {count}")
        for host in range(1, count + 1):
            with lab.network(host):
                shell("ip link add wan type veth peer name router && ip link set wan up && ip link set router up")
                shell("ip address add 10.0.2.15/24 dev wan && ip route replace default via 10.0.2.2")

    def start(self, host, name, *arguments, port=7420, **options):
        access = [] if {"--insecure", "--key-file"} & set(arguments) else ["--key-file", self.key]
        with self._lab.network(host):
            return self._swarm.start(name, "--gossip", port, *access, *arguments, **options)


def list_addresses(report):
    return {node["name"]: node["gossip"] for node in report["nodes"]}


@needs_wordnet
@needs_tool("openssl")
@pytest.mark.smoke
def test_without_root_a_machine_joins_over_a_second_network_and_the_result_is_uploaded_over_https(swarm, lab):
    machines = Machines(swarm, lab, 2)
    lines = (f"{'person' if topic == 'topic-18' else 'other'}\t{text}\n" for topic, text in read_noun_topics()[::4])
    job = [swarm.write("nouns.txt", lines), "--from", "text", "--test", "10%", "--expect", 2]
    certificate, key = swarm.certificate()
    with lab.network(1):
        target = swarm.enter(Target(tls=make_server_tls(certificate, key)))
    program = swarm.as_nobody()
    shell(f"chown -R nobody {swarm.directory}")

    head = machines.start(1, "head", *job, "--upload", target.url, "--ca-file", certificate, program=program)
    worker = machines.start(2, "worker", "--join", "10.77.0.1", program=program)
    report = swarm.assert_same_result([head, worker], accuracy=0.93)
    assert list_addresses(report) == {"head": "10.77.0.1:7420", "worker": "10.77.0.2:7420"}
    assert sorted(target.stored) == SENT_FILES


@pytest.mark.parametrize("seed", ["10.77.0.1:7420", "10.77.0.1:7422", "http://10.77.0.1:7421"])
def test_nodes_that_joined_through_their_own_machine_move_to_the_second_network(swarm, lab, seed):
    machines = Machines(swarm, lab, 2)
    first = machines.start(1, "a", *DATA, "--expect", 4, "--http", "0.0.0.0:7421")
    machines.start(1, "b", "--join", "localhost", port=7422)
    first.await_log("member_joined name=b")
    machines.start(2, "c", "--join", seed)
    machines.start(2, "d", "--join", "localhost", port=7422)

    addresses = list_addresses(swarm.assert_same_result(swarm.nodes))
    assert addresses == {"a": "10.77.0.1:7420", "b": "10.77.0.1:7422", "c": "10.77.0.2:7420", "d": "10.77.0.2:7422"}


def test_a_node_that_arrives_over_another_network_does_not_cut_a_node_off_from_its_late_seed(swarm, lab):
    machines = Machines(swarm, lab, 3)
    for host in [2, 3]:
        lab.run(f"exec {host} ip address add 10.78.0.{host}/24 dev eth0")
    lab.run("exec 1 ip route add 10.78.0.3 dev eth0")

    middle = machines.start(2, "middle", "--join", "10.77.0.1")
    machines.start(3, "last", "--join", "10.78.0.2")
    middle.await_log("member_joined name=last")
    machines.start(1, "head", *DATA, "--expect", 3)
    assert list_addresses(swarm.assert_same_result(swarm.nodes))["middle"] == "10.77.0.2:7420"


@pytest.mark.parametrize("access", [[], ["--insecure"]], ids=["key", "insecure"])
def test_neither_a_port_scan_nor_a_stranger_decides_an_address(swarm, lab, access):
    machines = Machines(swarm, lab, 2)
    head = machines.start(1, "head", *IDLE, *access)
    with lab.network(2), connect("10.77.0.1:7420") as scan:
        scan.sendall((40).to_bytes(4, "little") + bytes(40))
        assert scan.recv(1) == b""
    other_key = swarm.write("other.key", hogwild("keygen").stdout)
    for name, options in {"key": ["--key-file", other_key], "name": [*access, "--cluster", "other"]}.items():
        machines.start(2, name, *IDLE, *options, "--join", "10.77.0.1", port=0).await_log("event=refused_by_peer")

    with lab.network(1):
        assert head.status()["node"]["gossip"] == "10.0.2.15:7420"


@pytest.mark.parametrize(
    ("head_address", "worker_address"),
    [
        pytest.param("10.77.0.91:7420", None, id="seed"),
        pytest.param(None, "10.77.0.92:7420", id="joiner"),
        pytest.param(None, "10.77.0.2:9", id="port"),
        pytest.param(None, "127.0.1.1:7420", id="loopback"),
        pytest.param("10.77.0.91:7420", "10.77.0.92:7420", id="both"),
        pytest.param("10.0.2.15:7420", "10.0.2.15:7420", id="equal"),
    ],
)
@pytest.mark.timing
def test_both_sides_name_an_unreachable_address_within_ten_seconds(swarm, lab, head_address, worker_address):
    machines = Machines(swarm, lab, 2)
    head = machines.start(1, "head", *DATA, "--expect", 2, env={"HOGWILD_ADVERTISE": head_address or ""})
    worker = machines.start(2, "worker", "--join", "10.77.0.1", env={"HOGWILD_ADVERTISE": worker_address or ""})

    warnings = [
        f"address_unreachable .*{address}.*--advertise" for address in [head_address, worker_address] if address
    ]
    wait_until(
        lambda: all(re.search(warning, node.log) for warning in warnings for node in [head, worker]),
        "both nodes warn",
        limit=10,
    )


@pytest.mark.smoke
def test_a_network_with_only_ipv6_needs_no_option(swarm, lab):
    machines = Machines(swarm, lab, 2)
    for host in [1, 2]:
        with lab.network(host):
            shell(f"ip link delete wan && ip -4 address flush eth0 && ip address add fd77::{host}/64 dev eth0 nodad")
    nodes = [machines.start(1, "head", *DATA, "--expect", 2), machines.start(2, "worker", "--join", "[fd77::1]")]
    assert list_addresses(swarm.assert_same_result(nodes)) == {"head": "[fd77::1]:7420", "worker": "[fd77::2]:7420"}


def with_hosts_file(swarm, name, entries):
    """Returns a command that runs the program on a machine called `name`, with these `entries` in /etc/hosts."""
    hosts = swarm.write(f"hosts-of-{name}", entries)
    script = f'echo {name} >/proc/sys/kernel/hostname && mount --bind {hosts} /etc/hosts && exec "$0" "$@"'
    return ["unshare", "--uts", "--mount", "sh", "-c", script, HOGWILD]


@pytest.mark.smoke
def test_all_nodes_may_join_a_host_name_that_is_127_0_1_1_on_its_own_machine(swarm, lab):
    machines = Machines(swarm, lab, 2)
    job = [*DATA, "--expect", 2, "--join", "alpha"]
    machines.start(1, "alpha", *job, program=with_hosts_file(swarm, "alpha", "127.0.1.1 alpha\n"))
    machines.start(2, "beta", *job, program=with_hosts_file(swarm, "beta", "127.0.1.1 beta\n10.77.0.1 alpha\n"))
    swarm.assert_same_result(swarm.nodes)


@needs_root
@pytest.mark.smoke
def test_such_a_host_name_leads_to_local_nodes_but_is_no_address_to_advertise(swarm):
    program = with_hosts_file(swarm, "alpha", "127.0.1.1 alpha\n")
    first = swarm.start("first", *IDLE)
    swarm.start("second", *IDLE, "--join", first.gossip.replace("127.0.0.1", "alpha"), program=program).await_alive(2)

    third = swarm.start("third", *IDLE, "--advertise", "alpha", program=program)
    third.await_log(r"address_unreachable .*alpha resolves to 127\.0\.1\.1.*--advertise")


# ---- Small buffers and tunnels --------------------------------------------------------------------------------------

TUNNEL_MTU = 1280


@pytest.fixture
def dense_job(swarm):
    """Returns the options of a short job with 120,000 dense weights. Each update is a burst of full datagrams."""
    classes, features = 200, 600
    draw = random.Random(1).random
    rows = (
        f"{row % classes} " + " ".join(f"{feature + 1}:{draw() - 0.5:.2f}" for feature in range(features)) + "\n"
        for row in range(1000)
    )
    return ["--train", swarm.write("dense.svm", "".join(rows)), "--loss", "logistic", *SGD, "--epochs", 3]


@pytest.fixture
def small_buffers(swarm):
    """Returns the arguments of Swarm.start() that limit a node's socket buffers to 208 KiB."""
    library = swarm.directory / "small_buffers.so"
    shell(f"cc -shared -fPIC -o {library} {REPOSITORY}/tests/e2e/support/small_buffers.c")
    # HOGWILD may be statically linked, in which case LD_PRELOAD has no effect.
    return {"program": [HOGWILD.with_name("hogwild-other-version")], "env": {"LD_PRELOAD": library}}


@pytest.mark.parametrize("mode", [pytest.param("async", marks=pytest.mark.smoke), "sync"])
def test_nodes_with_small_socket_buffers_finish_and_name_the_sysctl(swarm, dense_job, small_buffers, mode):
    # tests/sim/congestion_sim_test.cpp checks how long such a run takes.
    job = [*dense_job, "--mode", mode, "--expect", 6]
    first = swarm.start("first", *job, "--log-level", 2, **small_buffers)
    others = [swarm.start(f"n{i}", *job, "--log-level", 1, "--join", first.gossip, **small_buffers) for i in range(5)]
    swarm.assert_same_result([first, *others], accuracy=None)

    assert len(re.findall(r"receive_buffer_small bytes=212992 .*net\.core\.rmem_max=8388608", first.log)) == 1
    assert not any("receive_buffer_small" in node.log for node in others)


@needs_root
def test_a_node_with_full_socket_buffers_does_not_name_the_sysctl(swarm):
    node = swarm.start("node", "--mode", "idle", "--log-level", 2)
    node.await_alive(1)
    assert "receive_buffer_small" not in node.log


@needs_tool("nstat")
@pytest.mark.parametrize("address", ["10.77.0.{}", "[fd77::{}]"], ids=["ipv4", "ipv6"])
@pytest.mark.parametrize("tunnel", ["at_the_hosts", pytest.param("in_the_path", marks=pytest.mark.smoke)])
def test_a_run_fits_through_a_tunnel_without_fragments(swarm, lab, dense_job, address, tunnel):
    hosts = [1, 2]
    lab.run(f"up {len(hosts)}")
    for host in hosts:
        lab.run(f"exec {host} ip address add fd77::{host}/64 dev eth0 nodad")
        # The switch drops larger packets silently, so a host cannot learn the MTU from the path.
        lab.run(f"exec switch ip link set port{host} mtu {TUNNEL_MTU}")
        if tunnel == "at_the_hosts":
            lab.run(f"exec {host} ip link set eth0 mtu {TUNNEL_MTU}")

    # The second node has no data, so it also downloads the rows over TCP.
    first = lab.start(1, *dense_job, "--expect", 2, address=address.format(1))
    second = lab.start(2, address=address.format(2), seed=address.format(1))
    swarm.assert_same_result([first, second], accuracy=None)

    for host in hosts:
        assert "fell_behind" not in lab.nodes[host].log
        # nstat lists only the counters that are not 0.
        assert "Frag" not in lab.run(f"exec {host} nstat --ignore --noupdate")


# ---- Users and file systems -----------------------------------------------------------------------------------------

ALICE, MALLORY, NAMELESS = 51001, 51002, 51003


class Server:
    """A machine of its own, whose root is read-only. Only `work`, the home of ALICE and a tiny /tmp are writable.

    MALLORY has no home, and NAMELESS is not in /etc/passwd. Its processes start with an empty environment.
    """

    def __init__(self, swarm):
        swarm.enter(own_network())
        swarm.directory.chmod(0o777)
        self.work = swarm.directory
        self.root = swarm.directory / "root"
        self.home = self.root / "home/alice"
        self.tmp = self.root / "tmp"

        for folder in [self.home, self.tmp, self.root / "proc", self.root / "etc"]:
            folder.mkdir(parents=True)
        install_program(self.root)
        shutil.copy(PENGUINS, self.work)
        users = f"alice:x:{ALICE}:{ALICE}::/home/alice:\nmallory:x:{MALLORY}:{MALLORY}::/nonexistent:\n"
        (self.root / "etc/passwd").write_text(users)

        # The test's directory has the same path inside, which is usually below /tmp.
        shell(f"mount -t tmpfs -o size=1m tmpfs {self.tmp} && mkdir -p {self.root}{self.work}")
        shell(f"mount --bind {self.work} {self.root}{self.work} && mount --bind /proc {self.root}/proc")
        shell(f"mount -t tmpfs -o uid={ALICE},mode=755 tmpfs {self.home}")
        shell(f"mount --rbind {self.root} {self.root} && mount -o remount,bind,ro {self.root}")

    def program(self, user, *variables):
        """Returns the command with which `user` runs the program in `work`, with only the given assignments."""
        enter = [f"--root={self.root}", f"--wd={self.work}", f"--setuid={user}", f"--setgid={user}"]
        return ["env", "-i", *variables, shutil.which("unshare"), *enter, "/hogwild"]


@needs_root
@pytest.mark.smoke
@pytest.mark.parametrize("user", [ALICE, MALLORY, NAMELESS], ids=["home", "no home", "no name"])
def test_a_read_only_root_with_a_tiny_tmp_is_enough_for_any_user(swarm, user):
    output = run_command(*Server(swarm).program(user), "local", 3, "penguins.csv", "--label", "species")
    assert "identical on all 3 nodes" in output


@needs_root
@pytest.mark.smoke
@pytest.mark.parametrize("owner", [ALICE, NAMELESS, 0], ids=["home", "no name", "sudo"])
def test_only_the_same_user_can_join_read_the_rows_or_stop_the_run(swarm, owner):
    server = Server(swarm)
    # The other user has planted a key where the owner might look for one.
    planted = server.tmp / f"hogwild-{owner}"
    shell(f"mkdir {planted} && hogwild keygen --add-to {planted}/user.key && chown -R {MALLORY} {planted}")
    job = ["penguins.csv", "--label", "species", *ENDLESS]
    first = swarm.start("first", *job, program=server.program(owner, f"HOME={server.work}", f"TMPDIR={server.work}"))

    attempts = [
        ([], "another user.*--key-file.*sudo"),
        (["--insecure"], "this node has none"),
        (["--key-file", f"/tmp/{planted.name}/user.key"], "does not have the key"),
    ]
    for options, reason in attempts:
        intruder = swarm.start("intruder", "--join", first.gossip, *options, program=server.program(MALLORY))
        intruder.await_log(f"event=refused_by_peer .*{reason}")
        assert intruder.status()["run"]["id"] is None
    assert subprocess.run([*server.program(MALLORY), "stop", first.http], check=False).returncode == 4

    shutil.rmtree(planted)
    second = swarm.start("second", "--join", first.gossip, program=server.program(owner))
    second.await_own_updates()
    run_command(*server.program(owner), "stop", second.http)
    assert set(list_addresses(swarm.assert_same_result([first, second], accuracy=None))) == {"first", "second"}


@needs_root
def test_a_hundred_nodes_that_start_at_once_create_one_key(swarm):
    server = Server(swarm)
    gate = swarm.enter(swarm.write("gate", "").open())
    fcntl.flock(gate, fcntl.LOCK_EX)
    program = ["flock", "--shared", "--no-fork", gate.name, *server.program(ALICE)]
    nodes = [swarm.launch(f"node-{number}", *IDLE, program=program) for number in range(100)]
    fcntl.flock(gate, fcntl.LOCK_UN)

    assert len({node.await_log(r"key_id=([0-9a-f]{4}) ")[1] for node in nodes}) == 1
    (key,) = (server.home / ".hogwild").iterdir()
    assert key.stat().st_mode & 0o777 == 0o600


@needs_root
@pytest.mark.smoke
def test_a_damaged_user_key_is_an_error_and_not_a_run_without_a_key(swarm):
    server = Server(swarm)
    swarm.start("first", *IDLE, program=server.program(ALICE))
    (server.home / ".hogwild/user.key").write_text("")
    swarm.launch("second", *IDLE, program=server.program(ALICE)).assert_ends(2, r"\.hogwild/user\.key.*remove")


@needs_root
@pytest.mark.smoke
def test_without_a_place_for_a_key_nodes_start_only_with_a_key_file_or_insecure(swarm):
    server = Server(swarm)
    shell(f"mount -o remount,bind,ro {server.tmp}")
    program = server.program(NAMELESS)
    swarm.launch("node", *IDLE, program=program).assert_ends(2, "cannot store your key.*--key-file.*--insecure")
    local = subprocess.run([*program, "local", "3", "penguins.csv"], capture_output=True, text=True, check=False)
    assert (local.returncode, local.stderr.count("cannot store your key")) == (2, 1)

    key = swarm.write("key", shell("hogwild keygen"))
    shutil.chown(key, NAMELESS)
    swarm.start("with-key", *IDLE, "--key-file", key, program=program)
    swarm.start("insecure", *IDLE, "--insecure", program=program)
    output = run_command(
        *server.program(NAMELESS, f"TMPDIR={server.work}"), "local", 3, "penguins.csv", "--label=species"
    )
    assert "identical on all 3 nodes" in output


# ---- Settings of the shell ------------------------------------------------------------------------------------------


@pytest.mark.skipif(not pathlib.Path("/usr/share/i18n/locales/de_DE").exists(), reason="needs the package locales")
@needs_wordnet
@pytest.mark.smoke
def test_the_example_runs_with_a_german_locale_a_proxy_and_blanks_in_all_paths(swarm):
    folder = swarm.directory / "Jörg's Büro (alt)"
    for name in ["run.sh", "daemon/packaging/toolchain.sh"]:
        install_file(REPOSITORY / name, folder / name)
    (folder / "build").mkdir()
    (folder / "build/wordnet").symlink_to(REPOSITORY / "build/wordnet")
    shell(f"localedef --inputfile de_DE --charmap ISO-8859-1 {swarm.directory}/de_DE.ISO-8859-1")
    german = {"LOCPATH": str(swarm.directory), "LC_ALL": "de_DE.ISO-8859-1"}
    assert run_command("printf", "%.1f", 1, **german) == "1,0"

    proxy = swarm.enter(Target())
    settings = {"http_proxy": proxy.url, "UPLOAD": "http://upload.invalid", "BINARY": shutil.copy(HOGWILD, folder)}
    command = ["sh", folder / "run.sh", "async", 2, 1, "--first-port", 0]
    output = run_command(*command, cwd=folder, HOME=str(folder), TMPDIR=str(folder), **german, **settings)
    assert re.search(r"accuracy +9\d\.\d\d %", output)
    # The requests to the nodes have bypassed the proxy.
    assert sorted(map(strip_run_id, proxy.requests)) == SENT_FILES


@pytest.mark.parametrize(
    "command",
    [
        pytest.param(["train"], marks=pytest.mark.smoke),
        # The heartbeats of a hundred nodes leave no time for rounds if other tests share two cores with them.
        pytest.param(["local", "sync", 100, "--first-port", 0], marks=pytest.mark.timing),
        ["local", "sync", 3, "--split", "--first-port", 0],
    ],
    ids=["train", "local", "split"],
)
def test_1024_descriptors_are_enough_for_more_files_and_a_hundred_nodes(swarm, command):
    (swarm.directory / "parts").mkdir()
    for part in range(1500):
        swarm.write(f"parts/{part}.csv", ["x,label\n", *(f"{part + row},{2 * part - row}\n" for row in range(20))])
    job = ["--train", "parts", "--test", "10%", "--report", "report.json"]
    run_command("prlimit", "--nofile=1024", HOGWILD, *command, *job, cwd=swarm.directory)
    assert json.loads((swarm.directory / "report.json").read_text())["result"]["test_rmse"] < 20


# ---- Root certificates ----------------------------------------------------------------------------------------------

ROOT_CERTIFICATES = {
    "Debian": "etc/ssl/certs/ca-certificates.crt",
    "RedHat": "etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
    "OlderRedHat": "etc/pki/tls/certs/ca-bundle.crt",
    "SUSE": "etc/ssl/ca-bundle.pem",
    "Alpine": "etc/ssl/cert.pem",
    "NoBundle": "etc/ssl/certs/{hash}.0",
}


class BareSystem:
    """A root directory with nothing but the program, and an HTTPS server to which that program can upload."""

    def __init__(self, swarm):
        self._root = swarm.directory / "root"
        install_program(self._root)

        self.certificate, key = swarm.certificate()
        self.target = swarm.enter(Target(tls=make_server_tls(self.certificate, key)))

    def install(self, source, path):
        install_file(source, self._root / path)

    def upload(self, *variables):
        """Trains and uploads, with only the given assignments in the environment. Returns the output."""
        program = ["env", "-i", *variables, shutil.which("chroot"), self._root, "/hogwild"]
        return run_command(*program, "train", TINY_DATA, "--out", "out", "--upload", self.target.url)


@needs_root
@needs_tool("openssl")
@pytest.mark.smoke
@pytest.mark.parametrize("distribution", ROOT_CERTIFICATES)
def test_an_upload_trusts_the_root_certificates_of_each_distribution(swarm, distribution):
    system = BareSystem(swarm)
    subject_hash = shell(f"openssl x509 -noout -hash -in {system.certificate}").strip()
    system.install(system.certificate, ROOT_CERTIFICATES[distribution].format(hash=subject_hash))
    output = system.upload()
    assert "report.json" in system.target.stored, output


@needs_root
@needs_tool("openssl")
@pytest.mark.smoke
def test_an_upload_refuses_a_server_that_the_chosen_roots_do_not_cover(swarm):
    system = BareSystem(swarm)
    system.install(system.certificate, ROOT_CERTIFICATES["SUSE"])
    other_certificate, _ = swarm.certificate()

    system.install(other_certificate, "own.pem")
    assert "certificate that is not trusted" in system.upload("SSL_CERT_FILE=/own.pem")
    system.install(other_certificate, ROOT_CERTIFICATES["SUSE"])
    assert "certificate that is not trusted" in system.upload()
    assert system.target.requests == []


@needs_root
@needs_tool("openssl")
@pytest.mark.smoke
def test_a_system_without_root_certificates_is_told_how_to_get_them(swarm):
    assert re.search("no root certificates.*ca-certificates.*--ca-file", BareSystem(swarm).upload())


# ---- Many cores with little memory ----------------------------------------------------------------------------------

# The model of write_topics() fits into this memory with a few threads, but not with as many as may read the rows.
SMALL_MEMORY = 400 * MEBIBYTE
TOPICS_JOB = ("--loss", "logistic", "--lambda", 0.01, "--epochs", 1)


def write_topics(swarm, seed=1):
    """Writes multi-label rows with 112 labels and 16,000 features. Each thread's copies of their model take 28 MiB."""
    rng = random.Random(seed)
    lines = []
    for row in range(4000):
        features = [row % 112 + 1, *range(200 + 4 * row, 204 + 4 * row)]
        lines.append(f"{row % 111},111 {' '.join(f'{feature}:{rng.uniform(0.9, 1):.2f}' for feature in features)}\n")
    return swarm.write(f"topics-{seed}.svm", lines)


def assert_threads_were_fitted_to_the_model(output):
    """Checks for two reductions: from 64 threads for reading, and from that number for training."""
    reductions = re.findall(r"using at most \d+ threads? instead of (\d+), to stay within the available memory", output)
    assert "64" in reductions, output
    assert len(set(reductions)) == 2, output


@pytest.mark.parametrize(
    ("command", "processes"),
    [
        pytest.param(["train"], 1, id="train", marks=pytest.mark.smoke),
        pytest.param(["train", "--cv", 3], 1, id="cv"),
        pytest.param(TRAINING_COMMANDS["local"], 2, id="local"),
    ],
)
def test_many_cores_train_with_the_threads_that_fit_into_memory(swarm, command, processes):
    job = ["--train", write_topics(swarm), *TOPICS_JOB, *MANY_THREADS]
    with memory_limit(processes * SMALL_MEMORY) as enter:
        completed = hogwild(*command, *job, cwd=swarm.directory, preexec_fn=enter)
    assert_threads_were_fitted_to_the_model(completed.stdout + completed.stderr)


@pytest.mark.parametrize("route", ["own rows", "downloaded rows", "--split", "--shard"])
def test_a_member_with_many_cores_trains_with_the_threads_that_fit_into_memory(swarm, route):
    job = [*TOPICS_JOB, "--expect", 2, *([route] if route.startswith("--") else [])]
    first_rows = write_topics(swarm)
    own_rows = write_topics(swarm, seed=2) if route == "--shard" else first_rows
    own_job = [] if route == "downloaded rows" else [own_rows, *job]

    enter = swarm.enter(memory_limit(SMALL_MEMORY))
    first = swarm.start("first", first_rows, *job)
    small = swarm.start("small", *own_job, *MANY_THREADS, "--join", first.gossip, preexec_fn=enter)
    assert swarm.assert_same_result([first, small], accuracy=None)["result"]["outcome"] == "complete"
    assert_threads_were_fitted_to_the_model(small.log)


def test_many_cores_predict_in_little_memory(swarm):
    model = swarm.directory / "model.bin"
    hogwild("train", TINY_DATA, "--model", model)
    predict = ["predict", model, synthetic_file(60000)]
    with memory_limit(40 * MEBIBYTE) as enter:
        assert hogwild(*predict, *MANY_THREADS, preexec_fn=enter).stdout == hogwild(*predict).stdout


# ---- Limits on threads and on virtual memory ------------------------------------------------------------------------


def task_limit(count):
    """Returns a control_group() that may have `count` threads and processes."""
    return control_group("pids", v1={"pids.max": count}, v2={"pids.max": count})


def run_many_threads(swarm, command, preexec_fn):
    """Runs one of TRAINING_COMMANDS on rows that give several threads work."""
    job = ["--train", synthetic_file(20000), "--lambda", 1e-3, "--epochs", 1, *MANY_THREADS]
    return run(*TRAINING_COMMANDS[command], *job, cwd=swarm.directory, preexec_fn=preexec_fn)


@pytest.mark.smoke
@pytest.mark.parametrize("command", TRAINING_COMMANDS)
def test_a_limit_on_the_tasks_of_a_container_reduces_the_threads(swarm, command):
    with task_limit(40) as enter:
        completed = run_many_threads(swarm, command, enter)
    assert completed.returncode == 0, completed.stderr
    assert re.search("instead of 64, .*pids.max", completed.stderr)


@needs_root
@pytest.mark.smoke
def test_a_limit_on_the_processes_of_a_user_reduces_the_threads(swarm):
    swarm.directory.chmod(0o755)
    unused_user = ["setpriv", "--reuid=54321", "--regid=54321", "--clear-groups"]
    program = ["prlimit", "--nproc=21", *unused_user, shutil.copy(HOGWILD, swarm.directory)]
    output = run_command(*program, "train", TINY_DATA, *MANY_THREADS)
    assert re.search("at most 4 threads instead of 64, .*ulimit -u", output)


@pytest.mark.parametrize("command", TRAINING_COMMANDS)
def test_too_few_tasks_give_an_error_that_names_the_limit(swarm, command):
    for count in range(1, 40):
        with task_limit(count) as enter:
            completed = run_many_threads(swarm, command, enter)
        if completed.returncode == 0:
            assert count > 1, "no limit was too low"
            return
        assert completed.returncode == 1, completed.stderr
        assert "raise the limit on processes" in completed.stdout + completed.stderr
    pytest.fail("no limit was enough")


@pytest.mark.default
@pytest.mark.parametrize("command", TRAINING_COMMANDS)
def test_a_limit_on_virtual_memory_reduces_the_threads(swarm, command):
    completed = run_many_threads(swarm, command, lambda: resource.setrlimit(resource.RLIMIT_AS, (500 * MEBIBYTE,) * 2))
    assert completed.returncode == 0, completed.stderr
    assert re.search("instead of 64, .*ulimit -v", completed.stderr)


# ---- Other builds of Python -----------------------------------------------------------------------------------------

CONDA_PYTHON = REPOSITORY / "build/conda-python/bin/python"


@pytest.mark.default
def test_the_package_works_in_a_python_without_memfd_create(monkeypatch):
    pandas = pytest.importorskip("pandas")
    pytest.importorskip("sklearn")
    from hogwild import HogwildClassifier

    table, labels = pandas.DataFrame({"colour": ["red", "blue"] * 10}), [0, 1] * 10
    monkeypatch.delattr("os.memfd_create", raising=False)
    assert list(HogwildClassifier().fit(table, labels).predict(table)) == labels

    # Before glibc 2.27, the C library lacks the function too.
    monkeypatch.setattr("hogwild._program._LIBC", object())
    assert list(HogwildClassifier().fit(table, labels).predict(table)) == labels


@pytest.mark.engines
@pytest.mark.skipif(not CONDA_PYTHON.exists(), reason="the engines tier creates this Python if it finds micromamba")
def test_the_python_of_conda_forge_fits_predicts_and_reads_parquet(swarm):
    script = f"""
import dask.dataframe, dask.distributed, pandas
from hogwild import HogwildClassifier

X = pandas.read_csv("{REPOSITORY}/docs/examples/penguins.csv")
X.to_parquet("penguins.parquet")
y = X.pop("species")
assert HogwildClassifier().fit(X, y).score(X, y) > 0.95

with dask.distributed.Client(n_workers=2, threads_per_worker=1, host="127.0.0.1", dashboard_address=None):
    X, y = (dask.dataframe.from_pandas(part, npartitions=2) for part in (X, y))
    assert HogwildClassifier().fit(X, y).score(X, y) > 0.95
"""
    run_command(CONDA_PYTHON, "-c", script, cwd=swarm.directory, PYTHONPATH=str(REPOSITORY / "python"))

    # The program reads Parquet with the Python on its PATH.
    train = [HOGWILD, "train", "penguins.parquet", "--label", "species", "--report", "-"]
    report = json.loads(run_command(*train, cwd=swarm.directory, PATH=str(CONDA_PYTHON.parent)))
    assert report["result"]["train_accuracy"] > 0.95
