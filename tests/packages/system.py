"""A disposable Debian system under systemd-nspawn, which shares this program's network, and a webhook receiver for it."""
import contextlib
import http.server
import json
import os
import subprocess
import threading
import time

ENVIRONMENT = {"PATH": "/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME": "/root", "LANG": "C.UTF-8",
               "DEBIAN_FRONTEND": "noninteractive"}
INSTALLED = "systemd,systemd-sysv,dbus,ca-certificates,curl"
# Scenarios install these without a network.
DOWNLOADED = "prometheus prometheus-alertmanager procps apache2-utils bash-completion zsh fish man-db rpm podman crun".split()
# Two flushes at the scenarios' group_interval.
DUPLICATE_WINDOW_SECONDS = 2.5
PEER_TIMEOUT_SECONDS = 2


class Skipped(Exception):
    """An input of the scenario is missing."""


def wait_for(what, condition, seconds=60):
    deadline = time.monotonic() + seconds
    while not (value := condition()):
        assert time.monotonic() < deadline, f"timed out waiting until {what}"
        time.sleep(0.2)
    return value


def create_root(root):
    # Lists the downloads, so that a kept root gets those that were added since.
    complete = root / "complete"
    if not complete.exists():
        subprocess.run(["debootstrap", "--variant=minbase", f"--include={INSTALLED}", "trixie", root], check=True)
    elif complete.read_text().split() == DOWNLOADED:
        return
    settings = subprocess.check_output(["apt-config", "dump", "--no-empty", "Acquire"], text=True)
    (root / "etc/apt/apt.conf.d/90tests").write_text(settings + 'APT::Get::Assume-Yes "1";\nAPT::Install-Recommends "0";\n')
    for arguments in ["update"], ["install", "--download-only", *DOWNLOADED]:
        subprocess.run(["chroot", root, "apt-get", *arguments], check=True)
    complete.write_text(" ".join(DOWNLOADED))


class Receiver(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        self.server.notified += [(alert["labels"]["alertname"], alert["status"]) for alert in body["alerts"]]
        self.send_response(200)
        self.end_headers()

    def log_message(self, *_):
        pass


class System:
    def __init__(self, init, root, packages, notified):
        self.init, self.root, self.packages, self.notified = init, root, packages, notified
        self.alerts, self.silences = [], set()
        # The web port of each node.
        self.ports = [9093]

    def attempt(self, script, stdin=""):
        """Runs a script as root, in the directory of the packages."""
        return subprocess.run(["nsenter", "-t", self.init, "-m", "-n", "-p", "-u", "-i", "bash", "-ec", f"cd /mnt\n{script}"],
                              input=stdin, env=ENVIRONMENT, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              timeout=300, start_new_session=True)

    def run(self, script, expect="", stdin=""):
        """The output of a script, which must succeed and print `expect`."""
        result = self.attempt(script, stdin)
        assert result.returncode == 0 and expect in result.stdout, f"{script}\nexpected {expect!r}, got:\n{result.stdout}"
        return result.stdout

    def write(self, path, text):
        self.run(f"cat > {path}", stdin=text)

    def api(self, path, body=None, port=9093):
        output = self.run(f"curl -fsS localhost:{port}/api/v2/{path} {'--json @-' if body else ''}", stdin=json.dumps(body))
        return json.loads(output or "null")

    def is_serving(self):
        return self.attempt("curl -f localhost:9093/-/ready").returncode == 0

    def has_silences(self, port):
        return self.silences <= {silence["id"] for silence in self.api("silences", port=port)}

    def check_service(self, expected):
        """Only the service `expected` runs and is enabled."""
        for unit in "carillon", "prometheus-alertmanager":
            for state in "is-active", "is-enabled":
                assert (self.attempt(f"systemctl {state} {unit}").returncode == 0) == (unit == expected), (unit, state)

    def forget_state(self):
        """Expects a server that starts with an empty directory."""
        for state in self.alerts, self.silences, self.notified:
            state.clear()

    def check_state(self):
        """Earlier silences exist and earlier alerts are not notified again. Adds a silence, and an alert that is notified."""
        wait_for("the server is ready", self.is_serving)
        assert self.has_silences(9093), "a silence is lost"
        name = f"Alert{len(self.alerts)}"
        self.alerts.append(name)
        self.silences.add(self.api("silences", {
            "matchers": [{"name": "alertname", "value": f"Silenced{name}", "isRegex": False}], "createdBy": "ops",
            "comment": "test", "startsAt": "2024-01-01T00:00:00Z", "endsAt": "2099-01-01T00:00:00Z"})["silenceID"])
        wait_for("all nodes have the silences", lambda: all(map(self.has_silences, self.ports)))
        alerts = [{"labels": {"alertname": prefix + alert}} for alert in self.alerts for prefix in ("", "Silenced")]
        for port in self.ports:
            self.api("alerts", alerts, port)
        wait_for(f"{name} is notified", lambda: (name, "firing") in self.notified)
        time.sleep(DUPLICATE_WINDOW_SECONDS + PEER_TIMEOUT_SECONDS * (len(self.ports) - 1))
        assert self.notified == [(alert, "firing") for alert in self.alerts], self.notified


def init_of(container):
    assert container.poll() is None, "systemd-nspawn failed"
    return subprocess.run(["pgrep", "-xP", str(container.pid), "systemd"], capture_output=True, text=True).stdout.strip()


def in_own_cgroup(stack, name):
    """The start of a command. Systems that share a cgroup would kill each other's services."""
    def remove(group):
        for path, _, _ in os.walk(group, topdown=False):
            os.rmdir(path)

    with open("/proc/mounts") as mounts:
        groups = [f"{line.split()[1]}/{name}" for line in mounts if " cgroup2 " in line or "name=systemd" in line]
    for group in groups:
        os.makedirs(group, exist_ok=True)
        stack.callback(remove, group)
    return ["sh", "-ec", "".join(f"echo $$ > {group}/cgroup.procs; " for group in groups) + 'exec "$@"', "sh"]


@contextlib.contextmanager
def boot(root, packages, network=None):
    """With `network`, the path of a network namespace, the system is in that one and has no receiver."""
    with contextlib.ExitStack() as stack:
        receiver = stack.enter_context(http.server.ThreadingHTTPServer(("127.0.0.1", 0 if network else 5001), Receiver))
        receiver.notified = []
        threading.Thread(target=receiver.serve_forever, daemon=True).start()
        stack.callback(receiver.shutdown)
        command = ["systemd-nspawn", "--quiet", "--boot", f"--directory={root}", "--volatile=overlay", "--register=no",
                   f"--bind-ro={packages}:/mnt", "--link-journal=no", "--console=read-only"]
        if network:
            command += [f"--network-namespace-path={network}", f"--machine={network.name}"]
        if not os.path.isdir("/run/systemd/system"):
            command.append("--keep-unit")
            if network:
                command = in_own_cgroup(stack, network.name) + command
        container = stack.enter_context(subprocess.Popen(
            command, env=ENVIRONMENT | {"SYSTEMD_NSPAWN_UNIFIED_HIERARCHY": "1"}, stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL))
        stack.callback(container.terminate)
        system = System(wait_for("systemd runs", lambda: init_of(container)), root, packages, receiver.notified)
        wait_for("the system has booted", lambda: system.attempt("systemctl is-active multi-user.target").stdout == "active\n")
        system.write("/etc/resolv.conf", "nameserver 127.0.0.1\n")
        system.write("/etc/hosts", "127.0.0.1 localhost\n")
        yield system
