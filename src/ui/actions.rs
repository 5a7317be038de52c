//! The buttons of a row or a group: acknowledge and silence, or hand back, extend and end the silence.

use std::collections::BTreeMap;

use askama::Template;

use super::{
    grouping::{ListGroup, Member},
    html::{Html, matcher_text},
    list_query::View,
    request::{Address, escaped},
    rows::RowWriter,
};
use crate::{alert::matcher::MatchOp, silence::Silence};

/// Silences that one button ends. With more, the URL would be too long.
const SILENCES_MAX: usize = 20;

struct Action {
    text: &'static str,
    url: String,
    /// It acts at once. Otherwise it is a link to a form.
    is_post: bool,
}

#[derive(Template)]
#[template(path = "actions.html")]
struct Actions {
    actions: Vec<Action>,
}

/// `None` for read-only users.
pub fn of_alert(writer: &RowWriter<'_>, member: Member<'_>) -> Option<Html> {
    let to = |path: &str| writer.request.to(path).with("from", &member.id().to_string());
    render(writer, &[member], Some(to("silences/acknowledge")), to("silences/new"))
}

/// `None` for read-only users.
pub fn of_group(writer: &RowWriter<'_>, group: &ListGroup<'_>) -> Option<Html> {
    let (request, query, first) = (writer.request, writer.query, group.members.first()?);
    let mut matchers: Vec<String> =
        group.labels.iter().map(|(name, value)| matcher_text(MatchOp::Equal, name, value)).collect();
    let from_filter: Vec<String> =
        query.filter.matchers().map(ToString::to_string).filter(|text| !matchers.contains(text)).collect();
    let is_routed = query.view != View::Custom && (from_filter.is_empty() || matchers.is_empty());
    matchers.extend(from_filter);
    let by_matchers = |path: &str| matchers.iter().fold(request.to(path), |to, text| to.with("filter", text));
    // Acknowledging has no preview, so it must not reach alerts outside the group.
    let acknowledge = if group.members.len() == 1 {
        Some(request.to("silences/acknowledge").with("from", &first.id().to_string()))
    } else {
        group.is_exact.then(|| by_matchers("silences/acknowledge"))
    };
    let silence = if is_routed {
        request.to("silences/new").with("from", &format!("g-{}", first.group.id))
    } else {
        by_matchers("silences/new")
    };
    render(writer, &group.members, acknowledge, silence)
}

fn render(
    writer: &RowWriter<'_>,
    members: &[Member<'_>],
    acknowledge: Option<Address>,
    silence: Address,
) -> Option<Html> {
    if !writer.request.may_write() {
        return None;
    }
    let actions = if members.iter().all(|member| !member.alert.silenced_by.is_empty()) {
        for_silenced(writer, members)
    } else {
        let acknowledge = acknowledge.filter(|_| members.iter().any(Member::is_active));
        let acknowledge = acknowledge.map(|to| Action { text: "Acknowledge", url: to.done(), is_post: true });
        acknowledge.into_iter().chain([Action { text: "Silence", url: silence.done(), is_post: false }]).collect()
    };
    Some(Html(Actions { actions }.to_string()))
}

fn for_silenced(writer: &RowWriter<'_>, members: &[Member<'_>]) -> Vec<Action> {
    let (request, snapshot) = (writer.request, writer.snapshot);
    let is_acknowledged = members.iter().any(|member| member.alert.is_acknowledged);
    // Each silence, and how many of the members it matches.
    let mut silences: BTreeMap<&str, (&Silence, usize)> = BTreeMap::new();
    for silence in members.iter().flat_map(|member| snapshot.silences_of(member.alert)) {
        if !is_acknowledged || silence.acknowledgement().is_some() {
            silences.entry(silence.id.as_str()).or_insert((silence, 0)).1 += 1;
        }
    }
    if silences.is_empty() || silences.len() > SILENCES_MAX {
        return Vec::new();
    }
    let expire = silences.keys().fold(request.to("silences/expire"), |to, id| to.with("id", id)).done();
    if is_acknowledged {
        return vec![Action { text: "Hand back", url: expire, is_post: true }];
    }
    let only = silences.values().next().filter(|(silence, _)| silences.len() == 1 && silence.matchers().is_some());
    let extend = only.map(|(silence, _)| Action {
        text: "Extend 2 h",
        url: request.to(&format!("silences/{}/extend", escaped(silence.id.as_str()))).done(),
        is_post: true,
    });
    let end = Action {
        text: if silences.len() == 1 { "End silence" } else { "End silences" },
        url: expire,
        // If other alerts would become active too, the confirmation page says so first.
        is_post: silences.values().all(|(silence, count)| snapshot.silenced_counts.get(&silence.id) == Some(count)),
    };
    extend.into_iter().chain([end]).collect()
}
