"""Each construct in each HTML context, inside and outside `range`, renders as with amtool, or fails as it does there.

Needs amtool in $CARILLON_PEER_DIR."""

import itertools
import json
import os
import subprocess

from certs import file
from lib import CTL, ROOT, check, ctl, done

CONTEXTS = [
    "<p>|</p>", "<title>|</title>", '<p title="|">', "<p title=|>", "<p |>", '<a href="|">', "<a href='/a/|'>",
    '<a href="/?q=|">', '<img srcset="|">', '<p style="color:|">', '<p style="background:url(|)">',
    '<style>p{content:"|"}</style>', "<script>f(|)</script>", '<script>f("|")</script>', "<script>f(`|`)</script>",
    '<a onclick="f(|)">', "<!-- | -->",
]  # fmt: skip
CONSTRUCTS = [
    "{{ $v }}", "{{ $v | urlquery }}", "{{ html $v }}", "{{ $v | safeHtml }}", '{{ template "ink" $v }}',
    '{{ template "each" $ }}', '{{ with $v }}{{ . | urlquery }}{{ else }}{{ template "ink" 1 }}{{ end }}',
]  # fmt: skip
# The context begins at the first bar and ends at the last. The construct stands at the second.
FRAMES = [
    "|||", "{{ range .Alerts }}|||{{ end }}", "|{{ range .Alerts }}|{{ end }}|",
    "{{ range .Alerts }}{{ range $.Alerts }}|||{{ if $v }}{{ break }}{{ end }}{{ end }}{{ end }}",
]  # fmt: skip
NAMED = file('{{ define "ink" }}{{ . }}{{ end }}{{ define "each" }}{{ range .Alerts }}{{ $.Status | urlquery }}{{ end }}{{ end }}')
DATA = file(json.dumps({"status": "/a b&<'\"", "alerts": [{}, {}]}))


def render(program, text):
    flags = [f"--template.glob={NAMED}", f"--template.data={DATA}", "--template.type=html", f"--template.text={text}"]
    result = subprocess.run([program, "template", "render", *flags], capture_output=True, text=True, check=False)
    return None if result.returncode else result.stdout


rendered = 0
for frame, context, construct in itertools.product(FRAMES, CONTEXTS, CONSTRUCTS):
    opening, closing = context.split("|")
    text = "{{ $v := .Status }}" + frame.replace("|", "%s") % (opening, construct, closing)
    theirs, ours = render(os.environ["CARILLON_PEER_DIR"] + "/amtool", text), render(CTL, text)
    rendered += theirs is not None
    if ours != theirs:
        check(False, f"{text}: {ours!r}, and with amtool {theirs!r}")
check(rendered > 400, f"amtool renders {rendered} combinations")

config = file("""
route: {receiver: a}
receivers: [{name: a, email_configs: [{to: a@example.org, from: a@example.org, smarthost: 'localhost:25', html: '<a href="{{ . }}'}]}]
""")
said = ctl("migrate", f"--config.file={config}", f"--storage.path={ROOT}/data", "--cluster.listen-address=").stdout
check("a template will fail: receivers[0].email_configs[0]" in said, f"migrate names a failing template: {said}")
done()
