//! The editor's choices for a group of the list: only its alerts, alerts like them, or everything with its labels.

use std::collections::BTreeSet;

use super::{
    lines::{Lines, alternatives},
    selection::{REPLICA_LABELS, SELECTED_MAX, Scope, limit_to_rights, matched, value},
};
use crate::web::ui::{
    alerts::{
        grouping::{self, ListGroup, Member},
        list_query::ListQuery,
        title,
    },
    context::Context,
    html::{Html, count},
    snapshot::ShownAlert,
};

/// A label with more values gets no line, unless it is `alertname`.
const VALUES_MAX: usize = 32;

pub struct GroupScopes<'s> {
    /// The members that the list showed, as far as the user may silence them.
    pub alerts: Vec<&'s ShownAlert>,
    /// The lines of the chosen scope; `None` if it is exactly `alerts`. Blank while the user has to choose.
    pub lines: Option<Lines>,
    pub scopes: Vec<Scope>,
    pub lead: Html,
}

impl<'s> GroupScopes<'s> {
    /// The URL has the list's query, `from=g-ID`, and perhaps the ids of the rows in `only`. `None` if there is no such
    /// group.
    pub fn of(cx: &Context<'s>) -> Option<Self> {
        let Context { request, snapshot, .. } = *cx;
        let from = request.query.text("from")?;
        let id = u64::from_str_radix(from.strip_prefix("g-")?, 16).ok()?;
        let query = ListQuery::read(request, cx.mode);
        let groups = grouping::groups(&query, snapshot, &grouping::matching(&query.filter, snapshot));
        let mut group = groups.into_iter().find(|group| group.id.0 == id)?;
        let only = request.query.text("only");
        group.members.retain(|member| only.is_none_or(|ids| ids.contains(&member.id().to_string())));
        group.members.first()?;
        group.sort();
        let is_own = |member: &Member<'_>| request.user.rights.cover(member.alert.labels());
        if group.members.iter().any(is_own) {
            group.members.retain(is_own);
        }
        let alerts: Vec<_> = group.members.iter().map(|member| member.alert).collect();

        let (mut similar, mut whole) = wider_lines(&query, &group, &alerts);
        limit_to_rights(cx, &mut similar);
        limit_to_rights(cx, &mut whole);
        let similar_count = matched(cx, similar.chosen());
        let mut choices = Vec::new();
        if alerts.len() <= SELECTED_MAX {
            choices.push(("alerts", "Only these alerts", alerts.len(), None));
        }
        let is_wider = whole.chosen().next().is_some() && whole != similar;
        choices.push(("similar", "Also later ones like them", similar_count, Some(similar)));
        if is_wider {
            choices.push(("group", "Everything with the group’s labels", matched(cx, whole.chosen()), Some(whole)));
        }
        let chosen = choices.iter().position(|(id, ..)| request.query.text("scope") == Some(id));
        // A wider scope is never the default.
        let chosen = chosen.or((alerts.len() <= SELECTED_MAX).then_some(0));

        let editor = query.fragment(request, "silences/new").with("from", from).with("back", &request.back_field());
        let editor = only.iter().fold(editor, |to, ids| to.with("only", ids));
        let scopes = choices.iter().enumerate().map(|(index, (id, text, n, _))| Scope {
            text: format!("{text} ({})", count(*n, "alert", "alerts")),
            href: editor.clone().with("scope", id).done(),
            ticks: None,
            is_chosen: Some(index) == chosen,
        });
        let scopes = scopes.collect();
        let mut lead = format!("From the group <b>{}</b>.", title::group_name(&group));
        let Some((.., n, lines)) = chosen.and_then(|index| choices.into_iter().nth(index)) else {
            lead += &format!(
                " It has more than {SELECTED_MAX} alerts, too many to silence one by one. \
                 Choose a wider silence, or go back and filter the list."
            );
            return Some(GroupScopes { alerts, lines: Some(Lines::blank()), scopes, lead: Html(lead) });
        };
        if n > alerts.len() {
            let others = count(n - alerts.len(), "alert", "alerts");
            lead += &format!(" <b class=\"crit\">This choice also silences {others} that the group did not show.</b>");
        }
        Some(GroupScopes { alerts, lines, scopes, lead: Html(lead) })
    }
}

/// The lines for similar alerts, and for the whole group. Both keep the matchers of the list's filter.
fn wider_lines(query: &ListQuery, group: &ListGroup<'_>, alerts: &[&ShownAlert]) -> (Lines, Lines) {
    let mut whole = Lines(group.labels.iter().map(|(name, value)| alternatives(true, name, &[value])).collect());
    let filter = query.filter.matchers().filter(|matcher| group.labels.get(matcher.name()).is_none());
    whole.0.extend(Lines::of_matchers(&filter.cloned().collect::<Vec<_>>()).0);
    let mut similar = whole.clone();
    // The first member has all labels that the members have in common.
    let names = alerts.iter().take(1).flat_map(|first| first.labels().names());
    for name in names.chain(["alertname", "severity"]).collect::<BTreeSet<_>>() {
        let values = Vec::from_iter(alerts.iter().map(|alert| value(alert, name)).collect::<BTreeSet<_>>());
        if (values.len() <= VALUES_MAX || name == "alertname") && !whole.0.contains(&alternatives(true, name, &values))
        {
            similar.0.push(alternatives(values.len() == 1 || !REPLICA_LABELS.contains(&name), name, &values));
            whole.0.push(alternatives(false, name, &values));
        }
    }
    similar.0.sort_by_key(|line| !line.on);
    (similar, whole)
}
