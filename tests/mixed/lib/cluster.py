"""Three nodes of either program on loopback, and their receiver."""
import dataclasses
import http.server
import json
import os
import pathlib
import subprocess
import threading
import time

from harness import Metrics, request

WEB_PORT, CLUSTER_PORT = 17093, 17094
GROUP_INTERVAL = 20
CONFIG = """\
route: {{receiver: hook, group_by: [alertname], group_wait: 2s, group_interval: {interval}s, repeat_interval: 4h}}
receivers: [{{name: hook, webhook_configs: [{{url: 'http://127.0.0.1:{port}/'}}]}}]
"""
TLS_CONFIG = """\
tls_server_config: {cert_file: node.pem, key_file: node.key, client_ca_file: ca.pem, client_auth_type: RequireAndVerifyClientCert}
tls_client_config: {cert_file: node.pem, key_file: node.key, ca_file: ca.pem, server_name: node.test}
"""


def stamp(at):
    return time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(at)) + f".{int(at % 1 * 1000):03d}Z"


@dataclasses.dataclass
class Process:
    program: str                    # "alertmanager" or "carillon"
    node: int
    started: float
    is_replacement: bool
    stopped: float | None = None


@dataclasses.dataclass
class Notification:
    at: float
    sender: Process
    group: str
    alerts: dict                    # status by the label `alert`
    took: float                     # seconds until the answer


class Receiver(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        cluster = self.server.cluster
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        alerts = {alert["labels"]["alert"]: alert["status"] for alert in body["alerts"]}
        sender = cluster.processes[int(body["externalURL"].removeprefix("http://process-"))]
        notification = Notification(time.time(), sender, body["groupLabels"]["alertname"], alerts, cluster.options.delay)
        cluster.notifications.append(notification)
        time.sleep(cluster.options.delay)
        notification.took = time.time() - notification.at
        try:
            self.send_response(200)
            self.end_headers()
        except OSError:
            pass                    # The sender was stopped.

    def log_message(self, *_):
        pass


class ReceiverServer(http.server.ThreadingHTTPServer):
    request_queue_size = 512


class Node:
    def __init__(self, cluster, number, hosts):
        self.cluster, self.number, self.host = cluster, number, hosts[number]
        self.peers = [host for host in hosts if host != self.host]
        self.directory = cluster.directory / str(number)
        self.directory.mkdir()
        self.child = self.process = None

    def start(self, program):
        cluster, options, config = self.cluster, self.cluster.options, self.directory / "config.yml"
        # Nodes share alerts only if their receivers' URLs are equal, so the external URL names the sender.
        config.write_text(CONFIG.format(interval=GROUP_INTERVAL, port=cluster.receiver.server_port))
        external_url = f"http://process-{len(cluster.processes)}"
        self.process = Process(program, self.number, time.time(), is_replacement=self.process is not None)
        cluster.processes.append(self.process)
        command = [options.bin if program == "carillon" else options.vs, f"--config.file={config}",
                   f"--storage.path={self.directory}/data", f"--web.listen-address={self.host}:{WEB_PORT}",
                   f"--web.external-url={external_url}",
                   f"--cluster.listen-address={self.host}:{CLUSTER_PORT}", f"--cluster.peer-timeout={options.peer_timeout}s",
                   *(f"--cluster.peer={host}:{CLUSTER_PORT}" for host in self.peers), *options.flag]
        if options.names:
            command.append(f"--cluster.peer-name=node-{self.number}")
        if options.tls:
            command.append(f"--cluster.tls-config={cluster.directory}/tls.yml")
        if options.start_delay and program == "alertmanager" and self.process.is_replacement:
            command.append(f"--dispatch.start-delay={options.start_delay}s")
        with open(self.directory / "log", "a") as log:
            self.child = subprocess.Popen(command, cwd=self.directory, stdout=log, stderr=log, start_new_session=True)

    def stop(self, kill=False):
        self.process.stopped = time.time()
        (self.child.kill if kill else self.child.terminate)()
        self.child.wait(30)

    def call(self, path, body=None):
        method = "GET" if body is None else "POST"
        return request(self.host, WEB_PORT, method, path, body, {"Content-Type": "application/json"}, timeout=10)

    def add_silence(self):
        now = time.time()
        matchers = [{"name": "unused", "value": "x", "isRegex": False, "isEqual": True}]
        silence = {"matchers": matchers, "startsAt": stamp(now), "endsAt": stamp(now + 3600), "createdBy": "x", "comment": "x"}
        return self.call("/api/v2/silences", silence).json()["silenceID"]

    def members(self):
        return len(self.call("/api/v2/status").json()["cluster"]["peers"])

    def silences(self):
        return {silence["id"] for silence in self.call("/api/v2/silences").json()}

    def metrics(self):
        return Metrics(self.call("/metrics").text)

    def usage(self):
        """CPU time in seconds, and resident memory in MiB."""
        fields = pathlib.Path(f"/proc/{self.child.pid}/stat").read_text().rsplit(")", 1)[1].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK"), int(fields[21]) * os.sysconf("SC_PAGE_SIZE") / 2**20


class Cluster:
    """A context manager that ends the nodes, and saves the notifications beside their logs."""

    def __init__(self, options, directory, first_host=31):
        self.options, self.directory, self.processes, self.notifications = options, directory, [], []
        directory.mkdir(exist_ok=True)
        if options.tls:
            write_tls_config(directory)
        self.receiver = ReceiverServer(("127.0.0.1", 0), Receiver)
        self.receiver.cluster = self
        threading.Thread(target=self.receiver.serve_forever, daemon=True).start()
        hosts = [f"127.0.0.{first_host + number}" for number in range(3)]
        self.nodes = [Node(self, number, hosts) for number in range(3)]

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for node in self.nodes:
            if node.child:
                node.stop(kill=True)
        lines = (f"{one.group} {stamp(one.at)} {one.sender.program} {one.sender.node} {one.alerts} {one.took:.2f}s\n"
                 for one in self.notifications)
        (self.directory / "notifications").write_text("".join(sorted(lines)))

    def is_complete(self, silences):
        """Whether every node has all members and these silences. Prints what is missing."""
        found = [(node.process.program, node.members(), len(silences - node.silences())) for node in self.nodes]
        complete = all(members == 3 and not missing for _, members, missing in found)
        if not complete:
            print(f"program, members and missing silences of each node: {found}")
        return complete


def write_tls_config(directory):
    def certificate(name, *extra):
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj",
                        f"/CN={name}", "-keyout", f"{name}.key", "-out", f"{name}.pem", *extra],
                       cwd=directory, check=True, capture_output=True)
    certificate("ca")
    certificate("node", "-CA", "ca.pem", "-CAkey", "ca.key", "-addext", "subjectAltName=DNS:node.test",
                "-addext", "basicConstraints=CA:FALSE")
    (directory / "tls.yml").write_text(TLS_CONFIG)
