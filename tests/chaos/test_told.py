"""Who was told, on made-up records: python3 -B test_told.py"""

import unittest
from typing import Any

from lib import told

TIMERS = told.Timers(group_wait=5, group_interval=40)


def fires(key: str, at: float, paged_at: float | None = None, episode: int = 1) -> told.Fact:
    return {"kind": "firing", "key": key, "ep": episode, "group": "g", "t": at, "notified": paged_at}


def ends(key: str, at: float) -> told.Fact:
    return fires(key, at) | {"kind": "resolved"}


def alarm(at: float, *keys: str, more: int = 0, name: str = "first", status: str = "firing") -> told.Request:
    lines = [f'Chaos {{group="g", instance="{key}"}} [0123456789abcdef]' for key in keys]
    lines += [f"and at least {more} more"] if more else []
    alert = {"status": status, "fingerprint": name, "annotations": {"description": "\n".join(lines)}}
    return {"t": at, "accepted": True, "msg": {"alerts": [alert]}}


def judged(facts: list[told.Fact], *alarms: told.Request) -> dict[str, Any]:
    return told.judge(facts, list(alarms), TIMERS)


class Due(unittest.TestCase):
    def due(self, *facts: told.Fact) -> dict[str, float]:
        return {firing.key: firing.due_at for firing in told.due_firings(list(facts), TIMERS)}

    def test_a_firing_is_due_at_its_groups_next_flush(self) -> None:
        due = self.due(fires("a", 0), fires("b", 4), fires("c", 6), fires("d", 50))
        self.assertEqual(due, {"a": 5, "b": 5, "c": 45, "d": 85})

    def test_a_group_begins_anew_once_its_last_end_is_flushed(self) -> None:
        self.assertEqual(self.due(fires("a", 0), ends("a", 10), fires("b", 20))["b"], 45)
        self.assertEqual(self.due(fires("a", 0), ends("a", 10), fires("b", 50))["b"], 55)

    def test_a_firing_that_ends_before_its_flush_is_not_due(self) -> None:
        self.assertEqual(self.due(fires("a", 0), ends("a", 4)), {})


class Untold(unittest.TestCase):
    def test_a_page_tells_for_two_minutes_after_it_is_due(self) -> None:
        facts = [fires("a", 0, paged_at=125), fires("b", 0, paged_at=126), fires("c", 0)]
        self.assertEqual(judged(facts)["untold_list"], ["b", "c"])

    def test_an_alarm_tells_only_of_what_it_lists_in_time(self) -> None:
        facts = [fires("a", 0), fires("a-1", 0), fires("b", 0)]
        self.assertEqual(judged(facts, alarm(125, "a"), alarm(126, "b", name="second"))["untold_list"], ["a-1", "b"])

    def test_a_firing_that_has_ended_since_it_was_due_must_be_told(self) -> None:
        self.assertEqual(judged([fires("a", 0), ends("a", 10)])["untold"], 1)

    def test_an_alarm_that_is_resolved_or_refused_tells_nothing(self) -> None:
        for request in (alarm(50, "a", status="resolved"), alarm(50, "a") | {"accepted": False}):
            self.assertEqual(judged([fires("a", 0)], request)["untold"], 1)

    def test_an_alarm_tells_of_one_firing_of_an_alert(self) -> None:
        facts = [fires("a", 0), ends("a", 10), fires("a", 60, episode=2)]
        self.assertEqual(judged(facts, alarm(50, "a"))["untold"], 1)

    def test_a_count_tells_of_that_many_even_if_it_is_repeated(self) -> None:
        facts = [fires(key, 0) for key in "abcd"]
        self.assertEqual(judged(facts, alarm(50, "a", more=3))["untold"], 0)
        self.assertEqual(judged(facts, alarm(50, "a", more=2), alarm(60, "a", more=2))["untold"], 1)

    def test_a_count_tells_of_no_firing_that_is_not_due_yet_or_overdue(self) -> None:
        facts = [fires("a", 0), fires("b", 46)]
        self.assertEqual(judged(facts, alarm(50, "a", more=9))["untold_list"], ["b"])
        self.assertEqual(judged(facts, alarm(130, more=9))["untold_list"], ["a"])


class Needless(unittest.TestCase):
    def test_an_alarm_is_needless_after_the_page_unless_it_crosses_a_delayed_one(self) -> None:
        for paged_at, alarm_at, count in (51, 50, 0), (41, 50, 0), (40, 50, 1), (5, 6, 1):
            self.assertEqual(judged([fires("a", 0, paged_at)], alarm(alarm_at, "a"))["needless_alarms"], count)

    def test_an_alarm_is_needless_after_another_about_the_same(self) -> None:
        facts = [fires("a", 0), fires("b", 0)]
        self.assertEqual(judged(facts, alarm(50, "a"), alarm(60, "a", name="second"))["needless_alarms"], 1)
        self.assertEqual(judged(facts, alarm(50, "a"), alarm(60, "a", "b", name="second"))["needless_alarms"], 0)
        self.assertEqual(judged(facts, alarm(50, "a", more=1), alarm(60, "a", more=1))["needless_alarms"], 1)

    def test_an_alarm_is_needed_for_what_it_only_counts(self) -> None:
        facts = [fires("a", 0, paged_at=10), fires("b", 0)]
        self.assertEqual(judged(facts, alarm(50, "a", more=1))["needless_alarms"], 0)


if __name__ == "__main__":
    unittest.main()
