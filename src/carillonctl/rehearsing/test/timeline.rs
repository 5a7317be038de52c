//! Compares the notifications of a test with the expected ones, and lists both as the lines of a timeline.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    time::Duration,
};

use super::file::{Alerts, Expected, Pairs};
use crate::{
    alert::{Labels, label_set},
    app::rehearsal::Sent,
    base::clock::Time,
    carillonctl::rehearsing::{
        rendered::Rendered,
        wording::{length, name_of, offset},
    },
    history::decision_log::{Decision, Muted, Status},
};

/// A notification that was sent during a test. Its message is rendered only if the test checks the text.
pub struct Got {
    pub sent: Sent,
    pub rendered: Option<Result<Rendered, String>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LineKind {
    Missing,
    Unexpected,
    Agrees,
    /// A line of a test's timeline that explains why alerts were not sent, such as a silence.
    Reason,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Line {
    pub at: Duration,
    pub kind: LineKind,
    pub when: String,
    pub receiver: String,
    pub alerts: String,
    pub remark: String,
}

/// What an entry of a test's `expected_notifications` is matched against: either one notification, or all notifications
/// that one flush sent to a receiver's integrations.
pub struct Item<'g> {
    pub at: Duration,
    pub receiver: &'g str,
    pub firing: BTreeSet<&'g Labels>,
    pub resolved: BTreeSet<&'g Labels>,
    got: Vec<&'g Got>,
}

impl<'g> Item<'g> {
    fn of(start: Time, got: Vec<&'g Got>) -> Option<Self> {
        let first = &got.first()?.sent.notification;
        let alerts = || got.iter().flat_map(|got| &got.sent.notification.alerts);
        let with = |resolved: bool| {
            alerts().filter(|alert| alert.resolved_at(first.now) == resolved).map(|alert| &alert.labels).collect()
        };

        let firing = with(false);
        let resolved = with(true);
        Some(Item { at: offset(start, first.now), receiver: &first.receiver, firing, resolved, got })
    }

    /// Merges the notifications `all` that belong to the same flush into one `Item` each, sorted by time. Times count
    /// from `start`, the start of the test.
    pub fn flushes(start: Time, all: impl IntoIterator<Item = &'g Got>) -> Vec<Self> {
        let mut flushes: BTreeMap<_, Vec<&Got>> = BTreeMap::new();
        for got in all {
            let sent = &got.sent.notification;
            flushes.entry((offset(start, sent.now), &sent.receiver, &sent.group_key)).or_default().push(got);
        }
        flushes.into_values().filter_map(|got| Item::of(start, got)).collect()
    }

    fn fits_but_for_text(&self, expected: &Expected) -> bool {
        let is_on_time =
            expected.at.is_some_and(|at| (at.first.as_secs()..=at.last.as_secs()).contains(&self.at.as_secs()));
        if !is_on_time || self.receiver != expected.receiver {
            return false;
        }

        let is_sent_by = |name: &String| self.got.iter().all(|got| name_of(&got.sent.integration) == *name);
        expected.integration.as_ref().is_none_or(is_sent_by)
            && has(&self.firing, &expected.firing)
            && has(&self.resolved, &expected.resolved)
    }

    /// Checks that the rendered messages have every text in `expected.contains`. Returns `None` if so, or else a
    /// description of the failure.
    fn lacks(&self, expected: &Expected) -> Option<String> {
        let rendered = || self.got.iter().filter_map(|got| got.rendered.as_ref());
        let lacking = expected.contains.0.iter().find(|text| !rendered().flatten().any(|each| each.contains(text)))?;

        match rendered().find_map(|each| each.as_ref().err()) {
            Some(error) => Some(format!("it cannot be rendered: {error}")),
            None => Some(format!("its text lacks {lacking:?}")),
        }
    }

    fn line(&self, kind: LineKind, with_integration: bool) -> Line {
        let first = self.got.first().map(|got| &got.sent);
        let integration = if with_integration { first.map(|sent| name_of(&sent.integration)) } else { None };
        let reason = first.map_or("", |sent| sent.notification.reason.as_str());
        let remark = match kind {
            LineKind::Unexpected => {
                format!("sent, not expected: {reason}, {}", some(self.firing.union(&self.resolved).copied()))
            }
            _ => reason.to_owned(),
        };

        Line {
            at: self.at,
            kind,
            when: length(self.at),
            receiver: target(self.receiver, integration.as_deref()),
            alerts: counts(self.firing.len(), self.resolved.len()),
            remark,
        }
    }
}

fn target(receiver: &str, integration: Option<&str>) -> String {
    integration.map_or_else(|| receiver.to_owned(), |integration| format!("{receiver} {integration}"))
}

fn counts(firing: usize, resolved: usize) -> String {
    let parts = [("firing", firing), ("resolved", resolved)].into_iter().filter(|(_, count)| *count > 0);
    parts.map(|(word, count)| format!("{word} {count}")).collect::<Vec<_>>().join(", ")
}

/// Formats the first label set of `all`, followed by the number of the others.
fn some<'l>(mut all: impl Iterator<Item = &'l Labels>) -> String {
    let first = all.next().map(label_set).unwrap_or_default();
    match all.count() {
        0 => first,
        more => format!("{first} and {more} more"),
    }
}

fn has(alerts: &BTreeSet<&Labels>, expected: &Alerts) -> bool {
    if alerts.len() != expected.count() {
        return false;
    }
    let Alerts::Sets(sets) = expected else { return true };

    let fits = |set: &Pairs, labels: &&Labels| set.iter().all(|(name, value)| labels.get(name).unwrap_or("") == value);
    let partners = pair(sets, &Vec::from_iter(alerts.iter().copied()), fits);
    partners.iter().all(Option::is_some)
}

/// Finds a maximum bipartite matching under `fits`. Returns for each of `left` the index of its partner in `right`, if
/// it has one.
fn pair<L, R>(left: &[L], right: &[R], fits: impl Fn(&L, &R) -> bool) -> Vec<Option<usize>> {
    let choices: Vec<Vec<usize>> =
        left.iter().map(|l| (0..right.len()).filter(|r| fits(l, &right[*r])).collect()).collect();
    let mut of_left = vec![None; left.len()];
    let mut of_right = vec![None; right.len()];

    for start in 0..left.len() {
        // Search breadth-first for an augmenting path, which ends at an unmatched element of `right`.
        let mut queue = VecDeque::from([start]);
        let mut reached_from = BTreeMap::new();
        let mut free = None;
        while free.is_none()
            && let Some(l) = queue.pop_front()
        {
            for &r in &choices[l] {
                if reached_from.contains_key(&r) {
                    continue;
                }

                reached_from.insert(r, l);
                match of_right[r] {
                    Some(partner) => queue.push_back(partner),
                    None => free = free.or(Some(r)),
                }
            }
        }

        // Walk back along the path, and give each element its new partner.
        while let Some(r) = free
            && let Some(&l) = reached_from.get(&r)
        {
            free = of_left[l].replace(r);
            of_right[r] = Some(l);
        }
    }

    of_left
}

/// Returns a timeline line for each of `expected`, met or not, and for each unexpected notification in `got`.
pub fn compare(start: Time, expected: &[Expected], got: &[Got]) -> Vec<Line> {
    let (of_integrations, of_flushes): (Vec<_>, Vec<_>) = expected.iter().partition(|each| each.integration.is_some());

    let mut lines = Vec::new();
    let singles = got.iter().filter_map(|got| Item::of(start, vec![got])).collect();
    let rest = take(&of_integrations, singles, &mut lines);
    let rest = take(&of_flushes, Item::flushes(start, rest.into_iter().flat_map(|item| item.got)), &mut lines);

    let is_named =
        |item: &Item<'_>| item.got.len() == 1 && of_integrations.iter().any(|each| each.receiver == item.receiver);
    lines.extend(rest.iter().map(|item| item.line(LineKind::Unexpected, is_named(item))));
    lines
}

/// Pairs the `expected` notifications of a test with `items`, those that were sent. Adds a timeline line to `lines` for
/// each expectation, met or not. Returns the items that nothing expected.
fn take<'g>(expected: &[&Expected], items: Vec<Item<'g>>, lines: &mut Vec<Line>) -> Vec<Item<'g>> {
    let partners =
        pair(expected, &items, |expected, item| item.fits_but_for_text(expected) && item.lacks(expected).is_none());

    for (expected, partner) in expected.iter().zip(&partners) {
        lines.push(match partner {
            Some(index) => items[*index].line(LineKind::Agrees, expected.integration.is_some()),
            None => {
                let mut similar = items.iter().filter(|item| item.fits_but_for_text(expected));
                missing(expected, similar.find_map(|item| item.lacks(expected)))
            }
        });
    }

    let taken: BTreeSet<usize> = partners.into_iter().flatten().collect();
    items.into_iter().enumerate().filter(|(index, _)| !taken.contains(index)).map(|(_, item)| item).collect()
}

fn missing(expected: &Expected, lack: Option<String>) -> Line {
    let at = expected.at.unwrap_or_default();
    let sets = [&expected.firing, &expected.resolved].into_iter().flat_map(|alerts| match alerts {
        Alerts::Sets(sets) => sets.as_slice(),
        Alerts::Count(_) => &[],
    });
    let named = some(sets.map(Labels::from_pairs).collect::<Vec<_>>().iter());
    let not_sent = || format!("expected, not sent{}{named}", if named.is_empty() { "" } else { ": " });

    Line {
        at: at.first,
        kind: LineKind::Missing,
        when: if at.first == at.last { length(at.first) } else { format!("{}..{}", length(at.first), length(at.last)) },
        receiver: target(&expected.receiver, expected.integration.as_deref()),
        alerts: counts(expected.firing.count(), expected.resolved.count()),
        remark: lack.map_or_else(not_sent, |lack| format!("expected, but {lack}")),
    }
}

/// Returns a line of a test's timeline for each reason, such as a silence, why a flush muted firing alerts. `decision`
/// is the record of that flush.
pub fn reasons(start: Time, decision: &Decision) -> Vec<Line> {
    let mut reasons: BTreeMap<String, Vec<&Labels>> = BTreeMap::new();
    for alert in decision.alerts.iter().filter(|alert| alert.status == Status::Firing && !alert.notified) {
        let reason = match alert.muted.as_deref() {
            None => continue,
            Some(Muted::Silences(_)) => "silenced".to_owned(),
            Some(Muted::Inhibited { labels, rule, .. }) => {
                format!("inhibited by {} (inhibit_rules[{rule}])", some(labels.iter()))
            }
            Some(Muted::MuteIntervals(names)) => format!("muted by {}", names.join(", ")),
            Some(Muted::OutsideActiveIntervals(names)) => format!("outside of {}", names.join(", ")),
        };
        reasons.entry(reason).or_default().extend(&alert.labels);
    }

    let at = offset(start, decision.at);
    let line = |(reason, alerts): (String, Vec<&Labels>)| Line {
        at,
        kind: LineKind::Reason,
        when: length(at),
        receiver: decision.receiver.to_string(),
        alerts: format!("muted {}", alerts.len()),
        remark: format!("{} {reason}", some(alerts.into_iter())),
    };
    reasons.into_iter().map(line).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pairing_reassigns_earlier_partners_to_match_as_many_as_possible() {
        let pairs = pair(&[0..=2, 0..=1, 0..=0, 0..=0], &[0, 1, 2], |range, value| range.contains(value));
        assert_eq!(pairs, [Some(2), Some(1), Some(0), None]);
    }
}
