#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0-only OR BSD-2-Clause
"""browser.py URL PROFILE STEP...: opens a page in Chromium and runs the steps in order.

  width N     resizes the window
  scheme NAME prefers the light or the dark colour scheme
  enter JS    focuses the element, and presses Enter
  until JS    repeats the expression until it is true
  print JS    prints the value of the expression
  shot FILE   saves a screenshot
An error on the page, or a step that takes two minutes, ends the run with status 1.
"""
import base64
import json
import signal
import subprocess
import sys
import time

# Chromium reads DevTools commands from descriptor 3 and answers on descriptor 4.
CHROMIUM = """exec chromium --headless --no-sandbox --disable-gpu --no-proxy-server \
    --disable-background-networking --disable-component-update --disable-dev-shm-usage \
    --host-resolver-rules='MAP * ~NOTFOUND, EXCLUDE 127.0.0.1' --hide-scrollbars \
    --remote-debugging-pipe --user-data-dir="$0" about:blank 3<&0 4>&1 >"$0.log" 2>&1"""


class Browser:
    def __init__(self, profile):
        pipe = subprocess.PIPE
        command = ["sh", "-c", CHROMIUM, profile]
        self.process = subprocess.Popen(command, stdin=pipe, stdout=pipe)
        self.header = {"id": 0}
        self.received = b""

    def receive(self):
        while b"\0" not in self.received:
            self.received += self.process.stdout.read1() or sys.exit("Chromium ended")
        message, self.received = self.received.split(b"\0", 1)
        return json.loads(message)

    def call(self, method, **params):
        self.header["id"] += 1
        request = {**self.header, "method": method, "params": params}
        self.process.stdin.write(json.dumps(request).encode() + b"\0")
        self.process.stdin.flush()
        while True:
            message = self.receive()
            body = message.get("result") or message.get("params", {})
            is_logged = body.get("entry", {}).get("level") == "error"
            if "error" in message or "exceptionDetails" in body or is_logged:
                sys.exit(f"error: {message}")
            if message.get("id") == self.header["id"]:
                return body

    def evaluate(self, expression):
        result = self.call("Runtime.evaluate", expression=expression)["result"]
        return result.get("value")

    def open(self, url):
        target = self.call("Target.createTarget", url="about:blank")
        self.header.update(self.call("Target.attachToTarget", flatten=True, **target))
        self.call("Runtime.enable")
        self.call("Log.enable")
        self.call("Page.navigate", url=url)

    def width(self, pixels):
        size = dict(width=int(pixels), height=1000, deviceScaleFactor=1, mobile=False)
        self.call("Emulation.setDeviceMetricsOverride", **size)

    def scheme(self, name):
        feature = dict(name="prefers-color-scheme", value=name)
        self.call("Emulation.setEmulatedMedia", features=[feature])

    def enter(self, element):
        self.evaluate(f"{element}.focus()")
        self.call("Input.dispatchKeyEvent", type="keyDown", key="Enter", text="\r")

    def until(self, expression):
        while not self.evaluate(f"!!({expression})"):
            time.sleep(0.2)

    def print(self, expression):
        print(self.evaluate(expression))

    def shot(self, path):
        with open(path, "wb") as file:
            file.write(base64.b64decode(self.call("Page.captureScreenshot")["data"]))


def main(url, profile, *steps):
    browser = Browser(profile)
    signal.signal(signal.SIGALRM, lambda *_: sys.exit(f"timed out: {name} {value}"))
    try:
        for name, value in [("open", url), *zip(steps[::2], steps[1::2])]:
            signal.alarm(120)
            getattr(browser, name)(value)
    finally:
        browser.process.terminate()
        browser.process.wait()


if __name__ == "__main__":
    main(*sys.argv[1:])
