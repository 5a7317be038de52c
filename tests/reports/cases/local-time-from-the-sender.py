"""vmalert posts times with its own offset (seen with 1.79), and public templates print them without a zone.

Alertmanager shows the sender's time.
"""

import time

from lib import Mail, Server, alert, check, done

mail = Mail()
config = """
route: {receiver: mail, group_wait: 200ms}
receivers:
- name: mail
  email_configs:
  - to: ops@example.org
    from: am@example.org
    smarthost: SMARTHOST
    require_tls: false
    headers: {Subject: 'since {{ (index .Alerts 0).StartsAt.Format "15:04" }}'}
"""
server = Server(config.replace("SMARTHOST", mail.address), env={"TZ": "Asia/Shanghai"})
local = time.gmtime(time.time() + 8 * 3600)
wanted = time.strftime("since %H:%M", local)
server.send(alert("Down", starts=time.strftime("%Y-%m-%dT%H:%M:%S+08:00", local)))
mail.wait(1)
subject = str(mail.mails[0]["mail"]["subject"])
check(subject == wanted, f"{subject!r}; on the wall it is {wanted!r}")
done()
