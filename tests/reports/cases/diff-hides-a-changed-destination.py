"""With two files, `diff` must name a changed URL, key or key file, without printing a secret."""
import os
from pathlib import Path

from lib import ROOT, check, ctl, done

os.chdir(ROOT)
for integration in (
    "pagerduty_configs: [{routing_key_file: /run/secrets/WHO}]",
    "pagerduty_configs: [{routing_key: hidden-WHO}]",
    "webhook_configs: [{url: 'http://127.0.0.1:1/hidden-WHO'}]",
):
    for name in ("production", "staging"):
        Path(name).write_text("route: {receiver: on-call}\nreceivers: [{name: on-call, " + integration.replace("WHO", name) + "}]")
    text = ctl("diff", "production", "staging").stdout
    check("on-call" in text and "hidden" not in text, f"{integration}: {text.strip()}")
done()
