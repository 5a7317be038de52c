"""The new file names a CA for tracing, which arrives later. --config.auto-reload then applies the file."""

import shutil

from certs import CA, issue
from lib import ROOT, Hook, Server, alert, check, done, wait_for, webhook

new = Hook()
server = Server(webhook(Hook()), "--config.auto-reload", "--config.auto-reload-interval=1s")
server.write_config(webhook(new, more=f"tracing: {{endpoint: '{Hook().address}', tls_config: {{ca_file: {ROOT}/late.pem}}}}"))
check(wait_for(lambda: "Loading configuration file failed" in server.log(), 15), "the file is refused at first")
shutil.copy(issue(None, CA).pem, f"{ROOT}/late.pem")
wait_for(lambda: "Completed loading" in server.log(), 15)
server.send(alert("Test"))
check(new.wait(1, 5), "the new receiver is notified")
done()
