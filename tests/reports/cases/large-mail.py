"""A mail about 10,000 alerts that exceeds the limit is not written again and again, and still fills most of the limit."""

from lib import Mail, Server, alert, check, done, wait_for


def cost(limit):
    mail = Mail(extensions=[f"SIZE {limit}"])
    server = Server(f"""
route: {{receiver: m, group_wait: 10s}}
receivers: [{{name: m, email_configs: [{{to: a@example.org, from: b@example.org, smarthost: '127.0.0.1:{mail.port}', require_tls: false}}]}}]
""", "--alerts.max-memory=1GB")
    server.send(*[alert("Down", instance=f"host-{number}") for number in range(10_000)])
    before = server.cpu()
    check(wait_for(lambda: any(session["data"] for session in mail.log.all()), 60), "the mail arrives")
    return max(len(session["data"] or b"") for session in mail.log.all()), server.cpu() - before


whole, once = cost(50 << 20)
size, shortened = cost(whole * 9 // 10)
check(0.8 * whole < size <= 0.9 * whole + 2, f"the shortened mail has {size} of {whole} bytes")
check(shortened < 3 * once, f"it costs {shortened:.1f} s of CPU, and the whole one {once:.1f} s")
done()
