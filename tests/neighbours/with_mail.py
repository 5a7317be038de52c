"""Mail, with Postfix, which leaves logins to Dovecot, and with Dovecot's own submission server in front of it."""

import email
import email.message
import email.policy
import subprocess

from harness import HttpMock, Request, alert, free_port
from harness.hosts import sh
from place import Place, is_open, one_receiver, until

TOKEN = "t0" * 1500
USER = "alerts@example.org"


def tokens(request: Request) -> dict:
    """Issues the token to Carillon, and tells Dovecot whose it is."""
    if request.path == "/token":
        return {"body": {"access_token": TOKEN, "expires_in": 3600}, "headers": {"Content-Type": "application/json"}}
    return {"body": {"email": USER}} if request.headers["Authorization"] == f"Bearer {TOKEN}" else {"status": 401, "body": {}}


def start(place: Place, oauth: HttpMock) -> dict[str, int]:
    ports = {name: free_port() for name in ("starttls", "implicit", "relay", "dovecot", "sasl")}
    here = place.dir
    sh(f"cd {here}", "openssl req -x509 -newkey rsa:2048 -nodes -keyout key -out cert -subj /CN=mail -addext subjectAltName=IP:127.0.0.1 2>/dev/null",
       "mkdir queue postfix-data mail", "chown postfix postfix-data", "chown nobody mail")
    place.write("oauth2.conf", f"introspection_mode = auth\nintrospection_url = {oauth.url}/whose\nusername_attribute = email\n")
    dovecot = place.write("dovecot.conf", f"""
base_dir = {here}/dovecot
state_dir = {here}/dovecot-state
log_path = /dev/stderr
listen = 127.0.0.1
protocols = submission
ssl_cert = <{here}/cert
ssl_key = <{here}/key
auth_mechanisms = plain login cram-md5 xoauth2
mail_location = maildir:{here}/mail/dovecot
submission_relay_host = 127.0.0.1
submission_relay_port = {ports["relay"]}
passdb {{
  driver = oauth2
  mechanisms = xoauth2
  args = {here}/oauth2.conf
}}
passdb {{
  driver = static
  mechanisms = plain login cram-md5
  args = password=s3cret
}}
userdb {{
  driver = static
  args = uid=nobody gid=nogroup home={here}/mail
}}
service submission-login {{
  inet_listener submission {{
    port = {ports["dovecot"]}
  }}
}}
service auth {{
  inet_listener {{
    port = {ports["sasl"]}
  }}
}}
""")
    place.start("dovecot", "-F", "-c", dovecot, port=ports["dovecot"])
    place.write("postfix/main.cf", f"""
compatibility_level = 3.6
queue_directory = {here}/queue
data_directory = {here}/postfix-data
maillog_file = /dev/stdout
myhostname = mail.example.org
inet_protocols = ipv4
mydestination =
alias_maps =
virtual_mailbox_domains = example.org
virtual_mailbox_base = {here}/mail
virtual_mailbox_maps = static:inbox/
virtual_uid_maps = static:65534
virtual_gid_maps = static:65534
smtpd_tls_security_level = may
smtpd_tls_chain_files = {here}/key {here}/cert
smtpd_sasl_auth_enable = yes
smtpd_sasl_type = dovecot
smtpd_sasl_path = inet:127.0.0.1:{ports["sasl"]}
smtpd_client_restrictions = permit_sasl_authenticated reject
body_checks = regexp:{{ {{ /forbidden/ REJECT no such words }} }}
message_size_limit = 60000
""")
    services = {"cleanup": "cleanup", "qmgr": "qmgr", "tlsmgr": "tlsmgr", "rewrite": "trivial-rewrite", "bounce": "bounce",
                "defer": "bounce", "trace": "bounce", "anvil": "anvil", "proxymap": "proxymap"}
    place.write("postfix/master.cf", f"""
127.0.0.1:{ports["starttls"]} inet n - n - - smtpd
127.0.0.1:{ports["implicit"]} inet n - n - - smtpd -o smtpd_tls_wrappermode=yes
127.0.0.1:{ports["relay"]} inet n - n - - smtpd -o smtpd_client_restrictions=
virtual unix - n n - - virtual
postlog unix-dgram n - n - 1 postlogd
""" + "".join(f"{name} unix {'n' if name in ('cleanup', 'qmgr') else '-'} - n - {int(name in ('qmgr', 'tlsmgr', 'anvil'))} {program}\n"
              for name, program in services.items()))
    place.start("postfix", "-c", here / "postfix", "start-fg", port=ports["starttls"])
    place.stack.callback(subprocess.run, ["postfix", "-c", here / "postfix", "abort"], capture_output=True)
    assert until(lambda: is_open(ports["relay"]))
    return ports


def inbox(place: Place) -> list[email.message.EmailMessage]:
    return [email.message_from_bytes(path.read_bytes(), policy=email.policy.default) for path in place.dir.glob("mail/inbox/new/*")]


def play(place: Place) -> None:
    oauth = HttpMock(tokens)
    ports = start(place, oauth)

    def arrived(name: str) -> email.message.EmailMessage | None:
        return next((mail for mail in inbox(place) if name in mail["Subject"]), None)

    def send(port: str, more: str, *alerts: dict) -> str:
        settings = f"to: ops@example.org, from: {USER}, smarthost: '127.0.0.1:{ports[port]}', tls_config: {{ca_file: {place.dir}/cert}}"
        node = place.node(one_receiver("email", f"{settings}, auth_username: {USER}, {more}"))
        node.send(*alerts)
        until(lambda: arrived(alerts[0]["labels"]["alertname"]) or "force_implicit_tls" in node.log())
        node.stop()
        return node.log()

    password, token = "auth_password: s3cret", f"auth_oauth2: {{client_id: c, client_secret: s, token_url: '{oauth.url}/token'}}"
    for name, port, more in [
        ("Password", "starttls", password), ("Secret", "starttls", "auth_secret: s3cret"), ("Größe", "implicit", f"{password}, force_implicit_tls: true"),
        ("TokenAtPostfix", "starttls", token), ("TokenAtDovecot", "dovecot", token),
    ]:
        log = send(port, more, alert(name))
        place.check(arrived(name) and not arrived(name).defects and "err=" not in log, f"{name}: arrives at the first attempt")
    place.check("force_implicit_tls" in send("implicit", password, alert("Plain")), "a plain greeting on the port for TLS: the log names the key")
    send("starttls", password, alert("Word", query="w" * 1500))
    place.check(arrived("w" * 1500), "a subject with a word of 1,500 characters arrives whole")
    send("starttls", password, *(alert("Many", {"summary": "x" * 300}, number=str(number)) for number in range(500)))
    place.check(arrived("[FIRING:500] Many"), "500 alerts arrive within the server's size limit")
    log = send("starttls", password, alert("Filtered", {"summary": "forbidden"}))
    place.check(arrived("Filtered") and "no such words" in log, "a mail that a filter refuses arrives in plainer form, and the log has the reply")
