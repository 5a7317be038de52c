"""Settings and exports that amtool 0.33.1 reads must work with `amtool -> carillonctl`. Templates of Ansible and Python write True and False."""
import json
import os
import pathlib

from lib import ROOT, Hook, Server, check, ctl, done, stamp, webhook

server = Server(webhook(Hook()))
folder = os.path.join(ROOT, ".config", "prometheus")
os.makedirs(folder)
os.environ["HOME"] = ROOT
url = f"alertmanager.url: {server.url}\n"
for case, data in (("require-comment: false (control)", (url + "require-comment: false\n").encode()),
                   ("require-comment: False", (url + "require-comment: False\n").encode()),
                   ("version-check: False", (url + "require-comment: false\nversion-check: False\n").encode()),
                   ("UTF-16", (url + "require-comment: false\n").encode("utf-16"))):
    pathlib.Path(folder, "amtool.yml").write_bytes(data)
    result = ctl("silence", "add", "a=b")
    check(result.returncode == 0, f"settings with {case}: {result.stderr.strip().replace(ROOT, '')[:130]}")
os.remove(os.path.join(folder, "amtool.yml"))

file = os.path.join(ROOT, "silences.json")
text = json.dumps([{"matchers": [{"name": "a", "value": "b", "isRegex": False}], "startsAt": stamp(0), "endsAt": stamp(600),
                    "createdBy": "me", "comment": "Büro"}], ensure_ascii=False)
pathlib.Path(file).write_bytes(text.encode("cp1252"))
result = ctl("silence", "import", file, url=server.url)
check("not valid UTF-8 in line 1" in result.stderr, "import in Windows-1252, which amtool misreads, is refused: " + result.stderr.strip()[:130])
pathlib.Path(file).write_bytes(text.encode("utf-8-sig"))
result = ctl("silence", "import", file, url=server.url)
check(result.returncode == 0 or any(word in result.stderr.lower() for word in ("feff", "byte order mark", "bom")),
      "import with a byte order mark works, or the error names it: " + result.stderr.strip()[:130])
done()
