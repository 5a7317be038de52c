"""The oracle itself, on made-up records: python3 -B test_oracle.py"""
import unittest

from lib.oracle import SECOND_TEAM, Oracle

L = {"a": {"group": "g"}, "b": {"group": "g"}, "s": {"group": "muted"}}


def msg(t, node, *alerts, done=None, aborted=False, accepted=True):
    return {"t": t, "node": node, "done": done if done is not None else t, "aborted": aborted,
            "code": 0 if aborted else 200 if accepted else 503, "accepted": accepted,
            "msg": {"alerts": [{"status": s, "labels": {"instance": k, "group": L[k]["group"]},
                                "annotations": {"episode": str(ep)}} for k, ep, s in alerts]}}


F, R = "firing", "resolved"


class Judge(unittest.TestCase):
    def setUp(self):
        self.o = Oracle()
        self.o.record(0, [("a", 1)], L, True)

    def check(self, log, **want):
        got = self.o.judge(log, mute_groups=("muted",))
        self.assertEqual({k: got[k] for k in want}, want)
        return got

    def test_perfect(self):
        self.o.record(50, [("a", 1)], L, False)
        self.check([msg(2, "n0", ("a", 1, F)), msg(52, "n0", ("a", 1, R))], expected=2, lost=0, duplicates=0,
                   spurious_notifications=0, wrong_at_end=0, delay_worst=2)

    def test_lost(self):
        self.check([], expected=1, lost=1, lost_firing=1)

    def test_refused_is_not_delivered(self):
        self.check([msg(2, "n0", ("a", 1, F), accepted=False)], lost=1, failed=1)

    def test_partly_lost(self):
        self.o = Oracle()
        self.o.record(0, [("a", 1), ("b", 1)], L, True)
        self.check([msg(2, "n0", ("a", 1, F))], expected=1, lost=1)

    def test_lost_resolved(self):
        self.o.record(50, [("a", 1)], L, False)
        self.check([msg(2, "n0", ("a", 1, F))], expected=2, lost=1, lost_firing=0, wrong_at_end=1,
                   wrong_at_end_not_lost=0)

    def test_resolved_of_unknown_is_not_expected(self):
        self.o.record(1, [("a", 1)], L, False)
        self.check([], expected=1, lost=1)

    def test_duplicates(self):
        got = self.check([msg(2, "n0", ("a", 1, F), done=20), msg(17, "n1", ("a", 1, F)), msg(30, "n1", ("a", 1, F))],
                         duplicates=2, lost=0)
        self.assertEqual(got["dup_why"], {"earlier request was still in progress": 1, "same node again": 1})

    def test_cut_off(self):
        got = self.check([msg(2, "n0", ("a", 1, F), aborted=True), msg(17, "n1", ("a", 1, F), done=19)],
                         duplicates=1, aborted=1, delay_worst=2, delay_worst_completed=19)
        self.assertEqual(got["dup_why"], {"earlier request was cut off": 1})

    def test_spurious(self):
        self.check([msg(2, "n0", ("a", 1, F)), msg(30, "n1", ("a", 1, R)), msg(35, "n0", ("a", 1, F))],
                   spurious_notifications=1, duplicates=1, dup_why={"refire after spurious resolved": 1}, wrong_at_end=0)

    def test_stale(self):
        self.o.record(50, [("a", 1)], L, False)
        self.check([msg(2, "n0", ("a", 1, F)), msg(52, "n0", ("a", 1, R)), msg(60, "n1", ("a", 1, F))],
                   stale_firing=1, duplicates=1, spurious_notifications=0, wrong_at_end=1, wrong_at_end_not_lost=1)

    def test_new_alert_in_group_is_no_duplicate(self):
        self.o.record(10, [("b", 1)], L, True)
        self.check([msg(2, "n0", ("a", 1, F)), msg(12, "n0", ("a", 1, F), ("b", 1, F))], expected=2, duplicates=0, lost=0)

    def test_second_episode(self):
        self.o.record(50, [("a", 1)], L, False)
        self.o.record(90, [("a", 2)], L, True)
        self.check([msg(2, "n0", ("a", 1, F)), msg(52, "n0", ("a", 1, R)), msg(92, "n0", ("a", 2, F))],
                   expected=3, lost=0, duplicates=0, stale_firing=0)

    def test_closing_an_incident_with_a_firing_alert_is_spurious(self):
        self.o.record(0, [("b", 1)], L, True)
        self.o.record(20, [("a", 1)], L, False)
        first = msg(2, "n0", ("a", 1, F), ("b", 1, F))
        self.check([first, msg(22, "n1", ("a", 1, R))], spurious_notifications=1)
        self.check([first, msg(22, "n1", ("a", 1, R), ("b", 1, F))], spurious_notifications=0)

    def test_an_alert_that_was_not_notified_yet_keeps_no_incident_open(self):
        self.o.record(20, [("a", 1)], L, False)
        self.o.record(21, [("b", 1)], L, True)
        self.check([msg(2, "n0", ("a", 1, F)), msg(22, "n0", ("a", 1, R)), msg(27, "n0", ("b", 1, F))],
                   spurious_notifications=0, lost=0)

    def test_a_first_page_after_two_minutes_is_late(self):
        self.check([msg(120, "n0", ("a", 1, F))], late=0)
        self.check([msg(121, "n0", ("a", 1, F))], late=1, lost=0)
        self.check([], late=0, lost=1)

    def test_a_page_to_another_site_notifies_nobody(self):
        page = msg(2, "n0", ("a", 1, F))
        page["msg"]["alerts"][0]["labels"]["site"] = "east"
        self.check([dict(page, path="/east/key")], misrouted=0, lost=0)
        self.check([dict(page, path="/west/key")], misrouted=1, lost=1)

    def test_a_moved_alert_is_news_to_the_second_team_and_keeps_no_incident_open(self):
        self.o.record(0, [("b", 1)], L, True)
        self.o.move(10, "b", 1)
        self.o.record(20, [("a", 1)], L, False)
        first, second, end = msg(2, "n0", ("a", 1, F), ("b", 1, F)), msg(12, "n0", ("b", 1, F)), msg(22, "n0", ("a", 1, R))
        self.check([first, second, end], lost=1, duplicates=1)
        second["msg"]["receiver"] = SECOND_TEAM
        self.check([first, second, end], lost=0, duplicates=0, spurious_notifications=0)

    def test_silenced(self):
        self.o.silence("muted", 5)
        self.o.record(10, [("s", 1)], L, True)
        self.check([msg(2, "n0", ("a", 1, F)), msg(12, "n0", ("s", 1, F))], silenced_notified=1, expected=1)


if __name__ == "__main__":
    unittest.main()
