"""At 128 and at 256 MiB, one group fills the budget. It reaches every integration, four to a receiver, with the default templates."""

import json
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import harness
from certs import NAMES, issue, serving
from cgroup import limits
from lib import Mail, Server, alert, check, done, wait_for
from pods import own_names
from storm import MIB, memory

own_names({"api.pushover.net": "127.0.0.1"})
SUCCESS = {"ok": True, "success": True, "errcode": 0, "code": 0, "access_token": "t", "event_id": "e", "name": "n", "issues": []}
TLS = {"tls_config": {"insecure_skip_verify": True}}
# The key of each integration's address, and its other settings.
INTEGRATIONS = {
    **dict.fromkeys(["discord", "mattermost", "msteams", "msteamsv2", "dingtalk", "feishu", "wecom", "googlechat"], ("webhook_url", {})),
    "incidentio": ("url", {"alert_source_token": "t"}),
    "jira": ("api_url", {"project": "OPS", "issue_type": "Bug"}),
    "matrix": ("homeserver_url", {"access_token": "t", "room_id": "!a:example.org"}),
    "opsgenie": ("api_url", {"api_key": "k"}),
    "pagerduty": ("url", {"routing_key": "k"}),
    "pushover": ("url", {"user_key": "k", "token": "t", "http_config": TLS}),
    "rocketchat": ("api_url", {"token": "t", "token_id": "i"}),
    "slack": ("api_url", {}),
    "sns": ("api_url", {"topic_arn": "t", "sigv4": {"region": "r", "access_key": "a", "secret_key": "s"}}),
    "telegram": ("api_url", {"bot_token": "1:t", "chat_id": 1}),
    "victorops": ("api_url", {"api_key": "k", "routing_key": "r"}),
    "webex": ("api_url", {"room_id": "r", "http_config": {"authorization": {"credentials": "c"}}}),
    "webhook": ("url", {}),
    "wechat": ("api_url", {"api_secret": "s", "corp_id": "c", "agent_id": "1"}),
}


def answer(request):
    if b"PodDown" in request.body or "PodDown" in request.path:
        reached.add(request.path.replace("/1/messages", "/pushover/").split("/")[1])
    return {"body": SUCCESS, "headers": {"Content-Type": "application/json"}}


def pod(number):
    texts = {"summary": "Pod is down", "description": f"Pod shop/web-{number} has not been ready for a quarter of an hour."}
    labels = {"pod": f"web-{number}", "namespace": "shop", "job": "kubelet", "severity": "warning", "cluster": "prod"}
    return alert("PodDown", texts, ends=600, url="http://prometheus:9090/graph?g0.expr=up+%3D%3D+0", **labels)


def fill(wrap, size, configs):
    """Starts a node whose receiver has these integrations, and posts until it refuses."""
    limit = Path(wrap[-1]).with_name("memory.max")
    (limit if limit.exists() else limit.with_name("memory.limit_in_bytes")).write_text(str(size * MIB))
    route = {"receiver": "all", "group_by": ["alertname"], "group_wait": "25s"}
    server = Server(json.dumps({"route": route, "receivers": [{"name": "all", **dict(configs)}]}), wrap=wrap)
    assert any(server.post("/api/v2/alerts", body).status == 429 for body in BODIES)
    return server


BODIES = [json.dumps([pod(first + number) for number in range(1000)]).encode() for first in range(0, 90_000, 1000)]
mock, reached = harness.HttpMock(answer), set()
harness.HttpMock(answer, port=443, tls=serving(issue(None, NAMES)))
wraps = list(limits(6, 128 * MIB))
for size in (128, 256):
    reached.clear()
    mails = [Mail(), Mail(extensions=[])]
    configs = [(f"{name}_configs", [{key: f"{mock.url}/{name}/", **more}]) for name, (key, more) in INTEGRATIONS.items()]
    configs += [("email_configs", [{"to": "a@example.org", "from": "a@example.org", "require_tls": False, "smarthost": mail.address} for mail in mails])]
    with ThreadPoolExecutor(6) as pool:
        servers = list(pool.map(fill, wraps, [size] * 6, [configs[first : first + 4] for first in range(0, 24, 4)]))
    check(not reached, f"{size} MiB: the budget is full before the flush")
    wait_for(lambda: reached == set(INTEGRATIONS), 90)
    check(reached == set(INTEGRATIONS), f"not reached: {set(INTEGRATIONS) - reached}")
    check(all(mail.wait(1, 30) for mail in mails), "mails reach a server with a size limit, and one without")
    check(all(server.running() for server in servers), f"the nodes live, with peaks of {[memory(server, 'VmHWM') for server in servers]} MiB")
    for server in servers:
        server.kill()
done()
