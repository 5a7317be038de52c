"""The scenarios. Each states which faults it allows Carillon, and why; the others must not occur."""
import base64
import concurrent.futures
import contextlib
import ipaddress
import json
import pathlib
import random
import re
import secrets
import subprocess
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass, field

import yaml
from harness import Metrics, alert, free_port, request

from .dns import Dns, cached
from .drill import Drill, add_route
from .installs import EXTRA_FLAG, SECRET_FLAG, Install
from .judge import GROUP_WAIT
from .namespace import (
    DEPLOY,
    HUB,
    STATE,
    Object,
    cluster,
    host_port,
    output,
    resource,
    until,
)
from .run import Run

Play = Callable[[Run], None]


@dataclass(frozen=True)
class Allowance:
    why: str = ""
    counts: dict[str, int] = field(default_factory=dict)
    as_control: tuple[str, ...] = ()  # Of these kinds it allows as many as the control has in the same run.


@dataclass(frozen=True)
class Scenario:
    name: str
    play: Play
    allows: Allowance
    alone: bool  # It disturbs the whole cluster or needs a quiet one, so it runs beside its control only.
    needs_chart: bool


SCENARIOS: dict[str, Scenario] = {}
NOTHING = Allowance()


def scenario(allows: Allowance = NOTHING, alone: bool = False, chart: bool = False) -> Callable[[Play], Play]:
    def register(play: Play) -> Play:
        name = play.__name__.replace("_", "-")
        SCENARIOS[name] = Scenario(name, play, allows, alone, chart)
        return play
    return register


# An alert begins every 2 s, and one that merely expires every 10 s.
ALL_NEW = Allowance("an expiry waits 15 minutes if all processes are younger than the alert's last post", {"late expiry": 9})
NO_POD = Allowance("Prometheus drops what it posts while it knows no running pod, for up to 20 s, and repeats it a minute later; "
                   + ALL_NEW.why, {"lost firing": 10, "lost resolved": 10, "late": 20, **ALL_NEW.counts})
CUT_OFF = Allowance("each side of a partition notifies, and expiries wait while a peer is unreachable",
                    {"duplicate": 5, "late expiry": 12})
FROM_ALERTMANAGER = Allowance("an Alertmanager does not list the alerts that have expired since its last flush; "
                              + ALL_NEW.why, {"lost expiry": 4, **ALL_NEW.counts})
TO_ALERTMANAGER = Allowance("the new Alertmanagers start without alerts, and notify stale ones while they wait for their position",
                            {"lost firing": 5, "lost resolved": 5, "lost expiry": 9, "false": 40, "late": 10, "duplicate": 5})


def any_node(spec: Object) -> None:
    del spec["template"]["spec"]["affinity"]


def without_claims(spec: Object) -> None:
    del spec["volumeClaimTemplates"]
    spec["template"]["spec"]["volumes"].append({"name": "data", "emptyDir": {}})


# Kustomize: everyday work.

@scenario()
def steady(run: Run) -> None:
    """nothing happens"""
    run.start(run.kustomize())


@scenario(ALL_NEW)
def restart(run: Run) -> None:
    """rollout restart"""
    run.start(cached(run, run.kustomize()))
    run.install.restart()


@scenario()
def reload(run: Run) -> None:
    """the ConfigMap is edited; a program without --config.auto-reload gets POST /-/reload"""
    install = run.kustomize()
    run.start(install)

    def hashes() -> set[float]:
        if not run.program.knows("--config.auto-reload"):
            for pod in install.pods():
                install.call(pod, "/-/reload", "")
        return {Metrics(install.call(pod, "/metrics").text).value("alertmanager_config_hash") for pod in install.pods()}

    old, pods = hashes(), [pod["metadata"]["uid"] for pod in install.pods()]
    install.config = run.config("/changed")
    install.deploy()
    until("all pods have reloaded", lambda: not hashes() & old, 180)
    run.wait(20)
    run.expect("the new receiver is notified", run.messages[-1].path == "/changed")
    run.expect("no pod was replaced", pods == [pod["metadata"]["uid"] for pod in install.pods()])


@scenario(ALL_NEW)
def ingress(run: Run) -> None:
    """the Ingress with its sub-path is added, and Traefik serves it"""
    install, port, host = cached(run, run.kustomize()), free_port(), "monitoring.example.org"
    run.start(install)
    run.spawn("traefik", "traefik", f"--entrypoints.web.address={host_port(HUB, port)}", "--global.checknewversion=false",
              f"--providers.kubernetesingress.namespaces={run.namespace.name}")
    install.components.append("ingress")
    install.deploy()
    until("the Ingress shows the silence", lambda: "silenced" in request(
        HUB, port, "GET", "/alertmanager/api/v2/silences", headers={"Host": host}).text, 30)
    until("all pods are scraped", lambda: len(run.prometheus.query('up{job="alertmanager"} == 1')) == 3, 60)
    run.expect("links lead to the Ingress", run.messages[-1].sender == f"http://{host}/alertmanager")
    if run.program.name == "carillon":
        run.expect("amtool in the pod needs no URL", "silenced" in run.namespace.kubectl("exec", "carillon-0", "--", "amtool", "silence"))


@scenario(ALL_NEW)
def empty_dir(run: Run) -> None:
    """rollout restart without claims"""
    run.start(cached(run, run.kustomize(without_claims)))
    run.install.restart()
    run.wait(20)


@scenario(ALL_NEW)
def logins(run: Run) -> None:
    """rollout restart with a login, and without claims and the cluster's secret"""
    install = run.kustomize(without_claims)
    install.use_login_instead_of_secret()
    run.start(cached(run, install))
    install.restart()

    pods = install.pods()
    run.expect("each pod asks for the login", all(
        request(pod["status"]["podIP"], 9093, "GET", "/api/v2/alerts").status == 401 for pod in pods))
    if run.program.name == "carillon":
        for number, pod in enumerate(pods):
            install.call(pod, "/api/v2/alerts", [alert("Storm", ends=600, number=str(number))])
        until("each pod has the alerts that were posted to the others", lambda: all(
            len(install.call(pod, "/api/v2/alerts?filter=alertname%3DStorm").json()) == len(pods) for pod in pods), 10)
    run.wait(20)


@scenario(ALL_NEW)
def cpu(run: Run) -> None:
    """rollout restart with a CPU limit of 100m"""
    install = run.kustomize(lambda spec: spec["template"]["spec"]["containers"][0]["resources"]["limits"].update(cpu="100m"))
    run.start(cached(run, install))
    run.install.restart()


@scenario(ALL_NEW)
def rotate(run: Run) -> None:
    """the cluster's secret is changed in three rolling restarts"""
    install = cached(run, run.kustomize())
    run.start(install)
    old, new = install.secret, secrets.token_hex(16)
    for lines in (old, new), (new, old), (new,):
        install.set_secret(*lines)
        install.restart()


@scenario(ALL_NEW)
def drill(run: Run) -> None:
    """the drill's Job runs through a rollout restart"""
    install = cached(run, run.kustomize())
    add_route(install.config)
    run.start(install)

    # Prometheus would be refused, but it runs already.
    run.namespace.kubectl("label", "namespace", run.namespace.name, "pod-security.kubernetes.io/enforce=restricted")
    job = Drill(run.namespace, run.setting.carillon_image)
    run.expect("the probe has arrived", job.await_probe())

    run.wait(30)
    install.restart()
    run.expect("the drill has outlasted the rollout", job.is_running())

    code = job.await_exit_code()
    report = job.log()
    (run.namespace.out / "drill").write_text(report)

    run.expect("the drill could judge", code in (0, 1))
    run.expect("the drill has noticed the rollout", "No node went away" not in report)
    if code == 1:
        run.faults["failed drill"].append(report)


@scenario()
def scale(run: Run) -> None:
    """3, 5, 1, 3 replicas"""
    run.start(run.kustomize(any_node))
    for replicas, seconds in (5, 20), (1, 90), (3, 30):
        run.install.scale(replicas)
        run.wait(seconds)


@scenario(NO_POD)
def shrink(run: Run) -> None:
    """3 replicas, then 1, which is restarted"""
    run.start(run.kustomize())
    run.install.scale(1)
    run.wait(100)
    run.install.restart()
    run.wait(30)


@scenario(NO_POD)
def shrink_cold(run: Run) -> None:
    """3, 0, 1 replicas"""
    run.start(run.kustomize())
    run.install.scale(0)
    run.install.scale(1)
    run.wait(60)


@scenario(alone=True)
def drain(run: Run) -> None:
    """two nodes are drained; the disruption budget holds the second back until the first has returned"""
    def evict(node: str, seconds: int) -> None:
        # Whether it succeeds is seen from the pods.
        subprocess.run(["kubectl", "drain", node, f"--timeout={seconds}s", "--pod-selector=app.kubernetes.io/instance=carillon"],
                       capture_output=True, check=False)

    def nodes() -> set[str]:
        return {pod["spec"]["nodeName"] for pod in run.install.pods()}

    run.start(run.kustomize())
    try:
        run.together("node-3 is drained", lambda: evict("node-3", 90))
        run.together("the drain of node-2 has timed out", lambda: evict("node-2", 20))
        run.expect("two pods still run", nodes() == {"node-1", "node-2"})
        run.together("node-3 is back", lambda: output("kubectl", "uncordon", "node-3"))
        run.together("node-2 is drained", lambda: evict("node-2", 120))
        run.expect("the pod of node-2 went after that of node-3 came", nodes() == {"node-1", "node-3"})
        run.together("node-2 is back", lambda: output("kubectl", "uncordon", "node-2"))
    finally:
        output("kubectl", "uncordon", "node-2", "node-3")
    run.install.rolled()


# Kustomize: failures.

@scenario(ALL_NEW)
def force(run: Run) -> None:
    """each pod in turn is deleted with --force"""
    run.start(run.kustomize())
    for index in range(3):
        run.install.delete([index], "--force", "--grace-period=0")
        run.wait(30)


def delete_all_pods(run: Run) -> None:
    run.install.delete(range(3))
    run.install.rolled()
    run.wait(30)


@scenario(NO_POD)
def delete_all(run: Run) -> None:
    """all pods are deleted at once"""
    run.start(run.kustomize())
    delete_all_pods(run)


@scenario(NO_POD)
def delete_all_cached(run: Run) -> None:
    """all pods are deleted at once, just after CoreDNS has cached their addresses for 30 s"""
    server = Dns(run)
    run.start(run.kustomize(server.use))
    server.renew_cache()
    delete_all_pods(run)


def dns_outage(run: Run, meanwhile: Callable[[], object]) -> None:
    server = Dns(run)
    run.start(run.kustomize(server.use))
    server.stop()
    meanwhile()
    run.wait(70)
    server.start()


@scenario()
def dns(run: Run) -> None:
    """DNS is down for 70 s"""
    dns_outage(run, lambda: None)


@scenario()
def dns_delete(run: Run) -> None:
    """DNS is down for 70 s, and a pod is deleted"""
    dns_outage(run, lambda: run.install.delete([1], "--wait=false"))


@scenario(CUT_OFF, alone=True)
def machine(run: Run) -> None:
    """a node is cut off for 100 s"""
    run.start(run.kustomize())
    run.together("node-3 is cut off", lambda: output(*cluster("link", "3", "down")))
    try:
        run.wait(100)
    finally:
        run.together("node-3 is back", lambda: output(*cluster("link", "3", "up")))
    run.wait(30)


def flood(run: Run, pods: int) -> None:
    run.start(run.kustomize())
    targets = run.install.pods()[:pods]
    for first in range(0, 110_000, 500):
        alerts = [alert("Storm", {"description": secrets.token_hex(1000)}, ends=120, group=str(number // 100), pod=str(number))
                  for number in range(first, first + 500)]
        for pod in targets:
            with contextlib.suppress(OSError):
                run.install.call(pod, "/api/v2/alerts", alerts, timeout=30)
    for _ in range(5):
        run.namespace.note("\n" + run.namespace.kubectl("get", "pods"))
        time.sleep(30)


@scenario()
def storm(run: Run) -> None:
    """110,000 alerts of 2 kB, more than the memory limit holds, are posted to every pod"""
    flood(run, 3)


@scenario()
def storm_one(run: Run) -> None:
    """the same storm is posted to one pod"""
    flood(run, 1)


@scenario()
def stutter(run: Run) -> None:
    """for 2 minutes each pod is frozen for 1.2 to 2 s again and again, and runs 0.1 s in between"""
    run.start(run.kustomize())
    end = time.time() + 120

    def repeat(pod: Object) -> None:
        chance = random.Random(pod["metadata"]["name"])
        # The nodes' cgroups are below the control plane's, which is the root here.
        state = next(pathlib.Path("/sys/fs/cgroup/freezer").glob(f"*/kubepods/*/pod{pod['metadata']['uid']}/freezer.state"))
        while time.time() < end:
            for word, seconds in ("FROZEN", chance.uniform(1.2, 2)), ("THAWED", 0.1):
                state.write_text(word)
                time.sleep(seconds)

    run.namespace.note("stuttering")
    with concurrent.futures.ThreadPoolExecutor(3) as pool:
        list(pool.map(repeat, run.install.pods()))
    run.wait(10)


# A pod's address passes to another installation.

PLACING = threading.Lock()


def neighbour(run: Run, install: Callable[[Run, Object], Install]) -> None:
    """`install` gets a node selector. The neighbour's alert is a false one if our receiver gets it."""
    run.start(install(run, {}))
    gone = run.install.pods()[2]
    node, address = gone["spec"]["nodeName"], ipaddress.ip_address(gone["status"]["podIP"])
    other = Run("neighbour", run.program, run.setting, run.namespace.out / "neighbour")
    try:
        other.install = install(other, {"kubernetes.io/hostname": node})
        with PLACING:
            run.install.scale(2)
            # The network plugin hands out the first free address after this one.
            (STATE / node / "lib/cni/networks/pods/last_reserved_ip.0").write_text(str(address - 1))
            other.install.deploy()
        run.expect(f"the neighbour has {address}", any(pod["status"]["podIP"] == str(address) for pod in other.install.pods()))
        run.wait(30)
        for pod in other.install.pods():
            other.install.call(pod, "/api/v2/alerts", [alert("Neighbour", id="neighbour")])
        run.wait(GROUP_WAIT)
        run.install.scale(3)
        run.wait(45)
        other.install.look()
        told = {key for message in other.messages for key in message.alerts}
        run.faults["false"] += [f"{key} went to the neighbour" for key in sorted(told - {"neighbour"})]
        run.faults["lost firing"] += [] if "neighbour" in told else ["the neighbour's alert"]
    finally:
        other.close()


@scenario(chart=True)
def reuse(run: Run) -> None:
    """a pod's address passes to another release of the chart, which sets no cluster label"""
    neighbour(run, lambda each, node: each.chart(nodeSelector=node))


@scenario()
def reuse_overlay(run: Run) -> None:
    """a pod's address passes to the overlay in another namespace"""
    neighbour(run, lambda each, node: each.kustomize(any_node, lambda spec: spec["template"]["spec"].update(nodeSelector=node)))


# The operator and the chart. For the control, Alertmanager replaces itself.

def replace(run: Run, install: Install, forth: bool) -> None:
    before, after = (run.setting.alertmanager, run.program)[::1 if forth else -1]
    install.program = before
    run.start(install)
    install.program = after
    if before == after:
        install.restart()
    else:
        install.deploy()
    run.wait(30)


def restart_of(run: Run, install: Install) -> None:
    run.start(install)
    install.restart()
    run.wait(30)


# Beside other scenarios the rollout takes so long that the cache expires before the last pod starts.
@scenario(ALL_NEW, alone=True)
def operator_restart(run: Run) -> None:
    """operator: rollout restart with its defaults, which are no claim and no minReadySeconds"""
    restart_of(run, cached(run, run.operator()))


@scenario(FROM_ALERTMANAGER)
def operator_to(run: Run) -> None:
    """operator: only the image changes, from Alertmanager"""
    replace(run, cached(run, run.operator()), forth=True)


@scenario(TO_ALERTMANAGER)
def operator_back(run: Run) -> None:
    """operator: only the image changes, to Alertmanager"""
    replace(run, cached(run, run.operator()), forth=False)


@scenario(ALL_NEW)
def operator_seal(run: Run) -> None:
    """operator: the script cluster-secret adds the secret by rolling restarts, without claims"""
    def script(step: str) -> None:
        install.before_rollout()
        output(DEPLOY / "kubernetes/cluster-secret", step, run.namespace.name, install.name)

    install = cached(run, run.operator())
    run.start(install)

    script("create")
    install.additional_args = [SECRET_FLAG]
    if run.program.knows(SECRET_FLAG):
        install.deploy()
    else:
        install.restart()
    script("enable")

    lines = base64.b64decode(run.namespace.get("api/v1", "secrets/carillon-cluster")["data"]["secret"]).split()
    run.expect("the pods accept only the secret", len(lines) == 1 and lines != [b"none"])
    run.wait(30)


@scenario()
def operator_shadow(run: Run) -> None:
    """operator: the shadow's pod reads three Alertmanagers, which notify in both columns"""
    install = run.operator()
    install.program = run.setting.alertmanager
    run.start(install)
    if run.program.name != "carillon":
        return

    pod = yaml.safe_load((DEPLOY / "kubernetes/shadow.yaml").read_text().replace("monitoring", run.namespace.name))
    pod["spec"]["containers"][0]["image"] = run.program.image
    run.namespace.apply(pod)
    run.wait(120)

    report = run.namespace.kubectl("exec", "carillon-shadow", "--", "amtool", "--alertmanager.url=http://127.0.0.1:9095", "report")
    (run.namespace.out / "report").write_text(report)
    run.expect("the shadow has compared, and found nothing missed", re.search(r"[1-9]\d* the same, 0 missed", report))


@scenario()
def operator_extra_file(run: Run) -> None:
    """operator: a second file adds a Google Chat to the receiver, and is edited; the control has only the main file"""
    install, main = run.operator(), run.namespace.out / "main.yml"
    main.write_text(json.dumps(install.config))
    run.expect("amtool accepts the main file", "SUCCESS" in output(run.setting.amtool, "check-config", main))
    if not run.program.knows(EXTRA_FLAG):
        run.start(install)
        return
    rooms: list[str] = []
    created = {"body": json.dumps({"name": "spaces/a/messages/b"})}
    chat = run.serve(lambda message: rooms.append(message.path.split("?")[0]) or created)

    def set_room(room: str) -> None:
        extra = {"receivers": [{"name": "hook", "googlechat_configs": [{"webhook_url": chat.url + room}]}]}
        run.namespace.apply(resource("Secret", "carillon-extra", stringData={"extra.yml": json.dumps(extra)}))

    def values(metric: str) -> set[float]:
        return {Metrics(install.call(pod, "/metrics").text).value(f"alertmanager_{metric}") for pod in install.pods()}

    set_room("/first")
    install.additional_args = [EXTRA_FLAG]
    run.start(install)
    run.expect("the chat is notified", set(rooms) == {"/first"})
    run.expect("no request has failed", values("notification_requests_failed_total") == {0})
    old = values("config_hash")
    set_room("/second")
    until("all pods have reloaded", lambda: not values("config_hash") & old, 180)
    until("the new room is notified", lambda: rooms[-1] == "/second", 60)


@scenario(Allowance("a pod without a CPU request gets about a hundredth of a busy machine", {"late": 5}, as_control=("duplicate",)),
          alone=True)
def busy(run: Run) -> None:
    """operator: no CPU request, and a busy pod on each node for 100 s"""
    run.start(run.operator())
    run.together("the nodes are busy", lambda: run.namespace.apply(*(resource("Pod", f"busy-{number}", spec={
        "nodeName": f"node-{number}", "restartPolicy": "Never", "terminationGracePeriodSeconds": 1, "containers": [{
            "name": "busy", "image": "localhost/pause:1", "resources": {"requests": {"cpu": "250m"}},
            "command": ["sh", "-c", "for i in 1 2; do timeout 100 sh -c 'while :; do :; done' & done; wait"]}]})
        for number in (1, 2, 3))))
    run.wait(110)


@scenario(ALL_NEW, chart=True)
def chart_restart(run: Run) -> None:
    """chart: rollout restart"""
    restart_of(run, run.chart())


@scenario(chart=True)
def chart_values(run: Run) -> None:
    """chart with our values file: rollout restart"""
    restart_of(run, run.chart(**yaml.safe_load((DEPLOY / "kubernetes/helm/alertmanager.yaml").read_text())))


@scenario(FROM_ALERTMANAGER, chart=True)
def chart_to(run: Run) -> None:
    """chart: only the image changes, from Alertmanager"""
    replace(run, run.chart(), forth=True)


@scenario(TO_ALERTMANAGER, chart=True)
def chart_back(run: Run) -> None:
    """chart: only the image changes, to Alertmanager"""
    replace(run, run.chart(), forth=False)
