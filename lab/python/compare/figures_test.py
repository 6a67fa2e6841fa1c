"""Tests the parts of the comparison that need neither namespaces nor third-party packages."""

import tempfile
import unittest
from pathlib import Path

from compare import figures, report
from compare.figures import Mark
from compare.setting import Failure, Link


class LinkTest(unittest.TestCase):
    def test_four_peers_each_send_one_and_a_half_vectors(self):
        self.assertAlmostEqual(Link(bytes_per_second=1e6).all_reduce_seconds(2_000_000), 3.0)

    def test_scaling_keeps_the_time_of_a_transfer(self):
        self.assertAlmostEqual(Link().scaled(100_000).all_reduce_seconds(400_000), 12.0)


class FiguresTest(unittest.TestCase):
    def test_only_what_lies_between_two_marks_counts(self):
        first, last = Mark(45, 100.0, 5000, 2.0), Mark(105, 115.0, 6800, 3.5)
        self.assertAlmostEqual(figures.share_waiting_for_cpu(first, last), 0.1)
        self.assertAlmostEqual(figures.computing_share(first, last), 0.8)
        self.assertAlmostEqual(figures.bytes_per_parameter_and_period(first, last, 1000), 0.9)

    def test_layers_are_split_into_equal_fragments(self):
        self.assertEqual(figures.split_evenly([1, 2, 3, 6], 2), [[3], [2, 1, 0]])


class ReportTest(unittest.TestCase):
    def test_each_system_has_a_column(self):
        runs = {"moshpit": {"loss": 2.0, "goodput": 0.9}, "torchft": {"failure": "crashed"}}
        self.assertIn("| kills | 2.000, 90 % |  | failed |",
                      report.tables({"loss": {"kills": runs}}))

    def test_a_foreign_file_is_refused(self):
        with tempfile.TemporaryDirectory() as folder:
            file = Path(folder) / "results.json"
            self.assertEqual(report.load(file), {})
            for text in ("{", "[]", '{"accuracy": 1}'):
                file.write_text(text)
                self.assertRaisesRegex(Failure, "--output", report.load, file)


if __name__ == "__main__":
    unittest.main()
