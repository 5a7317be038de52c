"""A mail server's greeting of several lines has one without a code, as from a banner with a line break. Go accepts it."""

from lib import Mail, Server, alert, check, done

for bare_line in (" no spam", ""):
    greeting = f"220-mail.test\r\n{bare_line}\r\n220 ready"
    mail = Mail(greeting=greeting)
    server = Server(f"""
route: {{receiver: team, group_wait: 1s}}
receivers:
- name: team
  email_configs:
  - to: a@example.org
    from: b@example.org
    smarthost: {mail.address}
    require_tls: false
""")
    server.send(alert("Test"))
    check(mail.wait(1, 10), f"a mail arrives after {greeting!r}")
done()
