"""Messages of check-config and migrate that say less than amtool's, or something untrue."""
import os
import pathlib

from lib import ROOT, check, ctl, done

file = os.path.join(ROOT, "c.yml")
GOOD = "route: {receiver: r, group_interval: 10s, repeat_interval: 1h}\nreceivers: [{name: r, webhook_configs: [{url: 'http://127.0.0.1:1/'}]}]\n"


def says(text, *args):
    pathlib.Path(file).write_text(text)
    result = ctl(*args)
    return (result.stdout + result.stderr).replace(ROOT, "")


text = says("route: {receiver: r}\nreceivers:\n- name: r\n  slack_configs:\n  - <<: *slack-defaults\n", "check-config", file)
check("slack-defaults" in text, "an unknown anchor is named, as by amtool: " + text.splitlines()[0])
text = says(GOOD + "recievers: []\n", "check-config", file)
check("in type the configuration" not in text, "an unknown top-level key gives a sentence: " + text.splitlines()[1].strip())
text = says(GOOD, "check-config", "--cluster.nodes=3", file)
check("30s" not in text, "the last of three nodes waits 4 s (docs/reference/server.md), not 30 s: " + "".join(l for l in text.splitlines() if "30s" in l))
clean = "Warning" not in says(GOOD, "check-config", file)
text = says(GOOD, "migrate", f"--config.file={file}", f"--storage.path={ROOT}/data")
check(not (clean and "prints warnings about this file" in text), "migrate does not announce warnings for a file that has none")
done()
