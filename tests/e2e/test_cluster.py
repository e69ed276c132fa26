"""manifests/ and `TARGET=kubernetes sh run.sh` on a real cluster of two machines, with the commands of docs/kubernetes.md."""

import concurrent.futures
import contextlib
import os
import re
import shutil
import signal
import subprocess
import time
import unittest

from swarm import HOGWILD, REPOSITORY, SwarmTest, clean_environment, free_port, run, wait_until

LAB = REPOSITORY.parent / "shared" / "kubelab" / "kubelab"
GUIDE = (REPOSITORY / "docs" / "kubernetes.md").read_text()
IMAGE = re.search(r"IMAGE=(\S+)", GUIDE).group(1)
FORMS = ["async", "sync", "job", "secure", "monitoring"]
# A run of a minute on two busy cores, which the tests end earlier.
SETTINGS = {"HOGWILD_TRAIN": "synth:rcv1?n=4000", "HOGWILD_TEST": "synth:rcv1?n=500&part=test", "HOGWILD_RATE": "500",
            "HOGWILD_MAX_TIME": "10m"}
# The kinds of the Prometheus operator, which itself would take minutes to install.
OPERATOR = "\n---\n".join(f"""
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {{name: {kind.lower()}s.monitoring.coreos.com}}
spec:
  group: monitoring.coreos.com
  scope: Namespaced
  names: {{kind: {kind}, plural: {kind.lower()}s}}
  versions:
    - {{name: v1, served: true, storage: true, schema: {{openAPIV3Schema: {{type: object, x-kubernetes-preserve-unknown-fields: true}}}}}}
""" for kind in ["PodMonitor", "PrometheusRule"])
STOP = re.search(r"`(kubectl exec .* stop)`", GUIDE).group(1)


def section(heading):
    return re.split(r"(?m)^#+ ", GUIDE.split(f"# {heading}\n", 1)[1])[0]


def commands(heading, port=7421):
    """The indented lines below a heading of the guide, with another local port."""
    lines = re.findall(r"(?m)^    (\S.*)$", section(heading))
    return [line.replace(" 7421:", f" {port}:").replace("localhost:7421", f"localhost:{port}") for line in lines]


def kustomization(form, pods, *additions):
    """The file of the guide with what other sections add to it, for so many pods."""
    text = "".join(re.search(r"(?m)(^    .*\n)+", section(heading)).group() for heading in ["Deploy it yourself", *additions])
    text = re.sub(r"(?m)^    ", "", text).replace("manifests/async", f"manifests/{form}")
    setting = "        HOGWILD_LOSS: logistic\n"
    assert setting in text
    text = text.replace(setting, setting + "".join(f'        {key}: "{value}"\n' for key, value in SETTINGS.items()))
    if "claimName" in text:
        text = re.sub(r'(HOGWILD_(TRAIN|TEST)): .*', r"\1: /data/\2", text).replace(setting, setting + '        HOGWILD_SPLIT: "true"\n')
    if form == "job":
        text = re.sub(r"replicas:\n.*\n.*\n", "", text)
        text += "components: [../manifests/components/key, ../manifests/components/monitoring]\n"
    return re.sub(r"\b8\b", str(pods), text)


def side_by_side(action, cases):
    with concurrent.futures.ThreadPoolExecutor(len(cases)) as pool:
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
        shown = subprocess.run(["sh", "-c", started.stdout + "\nprintf '%s\\n' \"$KUBECONFIG\" \"$PATH\""], capture_output=True,
                               text=True, check=True)
        cls.config, path = shown.stdout.splitlines()
        cls.path = f"{HOGWILD.parent}:{path}"
        subprocess.run(["kubectl", "apply", "-f", "-"], input=OPERATOR, text=True, check=True, capture_output=True,
                       env=clean_environment(KUBECONFIG=cls.config, PATH=cls.path))

    @staticmethod
    def lab(*arguments):
        return subprocess.run([LAB, *arguments], capture_output=True, text=True, check=False, timeout=1200)

    def namespace(self, name):
        """The environment in which kubectl uses a new namespace that takes restricted pods only."""
        name = f"{name}-{os.getpid()}"
        config = shutil.copy(self.config, self.directory / name)
        environment = clean_environment(KUBECONFIG=str(config), PATH=self.path, TMPDIR=str(self.directory), UPLOAD="none")
        self.shell(environment, f"""kubectl create namespace {name}
            kubectl label namespace {name} pod-security.kubernetes.io/enforce=restricted pod-security.kubernetes.io/warn=restricted
            kubectl config set-context --current --namespace={name}""")
        self.addCleanup(self.shell, environment, f"kubectl delete namespace {name} --wait=false")
        return environment

    def shell(self, environment, lines, code=0, directory=REPOSITORY):
        """What the lines print."""
        ended = subprocess.run(["sh", "-ec", lines], env=environment, cwd=directory, capture_output=True, text=True, check=False,
                               timeout=120, stdin=subprocess.DEVNULL)
        self.assertEqual(ended.returncode, code, f"{lines}\n{ended.stdout}{ended.stderr}")
        return ended.stdout + ended.stderr

    def start_line(self, environment, line, **more):
        process = subprocess.Popen(["sh", "-c", f"exec env {line}"], env=environment, cwd=REPOSITORY, text=True,
                                   stdin=subprocess.DEVNULL, start_new_session=True, **more)

        def end():  # what it started, too
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGTERM)
            process.wait(30)

        self.addCleanup(end)
        return process

    def test_every_form_is_valid_and_restricted(self):
        environment = self.namespace("forms")
        self.shell(environment, "kubectl wait --for=condition=established --timeout=30s customresourcedefinition --all")

        def check(form):
            said = self.shell(environment, f"kubectl apply --dry-run=server --validate=strict -k manifests/{form}")
            self.assertIn("/hogwild created (server dry run)", said, form)
            self.assertNotIn("Warning", said, form)

        side_by_side(check, FORMS)

    def test_a_start_that_cannot_succeed_ends_with_the_reason(self):
        few = "kubectl create quota few --hard=pods=1"
        cases = {"image": ("IMAGE=registry.example/hogwild:none", 1, "registry.example/hogwild:none cannot be pulled: "),
                 "option": ("HOGWILD_LAMBDA=x", 1, "ended: hogwild: HOGWILD_LAMBDA 'x'"),
                 "data": ("TRAIN=synth:rcv1?n=x", 1, "ended: .* event=data_unusable reason="),
                 "quota": (f"{few}; ", 1, "the cluster refuses the pods: .* exceeded quota"),
                 "claim": ("TRAIN=/data/x.svm DATA_CLAIM=none", 2, 'DATA_CLAIM=none: .*"none" not found'),
                 "no-claim": ("TRAIN=/data/x.svm", 2, "DATA_CLAIM names the PersistentVolumeClaim"),
                 "file": ("TRAIN=x.svm", 2, "x.svm: pods do not see this machine's files"),
                 "address": ("HOGWILD_GOSSIP=x:1", 2, "HOGWILD_GOSSIP is decided by manifests/"),
                 "user": ("KUBECTL='kubectl --as=nobody'", 1, "you may not create a StatefulSet"),
                 "tool": ("KUBECTL=nokubectl", 1, "nokubectl is not installed")}

        empty = self.namespace("empty")

        def start(name):
            setting, code, reason = cases[name]
            place = self.namespace(name) if name in ["image", "option", "data", "quota"] else empty  # the others deploy nothing
            said = self.shell({"IMAGE": IMAGE, "TARGET": "kubernetes", **place}, f"{setting} sh run.sh async 2 1", code)
            self.assertRegex(said.splitlines()[-1], f"^run.sh: .*{reason}")

        side_by_side(start, cases)

    def deploy(self, environment, form, *more):
        """As the guide says, from a folder beside manifests/."""
        folder = self.directory / "checkout" / form
        if not folder.parent.exists():
            shutil.copytree(REPOSITORY / "manifests", folder.parent / "manifests")
        folder.mkdir()
        (folder / "kustomization.yaml").write_text(kustomization(form, *more))
        self.shell(environment, commands("Deploy it yourself")[-3], directory=folder)

    def test_runs_outlive_pods_that_are_deleted_scaled_and_drained(self):
        port = free_port()
        start, _, _, forward, *questions, down = commands("Try it", port)
        status, watch = commands("Deploy it yourself")[-2:]
        home, job, kept = self.namespace("run"), self.namespace("job"), self.namespace("volumes")
        follower, output = self.start_run(home, start)
        killed = self.namespace("killed")
        killed_follower, killed_output = self.start_run(killed, start.replace("async 4", "async 1"))
        self.shell(job, "\n".join(commands("The Secret")[:2]), directory=self.directory)
        self.deploy(job, "job", 2, "A Job")
        self.make_volumes(kept)
        self.deploy(kept, "async", 1, "Your own data", "Checkpoints and results")
        self.shell(kept, f"{status}\nkubectl scale statefulset hogwild --replicas=0")

        wait_until(lambda: "accuracy" in killed_output.read_text() or killed_follower.poll(), "the run is followed", limit=120)
        killed_follower.terminate()
        self.assertEqual(killed_follower.wait(2), 143, killed_output.read_text())
        self.start_line(killed, down, stdout=subprocess.DEVNULL)

        wait_until(lambda: "accuracy" in output.read_text() or follower.poll(), "the run is followed", limit=120)
        self.shell(home, """kubectl delete pod hogwild-1 --wait=false
            kubectl scale statefulset hogwild --replicas=5""")
        self.addCleanup(self.shell, home, "kubectl uncordon node2")
        self.shell(home, "kubectl drain node2 --delete-emptydir-data --timeout=60s")
        self.assertNotIn("node2", self.shell(home, "kubectl get pods -o wide"))
        self.shell(home, "kubectl uncordon node2")
        self.assertIn("sh run.sh down takes away", self.shell(home, start, 1))  # one at a time

        self.shell(kept, f"kubectl scale statefulset hogwild --replicas=1\n{status}\n{STOP}")
        self.assertIn("model on 1 node", self.shell(kept, watch))
        self.assertIn("event=run_resumed", self.shell(kept, "kubectl logs hogwild-0"))

        self.shell(home, status)
        forwarder = self.start_line(home, forward.removesuffix(" &"), stdout=subprocess.PIPE)
        self.assertIn("Forwarding", forwarder.stdout.readline())
        self.assertIn("hogwild-", self.shell(home, "\n".join(questions), directory=self.directory))
        self.assertIn("solver_type", (self.directory / "model.liblinear").read_text())
        self.shell(home, STOP)
        self.assertEqual(follower.wait(60), 0, output.read_text())
        self.assertIn("model identical on all 5 nodes", output.read_text())
        self.assertEqual(output.read_text().count("\naccuracy "), 1, output.read_text())
        self.shell(home, down)
        self.assertEqual(self.shell(home, "kubectl get statefulset,service,configmap,secret -l hogwild.deployed-by -o name"), "")

        self.shell(job, "kubectl wait --for=jsonpath={.status.ready}=2 job/hogwild --timeout=60s")
        self.shell(job, STOP.replace("statefulset", "job"))
        self.shell(job, "kubectl wait --for=condition=complete job/hogwild --timeout=60s")
        self.assertIn("event=result", self.shell(job, "kubectl logs -l app.kubernetes.io/name=hogwild --tail=-1"))

    def start_run(self, environment, line):
        """run.sh, and the file that it prints to."""
        output = self.directory / f"output-{time.monotonic_ns()}"
        with output.open("w") as file:
            return self.start_line({**environment, **SETTINGS}, line, stdout=file, stderr=file), output

    def make_volumes(self, environment):
        """One with data, and one that pods write to, as their user."""
        data, work = self.directory / "data", self.directory / "work"
        data.mkdir()
        work.mkdir()
        os.chown(work, 65532, 65532)
        for name in ["TRAIN", "TEST"]:
            (data / name).write_text(run("data", "synth", SETTINGS[f"HOGWILD_{name}"]).stdout)
        volumes = "---".join(f"""
apiVersion: v1
kind: PersistentVolume
metadata: {{name: {path.name}-{os.getpid()}}}
spec: {{capacity: {{storage: 1Gi}}, accessModes: [{mode}], hostPath: {{path: {path}}}}}
""" for path, mode in [(data, "ReadOnlyMany"), (work, "ReadWriteOnce")])
        claim = """
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadOnlyMany], resources: {requests: {storage: 1Gi}}}
"""
        self.shell(environment, f"kubectl apply -f - <<YAML{volumes}---{claim}YAML")
        self.addCleanup(self.shell, environment, f"kubectl delete persistentvolume data-{os.getpid()} work-{os.getpid()} --wait=false")


if __name__ == "__main__":
    unittest.main()
