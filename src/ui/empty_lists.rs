//! Notes for a list of alerts that is empty, too long or has an invalid filter. Each suggests what to do.

use std::{collections::HashMap, fmt::Write as _};

use super::{
    filter::Item,
    html::{Html, Icon, Label, LabelLink, Plain, Shown, count, number},
    list_query::ListQuery,
    ready::settles_by,
    rows::RowWriter,
    snapshot::{AlertState, ShownAlert},
    times::LocalTime,
};
use crate::{alert::matcher::MatchOp, api::ClusterStatus, clock::Time};

/// Alerts sampled to find labels that narrow a long list.
const SAMPLE: usize = 4_000;
/// Values compared to correct a typo.
const VALUES_MAX: usize = 2_000;

/// Shown instead of an empty list.
pub enum Nothing {
    /// The page's headline.
    Verdict(Html),
    Note(Html),
}

/// A note for each invalid filter. The other filters still apply.
pub fn mistakes(query: &ListQuery) -> Vec<Html> {
    let note = |(text, why): (&str, &str)| {
        Html(format!(
            "<div class=\"note c\" role=\"alert\">{}<div><b>Cannot be read:</b> <code>{}</code>. {}. A matcher is a name, then = != =~ or !~, then a value: <code>team=&quot;web&quot;</code>. The list shows what the other filters leave.</div></div>",
            Icon("fail", ""),
            Shown(text),
            Shown(why)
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
    let title = format!("{}{critical}, but nobody is notified.", count(suppressed, "alert fires", "alerts fire"));
    verdict(" q", Icon("silenced", "suppressed"), &title, &format!("<p>The reasons are listed below.</p>{received}"))
}

fn verdict(class: &str, icon: Icon, title: &str, body: &str) -> Html {
    Html(format!("<div class=\"verdict{class}\">{icon}<h2 class=\"big\">{title}</h2><div>{body}</div></div>"))
}

/// No alert is to be shown.
pub fn nothing(last_received_at: Option<Time>, writer: &RowWriter<'_>) -> Nothing {
    let (query, snapshot) = (writer.query, writer.snapshot);
    if !query.filter.is_empty() {
        return Nothing::Note(nothing_matches(writer));
    }
    if !snapshot.alerts.is_empty() || last_received_at.is_some() {
        let time = &writer.request.time;
        let received = last_received_at.map(|at| {
            format!("Alerts were received last {} ago, at {}; all have ended.", time.ago(at), time.clock(at))
        });
        let received = received.unwrap_or_default();
        return Nothing::Verdict(verdict(
            "",
            Icon("ok", "good"),
            "Nothing is firing.",
            &format!("<p>Nothing is silenced, inhibited or muted. {received}</p>"),
        ));
    }
    Nothing::Verdict(verdict(
        " w",
        Icon("wait", "warn"),
        "No alert has reached this node yet.",
        "<p>Point Prometheus here: <code>alerting: {alertmanagers: [{static_configs: [{targets: ['HOST:9093']}]}]}</code>. Or send one: \
         <code>amtool alert add Test severity=info --alertmanager.url=http://HOST:9093</code></p>",
    ))
}

fn nothing_matches(writer: &RowWriter<'_>) -> Html {
    let (query, snapshot, request) = (writer.query, writer.snapshot, writer.request);
    let mut out = format!("<div class=\"note\">{}<div><b>No alert matches</b> ", Icon("info", "f"));
    for (index, (text, item)) in query.filter.items.iter().enumerate() {
        let _ = match item {
            Item::Matcher(m) => write!(out, "{} ", Label { name: m.name(), op: m.op().as_str(), value: m.value() }),
            Item::Word(_) | Item::Bad(_) => write!(out, "<span class=\"m\">{}</span> ", Shown(text)),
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
            let instead = super::html::matcher_text(MatchOp::Equal, m.name(), near);
            if let Some(slot) = filters.get_mut(index) {
                *slot = &instead;
            }
            let href = filters.iter().fold(request.to("alerts"), |to, filter| to.with("filter", filter)).done();
            let _ = write!(out, "Did you mean {}? ", LabelLink { name: m.name(), value: near, href: &href });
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
            "and is {}. <a href=\"{}\">Whatever its state</a> ",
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

/// The note for a list of several pages: the most frequent alert names, and labels to filter by.
pub fn too_many(writer: &RowWriter<'_>, active: usize, groups: usize, shown: usize) -> Html {
    let (query, request) = (writer.query, writer.request);
    let wanted: Vec<&ShownAlert> = writer
        .snapshot
        .alerts
        .iter()
        .filter(|alert| alert.state() == AlertState::Active && query.filter.matches(alert))
        .collect();
    let mut names: HashMap<&str, usize> = HashMap::new();
    for alert in &wanted {
        *names.entry(alert.name()).or_default() += 1;
    }
    let mut names: Vec<(usize, &str)> = names.into_iter().map(|(name, n)| (n, name)).collect();
    names.sort_unstable_by(|a, b| b.cmp(a));
    let mut out = format!(
        "<div class=\"note w\">{}<div><b>{} firing in {} groups</b>, most of them ",
        Icon("warn", "f"),
        number(active),
        number(groups)
    );
    let most: Vec<String> = names
        .iter()
        .take(2)
        .map(|(n, name)| {
            format!(
                "<a href=\"{}\">{}, {}</a>",
                Plain(&query.with_label(request, "alertname", name)),
                Shown(name),
                number(*n)
            )
        })
        .collect();
    let _ = write!(out, "{}. The first {} groups are shown.", most.join(" and "), shown);
    let narrowing = narrowing(&wanted);
    if !narrowing.is_empty() {
        out.push_str(" Narrow by ");
        let links: Vec<String> = narrowing
            .iter()
            .map(|(name, value, percent)| {
                format!("{} ({percent} %)", LabelLink { name, value, href: &query.with_label(request, name, value) })
            })
            .collect();
        out.push_str(&links.join(", "));
        out.push('.');
    }
    out.push_str("</div></div>");
    Html(out)
}

/// Labels that many of the alerts have, but not nearly all: name, value, percent.
fn narrowing<'s>(wanted: &[&'s ShownAlert]) -> Vec<(&'s str, &'s str, usize)> {
    let step = wanted.len().div_ceil(SAMPLE).max(1);
    let sample: Vec<&&ShownAlert> = wanted.iter().step_by(step).collect();
    let mut pairs: HashMap<(&str, &str), usize> = HashMap::new();
    for alert in &sample {
        for pair in alert.labels().iter().filter(|(name, _)| *name != "alertname") {
            *pairs.entry(pair).or_default() += 1;
        }
    }
    let share = |n: usize| n * 100 / sample.len().max(1);
    let mut best: Vec<_> = pairs.into_iter().filter(|(_, n)| (5..=95).contains(&share(*n))).collect();
    best.sort_unstable_by(|a, b| b.1.cmp(&a.1).then_with(|| a.0.cmp(&b.0)));
    let mut found: Vec<(&str, &str, usize)> = Vec::new();
    for ((name, value), n) in best {
        if found.len() < 3 && !found.iter().any(|(known, ..)| *known == name) {
            found.push((name, value, share(n)));
        }
    }
    found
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
