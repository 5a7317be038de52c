"""No class explains a loss, on made-up records: python3 -B test_known.py"""
import gzip
import itertools
import json
import pathlib
import subprocess
import sys
import tempfile
import unittest

from lib import judge, known

LABELS = {"alertname": "A"}
CIRCUMSTANCES = ["slow receiver", "failing receiver", "restart", "new configuration", "muted", "disputed", "by hand", "short memory"]
FIRING, RESOLVED = "firing", "resolved"
RESTART = [(1.0, 1.5, [0, 0])]


def request(at, status, how=None, start=10):
    alert = {"labels": LABELS, "status": status, "annotations": {"text": "n"}, "startsAt": f"2026-01-01T00:00:{start}.000Z"}
    return {"at": at, "receiver": "a", "index": 0, "how": how, "message": {"groupKey": "{}:{}", "alerts": [alert]}}


def view(listed=False, silences=()):
    alert = {"labels": LABELS, "status": {"state": "active"}, "receivers": [{"name": "a"}], "annotations": {}, "startsAt": "2026"}
    return [[alert] * listed, [], [{"comment": name, "status": {"state": "active"}} for name in silences]]


def record(firings=(), theirs=(), ours=(), outage=None, downs=(), views=None, send_resolved=True, twins=False):
    """A life of 40 s with one alert, a group_wait of 1 s and a group_interval of 2 s."""
    children = [{"id": number, "matchers": [], "continue": True, "routes": []} for number in (2, 3)] if twins else []
    route = {"id": 1, "receiver": "a", "group_by": [], "wait": 1, "interval": 2, "repeat": 3600, "routes": children}
    config = {"route": route, "receivers": {"a": [{"send_resolved": send_resolved}]}, "inhibit": []}
    said = [(at, at, 0, 0, until, "n") for begin, end in firings for at, until in ((begin, 100), (end, None)) if at < 40]
    steps = [{"do": "trouble", "receiver": "a", "index": 0, "how": "500", "takes": 0, "at": outage[0], "until": outage[1]}] if outage else []
    return {"life": {"seed": 1, "alerts": [LABELS], "steps": steps, "senders": [{}], "flags": []}, "end": 40, "boundary": None,
            "configs": [(0, config)], "spans": [], "said": said, "notified": [list(theirs), list(ours)], "downs": list(downs),
            "odd": [], "views": views or [view(), view()], "lag": 0}


def verdicts(made):
    """By kind, the classes of the findings in which Carillon is not the better one."""
    found = {}
    for finding in judge.judge(made):
        if finding["worse"] != 0:
            found.setdefault(finding["kind"], set()).add(known.explain(made, finding, known.circumstances(made, finding)))
    return found


def ends_in_an_outage(*ours):
    theirs = [request(11, FIRING, "500"), request(16.1, FIRING), request(17, RESOLVED)]
    return record([(10, 15)], theirs, ours, outage=(9, 16))


class Notifications(unittest.TestCase):
    def test_no_circumstance_explains_a_loss(self):
        for kind, twins, count in itertools.product(("firing never notified", "end never notified"), (False, True), range(len(CIRCUMSTANCES) + 1)):
            finding = {"kind": kind, "worse": 1, "at": 10, "where": "a/0", "alert": 0, "figures": [1, None]}
            for words in itertools.combinations(CIRCUMSTANCES, count):
                self.assertIsNone(known.explain(record(twins=twins), finding, words), (kind, words))

    def test_a_firing_is_lost_beside_a_refusal(self):
        made = record([(10, 99)], [request(11, FIRING, "500"), request(12, FIRING)], [request(11, FIRING, "500")], outage=(9, 11.5))
        self.assertEqual(verdicts(made)["firing never notified"], {None})

    def test_a_firing_that_ends_in_an_outage_is_lost_if_only_its_end_arrives(self):
        for attempts in ([], [request(11, FIRING, "500")]):
            self.assertEqual(verdicts(ends_in_an_outage(*attempts, request(17, RESOLVED)))["firing never notified"], {None})

    def test_a_firing_that_arrives_late_is_not_lost(self):
        self.assertEqual(verdicts(ends_in_an_outage(request(19, FIRING), request(19.1, RESOLVED))).keys() & {"firing never notified"}, set())

    def test_a_firing_after_the_end_is_explained_only_if_it_was_refused_before(self):
        theirs, late = [request(11, FIRING, "500")], [request(17, FIRING), request(19, RESOLVED)]
        for attempts, expected in (([request(11, FIRING, "500")], "missed firing"), ([], None)):
            self.assertEqual(verdicts(record([(10, 15)], theirs, attempts + late, outage=(9, 16)))["false firing"], {expected})

    def test_an_early_end_is_not_explained_without_a_fast_clock(self):
        made = record([(10, 99)], [request(11, FIRING)], [request(11, FIRING), request(13, RESOLVED)])
        self.assertEqual(verdicts(made)["false end"], {None})

    def test_an_end_is_lost_after_a_restart(self):
        made = record([(10, 15)], [request(11, FIRING), request(17, RESOLVED)], [request(11, FIRING)], downs=[(15.5, 16, [0, 0])])
        self.assertEqual(verdicts(made)["end never notified"], {None})

    def test_a_second_firing_is_lost_at_a_receiver_without_ends(self):
        made = record([(10, 15), (25, 30)], [request(11, FIRING), request(26, FIRING, start=25)], [request(11, FIRING)], send_resolved=False)
        self.assertEqual(verdicts(made)["firing never notified"], {None})

    def test_a_firing_between_two_flushes_is_lost_only_if_a_flush_saw_it(self):
        both = [request(11, FIRING), request(15, RESOLVED)]
        firings, theirs = [(10, 14), (15.5, 16.9)], [*both, request(16.5, FIRING, start=15), request(18.5, RESOLVED, start=15)]
        self.assertNotIn("firing never notified", verdicts(record(firings, theirs, both)))
        refused = request(16, FIRING, "500", start=15)
        self.assertEqual(verdicts(record(firings, theirs, [*both, refused], outage=(15.9, 16.1)))["firing never notified"], {None})

    def test_the_first_of_a_group_is_due_after_group_wait(self):
        made = record([(10, 11.8)], [request(11, FIRING), request(13, RESOLVED)])
        self.assertEqual(verdicts(made)["firing never notified"], {None})

    def test_the_end_of_a_silence_explains_one_message_of_its_group(self):
        alerts = [LABELS, {"alertname": "B"}, {"alertname": "C"}]

        def all_fire(at):
            made = request(at, FIRING)
            made["message"]["alerts"] = [{**made["message"]["alerts"][0], "labels": labels} for labels in alerts]
            return made

        for times, expected in (([21], "snooze"), ([21, 22], None), ([31], None)):
            made = record(theirs=[all_fire(11)], ours=map(all_fire, [11, *times]))
            made["life"]["alerts"] = alerts
            made["said"] = [(10, 10, number, 0, 100, "n") for number in range(3)]
            made["spans"] = [("s0", 12, 20, [["alertname", "=~", "B|C"]])]
            self.assertEqual(verdicts(made)["notified again without news"], {expected})


class Api(unittest.TestCase):
    def test_a_restart_explains_only_more_silences(self):
        cases = [(["s0"], [], None), (["s0"], ["s1", "s2"], None), (["s0"], ["s0", "s1"], "memory")]
        for theirs, ours, expected in cases:
            made = record(downs=RESTART, views=[view(silences=theirs), view(silences=ours)])
            self.assertEqual(verdicts(made), {"API: silences": {expected}})

    def test_more_silences_without_a_restart_are_not_explained(self):
        self.assertEqual(verdicts(record(views=[view(), view(silences=["s0"])])), {"API: silences": {None}})

    def test_a_restart_explains_only_more_alerts(self):
        self.assertEqual(verdicts(record(downs=RESTART, views=[view(listed=True), view()])), {"API: alert is listed": {None}})
        self.assertEqual(verdicts(record(downs=RESTART, views=[view(), view(listed=True)])), {"API: alert is listed": {"memory"}})

    def test_no_circumstance_explains_what_the_api_lacks(self):
        lacks = {"API: alert is listed": [True, False], "API: alert is muted": [True, False], "API: silences": [["s0"], []],
                 "API: groups": [[["a", "[]", [0]]], []], "API: receivers": [["a"], []], "answer to read silence": ["200", "404"]}
        made = record(views=[view(listed=True, silences=["s0"]), view()])
        for kind, figures in lacks.items():
            finding = {"kind": kind, "worse": None, "at": 40, "where": "api", "alert": 0, "figures": figures}
            self.assertIsNone(known.explain(made, finding, CIRCUMSTANCES), kind)


class ExitStatus(unittest.TestCase):
    def status(self, made):
        with tempfile.TemporaryDirectory() as folder:
            pathlib.Path(folder, "1.gz").write_bytes(gzip.compress(json.dumps(made).encode()))
            command = [sys.executable, pathlib.Path(__file__).with_name("run"), "--vs", "unused", "--judge", "--records", folder]
            done = subprocess.run(command, capture_output=True, text=True, check=False, timeout=60)
        self.assertEqual(done.stderr, "")
        return done.returncode

    def test_an_end_without_its_firing_passes_only_if_no_flush_had_to_see_the_firing(self):
        both = [request(11, FIRING), request(15, RESOLVED)]
        short = record([(10, 14), (15.5, 16.5)], both, [*both, request(17, RESOLVED, start=15)])
        self.assertEqual(verdicts(short), {"end of what fired between two flushes": {"between flushes"}})
        self.assertEqual(self.status(short), 0)
        end = request(27, RESOLVED, start=20)
        long = record([(10, 14), (20, 26)], [*both, request(21, FIRING, start=20), end], [*both, end])
        self.assertEqual(verdicts(long)["firing never notified"], {None})
        self.assertEqual(self.status(long), 1)

    def test_a_loss_fails_the_run(self):
        self.assertEqual(self.status(record()), 0)
        self.assertEqual(self.status(ends_in_an_outage(request(11, FIRING, "500"), request(17, RESOLVED))), 1)
        self.assertEqual(self.status(record(downs=RESTART, views=[view(silences=["s0"]), view()])), 1)


if __name__ == "__main__":
    unittest.main()
