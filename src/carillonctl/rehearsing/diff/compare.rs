//! Finds what changes for each alert: receivers, integrations, inhibition, hours, the time of its first notification, and
//! whether a reload would notify of it again.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    ops::ControlFlow,
    sync::Arc,
    time::Duration,
};

use chrono::TimeDelta;
use serde::Serialize;

use super::hours::{Gap, Hours};
use crate::{
    alert::{Labels, label_set, matcher::ParseMode},
    app::rehearsal::{self, Event, Firing, RehearsalError, Script},
    base::clock::{Time, delta},
    carillonctl::{
        configuration::routes::targets,
        rehearsing::{length, name_of, offset},
    },
    config::{Config, Loaded, Route},
    integrations::Reason,
};

/// Longer waits and intervals are not rehearsed to their end.
const WAIT_MAX: TimeDelta = TimeDelta::hours(25);

/// In an effect, what follows this is an example.
pub const WHILE: &str = ", as while ";

/// One receiver of an alert, with grouping and intervals.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Destination {
    pub receiver: String,
    /// The labels that the alert is grouped by.
    pub group_by: String,
    pub times: String,
    /// Names of mute intervals, a semicolon, and names of active ones.
    pub mutes: String,
}

/// An alert that is notified differently.
#[derive(Debug, Serialize)]
pub struct Changed {
    pub labels: Labels,
    pub old: Vec<Destination>,
    pub new: Vec<Destination>,
    /// It goes to other receivers, or a notification is lost or very late.
    pub elsewhere: bool,
    pub effects: BTreeSet<String>,
}

pub struct Comparison<'c> {
    pub old: &'c Loaded,
    pub new: &'c Loaded,
    pub mode: ParseMode,
    pub now: Time,
    pub delay_max: Duration,
}

/// By alert.
#[derive(Default)]
struct Effects<'a>(BTreeMap<&'a Labels, (bool, BTreeSet<String>)>);

impl<'a> Effects<'a> {
    fn add(&mut self, alert: &'a Labels, is_harmful: bool, text: String) {
        let (harmful, texts) = self.0.entry(alert).or_default();
        *harmful |= is_harmful;
        texts.insert(text);
    }
}

/// Alert, receiver and integration.
type Delivery = (Labels, Arc<str>, String);

impl Comparison<'_> {
    /// The alerts of a scene fire together, for inhibition. Its first number says how many of them are looked at.
    ///
    /// # Errors
    /// The server would refuse one of the configurations.
    pub fn changes(
        &self,
        alerts: &BTreeSet<Labels>,
        scenes: &[(usize, Vec<&Labels>)],
    ) -> Result<Vec<Changed>, RehearsalError> {
        let (old, new) = (&*self.old.config, &*self.new.config);
        let mut effects = Effects::default();
        let moved: Vec<&Labels> =
            alerts.iter().filter(|alert| deliveries(old, alert) != deliveries(new, alert)).collect();
        self.rehearse(&moved, &mut effects)?;
        self.hours(alerts, &mut effects);
        scenes.iter().for_each(|(shown, firing)| self.inhibition(*shown, firing, &mut effects));
        let changed = |labels: &Labels| {
            let (old, new) = (destinations(old, labels), destinations(new, labels));
            let (is_harmful, effects) = effects.0.get(labels).cloned().unwrap_or_default();
            let elsewhere = is_harmful || receivers(&old) != receivers(&new);
            (old != new || !effects.is_empty()).then(|| Changed {
                labels: labels.clone(),
                old,
                new,
                elsewhere,
                effects,
            })
        };
        Ok(alerts.iter().filter_map(changed).collect())
    }

    /// Fires the alerts under each file, and with a reload from the old one to the new one.
    fn rehearse<'a>(&self, alerts: &[&'a Labels], effects: &mut Effects<'a>) -> Result<(), RehearsalError> {
        let (old, new) = (rehearsal::unmuted(self.old), rehearsal::unmuted(self.new));
        let longest = |loaded: &Loaded, of: fn(&Route) -> Duration| {
            let routes = alerts.iter().flat_map(|alert| targets(&loaded.config.route, alert));
            routes.map(|route| delta(of(route))).max().unwrap_or_default().min(WAIT_MAX) + TimeDelta::seconds(1)
        };
        let (start, wait) = (self.now, longest(&new, |route| route.group_wait));
        let reload = start + longest(&old, |route| route.group_wait);
        let firing = |labels: &&Labels| Firing {
            labels: (*labels).clone(),
            annotations: Labels::default(),
            from: start,
            until: None,
        };
        let fresh =
            Script { start, end: start + wait, firings: alerts.iter().map(firing).collect(), ..Script::default() };
        let end = reload + wait.max(longest(&new, |route| route.group_interval));
        let reloaded = Script { end, reload: Some((reload, new.clone())), ..fresh.clone() };
        let (mut before, after) = (self.notified(&old, &reloaded)?, self.notified(&new, &fresh)?);
        before.retain(|_, times| times.first().is_some_and(|first| *first < reload));
        let keys: BTreeSet<&Delivery> = before.keys().chain(after.keys()).collect();
        let known: HashMap<&Labels, &'a Labels> = alerts.iter().map(|alert| (*alert, *alert)).collect();
        for key @ (alert, receiver, integration) in keys {
            let Some(&alert) = known.get(alert) else { continue };
            let first = |all: &HashMap<Delivery, Vec<Time>>| Some(offset(start, *all.get(key)?.first()?));
            match (first(&before), first(&after)) {
                (Some(_), None) => effects.add(alert, true, format!("no longer sent to {receiver} {integration}")),
                (None, _) => effects.add(alert, false, format!("now sent to {receiver} {integration}")),
                (Some(old), Some(new)) if old != new => {
                    let text = format!("{receiver} is notified after {}, not {}", length(new), length(old));
                    effects.add(alert, new > old + self.delay_max, text);
                }
                _ => {}
            }
            if before.get(key).is_some_and(|times| times.iter().any(|at| *at >= reload)) {
                effects.add(alert, false, format!("the reload notifies {receiver} again"));
            }
        }
        Ok(())
    }

    /// When each alert is sent, but for repeats.
    fn notified(&self, loaded: &Loaded, script: &Script) -> Result<HashMap<Delivery, Vec<Time>>, RehearsalError> {
        let mut times: HashMap<Delivery, Vec<Time>> = HashMap::new();
        rehearsal::rehearse(loaded, self.mode, script, |event| {
            if let Event::Sent(sent) = event
                && sent.notification.reason != Reason::RepeatIntervalElapsed
            {
                for alert in &sent.notification.alerts {
                    let key =
                        (alert.labels.clone(), Arc::clone(&sent.notification.receiver), name_of(&sent.integration));
                    times.entry(key).or_default().push(sent.notification.now);
                }
            }
            ControlFlow::Continue(())
        })?;
        Ok(times)
    }

    fn hours<'a>(&self, alerts: &'a BTreeSet<Labels>, effects: &mut Effects<'a>) {
        let configs = [&*self.old.config, &*self.new.config];
        let [mut old, mut new] = configs.map(|config| Hours::new(config, self.now));
        let mut known: HashMap<[Vec<&str>; 2], Vec<(bool, String)>> = HashMap::new();
        for alert in alerts {
            let routes = configs.map(|config| notifying(config, alert));
            let ids = routes.each_ref().map(|routes| routes.iter().map(|route| &*route.id).collect());
            let found = known.entry(ids).or_insert_with(|| {
                let mut found = Vec::new();
                for receiver in routes[0].iter().map(|route| &route.receiver) {
                    let to = |routes: &[&'_ Route]| routes.iter().any(|route| route.receiver == *receiver);
                    if !to(&routes[1]) {
                        continue;
                    }
                    let [before, after] = routes.clone().map(|mut routes| {
                        routes.retain(|route| route.receiver == *receiver);
                        routes
                    });
                    let (before, after) = (old.open(&before), new.open(&after));
                    let (before, after) = (before.as_deref(), after.as_deref());
                    found.extend(
                        old.gap(before, after).map(|gap| (true, format!("{receiver} is muted {}", when(&gap)))),
                    );
                    found.extend(
                        old.gap(after, before)
                            .map(|gap| (false, format!("{receiver} is no longer muted {}", when(&gap)))),
                    );
                }
                found
            });
            found.iter().for_each(|(is_harmful, text)| effects.add(alert, *is_harmful, text.clone()));
        }
    }

    fn inhibition<'a>(&self, shown: usize, firing: &[&'a Labels], effects: &mut Effects<'a>) {
        let [old, new] =
            [self.old, self.new].map(|loaded| rehearsal::inhibitor(&loaded.config, firing.iter().copied(), self.now));
        for &alert in firing.iter().take(shown) {
            let (before, after) = (old.inhibited_by(alert, self.now), new.inhibited_by(alert, self.now));
            match (before, after) {
                (None, Some((source, rule))) => {
                    let source = new.source(source).map(|entry| label_set(entry.labels())).unwrap_or_default();
                    let was_notified = !notifying(&self.old.config, alert).is_empty();
                    effects.add(
                        alert,
                        was_notified,
                        format!("inhibited by inhibit_rules[{rule}]{WHILE}{source} fires"),
                    );
                }
                (Some((_, rule)), None) => {
                    effects.add(alert, false, format!("no longer inhibited by the old inhibit_rules[{rule}]"))
                }
                _ => {}
            }
        }
    }
}

fn when(gap: &Gap) -> String {
    match gap.minutes_in_week {
        _ if gap.is_total => "all the time".to_owned(),
        0 => format!("at times from {}", gap.first.format("%Y-%m-%d %H:%M UTC")),
        minutes if minutes % 60 == 0 => format!("for another {}h of the coming week", minutes / 60),
        minutes => format!("for another {minutes}m of the coming week"),
    }
}

/// The alert's routes whose receivers have an integration.
fn notifying<'c>(config: &'c Config, alert: &Labels) -> Vec<&'c Route> {
    let mut routes = targets(&config.route, alert);
    routes.retain(|route| config.receiver(&route.receiver).is_some_and(|receiver| !receiver.integrations.is_empty()));
    routes
}

/// All that decides about an alert's first notifications, apart from muting.
fn deliveries<'c>(config: &'c Config, alert: &Labels) -> BTreeSet<(&'c str, Destination, Vec<String>)> {
    let of_route = |route: &'c Route| {
        let integrations = config.receiver(&route.receiver).into_iter().flat_map(|receiver| &receiver.integrations);
        (&*route.key, destination(route), integrations.map(name_of).collect())
    };
    targets(&config.route, alert).into_iter().map(of_route).collect()
}

/// Sorted, since the order of routes does not change what is sent.
fn destinations(config: &Config, labels: &Labels) -> Vec<Destination> {
    let mut destinations: Vec<Destination> = targets(&config.route, labels).into_iter().map(destination).collect();
    destinations.sort();
    destinations
}

fn destination(route: &Route) -> Destination {
    let mut group_by = route.group_by.clone();
    group_by.sort();
    Destination {
        receiver: route.receiver.to_string(),
        group_by: if route.group_by_all { "...".to_owned() } else { group_by.join(",") },
        times: [route.group_wait, route.group_interval, route.repeat_interval].map(length).join("/"),
        mutes: [&route.mute_time_intervals, &route.active_time_intervals].map(|names| names.join(",")).join(";"),
    }
}

pub fn receivers(destinations: &[Destination]) -> BTreeSet<&str> {
    destinations.iter().map(|destination| destination.receiver.as_str()).collect()
}
