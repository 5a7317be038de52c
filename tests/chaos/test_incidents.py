"""The pager's incidents, on made-up records: python3 -B test_incidents.py"""

import unittest

from lib.incidents import missed_calls
from lib.oracle import Oracle
from lib.told import Request

LABELS = {key: {"group": "g"} for key in "abc"}
GROUP_INTERVAL_S = 40


def page(*firing: str, group_key: str = "g", accepted: bool = True) -> Request:
    """Without a firing alert, it is the group's "resolved"."""
    alerts = [{"status": "firing", "labels": {"instance": key}, "annotations": {"episode": "1"}} for key in firing]
    message = {"receiver": "pager", "groupKey": group_key, "status": "firing" if firing else "resolved", "alerts": alerts}
    return {"accepted": accepted, "msg": message}


class MissedCalls(unittest.TestCase):
    def setUp(self) -> None:
        self.oracle = Oracle()
        self.oracle.record(0, [("a", 1), ("b", 1)], LABELS, True)
        self.oracle.record(20, [("a", 1)], LABELS, False)
        self.oracle.record(100, [("c", 1)], LABELS, True)

    def missed(self, *log: Request) -> int:
        return len(missed_calls(self.oracle.facts, list(log), GROUP_INTERVAL_S))

    def test_a_page_may_join_an_incident_whose_alert_still_fires(self) -> None:
        self.assertEqual(self.missed(page("a", "b"), page("b", "c")), 0)

    def test_a_page_may_join_an_incident_that_has_not_been_empty_for_a_flush(self) -> None:
        self.oracle.record(60, [("b", 1)], LABELS, False)
        self.assertEqual(self.missed(page("a", "b"), page("c")), 0)

    def test_a_page_that_joins_an_incident_of_ended_alerts_is_one_missed_call(self) -> None:
        self.oracle.record(59, [("b", 1)], LABELS, False)
        self.assertEqual(self.missed(page("a", "b"), page("c"), page("c")), 1)

    def test_an_alert_that_has_moved_keeps_no_incident_open(self) -> None:
        self.oracle.move(10, "b", 1)
        self.assertEqual(self.missed(page("a", "b"), page("c")), 1)

    def test_only_an_accepted_resolved_with_its_key_closes_an_incident(self) -> None:
        self.assertEqual(self.missed(page("a"), page(), page("c")), 0)
        self.assertEqual(self.missed(page("a"), page(accepted=False), page("c")), 1)
        self.assertEqual(self.missed(page("a"), page(group_key="other"), page("c")), 1)

    def test_a_page_with_another_key_calls(self) -> None:
        self.assertEqual(self.missed(page("a"), page("c", group_key="other")), 0)


if __name__ == "__main__":
    unittest.main()
