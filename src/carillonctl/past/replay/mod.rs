//! `replay`: reads past alerts from Prometheus, and runs them through one or two configurations in virtual time, to
//! show what would have been sent.

mod comparison;
mod episodes;
mod played;
mod prometheus;
mod relabel;

use std::{collections::BTreeSet, io::Write, path::PathBuf, time::Duration};

use chrono::{SubsecRound as _, TimeDelta};

use self::{
    comparison::Comparison,
    played::{hours, key, play},
    prometheus::{FIRINGS_MAX, Source},
};
use super::{
    period::{PeriodArgs, moment},
    report,
};
use crate::{
    alert::matcher::{MatchOp, Matcher},
    app::rehearsal::{self, Firing, Script, ScriptedSilence},
    base::clock::{Time, delta},
    carillonctl::{
        args::{Globals, Output, duration, existing_file},
        configuration::loading,
        context::Context,
        error::CtlError,
        parse,
        rehearsing::{destinations::Destinations, renames, unsendable},
        terminal::{Progress, wrapped},
    },
    config::{Loaded, Route},
    go::url::Url,
    history::merged::report::ReportOptions,
    state::silence::ACK_PREFIX,
};

const PERIOD_MAX: TimeDelta = TimeDelta::days(93);

#[derive(Debug, clap::Args)]
pub struct ReplayArgs {
    /// A Prometheus that has the series ALERTS. May be repeated.
    #[arg(long = "prometheus.url", value_name = "URL", required = true)]
    prometheus: Vec<String>,
    /// How to connect to it: a file in the form of http_config.
    #[arg(long = "prometheus.http.config.file", value_name = "FILE", value_parser = existing_file)]
    prometheus_http_config_file: Option<PathBuf>,
    /// An external label that it does not tell: name=value. May be repeated.
    #[arg(long, value_name = "LABEL")]
    label: Vec<String>,
    /// How exactly starts and ends are read. At most the interval at which rules are evaluated.
    #[arg(long, value_name = "DURATION", default_value = "15s", value_parser = duration)]
    step: Duration,
    #[command(flatten)]
    period: PeriodArgs,
    /// Fail if a receiver is worse off with the second file, or if the period has no firing.
    #[arg(long = "exit-code")]
    exit_code: bool,
    /// By how much a notification may be later than today.
    #[arg(long = "max-delay", value_name = "DURATION", default_value = "10m", value_parser = duration)]
    delay_max: Duration,
    /// One file, or the old and the new one.
    #[arg(value_name = "FILE", value_parser = existing_file, required = true, num_args = 1..=2)]
    files: Vec<PathBuf>,
}

/// Replays the alerts, and prints a report for one file or a comparison for two.
///
/// # Errors
/// A flag or a file is invalid, or Prometheus does not answer. With `--exit-code`, also if a receiver is worse off or
/// nothing was compared.
pub async fn run(args: &ReplayArgs, context: &Context, out: &mut dyn Write) -> Result<(), CtlError> {
    let options = args.period.options()?;
    let (from, until) = period(&args.period, context.clock.now())?;
    let files = load_files(args, context)?;

    let (start, end) = with_margins(&files, from, until);
    let (firings, warnings) = fetch(args, context, (start.trunc_subsecs(0), until)).await?;
    let has_server = context.has_url() && (files.len() == 1 || context.is_given("alertmanager.url"));
    let (silences, about_silences) = if has_server {
        silences(context, (start, until), &options).await?
    } else {
        (Vec::new(), "none (give --alertmanager.url)".to_owned())
    };
    let script = Script {
        start: start.trunc_subsecs(0),
        end,
        firings: rehearsal::joined(&firings),
        silences,
        ..Script::default()
    };
    drop(firings);

    let mut played = Vec::new();
    for file in &files {
        let mut one = play(file, &script, (from, until), &options, context)?;
        one.report.gaps.extend(warnings.iter().cloned());
        played.push(one);
    }

    let counted: Vec<&Firing> =
        script.firings.iter().filter(|firing| firing.until.is_none_or(|end| end > from)).collect();
    let alerts: BTreeSet<_> = counted.iter().map(|firing| firing.labels.clone()).collect();
    if context.globals.output != Output::Json && !args.period.csv {
        let read = what_was_read(args, counted.len(), alerts.len());
        write!(out, "{}{}", wrapped(&read, ""), wrapped(&format!("Silences: {about_silences}."), ""))?;
    }

    let [old, new] = played.as_slice() else {
        for only in &played {
            report::print(&only.report, &args.period, context.globals.output, out)?;
        }
        return Ok(());
    };

    let destinations = Destinations::of_files([old.file, new.file], &args.files);
    let mut comparison = Comparison::of([old, new], &destinations, &counted, &options, args.delay_max);
    for alert in &alerts {
        comparison.effects.add_ends_and_heartbeats(&destinations, alert);
    }
    unsendable::add_to(&mut comparison.effects, [old.file, new.file], &destinations, &alerts, context).await?;
    comparison.print([&old.report, &new.report], &options, context.globals.output, out)?;

    if !args.exit_code {
        return Ok(());
    }
    let has_compared = counted.iter().any(|firing| old.notified.contains_key(&key(firing)));
    verdict(&comparison, has_compared)
}

/// Decides the result of `replay --exit-code`. Fails if the new configuration treats a receiver worse, as by losing or
/// delaying a notification, or if there was no notified alert to compare (`has_compared` is false).
fn verdict(comparison: &Comparison, has_compared: bool) -> Result<(), CtlError> {
    match comparison.effects.failing().count() {
        0 if has_compared => Ok(()),
        0 => {
            Err(CtlError::Text("nothing was compared: the first file notifies of no firing in this period".to_owned()))
        }
        count => Err(CtlError::Text(format!("a receiver is worse off for {count} alert(s)"))),
    }
}

/// Loads the one or two configuration files to replay. If the second file renames a receiver, the first configuration
/// gets the new name too, so that the receiver can be compared.
fn load_files(args: &ReplayArgs, context: &Context) -> Result<Vec<Loaded>, CtlError> {
    let mut files = args.files.iter().map(|path| loading::load(path, context)).collect::<Result<Vec<_>, _>>()?;
    if (files.len() == 1 && args.exit_code) || (files.len() == 2 && args.period.csv) {
        return Err(CtlError::Text("--exit-code needs two files, and --csv one".to_owned()));
    }

    if let [old, new] = files.as_mut_slice() {
        let renamed = renames::with_new_names(old, &Destinations::of_files([old, new], &args.files));
        *old = renamed;
    }
    Ok(files)
}

/// Widens the period to replay, `from` to `until`, by a margin of up to a day at each end.
///
/// The simulation starts earlier by the longest `repeat_interval` in the configurations `files`, so that alerts that
/// were already firing do not look new. It ends later by the longest `group_wait` or `group_interval`, so that the last
/// alerts still get their notifications.
fn with_margins(files: &[Loaded], from: Time, until: Time) -> (Time, Time) {
    let longest = |of: fn(&Route) -> Duration| {
        let routes = files.iter().flat_map(|file| file.config.route.all_routes());
        routes.map(|route| delta(of(route))).max().unwrap_or_default().min(TimeDelta::days(1))
    };

    let start = from - longest(|route| route.repeat_interval);
    let end = until + longest(|route| route.group_wait.max(route.group_interval));
    (start, end)
}

fn what_was_read(args: &ReplayArgs, firings: usize, alerts: usize) -> String {
    let urls: Vec<String> =
        args.prometheus.iter().filter_map(|url| Some(Url::parse_http(url).ok()?.masked())).collect();
    let amount = |count: usize, noun: &str| format!("{count} {noun}{}", if count == 1 { "" } else { "s" });

    format!("{} of {}, read from {}.", amount(firings, "firing"), amount(alerts, "alert"), urls.join(" and "))
}

fn period(args: &PeriodArgs, now: Time) -> Result<(Time, Time), CtlError> {
    let zone = args.options()?.zone;
    let until = args.until.as_ref().map_or(Ok(now), |text| moment("until", text, now, zone))?.min(now);
    let from = args.since.as_ref().map_or(Ok(until - TimeDelta::days(7)), |text| moment("since", text, now, zone))?;

    if from >= until || until - from > PERIOD_MAX || from.timestamp() < 2 * 86_400 {
        return Err(CtlError::Text(format!(
            "--since must be before --until, by at most {} days",
            PERIOD_MAX.num_days()
        )));
    }

    Ok((from.trunc_subsecs(0), until.trunc_subsecs(0)))
}

async fn fetch(
    args: &ReplayArgs,
    context: &Context,
    (from, until): (Time, Time),
) -> Result<(Vec<Firing>, Vec<String>), CtlError> {
    if !(1..=300).contains(&args.step.as_secs()) {
        return Err(CtlError::Text("--step must be from 1s to 5m".to_owned()));
    }

    // The credentials for Alertmanager must not be sent to Prometheus.
    let globals = Globals { http_config_file: args.prometheus_http_config_file.clone(), ..context.globals.clone() };
    let labels = parse::pairs(context.mode, &args.label)?;
    let step = delta(Duration::from_secs(args.step.as_secs()));

    let mut progress = Progress::new("reading hours", hours(from, until) * args.prometheus.len(), &context.clock);
    let mut firings = Vec::new();
    let mut warnings = Vec::new();
    for url in &args.prometheus {
        let mut source = Source { url, globals: &globals, step, warnings: Vec::new() };
        let limit = FIRINGS_MAX.saturating_sub(firings.len());
        let found = source.firings((from, until), &labels, limit, &mut progress).await;
        firings.extend(found.map_err(|error| match error {
            CtlError::Url { url, why } => CtlError::Text(format!("--prometheus.url: {url}: {why}")),
            other => other,
        })?);
        warnings.extend(source.warnings);
    }

    Ok((firings, warnings))
}

/// Fetches the server's silences that overlap the time range. Also returns a text with their number, for the report's
/// header.
async fn silences(
    context: &Context,
    (from, until): (Time, Time),
    options: &ReportOptions,
) -> Result<(Vec<ScriptedSilence>, String), CtlError> {
    let mut all = Vec::new();
    for silence in context.server().await?.silences(&[]).await?.into_iter().map(|item| item.value) {
        let starts_at = silence.starts_at.0.to_utc();
        let ends_at = silence.ends_at.0.to_utc();
        let is_in_period = starts_at.max(from) < ends_at.min(until);
        if !is_in_period {
            continue;
        }

        let matchers = silence
            .matchers
            .iter()
            .map(|it| Matcher::new(MatchOp::from_flags(it.is_regex, it.is_equal), &*it.name, &*it.value));
        // The server lists each window of a recurring silence, so the schedule in its comment is left out.
        let comment = if silence.comment.starts_with(ACK_PREFIX) { silence.comment } else { String::new() };
        all.push(ScriptedSilence {
            matchers: matchers.collect::<Result<_, _>>()?,
            comment,
            from: starts_at,
            until: Some(ends_at),
        });
    }

    let oldest = all.iter().filter_map(|silence| silence.until).min().filter(|end| *end < until);
    let oldest = oldest.map(|end| format!("; the oldest that the server still has ended {}", options.time(end)));
    let about = format!("{}{}", all.len(), oldest.unwrap_or_default());
    Ok((all, about))
}
