"""The flags of docs/access.md, and the headers that oauth2-proxy 7.15 sends for a user of its htpasswd file: no
X-Forwarded-Email. That user cannot resolve the alert of another team."""

from lib import Hook, Server, alert, check, done, stamp, webhook

FLAGS = ["--web.trusted-proxy=127.0.0.1", "--web.user-header=X-Forwarded-Email", "--web.groups-header=X-Forwarded-Groups",
         "--web.may-silence=sre{}", '--web.may-silence=db-oncall{team="db"}']
server = Server(webhook(Hook()), *FLAGS)
USER = {"X-Forwarded-For": "192.0.2.7", "X-Forwarded-User": "user-1", "X-Forwarded-Groups": "db-oncall"}
start = stamp(-60)
check(server.call("POST", "/api/v2/alerts", [alert("CheckoutDown", starts=start, ends=600, team="shop")])[0] == 200, "Prometheus posts without a name")
check(server.call("POST", "/-/reload")[0] == 200, "the reloader needs no name")
status = server.call("POST", "/api/v2/alerts", [alert("CheckoutDown", starts=start, ends=0, team="shop")], USER)[0]
check(status in (400, 401, 403), f"the user's post is refused: {status}")
check(len(server.alerts()) == 1, "the other team's alert still fires")
done()
