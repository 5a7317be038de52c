//! The table of receivers on the Status page: what each integration did in the last day, as all nodes recorded it.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use askama::Template;

use crate::{
    base::clock::Time,
    history::{
        decision_log::RECENT,
        merged::{Gap, MergedHistory, Target},
    },
    web::api::{TestLog, TestOutcome},
    web::ui::{
        context::Context,
        html::{Html, Shown, cut, html, join, number, tag},
        request::PageRequest,
        shared::{
            paging::{Find, Paging},
            receivers::integration_name,
        },
        snapshot::failing::plain_error,
        times::{LocalTime, took},
    },
};

/// The number of half-hour slots in a day.
const SLOTS: usize = 48;

/// The requested page of the table of receivers.
pub struct Table {
    pub rows: Vec<Row>,
    pub find: Html,
    pub paging: Html,
    /// The number of failing integrations that this page of the table does not show.
    pub failing_elsewhere: usize,
}

pub struct Row {
    pub receiver: String,
    /// Whether this is the receiver's first row, which has its anchor and its test button.
    pub is_first: bool,
    pub integration: Html,
    pub outcome: Html,
    pub spark: Html,
    /// The notifications with a firing alert, which is what Report counts as sent, and the others.
    pub sent: Html,
    pub slowest: String,
    pub last: Html,
}

#[derive(Template)]
#[template(path = "spark.html")]
struct Spark {
    /// The sparkline's bars for failed attempts, each as x coordinate and height.
    bars: Vec<(usize, usize)>,
    points: String,
}

/// How complete the history of delivery attempts behind the table of receivers is. It may cover all nodes or only some.
/// On a node in shadow mode, which sends nothing, it has only what would have been sent.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Record {
    Whole,
    /// The attempts of at least one node are missing.
    Partial,
    /// This node is a shadow, and records only what it would have sent.
    OfShadow,
}

/// The attempts of one integration in the last day.
struct Attempts {
    sent: [usize; SLOTS],
    /// How many of the sent notifications had only resolved alerts.
    resolved: usize,
    failed: [usize; SLOTS],
    took: Vec<std::time::Duration>,
    /// The time of the newest attempt, and its error if it failed.
    last: Option<(Time, Option<String>)>,
    /// The time of the newest test notification, and its error if it failed.
    last_test: Option<(Time, Option<String>)>,
    /// The time and cause of each delivery that was not sent as configured, oldest first.
    degradations: Vec<(Time, Box<str>)>,
    /// The number of times that an alert fired and its notification was never delivered.
    given_up: usize,
    /// Whether a delivery is failing now, even if those of other groups succeed.
    is_stuck: bool,
}

impl Default for Attempts {
    fn default() -> Self {
        Attempts {
            sent: [0; SLOTS],
            resolved: 0,
            failed: [0; SLOTS],
            took: Vec::new(),
            last: None,
            last_test: None,
            degradations: Vec::new(),
            given_up: 0,
            is_stuck: false,
        }
    }
}

impl Attempts {
    fn fails(&self) -> bool {
        self.delivery_fails() || self.newer_test().is_some_and(|(_, error)| error.is_some())
    }

    fn delivery_fails(&self) -> bool {
        self.is_stuck || self.last.as_ref().is_some_and(|(_, error)| error.is_some())
    }

    /// Returns the newest test, unless a real attempt came after it.
    fn newer_test(&self) -> Option<&(Time, Option<String>)> {
        self.last_test.as_ref().filter(|(tested_at, _)| self.last.as_ref().is_none_or(|(at, _)| at <= tested_at))
    }

    /// Returns the sort key: failing integrations first, then those with degraded, lost or failed deliveries, then
    /// those that send most.
    fn rank(&self) -> (bool, bool, bool, Reverse<usize>) {
        let is_whole = self.degradations.is_empty() && self.given_up == 0;
        (!self.fails(), is_whole, self.failed == [0; SLOTS], Reverse(self.sent.iter().sum()))
    }

    /// Renders a badge with the integration's worst known outcome in the last day. It is green only if every attempt is
    /// recorded and was sent as configured. `record` says which nodes' attempts are known.
    fn outcome(&self, record: Record) -> Html {
        let sent: usize = self.sent.iter().sum();
        let failed: usize = self.failed.iter().sum();

        if self.delivery_fails() {
            let count = if failed > 0 { format!(", {} failed", number(failed)) } else { String::new() };
            return tag("crit", "fail", format!("failing{count}"));
        }
        if self.fails() {
            return tag("crit", "fail", "test failed");
        }
        if self.given_up > 0 {
            return tag("warn", "warn", format!("{} never delivered", number(self.given_up)));
        }
        if !self.degradations.is_empty() {
            return tag("warn", "warn", format!("{} not as configured", number(self.degradations.len())));
        }
        if failed > 0 {
            return tag("warn", "half", format!("{} failed before", number(failed)));
        }

        // Only the sending node records how long a delivery took and how it went.
        let is_known = record == Record::Whole && self.took.len() == sent;
        let words = match (sent, record) {
            (0, Record::Partial) => "nothing recorded",
            (0, _) => "nothing sent",
            (_, Record::OfShadow) => "would have sent",
            _ if is_known => return tag("good", "ok", "all delivered"),
            _ => "failures not known",
        };
        html!("<span class=\"dim\">{}</span>", words)
    }

    /// Describes the integration's newest test, unless a real attempt came after it.
    fn test_answer(&self, time: &LocalTime) -> Option<Html> {
        let (at, error) = self.newer_test()?;
        let words = error.as_ref().map_or_else(|| "delivered".to_owned(), |error| cut(&plain_error(error), 120));
        Some(html!("{} test: {}", time.short(*at), Shown(&words)))
    }

    /// Describes the integration's newest attempt. Also describes its newest delivery that succeeded but was not sent
    /// as configured, if there was one.
    fn last_answer(&self, record: Record, time: &LocalTime) -> Html {
        let Some((at, error)) = &self.last else { return Html::default() };
        let words = match error {
            Some(error) => cut(&plain_error(error), 120),
            None if record == Record::OfShadow => "not sent by a shadow".to_owned(),
            None => "delivered".to_owned(),
        };
        let last = html!("{} {}", time.short(*at), Shown(&words));

        let Some((degraded_at, degradation)) = self.degradations.last() else { return last };
        let degradation = html!("{} {}", time.short(*degraded_at), Shown(&cut(degradation, 200)));
        if degraded_at == at { degradation } else { html!("{}<br>{}", last, degradation) }
    }
}

type Key = (Arc<str>, String);

/// Returns the index of the half-hour slot that contains `at`. Times outside the last day get the first or the last
/// slot.
fn slot_of(now: Time, at: Time) -> usize {
    (SLOTS - 1).saturating_sub(usize::try_from((now - at).num_minutes() / 30).unwrap_or(0))
}

fn attempts(history: &MergedHistory, now: Time) -> BTreeMap<Key, Attempts> {
    let key = |target: &Target| {
        (target.receiver.clone(), format!("{}[{}]", target.integration.kind, target.integration.index))
    };

    let mut all: BTreeMap<Key, Attempts> = BTreeMap::new();
    for notified in &history.notifications {
        let entry = all.entry(key(&notified.target)).or_default();
        entry.sent[slot_of(now, notified.at)] += 1;
        entry.resolved += usize::from(!notified.is_firing);
        entry.took.extend(notified.took);
        entry.last = Some((notified.at, None));
        entry.degradations.extend(notified.degradation.clone().map(|degradation| (notified.at, degradation)));
    }

    for lost in &history.never_delivered {
        all.entry(key(&lost.target)).or_default().given_up += 1;
    }

    for failure in &history.failures {
        let entry = all.entry(key(&failure.target)).or_default();
        // Only the first and last time are known, so spread the attempts evenly between them.
        let covered = entry.failed.get_mut(slot_of(now, failure.from)..=slot_of(now, failure.last)).unwrap_or_default();
        let count = u32::try_from(failure.attempts).unwrap_or(u32::MAX) as usize;
        let parts = covered.len();
        for (index, slot) in covered.iter_mut().enumerate() {
            *slot += (count + index) / parts;
        }

        if entry.last.as_ref().is_none_or(|(at, _)| failure.last > *at) {
            entry.last = Some((failure.last, Some(failure.error.to_string())));
        }
    }
    all
}

/// Adds the last day's tests to `all`. One that has failed counts as a failed attempt, but none counts as sent.
fn add_tests(all: &mut BTreeMap<Key, Attempts>, tests: &TestLog, now: Time) {
    for test in tests.since(now - RECENT) {
        let attempt = test.last_attempt;
        let entry = all.entry((test.receiver, format!("{}[{}]", attempt.integration, attempt.index))).or_default();
        let error = (attempt.outcome == TestOutcome::Failed).then_some(attempt.message);

        entry.failed[slot_of(now, test.at)] += usize::from(error.is_some());
        entry.last_test = Some((test.at, error));
    }
}

/// Builds the requested page of the table. The whole table has a row for each integration of each receiver, including
/// those that sent nothing.
pub fn table(cx: &Context<'_>, history: &MergedHistory, tests: &TestLog) -> Table {
    let time = &cx.request.time;
    let record = if cx.shadow().is_some() {
        Record::OfShadow
    } else if history.gaps.iter().any(|gap| matches!(gap, Gap::Node(..))) {
        Record::Partial
    } else {
        Record::Whole
    };

    let mut attempts = attempts(history, time.now);
    add_tests(&mut attempts, tests, time.now);
    for receiver in &cx.snapshot.failing {
        for (kind, index) in &receiver.integrations {
            attempts.entry((receiver.name.clone(), format!("{kind}[{index}]"))).or_default().is_stuck = true;
        }
    }

    let nothing = Attempts::default();
    let mut listed = Vec::new();
    for receiver in &cx.config.receivers {
        for integration in &receiver.integrations {
            let name = format!("{}[{}]", integration.kind, integration.index);
            let attempts = attempts.get(&(receiver.name.clone(), name.clone())).unwrap_or(&nothing);
            let name = integration_name(cx.config, &receiver.name, &name);
            listed.push(Listed { receiver: &receiver.name, name, attempts });
        }
    }

    part_of(listed, record, cx.request)
}

/// An integration with its attempts, before the table is searched and paginated.
struct Listed<'a> {
    receiver: &'a str,
    name: String,
    attempts: &'a Attempts,
}

fn part_of(mut listed: Vec<Listed<'_>>, record: Record, request: &PageRequest) -> Table {
    let count_failing = |listed: &[Listed<'_>]| listed.iter().filter(|one| one.attempts.fails()).count();
    let failing = count_failing(&listed);
    let total = listed.len();

    let find = Find::of(request);
    listed.retain(|one| find.matches(one.receiver));
    listed.sort_by_cached_key(|one| (one.receiver != find.text, one.attempts.rank(), one.receiver));

    let paging = Paging { request, path: "status", id: "receivers", items: "integrations" };
    let linked = request.query.text("at").and_then(|name| listed.iter().position(|one| one.receiver == name));
    let links = paging.cut_around(&mut listed, linked.unwrap_or(0));

    let mut seen = BTreeSet::new();
    Table {
        rows: listed.iter().map(|one| row(one, seen.insert(one.receiver), record, &request.time)).collect(),
        find: find.form(&paging, "Name of a receiver", total),
        paging: links,
        failing_elsewhere: failing - count_failing(&listed),
    }
}

fn row(listed: &Listed<'_>, is_first: bool, record: Record, time: &LocalTime) -> Row {
    let attempts = listed.attempts;
    let firing = attempts.sent.iter().sum::<usize>() - attempts.resolved;
    let resolved = (attempts.resolved > 0)
        .then(|| html!(" <span class=\"dim s\">and {} resolved</span>", number(attempts.resolved)));

    let mut times = attempts.took.clone();
    times.sort_unstable();
    let slowest = times.get((times.len() * 95 / 100).min(times.len().saturating_sub(1))).map(|time| took(*time));

    let answers = [attempts.last_answer(record, time)].into_iter().chain(attempts.test_answer(time));

    Row {
        receiver: listed.receiver.to_owned(),
        is_first,
        integration: Html::of(Shown(&listed.name)),
        outcome: attempts.outcome(record),
        spark: spark(attempts),
        sent: html!("{}{}", number(firing), resolved),
        slowest: slowest.unwrap_or_default(),
        last: join(answers.filter(|answer| !answer.is_empty()), html!("<br>")),
    }
}

/// Renders a sparkline with a line for sent notifications and bars for failed attempts.
fn spark(attempts: &Attempts) -> Html {
    let most = attempts.sent.iter().chain(&attempts.failed).copied().max().unwrap_or(0);
    if most == 0 {
        return Html::default();
    }

    let height = |n: usize| n * 20 / most;
    let failed = attempts.failed.iter().enumerate().filter(|(_, n)| **n > 0);
    let bars = failed.map(|(index, n)| (index * 5, height(*n).max(2))).collect();
    let points: Vec<String> =
        attempts.sent.iter().enumerate().map(|(index, n)| format!("{},{}", index * 5 + 2, 22 - height(*n))).collect();

    Html::render(&Spark { bars, points: points.join(" ") })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        history::{
            decision_log::{Attempt, Decision, Outcome, Query, Slot},
            merged::Collector,
        },
        web::ui::testing::{decision, noon},
    };

    #[test]
    fn all_is_delivered_only_if_each_attempt_is_known_and_went_as_configured() {
        let good =
            || Attempts { sent: [1; SLOTS], took: vec![std::time::Duration::ZERO; SLOTS], ..Attempts::default() };

        for (attempts, record, said) in [
            (good(), Record::Whole, "all delivered"),
            (good(), Record::Partial, "failures not known"),
            (good(), Record::OfShadow, "would have sent"),
            (Attempts { took: Vec::new(), ..good() }, Record::Whole, "failures not known"),
            (
                Attempts { degradations: vec![(noon(), "refused".into())], ..good() },
                Record::Whole,
                "1 not as configured",
            ),
            (Attempts { given_up: 2, ..good() }, Record::Whole, "2 never delivered"),
            (Attempts { failed: [1; SLOTS], ..good() }, Record::Whole, "48 failed before"),
            (Attempts { is_stuck: true, ..good() }, Record::Whole, "failing"),
            (Attempts::default(), Record::Whole, "nothing sent"),
            (Attempts::default(), Record::Partial, "nothing recorded"),
        ] {
            let outcome = attempts.outcome(record).to_string();
            assert!(outcome.contains(said), "{outcome}");
            assert_eq!(outcome.contains("good"), said == "all delivered", "{outcome}");
        }
    }

    #[test]
    fn repeated_failures_count_until_their_last_repetition() {
        let took = std::time::Duration::ZERO;
        let error = Some("refused".to_owned());
        let failures = Decision {
            count: 7,
            integration: Some(Slot { kind: "email".into(), index: 0 }),
            attempt: Some(Attempt {
                number: 11,
                requested_at: noon(),
                took,
                error: error.clone(),
                kind: None,
                handed_over: false,
            }),
            ..decision(Outcome::Failed, 70, 2)
        };

        let mut collector = Collector::new(&Query::default(), noon());
        collector.add(&failures);
        let all = attempts(&collector.finish(&[]), noon());

        let attempts = all.values().next().unwrap();
        assert_eq!(attempts.failed[SLOTS - 4..], [0, 2, 2, 3]);
        assert_eq!(attempts.last, Some((failures.last, error)));
    }
}
