//! Predicts when receivers are next notified of alerts, from the notification log, the silences and the time intervals.
//!
//! It assumes that no alert starts or resolves, so inhibitions stay as they are.

mod flushes;

use std::{
    cell::{Cell, RefCell},
    collections::{BTreeMap, HashMap, HashSet},
    hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher},
    iter::successors,
    sync::Arc,
};

use chrono::TimeDelta;

use self::flushes::{Flushes, Member, Notification};
use crate::{
    alert::{Entry, FingerprintMap, Labels},
    base::clock::{Time, delta},
    config::{Config, Route},
    pipeline::{
        dispatch::Dispatcher,
        notify::dedup::{self, AlertSnapshot, DedupStatus},
    },
    state::{
        nflog::AlertHash,
        silence::{ACK_MAX, Schedule, Silence, SilenceId, State, Window},
    },
    web::ui::{
        context::Context,
        html::{Html, Shown, count, html, listing},
        snapshot::{Group, ShownAlert},
    },
};

/// The maximum number of other alerts of a group that are taken into account.
const OTHERS_MAX: usize = 256;
/// How far a forecast looks ahead: at most this many days of a time interval, and this many occurrences of a repeating
/// silence.
const DAYS_MAX: usize = 35;

/// The limit on the computation that forecasts may do for one HTTP request. Testing one point in time counts as 1,
/// comparing a silence with an alert as [`MATCH_WORK`], and looking up an alert or a silence as [`LOOKUP_WORK`].
const WORK_MAX: usize = 2_000_000;
const MATCH_WORK: usize = 2;
const LOOKUP_WORK: usize = 10;

/// Predicts when receivers will next be notified of given alerts. It serves one HTTP request, caches its lookups, and
/// limits its total computation.
pub struct Forecast<'a> {
    cx: &'a Context<'a>,
    dispatcher: &'a Dispatcher,
    ended: HashSet<&'a SilenceId>,
    draft: Vec<Window>,
    /// A cache of the silences that match each alert. A list of silences looks up the same alerts for each silence.
    matching: RefCell<FingerprintMap<Vec<Arc<Silence>>>>,
    windows: RefCell<HashMap<SilenceId, Vec<Window>>>,
    /// Caches when a muted route stops being muted. The key is a hash of the route's time intervals, together with the
    /// time from which the search started.
    mutes: RefCell<BTreeMap<(u64, Time), Option<Time>>>,
    work: Cell<usize>,
}

impl<'a> Forecast<'a> {
    pub fn new(cx: &'a Context<'a>, dispatcher: &'a Dispatcher) -> Self {
        Forecast {
            cx,
            dispatcher,
            ended: HashSet::new(),
            draft: Vec::new(),
            matching: RefCell::default(),
            windows: RefCell::default(),
            mutes: RefCell::default(),
            work: Cell::new(0),
        }
    }

    /// Makes the forecast assume that the silences `ids` end now.
    pub fn ending(self, ids: impl IntoIterator<Item = &'a SilenceId>) -> Self {
        Forecast { ended: ids.into_iter().collect(), ..self }
    }

    /// Makes the forecast assume that an unsaved silence covers the alerts that it is asked about. The silence applies
    /// during `first`, and then repeats by `schedule` if one is given.
    pub fn with_draft(self, first: Window, schedule: Option<Schedule>) -> Self {
        Forecast { draft: series(first, schedule), ..self }
    }

    /// Returns a sentence that says when each receiver is first notified of `alerts`, at or after `from`. Empty if no
    /// receiver can be forecast.
    pub fn text(&self, alerts: &[&ShownAlert], from: Time) -> Html {
        self.text_for(alerts, from, |_| true)
    }

    /// Returns a sentence on when receivers would be notified if some silences ended now. The alerts in `active` would
    /// then be free to notify, while those in `suppressed` would stay suppressed for another reason.
    ///
    /// The `suppressed` alerts are only counted, so that their later times do not hide the earlier ones. They get a
    /// forecast only if `active` is empty.
    pub fn text_after_end(&self, active: &[&ShownAlert], suppressed: &[&ShownAlert]) -> Html {
        let now = self.cx.request.time.now;
        let held = format!("{} suppressed by something else.", count(suppressed.len(), "alert stays", "alerts stay"));
        match (active, suppressed) {
            (_, []) => self.text(active, now),
            ([], _) => html!("{} {}", held, self.text(suppressed, now)),
            _ => html!("{} {}", self.text(active, now), held),
        }
    }

    /// Like [`Self::text`], but only for the groups that `wanted` accepts.
    pub fn text_for(&self, alerts: &[&ShownAlert], from: Time, wanted: impl Fn(&Group) -> bool) -> Html {
        let Context { request, snapshot, .. } = *self.cx;
        let too_many = || {
            let elsewhere = if alerts.len() > 1 { " Each alert’s Why page has a forecast." } else { "" };
            html!("Who is notified next was not checked: there are too many alerts and silences.{}", elsewhere)
        };
        if !self.spend(alerts.len()) {
            return too_many();
        }

        let mut by_group: BTreeMap<(usize, usize), (&Group, Vec<&ShownAlert>)> = BTreeMap::new();
        for alert in alerts.iter().filter(|alert| alert.inhibited_by.is_none() && !alert.entry.needs_post()) {
            for (index, group) in alert.group_indices().filter_map(|at| Some((at, snapshot.groups.get(at)?))) {
                by_group.entry((group.info.route_index, index)).or_insert((group, Vec::new())).1.push(alert);
            }
        }

        // For each receiver and wording: the index of its first route, and the notification times of its groups.
        let mut by_receiver: BTreeMap<_, (usize, Vec<Time>)> = BTreeMap::new();
        for (group, alerts) in by_group.values().filter(|(group, _)| group.has_integrations() && wanted(group)) {
            let receiver = &*group.info.receiver.name;
            let next = self.first_notification(group, alerts, from);
            if !self.spend(LOOKUP_WORK) {
                return too_many();
            }

            let key =
                (receiver, wording(self.cx, next, snapshot.failing.iter().any(|failing| *failing.name == *receiver)));
            by_receiver.entry(key).or_insert((group.info.route_index, Vec::new())).1.extend(next.map(|next| next.at));
        }
        if by_receiver.is_empty() {
            return Html::default();
        }

        let mut entries = Vec::from_iter(by_receiver);
        entries.sort_by_key(|(_, (route, _))| *route);
        let parts = entries.into_iter().map(|((receiver, (before, after)), (_, times))| {
            let first = times.iter().min().map(|at| request.time.short(*at));
            let last = times.iter().max().map(|at| request.time.short(*at));
            let time = match first.zip(last) {
                Some((first, last)) if first.text() != last.text() => html!(" between {} and {}", first, last),
                Some((_, last)) => html!(" at {}", last),
                None => Html::default(),
            };
            html!("<b><bdi>{}</bdi></b> {}{}{}", Shown(receiver), before, time, after)
        });
        html!("If nothing else changes, {}.", listing(parts))
    }

    /// Adds `work` to the computation done so far, and returns whether the total is still within [`WORK_MAX`].
    fn spend(&self, work: usize) -> bool {
        self.work.set(self.work.get().saturating_add(work));
        self.work.get() <= WORK_MAX
    }

    /// Returns the earliest notification of `alerts` at or after `from`, among all integrations of `group`.
    fn first_notification(&self, group: &Group, alerts: &[&ShownAlert], from: Time) -> Option<Notification> {
        let snapshot = self.cx.snapshot;
        let route = &group.info.route;
        let wanted: HashSet<_> = alerts.iter().map(|alert| alert.entry.fingerprint()).collect();
        let others = (group.members.iter().filter_map(|at| snapshot.alerts.get(*at)))
            .filter(|alert| {
                alert.inhibited_by.is_none()
                    && !alert.entry.needs_post()
                    && !wanted.contains(&alert.entry.fingerprint())
            })
            .take(OTHERS_MAX);
        let all = alerts.iter().map(|alert| (*alert, true)).chain(others.map(|alert| (alert, false)));

        // For "from now", start at the next flush, which may lie slightly in the past in a cached snapshot.
        let from = if from > self.cx.request.time.now { from } else { group.info.next_flush };
        let notifications = self.dispatcher.log_entries(&group.info).into_iter().filter_map(|log| {
            let entry = log.entry.as_deref();
            let dedup = dedup::Dedup::new(entry, None, snapshot.now);
            let is_open = entry.is_some_and(dedup::says_firing);
            let state_of =
                |alert: &Entry| AlertSnapshot::of(&alert.lock(), AlertHash::of(alert.labels()), snapshot.now);
            let is_due = |alert: &&Arc<Entry>| {
                log.send_resolved
                    && match dedup.dedup_status(&state_of(alert)).0 {
                        DedupStatus::End => true,
                        DedupStatus::UnknownEnd => is_open,
                        _ => false,
                    }
            };

            let passes_silences = |alert: &Entry| {
                self.cx.end_passes_silences(alert.labels())
                    && entry.is_some_and(|entry| entry.has_as_firing(AlertHash::of(alert.labels())))
            };
            let resolved = group.info.entries.iter().take(OTHERS_MAX).filter(is_due).map(|alert| Member {
                is_wanted: false,
                is_resolved: true,
                passes_silences_from: passes_silences(alert).then(|| state_of(alert).passes_silences_from()),
                due_despite_silences_from: passes_silences(alert).then(|| state_of(alert).silenced_end_due_at()),
                silences: self.silences(alert.labels(), false, |silence| silence.acknowledgement().is_none()),
                notified: None,
                unconfirmed_until: None,
            });
            let members = all.clone().map(|(alert, is_wanted)| Member {
                is_wanted,
                is_resolved: false,
                passes_silences_from: None,
                due_despite_silences_from: None,
                silences: self.silences(alert.labels(), is_wanted, |_| true),
                notified: alert.notified_at(entry, snapshot.now),
                unconfirmed_until: alert.unconfirmed_until,
            });

            let repeat_at = entry.map(|entry| dedup::repeat_at(entry, route.group_interval, route.repeat_interval));
            let flushes = Flushes {
                next: group.info.next_flush,
                group_interval: delta(route.group_interval),
                repeat_interval: delta(route.repeat_interval),
                repeat_at: repeat_at.unwrap_or(from),
                unmuted_from: &|at| if self.spend(1) { self.unmuted_from(route, at) } else { None },
            };
            flushes.first_notification(members.chain(resolved).collect(), from)
        });
        notifications.min()
    }

    fn silences(&self, labels: &Labels, has_draft: bool, applies: fn(&Silence) -> bool) -> Vec<Window> {
        let mut all = if has_draft { self.draft.clone() } else { Vec::new() };
        if !self.spend(LOOKUP_WORK) {
            return all;
        }

        let mut known = self.windows.borrow_mut();
        let mut matching = self.matching.borrow_mut();
        let look_up = || {
            // The index does not narrow down expressions such as `.*db.*`, so an alert may meet thousands.
            self.spend(MATCH_WORK * self.cx.silence_candidates(labels));
            self.cx.matching_silences(labels)
        };
        for silence in matching.entry(labels.fingerprint()).or_insert_with(look_up) {
            self.spend(LOOKUP_WORK);
            if applies(silence) {
                all.extend_from_slice(known.entry(silence.id.clone()).or_insert_with(|| self.windows_of(silence)));
            }
        }
        all
    }

    fn windows_of(&self, silence: &Silence) -> Vec<Window> {
        let now = self.cx.request.time.now;
        let starts_at = silence.starts_at;
        if self.ended.contains(&silence.id) || silence.state(now) == State::Expired {
            return vec![Window { starts_at, ends_at: silence.ends_at.min(now) }];
        }

        series(Window { starts_at, ends_at: latest_end(silence) }, silence.schedule().map(|(schedule, _)| schedule))
    }

    fn unmuted_from(&self, route: &Route, at: Time) -> Option<Time> {
        let is_muted = |at| is_muted(self.cx.config, route, at);
        if !is_muted(at) {
            return Some(at);
        }

        let key = BuildHasherDefault::<DefaultHasher>::new()
            .hash_one((&route.mute_time_intervals, &route.active_time_intervals));
        let mut mutes = self.mutes.borrow_mut();
        let known = mutes.range((key, Time::MIN_UTC)..=(key, at)).next_back();
        if let Some((_, end)) = known.filter(|(_, end)| end.is_none_or(|end| at < end)) {
            return *end;
        }

        // Time intervals begin and end on whole minutes.
        let minute = Time::from_timestamp(at.timestamp() / 60 * 60, 0)?;
        let minutes = successors(Some(minute), |at| at.checked_add_signed(TimeDelta::minutes(1)));
        let end = minutes.take(DAYS_MAX * 24 * 60).take_while(|_| self.spend(1)).find(|at| !is_muted(*at));
        mutes.insert((key, minute), end);
        end
    }
}

/// Returns the words before and after the time in a sentence such as "pager is notified at 14:00". `next` is the
/// predicted notification, or `None` if none is expected.
fn wording(cx: &Context<'_>, next: Option<Notification>, receiver_fails: bool) -> (&'static str, &'static str) {
    let Some(next) = next else {
        return (
            cx.or_shadow("is not notified", "would not be notified"),
            " while its route is muted or silences last",
        );
    };
    let after = if next.follows_mute { " when its route is no longer muted" } else { "" };
    match next.is_repeat {
        _ if receiver_fails => ("is due for a notification", " but currently fails"),
        true => (cx.or_shadow("(already notified) gets a repeat", "would get a repeat"), after),
        false => (cx.or_shadow("is notified", "would be notified"), after),
    }
}

fn series(first: Window, schedule: Option<Schedule>) -> Vec<Window> {
    let mut windows: Vec<_> =
        successors(Some(first), |last| schedule?.window_after(last.ends_at)).take(DAYS_MAX).collect();
    // Later windows were not computed, so treat the last one as endless rather than promise a notification.
    if let [_, .., last] = &mut *windows {
        last.ends_at = Time::MAX_UTC;
    }
    windows
}

/// Returns when `silence` ends if its alerts keep firing. An acknowledgement is then extended, up to [`ACK_MAX`] after
/// its start.
pub fn latest_end(silence: &Silence) -> Time {
    let extended = silence.acknowledgement().and_then(|_| silence.starts_at.checked_add_signed(ACK_MAX));
    extended.map_or(silence.ends_at, |extended| extended.max(silence.ends_at))
}

/// Whether the time intervals of `route` mute it at `at`.
pub fn is_muted(config: &Config, route: &Route, at: Time) -> bool {
    let holds = |name: &String| config.time_intervals.get(name.as_str()).is_some_and(|interval| interval.contains(at));
    let active = &route.active_time_intervals;
    route.mute_time_intervals.iter().any(holds) || !(active.is_empty() || active.iter().any(holds))
}
