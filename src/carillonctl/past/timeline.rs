//! `timeline`: prints what happened to the matching alerts, as the server words it.

use std::io::Write;

use super::period::{bounds, zone};
use crate::{
    carillonctl::{args::Output, context::Context, error::CtlError, parse, server::QueryParam},
    history::merged::report::ReportOptions,
};

#[derive(Debug, clap::Args)]
pub struct TimelineArgs {
    /// The start: a duration such as 2h, or a time such as 2026-01-02T03:04:05Z. By default a day before the end.
    #[arg(long, value_name = "WHEN")]
    since: Option<String>,
    /// The end, in the same forms. By default now.
    #[arg(long, value_name = "WHEN")]
    until: Option<String>,
    /// The zone of times, such as Europe/Berlin. By default this machine's.
    #[arg(long = "time-zone", value_name = "ZONE")]
    zone: Option<String>,
    /// Show only receivers whose names match, and their alerts.
    #[arg(short, long, value_name = "REGEX")]
    receiver: Option<String>,
    /// Show the notifications of heartbeats such as Watchdog, and of drills, too.
    #[arg(long)]
    heartbeats: bool,
    /// Show only alerts that match, as in `alert query`.
    #[arg(value_name = "MATCHER")]
    matchers: Vec<String>,
}

/// Fetches the timeline from the server and prints it.
///
/// # Errors
/// A flag is invalid, or the server does not return a timeline.
pub async fn run(args: &TimelineArgs, context: &Context, out: &mut dyn Write) -> Result<(), CtlError> {
    let zone = zone(args.zone.as_ref());
    let read = ReportOptions::read(None, None, Some(&zone));
    let tz = read.map_err(|(_, why)| CtlError::Text(format!("--time-zone: {why}")))?.zone;
    let format = if context.globals.output == Output::Json { "json" } else { "text" };

    let matchers = parse::selector(context.mode, &args.matchers)?;
    let mut query: Vec<QueryParam> = matchers.iter().map(|matcher| ("filter", matcher.to_string())).collect();
    query.extend(args.receiver.clone().map(|receiver| ("receiver", receiver)));
    query.extend(bounds(args.since.as_ref(), args.until.as_ref(), context.clock.now(), tz)?);
    query.extend([("tz", zone), ("heartbeats", args.heartbeats.to_string()), ("format", format.to_owned())]);

    let server = context.server().await?;
    Ok(write!(out, "{}", server.fetch_text("/api/v2/carillon/timeline", &query).await?)?)
}
