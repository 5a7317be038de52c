//! The buttons of a row or a group: Acknowledge and Silence, or for silenced alerts Hand back (which ends an
//! acknowledgement), Take over, Extend and End silence.

use std::collections::BTreeMap;

use askama::Template;

use super::{
    grouping::{ListGroup, Member, ROWS_MAX},
    writer::RowWriter,
};
use crate::{
    state::silence::Silence,
    web::ui::{
        address::{UrlBuilder, escaped},
        html::{Html, number},
        shared::{
            acknowledgements::{AT_ONCE_MAX, is_of_colleague, is_taken},
            former,
        },
    },
};

/// The maximum number of silences that one button ends. With more, the URL would be too long.
const SILENCES_MAX: usize = 20;

/// Where in the list the buttons are shown.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Placement {
    Row,
    /// The buttons are in a group's header line, and every alert of the group has a row on the page. The rows may be
    /// collapsed or scrolled out of view.
    AboveRows,
    /// In the header line of a group in which at least one alert has no row on the page.
    Head,
}

struct Action {
    text: &'static str,
    url: String,
    /// The ids of the alerts that one click acts on, joined by dots. Empty for a link to a confirmation page.
    rows: String,
    /// A text such as `3 alerts`, if the silences that the button ends cover more than one alert.
    covers: Option<String>,
}

impl Action {
    fn link(text: &'static str, to: UrlBuilder) -> Self {
        Action { text, url: to.build(), rows: String::new(), covers: None }
    }

    /// Returns a button that posts to `to`, and so changes the silences of the alerts `members` without a confirmation
    /// page.
    fn on_silences(text: &'static str, to: UrlBuilder, members: &[Member<'_>]) -> Self {
        let rows = ids(members);
        Action { text, url: to.with("rows", &rows).build(), rows, covers: None }
    }
}

#[derive(Template)]
#[template(path = "actions.html")]
struct Actions {
    actions: Vec<Action>,
    is_of_group: bool,
}

/// Renders the buttons of one alert's row. Returns `None` if the user may not silence the alert.
pub fn of_alert(writer: &RowWriter<'_>, member: Member<'_>) -> Option<Html> {
    render(writer, &[member], Placement::Row, |path| naming(writer.request.to(path), &[member]))
}

/// Renders the buttons in a group's header line, or `None` if the user may silence none of its alerts.
///
/// The buttons act on just the group's current alerts if there is only one, or if all have a row on the page
/// (`has_rows`, and at most [`ROWS_MAX`] alerts). Otherwise some buttons, such as *Silence*, also act on alerts that
/// join the group before the click.
pub fn of_group(writer: &RowWriter<'_>, group: &ListGroup<'_>, has_rows: bool) -> Option<Html> {
    let members = group.members.as_slice();
    let placement = if has_rows && members.len() <= ROWS_MAX { Placement::AboveRows } else { Placement::Head };

    render(writer, members, placement, |path| {
        if members.len() == 1 {
            return naming(writer.request.to(path), members);
        }

        let to = writer.query.fragment(writer.request, path).with("from", &format!("g-{}", group.id));
        if placement == Placement::AboveRows { to.with("only", &ids(members)) } else { to }
    })
}

fn ids(members: &[Member<'_>]) -> String {
    Vec::from_iter(members.iter().map(|member| member.id().to_string())).join(".")
}

fn naming(to: UrlBuilder, members: &[Member<'_>]) -> UrlBuilder {
    members.iter().fold(to, |to, member| to.with("from", &member.id().to_string()))
}

/// Renders the buttons that acknowledge or silence the alerts `members`, or change their silences. Given the path of a
/// form page, `form` returns the URL that opens it for these alerts.
fn render(
    writer: &RowWriter<'_>,
    members: &[Member<'_>],
    placement: Placement,
    form: impl Fn(&str) -> UrlBuilder,
) -> Option<Html> {
    let is_own = |member: &Member<'_>| writer.request.user.rights.cover(member.alert.labels());
    if !members.iter().any(is_own) {
        return None;
    }

    let is_of_group = placement != Placement::Row;
    if members.iter().all(|member| !member.alert.silenced_by.is_empty()) {
        return Some(Html::render(&Actions { actions: for_silenced(writer, members, placement), is_of_group }));
    }

    let active: Vec<_> =
        members.iter().copied().filter(Member::is_active).filter(is_own).take(AT_ONCE_MAX + 1).collect();
    let mut actions = Vec::new();
    if writer.snapshot.may_acknowledge && !active.is_empty() {
        actions.push(acknowledge(writer, &active, placement, &form));
    }
    actions.push(Action::link("Silence", form("silences/new")));
    Some(Html::render(&Actions { actions, is_of_group }))
}

fn acknowledge(
    writer: &RowWriter<'_>,
    active: &[Member<'_>],
    placement: Placement,
    form: impl Fn(&str) -> UrlBuilder,
) -> Action {
    if active.len() > AT_ONCE_MAX {
        return Action::link("Acknowledge", form("silences/acknowledge"));
    }

    let confirmation_link = Action::link("Acknowledge", naming(writer.request.to("silences/acknowledge"), active));
    if placement == Placement::Head { confirmation_link } else { Action { rows: ids(active), ..confirmation_link } }
}

/// Returns the silences that the buttons beside the alerts `members` would change, each with how many of `members` it
/// silences. These are the user's own acknowledgements if there are any. Failing that they are other people's
/// acknowledgements, and failing that ordinary silences.
fn changed_silences<'s>(writer: &RowWriter<'s>, members: &[Member<'s>]) -> Vec<(&'s Silence, usize)> {
    let snapshot = writer.snapshot;
    let mut silences: BTreeMap<&str, (&Silence, usize)> = BTreeMap::new();
    for silence in members.iter().flat_map(|member| snapshot.silences_of(member.alert)) {
        silences.entry(silence.id.as_str()).or_insert((silence, 0)).1 += 1;
    }

    let order = |silence: &Silence| (silence.acknowledgement().is_none(), is_of_colleague(writer.request, silence));
    let first = silences.values().map(|(silence, _)| order(silence)).min();
    silences.into_values().filter(|(silence, _)| Some(order(silence)) == first).collect()
}

fn for_silenced<'s>(writer: &RowWriter<'s>, members: &[Member<'s>], placement: Placement) -> Vec<Action> {
    let request = writer.request;
    let silences = changed_silences(writer, members);
    let Some(&(first, _)) = silences.first() else { return Vec::new() };

    let is_forbidden = silences.iter().any(|(silence, _)| request.user.may_change(silence).is_err());
    if silences.len() > SILENCES_MAX || is_forbidden {
        return Vec::new();
    }

    let total = |silence: &Silence| writer.snapshot.silenced_counts.get(&silence.id).copied().unwrap_or_default();
    let covers_others = silences.iter().any(|(silence, count)| total(silence) != *count);
    let asks = covers_others || placement == Placement::Head || is_of_colleague(request, first);

    let is_covered =
        |member: &&Member<'_>| silences.iter().any(|(silence, _)| member.alert.silenced_by.contains(&silence.id));
    let own = members.iter().filter(is_covered).count();
    let covered = silences.iter().map(|(silence, _)| total(silence)).fold(own, usize::max);
    // Several silences may overlap, so their counts give only a lower bound.
    let or_more = if covers_others && silences.len() > 1 { "+" } else { "" };

    let end = |text| {
        let to =
            silences.iter().fold(request.to("silences/expire"), |to, (silence, _)| to.with("id", silence.id.as_str()));
        let action = if asks {
            Action::link(text, to)
        } else {
            let to = silences.iter().fold(to, |to, (silence, _)| to.with("was", &former::times(silence)));
            Action::on_silences(text, to, members)
        };
        Action { covers: (covered > 1).then(|| format!("{}{or_more} alerts", number(covered))), ..action }
    };

    if first.acknowledgement().is_some() {
        return [end("Hand back")].into_iter().chain(take_over(writer, members)).collect();
    }
    if silences.len() > 1 {
        return vec![end("End silences")];
    }
    extend(writer, first, members, asks).into_iter().chain([end("End silence")]).collect()
}

/// Returns the button *Extend 2 h* for `silence`. With `asks` it opens the editor, and otherwise it extends the silence
/// at once. Returns `None` if the silence cannot be edited.
fn extend(writer: &RowWriter<'_>, silence: &Silence, members: &[Member<'_>], asks: bool) -> Option<Action> {
    silence.matchers()?;

    let to = |verb: &str| writer.request.to(&format!("silences/{}/{verb}", escaped(silence.id.as_str())));
    Some(if asks {
        Action::link("Extend 2 h", to("edit").with("extend", "2h"))
    } else {
        Action::on_silences("Extend 2 h", to("extend").with("was", &former::times(silence)), members)
    })
}

/// Returns the link *Take over*, with which the user acknowledges alerts that a colleague has acknowledged. Returns
/// `None` if `members` has no such alert, or has too many alerts for the URL.
fn take_over(writer: &RowWriter<'_>, members: &[Member<'_>]) -> Option<Action> {
    if members.len() > AT_ONCE_MAX {
        return None;
    }

    let mut taken = members.to_vec();
    taken.retain(|member| is_taken(writer.request, writer.snapshot, member.alert));
    (!taken.is_empty()).then(|| Action::link("Take over", naming(writer.request.to("silences/acknowledge"), &taken)))
}
