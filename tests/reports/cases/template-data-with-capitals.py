"""`template render --template.data` reads keys that are spelt as in templates (Status, Alerts), as amtool does."""
import json

from lib import ROOT, check, ctl, done

with open(ROOT + "/data.json", "w") as out:
    json.dump({"Status": "firing", "Alerts": [{"Labels": {"Job": "db"}}]}, out)
result = ctl("template", "render", f"--template.glob={ROOT}/*.tmpl", f"--template.data={ROOT}/data.json",
             "--template.text={{ .Status }}:{{ range .Alerts }}{{ .Labels.Job }}{{ end }}")
check(result.stdout == "firing:db", f"exit {result.returncode}, output {result.stdout!r}")
done()
