//! `GET /carillon/decisions`: why notifications were, or were not, sent.

mod view;

use self::view::PageView;
use super::{
    answer::Answer,
    filter::{BadParameter, matchers},
    query::Query as Parameters,
    serialized,
};
use crate::{
    alert::{Fingerprint, matcher::ParseMode},
    base::clock::{Time, delta},
    go::text::{parse_prometheus_duration, parse_time},
    history::decision_log::{LIMIT_MAX, Pattern, Query, Reader},
    state::alert_store::Alerts,
};

pub(super) async fn get(
    reader: &Reader,
    alerts: &Alerts,
    mode: ParseMode,
    now: Time,
    parameters: &Parameters<'_>,
) -> Result<Answer, BadParameter> {
    let query = parse_query(alerts, mode, now, parameters)?;

    let download = reader.limiter().download_permit().await;
    let page =
        if parameters.flag("local", false) { reader.local(&query).await } else { reader.everywhere(&query).await };
    Ok(serialized::answer_in(&PageView::of(&page), |text| download.of(text)))
}

pub(super) fn parse_query(
    alerts: &Alerts,
    mode: ParseMode,
    now: Time,
    parameters: &Parameters<'_>,
) -> Result<Query, BadParameter> {
    let bad = |name: &str, error: &dyn std::fmt::Display| BadParameter(format!("bad parameter {name}: {error}"));
    let fingerprint = parameters.last("fingerprint").map(fingerprint).transpose();
    let fingerprint = fingerprint.map_err(|error| bad("fingerprint", &error))?;
    let labels = fingerprint.and_then(|of| alerts.get(of)).map(|entry| entry.labels().clone());

    let receiver = parameters.last("receiver").map(Pattern::new).transpose();
    let outcomes = parameters.all("outcome").filter(|text| !text.is_empty()).map(str::parse).collect::<Result<_, _>>();

    let time_or_age = |name: &str| {
        let text = parameters.last(name);
        text.map(|text| time_or_age(text, now)).transpose().map_err(|error| bad(name, &error))
    };

    Ok(Query {
        words: Vec::new(),
        matchers: matchers(parameters, "filter", mode).map_err(BadParameter)?,
        fingerprint,
        labels,
        receiver: receiver.map_err(|error| bad("receiver", &error))?,
        outcomes: outcomes.map_err(|error| bad("outcome", &error))?,
        since: time_or_age("since")?,
        until: time_or_age("until")?,
        limit: limit(parameters.last("limit")).map_err(|error| bad("limit", &error))?,
        cursor: parameters.last("cursor").map(str::parse).transpose().map_err(|error| bad("cursor", &error))?,
        ..Query::default()
    })
}

fn fingerprint(text: &str) -> Result<Fingerprint, &'static str> {
    let is_hex = text.len() == 16 && text.bytes().all(|byte| byte.is_ascii_hexdigit());
    match u64::from_str_radix(text, 16) {
        Ok(number) if is_hex => Ok(Fingerprint(number)),
        _ => Err("not 16 hexadecimal digits"),
    }
}

fn limit(text: Option<&str>) -> Result<usize, String> {
    let Some(text) = text else { return Ok(0) };
    let number = text.parse().ok().filter(|number| (1..=LIMIT_MAX).contains(number));
    number.ok_or_else(|| format!("not a number from 1 to {LIMIT_MAX}"))
}

/// Parses `text` as a timestamp, or as a duration such as `1h` that is subtracted from `now`.
fn time_or_age(text: &str, now: Time) -> Result<Time, &'static str> {
    if let Ok(ago) = parse_prometheus_duration(text) {
        return now.checked_sub_signed(delta(ago)).ok_or("too long ago");
    }

    parse_time(text).map_err(|_| "neither a time like 2026-01-02T03:04:05Z nor a duration like 1h")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn since_and_until_are_times_or_durations() {
        let now = parse_time("2026-01-02T03:04:05Z").unwrap();
        assert_eq!(time_or_age("1h", now), parse_time("2026-01-02T02:04:05Z").map_err(|_| ""));
        assert_eq!(time_or_age("2026-01-01T00:00:00Z", now), parse_time("2026-01-01T00:00:00Z").map_err(|_| ""));
        assert!(time_or_age("yesterday", now).is_err() && time_or_age("-1h", now).is_err());
    }

    #[test]
    fn limits_and_fingerprints_are_checked() {
        assert_eq!((limit(None), limit(Some("7"))), (Ok(0), Ok(7)));
        assert!(["0", "501", "-1", "x"].iter().all(|text| limit(Some(text)).is_err()));
        assert_eq!(fingerprint("00000000000000ff"), Ok(Fingerprint(255)));
        assert!(["ff", "+0000000000000ff", "00000000000000fg"].iter().all(|text| fingerprint(text).is_err()));
    }
}
