"""manifests/ and `TARGET=kubernetes sh run.sh` on a real cluster of two machines, with the commands of docs/kubernetes.md."""

import concurrent.futures
import contextlib
import json
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import time
import unittest

from support import HOGWILD, REPOSITORY, SIGTERM, SwarmTest, clean_environment, free_port, run, wait_until

LAB = REPOSITORY.parent / "shared" / "kubelab" / "kubelab"
GUIDE = (REPOSITORY / "docs" / "kubernetes.md").read_text()
IMAGE = re.search(r"IMAGE=(\S+)", GUIDE).group(1)
FORMS = ["async", "sync", "job", "secure", "monitoring"]
# A run of ten minutes that needs little CPU. The tests end it earlier.
SETTINGS = {
    "HOGWILD_TRAIN": "synth:rcv1?n=4000",
    "HOGWILD_TEST": "synth:rcv1?n=500&part=test",
    "HOGWILD_RATE": "200",
    "HOGWILD_MAX_TIME": "10m",
}
# The kinds of the Prometheus operator, which itself would take minutes to install.
OPERATOR = "\n---\n".join(
    f"""
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {{name: {kind.lower()}s.monitoring.coreos.com}}
spec:
  group: monitoring.coreos.com
  scope: Namespaced
  names: {{kind: {kind}, plural: {kind.lower()}s}}
  versions:
    - {{name: v1, served: true, storage: true, schema: {{openAPIV3Schema: {{type: object, x-kubernetes-preserve-unknown-fields: true}}}}}}
"""
    for kind in ["PodMonitor", "PrometheusRule"]
)
STOP = re.search(r"`(kubectl exec .* stop)`", GUIDE).group(1)
PATIENCE_SECONDS = 240  # only a test that fails waits so long
WAIT = f"kubectl wait --timeout={PATIENCE_SECONDS}s"


def section(heading):
    return re.split(r"(?m)^#+ ", GUIDE.split(f"# {heading}\n", 1)[1])[0]


def commands(heading, port=7421):
    """The indented lines below a heading of the guide, with another local port."""
    lines = re.findall(r"(?m)^    (\S.*)$", section(heading))
    return [line.replace(" 7421:", f" {port}:").replace("localhost:7421", f"localhost:{port}") for line in lines]


APPLY, STATUS, WATCH = commands("Deploy it yourself")[-3:]


def kustomization(form, pods, *additions):
    """The file of the guide with what other sections add to it, for so many pods."""
    text = "".join(
        re.search(r"(?m)(^    .*\n)+", section(heading)).group() for heading in ["Deploy it yourself", *additions]
    )
    text = re.sub(r"(?m)^    ", "", text).replace("manifests/async", f"manifests/{form}")
    setting = "        HOGWILD_LOSS: logistic\n"
    assert setting in text
    text = text.replace(setting, setting + "".join(f'        {key}: "{value}"\n' for key, value in SETTINGS.items()))
    if "claimName" in text:
        text = re.sub(r"(HOGWILD_(TRAIN|TEST)): .*", r"\1: /data/\2", text).replace(
            setting, setting + '        HOGWILD_SPLIT: "true"\n'
        )
    if form == "job":
        text = re.sub(r"replicas:\n.*\n.*\n", "", text)
        text += "components: [../manifests/components/key, ../manifests/components/monitoring]\n"
    return re.sub(r"\b8\b", str(pods), text)


def side_by_side(action, cases, at_once=None):
    with concurrent.futures.ThreadPoolExecutor(at_once or len(cases)) as pool:
        list(pool.map(action, cases))


class Cluster(SwarmTest):
    @classmethod
    def setUpClass(cls):
        if not LAB.exists():
            raise unittest.SkipTest("kubelab is not here")
        started = cls.lab("up", "--nodes", "2")
        if started.returncode == 77:
            raise unittest.SkipTest(started.stderr)
        assert started.returncode == 0, started.stderr
        cls.addClassCleanup(cls.lab, "down")
        loaded = cls.lab("image", HOGWILD, IMAGE)
        assert loaded.returncode == 0, loaded.stderr
        shown = subprocess.run(
            ["sh", "-c", started.stdout + '\nprintf \'%s\\n\' "$KUBECONFIG" "$PATH"'],
            capture_output=True,
            text=True,
            check=True,
        )
        cls.config, path = shown.stdout.splitlines()
        cls.path = f"{HOGWILD.parent}:{path}"
        subprocess.run(
            ["kubectl", "apply", "-f", "-"],
            input=OPERATOR,
            text=True,
            check=True,
            capture_output=True,
            env=clean_environment(KUBECONFIG=cls.config, PATH=cls.path),
        )

    @staticmethod
    def lab(*arguments):
        return subprocess.run([LAB, *arguments], capture_output=True, text=True, check=False, timeout=1200)

    def namespace(self, name):
        """The environment in which kubectl uses a new namespace that takes restricted pods only."""
        name = f"{name}-{os.getpid()}"
        config = shutil.copy(self.config, self.directory / name)
        environment = clean_environment(
            KUBECONFIG=str(config), PATH=self.path, TMPDIR=str(self.directory), UPLOAD="none"
        )
        self.shell(
            environment,
            f"""kubectl create namespace {name}
            kubectl label namespace {name} pod-security.kubernetes.io/enforce=restricted pod-security.kubernetes.io/warn=restricted
            kubectl config set-context --current --namespace={name}""",
        )
        self.addCleanup(self.shell, environment, f"kubectl delete namespace {name} --wait=false")
        return environment

    def shell(self, environment, lines, code=0, directory=REPOSITORY):
        """What the lines print."""
        ended = subprocess.run(
            ["sh", "-ec", lines],
            env=environment,
            cwd=directory,
            capture_output=True,
            text=True,
            check=False,
            timeout=PATIENCE_SECONDS,
            stdin=subprocess.DEVNULL,
        )
        self.assertEqual(ended.returncode, code, f"{lines}\n{ended.stdout}{ended.stderr}")
        return ended.stdout + ended.stderr

    def start_line(self, environment, line, **more):
        process = subprocess.Popen(
            ["sh", "-c", f"exec env {line}"],
            env=environment,
            cwd=REPOSITORY,
            text=True,
            stdin=subprocess.DEVNULL,
            start_new_session=True,
            **more,
        )

        def end():  # what it started, too
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, SIGTERM)
            process.wait(30)

        self.addCleanup(end)
        return process

    def test_stories(self):
        """Each has its own namespace and mostly waits. The longest begin first.

        During the drain, the pods that stay must fit on one machine of two CPUs. That is eight: 2 + 3 + 2 + 1.
        """
        stories = [
            self.job_replaces_evicted_pods_and_ends_with_a_result,
            self.followed_run_outlives_restart_scaling_and_drain,
            self.one_pod_grows_and_a_bad_update_stops_at_the_first,
            self.volumes_outlive_their_pods,
            self.a_start_that_cannot_succeed_shows_the_reason,
            self.every_form_is_valid_and_restricted,
        ]
        side_by_side(lambda story: story(), stories, at_once=4)

    def every_form_is_valid_and_restricted(self):
        environment = self.namespace("forms")
        self.shell(environment, f"{WAIT} --for=condition=established customresourcedefinition --all")

        def check(form):
            said = self.shell(environment, f"kubectl apply --dry-run=server --validate=strict -k manifests/{form}")
            self.assertIn("/hogwild created (server dry run)", said, form)
            self.assertNotIn("Warning", said, form)

        side_by_side(check, FORMS)
        patched = self.folder("job", 2, "A Job", "Your own data", "Disk space", "Files of a Job")
        job = self.shell(environment, f"{APPLY} --dry-run=server --validate=strict -o yaml", directory=patched)
        for patch in ["claimName: data", "ephemeral-storage: 50Gi", "claimName: work"]:
            self.assertIn(patch, job)

    def a_start_that_cannot_succeed_shows_the_reason(self):
        few = "kubectl create quota few --hard=pods=0"
        cases = {
            "image": ("IMAGE=registry.example/hogwild:none", 1, "registry.example/hogwild:none cannot be pulled: "),
            "option": ("HOGWILD_LAMBDA=x", 1, "ended: hogwild: HOGWILD_LAMBDA 'x'"),
            "data": ("TRAIN=synth:rcv1?n=x", 1, "ended: .* event=data_unusable reason="),
            "quota": (f"{few}; ", 1, "the cluster refuses the pods: .* exceeded quota"),
            "claim": ("TRAIN=/data/x.svm DATA_CLAIM=none", 2, 'DATA_CLAIM=none: .*"none" not found'),
            "no-claim": ("TRAIN=/data/x.svm", 2, "DATA_CLAIM names the PersistentVolumeClaim"),
            "file": ("TRAIN=x.svm", 2, "x.svm: pods do not see this machine's files"),
            "address": ("HOGWILD_GOSSIP=x:1", 2, "HOGWILD_GOSSIP is decided by manifests/"),
            "user": ("KUBECTL='kubectl --as=nobody'", 1, "you may not create a StatefulSet"),
            "tool": ("KUBECTL=nokubectl", 1, "nokubectl is not installed"),
        }

        empty = self.namespace("empty")

        def start(name):
            if name == "no-room":  # an autoscaler could help, so run.sh shows the reason and waits
                waiting, output = self.start_run(
                    self.namespace(name), f"HOGWILD_THREADS=9999 {commands('Try it')[0]}", until="Waiting up to"
                )
                waiting.terminate()
                self.assertRegex(output.read_text(), "A pod fits on no machine: .* Insufficient cpu")
                return
            setting, code, reason = cases[name]
            place = (
                self.namespace(name) if name in ["image", "option", "data", "quota"] else empty
            )  # the others deploy nothing
            said = self.shell({"IMAGE": IMAGE, "TARGET": "kubernetes", **place}, f"{setting} sh run.sh async 1 1", code)
            self.assertRegex(said.splitlines()[-1], f"^run.sh: .*{reason}")
            if place is not empty:
                self.shell(place, "kubectl delete statefulset hogwild --wait=false")  # makes room for the drain

        side_by_side(start, [*cases, "no-room"])

    def folder(self, form, *more):
        """With the kustomization of the guide, beside manifests/."""
        checkout = pathlib.Path(tempfile.mkdtemp(dir=self.directory))
        shutil.copytree(REPOSITORY / "manifests", checkout / "manifests")
        (checkout / "mine").mkdir()
        (checkout / "mine" / "kustomization.yaml").write_text(kustomization(form, *more))
        return checkout / "mine"

    def followed_run_outlives_restart_scaling_and_drain(self):
        start, _, _, forward, *questions, down = commands("Try it", free_port())
        place = self.namespace("run")
        follower, output = self.start_run(place, start, until="accuracy")
        self.assertIn("sh run.sh down takes away", self.shell(place, start, 1))  # one at a time

        # The container ends, perhaps before the command does, and is restarted.
        self.shell(
            place,
            f"""kubectl exec hogwild-0 -- /hogwild leave || :
            kubectl scale statefulset hogwild --replicas=3
            kubectl delete pod hogwild-1
            {WAIT} --for=create pod/hogwild-1
            {WAIT} --for=delete pod/hogwild-3
            {WAIT} '--for=jsonpath={{.status.containerStatuses[0].restartCount}}=1' pod/hogwild-0""",
        )
        # The label spares the pods of the other stories.
        machine = self.shell(place, "kubectl get pod hogwild-2 -o jsonpath={.spec.nodeName}")
        self.addCleanup(self.shell, place, f"kubectl uncordon {machine}")
        self.shell(
            place,
            f"""{STATUS}
            kubectl label pods --all drained=yes
            kubectl drain {machine} --pod-selector=drained=yes --delete-emptydir-data""",
        )
        self.assertNotIn(machine, self.shell(place, "kubectl get pods -o wide"))
        self.shell(place, f"kubectl uncordon {machine}\n{STATUS}")

        forwarder = self.start_line(place, forward.removesuffix(" &"), stdout=subprocess.PIPE)
        self.assertIn("Forwarding", forwarder.stdout.readline())
        self.assertIn("hogwild-", self.shell(place, "\n".join(questions), directory=self.directory))
        self.assertIn("solver_type", (self.directory / "model.liblinear").read_text())
        self.shell(place, STOP)
        self.assertEqual(follower.wait(PATIENCE_SECONDS), 0, output.read_text())
        self.assertIn("model identical on all 3 nodes", output.read_text())
        self.assertEqual(output.read_text().count("\naccuracy "), 1, output.read_text())
        self.shell(place, down)
        self.assertEqual(
            self.shell(place, "kubectl get statefulset,service,configmap,secret -l hogwild.deployed-by -o name"), ""
        )

    def job_replaces_evicted_pods_and_ends_with_a_result(self):
        place = self.namespace("job")
        self.shell(place, "\n".join([*commands("The Secret")[:2], APPLY]), directory=self.folder("job", 2, "A Job"))

        def training_pods():
            self.shell(place, f"{WAIT} --for=jsonpath={{.status.ready}}=2 job/hogwild")
            pods = self.shell(place, "kubectl get pods -o jsonpath={.items[*].metadata.name}").split()
            self.await_log(place, pods[-1], "event=evaluation")
            return pods

        def evict(*pods):  # as a drain does, so a disruption budget could refuse it
            for pod in pods:
                eviction = json.dumps({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod}})
                self.shell(
                    place,
                    f"echo '{eviction}' | kubectl create -f - --raw /api/v1/namespaces/job-{os.getpid()}/pods/{pod}/eviction",
                )

        first = training_pods()
        evict(*first)
        self.shell(place, f"{WAIT} --for=delete pod {' '.join(first)}")
        self.assertEqual(self.shell(place, "kubectl get job hogwild -o jsonpath={.status.succeeded}"), "")
        second = training_pods()
        self.assertFalse(set(first) & set(second))
        evict(second[0])  # so late that its replacement would find no run
        self.shell(
            place,
            f"while kubectl get pod {second[0]} -o jsonpath={{.status.phase}} | grep -q Running; do sleep 1; done",
        )
        self.shell(place, f"{STOP.replace('statefulset', 'job')}\n{WAIT} --for=condition=complete job/hogwild")
        self.shell(place, re.search(r"`(kubectl logs .*)` shows the result", GUIDE).group(1))

    def one_pod_grows_and_a_bad_update_stops_at_the_first(self):
        place = self.namespace("grows")
        follower, output = self.start_run(place, commands("Try it")[0].replace("async 4", "sync 1"), until="accuracy")
        follower.terminate()
        self.assertEqual(follower.wait(PATIENCE_SECONDS), 143, output.read_text())
        self.shell(place, f"kubectl scale statefulset hogwild --replicas=2\n{STATUS}")
        self.assertIn("hogwild-0", self.shell(place, "kubectl exec hogwild-1 -- /hogwild members"))

        self.shell(place, "kubectl set env statefulset/hogwild HOGWILD_CLUSTER=typo")
        self.await_log(place, "hogwild-1", "cluster=typo")
        self.shell(place, f"{WAIT} '--for=jsonpath={{.status.containerStatuses[0].started}}=true' pod/hogwild-1")
        ask = f"kubectl get --raw /api/v1/namespaces/grows-{os.getpid()}/pods/hogwild-1:7421/proxy"
        self.shell(place, f"{ask}/livez")
        self.assertIn("ServiceUnavailable", self.shell(place, f"{ask}/readyz", 1))
        self.assertIn("\naccuracy ", self.shell(place, f"{STOP}\n{WATCH}".replace("statefulset/hogwild", "hogwild-0")))

    def volumes_outlive_their_pods(self):
        place = self.namespace("volumes")
        self.make_volumes(place)
        self.shell(place, APPLY, directory=self.folder("async", 1, "Your own data", "Checkpoints and results"))
        self.await_log(place, "hogwild-0", "event=evaluation")
        self.shell(
            place,
            f"""kubectl scale statefulset hogwild --replicas=0
            {WAIT} --for=delete pod/hogwild-0
            kubectl scale statefulset hogwild --replicas=1
            {STATUS}
            {STOP}""",
        )
        self.assertIn("model on 1 node", self.shell(place, WATCH))
        self.assertIn("event=run_resumed", self.shell(place, "kubectl logs hogwild-0"))

    def await_log(self, environment, pod, text):
        """The pod may not be there yet, or be replaced meanwhile."""
        self.shell(environment, f"until kubectl logs {pod} 2>&1 | grep -q {text}; do sleep 1; done")

    def start_run(self, environment, line, until):
        """run.sh, once it has printed `until`, and the file that it prints to."""
        output = self.directory / f"output-{time.monotonic_ns()}"
        with output.open("w") as file:
            process = self.start_line({**environment, **SETTINGS}, line, stdout=file, stderr=file)
        wait_until(
            lambda: until in output.read_text() or process.poll() is not None,
            f"run.sh prints {until}",
            limit=PATIENCE_SECONDS,
        )
        self.assertIsNone(process.poll(), output.read_text())
        return process, output

    def make_volumes(self, environment):
        """One with data, and one that pods write to, as their user."""
        data, work = self.directory / "data", self.directory / "work"
        data.mkdir()
        work.mkdir()
        os.chown(work, 65532, 65532)
        for name in ["TRAIN", "TEST"]:
            (data / name).write_text(run("data", "synth", SETTINGS[f"HOGWILD_{name}"]).stdout)
        volumes = "---".join(
            f"""
apiVersion: v1
kind: PersistentVolume
metadata: {{name: {path.name}-{os.getpid()}}}
spec: {{capacity: {{storage: 1Gi}}, accessModes: [{mode}], hostPath: {{path: {path}}}}}
"""
            for path, mode in [(data, "ReadOnlyMany"), (work, "ReadWriteOnce")]
        )
        claim = """
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadOnlyMany], resources: {requests: {storage: 1Gi}}}
"""
        self.shell(environment, f"kubectl apply -f - <<YAML{volumes}---{claim}YAML")
        self.addCleanup(
            self.shell,
            environment,
            f"kubectl delete persistentvolume data-{os.getpid()} work-{os.getpid()} --wait=false",
        )
