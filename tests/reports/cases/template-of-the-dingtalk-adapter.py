"""timonwong/prometheus-webhook-dingtalk #54: its templates work after the steps in docs/chats.md."""

from chats import one_receiver
from lib import Hook, Server, alert, check, done

robot = Hook(lambda _: (200, {"errcode": 0}))
text = """故障 {{ .CommonLabels.alertname | toUpper }} {{ (index .Alerts 0).StartsAt | tz "Asia/Shanghai" | date "15:04" }}"""
text += " {{ range .AtMobiles }}@{{ . }}{{ end }}"
server = Server(one_receiver("dingtalk", f"webhook_url: '{robot.url}/', title: '', mention_mobiles: ['13800001111'], text: '{text}'"))
server.send(alert("Down", starts="2026-01-01T04:40:00Z"))
robot.wait(1)
sent = robot.json()[0]["markdown"]["text"]
check(sent == "故障 DOWN 12:40 @13800001111", sent)
done()
