"""Runs the commands of docs/how-to/kubernetes.md on a real cluster, which tests manifests/ and `TARGET=kubernetes sh run.sh`.

Each test has its own namespaces and mostly waits, so the tests can run in parallel. While one node is drained, the pods
of the long tests must fit on the other node. Two CPUs hold eight pods, and these tests have 3 + 2 + 2 + 1.
"""

import concurrent.futures
import contextlib
import json
import os
import pathlib
import re
import shlex
import shutil
import signal
import socket
import subprocess
import tempfile
import uuid

import pytest

from support import REPOSITORY, clean_environment, free_port, wait_until
from support.markdown import parse_examples, parse_sections, shows
from support.upload_server import SENT_FILES, Target, make_server_tls

REFERENCE = "docs/reference/deployment.md"
SECTIONS = parse_sections(REFERENCE) | parse_sections("docs/how-to/kubernetes.md")
TIMEOUT_SECONDS = 240  # only a failing test waits this long
WAIT = f"kubectl wait --timeout={TIMEOUT_SECONDS}s"
POD_USER = 65532
# A run of ten minutes that needs little CPU. The tests stop it earlier.
SETTINGS = {
    "HOGWILD_TRAIN": "synth:rcv1?n=4000",
    "HOGWILD_TEST": "synth:rcv1?n=500&part=test",
    "HOGWILD_RATE": "200",
    "HOGWILD_SOLVER": "sgd",
    "HOGWILD_MAX_TIME": "10m",
}

# ---- The guide ------------------------------------------------------------------------------------------------------


def commands(heading, port=7421):
    """Returns the commands below a heading, with `port` as the local port, and without the example image."""
    lines = [re.sub(r"^IMAGE=\S+ ", "", example.command) for example in parse_examples(SECTIONS[heading])]
    return [re.sub(r"( |localhost:)7421", rf"\g<1>{port}", line) for line in lines]


def assert_shows_excerpt(command, output):
    """Checks the output of a command against the guide, if that has the command."""
    for heading, blocks in SECTIONS.items():
        for documented, example in zip(commands(heading), parse_examples(blocks)):
            assert documented != command or shows(output, example.output), f"{command}\n{output}"


START = commands("Try it")[0]
*CREATE_SECRET, APPLY, STATUS, WATCH = commands("Deploy it yourself")
DEPLOY = "\n".join([*CREATE_SECRET, APPLY])
SCALE_TO_TWO, STOP = commands("Scale and stop")
JOB_RESULT = re.search(r"`(kubectl logs .*)` shows the result", (REPOSITORY / REFERENCE).read_text()).group(1)


def kustomization(image, variant, pods, additions):
    """Returns the guide's kustomization.yaml, extended by the sections whose headings are in `additions`."""
    blocks = [dict(SECTIONS[heading])["yaml"] for heading in ["Deploy it yourself", *additions]]
    text = "".join(blocks).replace("manifests/async", f"manifests/{variant}")
    text = re.sub(r"\b8\b", str(pods), text)
    name, tag = image.rsplit(":", 1)
    text = re.sub(r"newName: .*(\s+)newTag: .*", rf'newName: {name}\1newTag: "{tag}"', text)

    settings = dict(SETTINGS)
    if "Your own data" in additions:
        settings.update(HOGWILD_TRAIN="/data/train.svm", HOGWILD_TEST="/data/test.svm", HOGWILD_SPLIT="true")
    last_setting = "        HOGWILD_LOSS: logistic\n"
    assert last_setting in text
    text = text.replace(last_setting, last_setting + "".join(f'        {k}: "{v}"\n' for k, v in settings.items()))

    if variant == "job":
        text = re.sub(r"replicas:\n.*\n.*\n", "", text)
        text += "components: [../manifests/components/monitoring]\n"
    return text


# ---- Helpers --------------------------------------------------------------------------------------------------------


class Namespace:
    """A new namespace that admits only restricted pods, and a shell whose kubectl uses it."""

    def __init__(self, cluster, directory, cleanup):
        self.name = f"hogwild-test-{uuid.uuid4().hex[:8]}"
        self.image = cluster.image
        self.directory = directory / self.name
        self.directory.mkdir()
        self._cleanup = cleanup
        kubeconfig = self.directory / "kubeconfig"
        kubeconfig.write_text(cluster.kubeconfig)
        self._environment = clean_environment(
            KUBECONFIG=str(kubeconfig), PATH=cluster.path, IMAGE=self.image, TMPDIR=str(self.directory), UPLOAD="none"
        )
        self._environment.pop("NAMESPACE", None)
        self.shell(f"kubectl create namespace {self.name}")
        self.add_cleanup(f"kubectl delete namespace {self.name} --wait=false")
        self.shell(f"""kubectl config set-context --current --namespace={self.name}
            kubectl label namespace {self.name} pod-security.kubernetes.io/enforce=restricted \
                pod-security.kubernetes.io/warn=restricted""")

    def shell(self, script, code=0, cwd=REPOSITORY, stdin=""):
        """Runs a script, checks its exit code, and returns its output."""
        process = self._spawn(["sh", "-ec", script], {}, cwd=cwd, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        try:
            output, _ = process.communicate(stdin, TIMEOUT_SECONDS)
        finally:
            kill_group(process)
        assert process.returncode == code, f"{script}\n{output}"
        if code == 0:
            assert_shows_excerpt(script, output)
        return output

    def add_cleanup(self, script):
        """Schedules a script to run when the test ends."""
        self._cleanup.callback(self.shell, script)

    def create(self, kind, name, spec):
        """Creates a core/v1 resource in the namespace."""
        manifest = {"apiVersion": "v1", "kind": kind, "metadata": {"name": name}, "spec": spec}
        self.shell("kubectl create -f -", stdin=json.dumps(manifest))

    def start(self, command, until):
        """Starts a command with SETTINGS, and waits until it prints `until`. Returns the process and its output file."""
        output = self.directory / f"output-{uuid.uuid4().hex}"
        with output.open("w") as file:
            arguments = ["sh", "-c", f"exec env {command}"]
            process = self._spawn(arguments, SETTINGS, cwd=REPOSITORY, stdin=subprocess.DEVNULL, stdout=file)
        self._cleanup.callback(kill_group, process)
        wait_until(lambda: until in output.read_text() or process.poll() is not None, until, TIMEOUT_SECONDS)
        assert process.poll() is None, output.read_text()
        return process, output

    def await_log(self, pod, text):
        """Waits until a pod logs `text`. The pod may not exist yet, or be replaced meanwhile."""
        self.shell(f"until kubectl logs {pod} 2>&1 | grep -qF -e {shlex.quote(text)}; do sleep 1; done")

    def write_overlay(self, variant, pods, *additions):
        """Writes the guide's kustomization.yaml into a folder beside a copy of manifests/, and returns the folder."""
        checkout = pathlib.Path(tempfile.mkdtemp(dir=self.directory))
        shutil.copytree(REPOSITORY / "manifests", checkout / "manifests")
        (checkout / "mine").mkdir()
        (checkout / "mine" / "kustomization.yaml").write_text(kustomization(self.image, variant, pods, additions))
        return checkout / "mine"

    def _spawn(self, arguments, variables, **options):
        environment = self._environment | variables
        return subprocess.Popen(
            arguments, env=environment, stderr=subprocess.STDOUT, text=True, start_new_session=True, **options
        )


def kill_group(process):
    """Kills a process that leads its group, and everything that it started."""
    if process.poll() is None:
        os.killpg(process.pid, signal.SIGKILL)
        process.wait()


def run_concurrently(function, arguments):
    with concurrent.futures.ThreadPoolExecutor(len(arguments)) as pool:
        list(pool.map(function, arguments))


@pytest.fixture
def new_namespace(cluster, tmp_path):
    with contextlib.ExitStack() as cleanup:
        yield lambda: Namespace(cluster, tmp_path, cleanup)


@pytest.fixture
def namespace(new_namespace):
    return new_namespace()


def define_operator_resources(namespace):
    """Defines the two resources of the Prometheus operator that manifests/ uses, unless the cluster has them."""
    for kind in ["PodMonitor", "PrometheusRule"]:
        plural, group = f"{kind.lower()}s", "monitoring.coreos.com"
        schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
        definition = {
            "apiVersion": "apiextensions.k8s.io/v1",
            "kind": "CustomResourceDefinition",
            "metadata": {"name": f"{plural}.{group}"},
            "spec": {
                "group": group,
                "scope": "Namespaced",
                "names": {"kind": kind, "plural": plural},
                "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}],
            },
        }
        # A new definition has no conditions until it is established, which `kubectl wait` treats as an error.
        namespace.shell(
            f"""kubectl create -f - || kubectl get customresourcedefinition {plural}.{group}
            until kubectl get {plural}.{group}; do sleep 1; done""",
            stdin=json.dumps(definition),
        )


def provide_volumes(namespace, count):
    """Creates volumes on this machine if the cluster has no StorageClass. That suits kubelab, whose nodes run here."""
    if namespace.shell("kubectl get storageclass -o name"):
        return
    for number in range(count):
        name, path = f"{namespace.name}-{number}", namespace.directory / f"volume-{number}"
        path.mkdir()
        os.chown(path, POD_USER, POD_USER)
        spec = {"capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"], "hostPath": {"path": str(path)}}
        namespace.create("PersistentVolume", name, spec)
        namespace.add_cleanup(f"kubectl delete persistentvolume {name} --wait=false")


def run_pod(namespace, name, containers, volumes):
    """Runs a restricted pod whose containers have the image under test, and waits until it has succeeded."""
    common = {
        "image": namespace.image,
        "securityContext": {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}},
    }
    pod = {
        "restartPolicy": "Never",
        "containers": [common | container for container in containers],
        "volumes": volumes,
        "securityContext": {"runAsNonRoot": True, "fsGroup": POD_USER, "seccompProfile": {"type": "RuntimeDefault"}},
    }
    namespace.shell("until kubectl get serviceaccount default; do sleep 1; done")
    namespace.create("Pod", name, pod)
    namespace.shell(f"{WAIT} --for=jsonpath={{.status.phase}}=Succeeded pod/{name}")


def create_data_claim(namespace):
    """Creates the claim `data`, and runs a pod that writes train.svm and test.svm to it."""
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    namespace.create("PersistentVolumeClaim", "data", claim)
    containers = [
        {
            "name": split,
            "args": ["data", "convert", SETTINGS[f"HOGWILD_{split.upper()}"], f"/data/{split}.svm"],
            "volumeMounts": [{"name": "data", "mountPath": "/data"}],
        }
        for split in ["train", "test"]
    ]
    run_pod(namespace, "writer", containers, [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}])


def find_own_address(peer):
    """Returns the IPv4 address from which this thread reaches the address `peer`."""
    with socket.socket(type=socket.SOCK_DGRAM) as probe:
        probe.connect((peer, 9))  # only chooses a route, and sends nothing
        return probe.getsockname()[0]


# ---- Tests ----------------------------------------------------------------------------------------------------------


def test_volumes_outlive_their_pods(namespace):
    provide_volumes(namespace, 2)
    create_data_claim(namespace)
    namespace.shell(DEPLOY, cwd=namespace.write_overlay("async", 1, "Your own data", "Checkpoints and results"))
    namespace.await_log("hogwild-0", "event=evaluation")
    namespace.shell(f"""kubectl scale statefulset hogwild --replicas=0
        {WAIT} --for=delete pod/hogwild-0
        kubectl scale statefulset hogwild --replicas=1
        {STATUS}
        {STOP}""")
    assert "/out/model.bin" in namespace.shell(WATCH)
    assert "event=run_resumed" in namespace.shell("kubectl logs hogwild-0")


def test_one_pod_grows_to_two_and_a_bad_update_stops_at_the_first_pod(namespace):
    follower, output = namespace.start(START.replace("async 4", "sync 1"), until="accuracy")
    follower.terminate()
    assert follower.wait(TIMEOUT_SECONDS) == 128 + signal.SIGTERM, output.read_text()
    namespace.shell(SCALE_TO_TWO)
    namespace.shell(STATUS)
    assert "hogwild-0" in namespace.shell("kubectl exec hogwild-1 -- /hogwild members")

    namespace.shell("kubectl set env statefulset/hogwild HOGWILD_CLUSTER=typo")
    namespace.await_log("hogwild-1", "cluster=typo")
    namespace.shell(f"{WAIT} '--for=jsonpath={{.status.containerStatuses[0].started}}=true' pod/hogwild-1")
    port = free_port()
    namespace.start(f"kubectl port-forward hogwild-1 {port}:7421", until="Forwarding")
    get_status = f"curl -s -o /dev/null -w %{{http_code}} localhost:{port}"
    assert namespace.shell(f"{get_status}/livez") == "200"
    assert namespace.shell(f"{get_status}/readyz") == "503"
    assert "\naccuracy " in namespace.shell(f"{STOP}\n{WATCH}".replace("statefulset/hogwild", "hogwild-0"))


def test_a_followed_run_survives_a_restart_scaling_and_a_drain(namespace):
    start, forward, *requests, down = commands("Try it", free_port())
    follower, output = namespace.start(start, until="accuracy")
    assert "from an earlier deployment" in namespace.shell(start, code=1)  # one run per namespace

    # `leave` ends the container, perhaps before the command returns. Kubernetes restarts it.
    namespace.shell(f"""kubectl exec hogwild-0 -- /hogwild leave || :
        kubectl scale statefulset hogwild --replicas=3
        kubectl delete pod hogwild-1
        {WAIT} --for=create pod/hogwild-1
        {WAIT} --for=delete pod/hogwild-3
        {WAIT} '--for=jsonpath={{.status.containerStatuses[0].restartCount}}=1' pod/hogwild-0""")

    node = namespace.shell("kubectl get pod hogwild-2 -o jsonpath={.spec.nodeName}")
    namespace.add_cleanup(f"kubectl uncordon {node}")
    namespace.shell(f"""{STATUS}
        kubectl label pods --all drain={namespace.name}
        kubectl drain {node} --pod-selector=drain={namespace.name} --delete-emptydir-data""")  # evicts only this test's pods
    assert node not in namespace.shell("kubectl get pods -o 'jsonpath={.items[*].spec.nodeName}'").split()
    namespace.shell(f"kubectl uncordon {node}\n{STATUS}")

    namespace.start(forward.removesuffix(" &"), until="Forwarding")
    assert "hogwild-" in namespace.shell("\n".join(requests), cwd=namespace.directory)
    assert (namespace.directory / "model.bin").read_bytes().startswith(b"hogwild model")
    assert len(namespace.shell(commands("The Secret")[0]).strip()) >= 32  # the token
    namespace.shell(STOP)
    assert follower.wait(TIMEOUT_SECONDS) == 0, output.read_text()
    assert_shows_excerpt(start, output.read_text())
    assert "identical on all 3 nodes" in output.read_text()
    assert output.read_text().count("\naccuracy ") == 1, output.read_text()

    namespace.shell(down)
    assert namespace.shell("kubectl get statefulset,service,configmap,secret -l hogwild.deployed-by -o name") == ""


def test_a_job_replaces_evicted_pods_and_ends_with_a_result(namespace):
    def await_training_pods():
        namespace.shell(f"{WAIT} --for=jsonpath={{.status.ready}}=2 job/hogwild")
        pods = namespace.shell("kubectl get pods -o 'jsonpath={.items[*].metadata.name}'").split()
        namespace.await_log(pods[-1], "event=evaluation")
        return pods

    def evict(pod):  # as a drain does, so that a disruption budget could refuse
        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod}}
        url = f"/api/v1/namespaces/{namespace.name}/pods/{pod}/eviction"
        namespace.shell(f"kubectl create -f - --raw {url}", stdin=json.dumps(eviction))

    define_operator_resources(namespace)
    namespace.shell(DEPLOY, cwd=namespace.write_overlay("job", 2, "A Job"))
    first = await_training_pods()
    for pod in first:
        evict(pod)
    namespace.shell(f"{WAIT} --for=delete pod {' '.join(first)}")
    assert namespace.shell("kubectl get job hogwild -o jsonpath={.status.succeeded}") == ""

    second = await_training_pods()
    assert not set(first) & set(second)
    evict(second[0])  # just before the run stops, so that its replacement would find no run
    namespace.shell(f"""
        while kubectl get pod {second[0]} -o jsonpath={{.status.phase}} | grep -q Running; do sleep 1; done
        {STOP.replace("statefulset", "job")}
        {WAIT} --for=condition=complete job/hogwild
        {JOB_RESULT}""")


def find_node_address(namespace):
    query = '{.items[0].status.addresses[?(@.type=="InternalIP")].address}'
    return namespace.shell(f"kubectl get nodes -o 'jsonpath={query}'").split()[0]


def test_a_job_keeps_the_log_with_the_links_of_a_slow_upload(cluster, namespace, swarm):
    node_address = find_node_address(namespace)
    with cluster.reachable_network():
        target = swarm.enter(Target(["stall"], host=find_own_address(node_address)))

    define_operator_resources(namespace)
    overlay = namespace.write_overlay("job", 2, "A Job")
    file, setting = overlay / "kustomization.yaml", "        HOGWILD_LOSS: logistic\n"
    file.write_text(file.read_text().replace(setting, f"{setting}        HOGWILD_UPLOAD: {target.url}\n"))
    namespace.shell(DEPLOY, cwd=overlay)
    namespace.shell("kubectl delete networkpolicy --all")  # The target has none of the permitted ports.

    logs = "kubectl logs -l job-name=hogwild --tail=-1 --ignore-errors"
    namespace.shell(f"""
        {WAIT} --for=jsonpath={{.status.ready}}=2 job/hogwild
        until {logs} | grep -q event=evaluation; do sleep 1; done
        {STOP.replace("statefulset", "job")}
        until {logs} | grep -q 'event=uploader '; do sleep 1; done""")
    assert target.stalled.wait(TIMEOUT_SECONDS)
    target.released.set()

    output = namespace.shell(f"{WAIT} --for=condition=complete job/hogwild\n{JOB_RESULT}")
    assert sorted(re.findall(r"event=link file=(\S+)", output)) == SENT_FILES


def test_a_pod_uploads_over_https_only_to_a_server_that_its_roots_cover(cluster, namespace, swarm):
    def upload(name, roots):
        """Runs a node that has the file `roots` in place of the image's certificates, and returns its log."""
        namespace.shell(f"kubectl create configmap {name} --from-file=ca-certificates.crt={roots}")
        container = {
            "name": "hogwild",
            "args": ["node", SETTINGS["HOGWILD_TRAIN"], "--out=/out", f"--upload={target.url}"],
            "env": [{"name": "TMPDIR", "value": "/out"}],  # for the node's key, if the pod has no /dev/shm
            "volumeMounts": [{"name": "roots", "mountPath": "/etc/ssl/certs"}, {"name": "out", "mountPath": "/out"}],
        }
        volumes = [{"name": "roots", "configMap": {"name": name}}, {"name": "out", "emptyDir": {}}]
        run_pod(namespace, name, [container], volumes)
        return namespace.shell(f"kubectl logs {name}")

    node_address = find_node_address(namespace)
    with cluster.reachable_network():
        address = find_own_address(node_address)
        certificate, key = swarm.certificate(address)
        target = swarm.enter(Target(tls=make_server_tls(certificate, key), host=address))

    log = upload("trusting", certificate)
    assert sorted(target.stored) == SENT_FILES, log

    target.stored.clear()
    other_certificate, _ = swarm.certificate(address)
    assert "certificate that is not trusted" in upload("distrusting", other_certificate)
    assert target.stored == {}


def test_every_manifest_variant_is_valid_under_the_restricted_policy(namespace):
    def check(variant):
        output = namespace.shell(f"kubectl apply --dry-run=server --validate=strict -k manifests/{variant}")
        assert "/hogwild created (server dry run)" in output, variant
        assert "Warning" not in output, variant

    define_operator_resources(namespace)
    run_concurrently(check, ["async", "sync", "job", "monitoring"])
    overlay = namespace.write_overlay("job", 2, "A Job", "Your own data", "Disk space", "Files of a Job")
    job = namespace.shell(f"{APPLY} --dry-run=server --validate=strict -o yaml", cwd=overlay)
    for patched in ["claimName: data", "ephemeral-storage: 50Gi", "claimName: work"]:
        assert patched in job


def test_a_failed_start_shows_the_reason(new_namespace):
    def check_error(namespace, prefix, code, reason):
        output = namespace.shell(f"{prefix} TARGET=kubernetes sh run.sh async 1 1", code)
        assert re.match(f"run.sh: .*{reason}", output.splitlines()[-1]), output

    def check_error_after_deployment(case):
        namespace = new_namespace()
        prefix, reason = case
        check_error(namespace, prefix, 1, reason)
        namespace.shell("kubectl delete statefulset hogwild --wait=false")  # frees its CPU for the other tests

    empty = new_namespace()
    for prefix, code, reason in [
        ("TRAIN=/data/x.svm DATA_CLAIM=none", 2, 'DATA_CLAIM=none: .*"none" not found'),
        ("TRAIN=/data/x.svm", 2, "set DATA_CLAIM to the PersistentVolumeClaim"),
        ("TRAIN=x.svm", 2, "x.svm: pods cannot access this machine's files"),
        ("HOGWILD_GOSSIP=x:1", 2, "HOGWILD_GOSSIP is set by manifests/"),
        ("KUBECTL='kubectl --as=nobody'", 1, "you may not create a StatefulSet"),
        ("KUBECTL=nokubectl", 1, "nokubectl is not installed"),
    ]:
        check_error(empty, prefix, code, reason)

    run_concurrently(
        check_error_after_deployment,
        [
            ("IMAGE=registry.example/hogwild:none", "registry.example/hogwild:none cannot be pulled: "),
            ("HOGWILD_LAMBDA=x", "ended: hogwild: HOGWILD_LAMBDA 'x'"),
            ("TRAIN=synth:rcv1?n=x", "ended: (?!.*event=).*synth:rcv1"),
            ("kubectl create quota none --hard=pods=0;", "the cluster refuses the pods: .* exceeded quota"),
        ],
    )

    # An autoscaler could add a node, so run.sh shows the reason and keeps waiting.
    _, output = empty.start(f"HOGWILD_THREADS=9999 {START}", until="Waiting up to")
    assert re.search("A pod cannot be scheduled: .* Insufficient cpu", output.read_text())


def test_the_password_of_the_upload_server_is_only_in_the_secret(namespace):
    start = "UPLOAD=http://me:s3cret@upload.invalid " + START.replace("async 4", "async 1")
    _, output = namespace.start(start, until="accuracy")
    assert "s3cret" not in output.read_text() + namespace.shell("kubectl get configmaps,statefulsets,pods -o yaml")
    namespace.shell(STOP)
    namespace.await_log("hogwild-0", "--upload http://USER:PASSWORD@upload.invalid")
