//! What an edit costs, found by rehearsing one life (a generated timeline of alerts) under the old file and under the
//! new one.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::ControlFlow,
    sync::Arc,
};

use carillon::{
    alert::{Labels, matcher::ParseMode},
    app::rehearsal::{Event, Firing, Script, rehearse, unmuted},
    base::clock::Time,
    config::{Loaded, Receiver, Route},
};
use chrono::{DurationRound as _, TimeDelta};

use super::maker::{HEARTBEAT, PAGERS};

const DELAY_MAX: TimeDelta = TimeDelta::minutes(10);

/// When each receiver first hears of each alert.
fn notified(loaded: &Loaded, life: &Script) -> BTreeMap<(Labels, String), Time> {
    let mut first = BTreeMap::new();
    let played = rehearse(loaded, ParseMode::default(), life, |event| {
        if let Event::Sent(sent) = event {
            let sent = sent.notification;
            for alert in sent.alerts.iter().filter(|alert| !alert.resolved_at(sent.now)) {
                first.entry((alert.labels.clone(), sent.receiver.to_string())).or_insert(sent.now);
            }
        }
        ControlFlow::Continue(())
    });
    played.map(|()| first).unwrap()
}

fn routes_of<'r>(route: &'r Route, alert: &Labels) -> Vec<&'r Route> {
    let matching: Vec<_> = route.routes.iter().filter(|child| child.matchers.matches(alert)).collect();
    if matching.is_empty() {
        return vec![route];
    }

    let count = matching.iter().position(|child| !child.continue_).map_or(matching.len(), |last| last + 1);
    matching[..count].iter().flat_map(|child| routes_of(child, alert)).collect()
}

/// Each route gets a copy of its receiver that is named by the route's id, so that a notification tells its route.
fn by_route(loaded: &Loaded) -> Loaded {
    fn renamed(route: &Route) -> Arc<Route> {
        let routes = route.routes.iter().map(|child| renamed(child)).collect();
        Arc::new(Route { receiver: route.id.clone(), routes, ..route.clone() })
    }

    let copy = |route: &Route| {
        let receiver = loaded.config.receiver(&route.receiver).unwrap();
        Arc::new(Receiver { name: route.id.clone(), ..(**receiver).clone() })
    };

    let mut changed = loaded.clone();
    let config = Arc::make_mut(&mut changed.config);
    config.receivers = loaded.config.route.all_routes().into_iter().map(copy).collect();
    config.route = renamed(&loaded.config.route);
    changed
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Harm {
    None,
    /// An alert waited for the next flush of its group under the old file too, and happened to meet an earlier one.
    OtherFlush,
    LostOrLate,
}

/// The worst that happens to an alert, measured against each old route that has notified of it.
pub fn harm(old: &Loaded, new: &Loaded, life: &Script) -> (Harm, String) {
    let notified_now = notified(new, life);
    let routes = old.config.route.all_routes();

    let of_alert = |((alert, id), before): ((Labels, String), Time)| {
        let route = routes.iter().find(|route| *route.id == *id).unwrap();
        let after = notified_now.get(&(alert.clone(), route.receiver.to_string()));

        let start = life.firings.iter().find(|firing| firing.labels == alert).unwrap().from;
        let opened_its_group = (before - start).num_seconds() == route.group_wait.as_secs().cast_signed();
        let latest_flush = before.duration_trunc(TimeDelta::hours(1)).unwrap() + route.group_interval;

        let harm = match after {
            Some(at) if *at <= before + DELAY_MAX => Harm::None,
            Some(at) if !opened_its_group && *at <= latest_flush => Harm::OtherFlush,
            _ => Harm::LostOrLate,
        };
        (harm, format!("{alert:?} from {start} to {}: {before}, then {after:?}", route.receiver))
    };
    notified(&by_route(old), life).into_iter().map(of_alert).max().unwrap_or((Harm::None, String::new()))
}

/// Inhibition is judged apart, by [`lost_page`].
fn uninhibited(loaded: &Loaded) -> Loaded {
    let mut loaded = loaded.clone();
    Arc::make_mut(&mut loaded.config).inhibit_rules.clear();
    loaded
}

fn ungrouped(route: &Route) -> Arc<Route> {
    let routes = route.routes.iter().map(|child| ungrouped(child)).collect();
    Arc::new(Route { group_by: Vec::new(), group_by_all: true, routes, ..route.clone() })
}

/// Each alert is notified as if no other fired.
fn apart(loaded: &Loaded) -> Loaded {
    let mut loaded = uninhibited(loaded);
    Arc::make_mut(&mut loaded.config).route = ungrouped(&loaded.config.route);
    loaded
}

/// When each of [`PAGERS`] first hears of the alert.
fn pages(notified: &BTreeMap<(Labels, String), Time>, alert: &Labels) -> [Option<Time>; 2] {
    PAGERS.map(|pager| notified.get(&(alert.clone(), pager.to_owned())).copied())
}

fn first(pages: [Option<Time>; 2]) -> Option<Time> {
    pages.into_iter().flatten().min()
}

/// An alert for which the recipe must fail. Each fires by itself and within one hour, so no luck decides its times.
pub fn harm_to_a_lone_alert(files: [&Loaded; 2], life: &Script) -> Option<String> {
    let mut life = life.clone();
    for firing in &mut life.firings {
        firing.until = Some(firing.from + TimeDelta::minutes(30));
    }
    let [before, after] = files.map(|file| notified(&apart(file), &life));
    let [ever_before, ever_after] = files.map(|file| notified(&unmuted(&apart(file)), &life));

    for Firing { labels, from, .. } in &life.firings {
        let [reached, reaches] = [&before, &ever_after].map(|all| all.keys().any(|(alert, _)| alert == labels));
        if reached && !reaches {
            return Some(format!("{labels:?} from {from} reaches nobody"));
        }

        let [old, new] = [&before, &after].map(|all| pages(all, labels));
        let Some(quickest) = first(old) else { continue };
        let is_late = first(new).is_none_or(|at| at > quickest + DELAY_MAX);

        let [ever_old, ever_new] = [&ever_before, &ever_after].map(|all| pages(all, labels));
        let is_gone = |pager: usize| old[pager] == Some(quickest) && ever_new[pager].is_none();
        let is_escalation = |pager: usize| [old, ever_old, new].iter().all(|pages| pages[pager] > Some(quickest));
        let is_left_to_escalation = (0..2).any(|pager| is_gone(pager) && is_escalation(1 - pager));

        if is_late || is_left_to_escalation {
            return Some(format!("{labels:?} from {from} paged at {old:?}, then at {new:?}"));
        }
    }
    None
}

/// The same among other alerts. The flush that an alert meets is luck, so the old file's longest timer is allowed.
pub fn harm_in_a_group(files: [&Loaded; 2], life: &Script) -> Option<String> {
    let [before, after] = files.map(|file| notified(&uninhibited(file), life));

    life.firings.iter().find_map(|Firing { labels, from, .. }| {
        let old = first(pages(&before, labels))?;
        let new = first(pages(&after, labels));

        let routes = routes_of(&files[0].config.route, labels);
        let paging = routes.iter().filter(|route| PAGERS.contains(&&*route.receiver));
        let longest = paging.map(|route| route.group_wait.max(route.group_interval)).max().unwrap();
        let latest = old.duration_trunc(TimeDelta::hours(1)).unwrap() + longest + DELAY_MAX;

        new.is_none_or(|at| at > latest)
            .then(|| format!("{labels:?} from {from} paged at {old}, in a group at {new:?}"))
    })
}

/// Each alert, with each integration of a pager that hears of it.
fn paged(loaded: &Loaded, life: &Script) -> BTreeSet<(Labels, String, usize)> {
    let mut all = BTreeSet::new();
    let played = rehearse(loaded, ParseMode::default(), life, |event| {
        if let Event::Sent(sent) = event
            && PAGERS.contains(&&*sent.notification.receiver)
        {
            let message = &sent.notification;
            for alert in message.alerts.iter().filter(|alert| !alert.resolved_at(message.now)) {
                all.insert((alert.labels.clone(), message.receiver.to_string(), sent.integration.index));
            }
        }
        ControlFlow::Continue(())
    });
    played.map(|()| all).unwrap()
}

/// A page that the new rules and receivers cost, under the old routes. The alerts of an hour start and end together,
/// between two flushes, so each is inhibited for all its life or not at all.
pub fn lost_page([old, new]: [&Loaded; 2], life: &Script) -> Option<String> {
    let mut life = life.clone();
    for firing in &mut life.firings {
        firing.until = Some(firing.from + TimeDelta::minutes(20) + TimeDelta::seconds(45));
    }
    life.firings.push(Firing {
        labels: [("alertname", HEARTBEAT)].into_iter().collect(),
        annotations: Labels::default(),
        from: life.start,
        until: None,
    });

    let [before, after] = [old, new].map(|file| {
        let mut mixed = old.clone();
        let config = Arc::make_mut(&mut mixed.config);
        config.route = ungrouped(&old.config.route);
        config.inhibit_rules.clone_from(&file.config.inhibit_rules);
        config.receivers.clone_from(&file.config.receivers);
        paged(&mixed, &life)
    });

    let (alert, receiver, index) = before.difference(&after).next()?;
    Some(format!("{alert:?} no longer reaches integration {index} of {receiver}"))
}
