"""Chromium, driven through chromedriver."""

import subprocess

from .http import request


class Browser:
    def __init__(self, *flags):
        self.driver = subprocess.Popen(["chromedriver", "--port=0"], stdout=subprocess.PIPE, text=True)
        line = next(line for line in self.driver.stdout if "successfully on port" in line)
        self.port, self.session = int(line.split()[-1].rstrip(".")), "/session"
        args = ["--headless=new", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage", "--window-size=1440,900",
                "--disable-features=WebUIOmniboxPopup,WebUIOmniboxAimPopup,WebUIReloadButton,InitialWebUI", *flags]
        self.session += "/" + self.call("", capabilities={"alwaysMatch": {"goog:chromeOptions": {"args": args}}})["sessionId"]

    def call(self, path, **body):
        response = request("127.0.0.1", self.port, "POST", self.session + path, body, timeout=120)
        if response.status != 200:
            raise RuntimeError(response.text)
        return response.json()["value"]

    def run(self, script, *args):
        return self.call("/execute/sync", script=script, args=args)

    def close(self):
        try:
            request("127.0.0.1", self.port, "DELETE", self.session)
        finally:
            self.driver.terminate()
