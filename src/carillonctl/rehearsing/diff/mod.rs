//! `diff`: shows how a new configuration changes who is notified of which alerts, and when.
//!
//! `sides` loads the two configurations, `derived` generates example alerts, and `compare` finds the effects on each
//! alert. Pairs are arrays of two, and their index is called the *side*: 0 for the old configuration, 1 for the new
//! one. A *pager* is an integration that wakes somebody.

mod compare;
mod derived;
mod explanations;
mod expressions;
mod fallbacks;
mod hours;
mod inhibitions;
mod pagers;
mod sides;
mod space;
#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeMap, BTreeSet},
    io::Write,
    path::{Path, PathBuf},
    slice,
    time::Duration,
};

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use self::{
    compare::Comparison,
    derived::Derived,
    fallbacks::Fallbacks,
    pagers::{Names, Pagers},
    sides::Sides,
};
use super::{
    destinations::{Destinations, Routes},
    effects::{Effect, Effects, Weight, some_of},
    settings, unsendable,
    wording::length,
};
use crate::{
    alert::Labels,
    carillonctl::{
        args::{Output, duration, existing_file},
        context::Context,
        error::CtlError,
        parse,
        server::{AlertFilter, Server},
        terminal::{self, wrapped},
    },
    config::{Loaded, Route},
    template::Templates,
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
    /// Fail only for these changes, separated by commas, or if the files cannot be compared. A file that fixes a
    /// broken one passes.
    #[arg(long = "fail-on", value_name = "CHANGES", value_delimiter = ',')]
    fail_on: Vec<Weight>,
    /// Receivers that are pagers too; may be repeated. The default pagers are those with a pager service, and webhooks
    /// and mails with a word like pager or on-call in their name.
    #[arg(long = "add-pager", value_name = "REGEX", value_parser = Names::parse)]
    added_pagers: Vec<Names>,
    /// The receivers that are pagers, instead of the default ones.
    #[arg(long, value_name = "REGEX", value_parser = Names::parse)]
    pager: Option<Names>,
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

/// A set of alerts to compare, with a description of where they come from.
struct Source {
    /// Where the alerts come from, worded to follow "Compared the alerts".
    origin: String,
    alerts: BTreeSet<Labels>,
}

/// What `diff` has found: the effects of the new configuration, the alerts that were compared, and what may have been
/// missed.
#[derive(Default)]
struct Findings {
    effects: Effects,
    sources: Vec<Source>,
    /// The reasons why the comparison may have missed a difference.
    caveats: Vec<String>,
}

/// Compares two configurations, and prints the effects of the change.
///
/// # Errors
/// A file or the server's response is invalid. With `--exit-code` or `--fail-on`, also if a change that they name is
/// found, or if the comparison is incomplete.
pub async fn run(args: &DiffArgs, context: &Context, out: &mut dyn Write) -> Result<(), CtlError> {
    let wants_its_alerts = args.alerts.is_none() && context.is_given("alertmanager.url") && context.has_url();
    let needs_server = args.files.len() < 2 || wants_its_alerts;
    let server = if needs_server { Some(context.server().await?) } else { None };

    let Sides { old, new } = Sides::load(&args.files, args.old_extra_file.as_deref(), server.as_ref(), context).await?;
    let old = match old {
        Ok(old) => old,
        Err(error) if args.exit_code || args.fail_on.is_empty() => return Err(error),
        Err(error) => return pass_fixed_file(args, &error, &new, context.globals.output, out),
    };

    let files = [&old, &new];
    let destinations =
        if args.files.len() == 2 { Destinations::of_files(files, &args.files) } else { Destinations::as_shown(files) };
    let pagers = pagers(args, &destinations)?;
    let comparison = Comparison::new(&destinations, &pagers, args.delay_max, context.clock.now());

    let mut findings = Findings::default();
    if let Some(file) = &args.alerts {
        findings.add_given(&comparison, format!("of {}", file.display()), of_alerts_file(file)?);
    } else if let Some(server) = &server {
        findings.add_given(&comparison, format!("of {}", server.shown()), active(server).await?);
    }

    let fallbacks = Fallbacks::of(&destinations);
    if args.derived || args.alerts.is_none() {
        findings.add_derived(&comparison, &fallbacks);
    }

    let has_no_alert = findings.sources.iter().all(|source| source.alerts.is_empty());
    let alarms = fallbacks.alerts();
    if !alarms.is_empty() {
        findings.sources.push(Source { origin: "that Carillon raises for a fallback".to_owned(), alerts: alarms });
    }

    let alerts = findings.alerts();
    fallbacks.add_replaced(&mut findings.effects, &pagers, &alerts);
    comparison.add_routing(&mut findings.effects, &alerts);
    comparison.add_paging(&mut findings.effects, &alerts);
    unsendable::add_to(&mut findings.effects, files, &destinations, &alerts, context).await?;
    findings.print(args, &comparison, context.globals.output, out)?;

    let caveat =
        if has_no_alert { Some("no alert was compared") } else { findings.caveats.first().map(String::as_str) };
    verdict(args, &findings.effects, caveat)
}

fn pagers<'c>(args: &DiffArgs, destinations: &'c Destinations<'c>) -> Result<Pagers<'c>, CtlError> {
    let chosen = args.pager.iter().map(|names| ("--pager".to_owned(), names));
    let added = args.added_pagers.iter().map(|names| (format!("--add-pager={}", names.text), names));
    for (flag, names) in chosen.chain(added) {
        if Pagers::of(destinations, Some(names), &[]).names().is_empty() {
            let outlets = destinations.all.iter().flatten().flatten();
            let known: BTreeSet<&str> = outlets.map(|outlet| outlet.receiver).collect();
            let known = if known.is_empty() { "none".to_owned() } else { some_of(&known) };
            return Err(CtlError::NoSuchPager { flag, known });
        }
    }

    let pagers = Pagers::of(destinations, args.pager.as_ref(), &args.added_pagers);
    if pagers.names().is_empty() && args.fail_on.contains(&Weight::Pager) {
        terminal::warn(
            "no receiver is known as a pager, so --fail-on=pager checks nothing. Name yours with --add-pager.",
        );
    }
    Ok(pagers)
}

/// Returns the output lines that name the receivers that `diff` treats as pagers, which wake somebody. They also name
/// the receivers that would be pagers by default, but that `--pager` excludes.
fn pager_lines(pagers: &Pagers<'_>) -> String {
    let names = Vec::from_iter(pagers.names()).join(", ");
    let names = if names.is_empty() { "none is known; name yours with --add-pager" } else { &names };
    let mut lines = wrapped(&format!("Pagers: {names}"), "    ");

    let left_out = Vec::from_iter(pagers.left_out()).join(", ");
    if !left_out.is_empty() {
        lines +=
            &wrapped(&format!("Left out by --pager: {left_out}. Use --add-pager instead to check them too."), "    ");
    }
    lines
}

/// Handles the case that the old configuration file is invalid, with the error `old`. It only validates `new` and
/// reports that nothing was compared, because a CI check must pass the commit that fixes a broken file.
fn pass_fixed_file(
    args: &DiffArgs,
    old: &CtlError,
    new: &Loaded,
    form: Output,
    out: &mut dyn Write,
) -> Result<(), CtlError> {
    Templates::load(&new.config.templates)?;
    let destinations = Destinations::of_files([new, new], &args.files);
    let pagers = pagers(args, &destinations)?;

    let text = format!("Nothing was compared: the new file loads, but the old one does not: {old}");
    if form != Output::Json {
        return Ok(write!(out, "{}", wrapped(&text, "    "))?);
    }

    terminal::warn(&text);
    let mut all = json!({ "alerts": 0, "sources": [], "changed": [], "settings": {}, "pagers": pagers.names() });
    all["pagersLeftOut"] = json!(pagers.left_out());
    all["notCompared"] = json!([text]);
    Ok(writeln!(out, "{all}")?)
}

impl Findings {
    fn alerts(&self) -> BTreeSet<Labels> {
        self.sources.iter().flat_map(|source| source.alerts.iter().cloned()).collect()
    }

    fn print(
        &self,
        args: &DiffArgs,
        comparison: &Comparison<'_>,
        form: Output,
        out: &mut dyn Write,
    ) -> Result<(), CtlError> {
        match form {
            Output::Json => return Ok(writeln!(out, "{}", self.json(comparison))?),
            Output::Simple => write!(out, "{}", self.effects.folded())?,
            Output::Extended => write!(out, "{}", self.effects.listed())?,
        }

        if args.pager.is_some() || !args.added_pagers.is_empty() || args.fail_on.contains(&Weight::Pager) {
            write!(out, "{}", pager_lines(comparison.pagers))?;
        }

        let settings = changed_settings(comparison.destinations, &self.alerts());
        Ok(write!(out, "{}", summary(&self.effects, &settings, &self.sources))?)
    }

    fn json(&self, comparison: &Comparison<'_>) -> Value {
        let alerts = self.alerts();
        let changed: Value =
            alerts.iter().filter_map(|alert| changed(comparison.destinations, alert, &self.effects)).collect();
        let sources: Value =
            self.sources.iter().map(|it| json!({ "origin": it.origin, "alerts": it.alerts.len() })).collect();

        json!({
            "alerts": alerts.len(),
            "sources": sources,
            "changed": changed,
            "settings": changed_settings(comparison.destinations, &alerts),
            "pagers": comparison.pagers.names(),
            "pagersLeftOut": comparison.pagers.left_out(),
            "notCompared": self.caveats,
        })
    }

    /// Compares how the two configurations treat real `alerts` from a file or a server, and adds the findings. The
    /// alerts are assumed to fire together, so they may inhibit each other.
    fn add_given(&mut self, comparison: &Comparison<'_>, origin: String, alerts: Vec<Labels>) {
        comparison.add_inhibition(&mut self.effects, &alerts, &[]);

        let alerts = alerts.into_iter().filter(|alert| !alert.is_empty()).collect();
        self.sources.push(Source { origin, alerts });
    }

    fn add_derived(&mut self, comparison: &Comparison<'_>, fallbacks: &Fallbacks<'_>) {
        let mut derived = Derived::of(comparison);
        fallbacks.correct(&mut derived);

        for (target, source) in derived.pairs {
            comparison.add_inhibition(&mut self.effects, slice::from_ref(&target), &[source]);
            derived.alerts.insert(target);
        }

        self.caveats.extend(derived.incomparable);
        if derived.is_cut_short {
            self.caveats.push("the routes are too many to derive all alerts; give some with --alerts".to_owned());
        }

        self.sources.push(Source {
            origin: "derived from the routes and rules of both configurations".to_owned(),
            alerts: derived.alerts,
        });
    }
}

/// Decides whether `diff` fails, given the `effects` found and the flags `--exit-code` and `--fail-on`. `caveat` says
/// why the comparison is incomplete. It is an error with one of these flags, and otherwise a warning.
fn verdict(args: &DiffArgs, effects: &Effects, caveat: Option<&str>) -> Result<(), CtlError> {
    let failing = effects.failing().count();
    if args.exit_code && failing > 0 {
        let elsewhere = effects.failing().filter(|alert| effects.goes_elsewhere(alert)).count();
        return Err(if elsewhere > 0 { CtlError::GoElsewhere(elsewhere) } else { CtlError::ComeLater(failing) });
    }

    let chosen = effects.count(&args.fail_on);
    if chosen > 0 {
        return Err(CtlError::FailOn(chosen));
    }

    let Some(caveat) = caveat else { return Ok(()) };
    if args.exit_code || !args.fail_on.is_empty() {
        return Err(CtlError::Text(caveat.to_owned()));
    }

    terminal::warn(caveat);
    Ok(())
}

/// Fetches the labels of all the server's alerts. Muted alerts are included, since they may be notified later.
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

/// Returns, for each receiver, the names of the settings that the new configuration changes, such as
/// `slack_configs[0].title`. Added and removed integrations are left out. A key of a route's `labels` is included if it
/// changes for one of `alerts`.
fn changed_settings<'c>(
    destinations: &'c Destinations<'c>,
    alerts: &BTreeSet<Labels>,
) -> BTreeMap<&'c str, BTreeSet<String>> {
    let mut changed: BTreeMap<&str, BTreeSet<String>> = BTreeMap::new();
    for [old, new] in &destinations.all {
        let Some(old) = old.first() else { continue };
        for new in new {
            for key in settings::changed(&old.keys, &new.keys) {
                changed
                    .entry(new.receiver)
                    .or_default()
                    .insert(format!("{}.{key}", settings::path_of(new.integration)));
            }
        }
    }

    let mut all_routes = destinations.configs.iter().flat_map(|config| config.route.all_routes());
    if all_routes.any(|route| !route.labels.is_empty()) {
        for routes in alerts.iter().flat_map(|alert| destinations.reached_by(alert).into_values()) {
            let (Some(_), Some(&new)) = (routes[0].first(), routes[1].first()) else { continue };
            for name in changed_labels(&routes) {
                changed.entry(&new.receiver).or_default().insert(format!("route.labels.{name}"));
            }
        }
    }
    changed
}

/// Returns the keys whose values differ between the `labels` settings of the old and the new `routes`. The values are
/// never shown, because one may be a paging service's API key.
fn changed_labels<'c>(routes: &Routes<'c>) -> Vec<&'c str> {
    let [old, new] =
        routes.each_ref().map(|side| BTreeSet::from_iter(side.iter().copied().flat_map(Route::label_templates)));
    old.symmetric_difference(&new).map(|(name, _)| *name).collect()
}

/// Returns the last lines of the output of `diff`: the changed receiver settings, and how many alerts are affected in
/// each of `sources`, the compared sets of alerts.
fn summary(effects: &Effects, settings: &BTreeMap<&str, BTreeSet<String>>, sources: &[Source]) -> String {
    let mut equal: BTreeMap<String, BTreeSet<&str>> = BTreeMap::new();
    for (receiver, keys) in settings {
        equal.entry(Vec::from_iter(keys.iter().cloned()).join(", ")).or_default().insert(receiver);
    }
    let mut lines: Vec<String> =
        equal.iter().map(|(keys, names)| format!("Other settings of {}: {keys}", some_of(names))).collect();

    for Source { origin, alerts } in sources {
        let elsewhere = alerts.iter().filter(|alert| effects.goes_elsewhere(alert)).count();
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

/// Returns the JSON with the old and new routes and the effects of `alert`, or `None` if nothing changes for it.
fn changed(destinations: &Destinations<'_>, alert: &Labels, effects: &Effects) -> Option<Value> {
    let [old, new] = [0, 1].map(|side| shown_routes(destinations.routes(side, alert)));
    let own = || effects.0.get(alert).into_iter().flatten();
    let texts = own().map(Effect::text).collect::<BTreeSet<_>>();
    if old == new && texts.is_empty() {
        return None;
    }

    let elsewhere = effects.goes_elsewhere(alert);
    let worse = own().any(|effect| effect.weight <= Weight::Worse);
    Some(json!({ "labels": alert, "old": old, "new": new, "elsewhere": elsewhere, "worse": worse, "effects": texts }))
}

/// One route of an alert in the JSON output: its receiver, grouping, timers and time intervals.
#[derive(PartialEq, Eq, PartialOrd, Ord, Serialize)]
struct ShownRoute {
    receiver: String,
    group_by: String,
    times: String,
    /// The names of the mute time intervals, a semicolon, and the names of the active time intervals.
    mutes: String,
}

/// Converts `routes` for the JSON output. They are sorted, since their order does not change what is sent.
fn shown_routes(routes: Vec<&Route>) -> Vec<ShownRoute> {
    let mut routes: Vec<ShownRoute> = routes.into_iter().map(shown_route).collect();
    routes.sort();
    routes
}

fn shown_route(route: &Route) -> ShownRoute {
    ShownRoute {
        receiver: route.receiver.to_string(),
        group_by: compare::group_by(route),
        times: [route.group_wait, route.group_interval, route.repeat_interval].map(length).join("/"),
        mutes: [&route.mute_time_intervals, &route.active_time_intervals].map(|names| names.join(",")).join(";"),
    }
}
