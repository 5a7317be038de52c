"""With group_by: [namespace], an alert without a namespace has no group labels. The link of docs/on-call.md does not call
it over."""

from lib import Hook, Server, alert, check, done

hook = Hook()
LINK = ("{{ .ExternalURL }}/silences/acknowledge?{{ range .GroupLabels.SortedPairs }}"
        'filter={{ printf "%s=%q" .Name .Value | urlquery }}&{{ end }}')
server = Server(f"""
route: {{receiver: slack, group_by: [namespace], group_wait: 1s}}
receivers: [{{name: slack, slack_configs: [{{api_url: '{hook.url}/', channel: ops, text: '{LINK}'}}]}}]
""")
server.send(alert("KubeAPIDown", severity="critical"))
assert hook.wait(1)
link = hook.json()[0]["attachments"][0]["text"]
status, page = server.call("GET", link[link.index("/silences/"):])
check("no longer fire" not in page, f"the page ({status}) does not say that the firing alert no longer fires")
done()
