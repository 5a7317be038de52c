//! `replay`: rehearses one or two configurations with the alerts that Prometheus had.

mod comparison;
mod episodes;
mod prometheus;
mod relabel;

use std::{
    collections::{BTreeSet, HashMap},
    io::Write,
    ops::ControlFlow,
    path::PathBuf,
    sync::Arc,
    time::Duration,
};

use chrono::{SubsecRound as _, TimeDelta};

use self::{
    comparison::Comparison,
    prometheus::{FIRINGS_MAX, Source},
};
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
        rehearsing::{all_routes, effects::integrations, length, renames::Renames, settings, unsendable},
        terminal::{Progress, wrapped},
    },
    config::{Loaded, Route},
    go::url::Url,
    history::{
        account::{
            Account, Collector,
            report::{Report, Terms},
        },
        decision_log::{Muted, Query},
    },
};

const PERIOD_MAX: TimeDelta = TimeDelta::days(93);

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

/// A receiver, with the kind and the index of an integration.
type Target = (Arc<str>, &'static str, usize);

/// What one file would have sent.
struct Played<'l> {
    file: &'l Loaded,
    account: Account,
    report: Report,
    /// The first notification of each firing to each integration, by alert and start.
    notified: HashMap<(Fingerprint, Time), Vec<(Target, Time)>>,
}

/// # Errors
/// A flag or a file is wrong, or Prometheus does not answer; with `--exit-code` also if a receiver is worse off.
pub async fn run(args: &ReplayArgs, context: &Context, out: &mut dyn Write) -> Result<(), CtlError> {
    let terms = args.period.terms()?;
    let (from, until) = period(&args.period, context.clock.now())?;
    let mut files = args.files.iter().map(|path| context.load(path)).collect::<Result<Vec<_>, _>>()?;
    if files.len() == 1 && args.exit_code || files.len() == 2 && args.period.csv {
        return Err(CtlError::Text("--exit-code needs two files, and --csv one".to_owned()));
    }
    if let ([old, new], [first, second]) = (files.as_mut_slice(), args.files.as_slice()) {
        let values = [&*old, &*new].map(|loaded| settings::of_file(loaded, [first, second]));
        *old = Renames::of([old, new], &values).apply(old);
    }
    let longest = |of: fn(&Route) -> Duration| {
        let routes = files.iter().flat_map(|file| all_routes(&file.config.route));
        routes.map(|route| delta(of(route))).max().unwrap_or_default().min(TimeDelta::days(1))
    };
    // Standing alerts would otherwise look new, and the last ones lost.
    let start = from - longest(|route| route.repeat_interval);
    let end = until + longest(|route| route.group_wait.max(route.group_interval));
    let (firings, warnings) = fetch(args, context, (start.trunc_subsecs(0), until)).await?;
    let (silences, about_silences) = if context.has_url() && (files.len() == 1 || context.is_given("alertmanager.url"))
    {
        silences(context, (start, until), &terms).await?
    } else {
        (Vec::new(), "none (give --alertmanager.url)".to_owned())
    };
    let script =
        Script { start: start.trunc_subsecs(0), end, firings: rehearsal::joined(&firings), silences, time_limit: None };
    drop(firings);
    let mut played =
        files.iter().map(|file| play(file, &script, (from, until), &terms, context)).collect::<Result<Vec<_>, _>>()?;
    played.iter_mut().for_each(|each| each.report.gaps.extend(warnings.iter().cloned()));
    let counted: Vec<&Firing> =
        script.firings.iter().filter(|firing| firing.until.is_none_or(|end| end > from)).collect();
    let alerts: BTreeSet<_> = counted.iter().map(|firing| firing.labels.clone()).collect();
    if context.globals.output != Output::Json && !args.period.csv {
        let urls: Vec<String> =
            args.prometheus.iter().filter_map(|url| Some(Url::parse_http(url).ok()?.masked())).collect();
        let amount = |count: usize, noun: &str| format!("{count} {noun}{}", if count == 1 { "" } else { "s" });
        let read = format!(
            "{} of {}, read from {}.",
            amount(counted.len(), "firing"),
            amount(alerts.len(), "alert"),
            urls.join(" and ")
        );
        write!(out, "{}{}", wrapped(&read, ""), wrapped(&format!("Silences: {about_silences}."), ""))?;
    }
    let [old, new] = played.as_slice() else {
        return played
            .iter()
            .try_for_each(|only| report::print(&only.report, &args.period, context.globals.output, out));
    };
    let mut comparison = Comparison::of([old, new], &counted, &terms, args.delay_max);
    alerts
        .iter()
        .for_each(|alert| comparison.effects.add_ends_and_heartbeats([&old.file.config, &new.file.config], alert));
    unsendable::add_to(&mut comparison.effects, [old.file, new.file], &alerts, context).await?;
    comparison.print([&old.report, &new.report], &terms, context.globals.output, out)?;
    match comparison.effects.failing().count() {
        _ if !args.exit_code => Ok(()),
        0 if counted.iter().any(|firing| old.notified.contains_key(&key(firing))) => Ok(()),
        0 => {
            Err(CtlError::Text("nothing was compared: the first file notifies of no firing in this period".to_owned()))
        }
        count => Err(CtlError::Text(format!("a receiver is worse off for {count} alert(s)"))),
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
    let labels = parse::pairs(context.mode, &args.label)?;
    let step = delta(Duration::from_secs(args.step.as_secs()));
    let mut progress = Progress::new("reading hours", hours(from, until) * args.prometheus.len(), &context.clock);
    let mut firings = Vec::new();
    let mut warnings = Vec::new();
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
    let mut all = Vec::new();
    for silence in context.server().await?.silences(&[]).await?.into_iter().map(|item| item.value) {
        let starts_at = silence.starts_at.0.to_utc();
        let ends_at = silence.ends_at.0.to_utc();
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

fn play<'l>(
    file: &'l Loaded,
    script: &Script,
    (from, until): (Time, Time),
    terms: &Terms,
    context: &Context,
) -> Result<Played<'l>, CtlError> {
    let mut collector = Collector::new(&Query { since: Some(from), ..Query::default() }, until);
    let mut progress = Progress::new("replaying hours", hours(script.start, script.end), &context.clock);
    let mut done = 0;
    let mut notified: HashMap<_, Vec<(Target, Time)>> = HashMap::new();
    rehearsal::rehearse(file, context.mode, script, |event| {
        match event {
            Event::Sent(sent) => {
                for (alert, firing) in
                    sent.notification.fingerprinted().filter(|(_, alert)| !alert.resolved_at(sent.notification.now))
                {
                    let target =
                        (Arc::clone(&sent.notification.receiver), sent.integration.kind, sent.integration.index);
                    let first = notified.entry((alert, firing.starts_at)).or_default();
                    if first.iter().all(|(known, _)| *known != target) {
                        first.push((target, sent.notification.now));
                    }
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
    Ok(Played { report: Report::of(&account, from, terms, &[], from), file, account, notified })
}

fn key(firing: &Firing) -> (Fingerprint, Time) {
    (firing.labels.fingerprint(), firing.from)
}

impl Played<'_> {
    /// Why the integration did not get the firing.
    fn reason(&self, firing: &Firing, (receiver, kind, index): &Target) -> String {
        let config = &self.file.config;
        let account = &self.account;
        let routes = targets(&config.route, &firing.labels);
        let Some(wait) = routes.iter().filter(|route| route.receiver == *receiver).map(|route| route.group_wait).min()
        else {
            return format!("goes to {}", routes.iter().map(|route| &*route.receiver).collect::<Vec<_>>().join(", "));
        };
        if !integrations(config, receiver).contains_key(&format!("{kind}[{index}]")) {
            return "the integration is gone".to_owned();
        }
        let mutes = account.alerts.get(&key(firing).0).into_iter().flat_map(|past| &past.mutes);
        let mut mutes =
            mutes.filter(|mute| firing.from <= mute.last && firing.until.is_none_or(|until| mute.from < until));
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
}
