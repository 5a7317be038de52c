//! `diff`: who is notified of which alerts, and when, under two configurations.

mod compare;
mod derived;
mod expressions;
mod hours;
mod pagers;
mod space;
#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeMap, BTreeSet},
    io::Write,
    path::{Path, PathBuf},
    slice,
    sync::Arc,
    time::Duration,
};

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use self::{compare::Comparison, derived::Derived, pagers::Pagers};
use super::{
    effects::{Effect, Effects, Weight, some_of},
    renames::Renames,
    settings, unsendable,
    wording::length,
};
use crate::{
    alert::Labels,
    carillonctl::{
        args::{Output, duration, existing_file},
        configuration::{loading, routes::targets},
        context::Context,
        error::CtlError,
        parse,
        server::{AlertFilter, Server},
        terminal::{self, wrapped},
    },
    config::{Config, Loaded, Route},
    go::re2::Anchored,
};

#[derive(Debug, clap::Args)]
pub struct DiffArgs {
    /// Label sets in JSON: a list of objects, or what `alert query -o json` prints.
    #[arg(long, value_name = "FILE", value_parser = existing_file)]
    alerts: Option<PathBuf>,
    /// Add alerts that are derived from the routes and rules to those of --alerts.
    #[arg(long)]
    derived: bool,
    /// Fail if an alert goes to other receivers, if a receiver is worse off, or if nothing was compared.
    #[arg(long = "exit-code")]
    exit_code: bool,
    /// Fail only for these changes, separated by commas, or if the files cannot be compared.
    #[arg(long = "fail-on", value_name = "CHANGES", value_delimiter = ',')]
    fail_on: Vec<Weight>,
    /// The receivers that are pagers. By default those with a pager service, or with a word like pager or on-call in
    /// their name.
    #[arg(long, value_name = "REGEX", value_parser = Anchored::new)]
    pager: Option<Anchored>,
    /// By how much a notification may be later than today.
    #[arg(long = "max-delay", value_name = "DURATION", default_value = "10m", value_parser = duration)]
    delay_max: Duration,
    /// The second file of the old configuration, if that is not --config.extra-file too.
    #[arg(long = "old-extra-file", value_name = "FILE", value_parser = existing_file)]
    old_extra_file: Option<PathBuf>,
    /// The old and the new file, or the new one.
    #[arg(value_name = "FILE", value_parser = existing_file, required = true, num_args = 1..=2)]
    files: Vec<PathBuf>,
}

/// Alerts that are compared.
struct Source {
    /// Where they come from, as the end of a sentence.
    origin: String,
    alerts: BTreeSet<Labels>,
}

/// The configurations that are compared.
struct Sides {
    old: Loaded,
    new: Loaded,
    /// The settings of the old and the new integrations.
    values: [settings::Values; 2],
}

/// What a comparison has found.
#[derive(Default)]
struct Findings {
    effects: Effects,
    sources: Vec<Source>,
    /// Why a difference may be missing.
    doubts: Vec<String>,
}

/// # Errors
/// A file or the server's answer is invalid; with `--exit-code` also if an alert goes elsewhere, or none was compared.
pub async fn run(args: &DiffArgs, context: &Context, out: &mut dyn Write) -> Result<(), CtlError> {
    let wants_its_alerts = args.alerts.is_none() && context.is_given("alertmanager.url") && context.has_url();
    let needs_server = args.files.len() < 2 || wants_its_alerts;
    let server = if needs_server { Some(context.server().await?) } else { None };

    let Sides { old: as_written, new, mut values } = Sides::load(args, server.as_ref(), context).await?;
    let renames = Renames::of([&as_written, &new], &values);
    let old = renames.apply(&as_written);
    values[0] = renames.apply_to_values(std::mem::take(&mut values[0]));

    let configs = [&*old.config, &*new.config];
    let pagers = &Pagers(args.pager.clone());
    let comparison =
        Comparison { configs, now: context.clock.now(), delay_max: args.delay_max, pagers, renames: &renames };

    let mut findings = Findings::default();
    if let Some(file) = &args.alerts {
        findings.add_given(&comparison, format!("of {}", file.display()), of_alerts_file(file)?);
    } else if let Some(server) = &server {
        findings.add_given(&comparison, format!("of {}", server.shown()), active(server).await?);
    }
    if args.derived || args.alerts.is_none() {
        findings.add_derived(&comparison);
    }

    let Findings { mut effects, sources, doubts } = findings;
    let alerts: BTreeSet<Labels> = sources.iter().flat_map(|source| source.alerts.iter().cloned()).collect();
    comparison.add_routing(&mut effects, &alerts);
    unsendable::add_to(&mut effects, [&old, &new], &alerts, context).await?;

    let settings = settings::changed(&values);
    match context.globals.output {
        Output::Json => {
            let changed: Vec<Value> =
                alerts.iter().filter_map(|alert| changed([&as_written.config, &new.config], alert, &effects)).collect();
            let sources: Vec<Value> =
                sources.iter().map(|it| json!({ "origin": it.origin, "alerts": it.alerts.len() })).collect();
            let all = json!({ "alerts": alerts.len(), "sources": sources, "changed": changed, "settings": settings });
            writeln!(out, "{all}")?;
        }
        Output::Simple => write!(out, "{}{}", effects.folded(), summary(&effects, &settings, &sources))?,
        Output::Extended => write!(out, "{}{}", effects.listed(), summary(&effects, &settings, &sources))?,
    }

    let doubt = if alerts.is_empty() { Some("no alert was compared") } else { doubts.first().map(String::as_str) };
    verdict(args, &effects, doubt)
}

impl Sides {
    async fn load(args: &DiffArgs, server: Option<&Server>, context: &Context) -> Result<Self, CtlError> {
        match (args.files.as_slice(), server) {
            ([first, second], _) => {
                let old_extra = args.old_extra_file.as_deref().or(context.globals.extra_file.as_deref());
                let old = loading::file(first, old_extra, context)?;
                let new = loading::load(second, context)?;

                let values = [&old, &new].map(|loaded| settings::of_file(loaded, [first, second]));
                Ok(Sides { old, new, values })
            }
            ([_], _) if args.old_extra_file.is_some() => {
                Err(CtlError::Text("--old-extra-file needs two files".to_owned()))
            }
            ([new], Some(server)) => {
                let mut old = loading::running(server, context).await?;
                let new = loading::load(new, context)?;
                // The server's template files are out of reach.
                Arc::make_mut(&mut old.config).templates.clone_from(&new.config.templates);

                let values = [&old, &new].map(settings::as_shown);
                Ok(Sides { old, new, values })
            }
            _ => Err(CtlError::NoConfig),
        }
    }
}

impl Findings {
    /// Adds alerts that fire together, and so may inhibit each other.
    fn add_given(&mut self, comparison: &Comparison<'_>, origin: String, alerts: Vec<Labels>) {
        comparison.add_inhibition(&mut self.effects, &alerts, &[]);

        let alerts = alerts.into_iter().filter(|alert| !alert.is_empty()).collect();
        self.sources.push(Source { origin, alerts });
    }

    fn add_derived(&mut self, comparison: &Comparison<'_>) {
        let mut derived = Derived::of(comparison.configs, comparison.pagers, comparison.delay_max);
        for (target, source) in derived.pairs {
            comparison.add_inhibition(&mut self.effects, slice::from_ref(&target), &[source]);
            derived.alerts.insert(target);
        }

        self.doubts.extend(derived.incomparable);
        if derived.is_cut_short {
            self.doubts.push("the routes are too many to derive all alerts; give some with --alerts".to_owned());
        }

        self.sources.push(Source {
            origin: "derived from the routes and rules of both configurations".to_owned(),
            alerts: derived.alerts,
        });
    }
}

/// Fails as `--exit-code` and `--fail-on` ask. Without them a doubt is only a warning.
fn verdict(args: &DiffArgs, effects: &Effects, doubt: Option<&str>) -> Result<(), CtlError> {
    let failing = effects.failing().count();
    if args.exit_code && failing > 0 {
        return Err(CtlError::GoElsewhere(failing));
    }

    let chosen = effects.count(&args.fail_on);
    if chosen > 0 {
        return Err(CtlError::Text(format!("{chosen} alert(s) have a change that --fail-on names")));
    }

    let Some(doubt) = doubt else { return Ok(()) };
    if args.exit_code || !args.fail_on.is_empty() {
        return Err(CtlError::Text(doubt.to_owned()));
    }

    terminal::warn(doubt);
    Ok(())
}

/// All alerts of the server, muted ones included, since they may be notified of later.
async fn active(server: &Server) -> Result<Vec<Labels>, CtlError> {
    let alerts = server.alerts(&AlertFilter::all()).await?;
    Ok(alerts.iter().map(|alert| parse::labels(&alert.value.labels)).collect())
}

fn of_alerts_file(path: &Path) -> Result<Vec<Labels>, CtlError> {
    #[derive(Deserialize)]
    #[serde(untagged)]
    enum Entry {
        Alert { labels: BTreeMap<String, String> },
        Labels(BTreeMap<String, String>),
    }

    let entries: Vec<Entry> = serde_json::from_str(&parse::file(path)?)
        .map_err(|source| CtlError::NotAlerts { path: path.to_owned(), source })?;
    Ok(entries.iter().map(|(Entry::Alert { labels } | Entry::Labels(labels))| parse::labels(labels)).collect())
}

/// The changed settings, and what was compared.
fn summary(effects: &Effects, settings: &BTreeMap<&str, BTreeSet<String>>, sources: &[Source]) -> String {
    let mut equal: BTreeMap<String, BTreeSet<&str>> = BTreeMap::new();
    for (receiver, keys) in settings {
        equal.entry(Vec::from_iter(keys.iter().cloned()).join(", ")).or_default().insert(receiver);
    }
    let mut lines: Vec<String> =
        equal.iter().map(|(keys, names)| format!("Other settings of {}: {keys}", some_of(names))).collect();

    for Source { origin, alerts } in sources {
        let elsewhere = alerts.iter().filter(|alert| effects.fails(alert)).count();
        let all = alerts.len();
        let others = alerts.iter().filter(|alert| effects.0.contains_key(alert)).count() - elsewhere;
        lines.push(format!("Compared the alerts {origin}:"));
        lines.push(format!(
            "{elsewhere} of {all} alert(s) go elsewhere, {others} to the same receivers in other groups or at other \
             times."
        ));
    }

    lines.iter().map(|line| wrapped(line, "    ")).collect()
}

/// The JSON of an alert that is notified differently.
fn changed(configs: [&Config; 2], alert: &Labels, effects: &Effects) -> Option<Value> {
    let [old, new] = configs.map(|config| destinations(config, alert));
    let own = || effects.0.get(alert).into_iter().flatten();
    let texts = own().map(Effect::text).collect::<BTreeSet<_>>();
    if old == new && texts.is_empty() {
        return None;
    }

    let elsewhere = effects.fails(alert);
    let worse = own().any(|effect| effect.weight <= Weight::Worse);
    Some(json!({ "labels": alert, "old": old, "new": new, "elsewhere": elsewhere, "worse": worse, "effects": texts }))
}

/// One receiver of an alert, with grouping and intervals.
#[derive(PartialEq, Eq, PartialOrd, Ord, Serialize)]
struct Destination {
    receiver: String,
    group_by: String,
    times: String,
    /// Names of mute intervals, a semicolon, and names of active ones.
    mutes: String,
}

/// Sorted, since the order of routes does not change what is sent.
fn destinations(config: &Config, labels: &Labels) -> Vec<Destination> {
    let mut destinations: Vec<Destination> = targets(&config.route, labels).into_iter().map(destination).collect();
    destinations.sort();
    destinations
}

fn destination(route: &Route) -> Destination {
    Destination {
        receiver: route.receiver.to_string(),
        group_by: compare::group_by(route),
        times: [route.group_wait, route.group_interval, route.repeat_interval].map(length).join("/"),
        mutes: [&route.mute_time_intervals, &route.active_time_intervals].map(|names| names.join(",")).join(";"),
    }
}
