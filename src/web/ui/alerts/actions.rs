//! The buttons of a row or a group: acknowledge and silence, or hand back, extend and end the silence.

use std::collections::BTreeMap;

use askama::Template;

use super::{
    grouping::{ListGroup, Member, ROWS_MAX},
    rows::RowWriter,
};
use crate::{
    state::silence::Silence,
    web::ui::{
        html::{Html, number},
        request::{Address, escaped},
        silences::acknowledge::{AT_ONCE_MAX, is_taken},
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
    members.iter().find(is_own)?;
    let actions = if members.iter().all(|member| !member.alert.silenced_by.is_empty()) {
        for_silenced(writer, members)
    } else {
        let active = members.iter().filter(|member| member.is_active()).filter(is_own);
        let ids: Vec<_> = active.take(AT_ONCE_MAX + 1).map(Member::id).collect();
        let question = question.filter(|_| ids.len() > AT_ONCE_MAX);
        let is_post = question.is_none();
        let named =
            || ids.iter().fold(writer.request.to("silences/acknowledge"), |to, id| to.with("from", &id.to_string()));
        let acknowledge =
            Action { text: "Acknowledge", url: question.unwrap_or_else(named).done(), is_post, covers: None };
        let silence = Action { text: "Silence", url: silence.done(), is_post: false, covers: None };
        (writer.snapshot.may_acknowledge && !ids.is_empty())
            .then_some(acknowledge)
            .into_iter()
            .chain([silence])
            .collect()
    };
    Some(Html(Actions { actions }.to_string()))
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
        let taken = || members.iter().filter(|member| is_taken(request, snapshot, member.alert));
        let take = (members.len() <= AT_ONCE_MAX && taken().next().is_some()).then(|| {
            let to = request.to("silences/acknowledge").with("take", "1");
            let url = taken().fold(to, |to, member| to.with("from", &member.id().to_string())).done();
            Action { text: "Take over", url, is_post: true, covers: None }
        });
        return [Action { text: "Hand back", url: expire, is_post: true, covers }].into_iter().chain(take).collect();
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
