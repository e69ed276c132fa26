"""`data convert`, `data info`, `train` and `predict` on data that does not fit in memory."""

import contextlib
import json
import os
import random
import tempfile

from support import SwarmTest, clean_environment, hogwild, memory_limit, run, scaled, shell

MEBIBYTE = 1 << 20


class OutOfCore(SwarmTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.data = cls.enterClassContext(tempfile.TemporaryDirectory()) + "/"
        shell(
            f"cd {cls.data} && hogwild data synth 'synth:rcv1?n=60000&part=train' all.svm && "
            "split -d -a 1 -l 20000 --filter 'gzip -1 >$FILE.svm.gz' all.svm part-"
        )

    def run_with_memory_limit(self, *arguments, code=0, **environment):
        """Runs the program in a cgroup that leaves too little memory for the 37 MiB of rows."""
        with memory_limit(60 * MEBIBYTE) as enter:
            return hogwild(
                *arguments,
                code=code,
                preexec_fn=enter,
                env={**clean_environment(), "TMPDIR": str(self.directory), **environment},
            )

    def test_conversion_gives_the_same_cache_as_with_enough_memory(self):
        expected = self.directory / "expected.hwd"
        hogwild("data", "convert", self.data + "all.svm", expected)
        for source in [self.data + "all.svm", self.data + "part-*.svm.gz"]:
            with self.subTest(source):
                cache = self.directory / "small.hwd"
                self.run_with_memory_limit("data", "convert", source, cache)
                self.assertEqual(cache.read_bytes(), expected.read_bytes())
                self.assertEqual(sorted(os.listdir(self.directory)), ["expected.hwd", "small.hwd"])

    def test_too_many_features_cause_an_error_instead_of_an_oom_kill(self):
        wide = self.directory / "wide.svm"
        wide.write_text(
            "".join(
                f"{row % 2} {' '.join(f'{id}:1' for id in range(row + 1, 2_500_000, 25_000))}\n"
                for row in range(25_000)
            )
        )
        for command in [["train", wide], ["data", "convert", wide, self.directory / "wide.hwd"]]:
            completed = self.run_with_memory_limit(*command, code=1)
            self.assertRegex(completed.stderr, r"needs? .*\d+ MiB.*, and \d+ MiB are available")

    def test_too_many_weights_are_refused_early_with_the_needed_and_available_memory(self):
        # These rows have 1,500 classes.
        rows = self.write("wide.svm", [f"{i % 1500} {i % 1500 + 1}:1 {i % 1500 + 1501}:1\n" for i in range(3000)])
        self.assertRegex(
            self.run_with_memory_limit("train", rows, "--threads", 1, code=1).stderr,
            r"needs \d+ MiB of memory, and \d\d MiB are available",
        )

    def test_training_gives_the_same_model_as_with_enough_memory(self):
        for test in ["10%", "synth:rcv1?n=1000", self.data + "part-1.svm.gz"]:
            with self.subTest(test=test):
                arguments = ["train", "--train", self.data + "part-*.svm.gz", "--test", test]
                arguments += ["--threads", 1, "--seed", 1, "--epochs", 1, "--model", "-"]
                expected = run(*arguments)
                completed = self.run_with_memory_limit(*arguments)
                self.assertEqual(completed.stdout, expected.stdout)
                self.assertEqual(os.listdir(self.directory), [])

    def test_a_csv_file_gives_the_same_model_and_predictions_as_with_enough_memory(self):
        rng = random.Random(1)
        records = []
        for _ in range(1000):
            numbers = [rng.gauss(0, 1) for _ in range(30)]
            fields = [*(f"{x:.6f}" for x in numbers), *(f"shop{rng.randrange(20)}" for _ in range(10))]
            records.append(",".join(fields) + (",yes\n" if numbers[0] > numbers[1] else ",no\n"))
        header = "".join(f"c{column}," for column in range(40)) + "label\n"
        table = self.write("table.csv", [header, *records * 200])  # 67 MiB of text, and 63 MiB of rows
        train = ["train", table, "--threads", 1, "--seed", 1, "--epochs", 1, "--model", "-"]
        expected = hogwild(*train).stdout
        self.assertEqual(self.run_with_memory_limit(*train).stdout, expected)
        predict = ["predict", table, "--model", self.write("model", expected)]
        self.assertTrue(self.run_with_memory_limit(*predict).stdout == hogwild(*predict).stdout)
        self.assertEqual(sorted(os.listdir(self.directory)), ["model", "table.csv"])

    def test_info_streams_both_text_and_caches(self):
        cache = self.directory / "t.hwd"
        hogwild("data", "convert", self.data + "all.svm", cache)
        expected = json.loads(run("data", "info", "--json", self.data + "all.svm").stdout)
        for source in [self.data + "all.svm", cache]:
            completed = self.run_with_memory_limit("data", "info", "--json", source)
            self.assertEqual({**json.loads(completed.stdout), "name": ""}, {**expected, "name": ""})

    def test_predictions_on_a_cache_keep_the_row_order_of_the_text(self):
        cache, model = self.directory / "t.hwd", self.directory / "m"
        hogwild("data", "convert", self.data + "all.svm", cache)
        hogwild("train", cache, "--epochs", "1", "--model", model)
        expected = hogwild("predict", "--model", model, "--data", self.data + "all.svm", "--scores")
        self.assertEqual(
            self.run_with_memory_limit("predict", "--model", model, "--data", cache, "--scores").stdout, expected.stdout
        )

    def test_insufficient_memory_and_disk_space_are_reported_before_loading(self):
        for arguments in [
            ["train", "--train", self.data + "all.svm"],
            ["train", "--train", self.data + "part-*.svm.gz"],
        ]:
            completed = self.run_with_memory_limit(*arguments, TMPDIR="/proc", code=1)  # /proc has no free space
            self.assertRegex(completed.stderr, r"take about [34]\d MiB, and 1\d MiB of memory are available for them")
            self.assertRegex(completed.stderr, r"spilling them needs [678]\d MiB on disk, and /proc has 0 MiB")

    def test_a_killed_conversion_leaves_nothing_behind(self):
        with memory_limit(60 * MEBIBYTE) as enter:
            process = self.spawn("data", "convert", "-", self.directory / "t.hwd", text=False, preexec_fn=enter)
            with open(self.data + "all.svm", "rb") as text, contextlib.suppress(BrokenPipeError), process.stdin as pipe:
                pipe.write(text.read(60 * MEBIBYTE))  # returns once nearly all of it has been read
                process.kill()
            self.assertEqual(process.wait(scaled(60)), -9)
        self.assertEqual(os.listdir(self.directory), [])
