#!/usr/bin/env python3
"""The live page in Chromium, with made-up runs: small and large, on a desktop and on a phone.

  page_browser_test.py [unittest arguments]
"""

import contextlib
import json
import re
import threading
import unittest
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

from browser import CHROMIUM, Browser
from made_up_run import Json, before_it_begins, made_up_run, on_a_grid

WEB = Path(__file__).resolve().parents[2] / "web"
SECURITY_HEADERS = re.findall(r"(Content-Security-Policy|X-Content-Type-Options): ([^\\]+)",
                              (WEB / "http_message.cpp").read_text(encoding="utf-8"))
DESKTOP, PHONE = 1440, 390
CHARTS = ["loss", "samples", "machines", "period", "traffic"]
# As long as a name can be, and with no place to break the line.
MARKUP = "<u>W</u>".ljust(64, "W")

# How many pixels of a chart have about the colour that style.css gives to a name.
PIXELS = """(chart, name) => {
  const canvas = document.querySelector(`#${chart}-chart canvas`);
  const colour = getComputedStyle(document.body).getPropertyValue(`--${name}`);
  const wanted = colour.match(/\\w\\w/g).map((digits) => parseInt(digits, 16));
  if (canvas.width === 0) return 0;
  const { data } = canvas.getContext("2d").getImageData(0, 0, canvas.width, canvas.height);
  let count = 0;
  for (let at = 0; at < data.length; at += 4) {
    count += data[at + 3] > 100 && wanted.every((one, part) => Math.abs(data[at + part] - one) < 8);
  }
  return count;
}"""
# Whatever is wider inside than outside, but for names, which end in an ellipsis.
OVERFLOWING = """[...document.querySelectorAll("html, header, .card, .scrolls, th, td")]
  .filter((one) => one.scrollWidth > one.clientWidth + 1)
  .map((one) => `${one.tagName} ${one.id} ${one.className}`)"""

# What a program does with the modules that 0.4.0 served.
DRAW_WITH_RELEASED_MODULES = """Promise.all([import("/curve.js"), import("/lists.js"),
                                  fetch("/run.json").then((answer) => answer.json())])
  .then(([curve, lists, run]) => {
    const count = (draw, what) => {
      const parent = document.createElement("div");
      draw(parent, what);
      return parent.childElementCount;
    };
    const moments = [[0, 4, 2, 3, 4], [9, 4, 1, 2, 3]];
    window.drawn = [count(curve.drawCurve, moments) > 0, count(lists.drawMembers, run.members),
                    count(lists.drawHelpers, run.helpers), count(lists.drawEvents, run),
                    count(lists.drawFindings, run.findings)];
  })"""


class PageFiles(SimpleHTTPRequestHandler):
    """Serves web/ with the real server's security headers, and the server's `run`."""

    def __init__(self, *arguments: Any) -> None:
        super().__init__(*arguments, directory=str(WEB))

    def do_GET(self) -> None:
        if self.path != "/run.json":
            return super().do_GET()
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        with contextlib.suppress(ConnectionError):  # the browser may have left the page
            self.wfile.write(self.server.run.encode())

    def end_headers(self) -> None:
        for header in [*SECURITY_HEADERS, ("Cache-Control", "no-store")]:
            self.send_header(*header)
        super().end_headers()

    def log_message(self, *arguments: Any) -> None:
        pass


@unittest.skipUnless(CHROMIUM, "there is no Chromium")
class PageInBrowser(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.server = ThreadingHTTPServer(("127.0.0.1", 0), PageFiles)
        cls.addClassCleanup(cls.server.server_close)
        threading.Thread(target=cls.server.serve_forever, daemon=True).start()
        cls.addClassCleanup(cls.server.shutdown)
        cls.url = f"http://127.0.0.1:{cls.server.server_port}/"
        cls.browser = Browser()
        cls.addClassCleanup(cls.browser.close)

    def open(self, run: Json, width: int = DESKTOP, scheme: str = "light") -> None:
        self.server.run = json.dumps(run)
        self.browser.open(self.url, width, scheme)
        self.browser.wait_for("document.getElementById('listed')?.textContent")
        self.assertEqual(self.browser.errors(), [])

    def tearDown(self) -> None:
        self.assertEqual(self.browser.errors(), [])

    def texts(self, selector: str) -> list[str]:
        """Of the elements that are visible."""
        return self.browser.value(f"""[...document.querySelectorAll({json.dumps(selector)})]
            .filter((one) => one.checkVisibility()).map((one) => one.textContent)""")

    def pixels(self, chart: str, colour: str) -> int:
        return self.browser.value(f"({PIXELS})('{chart}', '{colour}')")

    def assert_fits(self) -> None:
        self.assertEqual(self.browser.value(OVERFLOWING), [])

    def check_auto_run(self, count: int, width: int, scheme: str = "light") -> None:
        self.open(made_up_run(count, MARKUP), width, scheme)
        for chart in CHARTS:
            self.assertGreater(self.pixels(chart, chart), 100, f"the line of {chart}")
            for lane in ("join", "leave", "order"):
                self.assertGreater(self.pixels(chart, lane), 5, f"{lane} marks on {chart}")
        self.assertEqual(self.texts("h1"), ["Training run"])
        self.assertEqual(self.texts("#groups"), [])
        self.assertEqual(len(self.texts("#members tr")), count)
        self.assertEqual(len(self.texts("#sites .chips li")), count)
        self.assert_fits()
        self.browser.click("#members tr:first-child")
        self.assertEqual(len(self.texts(".details")), 1)
        self.assert_fits()
        self.assertEqual(self.browser.value("document.querySelectorAll('u').length"), 0)
        for part in ("members", "sites", "contributors", "events", "findings", "helpers"):
            self.assertIn(MARKUP, self.texts("#" + part)[0], part)
        self.assertEqual([url for url in self.browser.requests() if self.url not in url], [])

    def test_released_modules_still_draw(self) -> None:
        run = made_up_run(4, MARKUP)
        self.open(run)
        self.browser.value(DRAW_WITH_RELEASED_MODULES)
        self.browser.wait_for("window.drawn")
        lengths = [len(run[key]) for key in ("members", "helpers", "events", "findings")]
        self.assertEqual(self.browser.value("window.drawn"), [True, *lengths])

    def test_4_peers_on_a_desktop(self) -> None:
        self.check_auto_run(4, DESKTOP)

    def test_4_peers_on_a_phone(self) -> None:
        self.check_auto_run(4, PHONE, "dark")

    def test_100_peers_on_a_desktop(self) -> None:
        self.check_auto_run(100, DESKTOP, "dark")

    def test_100_peers_on_a_phone(self) -> None:
        self.check_auto_run(100, PHONE)

    def test_the_narrowest_screen_of_each_layout(self) -> None:
        for width in (1360, 1100, 760):
            with self.subTest(width):
                self.open(made_up_run(4, MARKUP), width)
                self.assert_fits()

    def test_a_grid_has_its_groups(self) -> None:
        self.open(on_a_grid(made_up_run(9, MARKUP)), PHONE)
        self.assertEqual(len(self.texts("#groups .peer")), 9)
        self.assertEqual(self.texts(".chart h2"), ["Loss", "Machines", "Traffic"])
        self.assertEqual(self.browser.value("document.querySelectorAll('u').length"), 0)
        self.assert_fits()

    def test_it_follows_a_run_from_before_its_beginning_until_the_server_fails(self) -> None:
        self.open(before_it_begins(made_up_run(4)))
        self.assertEqual(self.texts("#state"), ["waiting to begin"])
        self.assertNotRegex(self.texts("body")[0], "null|undefined|NaN")
        self.server.run = json.dumps(made_up_run(4))
        self.browser.wait_for("document.querySelector('#state').textContent === 'training'")
        self.assertGreater(self.pixels("loss", "loss"), 100)
        self.server.run = ""
        self.browser.wait_for("document.querySelector('#state').textContent.includes('disconn')")

    def test_one_cursor_shows_every_value_and_the_events(self) -> None:
        self.open(made_up_run(100))
        self.browser.mouse("Moved", "#loss-chart .u-over", 1480 / 3000)
        self.assertRegex(self.texts("#loss-value")[0], r"^1\.\d\d \(1\.\d\d to 1\.\d\d\)$")
        self.assertEqual(self.texts("#machines-value"), ["100"])
        self.assertEqual(self.texts(".tip li")[0], "The owner paused the run")

    def test_a_drag_zooms_every_chart(self) -> None:
        self.open(made_up_run(4))
        for action, across in (("Moved", 0.7), ("Pressed", 0.7), ("Moved", 0.9), ("Released", 0.9)):
            self.browser.mouse(action, "#loss-chart .u-over", across)
        self.assertEqual(self.pixels("traffic", "order"), 0)
        self.browser.click("#unzoom")
        self.assertGreater(self.pixels("traffic", "order"), 5)

    def test_the_table_is_sorted_and_filtered(self) -> None:
        run = made_up_run(100)
        self.open(run)
        self.browser.click("#sites button[value=tokyo]")
        self.browser.click("#headings button[value=Samples]")
        in_tokyo = [one for one in run["members"] if one["site"] == "tokyo"]
        in_tokyo.sort(key=lambda one: -one["contributed_samples"])
        self.assertEqual(self.texts("#members .machine .name"), [one["name"] for one in in_tokyo])

    def test_pairs_that_a_large_run_does_not_list_are_counted(self) -> None:
        self.open(made_up_run(100))
        self.assertEqual(self.texts("#paths .total"), ["4,753 pairs", "98 pairs", "99 pairs"])


if __name__ == "__main__":
    unittest.main()
