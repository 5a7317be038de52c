"""A much-copied Slack template puts label values into its silence link without escaping them. Needs chromium.
Debian's Alertmanager has no pages; by its source it keeps the +, and shows an empty form for the link with &."""
import html
import re
import subprocess

from lib import ROOT, Hook, Server, alert, alone, check, done, webhook

alone()
server = Server(webhook(Hook()))
URL = "https://shop.example/health?deep=1&db=1"
server.send(alert("Skew", version="v1.31.4+k3s1"), alert("Probe", env="prod", instance=URL), alert("Disk", env="prod"))


def form(matchers):
    """The values in the editor after the link was followed."""
    page = subprocess.run(["chromium", "--headless=new", "--no-sandbox", "--disable-gpu", "--disable-background-networking",
                           "--disable-component-update", "--disable-sync", f"--user-data-dir={ROOT}/browser", "--virtual-time-budget=3000",
                           "--dump-dom", f"{server.url}/#/silences/new?filter=%7B{matchers}%7D"], capture_output=True, text=True, timeout=70, check=False).stdout
    check('id="ed"' in page, "the editor opens")
    return [html.unescape(value) for value in re.findall(r'<input[^>]* name="v"[^>]* value="([^"]+)"', page)]


values = form(f'env%3D"prod"%2C%20instance%3D"{URL}"%2C%20alertname%3D"Probe"')
check(values in ([], ["prod", URL, "Probe"]), f"a value with &: all matchers or none: {values}")
values = form('version%3D"v1.31.4+k3s1"%2C%20alertname%3D"Skew"')
check("v1.31.4+k3s1" in values, f"a value with + is that of the firing alert: {values}")
done()
