"""Each robot answers once with a code that means "too fast". The message follows after a pause, not with the next flush."""

from chats import one_receiver
from lib import Hook, Server, alert, check, done

robots = {}
for integration, field, code in (("dingtalk", "errcode", 660026), ("wecom", "errcode", 45033), ("feishu", "code", 11247)):
    answers = iter([code])
    robots[integration] = Hook(lambda _, field=field, answers=answers: (200, {field: next(answers, 0)}))
    Server(one_receiver(integration, f"webhook_url: '{robots[integration].url}/'", "group_interval: 5m")).send(alert("Down", ends=900))
for integration, robot in robots.items():
    check(robot.wait(2, 75) and robot.requests[1]["at"] - robot.requests[0]["at"] >= 2, f"{integration}: sent again after a pause")
    check("usual text" not in robot.requests[-1]["body"], f"{integration}: with its text")
done()
