"""At 128 and at 256 MiB, one group fills the budget. It goes to every integration at once, with the default templates."""

import json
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


mock, reached = harness.HttpMock(answer), set()
harness.HttpMock(answer, port=443, tls=serving(issue(None, NAMES)))
(wrap,) = limits(1, 128 * MIB)
for size in (128, 256):
    limit = Path(wrap[-1]).with_name("memory.max")
    (limit if limit.exists() else limit.with_name("memory.limit_in_bytes")).write_text(str(size * MIB))
    reached.clear()
    mails = [Mail(), Mail(extensions=[])]
    receiver = {f"{name}_configs": [{key: f"{mock.url}/{name}/", **more}] for name, (key, more) in INTEGRATIONS.items()}
    receiver["email_configs"] = [{"to": "a@example.org", "from": "a@example.org", "require_tls": False, "smarthost": mail.address} for mail in mails]
    route = {"receiver": "all", "group_by": ["alertname"], "group_wait": "20s"}
    server, count = Server(json.dumps({"route": route, "receivers": [{"name": "all", **receiver}]}), wrap=wrap), 0
    while server.post("/api/v2/alerts", [pod(number) for number in range(count, count + 1000)]).status == 200:
        count += 1000
    check(not reached, f"{size} MiB: {count} alerts fill the budget before the flush")
    wait_for(lambda node=server: reached == set(INTEGRATIONS) or not node.running(), 90)
    check(reached == set(INTEGRATIONS), f"not reached: {set(INTEGRATIONS) - reached}")
    check(all(mail.wait(1, 30) for mail in mails), "mails reach a server with a size limit, and one without")
    check(server.running(), f"the node lives, with a peak of {memory(server, 'VmHWM')} MiB")
    server.kill()
done()
