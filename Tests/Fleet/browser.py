"""A headless Chromium, driven by its DevTools protocol over a pipe."""

import base64
import json
import os
from pathlib import Path
from typing import Any

from hosts import Group


class Browser:
    def __init__(self, group: Group) -> None:
        (its_input, self.commands), (answers, its_output) = os.pipe(), os.pipe()
        self.answers, self.unread, self.number, self.session = answers, b"", 0, {}
        # Errors of the page's script.
        self.errors: list[Any] = []
        # It reads descriptor 3 and writes to 4. Its sandbox does not work for root.
        group.start("chromium", "bash", "-c", f'exec "$@" 3<&{its_input} 4>&{its_output}', "-", "chromium",
                    "--headless", "--no-sandbox", "--disable-gpu", "--hide-scrollbars",
                    "--disable-background-networking", "--disable-component-update",
                    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
                    "--remote-debugging-pipe", f"--user-data-dir={group.folder / 'chromium'}",
                    pass_fds=(its_input, its_output))
        self.process = group.programs[-1].process
        os.close(its_input)
        os.close(its_output)
        page = self.call("Target.createTarget", url="about:blank")
        self.session = self.call("Target.attachToTarget", targetId=page["targetId"], flatten=True)
        self.call("Runtime.enable")

    def close(self) -> None:
        self.session = {}
        self.call("Browser.close")
        self.process.wait(60)
        os.close(self.commands)
        os.close(self.answers)

    def call(self, method: str, **parameters: Any) -> Any:
        self.number += 1
        command = {"id": self.number, "method": method, "params": parameters} | self.session
        os.write(self.commands, json.dumps(command).encode() + b"\0")
        while (message := self.read()).get("id") != self.number:
            if message.get("method") in ("Runtime.exceptionThrown", "Runtime.consoleAPICalled"):
                self.errors.append(message["params"])
        assert "error" not in message, message
        return message["result"]

    def read(self) -> Any:
        while b"\0" not in self.unread:
            more = os.read(self.answers, 1 << 20)
            assert more, "Chromium has ended"
            self.unread += more
        text, self.unread = self.unread.split(b"\0", 1)
        return json.loads(text)

    def run(self, script: str) -> Any:
        return self.call("Runtime.evaluate", expression=script, returnByValue=True)["result"].get("value")

    def texts(self, selector: str) -> list[str]:
        """The texts of the elements that can be seen."""
        elements = f"[...document.querySelectorAll({json.dumps(selector)})]"
        return self.run(f"{elements}.filter(e => e.checkVisibility()).map(e => e.innerText)") or []

    def click(self, selector: str) -> None:
        self.run(f"document.querySelector({json.dumps(selector)}).click()")

    def resize(self, width: int, height: int) -> None:
        self.call("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1, mobile=False)

    def photograph(self, file: Path) -> None:
        file.write_bytes(base64.b64decode(self.call("Page.captureScreenshot")["data"]))
