//! Says which of the current alerts a new silence matches. No alert at all often means a typo, and a heartbeat means
//! that the silence is too wide.

use std::collections::BTreeSet;

use crate::{
    alert::{
        Labels,
        matcher::{MatchOp, Matcher},
        own::spares,
    },
    base::spelling::nearest,
    carillonctl::{
        configuration::loading,
        context::Context,
        error::ServerError,
        model::{Alert, Item},
        server::{AlertFilter, Server},
    },
    pipeline::on_call::Expectations,
};

/// Fetches the alerts that a silence with `matchers` would mute, including those that are muted already.
pub async fn alerts(server: &Server, matchers: &[Matcher]) -> Result<Vec<Item<Alert>>, ServerError> {
    let filter = AlertFilter { matchers: matchers.iter().map(ToString::to_string).collect(), ..AlertFilter::all() };
    let mut alerts = server.alerts(&filter).await?;
    alerts.retain(|alert| !spares(matchers, &Labels::from_pairs(&alert.value.labels)));
    Ok(alerts)
}

/// Returns the hints about `matched`, the alerts that `matchers` match. The first hint has their number.
pub async fn hints(server: Server, matchers: &[Matcher], matched: &[Item<Alert>], context: &Context) -> Vec<String> {
    let server = server.for_hints();
    let count = match matched.len() {
        0 => "no alert".to_owned(),
        1 => "1 alert".to_owned(),
        count => format!("{count} alerts"),
    };
    let count = format!("the silence matches {count} at present.");

    if matched.is_empty() {
        let alerts = server.alerts(&AlertFilter::all()).await.unwrap_or_default();
        let meant = matchers.iter().find_map(|matcher| corrected(matcher, &alerts));
        return vec![count + &meant.map(|meant| format!(" Did you mean {meant}?")).unwrap_or_default()];
    }

    let running = loading::running(&server, context).await;
    let expected = running.map(|loaded| Expectations::of(&loaded.config.route)).unwrap_or_default();
    [count].into_iter().chain(heartbeat_hint(matched, &expected)).collect()
}

/// Names the heartbeats among `matched`.
fn heartbeat_hint(matched: &[Item<Alert>], expected: &Expectations) -> Option<String> {
    let is_heartbeat = |alert: &&Alert| {
        expected.is_heartbeat(alert.label("alertname"), alert.receivers.first().map(|first| &*first.name))
    };

    let heartbeats = matched.iter().map(|alert| &alert.value).filter(is_heartbeat);
    let names: BTreeSet<&str> = heartbeats.map(|alert| alert.label("alertname")).collect();
    let (noun, them) = match names.len() {
        0 => return None,
        1 => ("heartbeat", "it"),
        _ => ("heartbeats", "them"),
    };

    let names = Vec::from_iter(names).join(", ");
    Some(format!("it mutes the {noun} {names}, so a dead man's switch that waits for {them} will raise the alarm."))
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
