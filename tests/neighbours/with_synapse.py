"""Matrix, with Synapse and its default rate limit for messages."""

import json
import subprocess
import sys
import time
import urllib.parse

from harness import alert, free_port, request
from place import Place, one_receiver, until


class Synapse:
    def __init__(self, place: Place) -> None:
        self.port = free_port()
        config = place.write("homeserver.yaml", json.dumps({
            "server_name": "hs", "report_stats": False, "trusted_key_servers": [], "macaroon_secret_key": "test", "bcrypt_rounds": 4,
            "signing_key_path": "signing.key", "media_store_path": "media", "database": {"name": "sqlite3", "args": {"database": "db"}},
            "enable_registration": True, "enable_registration_without_verification": True, "rc_registration": {"burst_count": 20},
            "listeners": [{"port": self.port, "bind_addresses": ["127.0.0.1"], "type": "http", "resources": [{"names": ["client"]}]}],
        }))
        command = [sys.executable, "-m", "synapse.app.homeserver", "-c", config]
        subprocess.run([*command, "--generate-keys"], cwd=place.dir, check=True, capture_output=True)
        place.start(*command, port=self.port)
        self.reader = self.register("reader")

    def call(self, method: str, path: str, token: str, body: dict | None = None) -> dict:
        headers = {"Content-Type": "application/json", **({"Authorization": f"Bearer {token}"} if token else {})}
        answer = request("127.0.0.1", self.port, method, f"/_matrix/client/v3/{path}", body, headers, 60)
        assert answer.status == 200, answer.text
        return answer.json()

    def register(self, name: str) -> str:
        return self.call("POST", "register", "", {"username": name, "password": "test", "auth": {"type": "m.login.dummy"}})["access_token"]

    def room(self, name: str) -> tuple[str, str]:
        """A room, and the settings of a new account that is invited."""
        token = self.register(name)
        room = self.call("POST", "createRoom", self.reader, {"invite": [f"@{name}:hs"], "room_alias_name": name})["room_id"]
        return room, f"homeserver_url: 'http://127.0.0.1:{self.port}', room_id: '#{name}:hs', access_token: '{token}'"

    def messages(self, room: str) -> list[dict]:
        events = self.call("GET", f"rooms/{urllib.parse.quote(room)}/messages?dir=f&limit=500", self.reader)["chunk"]
        return [event for event in events if event["type"] == "m.room.message"]

    def text(self, room: str) -> str:
        return "\n".join(event["content"]["body"] for event in self.messages(room))


def threads(place: Place, synapse: Synapse) -> None:
    room, settings = synapse.room("threads")
    nodes = place.cluster(one_receiver("matrix", f"{settings}, thread: true"))
    link = "https://kibana.example.org/app#/view?_g=x&_a=y"
    for node in nodes:
        node.send(alert("Down", {"description": f"See {link}"}, starts=-60, ends=600))
    place.check(until(lambda: link in synapse.text(room)), "the account joins, and the link of the description is whole")
    time.sleep(2)
    nodes[0].kill()
    for node in nodes[1:]:
        node.send(alert("Down", starts=-60, ends=0))
    until(lambda: "RESOLVED" in synapse.text(room), 60)
    first, *rest = synapse.messages(room)
    replies = [event["content"].get("m.relates_to", {}).get("event_id") for event in rest]
    place.check(replies == [first["event_id"]], "with the first node killed, the resolution is the one reply in the thread")


def empty_start(place: Place, synapse: Synapse) -> None:
    room, settings = synapse.room("reminders")
    down, sent = alert("Down", starts=-600, ends=3600), 0
    for _ in range(2):
        node = place.node(one_receiver("matrix", settings, "group_interval: 1s, repeat_interval: 4s"))
        node.send(down)
        until(lambda node=node: node.metric("alertmanager_notification_requests_total", 0, integration="matrix") >= 3, 60)
        sent += 3
        until(lambda sent=sent: len(synapse.messages(room)) >= sent, 5)
        node.stop()
    place.check(len(synapse.messages(room)) >= sent, f"all {sent} messages are shown, also those after a start with an empty directory")


def rate(place: Place, synapse: Synapse) -> None:
    room, settings = synapse.room("rate")
    node = place.node(one_receiver("matrix", settings))
    for number in range(60):
        node.send(alert(f"G{number:02}", {"summary": f"G{number:02} is down"}, ends=600))
        time.sleep(2)
    until(lambda: synapse.text(room).count("is down") >= 60)
    place.check(all(synapse.text(room).count(f"G{number:02} is down") == 1 for number in range(60)), "a new group every 2 s: each is shown once")
    failed, total = (node.metric(f"alertmanager_notification_requests{kind}_total", integration="matrix") for kind in ("_failed", ""))
    place.check(failed < total / 10, f"{failed:.0f} of {total:.0f} requests failed")


def play(place: Place) -> None:
    synapse = Synapse(place)
    for part in (threads, empty_start, rate):
        part(place, synapse)
