"""Tests run.sh as the README describes it."""

import collections
import json
import re
import shutil
import subprocess

from support import HOGWILD, REPOSITORY, TEST, TRAIN, SwarmTest, clean_environment
from support.wordnet import INSTALLED_WORDNET, NOUNS, needs_wordnet

UNREACHABLE = "127.0.0.1:9"  # used as a proxy, so that no upload leaves this machine


class RunScript(SwarmTest):
    def environment(self, **overrides):
        settings = {
            "OUT": str(self.directory / "out"),
            "TMPDIR": str(self.directory),
            "UPLOAD": "none",
            "TRAIN": TRAIN,
            "TEST": TEST,
            "BINARY": str(HOGWILD),
        }
        return clean_environment(**{**settings, **overrides})

    def run_script(self, *arguments, script=REPOSITORY / "run.sh", **overrides):
        return subprocess.run(
            ["sh", script, *arguments],
            env=self.environment(**overrides),
            capture_output=True,
            text=True,
            timeout=120,
            stdin=subprocess.DEVNULL,
            check=False,
        )

    def test_a_run_takes_its_settings_from_the_environment(self):
        completed = self.run_script("sync", "2", "", HOGWILD_EPOCHS="2", HOGWILD_LAMBDA="1e-3")
        self.assertEqual(completed.returncode, 0, completed.stdout + completed.stderr)
        self.assertRegex(completed.stdout, r"= 2\.\d\d epochs in .*, stop reason: epochs")
        self.assertRegex(completed.stdout, r"digest +[0-9a-f]+, model identical on both nodes")
        self.assertTrue((self.directory / "out" / "node-2" / "model.liblinear").is_file())

    @needs_wordnet
    def test_its_defaults_do_not_override_user_settings(self):
        config = self.write("run.toml", 'upload = "none"\nloss = "logistic"\n')
        settings = {"HOGWILD_MODE": "sync", "HOGWILD_UPDATES": "500000", "HOGWILD_CONFIG": str(config)}
        completed = self.run_script(TRAIN="", TEST="", UPLOAD="", https_proxy=UNREACHABLE, **settings)
        self.assertIn("Starting 4 nodes, sync", completed.stdout)
        self.assertIn(
            "stop reason: updates", completed.stdout
        )  # the example's limit of 5 epochs would have stopped it earlier
        self.assertNotIn("transfer.sh", completed.stdout + completed.stderr)
        report = json.loads((self.directory / "out/node-1/report.json").read_text())
        self.assertEqual(report["settings"]["loss"], "logistic")

    def test_invalid_arguments_exit_with_2_and_a_message(self):
        for arguments, word in [
            (["asinc"], "asinc"),
            (["async", "0"], "REPLICAS"),
            (["async", "x"], "REPLICAS"),
            (["async", "1", "4"], "LOGLEVEL"),
            (["down", "now"], "usage"),
        ]:
            with self.subTest(arguments=arguments):
                completed = self.run_script(*arguments)
                self.assertEqual(completed.returncode, 2)
                self.assertIn(word, completed.stderr)
        self.assertEqual(self.run_script(TARGET="nowhere").returncode, 2)

    def test_only_the_example_is_uploaded_by_default(self):
        own = self.run_script("async", "1", UPLOAD="", https_proxy=UNREACHABLE)
        self.assertEqual(own.returncode, 0, own.stdout + own.stderr)
        self.assertNotIn("transfer.sh", own.stdout + own.stderr)
        self.assertIsNone(json.loads((self.directory / "out/node-1/report.json").read_text())["upload"])

    @needs_wordnet
    def test_in_a_pipe_the_example_runs_at_full_speed_and_reports_a_failed_upload_in_one_line(self):
        completed = self.run_script("async", "4", "1", TRAIN="", TEST="", UPLOAD="", https_proxy=UNREACHABLE)
        self.assertEqual((completed.returncode, completed.stderr), (0, ""), completed.stdout)
        self.assertNotIn("slowed down", completed.stdout)
        accuracy = float(re.search(r"(?m)^accuracy +([\d.]+) %", completed.stdout).group(1))
        self.assertAlmostEqual(accuracy, 95.1, delta=0.5)
        self.assertEqual(completed.stdout.count("test_loss"), 1)  # the table of evaluations is not repeated
        self.assertRegex(
            completed.stdout.splitlines()[-1], r"^The upload to https://transfer\.sh failed \(.*refused\); "
        )
        labels = collections.Counter(line.split("\t")[0] for line in NOUNS.read_text().splitlines())
        self.assertEqual(labels, {"living": 26626, "other": 55489})

    def copy_scripts(self, *tools):
        """Returns a checkout with only the scripts, and a PATH with only the basic tools and `tools`."""
        checkout, programs = self.directory / "checkout", self.directory / "programs"
        (checkout / "daemon/packaging").mkdir(parents=True)
        for name in ["run.sh", "environment.yml", "daemon/packaging/toolchain.sh"]:
            shutil.copy(REPOSITORY / name, checkout / name)
        programs.mkdir()
        for tool in "sh awk cat cmp dirname flock grep id mkdir printenv rm tr xargs echo".split() + list(tools):
            (programs / tool).symlink_to(shutil.which(tool))
        return checkout, programs

    def test_without_wordnet_the_example_prints_a_note_and_uses_synthetic_data(self):
        if INSTALLED_WORDNET.exists():
            self.skipTest("wordnet-base is installed, so it cannot be missing")
        checkout, programs = self.copy_scripts()
        completed = self.run_script("async", "1", script=checkout / "run.sh", PATH=str(programs), TRAIN="", TEST="")
        self.assertEqual(completed.returncode, 0, completed.stdout + completed.stderr)
        self.assertRegex(completed.stdout, r"(?s)wordnet-base is not available.*train: synth:rcv1.*\naccuracy +9")

    def test_without_apt_and_conda_it_lists_the_missing_packages_and_how_to_install_them(self):
        checkout, programs = self.copy_scripts()
        completed = self.run_script("build", script=checkout / "run.sh", PATH=str(programs), CXX="")
        self.assertEqual(completed.returncode, 1, completed.stdout + completed.stderr)
        self.assertRegex(
            completed.stderr, r"(?s)g\+\+ meson ninja-build .* libboost\S*-dev .*apt-get install.*micromamba"
        )
