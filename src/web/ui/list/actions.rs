//! The buttons of a row or a group: acknowledge and silence, or hand back, extend and end the silence.

use std::collections::BTreeMap;

use askama::Template;

use super::{
    grouping::{ListGroup, Member, ROWS_MAX},
    writer::RowWriter,
};
use crate::{
    alert::Fingerprint,
    state::silence::Silence,
    web::ui::{
        address::{Address, escaped},
        html::{Html, number},
        request::PageRequest,
        shared::acknowledgements::{AT_ONCE_MAX, is_taken},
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

/// `None` if the user may silence nothing of it.
pub fn of_alert(writer: &RowWriter<'_>, member: Member<'_>) -> Option<Html> {
    render(writer, &[member], None, writer.request.to("silences/new").with("from", &member.id().to_string()))
}

/// `None` if the user may silence nothing of it. With `has_rows`, the forms leave out alerts that join later.
pub fn of_group(writer: &RowWriter<'_>, group: &ListGroup<'_>, has_rows: bool) -> Option<Html> {
    if let [only] = *group.members {
        return of_alert(writer, only);
    }

    let only = (has_rows && group.members.len() <= ROWS_MAX)
        .then(|| Vec::from_iter(group.members.iter().map(|member| member.id().to_string())).join("."));
    let to = |path| {
        let to = writer.query.fragment(writer.request, path).with("from", &format!("g-{}", group.id));
        only.iter().fold(to, |to, ids| to.with("only", ids))
    };
    render(writer, &group.members, Some(to("silences/acknowledge")), to("silences/new"))
}

/// `question` is the page that lists the alerts, for when they are too many for one click.
fn render(writer: &RowWriter<'_>, members: &[Member<'_>], question: Option<Address>, silence: Address) -> Option<Html> {
    let is_own = |member: &&Member<'_>| writer.request.user.rights.cover(member.alert.labels());
    if !members.iter().any(|member| is_own(&member)) {
        return None;
    }
    if members.iter().all(|member| !member.alert.silenced_by.is_empty()) {
        return Some(Html::render(&Actions { actions: for_silenced(writer, members) }));
    }

    let active = members.iter().filter(|member| member.is_active()).filter(is_own);
    let ids: Vec<_> = active.take(AT_ONCE_MAX + 1).map(Member::id).collect();

    let mut actions = Vec::new();
    if writer.snapshot.may_acknowledge && !ids.is_empty() {
        actions.push(acknowledge(writer.request, &ids, question));
    }
    actions.push(Action { text: "Silence", url: silence.done(), is_post: false, covers: None });
    Some(Html::render(&Actions { actions }))
}

fn acknowledge(request: &PageRequest, ids: &[Fingerprint], question: Option<Address>) -> Action {
    let text = "Acknowledge";
    if let Some(question) = question
        && ids.len() > AT_ONCE_MAX
    {
        return Action { text, url: question.done(), is_post: false, covers: None };
    }

    let to = ids.iter().fold(request.to("silences/acknowledge"), |to, id| to.with("from", &id.to_string()));
    Action { text, url: to.done(), is_post: true, covers: None }
}

fn for_silenced(writer: &RowWriter<'_>, members: &[Member<'_>]) -> Vec<Action> {
    let request = writer.request;
    let snapshot = writer.snapshot;
    let is_acknowledged = members.iter().any(|member| member.alert.is_acknowledged);

    // Each silence, and how many of the members it matches.
    let mut silences: BTreeMap<&str, (&Silence, usize)> = BTreeMap::new();
    for silence in members.iter().flat_map(|member| snapshot.silences_of(member.alert)) {
        if !is_acknowledged || silence.acknowledgement().is_some() {
            silences.entry(silence.id.as_str()).or_insert((silence, 0)).1 += 1;
        }
    }

    let is_foreign = silences.values().any(|(silence, _)| request.user.may_change(silence).is_err());
    if silences.is_empty() || silences.len() > SILENCES_MAX || is_foreign {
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
        let hand_back = Action { text: "Hand back", url: expire, is_post: true, covers };
        return [hand_back].into_iter().chain(take_over(writer, members)).collect();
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

/// `None` if nobody else is on any of the members, or they are too many for one click.
fn take_over(writer: &RowWriter<'_>, members: &[Member<'_>]) -> Option<Action> {
    let taken = || members.iter().filter(|member| is_taken(writer.request, writer.snapshot, member.alert));
    if members.len() > AT_ONCE_MAX || taken().next().is_none() {
        return None;
    }

    let to = writer.request.to("silences/acknowledge").with("take", "1");
    let url = taken().fold(to, |to, member| to.with("from", &member.id().to_string())).done();
    Some(Action { text: "Take over", url, is_post: true, covers: None })
}
