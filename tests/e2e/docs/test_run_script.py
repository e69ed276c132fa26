"""run.sh, as the README tells people to use it."""

import os
import shutil
import subprocess

from support import HOGWILD, REPOSITORY, TEST, TRAIN, SwarmTest, clean_environment


class RunScript(SwarmTest):
    def environment(self, **more):
        settings = {
            "OUT": str(self.directory / "out"),
            "TMPDIR": str(self.directory),
            "UPLOAD": "none",
            "TRAIN": TRAIN,
            "TEST": TEST,
            "BINARY": str(HOGWILD),
        }
        return clean_environment(**{**settings, **more})

    def run_script(self, *arguments, **more):
        return subprocess.run(
            ["sh", REPOSITORY / "run.sh", *arguments],
            env=self.environment(**more),
            capture_output=True,
            text=True,
            timeout=120,
            stdin=subprocess.DEVNULL,
            check=False,
        )

    def test_a_run_takes_its_settings_from_the_environment(self):
        ended = self.run_script("sync", "2", "", HOGWILD_EPOCHS="2", HOGWILD_LAMBDA="1e-3")
        self.assertEqual(ended.returncode, 0, ended.stdout + ended.stderr)
        self.assertRegex(ended.stdout, r"= 2\.\d\d epochs in .*, stop reason: epochs")
        self.assertRegex(ended.stdout, r"digest +[0-9a-f]+, model identical on all 2 nodes")
        self.assertTrue((self.directory / "out" / "node-2" / "model.liblinear").is_file())

    def test_its_defaults_override_no_setting(self):
        config = self.write("run.toml", 'upload = "none"\nepochs = 1\n')
        ended = self.run_script(UPLOAD="", HOGWILD_MODE="sync", HOGWILD_CONFIG=str(config), https_proxy="127.0.0.1:9")
        self.assertIn("Starting 4 nodes, sync", ended.stdout)
        self.assertNotIn("transfer.sh", ended.stdout + ended.stderr)

    def test_wrong_arguments_are_2_with_words(self):
        for arguments, word in [
            (["asinc"], "asinc"),
            (["async", "0"], "REPLICAS"),
            (["async", "x"], "REPLICAS"),
            (["async", "1", "4"], "LOGLEVEL"),
            (["down", "now"], "usage"),
        ]:
            with self.subTest(arguments=arguments):
                ended = self.run_script(*arguments)
                self.assertEqual(ended.returncode, 2)
                self.assertIn(word, ended.stderr)
        self.assertEqual(self.run_script(TARGET="nowhere").returncode, 2)

    def test_a_program_is_used_only_if_it_was_built_from_this_commit(self):
        checkout, programs = self.directory / "checkout", self.directory / "programs"
        programs.mkdir()

        def git(*arguments):
            return subprocess.run(
                ["git", "-C", checkout, "-c", "user.name=a", "-c", "user.email=a@b", *arguments],
                check=True,
                capture_output=True,
                text=True,
            ).stdout.strip()

        def run_with(program, **more):
            program.write_text(
                f'#!/bin/sh\n[ "$1" = --version ] && echo "hogwild 0.1.0 ({commit})" || exec {HOGWILD} "$@"\n'
            )
            program.chmod(0o755)
            settings = self.environment(PATH=f"{programs}:{os.environ['PATH']}", **more)
            del settings["BINARY"]
            ended = subprocess.run(
                ["sh", checkout / "run.sh", "async", "1", "0"],
                env=settings,
                capture_output=True,
                text=True,
                timeout=60,
                stdin=subprocess.DEVNULL,
                check=False,
            )
            program.unlink()
            return ended

        checkout.mkdir()
        shutil.copy(REPOSITORY / "run.sh", checkout)
        git("init", "-q")
        git("add", ".")
        git("commit", "-q", "-m", "one")
        commit = git("rev-parse", "--short", "HEAD")
        for program in [checkout / "hogwild", programs / "hogwild"]:
            ended = run_with(program)
            self.assertEqual(ended.returncode, 0, ended.stdout + ended.stderr)
            self.assertIn(f"Using {program}, which was built from this commit", ended.stdout)
        # There is nothing to compile here, so the attempt fails.
        self.assertIn("Configuring", run_with(program, BUILD="1").stdout)
        commit += "-dirty"
        self.assertIn("Configuring", run_with(program).stdout)
        commit = git("rev-parse", "--short", "HEAD")
        with (checkout / "run.sh").open("a") as script:
            script.write("# changed\n")
        self.assertIn("Configuring", run_with(program).stdout)
