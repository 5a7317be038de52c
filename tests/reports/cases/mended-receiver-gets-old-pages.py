"""A receiver's URL is wrong (404). Twenty alerts come and go. Ten group intervals later the URL is mended. Nothing fires, and with
send_resolved: false nothing would ever correct a "firing"."""

from lib import Hook, Server, check, done
from story import Story, config

hook = Hook(lambda r: (404, "no") if r["path"] == "/old" else (200, "ok"))
server = Server(config(hook, by="instance", path="/old", keys="send_resolved: false"))
story = Story(hook, server)
hosts = [f"host-{i}" for i in range(20)]
story.send(*hosts)
story.at(3)
story.send(*hosts, life=0)
story.at(44)
server.write_config(config(hook, by="instance", keys="send_resolved: false"))
server.reload()
story.at(54)
stale = [host for host in hosts if story.pages(host)]
check(not stale, f"alerts that are over and were sent as firing: {len(stale)}")
done()
