//! The scopes that the editor offers for silencing a group of the list: only its alerts, alerts like them, or
//! everything with its labels.

use std::collections::BTreeSet;

use super::{
    lines::{Lines, alternatives},
    selection::{Coverage, LOCATION_LABELS, SELECTED_MAX, Scope, exact_lines, limit_to_rights, matched, on_any, value},
};
use crate::web::ui::{
    context::Context,
    html::{Html, count, html, push_html, shown_text},
    list::{
        grouping::{self, ListGroup, Member},
        list_query::ListQuery,
        rows::group_name,
        title::LabelChooser,
    },
    snapshot::ShownAlert,
};

/// If a label has more distinct values than this among a group's alerts, the silence editor's wider choices add no
/// matcher for it. `alertname` always gets a matcher.
const VALUES_MAX: usize = 32;

pub struct GroupScopes<'s> {
    /// The alerts to silence: those that the list of alerts showed in this group. If the user has the right to silence
    /// only some of them, only those are included.
    pub alerts: Vec<&'s ShownAlert>,
    /// In a group with more than [`SELECTED_MAX`] alerts, none is chosen by default.
    pub scopes: Vec<Scope>,
    pub lead: Html,
}

impl<'s> GroupScopes<'s> {
    /// Builds the choices of how widely to silence the group of alerts that the URL names. The URL has the list's
    /// query, `from=g-ID`, and optionally the ids of the shown alerts in `only`. Returns `None` if there is no such
    /// group.
    pub fn of(cx: &Context<'s>) -> Option<Self> {
        let request = cx.request;
        let from = request.query.text("from")?;
        let id = u64::from_str_radix(from.strip_prefix("g-")?, 16).ok()?;
        let only = request.query.text("only");

        let query = ListQuery::read(request, cx.mode);
        let group = shown_group(cx, &query, id, only)?;
        let alerts: Vec<_> = group.members.iter().map(|member| member.alert).collect();

        let (mut similar, mut whole) = wider_lines(&query, &group, &alerts);
        limit_to_rights(cx, &mut similar);
        limit_to_rights(cx, &mut whole);
        let similar_count = matched(cx, similar.chosen());
        let dropped = on_any(&similar, &alerts).map(|dropped| format!(", {}", shown_text(&dropped)));
        let similar_text = format!("Also later ones like them{}", dropped.unwrap_or_default());

        let mut choices = Vec::new();
        if alerts.len() <= SELECTED_MAX {
            choices.push(("alerts", "Only these alerts", alerts.len(), exact_lines(cx.snapshot, &alerts)));
        }
        let is_wider = whole.chosen().next().is_some() && whole != similar;
        choices.push(("similar", &similar_text, similar_count, Some(similar)));
        if is_wider {
            choices.push(("group", "Everything with the group’s labels", matched(cx, whole.chosen()), Some(whole)));
        }

        let chosen = choices.iter().position(|(id, ..)| request.query.text("scope") == Some(id));
        // A wider scope is never the default.
        let chosen = chosen.or((alerts.len() <= SELECTED_MAX).then_some(0));

        let editor = query.fragment(request, "silences/new").with("from", from).with("back", &request.back_field());
        let editor = only.iter().fold(editor, |to, ids| to.with("only", ids));
        let scopes = choices.into_iter().enumerate().map(|(index, (id, text, n, lines))| Scope {
            text: format!("{text} ({})", count(n, "alert", "alerts")),
            href: editor.clone().with("scope", id).build(),
            is_chosen: Some(index) == chosen,
            coverage: Coverage::of(cx, lines, &alerts),
            warning: warning(n.saturating_sub(alerts.len())),
        });
        let scopes = scopes.collect();

        let mut lead = html!("From the group <b>{}</b>.", group_name(&group, &LabelChooser::default()));
        if chosen.is_none() {
            push_html!(
                lead,
                " It has more than {} alerts, too many to silence one by one. Choose a wider silence, or go back \
                 and filter the list.",
                SELECTED_MAX
            );
        }
        Some(GroupScopes { alerts, scopes, lead })
    }
}

/// The warning of a scope that silences `others` alerts beyond the group's. Empty for none.
fn warning(others: usize) -> String {
    if others == 0 {
        return String::new();
    }
    format!("This choice also silences {} that the group did not show.", count(others, "alert", "alerts"))
}

/// Returns the group `id` of the list of alerts, reduced to the alerts to be silenced. `only`, if given, lists the ids
/// of the alerts to keep. Alerts that the user may not silence are dropped too, unless that would drop them all.
fn shown_group<'s>(cx: &Context<'s>, query: &ListQuery, id: u64, only: Option<&str>) -> Option<ListGroup<'s>> {
    let groups = grouping::groups(query, cx.snapshot, &grouping::matching(&query.filter, cx.snapshot));
    let mut group = groups.into_iter().find(|group| group.id.0 == id)?;

    group.members.retain(|member| only.is_none_or(|ids| ids.contains(&member.id().to_string())));
    if group.members.is_empty() {
        return None;
    }
    group.sort();

    let is_own = |member: &Member<'_>| cx.request.user.rights.cover(member.alert.labels());
    if group.members.iter().any(is_own) {
        group.members.retain(is_own);
    }
    Some(group)
}

/// Returns two sets of matchers for the silence editor: one for alerts similar to `alerts`, and one for everything with
/// the labels of `group`. Both keep the matchers of the list's filter.
fn wider_lines(query: &ListQuery, group: &ListGroup<'_>, alerts: &[&ShownAlert]) -> (Lines, Lines) {
    let mut whole = Lines(group.labels.iter().map(|(name, value)| alternatives(true, name, &[value])).collect());
    let filter = query.filter.matchers().filter(|matcher| group.labels.get(matcher.name()).is_none());
    whole.0.extend(Lines::of_matchers(&filter.cloned().collect::<Vec<_>>()).0);

    let mut similar = whole.clone();
    // The first member has all labels that the members have in common.
    let names = alerts.iter().take(1).flat_map(|first| first.labels().names());
    for name in names.chain(["alertname", "severity"]).collect::<BTreeSet<_>>() {
        let values = Vec::from_iter(alerts.iter().map(|alert| value(alert, name)).collect::<BTreeSet<_>>());
        let gets_line = values.len() <= VALUES_MAX || name == "alertname";
        if gets_line && !whole.0.contains(&alternatives(true, name, &values)) {
            similar.0.push(alternatives(values.len() == 1 || !LOCATION_LABELS.contains(&name), name, &values));
            whole.0.push(alternatives(false, name, &values));
        }
    }

    similar.0.sort_by_key(|line| !line.on);
    (similar, whole)
}
