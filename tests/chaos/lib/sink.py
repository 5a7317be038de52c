"""The webhook receiver: records every notification; can be slow or fail."""
import json

import harness


class Sink(harness.HttpMock):
    def __init__(self, ip, port=9000):
        self.log = harness.Log()
        self.delay = 0.0           # seconds a request takes
        self.fail = 0              # HTTP status to answer instead of 200
        self.revoked = None        # the end of a path that gets 403
        self.node_of_ip = {}
        super().__init__(host=ip, port=port)

    def answer(self, request):
        request.node = self.node_of_ip.get(request.client, request.client)
        refusal = 403 if self.revoked and request.path.endswith(self.revoked) else self.fail
        request.accepted = not refusal
        try:
            request.message = request.json
        except json.JSONDecodeError:
            request.message = {"alerts": [], "bad": True}
        self.log.add(request)
        return {"status": refusal or 200, "body": "ok", "delay": self.delay}

    def snapshot(self):
        """What came so far, as plain data in order of arrival."""
        return [{"t": r.at, "node": r.node, "done": r.done, "aborted": r.aborted, "code": r.status, "accepted": r.accepted,
                 "path": r.path, "msg": r.message} for r in self.log.all()]
