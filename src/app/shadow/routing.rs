//! The parts of Alertmanager's and Carillon's configurations that decide which receiver is notified, and when.
//!
//! "Theirs" means Alertmanager's, and "ours" means Carillon's.

use std::{collections::BTreeSet, path::Path, sync::Arc};

use chrono::TimeDelta;
use serde_json::{Map, Value, json};
use xxhash_rust::xxh64::xxh64;

use crate::{
    alert::{
        Labels, fingerprint_of,
        matcher::{Matchers, ParseMode},
    },
    base::clock::{Time, delta},
    config::{self, Config, InhibitRule, LoadOptions, Route},
    go::yaml,
    history::shadow::ConfigMatch,
    pipeline::Router,
};

/// The top-level sections of Alertmanager's configuration that are parsed as its status API shows them. The other
/// sections are not, because they have masked secrets and vary with Alertmanager's release.
const KEYS: [&str; 4] = ["route", "inhibit_rules", "time_intervals", "mute_time_intervals"];

/// A set of integrations, each as the receiver's name and a name such as `webhook[0]`.
type Integrations = BTreeSet<(String, String)>;

/// A hash of route, receiver and group labels, which identifies the same group in Alertmanager and in Carillon.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct GroupId(u64);

pub struct Routing {
    pub ours: Arc<Config>,
    /// Alertmanager's configuration, or Carillon's if Alertmanager's cannot be read.
    pub theirs: Arc<Config>,
    pub our_router: Router,
    pub their_router: Router,
    pub config_match: ConfigMatch,
    their_text: Arc<str>,
    their_integrations: Integrations,
    /// The keys of Carillon's routes at or below a `group_by: []`. Alertmanager's status omits an empty `group_by`, so
    /// that such a route seems to inherit its parent's.
    ungrouped: BTreeSet<Arc<str>>,
}

impl Routing {
    pub fn new(ours: Arc<Config>, their_text: Arc<str>, mode: ParseMode) -> Self {
        let read = read(&their_text, mode);
        let theirs = Arc::clone(read.as_ref().map_or(&ours, |(theirs, _)| theirs));
        let mut routing = Routing {
            our_router: Router::new(&ours.route),
            their_router: Router::new(&theirs.route),
            ungrouped: ungrouped(&ours.route),
            theirs,
            ours,
            config_match: ConfigMatch::Unreadable,
            their_text,
            their_integrations: Integrations::new(),
        };

        if let Some((_, integrations)) = read {
            routing.their_integrations = integrations;
            routing.config_match = routing.compare();
        }
        routing
    }

    pub fn is_of(&self, ours: &Arc<Config>, their_text: &str) -> bool {
        Arc::ptr_eq(&self.ours, ours) && *self.their_text == *their_text
    }

    pub fn group_of(&self, route: &Route, labels: &Labels) -> GroupId {
        let is_grouped = !self.ungrouped.contains(&route.key);
        let groups_by = |name: &str| is_grouped && (route.group_by_all || route.group_by.iter().any(|by| by == name));

        let values = fingerprint_of(labels.iter().filter(|(name, _)| groups_by(name)));
        GroupId(xxh64(route.key.as_bytes(), xxh64(route.receiver.as_bytes(), values.0)))
    }

    pub fn our_integrations(&self, receiver: &str) -> Vec<String> {
        let all = self.ours.receiver(receiver).into_iter().flat_map(|receiver| &receiver.integrations);
        all.map(|one| integration_name(one.kind, one.index)).collect()
    }

    pub fn they_have(&self, receiver: &str, integration: &str) -> bool {
        self.their_integrations.contains(&(receiver.to_owned(), integration.to_owned()))
    }

    /// Whether Alertmanager is known to have the inhibition `rule` too.
    pub fn they_share(&self, rule: &InhibitRule) -> bool {
        self.config_match != ConfigMatch::Unreadable
            && self.theirs.inhibit_rules.iter().any(|it| rule_definition(it) == rule_definition(rule))
    }

    fn compare(&self) -> ConfigMatch {
        let Routing { ours, theirs, their_integrations, .. } = self;
        let mut our_integrations = Integrations::new();
        for receiver in &ours.receivers {
            let names = receiver.integrations.iter().map(|one| integration_name(one.kind, one.index));
            our_integrations.extend(names.map(|name| (receiver.name.to_string(), name)));
        }

        let parts = [
            ("routes", self.is_same_route(&ours.route, &theirs.route)),
            ("integrations", our_integrations == *their_integrations),
            (
                "inhibition rules",
                ours.inhibit_rules.iter().map(rule_definition).eq(theirs.inhibit_rules.iter().map(rule_definition)),
            ),
            ("time intervals", ours.time_intervals == theirs.time_intervals),
        ];

        let different: Vec<&str> = parts.iter().filter(|(_, is_same)| !is_same).map(|(name, _)| *name).collect();
        if different.is_empty() { ConfigMatch::Same } else { ConfigMatch::Different(different.join(" and ")) }
    }

    fn is_same_route(&self, ours: &Route, theirs: &Route) -> bool {
        let timers = |route: &Route| [route.group_wait, route.group_interval, route.repeat_interval];
        let grouping = |route: &Route| (route.group_by_all, BTreeSet::from_iter(route.group_by.clone()));

        ours.receiver == theirs.receiver
            && ours.matchers == theirs.matchers
            && ours.continue_ == theirs.continue_
            && timers(ours) == timers(theirs)
            && (grouping(ours) == grouping(theirs) || self.ungrouped.contains(&ours.key))
            && ours.mute_time_intervals == theirs.mute_time_intervals
            && ours.active_time_intervals == theirs.active_time_intervals
            && ours.routes.len() == theirs.routes.len()
            && ours.routes.iter().zip(&theirs.routes).all(|(ours, theirs)| self.is_same_route(ours, theirs))
    }
}

/// Returns the parts of `rule` that decide which alerts it inhibits.
fn rule_definition(rule: &InhibitRule) -> (&Matchers, &Matchers, &[String]) {
    (&rule.source, &rule.target, &rule.equal)
}

pub fn integration_name(kind: &str, index: impl std::fmt::Display) -> String {
    format!("{kind}[{index}]")
}

/// Returns the longest time that an alert on `route` may wait for a flush.
pub fn flush_time(route: &Route) -> TimeDelta {
    delta(route.group_wait.max(route.group_interval))
}

pub fn is_muted(config: &Config, route: &Route, at: Time) -> bool {
    let is_now = |name: &String| config.time_intervals.get(name).is_some_and(|interval| interval.contains(at));
    let is_active = route.active_time_intervals.is_empty() || route.active_time_intervals.iter().any(is_now);
    !is_active || route.mute_time_intervals.iter().any(is_now)
}

fn ungrouped(route: &Route) -> BTreeSet<Arc<str>> {
    let is_grouped = |route: &Route| route.group_by_all || !route.group_by.is_empty();
    if !is_grouped(route) {
        return route.routes.iter().flat_map(|child| ungrouped(child)).collect();
    }

    route.all_routes().into_iter().filter(|below| !is_grouped(below)).map(|below| Arc::clone(&below.key)).collect()
}

/// Parses the configuration `text` from Alertmanager's status. The receivers keep only their names, and their
/// integrations are returned separately. Returns `None` if the text cannot be parsed.
fn read(text: &str, mode: ParseMode) -> Option<(Arc<Config>, Integrations)> {
    let mut file: Map<String, Value> = yaml::from_str(text).ok()?;

    let mut integrations = Integrations::new();
    let mut names = Vec::new();
    for receiver in file.get("receivers")?.as_array()? {
        let name = receiver.get("name")?.as_str()?;
        names.push(json!({ "name": name }));

        for (key, list) in receiver.as_object()? {
            let Some(kind) = key.strip_suffix("_configs") else { continue };
            let indices = 0..list.as_array().map_or(0, Vec::len);
            integrations.extend(indices.map(|index| (name.to_owned(), integration_name(kind, index))));
        }
    }

    file.retain(|key, _| KEYS.contains(&key.as_str()));
    file.insert("receivers".to_owned(), Value::Array(names));
    let options = LoadOptions { mode, ..LoadOptions::default() };
    let loaded = config::parse(&Value::Object(file).to_string(), Path::new(""), &options).ok()?;
    Some((loaded.config, integrations))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{base::random::Random, config::Loaded};

    const FILE: &str = "
route:
  receiver: a
  group_by: [alertname]
  routes:
  - {match: {code: '500'}, match_re: {job: 'a|b'}, group_by: [], group_wait: 1m, mute_time_intervals: [night]}
receivers: [{name: a, webhook_configs: [{url: 'http://a.invalid/'}]}]
inhibit_rules: [{source_matchers: [x=y], target_matchers: [x=z], equal: [site]}]
time_intervals: [{name: night, time_intervals: [{years: ['2030'], times: [{start_time: '01:00', end_time: '05:00'}]}]}]
";

    fn load(text: &str) -> Loaded {
        config::parse(text, Path::new(""), &LoadOptions::default()).unwrap()
    }

    fn config_match(status: &str) -> ConfigMatch {
        Routing::new(load(FILE).config, status.into(), ParseMode::default()).config_match
    }

    #[test]
    fn the_part_in_which_the_configurations_differ_is_named() {
        assert_eq!(config_match(&load(FILE).original), ConfigMatch::Same);
        assert_eq!(config_match(""), ConfigMatch::Unreadable);

        for (old, new, part) in [
            ("1m", "2m", "routes"),
            ("500", "501", "routes"),
            ("[alertname]", "[job]", "routes"),
            ("[{url", "[{url: 'http://b.invalid/'}, {url", "integrations"),
            ("site", "zone", "inhibition rules"),
            ("05:00", "06:00", "time intervals"),
        ] {
            let status = load(&FILE.replace(old, new)).original;
            assert_eq!(config_match(&status), ConfigMatch::Different(part.to_owned()), "{new}");
        }
    }

    #[test]
    #[ignore = "long tier"]
    fn a_status_that_is_cut_off_is_never_the_same() {
        let random = Random::seeded(1);
        for _ in 0..300 {
            let length = random.next_u64() as usize % FILE.trim_end().len();
            assert_ne!(config_match(&FILE[..length]), ConfigMatch::Same, "{length}");
        }
    }
}
