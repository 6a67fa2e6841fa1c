"""The arithmetic and the plot of script/worth."""

import math
import unittest
from xml.etree import ElementTree

from worth.figures import plot, table, worth_of


class FiguresTest(unittest.TestCase):
    def test_the_worth_is_the_multiple_of_batches_with_the_same_loss(self):
        def alone(times):
            return 2 - math.log(times) / 10

        for times in (0.5, 1, 3, 16, 100):
            self.assertAlmostEqual(worth_of(alone(times), alone), times)
        self.assertEqual(worth_of(math.nan, alone), 0)

    def test_each_curve_has_a_row_and_a_line(self):
        worths = {"DDP": {1: 1, 16: 16}, "fleet": {1: 1, 16: 4}}
        self.assertIn("| fleet | 1.0 | 4.0 |", table(worths))
        lines = ElementTree.fromstring(plot(worths)).findall("{*}polyline")
        self.assertEqual([one.get("points") for one in lines], ["60,320 540,20", "60,320 540,170"])


if __name__ == "__main__":
    unittest.main()
