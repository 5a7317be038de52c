//! The hint for a new silence that matches no alert, which is often caused by a typo.

use std::collections::BTreeSet;

use crate::{
    alert::matcher::{MatchOp, Matcher},
    base::spelling::nearest,
    carillonctl::{
        model::{Alert, Item},
        server::{AlertFilter, Server},
    },
};

/// Returns a hint if no current alert matches `matchers`. Returns `None` if one does, or if the request fails.
pub async fn hint(server: &Server, matchers: &[Matcher]) -> Option<String> {
    let filter = AlertFilter { matchers: matchers.iter().map(ToString::to_string).collect(), ..AlertFilter::all() };
    let matched = server.alerts(&filter).await.ok()?;
    if !matched.is_empty() {
        return None;
    }

    let alerts = server.alerts(&AlertFilter::all()).await.unwrap_or_default();
    let meant = matchers.iter().find_map(|matcher| corrected(matcher, &alerts));
    let question = meant.map(|meant| format!(" Did you mean {meant}?")).unwrap_or_default();
    Some(format!("the silence was created, but matches no alert at present.{question}"))
}

/// Returns `matcher` with a probable typo in its name or value corrected, judged by the labels of `alerts`. `None` if
/// no typo is found.
fn corrected(matcher: &Matcher, alerts: &[Item<Alert>]) -> Option<Matcher> {
    if matcher.op() != MatchOp::Equal || matcher.matches_empty() {
        return None;
    }

    let labels = || alerts.iter().map(|alert| &alert.value.labels);
    let names = labels().flat_map(|labels| labels.keys());
    let name = itself_or_nearest(matcher.name(), names)?;
    let values = labels().filter_map(|labels| labels.get(name));
    let value = itself_or_nearest(matcher.value(), values)?;

    // db-2 is another host than db-1, not a typo.
    let digits = |text: &str| text.chars().filter(char::is_ascii_digit).collect::<String>();
    let is_unchanged = name == matcher.name() && value == matcher.value();
    if is_unchanged || digits(value) != digits(matcher.value()) {
        return None;
    }
    Matcher::new(MatchOp::Equal, name, value).ok()
}

fn itself_or_nearest<'k>(word: &str, known: impl Iterator<Item = &'k String>) -> Option<&'k str> {
    let known: BTreeSet<&str> = known.map(String::as_str).collect();
    known.get(word).copied().or_else(|| nearest(word, known.iter().copied()))
}
