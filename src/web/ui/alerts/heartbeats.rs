//! Heartbeats, which are alerts that fire when all is well. The wall screen names them, and does not count them as
//! firing.

use std::collections::BTreeSet;

use crate::{
    alert::{Labels, has_heartbeat_name},
    base::clock::Time,
    pipeline::on_call::Expectations,
    state::silence::State,
    web::ui::{
        context::Context,
        list::{grouping::Member, list_query::ListQuery},
        shared::filter::Filter,
    },
};

/// If `query` asks for the wall screen, removes the active heartbeats (alerts that always fire) from `members`, and
/// returns their alert names. Other views keep their heartbeats.
pub fn take<'s>(query: &ListQuery, members: &mut Vec<Member<'s>>) -> BTreeSet<&'s str> {
    if !query.is_wall {
        return BTreeSet::new();
    }

    let names = members.iter().filter(|member| member.is_heartbeat()).map(|member| member.alert.name()).collect();
    members.retain(|member| !member.is_heartbeat());
    names
}

/// Returns the end and the labels of each heartbeat that has expired and is not silenced, the oldest first.
///
/// A dead Prometheus concerns every team's screen. So `filter` excludes a heartbeat only by a label that identifies its
/// sender, such as `cluster`. Garbage collection keeps an expired heartbeat for `--data.retention`
/// (`app::maintenance`), or until the node restarts.
pub fn ran_out(cx: &Context<'_>, filter: &Filter) -> Vec<(Time, Labels)> {
    let expected = Expectations::of(&cx.config.route);
    let held = cx.held();
    let now = cx.snapshot.now;

    let is_heartbeat = |labels: &Labels| match expected.alarm_labels(labels) {
        // Once `ExpectedAlertMissing` is raised, that alert reports the missing heartbeat.
        Some(alarm) => cx.stored_alert(alarm.fingerprint()).is_none(),
        None => labels.get("alertname").is_some_and(has_heartbeat_name),
    };
    let is_wanted = |labels: &Labels| {
        filter.matchers().all(|matcher| {
            let name = matcher.name();
            ["alertname", "severity"].contains(&name) || labels.get(name).is_none() || matcher.matches(labels)
        })
    };

    let mut ended = Vec::new();
    for entry in cx.stored_alerts() {
        let labels = entry.labels();
        if !is_heartbeat(labels) || !is_wanted(labels) {
            continue;
        }

        let alert = entry.alert();
        let is_in_doubt = held.iter().any(|other| other.fingerprint() == entry.fingerprint());
        let is_silenced = cx.matching_silences(labels).iter().any(|silence| silence.state(now) == State::Active);
        if alert.has_expired(now) && !is_in_doubt && !is_silenced {
            ended.extend(alert.ends_at.map(|end| (end, labels.clone())));
        }
    }

    ended.sort();
    ended
}
