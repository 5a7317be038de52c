//! The flags that choose a time range in the past, and the time zone in which it is shown.

use crate::{
    base::{
        clock::{Time, delta},
        time_zones::Tz,
    },
    carillonctl::{error::CtlError, server::QueryParam},
    go::text::{format_api_time, parse_prometheus_duration, parse_time},
    history::merged::report::ReportOptions,
};

/// The flags of `report` and `replay`.
#[derive(Debug, clap::Args)]
pub struct PeriodArgs {
    /// The start: a duration such as 2h, or a time such as 2026-01-02T03:04:05Z. By default a week before the end.
    #[arg(long, value_name = "WHEN")]
    pub since: Option<String>,
    /// The end, in the same forms. By default now.
    #[arg(long, value_name = "WHEN")]
    pub until: Option<String>,
    /// The labels by which the second table counts, separated by commas.
    #[arg(long, value_name = "LABEL", default_value = "alertname")]
    pub by: String,
    /// The hours that count as night.
    #[arg(long, value_name = "FROM-TO", default_value = "22:00-07:00")]
    pub night: String,
    /// The zone of times and nights, such as Europe/Berlin. By default this machine's.
    #[arg(long = "time-zone", value_name = "ZONE")]
    pub zone: Option<String>,
    /// Print CSV.
    #[arg(long)]
    pub csv: bool,
}

impl PeriodArgs {
    pub fn options(&self) -> Result<ReportOptions, CtlError> {
        let options = ReportOptions::read(Some(&self.by), Some(&self.night), Some(&zone(self.zone.as_ref())));
        options.map_err(|(name, why)| CtlError::Text(format!("--{}: {why}", name.replace(' ', "-"))))
    }
}

/// Returns the `given` time zone name, or else the name of this machine's time zone.
pub fn zone(given: Option<&String>) -> String {
    given.cloned().unwrap_or_else(|| Tz::named_like_local().unwrap_or(Tz::UTC).name().to_owned())
}

/// Returns the query parameters for `--since` and `--until`. A duration is only validated here, and the server
/// interprets it by its own clock.
pub fn bounds(
    since: Option<&String>,
    until: Option<&String>,
    now: Time,
    zone: Tz,
) -> Result<Vec<QueryParam>, CtlError> {
    let mut bounds = Vec::new();
    for (flag, text) in [("since", since), ("until", until)] {
        let Some(text) = text else { continue };
        moment(flag, text, now, zone)?;
        bounds.push((flag, local_time(text, zone).map_or_else(|| text.clone(), format_api_time)));
    }
    Ok(bounds)
}

/// Parses `text`, the value of `flag`, as a time or as a duration before `now`. A time without an offset is in `zone`.
pub fn moment(flag: &str, text: &str, now: Time, zone: Tz) -> Result<Time, CtlError> {
    let ago = parse_prometheus_duration(text).ok().and_then(|ago| now.checked_sub_signed(delta(ago)));
    let wrong = || {
        CtlError::Text(format!("--{flag}: {text:?} is neither a duration like 7d nor a time like 2026-01-02T03:04:05Z"))
    };
    ago.or_else(|| local_time(text, zone)).or_else(|| parse_time(text).ok()).ok_or_else(wrong)
}

/// Reads `text` in `zone` if it is a time without an offset.
fn local_time(text: &str, zone: Tz) -> Option<Time> {
    if text.get("2026-01-02".len()..)?.contains(['Z', '+', '-']) {
        return None;
    }
    Some(zone.moments(parse_time(text).ok()?.naive_utc())?.0)
}
