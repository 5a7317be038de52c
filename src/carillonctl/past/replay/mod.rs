//! `replay`: rehearses one or two configurations with the alerts that Prometheus had.

mod prometheus;
mod relabel;

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    io::Write,
    ops::ControlFlow,
    path::PathBuf,
    time::Duration,
};

use chrono::{SubsecRound as _, TimeDelta};
use serde::Serialize;

use self::prometheus::{FIRINGS_MAX, Source};
use super::{PeriodArgs, moment, report};
use crate::{
    alert::{
        Fingerprint,
        matcher::{MatchOp, Matcher},
    },
    app::rehearsal::{self, Event, Firing, Script, ScriptedSilence},
    base::clock::{Time, delta},
    carillonctl::{
        Context,
        args::{Globals, Output, duration, existing_file},
        configuration::routes::targets,
        error::CtlError,
        parse,
        rehearsing::{all_routes, length},
        table::Table,
        terminal::Progress,
    },
    config::{Loaded, Route},
    history::{
        account::{
            Account, Collector,
            report::{Report, Row, Terms},
        },
        decision_log::{Muted, Query},
    },
};

const PERIOD_MAX: TimeDelta = TimeDelta::days(93);
/// Lines about lost firings, without `-o extended`.
const LOST_MAX: usize = 20;

#[derive(Debug, clap::Args)]
pub struct ReplayArgs {
    /// A Prometheus that has the series ALERTS. May be repeated.
    #[arg(long = "prometheus.url", value_name = "URL", required = true)]
    prometheus: Vec<String>,
    /// How to connect to it: a file in the form of http_config.
    #[arg(long = "prometheus.http.config.file", value_name = "FILE", value_parser = existing_file)]
    http_config_file: Option<PathBuf>,
    /// An external label that it does not tell: name=value. May be repeated.
    #[arg(long, value_name = "LABEL")]
    label: Vec<String>,
    /// How exactly starts and ends are read. At most the interval at which rules are evaluated.
    #[arg(long, value_name = "DURATION", default_value = "15s", value_parser = duration)]
    step: Duration,
    #[command(flatten)]
    period: PeriodArgs,
    /// Fail if the second file notifies nobody of a firing that the first notifies.
    #[arg(long = "exit-code")]
    exit_code: bool,
    /// One file, or the old and the new one.
    #[arg(value_name = "FILE", value_parser = existing_file, required = true, num_args = 1..=2)]
    files: Vec<PathBuf>,
}

/// What one file would have sent.
struct Played {
    report: Report,
    /// The first notification of each firing to anybody, by alert and start.
    notified: HashMap<(Fingerprint, Time), Time>,
    /// Why the others were not notified.
    reasons: HashMap<(Fingerprint, Time), String>,
}

#[derive(Serialize)]
struct Lost {
    firings: usize,
    value: String,
    reason: String,
}

/// # Errors
/// A flag or a file is wrong, or Prometheus does not answer; with `--exit-code` also if a firing is lost.
pub async fn run(args: &ReplayArgs, context: &Context, out: &mut dyn Write) -> Result<(), CtlError> {
    let (terms, (from, until)) = (args.period.terms()?, period(&args.period, context.clock.now())?);
    let files = args.files.iter().map(|path| context.load(path)).collect::<Result<Vec<_>, _>>()?;
    if files.len() == 1 && args.exit_code || files.len() == 2 && args.period.csv {
        return Err(CtlError::Text("--exit-code needs two files, and --csv one".to_owned()));
    }
    let longest = |of: fn(&Route) -> Duration| {
        let routes = files.iter().flat_map(|file| all_routes(&file.config.route));
        routes.map(|route| delta(of(route))).max().unwrap_or_default().min(TimeDelta::days(1))
    };
    // Standing alerts would otherwise look new, and the last ones lost.
    let (start, end) = (
        from - longest(|route| route.repeat_interval),
        until + longest(|route| route.group_wait.max(route.group_interval)),
    );
    let (firings, warnings) = fetch(args, context, (start.trunc_subsecs(0), until)).await?;
    let (silences, about_silences) = silences(context, (start, until), &terms).await?;
    let script =
        Script { start: start.trunc_subsecs(0), end, firings: rehearsal::joined(&firings), silences, reload: None };
    drop(firings);
    let mut played =
        files.iter().map(|file| play(file, &script, (from, until), &terms, context)).collect::<Result<Vec<_>, _>>()?;
    played.iter_mut().for_each(|each| each.report.gaps.extend(warnings.iter().cloned()));
    let counted: Vec<&Firing> =
        script.firings.iter().filter(|firing| firing.until.is_none_or(|end| end > from)).collect();
    if context.globals.output != Output::Json && !args.period.csv {
        let alerts: BTreeSet<_> = counted.iter().map(|firing| firing.labels.fingerprint()).collect();
        writeln!(out, "{} firings of {} alerts. Silences: {about_silences}.", counted.len(), alerts.len())?;
    }
    match played.as_slice() {
        [old, new] => match compare(old, new, &counted, &terms, context.globals.output, out)? {
            lost if lost > 0 && args.exit_code => {
                Err(CtlError::Text(format!("{lost} firing(s) are no longer notified")))
            }
            _ => Ok(()),
        },
        all => all.iter().try_for_each(|only| report::print(&only.report, &args.period, context.globals.output, out)),
    }
}

fn period(args: &PeriodArgs, now: Time) -> Result<(Time, Time), CtlError> {
    let until = args.until.as_ref().map_or(Ok(now), |text| moment("until", text, now))?.min(now);
    let from = args.since.as_ref().map_or(Ok(until - TimeDelta::days(7)), |text| moment("since", text, now))?;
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
    // The login of Alertmanager is not for Prometheus.
    let globals = Globals { http_config_file: args.http_config_file.clone(), ..context.globals.clone() };
    let (labels, step) = (parse::pairs(context.mode, &args.label)?, delta(Duration::from_secs(args.step.as_secs())));
    let mut progress = Progress::new("reading hours", hours(from, until) * args.prometheus.len(), &context.clock);
    let (mut firings, mut warnings) = (Vec::new(), Vec::new());
    for url in &args.prometheus {
        let mut source = Source { url, globals: &globals, step, warnings: Vec::new() };
        let found =
            source.firings((from, until), &labels, FIRINGS_MAX.saturating_sub(firings.len()), &mut progress).await;
        firings.extend(found.map_err(|error| match error {
            CtlError::Url { url, why } => CtlError::Text(format!("--prometheus.url: {url}: {why}")),
            other => other,
        })?);
        warnings.extend(source.warnings);
    }
    Ok((firings, warnings))
}

fn hours(from: Time, until: Time) -> usize {
    usize::try_from((until - from).num_hours()).unwrap_or(0)
}

/// Those of `--alertmanager.url`, and a word about them.
async fn silences(
    context: &Context,
    (from, until): (Time, Time),
    terms: &Terms,
) -> Result<(Vec<ScriptedSilence>, String), CtlError> {
    if !context.has_url() {
        return Ok((Vec::new(), "none (give --alertmanager.url)".to_owned()));
    }
    let mut all = Vec::new();
    for silence in context.server().await?.silences(&[]).await?.into_iter().map(|item| item.value) {
        let (starts_at, ends_at) = (silence.starts_at.0.to_utc(), silence.ends_at.0.to_utc());
        if starts_at.max(from) < ends_at.min(until) {
            let matchers = silence
                .matchers
                .iter()
                .map(|it| Matcher::new(MatchOp::from_flags(it.is_regex, it.is_equal), &*it.name, &*it.value));
            // The windows of a recurring silence are listed one by one.
            let comment = if silence.comment.starts_with(crate::state::silence::ACK_PREFIX) {
                silence.comment
            } else {
                String::new()
            };
            all.push(ScriptedSilence {
                matchers: matchers.collect::<Result<_, _>>()?,
                comment,
                from: starts_at,
                until: Some(ends_at),
            });
        }
    }
    let oldest = all.iter().filter_map(|silence| silence.until).min().filter(|end| *end < until);
    let oldest = oldest.map(|end| format!("; the oldest that the server still has ended {}", terms.time(end)));
    let about = format!("{}{}", all.len(), oldest.unwrap_or_default());
    Ok((all, about))
}

fn play(
    file: &Loaded,
    script: &Script,
    (from, until): (Time, Time),
    terms: &Terms,
    context: &Context,
) -> Result<Played, CtlError> {
    let mut collector = Collector::new(&Query { since: Some(from), ..Query::default() }, until);
    let (mut progress, mut done) =
        (Progress::new("replaying hours", hours(script.start, script.end), &context.clock), 0);
    let mut notified = HashMap::new();
    rehearsal::rehearse(file, context.mode, script, |event| {
        match event {
            Event::Sent(sent) => {
                for (alert, firing) in
                    sent.notification.fingerprinted().filter(|(_, alert)| !alert.resolved_at(sent.notification.now))
                {
                    notified.entry((alert, firing.starts_at)).or_insert(sent.notification.now);
                }
            }
            Event::Decided(decision) => {
                (done..hours(script.start, decision.at)).for_each(|_| progress.step());
                done = hours(script.start, decision.at);
                collector.add(&decision);
            }
        }
        ControlFlow::Continue(())
    })?;
    let account = collector.finish(&[]);
    let unnotified = script.firings.iter().filter(|firing| !notified.contains_key(&key(firing)));
    let reasons = unnotified.map(|firing| (key(firing), reason(firing, file, &account))).collect();
    Ok(Played { report: Report::of(&account, from, terms, &[], from), notified, reasons })
}

fn key(firing: &Firing) -> (Fingerprint, Time) {
    (firing.labels.fingerprint(), firing.from)
}

fn reason(firing: &Firing, file: &Loaded, account: &Account) -> String {
    let mut routes = targets(&file.config.route, &firing.labels);
    let receivers = routes.iter().map(|route| &*route.receiver).collect::<Vec<_>>().join(", ");
    routes.retain(|route| {
        file.config.receiver(&route.receiver).is_some_and(|receiver| !receiver.integrations.is_empty())
    });
    let Some(wait) = routes.iter().map(|route| route.group_wait).min() else {
        return format!("goes to {receivers}, without an integration");
    };
    let mutes = account.alerts.get(&key(firing).0).into_iter().flat_map(|past| &past.mutes);
    let mut mutes = mutes.filter(|mute| firing.from <= mute.last && firing.until.is_none_or(|until| mute.from < until));
    match mutes.next().map(|mute| &*mute.by) {
        Some(Muted::Silences(_)) => "silenced".to_owned(),
        Some(Muted::Inhibited { rule, .. }) => format!("inhibited by inhibit_rules[{rule}]"),
        Some(Muted::MuteIntervals(names)) => format!("muted by {}", names.join(", ")),
        Some(Muted::OutsideActiveIntervals(names)) => format!("outside of {}", names.join(", ")),
        None if firing.until.is_some_and(|until| until - firing.from <= delta(wait)) => {
            format!("over before group_wait ({})", length(wait))
        }
        None => "over before the next flush of its group, or muted then".to_owned(),
    }
}

/// Prints what the new file changes, and returns the number of lost firings.
fn compare(
    old: &Played,
    new: &Played,
    firings: &[&Firing],
    terms: &Terms,
    form: Output,
    out: &mut dyn Write,
) -> Result<usize, CtlError> {
    let (mut lost, mut delays, mut added) = (BTreeMap::<_, usize>::new(), Vec::new(), 0);
    for firing in firings {
        match (old.notified.get(&key(firing)), new.notified.get(&key(firing))) {
            (Some(_), None) => {
                *lost
                    .entry((firing.labels.get(&terms.by).unwrap_or("(none)"), new.reasons.get(&key(firing))))
                    .or_default() += 1
            }
            (Some(before), Some(after)) => {
                delays.extend((*after - *before).to_std().ok().filter(|delay| delay.as_secs() > 0))
            }
            (None, after) => added += usize::from(after.is_some()),
        }
    }
    let as_line = |((value, reason), firings): ((&str, Option<&String>), usize)| Lost {
        firings,
        value: value.to_owned(),
        reason: reason.cloned().unwrap_or_default(),
    };
    let mut lost: Vec<Lost> = lost.into_iter().map(as_line).collect();
    lost.sort_by_key(|lost| std::cmp::Reverse(lost.firings));
    let (count, longest) =
        (lost.iter().map(|lost| lost.firings).sum(), delays.iter().max().map_or(0, Duration::as_secs));
    if form == Output::Json {
        let later = serde_json::json!({ "firings": delays.len(), "secondsAtMost": longest });
        writeln!(
            out,
            "{}",
            serde_json::json!({ "old": old.report, "new": new.report, "lost": lost, "later": later, "added": added })
        )?;
        return Ok(count);
    }
    report::print_period(&new.report, terms, out)?;
    writeln!(out, "\n{}", receivers(&old.report, &new.report))?;
    writeln!(out, "No longer notified to anybody: {count} firings")?;
    let mut table = Table::default();
    for Lost { firings, value, reason } in
        lost.iter().take(if form == Output::Extended { usize::MAX } else { LOST_MAX })
    {
        table.open_row(&[&format!("{firings:>6}"), value, reason]);
    }
    write!(out, "{}", table.text())?;
    let by = if longest > 0 { format!(", by at most {}", length(Duration::from_secs(longest))) } else { String::new() };
    writeln!(out, "Notified later: {} firings{by}\nNotified only now: {added} firings", delays.len())?;
    Ok(count)
}

fn receivers(old: &Report, new: &Report) -> String {
    let mut rows: BTreeMap<(&str, &str), [Row; 2]> = BTreeMap::new();
    for (side, report) in [old, new].into_iter().enumerate() {
        report
            .receivers
            .iter()
            .for_each(|row| rows.entry((&row.receiver, &row.integration)).or_default()[side] = row.clone());
    }
    let mut table = Table::default();
    table.open_row(&["Receiver", "Integration", "Firing", "At night", "Repeats", "Resolved"]);
    for ((receiver, integration), [old, new]) in &rows {
        let cell = |of: fn(&Row) -> usize| {
            if of(old) == of(new) { of(new).to_string() } else { format!("{} -> {}", of(old), of(new)) }
        };
        table.open_row(&[
            receiver,
            integration,
            &cell(|row| row.firing),
            &cell(|row| row.at_night),
            &cell(|row| row.repeats),
            &cell(|row| row.resolved),
        ]);
    }
    table.text()
}
