"""Plays the ordinary hour, and records what is posted and notified."""

import json
import os
import re
import signal
import subprocess
import threading
import time
from pathlib import Path

from harness import Fail, HttpMock, Server, rfc3339, silence

from .script import LENGTH, OUTAGE, REMOVED, SILENCES, configuration, episodes, rules


class Program(Server):
    """A server that can be restarted, and what each of its lives has used."""

    def __init__(self, directory, port, binary, *flags):
        super().__init__(binary, directory, None, flags, port=port)
        self.address, self.lives = f"127.0.0.1:{port}", []

    def command(self):
        return [self.binary, "--config.file=config.yml", f"--web.listen-address={self.address}", *self.args]

    def configure(self, content):
        self.write_config(json.dumps(content, indent=1))

    def start(self):
        self.spawn(stdout=subprocess.PIPE, stderr=subprocess.STDOUT, process_group=0)
        # The log goes through cat, so that it does not count as the server's writing.
        with open(self.log_path, "ab") as log:
            subprocess.Popen(["cat"], stdin=self.proc.stdout, stdout=log, process_group=0)
        self.lives.append({})

    def stop(self, how=signal.SIGTERM):
        if self.running():
            status = Path(f"/proc/{self.proc.pid}/status").read_text()
            began = time.time()
            self.proc.send_signal(how)
            _, self.proc.returncode, used = os.wait4(self.proc.pid, 0)
            self.lives[-1] = {"cpu": used.ru_utime + used.ru_stime, "written": used.ru_oublock * 512,
                              "rss": int(re.search(r"VmHWM:\s*(\d+)", status)[1]) * 1024,
                              "stopping": time.time() - began}


class Hour:
    def __init__(self, carillon, peer, shipped, out):
        self.out, self.ctl, self.silences = out, carillon.with_name("carillonctl"), {}
        self.lock, self.began = threading.Lock(), time.time()
        # The exporter, the webhooks, and a tap that notes what Prometheus posts.
        self.world, self.sites = HttpMock(self.answer), {}
        for name, binary, count, base in [("carillon-3", carillon, 3, 9100), ("am-3", peer / "alertmanager", 3, 9200),
                                          ("carillon-1", carillon, 1, 9300), ("am-1", peer / "alertmanager", 1, 9400)]:
            peers = [f"--cluster.peer=127.0.0.1:{base + 50 + n}" for n in range(count) if count > 1]
            self.sites[name] = [
                Program(out / f"{name}.{n}", base + n, binary, "--storage.path=data", *peers,
                        f"--web.external-url=http://127.0.0.1:{base + n}",
                        f"--cluster.listen-address=127.0.0.1:{base + 50 + n}") for n in range(count)]
            for node in self.sites[name]:
                node.configure(configuration(f"{self.world.url}/hook/{name}", changed=False))
        self.nodes = [node for nodes in self.sites.values() for node in nodes]
        self.shadow = Program(out / "shadow", 9500, carillon, "--shadow.of=http://127.0.0.1:9201")
        self.shadow.configure(configuration(f"{self.world.url}/hook/shadow", changed=False))
        self.pair = [Program(out / f"prometheus.{n}", 9000 + n, peer / "prometheus", "--storage.tsdb.path=data")
                     for n in range(2)]
        jobs = {"world": [f"127.0.0.1:{self.world.port}"]} | {name: [n.address for n in nodes] for name, nodes in self.sites.items()}
        for n, prometheus in enumerate(self.pair):
            prometheus.configure({
                "global": {"scrape_interval": "30s", "evaluation_interval": "30s",
                           "external_labels": {"replica": str(n)}},
                "rule_files": [str(out / "rules.yml"), str(shipped)],
                "alerting": {"alert_relabel_configs": [{"action": "labeldrop", "regex": "replica"}],
                             "alertmanagers": [{"static_configs": [{"targets": t}]} for t in jobs.values()]},
                "scrape_configs": [{"job_name": job, "honor_labels": True, "static_configs": [{"targets": t}]}
                                   for job, t in jobs.items()]})

    def minute(self):
        return (time.time() - self.began) / 60

    def note(self, kind, **fields):
        with self.lock, open(self.out / "record.jsonl", "a") as record:
            print(json.dumps({"kind": kind, "at": round(self.minute() * 60, 3), **fields}), file=record)

    def answer(self, request):
        now = self.minute()
        if request.method == "GET":
            return {"headers": {"Content-Type": "text/plain; version=0.0.4"}, "body": "".join(
                f'problem{{kind="{name}",namespace="{space}",instance="{host}",severity="{level}"}} {now:.2f}\n'
                for name, space, host, level, on, off in episodes() if on <= now and (now < off or name in REMOVED))}
        if not request.path.startswith("/hook/"):
            self.note("post", alerts=request.json)
            return {}
        is_down = OUTAGE[0] <= now < OUTAGE[1]
        self.note("refused" if is_down else "message", site=request.path.split("/")[2], body=request.json)
        return {"status": 503 if is_down else 200}

    # The operations. Each is done to all four installations.

    def change_configuration(self, n):
        if n == 1:
            self.shadow.configure(configuration(f"{self.world.url}/hook/shadow", changed=True))
            self.shadow.hup()
        for name, nodes in self.sites.items():
            for node in nodes[n:n + 1]:
                node.configure(configuration(f"{self.world.url}/hook/{name}", changed=True))
                node.proc.send_signal(signal.SIGHUP)

    def restart(self, n):
        for nodes in self.sites.values():
            for node in nodes[n:n + 1]:
                node.stop()
                node.start()

    def kill_the_first(self):
        """The node whose turn it is. A single node is started again at once, as by systemd."""
        for name, nodes in self.sites.items():
            node = min(nodes, key=lambda n: n.metric("alertmanager_peer_position"))
            node.stop(signal.SIGKILL)
            self.note("killed", site=name)
            if len(nodes) == 1:
                node.start()

    def start_nodes(self):
        for node in self.nodes:
            if not node.running():
                node.start()

    def stop_prometheus(self, n):
        self.pair[n].stop()

    def start_prometheus(self, n):
        self.pair[n].start()

    def write_rules(self, minute):
        (self.out / "rules.yml").write_text(json.dumps(rules(minute), indent=1))
        for prometheus in filter(Program.running, self.pair):
            prometheus.proc.send_signal(signal.SIGHUP)

    def silence(self, label, value, end):
        for name, nodes in self.sites.items():
            self.silences[name, value] = next(filter(Program.running, nodes)).add_silence(
                silence(f"{label}={value}", ends=rfc3339(self.began + end * 60)))

    def expire(self, value):
        for name, nodes in self.sites.items():
            try:
                nodes[-1].expire(self.silences[name, value])
            except (OSError, Fail) as error:
                self.note("trouble", site=name, text=f"the silence for {value} cannot be expired: {error}")

    def collect(self):
        originals = self.sites["am-3"]
        self.note("shadow", report=json.loads(self.shadow.get("/api/v2/carillon/report").text)["shadow"],
                  members=[len(node.peers()) for node in originals],
                  positions=sorted(node.metric("alertmanager_peer_position") for node in originals),
                  silences=[{one["id"] for one in node.silences()} == {id for (site, _), id in self.silences.items() if site == "am-3"}
                            for node in originals])
        for name, nodes in self.sites.items():
            for node in nodes:
                (node.dir / "metrics").write_text(node.get("/metrics").text)
                if name.startswith("carillon"):
                    text = subprocess.check_output(
                        [self.ctl, f"--alertmanager.url=http://{node.address}", "report", "-o", "json"])
                    self.note("report", site=name, report=json.loads(text))
        answer = self.pair[0].get("/api/v1/query", query='ALERTS{alertname=~"Carillon.*"}[1h]')
        self.note("rules", series=json.loads(answer.text)["data"]["result"])

    def run(self):
        plan = [(0, self.write_rules, 0), (0, self.start_nodes), (19, self.kill_the_first), (34, self.start_nodes),
                (0.08, self.shadow.start), (LENGTH, self.collect)]
        for n in range(3):
            plan += [(7 + n * 0.6, self.change_configuration, n), (12 + n * 0.6, self.restart, n)]
        for n in range(2):
            plan += [(0.1, self.start_prometheus, n), (26 + n, self.stop_prometheus, n),
                     (26.5 + n, self.start_prometheus, n)]
        plan += [(minute, self.write_rules, minute) for minute in REMOVED.values()]
        plan += [(start, self.silence, label, value, end) for label, value, start, end, _ in SILENCES]
        plan += [(real, self.expire, value) for _, value, _, end, real in SILENCES if real < end]
        self.note("start", began=self.began)
        try:
            for minute, operation, *arguments in sorted(plan, key=lambda step: step[0]):
                time.sleep(max(0, minute - self.minute()) * 60)
                print(f"{self.minute():5.1f} {operation.__name__}", *arguments, flush=True)
                try:
                    operation(*arguments)
                except (OSError, ValueError, Fail, subprocess.SubprocessError) as error:  # the rest is still worth having
                    self.note("trouble", site="all", text=f"{operation.__name__}: {error!r}")
        finally:
            for program in [self.shadow] + self.pair + self.nodes:
                program.stop()
            for name, nodes in self.sites.items():
                self.note("used", site=name, nodes=[node.lives for node in nodes])
