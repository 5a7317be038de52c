//! Predicts from the notification log when receivers are notified after a silence ends.
//!
//! Follows `notify::due`: the next flush notifies of an alert that the receiver does not know, or that was silenced for
//! at least `group_interval` since its last notification. Any other alert waits for `repeat_interval`.

use std::collections::BTreeMap;

use chrono::TimeDelta;

use super::{
    context::Context,
    html::{Html, Shown, listing},
    snapshot::{Group, ShownAlert},
};
use crate::{
    clock::{Time, delta},
    config::{Config, Route},
    dispatch::Dispatcher,
    silence::{ACK_MAX, Silence, SilenceId},
};

/// An alert, and the start of the silence that ends.
pub type Released<'s> = (&'s ShownAlert, Time);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Outcome {
    NextFlush,
    Repeat,
    Muted,
}

/// Names each receiver of `alerts` with the time of its notification, assuming that their silences end at `end` and
/// nothing else changes. Empty if no receiver has an integration.
pub fn after_silence(cx: &Context<'_>, dispatcher: &Dispatcher, alerts: &[Released<'_>], end: Time) -> Html {
    let mut by_group: BTreeMap<usize, Vec<Released<'_>>> = BTreeMap::new();
    for released in alerts {
        for index in released.0.group_indices() {
            by_group.entry(index).or_default().push(*released);
        }
    }
    // The first route, and the earliest and latest time among the receiver's groups.
    let mut by_receiver: BTreeMap<(&str, Outcome), (usize, Time, Time)> = BTreeMap::new();
    for (index, alerts) in &by_group {
        let Some(group) = cx.snapshot.groups.get(*index).filter(|group| group.has_integrations()) else { continue };
        let info = &group.info;
        let repeat = next_repeat(dispatcher, group, alerts, end);
        let at = first_flush(info.next_flush, delta(info.route.group_interval), repeat.unwrap_or(end));
        let unconfirmed_until = alerts.iter().map(|(alert, _)| alert.unconfirmed_until).min().flatten();
        let at = at.max(unconfirmed_until.unwrap_or(at));
        let outcome = match repeat {
            _ if is_muted(cx.config, &info.route, at) => Outcome::Muted,
            Some(_) => Outcome::Repeat,
            None => Outcome::NextFlush,
        };
        let known = by_receiver.entry((&*info.receiver.name, outcome)).or_insert((info.route_index, at, at));
        *known = (known.0.min(info.route_index), known.1.min(at), known.2.max(at));
    }
    if by_receiver.is_empty() {
        return Html::default();
    }
    let mut entries = Vec::from_iter(by_receiver);
    entries.sort_by_key(|(_, order)| *order);
    let parts = entries.into_iter().map(|((receiver, outcome), (_, first, last))| {
        let (first, last) = (cx.request.time.short(first), cx.request.time.short(last));
        let time =
            if first.text() == last.text() { format!("at {last}") } else { format!("between {first} and {last}") };
        let fails = cx.snapshot.failing.iter().any(|failing| *failing.name == *receiver);
        let text = match outcome {
            Outcome::NextFlush | Outcome::Repeat if fails => format!("is tried {time} but currently fails"),
            Outcome::NextFlush => format!("is notified {time}"),
            Outcome::Repeat => format!("was already notified and gets a repeat {time}"),
            Outcome::Muted => format!("is not notified {time} because its route is muted"),
        };
        format!("<b><bdi>{}</bdi></b> {text}", Shown(receiver))
    });
    Html(format!("If nothing else changes, {}.", listing(parts)))
}

/// Whether an inhibition, or a silence other than `own`, still suppresses the alert after `end`.
pub fn stays_suppressed(cx: &Context<'_>, alert: &ShownAlert, own: Option<&SilenceId>, end: Time) -> bool {
    let others = alert.silenced_by.iter().filter(|id| Some(*id) != own);
    alert.inhibited_by.is_some()
        || others.filter_map(|id| cx.snapshot.silences.get(id)).any(|other| latest_end(other) > end)
}

/// When the silence ends if its alerts keep firing. An acknowledgement is extended until then.
pub fn latest_end(silence: &Silence) -> Time {
    let extended = silence.acknowledgement().and_then(|_| silence.starts_at.checked_add_signed(ACK_MAX));
    extended.map_or(silence.ends_at, |extended| extended.max(silence.ends_at))
}

/// When the group's repeat is due; `None` if the first flush after `end` notifies.
fn next_repeat(dispatcher: &Dispatcher, group: &Group, alerts: &[Released<'_>], end: Time) -> Option<Time> {
    let route = &group.info.route;
    let mut last = None;
    for (alert, start) in alerts {
        for integration in dispatcher.integration_statuses_for(&group.info, Some(alert.labels())) {
            let notified = integration.notified_firing()?;
            if end - notified.max(*start) >= delta(route.group_interval) {
                return None;
            }
            last = last.max(integration.last_notified.map(|(at, _)| at)).max(Some(notified));
        }
    }
    repeat_due(group, last?).filter(|repeat| *repeat > end)
}

/// The flush that repeats a notification sent at `last`; `None` if the route is muted then.
pub fn repeat_after(config: &Config, group: &Group, last: Time) -> Option<Time> {
    let (next, route) = (group.info.next_flush, &group.info.route);
    let at = first_flush(next, delta(route.group_interval), repeat_due(group, last)?);
    (!is_muted(config, route, at)).then_some(at)
}

/// The repeat interval counts from the flush before the notification.
fn repeat_due(group: &Group, last: Time) -> Option<Time> {
    let route = &group.info.route;
    on_schedule(group.info.next_flush, delta(route.group_interval), last)?
        .checked_add_signed(delta(route.repeat_interval))
}

/// The last time, at or before `at`, of the schedule that has a flush at `next`.
fn on_schedule(next: Time, interval: TimeDelta, at: Time) -> Option<Time> {
    let step = interval.num_milliseconds().max(1);
    let offset = (at - next).num_milliseconds().div_euclid(step).checked_mul(step)?;
    next.checked_add_signed(TimeDelta::try_milliseconds(offset)?)
}

/// The first future flush at or after `from`.
fn first_flush(next: Time, interval: TimeDelta, from: Time) -> Time {
    let before = on_schedule(next, interval, from).filter(|before| *before < from);
    before.and_then(|before| before.checked_add_signed(interval)).unwrap_or(from).max(next)
}

fn is_muted(config: &Config, route: &Route, at: Time) -> bool {
    let holds = |name: &String| config.time_intervals.get(name.as_str()).is_some_and(|interval| interval.contains(at));
    let active = &route.active_time_intervals;
    route.mute_time_intervals.iter().any(holds) || !(active.is_empty() || active.iter().any(holds))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_rounded_to_the_groups_flushes() {
        let at = |seconds: i64| Time::from_timestamp(1_800_000_000 + seconds, 0).unwrap();
        let interval = TimeDelta::seconds(300);
        for (from, before, flush) in [(-301, -600, 0), (-1, -300, 0), (0, 0, 0), (1, 0, 300), (600, 600, 600)] {
            assert_eq!(on_schedule(at(0), interval, at(from)), Some(at(before)));
            assert_eq!(first_flush(at(0), interval, at(from)), at(flush));
        }
    }
}
