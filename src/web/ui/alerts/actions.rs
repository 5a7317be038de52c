//! The buttons of a row or a group: acknowledge and silence, or hand back, extend and end the silence.

use std::collections::BTreeMap;

use askama::Template;

use super::{
    grouping::{ListGroup, Member},
    rows::RowWriter,
};
use crate::{
    alert::matcher::MatchOp,
    state::silence::Silence,
    web::ui::{
        html::{Html, matcher_text, number},
        request::{Address, escaped},
    },
};

/// Silences that one button ends. With more, the URL would be too long.
const SILENCES_MAX: usize = 20;

struct Action {
    text: &'static str,
    url: String,
    /// It acts at once. Otherwise it is a link to a form.
    is_post: bool,
    /// How many alerts the silences that it ends cover, if more than one.
    covers: Option<String>,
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
    if let [only] = *group.members {
        return of_alert(writer, only);
    }
    let (request, query) = (writer.request, writer.query);
    let mut matchers: Vec<String> =
        group.labels.iter().map(|(name, value)| matcher_text(MatchOp::Equal, name, value)).collect();
    let from_filter: Vec<String> =
        query.filter.matchers().map(ToString::to_string).filter(|text| !matchers.contains(text)).collect();
    matchers.extend(from_filter);
    // Acknowledging has no preview, so it must not reach alerts outside the group.
    let acknowledge = group
        .is_exact
        .then(|| matchers.iter().fold(request.to("silences/acknowledge"), |to, text| to.with("filter", text)));
    let silence = query.fragment(request, "silences/new").with("from", &format!("g-{}", group.id));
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
        let acknowledge =
            acknowledge.map(|to| Action { text: "Acknowledge", url: to.done(), is_post: true, covers: None });
        acknowledge
            .into_iter()
            .chain([Action { text: "Silence", url: silence.done(), is_post: false, covers: None }])
            .collect()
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
    let total = |silence: &Silence| snapshot.silenced_counts.get(&silence.id).copied().unwrap_or_default();
    let covers_others = silences.values().any(|(silence, count)| total(silence) != *count);
    let own = members.iter().filter(|member| member.alert.is_acknowledged == is_acknowledged).count();
    let covered = silences.values().map(|(silence, _)| total(silence)).fold(own, usize::max);
    // Several silences may overlap, so their counts give only a lower bound.
    let or_more = if covers_others && silences.len() > 1 { "+" } else { "" };
    let covers = (covered > 1).then(|| format!("{}{or_more} alerts", number(covered)));
    if is_acknowledged {
        return vec![Action { text: "Hand back", url: expire, is_post: true, covers }];
    }
    let only = silences.values().next().filter(|(silence, _)| silences.len() == 1 && silence.matchers().is_some());
    let extend = only.map(|(silence, _)| Action {
        text: "Extend 2 h",
        url: request.to(&format!("silences/{}/extend", escaped(silence.id.as_str()))).done(),
        is_post: true,
        covers: None,
    });
    let end = Action {
        text: if silences.len() == 1 { "End silence" } else { "End silences" },
        url: expire,
        // If other alerts would become active too, the confirmation page says so first.
        is_post: !covers_others,
        covers,
    };
    extend.into_iter().chain([end]).collect()
}
