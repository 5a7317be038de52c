//! Notes for a list of alerts that is empty or has an invalid filter. Each suggests what to do.

use std::fmt::Write as _;

use askama::Template;

use super::{
    filter::{Item, unfinished_pattern},
    grouping::Member,
    list_query::{ListQuery, View},
    rows::RowWriter,
};
use crate::{
    alert::matcher::MatchOp,
    base::clock::Time,
    web::{
        api::ClusterStatus,
        ui::{
            cluster::ready::settles_by,
            html::{Html, Icon, Label, LabelLink, Plain, Shown, count, number},
            snapshot::{AlertState, ShownAlert},
            times::LocalTime,
        },
    },
};

/// Values compared to correct a typo.
const VALUES_MAX: usize = 2_000;

#[derive(Template)]
#[template(path = "first_alert.html")]
struct FirstAlertHelp<'a> {
    url: &'a str,
    scheme: &'a str,
    target: &'a str,
    prefix: &'a str,
}

/// A note for each label of the custom grouping that none of the alerts has.
pub fn unknown_labels(query: &ListQuery, alerts: &[Member<'_>]) -> Vec<Html> {
    if query.view != View::Custom || alerts.is_empty() {
        return Vec::new();
    }
    let unknown = query.group_by.iter().filter(|name| alerts.iter().all(|m| m.alert.labels().get(name).is_none()));
    let icon = Icon("info", "f");
    let note = |name: &String| {
        Html(format!("<div class=\"note\">{icon}<div>No alert has the label <code>{}</code>.</div></div>", Shown(name)))
    };
    unknown.take(3).map(note).collect()
}

/// A note for each invalid filter. The other filters still apply.
pub fn mistakes(query: &ListQuery) -> Vec<Html> {
    let note = |(text, why): (&str, &str)| {
        Html(format!(
            "<div class=\"note c\" role=\"alert\">{}<div><b>Cannot be read:</b> <code>{}</code>. {}. A matcher is a name, then = != =~ or !~, then a value: <code>team=&quot;web&quot;</code>. The list shows what the other filters leave.</div></div>",
            Icon("fail", ""),
            Shown(text),
            Shown(unfinished_pattern(why).as_deref().unwrap_or(why))
        ))
    };
    query.filter.bad().map(note).collect()
}

/// A warning while this node has not settled and therefore does not notify.
pub fn catching_up(cluster: &ClusterStatus, time: &LocalTime, started_at: Time) -> Option<Html> {
    let name = cluster.name.as_ref().filter(|_| !cluster.settled)?;
    Some(Html(format!(
        "<div class=\"note w\">{}<div><b><bdi>{}</bdi> is catching up.</b> It shows alerts and sends no notifications until it has exchanged state with the nodes in reach{}. The others go on.</div></div>",
        Icon("wait", ""),
        Shown(name),
        settles_by(cluster, time, started_at)
    )))
}

/// The headline when there is no filter and all alerts are suppressed.
pub fn all_suppressed(writer: &RowWriter<'_>, suppressed: usize) -> Html {
    let request = writer.request;
    let received = match writer.snapshot.last_update {
        Some(at) => {
            format!("<p>The last alert was received {} ago, at {}.</p>", request.time.ago(at), request.time.clock(at))
        }
        None => String::new(),
    };
    let critical = match writer.snapshot.alerts.iter().filter(|alert| alert.severity.rank() == 0).count() {
        0 => String::new(),
        n => format!(" ({} critical)", number(n)),
    };
    let end = |alert: &ShownAlert| writer.snapshot.silences_of(alert).map(|silence| silence.ends_at).max();
    let mut ends = writer.snapshot.alerts.iter().map(end);
    let state = match ends.next().flatten().filter(|first| ends.all(|other| other == Some(*first))) {
        Some(end) => format!("silenced until {}. Nothing else", request.time.short(end)),
        None => "but nobody is notified".to_owned(),
    };
    let title = format!("{}{critical}, {state}.", count(suppressed, "alert fires", "alerts fire"));
    verdict(" q", Icon("silenced", "suppressed"), &title, &format!("<p>The reasons are listed below.</p>{received}"))
}

fn verdict(class: &str, icon: Icon, title: &str, body: &str) -> Html {
    Html(format!("<div class=\"verdict{class}\">{icon}<h2 class=\"big\">{title}</h2><div>{body}</div></div>"))
}

/// Shown instead of an empty list. `url` is this server's.
pub fn nothing(last_received_at: Option<Time>, writer: &RowWriter<'_>, url: &str) -> Html {
    let query = writer.query;
    let snapshot = writer.snapshot;
    if !query.filter.is_empty() {
        return nothing_matches(writer);
    }
    if !snapshot.alerts.is_empty() || last_received_at.is_some() {
        let time = &writer.request.time;
        let received = last_received_at.map(|at| {
            format!("Alerts were received last {} ago, at {}; all have ended.", time.ago(at), time.clock(at))
        });
        let received = received.unwrap_or_default();
        return verdict(
            "",
            Icon("ok", "good"),
            "Nothing is firing.",
            &format!("<p>Nothing is silenced, inhibited or muted. {received}</p>"),
        );
    }
    let (scheme, rest) = url.split_once("://").unwrap_or(("http", url));
    let (target, prefix) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
    let help = FirstAlertHelp { url, scheme, target, prefix };
    verdict(" w", Icon("wait", "warn"), "No alert has reached this node yet.", &help.to_string())
}

fn nothing_matches(writer: &RowWriter<'_>) -> Html {
    let query = writer.query;
    let snapshot = writer.snapshot;
    let request = writer.request;
    let mut out = format!("<div class=\"note\">{}<div><b>No alert matches</b> ", Icon("info", "f"));
    for (index, (text, item)) in query.filter.items.iter().enumerate() {
        let _ = match item {
            Item::Matcher(m) => write!(out, "{} ", Label { name: m.name(), op: m.op().as_str(), value: m.value() }),
            Item::Words(_) | Item::Bad(_) => write!(out, "<span class=\"m\">{}</span> ", Shown(text)),
        };
        let without: Vec<&ShownAlert> =
            snapshot.alerts.iter().filter(|alert| query.filter.matches_without(alert, Some(index))).collect();
        if without.is_empty() || query.filter.items.len() > 8 {
            continue;
        }
        let _ = write!(
            out,
            "(<a href=\"{}\">{} without it</a>) ",
            Plain(&query.without_filter(request, index)),
            number(without.len())
        );
        if let Item::Matcher(m) = item
            && m.op() == MatchOp::Equal
            && let Some(near) = nearest(&without, m.name(), m.value())
        {
            let mut filters: Vec<&str> = query.filter.items.iter().map(|(text, _)| text.as_str()).collect();
            let instead = crate::web::ui::html::matcher_text(MatchOp::Equal, m.name(), near);
            if let Some(slot) = filters.get_mut(index) {
                *slot = &instead;
            }
            let href = filters.iter().fold(request.to("alerts"), |to, filter| to.with("filter", filter)).done();
            let n = number(without.iter().filter(|alert| alert.labels().get(m.name()) == Some(near)).count());
            let _ = write!(out, "Did you mean {} ({n})? ", LabelLink { name: m.name(), value: near, href: &href });
        }
    }
    let all_states = [AlertState::Active, AlertState::Silenced, AlertState::Inhibited, AlertState::Muted];
    if let Some((receiver, _)) = &query.filter.receiver {
        let _ = write!(out, "for the receiver <b>{}</b> ", Shown(receiver));
    }
    if !query.filter.states.is_empty() {
        let words: Vec<&str> = query.filter.states.iter().map(|state| state.word()).collect();
        let _ = write!(
            out,
            "among the {} alerts. <a href=\"{}\">Show all states</a> ",
            words.join(" or "),
            Plain(&query.in_states(request, &all_states))
        );
    }
    out.truncate(out.trim_end().len());
    if !out.ends_with('?') {
        out.push('.');
    }
    let _ = write!(
        out,
        " In all: {}. <a href=\"{}\">Remove the filter</a></div></div>",
        count(snapshot.alerts.len(), "alert", "alerts"),
        Plain(&request.to("alerts").done())
    );
    Html(out)
}

/// The value of a label that is most like a mistyped one, if it is like it at all.
fn nearest<'s>(alerts: &[&'s ShownAlert], name: &str, value: &str) -> Option<&'s str> {
    let mut values: Vec<&str> = alerts.iter().filter_map(|alert| alert.labels().get(name)).collect();
    values.sort_unstable();
    values.dedup();
    values.truncate(VALUES_MAX);
    let near = values.into_iter().map(|candidate| (distance(candidate, value), candidate)).min()?;
    (near.0 > 0 && near.0 <= 1 + value.chars().count() / 3).then_some(near.1)
}

/// Edit distance; a transposition counts as one edit.
fn distance(a: &str, b: &str) -> usize {
    let (a, b): (Vec<char>, Vec<char>) = (a.chars().take(64).collect(), b.chars().take(64).collect());
    let mut before: Vec<usize> = Vec::new();
    let mut row: Vec<usize> = (0..=b.len()).collect();
    for (i, from) in a.iter().enumerate() {
        let mut next = vec![i + 1];
        for (j, to) in b.iter().enumerate() {
            let at = |row: &[usize], j: usize| row.get(j).copied().unwrap_or(usize::MAX / 2);
            let mut least = (at(&row, j) + usize::from(from != to)).min(at(&row, j + 1) + 1).min(at(&next, j) + 1);
            if i > 0 && j > 0 && a.get(i - 1) == Some(to) && b.get(j - 1) == Some(from) {
                least = least.min(at(&before, j - 1) + 1);
            }
            next.push(least);
        }
        before = std::mem::replace(&mut row, next);
    }
    row.last().copied().unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_typing_mistake_is_near_and_another_word_is_not() {
        assert_eq!(["wbe", "webb", "web", "mail"].map(|text| distance(text, "web")), [1, 1, 0, 4]);
        assert_eq!((distance("", "abc"), distance("ü", "u")), (3, 1));
    }
}
