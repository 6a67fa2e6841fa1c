"""A headless Chromium with one tab, driven by the DevTools protocol through a pipe."""

import json
import os
import select
import shutil
import subprocess
import tempfile
from typing import Any

from shared_machine import HANG_TIMEOUT, wait_until

CHROMIUM = shutil.which("chromium")
FLAGS = ["--headless", "--no-sandbox", "--disable-gpu", "--remote-debugging-pipe",
         "--disable-background-networking", "--no-proxy-server",
         "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"]
# Chromium reads commands from descriptor 3 and answers on 4.
WITH_PIPES = ["sh", "-c", 'exec "$@" 3<&0 4>&1 </dev/null >/dev/null 2>&1', "sh"]


class Browser:
    def __init__(self) -> None:
        self.profile = tempfile.mkdtemp()
        self.process = subprocess.Popen(
            [*WITH_PIPES, CHROMIUM, *FLAGS, "--user-data-dir=" + self.profile],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0,
            env=dict(os.environ, HOME=self.profile))
        self.unread = b""
        self.commands = 0
        self.session: dict[str, str] = {}
        self.notices: list[dict[str, Any]] = []
        tab = self.call("Target.createTarget", url="about:blank")
        self.session = self.call("Target.attachToTarget", flatten=True, **tab)
        for domain in ("Runtime", "Log", "Network"):
            self.call(domain + ".enable")

    def close(self) -> None:
        self.process.stdin.close()  # on which Chromium exits
        self.process.wait(HANG_TIMEOUT)
        self.process.stdout.close()
        shutil.rmtree(self.profile, ignore_errors=True)

    def receive(self) -> dict[str, Any]:
        while b"\0" not in self.unread:
            is_ready = select.select([self.process.stdout], [], [], HANG_TIMEOUT)[0]
            more = self.process.stdout.read(1 << 20) if is_ready else b""
            if not more:
                raise AssertionError("Chromium does not answer")
            self.unread += more
        message, self.unread = self.unread.split(b"\0", 1)
        return json.loads(message)

    def call(self, method: str, **parameters: Any) -> dict[str, Any]:
        self.commands += 1
        command = {"id": self.commands, "method": method, "params": parameters, **self.session}
        self.process.stdin.write(json.dumps(command).encode() + b"\0")
        while (message := self.receive()).get("id") != self.commands:
            self.notices.append(message)
        if "error" in message:
            raise AssertionError(f"{method}: {message['error']}")
        return message["result"]

    def value(self, script: str) -> Any:
        answer = self.call("Runtime.evaluate", expression=script, returnByValue=True)
        if "exceptionDetails" in answer:
            raise AssertionError(f"{script}: {answer['result']}")
        return answer["result"].get("value")

    def wait_for(self, script: str) -> None:
        """Gives up at once if the page has an error."""
        wait_until(lambda: self.value(script) or self.errors(), script)

    def open(self, url: str, width: int, scheme: str = "light") -> None:
        self.call("Page.navigate", url="about:blank")
        self.wait_for("location.href === 'about:blank'")
        self.notices.clear()
        self.call("Emulation.setDeviceMetricsOverride", width=width, height=900,
                  deviceScaleFactor=1, mobile=False)
        self.call("Emulation.setEmulatedMedia",
                  features=[{"name": "prefers-color-scheme", "value": scheme}])
        self.call("Page.navigate", url=url)

    def mouse(self, action: str, selector: str, across: float = 0.5) -> None:
        """`action` is Moved, Pressed or Released, at that share of the element's width."""
        box = self.value(f"""{{ const target = document.querySelector({json.dumps(selector)});
                                target.scrollIntoView({{ block: "nearest" }});
                                target.getBoundingClientRect().toJSON(); }}""")
        self.call("Input.dispatchMouseEvent", type="mouse" + action, clickCount=1,
                  button="none" if action == "Moved" else "left",
                  x=box["x"] + across * box["width"], y=box["y"] + box["height"] / 2)

    def click(self, selector: str) -> None:
        for action in ("Moved", "Pressed", "Released"):
            self.mouse(action, selector)

    def noticed(self, method: str) -> list[dict[str, Any]]:
        return [notice["params"] for notice in self.notices if notice.get("method") == method]

    def errors(self) -> list[Any]:
        """Exceptions, missing files, and what the Content-Security-Policy has refused."""
        logged = [one["entry"] for one in self.noticed("Log.entryAdded")]
        return [*self.noticed("Runtime.exceptionThrown"),
                *(entry for entry in logged if entry["level"] == "error")]

    def requests(self) -> list[str]:
        return [one["request"]["url"] for one in self.noticed("Network.requestWillBeSent")]
