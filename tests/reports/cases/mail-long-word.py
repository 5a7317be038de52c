"""A label of 1,500 characters without a space gets into the subject. RFC 5322 allows 998 bytes a line, and Exim insists."""

from chats import one_receiver
from lib import Mail, Server, alert, check, done

mail = Mail()
server = Server(one_receiver("email", f"to: a@b.org, from: a@b.org, smarthost: '{mail.address}', require_tls: false"))
server.send(alert("Down", a="w" * 1500, b="word " * 300))
check(mail.wait(1) and "w" * 1500 in mail.mails[0]["mail"]["Subject"], "the mail arrives with its whole subject")
done()
