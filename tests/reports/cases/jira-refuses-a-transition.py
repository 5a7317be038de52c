"""Jira refuses to close an issue, or refuses its next text. The issue keeps the text that it has. After jiralert #118."""

import json

from lib import Hook, Server, alert, check, done, wait_for

FOUND = {"key": "OPS-1", "fields": {"status": {"statusCategory": {"key": "new"}}}}


def jira(request):
    if "/search" in request["path"]:
        return 200, {"issues": [FOUND] if issue else []}
    if request["method"] == "GET":
        return 200, {"transitions": [{"id": "31", "name": "Done"}]}
    if request["path"].endswith("/transitions"):
        refusals.append(request["at"])
        return 400, {"errors": {"resolution": "This field is required."}}
    if "resolved" in request["body"]:
        return 400, {}
    issue.update(json.loads(request["body"])["fields"])
    return 200, FOUND


for description in ("firing", "{{ .Status }}"):
    issue, refusals = {}, []
    settings = {"api_url": f"{Hook(jira).url}/rest/api/2/", "project": "OPS", "issue_type": "Bug", "summary": "Full"}
    settings |= {"description": description, "resolve_transition": "Done"}
    route = {"receiver": "a", "group_wait": "0s", "group_interval": "2s"}
    server = Server(json.dumps({"route": route, "receivers": [{"name": "a", "jira_configs": [settings]}]}))
    server.send(alert("DiskFull", starts=-5))
    wait_for(issue.keys, 10)
    server.send(alert("DiskFull", starts=-5, ends=-1))
    wait_for(lambda seen=refusals: len(seen) >= 3, 20)
    server.stop()
    check(refusals[2] - refusals[0] > 2, "each flush tries the transition once")
    check((issue["summary"], issue["description"]) == ("Full", "firing"), f"the issue keeps its texts: {issue}")
done()
