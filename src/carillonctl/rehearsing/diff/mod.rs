//! `diff`: who is notified of which alerts, and when, under two configurations.

mod compare;
mod derived;
mod hours;
#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeMap, BTreeSet},
    io::Write,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use serde::Deserialize;

use self::{
    compare::{Changed, Comparison, Destination, WHILE, receivers},
    derived::{ALERTS_MAX, Derived},
};
use crate::{
    alert::{Labels, label_set},
    carillonctl::{
        Context,
        args::{Output, duration, existing_file},
        error::CtlError,
        parse,
        server::{AlertFilter, Server},
        table::Table,
        terminal,
    },
    config::{self, Config, Loaded, Route, places::places},
};

#[derive(Debug, clap::Args)]
pub struct DiffArgs {
    /// Label sets in JSON: a list of objects, or what `alert query -o json` prints.
    #[arg(long, value_name = "FILE", value_parser = existing_file)]
    alerts: Option<PathBuf>,
    /// Add alerts that are derived from the routes and rules to those of --alerts or the server.
    #[arg(long)]
    derived: bool,
    /// Fail if an alert goes to other receivers, or a notification of it would be lost or late.
    #[arg(long = "exit-code")]
    exit_code: bool,
    /// By how much a first notification may be later than today.
    #[arg(long = "max-delay", value_name = "DURATION", default_value = "10m", value_parser = duration)]
    delay_max: Duration,
    /// The old and the new file, or the new one.
    #[arg(value_name = "FILE", value_parser = existing_file, required = true, num_args = 1..=2)]
    files: Vec<PathBuf>,
}

/// # Errors
/// A file or the server's answer is invalid; with `--exit-code` also if an alert goes elsewhere.
pub async fn run(args: &DiffArgs, context: &Context, out: &mut dyn Write) -> Result<(), CtlError> {
    let needs_server = args.files.len() < 2 || (args.alerts.is_none() && context.has_url());
    let server = if needs_server { Some(context.server().await?) } else { None };
    let (old, new) = match (args.files.as_slice(), &server) {
        ([old, new, ..], _) => (context.load(old)?, context.load(new)?),
        ([new], Some(server)) => (running(server, context).await?, context.load(new)?),
        _ => return Err(CtlError::NoConfig),
    };
    let given = match (&args.alerts, &server) {
        (Some(file), _) => Some(of_alerts_file(file)?),
        (None, Some(server)) => Some(active(server).await?),
        (None, None) => None,
    };
    let derived = (args.derived || given.is_none()).then(|| Derived::of(&old.config, &new.config));
    let given = given.unwrap_or_default();
    let (mut alerts, mut scenes) =
        (BTreeSet::from_iter(given.iter().cloned()), vec![(given.len(), Vec::from_iter(&given))]);
    if let Some(derived) = &derived {
        alerts.extend(derived.alerts.iter().chain(derived.pairs.iter().map(|(target, _)| target)).cloned());
        scenes.extend(derived.pairs.iter().map(|(target, source)| (1, vec![target, source])));
        if derived.is_cut_short() {
            terminal::print_to_stderr(&format!("Warning: only the first {ALERTS_MAX} derived alerts are compared."));
        }
    }
    let comparison =
        Comparison { old: &old, new: &new, mode: context.mode, now: context.clock.now(), delay_max: args.delay_max };
    let (changed, settings) = (comparison.changes(&alerts, &scenes)?, changed_settings(&old, &new));
    let elsewhere = changed.iter().filter(|changed| changed.elsewhere).count();
    if context.globals.output == Output::Json {
        writeln!(out, "{}", serde_json::json!({ "alerts": alerts.len(), "changed": changed, "settings": settings }))?;
    } else {
        write!(out, "{}", if context.globals.output == Output::Simple { summary(&changed) } else { every(&changed) })?;
        for (receiver, keys) in &settings {
            writeln!(out, "Other settings of {receiver}: {}", keys.iter().cloned().collect::<Vec<_>>().join(", "))?;
        }
        let (all, others) = (alerts.len(), changed.len() - elsewhere);
        writeln!(
            out,
            "{elsewhere} of {all} alert(s) go elsewhere, {others} to the same receivers in other groups or at other times."
        )?;
    }
    if args.exit_code && elsewhere > 0 { Err(CtlError::GoElsewhere(elsewhere)) } else { Ok(()) }
}

async fn running(server: &Server, context: &Context) -> Result<Loaded, CtlError> {
    fn ungroup(route: &Route, ids: &[String]) -> Arc<Route> {
        let route = Route { routes: route.routes.iter().map(|child| ungroup(child, ids)).collect(), ..route.clone() };
        let is_listed = ids.iter().any(|id| **id == *route.id);
        Arc::new(if is_listed { Route { group_by: Vec::new(), group_by_all: false, ..route } } else { route })
    }
    let status = server.status().await?.value.config;
    let loaded = config::parse(&status.original, Path::new(""), &context.load_options())?;
    let route = ungroup(&loaded.config.route, &status.ungrouped_routes);
    // The templates are on the server.
    let config = Config { route, templates: Vec::new(), ..(*loaded.config).clone() };
    Ok(Loaded { config: Arc::new(config), ..loaded })
}

/// All alerts of the server, muted ones included, since they may be notified of later.
async fn active(server: &Server) -> Result<Vec<Labels>, CtlError> {
    let filter =
        AlertFilter { active: true, inhibited: true, silenced: true, unprocessed: true, ..AlertFilter::default() };
    Ok(server.alerts(&filter).await?.iter().map(|alert| parse::labels(&alert.value.labels)).collect())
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

/// For each receiver of both files, the keys that differ in integrations of both. Secrets cannot be compared, and paths
/// depend on where the file is.
fn changed_settings(old: &Loaded, new: &Loaded) -> BTreeMap<String, BTreeSet<String>> {
    let [old, new] = [old, new].map(|loaded| {
        let mut values = BTreeMap::new();
        for place in places(&loaded.original) {
            let Some((index, key)) = place.path.strip_prefix("receivers[").and_then(|rest| rest.split_once("]."))
            else {
                continue;
            };
            let receiver = index.parse().ok().and_then(|index: usize| loaded.config.receivers.get(index));
            let value = if place.key.ends_with("_file") { String::new() } else { place.value };
            values.extend(receiver.map(|receiver| ((receiver.name.to_string(), key.to_owned()), value)));
        }
        values
    });
    let mut changed: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for place @ (receiver, key) in old.keys().chain(new.keys()).filter(|place| old.get(place) != new.get(place)) {
        let Some((integration, _)) = key.split_once('.') else { continue };
        let integration = (place.0.clone(), integration.to_owned());
        if old.contains_key(&integration) && new.contains_key(&integration) {
            changed.entry(receiver.clone()).or_default().insert(key.clone());
        }
    }
    changed
}

/// One line for all alerts with the same change, the harmful ones first.
fn summary(changed: &[Changed]) -> String {
    let mut kinds = BTreeMap::new();
    for change in changed {
        let is_rerouted = receivers(&change.old) != receivers(&change.new);
        let side =
            |side: &[Destination]| if is_rerouted || change.old == change.new { names(side) } else { details(side) };
        let effects: BTreeSet<&str> = change.effects.iter().filter_map(|text| text.split(WHILE).next()).collect();
        let (count, example) =
            kinds.entry((!change.elsewhere, side(&change.old), side(&change.new), effects)).or_insert((0, change));
        *count += 1;
        if change.labels.len() < example.labels.len() {
            *example = change;
        }
    }
    let rows = kinds.into_iter().map(|((_, old, new, _), (count, example))| {
        (vec![format!("{count}"), old, new, label_set(&example.labels)], example)
    });
    with_effects(&["Alerts", "Old", "New", "Example"], rows.collect())
}

fn every(changed: &[Changed]) -> String {
    let row = |change| (Vec::new(), change);
    let mut rows: Vec<(Vec<String>, &Changed)> = changed.iter().map(row).collect();
    for (cells, change) in &mut rows {
        *cells = vec![label_set(&change.labels), details(&change.old), details(&change.new)];
    }
    with_effects(&["Labels", "Old", "New"], rows)
}

/// A table with the effects below each row. `!` marks those of an alert that goes elsewhere.
fn with_effects(head: &[&str], rows: Vec<(Vec<String>, &Changed)>) -> String {
    let mut text = String::new();
    let mut table = Table::default();
    table.row(head.iter().copied());
    for (cells, _) in &rows {
        let cells: Vec<String> = cells.iter().map(|cell| cell.replace(['\n', '\t'], " ")).collect();
        table.row(cells.iter().map(String::as_str));
    }
    let changes = std::iter::once(None).chain(rows.iter().map(|(_, change)| Some(change)));
    for (line, change) in table.text().lines().zip(changes).filter(|_| !rows.is_empty()) {
        text += &format!("{line}\n");
        for (change, effect) in
            change.iter().flat_map(|change| change.effects.iter().map(move |effect| (change, effect)))
        {
            text += &format!("  {} {effect}\n", if change.elsewhere { '!' } else { '-' });
        }
    }
    text
}

fn names(destinations: &[Destination]) -> String {
    receivers(destinations).into_iter().collect::<Vec<_>>().join(",")
}

fn details(destinations: &[Destination]) -> String {
    let one = |Destination { receiver, group_by, times, mutes }: &Destination| {
        let (mute, active) = mutes.split_once(';').unwrap_or_default();
        let named =
            |words: &str, names: &str| if names.is_empty() { String::new() } else { format!("; {words} {names}") };
        let by = if group_by.is_empty() { "-" } else { group_by };
        format!("{receiver} (by {by}; {times}{}{})", named("not during", mute), named("only during", active))
    };
    destinations.iter().map(one).collect::<Vec<_>>().join(", ")
}
