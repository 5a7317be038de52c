"""A real Prometheus, from CARILLON_PEER_DIR."""
import atexit
import json
import os
import pathlib
import struct
import subprocess
import tempfile
import time

import harness
from lib import ROOT, free_port, wait_for


class Prometheus:
    """It has one rule, which it evaluates every `interval` seconds. `flag` names it to `carillonctl replay`."""

    def __init__(self, interval, *flags, config=None, expr="vector(1)"):
        home, self.port, self.interval = pathlib.Path(tempfile.mkdtemp(dir=ROOT)), free_port(), interval
        group = {"name": "a", "interval": f"{interval}s", "rules": [{"alert": "Steady", "expr": expr}]}
        (home / "rules").write_text(json.dumps({"groups": [group]}))
        (home / "prometheus.yml").write_text(json.dumps({**(config or {}), "rule_files": ["rules"]}))
        program = os.path.join(os.environ.get("CARILLON_PEER_DIR", "/opt/alertmanager"), "prometheus")
        own = ["--config.file=prometheus.yml", "--storage.tsdb.path=data", f"--web.listen-address=127.0.0.1:{self.port}",
               "--rules.alert.resend-delay=1s", "--web.enable-remote-write-receiver"]
        child = subprocess.Popen([program, *own, *flags], cwd=home, stderr=subprocess.DEVNULL)
        atexit.register(lambda: (child.kill(), child.wait()))
        self.flag = f"--prometheus.url=http://127.0.0.1:{self.port}"
        assert wait_for(self.is_ready, 90), "Prometheus does not start"

    def is_ready(self):
        try:
            return harness.request("127.0.0.1", self.port, "GET", "/-/ready").status == 200
        except OSError:
            return False

    def has_fired(self, hours):
        """Writes the samples of an alert that has fired for so long, by remote write."""
        labels, now = {"__name__": "ALERTS", "alertname": "Steady", "alertstate": "firing", "severity": "page"}, int(time.time())
        series = b"".join(field(1, field(1, key.encode()) + field(2, text.encode())) for key, text in labels.items())
        times = range(now - hours * 3600, now + 1, self.interval)
        body = field(1, series + b"".join(field(2, struct.pack("<BdB", 9, 1, 16) + varint(at * 1000)) for at in times))
        snappy = varint(len(body)) + struct.pack("<BI", 63 << 2, len(body) - 1) + body
        headers = {"Content-Type": "application/x-protobuf", "Content-Encoding": "snappy"}
        assert harness.request("127.0.0.1", self.port, "POST", "/api/v1/write", snappy, headers).status == 204
        return self


def varint(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def field(number, data):
    return bytes([number << 3 | 2]) + varint(len(data)) + data
