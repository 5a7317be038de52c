"""Watchdog goes to a heartbeat service, as in config/routing.yml but faster. The Report page still lists the one page of
the night."""
import time

from lib import Hook, Server, alert, check, done

pager, heartbeat = Hook(), Hook()
server = Server(f"""
route:
  receiver: on-call
  group_wait: 0s
  routes: [{{matchers: [alertname="Watchdog"], receiver: heartbeat, group_interval: 500ms, repeat_interval: 500ms}}]
receivers:
- {{name: on-call, webhook_configs: [{{url: '{pager.url}/'}}]}}
- {{name: heartbeat, webhook_configs: [{{url: '{heartbeat.url}/'}}]}}
""")
server.send(alert("DiskFull", severity="critical"), alert("Watchdog", severity="none"))
assert pager.wait(1) and heartbeat.wait(65, 120)
zone = f"Etc/GMT{(time.gmtime().tm_hour - 2 + 12) % 24 - 12:+d}"  # where it is 02:00 now
page = server.call("GET", "/report?tz=" + zone.replace("+", "%2B"))[1]
night = page[page.rindex("At night"):]
check("DiskFull" in night, f"the list 'At night' has the page; it names Watchdog {night.count('Watchdog')} times")
shift = page.partition("nobody is on it")[2].partition("Somebody is on it")[0]
check("Watchdog" not in shift, "the hand-over does not list the heartbeat as an alert that nobody is on")
done()
