//! Notes for a list of alerts that is empty or has an invalid filter. Each suggests what to do.

use askama::Template;

use super::{doubt, heartbeats, overview::scope};
use crate::{
    alert::{
        Labels,
        matcher::{MatchOp, MatcherError},
    },
    base::{clock::Time, spelling::distance},
    web::{
        api::ClusterStatus,
        ui::{
            html::{self, Html, Icon, LabelLink, Piece, Shown, count, html, matcher, matcher_text, number},
            layout::Layout,
            list::{
                grouping::Member,
                list_query::{ListQuery, View},
                writer::RowWriter,
            },
            severities::SeverityCounts,
            shared::{
                filter::{Item, unfinished_pattern, with_words_quoted},
                naming::name_with,
                waits::settles_by,
            },
            snapshot::{AlertState, ShownAlert},
            times::LocalTime,
        },
    },
};

/// The maximum number of label values that are compared to correct a typo.
const VALUES_MAX: usize = 2_000;
/// The maximum number of heartbeats that are named in the warning that heartbeats have expired. A heartbeat is an alert
/// that should always fire.
const HEARTBEATS_MAX: usize = 3;

#[derive(Template)]
#[template(path = "first_alert.html")]
struct FirstAlertHelp<'a> {
    url: &'a str,
    scheme: &'a str,
    target: &'a str,
    prefix: &'a str,
}

#[derive(Template)]
#[template(path = "mistake.html")]
struct Mistake<'a> {
    text: &'a str,
    why: String,
}

#[derive(Template)]
#[template(path = "catching_up.html")]
struct CatchingUp<'a> {
    name: &'a str,
    deadline: Html,
}

#[derive(Template)]
#[template(path = "no_match.html")]
struct NoMatch<'a> {
    items: Vec<Unmatched>,
    receiver: Option<&'a str>,
    /// The alert states that the filter selects, in words, and the URL of the same list without that restriction.
    states: Option<(String, String)>,
    ends_with_question: bool,
    total: String,
    unfiltered: String,
}

/// One term of a filter that matches no alert, with ways to change it.
struct Unmatched {
    shown: Html,
    /// The URL of the list of alerts with this term removed from the filter, and the number of alerts in that list.
    without: Option<(String, String)>,
    /// A correction for a probable typo in the filter term: a link that filters by a similar label value, and the
    /// number of alerts with that value.
    meant: Option<(Html, String)>,
}

/// Returns a note for each label that the user has chosen to group by but that none of `alerts` has, up to three.
pub fn unknown_labels(query: &ListQuery, alerts: &[Member<'_>]) -> Vec<Html> {
    if query.view != View::Custom || alerts.is_empty() {
        return Vec::new();
    }

    let unknown = query.group_by.iter().filter(|name| alerts.iter().all(|m| m.alert.labels().get(name).is_none()));
    let icon = Icon("info", "f");
    let note = |name: &String| {
        html!("<div class=\"note\">{}<div>No alert has the label <code>{}</code>.</div></div>", icon, Shown(name))
    };
    unknown.take(3).map(note).collect()
}

/// Returns a note for each invalid term of the filter. The other terms still apply.
pub fn mistakes(query: &ListQuery) -> Vec<Html> {
    let note = |(text, error): (&str, &MatcherError)| {
        let why = unfinished_pattern(error).unwrap_or_else(|| error.to_string());
        Html::render(&Mistake { text, why })
    };
    query.filter.bad().map(note).collect()
}

/// Returns a warning if this node's gossip has not settled yet. The node sends no notifications until it has exchanged
/// state with its peers, or the time for that is over.
pub fn catching_up(cluster: &ClusterStatus, time: &LocalTime, started_at: Time) -> Option<Html> {
    if cluster.settled {
        return None;
    }

    let name = cluster.name.as_ref()?;
    Some(Html::render(&CatchingUp { name, deadline: settles_by(cluster, time, started_at) }))
}

/// Returns the headline for a wall screen or an unfiltered list in which every alert is silenced, inhibited or muted.
pub fn all_suppressed(writer: &RowWriter<'_>, layout: &Layout, members: &[Member<'_>]) -> Html {
    let time = &writer.request.time;
    let serious = members.iter().map(|member| &member.alert.severity).collect::<SeverityCounts>().serious();
    let serious = (!serious.is_empty()).then(|| format!(" ({serious})"));

    let end = |member: &Member<'_>| writer.snapshot.silences_of(member.alert).map(|silence| silence.ends_at).max();
    let mut ends = members.iter().map(end);
    let state = match ends.next().flatten().filter(|first| ends.all(|other| other == Some(*first))) {
        Some(end) => html!("silenced until {}", time.short(end)),
        None => html!("suppressed for now"),
    };

    let alerts = count(members.len(), "alert fires", "alerts fire");
    let title = html!("{}{}, {}. Nothing else{}.", alerts, serious, state, scope(&writer.cx, layout, writer.query));
    verdict(" q", Icon("silenced", "suppressed"), title, &freshness_note(writer, layout, writer.snapshot.last_update))
}

/// Returns the headline "Nothing is firing". It is for an empty list, or for a wall screen whose only alerts are
/// heartbeats, which always fire.
pub fn all_clear(writer: &RowWriter<'_>, layout: &Layout, last_received_at: Option<Time>) -> Html {
    let except = if writer.snapshot.alerts.is_empty() { "" } else { ", except heartbeats" };
    let title = format!("Nothing is firing{}{except}.", scope(&writer.cx, layout, writer.query));
    let body = freshness_note(writer, layout, last_received_at);

    if doubt::reason(&writer.cx, layout).is_some() {
        return verdict(" w", Icon("half", "warn"), title, &body);
    }
    verdict("", Icon("ok", "good"), title, &body)
}

/// Whether the list is unfiltered and all is well: nothing fires except heartbeats, which are meant to fire always.
pub fn is_quiet(query: &ListQuery, members: &[Member<'_>]) -> bool {
    query.filter.is_empty() && members.iter().all(|member| !member.is_firing() || member.is_heartbeat())
}

/// The headline of a wall screen whose filter leaves no alert. It is not green, because the filter may have a typo.
pub fn filtered_wall(writer: &RowWriter<'_>, layout: &Layout, last_received_at: Option<Time>) -> Html {
    let title = "No alert matches this filter.".to_owned();
    let none_yet = last_received_at.is_none().then(|| html!("<p>No alert has reached this node yet.</p>"));
    let is_doubtful = none_yet.is_some() || doubt::reason(&writer.cx, layout).is_some();

    let items = (0..writer.query.filter.items.len()).filter_map(|index| unmatched(writer, index).meant);
    let meant = html::join(items.map(|(label, n)| html!("<p>Did you mean {} ({})?</p>", label, n)), "");
    let body = html!("{}{}{}", none_yet, freshness_note(writer, layout, last_received_at), meant);

    if is_doubtful {
        return verdict(" w", Icon("half", "warn"), title, &body);
    }
    verdict(" q", Icon("info", "suppressed"), title, &body)
}

/// Returns a warning if a heartbeat, an alert that should always fire, has expired. The warning is shown only on a wall
/// screen, or on an unfiltered list in which nothing but heartbeats fires.
pub fn heartbeats_ran_out(writer: &RowWriter<'_>, layout: &Layout, members: &[Member<'_>]) -> Option<Html> {
    let RowWriter { query, request, .. } = *writer;
    if !query.is_wall && !is_quiet(query, members) {
        return None;
    }

    let ended = heartbeats::ran_out(&writer.cx, &query.filter);
    let title = match &*ended {
        [] => return None,
        [(_, labels)] => format!("{} has run out.", name_with(labels, &[])),
        _ => format!("{} heartbeats have run out.", number(ended.len())),
    };

    let line = |(end, labels): &(Time, Labels)| {
        let sender: Vec<_> = labels.iter().filter(|(name, _)| !["alertname", "severity"].contains(name)).collect();
        let name = name_with(labels, &sender);
        html!(
            "<p><bdi>{}</bdi> ended {} ago, at {}.</p>",
            Shown(&name),
            request.time.ago(*end),
            request.time.short(*end)
        )
    };
    let lines = html::join(ended.iter().take(HEARTBEATS_MAX).map(line), "");
    let doubt = doubt_line(writer, layout);

    let body = html!("{}{}", lines, doubt);
    Some(verdict(" w", Icon("wait", "warn"), html!("{} Alerts may be missing.", Shown(&title)), &body))
}

/// Returns a hint to quote a value with spaces, if a bare word follows an unquoted value, as in `team=db disk`. The
/// hint is shown when the filter matches no alert, and depends only on the filter's text.
pub fn quoting_hint(writer: &RowWriter<'_>) -> Option<Html> {
    let RowWriter { query, request, .. } = *writer;
    if query.filter.words().is_empty() {
        return None;
    }

    let terms = with_words_quoted(request.query.all("filter"), writer.cx.mode);
    let is_new = |term: &&String| query.filter.items.iter().all(|(typed, _)| typed != *term);
    let quoted: Vec<&str> =
        terms.iter().filter(is_new).filter(|term| term.ends_with('"')).map(String::as_str).collect();
    if quoted.is_empty() {
        return None;
    }

    let href = query.with_terms(request, &terms);
    let body = html!(
        "<p>A space ends a value, and what follows is searched as a word. With quotes it is one value: \
         <a href=\"{}\"><code>{}</code></a></p>",
        href.as_str(),
        Shown(&quoted.join(" "))
    );
    Some(verdict(" w", Icon("warn", "warn"), "This filter may need quotes.", &body))
}

fn doubt_line(writer: &RowWriter<'_>, layout: &Layout) -> Option<Html> {
    doubt::reason(&writer.cx, layout).map(|why| html!("<p>This node may lack alerts: {}.</p>", Shown(&why)))
}

/// Returns the lines that say how far an empty list can be trusted: whether this node may lack alerts, and when it last
/// received one.
fn freshness_note(writer: &RowWriter<'_>, layout: &Layout, last_received_at: Option<Time>) -> Html {
    let time = &writer.request.time;
    let doubt = doubt_line(writer, layout);
    let received = last_received_at
        .map(|at| html!("<p>Alerts were received last {} ago, at {}.</p>", time.ago(at), time.clock(at)));
    html!("{}{}", doubt, received)
}

fn verdict(class: &str, icon: Icon, title: impl Piece, body: &Html) -> Html {
    html!("<div class=\"verdict{}\">{}<h2 class=\"big\">{}</h2><div>{}</div></div>", class, icon, title, body)
}

/// Returns the note that is shown instead of an empty list. `url` is this server's URL, for the setup instructions.
pub fn nothing(last_received_at: Option<Time>, writer: &RowWriter<'_>, layout: &Layout, url: &str) -> Html {
    if !writer.query.filter.is_empty() {
        return nothing_matches(writer);
    }

    if last_received_at.is_some() {
        return all_clear(writer, layout, last_received_at);
    }

    let (scheme, rest) = url.split_once("://").unwrap_or(("http", url));
    let (target, prefix) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
    let help = FirstAlertHelp { url, scheme, target, prefix };
    verdict(" w", Icon("wait", "warn"), "No alert has reached this node yet.", &Html::render(&help))
}

fn nothing_matches(writer: &RowWriter<'_>) -> Html {
    let RowWriter { query, snapshot, request, .. } = *writer;
    let filter = &query.filter;
    let items: Vec<_> = (0..filter.items.len()).map(|index| unmatched(writer, index)).collect();
    let receiver = filter.receiver.as_ref().map(|(text, _)| text.as_str());

    let all_states = [AlertState::Active, AlertState::Silenced, AlertState::Inhibited, AlertState::Muted];
    let words: Vec<&str> = filter.states.iter().map(|state| state.word()).collect();
    let states = (!words.is_empty()).then(|| (words.join(" or "), query.in_states(request, &all_states)));

    let ends_with_items = receiver.is_none() && states.is_none();
    Html::render(&NoMatch {
        ends_with_question: ends_with_items && items.last().is_some_and(|last| last.meant.is_some()),
        items,
        receiver,
        states,
        total: count(snapshot.alerts.len(), "alert", "alerts"),
        unfiltered: request.to("alerts").build(),
    })
}

fn unmatched(writer: &RowWriter<'_>, index: usize) -> Unmatched {
    let filter = &writer.query.filter;
    let shown = match &filter.items[index] {
        (_, Item::Matcher(item)) => matcher(item),
        (text, Item::Words(_) | Item::Bad(_)) => html!("<span class=\"m\">{}</span>", Shown(text)),
    };

    if filter.items.len() > 8 {
        return Unmatched { shown, without: None, meant: None };
    }

    let others: Vec<&ShownAlert> =
        writer.snapshot.alerts.iter().filter(|alert| filter.matches_without(alert, Some(index))).collect();
    if others.is_empty() {
        return Unmatched { shown, without: None, meant: None };
    }

    let href = writer.query.without_filter(writer.request, index);
    Unmatched { shown, without: Some((href, number(others.len()))), meant: typo_correction(writer, index, &others) }
}

/// Suggests a fix for a probable typo in the filter's term at `index`. Returns a link to the corrected list, and the
/// number of `alerts` with the corrected value. `alerts` are the alerts that match the rest of the filter.
fn typo_correction(writer: &RowWriter<'_>, index: usize, alerts: &[&ShownAlert]) -> Option<(Html, String)> {
    let items = &writer.query.filter.items;
    let (_, Item::Matcher(typed)) = &items[index] else { return None };
    if typed.op() != MatchOp::Equal {
        return None;
    }

    let name = typed.name();
    let value = nearest(alerts, name, typed.value())?;
    let instead = matcher_text(MatchOp::Equal, name, value);

    let mut terms: Vec<String> = items.iter().map(|(text, _)| text.clone()).collect();
    terms[index] = instead;
    let href = writer.query.with_terms(writer.request, &terms);

    let matching = alerts.iter().filter(|alert| alert.labels().get(name) == Some(value)).count();
    Some((Html::of(LabelLink { name, value, href: &href }), number(matching)))
}

/// Returns the value of the label `name` among `alerts` that is closest to the mistyped `value`, or `None` if none is
/// close enough.
fn nearest<'s>(alerts: &[&'s ShownAlert], name: &str, value: &str) -> Option<&'s str> {
    let mut values: Vec<&str> = alerts.iter().filter_map(|alert| alert.labels().get(name)).collect();
    values.sort_unstable();
    values.dedup();
    values.truncate(VALUES_MAX);

    let (edits, near) = values.into_iter().map(|candidate| (distance(candidate, value), candidate)).min()?;
    (edits > 0 && edits <= 1 + value.chars().count() / 3).then_some(near)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_typo_has_a_small_edit_distance_and_another_word_a_large_one() {
        assert_eq!(["wbe", "webb", "web", "mail"].map(|text| distance(text, "web")), [1, 1, 0, 4]);
        assert_eq!((distance("", "abc"), distance("ü", "u")), (3, 1));
    }
}
