"""prometheus/alertmanager #5503: a feature of 0.35 does not stop the start, and is said to have no effect."""

from lib import ROOT, Hook, Server, alert, check, ctl, done, webhook

FLAG = "--enable-feature=muted-alerts-in-nflog"


def says_so(text):
    lines = [line for line in text.splitlines() if "muted-alerts-in-nflog" in line]
    return lines and all("without effect" in line for line in lines)


hook = Hook()
server = Server(webhook(hook), FLAG)
server.send(alert("Test"))
check(hook.wait(1), "the server starts and notifies")
check(says_so(server.log()), "the log says that the feature has no effect")

report = ctl(
    "migrate",
    f"--config.file={server.conf_path}",
    f"--storage.path={ROOT}/data",
    "--cluster.listen-address=",
    FLAG,
)
check(report.returncode == 0, f"migrate accepts it {report.stderr}")
check(says_so(report.stdout), "and says the same")
done()
