//! Changes an alert's labels as Prometheus does before it posts the alert: adds the external labels, then applies
//! `alert_relabel_configs`.

use std::collections::BTreeMap;

use md5::{Digest as _, Md5};
use regex::Regex;
use serde::Deserialize;

use crate::go::re2;

pub type LabelMap = BTreeMap<String, String>;

#[derive(Default)]
pub struct Relabeling {
    pub external: LabelMap,
    rules: Vec<(Rule, Regex)>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct File {
    global: Global,
    alerting: Alerting,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Global {
    external_labels: LabelMap,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Alerting {
    alert_relabel_configs: Vec<Rule>,
    /// The `alerting.alertmanagers` list of Prometheus's configuration. Each entry may have its own
    /// `alert_relabel_configs`.
    alertmanagers: Vec<Alerting>,
}

/// A relabelling rule as `/api/v1/status/config` writes it: with all defaults filled in except that of `regex`, and
/// without empty strings.
#[derive(Clone, Default, PartialEq, Deserialize)]
#[serde(default)]
struct Rule {
    source_labels: Vec<String>,
    separator: String,
    regex: Option<String>,
    modulus: u64,
    target_label: String,
    replacement: String,
    action: Action,
}

#[derive(Clone, Copy, Default, PartialEq, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Action {
    #[default]
    Replace,
    Keep,
    Drop,
    KeepEqual,
    DropEqual,
    HashMod,
    LabelMap,
    LabelDrop,
    LabelKeep,
    Lowercase,
    Uppercase,
}

/// Parses only the top-level section `key` of Prometheus's configuration, since the other sections may be megabytes
/// long.
fn section(yaml: &str, key: &str) -> Result<File, String> {
    let lines = yaml.split_inclusive('\n').skip_while(|line| !line.starts_with(key));
    let text: String = lines.take_while(|line| line.starts_with(key) || line.starts_with([' ', '\n'])).collect();

    if text.is_empty() {
        Ok(File::default())
    } else {
        crate::go::yaml::from_str(&text).map_err(|error| error.to_string())
    }
}

fn rules(alerting: &Alerting, warnings: &mut Vec<String>) -> Result<Vec<(Rule, Regex)>, String> {
    let mut own = alerting.alertmanagers.iter().map(|alertmanager| &alertmanager.alert_relabel_configs);
    let mut shared = own.next();
    if own.any(|other| Some(other) != shared) {
        warnings.push(
            "The alertmanagers of Prometheus differ in their own alert_relabel_configs, so these are not applied."
                .to_owned(),
        );
        shared = None;
    }

    let compiled = |rule: &Rule| {
        let pattern = format!("^(?s:{})$", rule.regex.as_deref().unwrap_or("(.*)"));
        re2::compile(&pattern).map(|regex| (rule.clone(), regex)).map_err(|error| error.to_string())
    };
    alerting.alert_relabel_configs.iter().chain(shared.into_iter().flatten()).map(compiled).collect()
}

impl Relabeling {
    /// Reads the external labels and relabelling rules from Prometheus's configuration `yaml`. A part that cannot be
    /// applied is skipped, and reported in `warnings`.
    pub fn of(yaml: &str, warnings: &mut Vec<String>) -> Self {
        let external = section(yaml, "global:").map(|file| file.global.external_labels).unwrap_or_else(|why| {
            warnings.push(format!("The external labels cannot be read; --label adds labels ({why})."));
            LabelMap::new()
        });

        let rules = section(yaml, "alerting:").and_then(|file| rules(&file.alerting, warnings)).unwrap_or_else(|why| {
            warnings.push(format!("The alert_relabel_configs are not applied ({why})."));
            Vec::new()
        });

        Relabeling { external, rules }
    }

    /// Adds the external labels to `labels` and applies the rules. Returns `None` if a rule drops the alert.
    pub fn apply(&self, mut labels: LabelMap) -> Option<LabelMap> {
        for (name, value) in &self.external {
            labels.entry(name.clone()).or_insert_with(|| value.clone());
        }

        for (rule, regex) in &self.rules {
            let changes = rule.changes(regex, &labels)?;
            labels.extend(changes);
            labels.retain(|name, value| !name.is_empty() && !value.is_empty());
        }
        Some(labels)
    }
}

impl Rule {
    /// Returns the label changes that this relabelling rule makes to `labels`, as names and new values. An empty value
    /// removes the label. Returns `None` if the rule drops the alert.
    fn changes(&self, regex: &Regex, labels: &LabelMap) -> Option<Vec<(String, String)>> {
        let get = |name: &String| labels.get(name).map_or("", String::as_str);
        let source = self.source_labels.iter().map(get).collect::<Vec<_>>().join(&self.separator);
        let expand = |text: &str, template: &str| {
            let mut expanded = String::new();
            regex.captures(text)?.expand(template, &mut expanded);
            Some(expanded)
        };
        let to_target = |value: String| vec![(self.target_label.clone(), value)];

        let changes = match self.action {
            Action::Keep if !regex.is_match(&source) => return None,
            Action::Drop if regex.is_match(&source) => return None,
            Action::KeepEqual if get(&self.target_label) != source => return None,
            Action::DropEqual if get(&self.target_label) == source => return None,
            Action::Keep | Action::Drop | Action::KeepEqual | Action::DropEqual => Vec::new(),
            Action::Replace => {
                let name = expand(&source, &self.target_label);
                let value = expand(&source, &self.replacement);
                Vec::from_iter(name.zip(value))
            }
            Action::Lowercase => to_target(source.to_lowercase()),
            Action::Uppercase => to_target(source.to_uppercase()),
            Action::HashMod => {
                let hash = Md5::digest(&source).iter().skip(8).fold(0, |hash, byte| hash << 8 | u64::from(*byte));
                to_target((hash % self.modulus.max(1)).to_string())
            }
            Action::LabelMap => labels
                .iter()
                .filter_map(|(name, value)| Some((expand(name, &self.replacement)?, value.clone())))
                .collect(),
            Action::LabelDrop | Action::LabelKeep => {
                let gone = labels.keys().filter(|name| regex.is_match(name) == (self.action == Action::LabelDrop));
                gone.map(|name| (name.clone(), String::new())).collect()
            }
        };
        Some(changes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn apply(rule: &str) -> Option<String> {
        let yaml = format!(
            "global: {{external_labels: {{replica: a, pod: other}}}}\nalerting: {{alert_relabel_configs: [{rule}]}}"
        );
        let labels = Relabeling::of(&yaml, &mut Vec::new()).apply([("pod".to_owned(), "Web-1".to_owned())].into())?;
        Some(labels.iter().map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>().join(" "))
    }

    #[test]
    fn each_action_is_applied_after_the_external_labels() {
        for (rule, expected) in [
            ("{action: labeldrop, regex: replica}", Some("pod=Web-1")),
            ("{action: labelkeep, regex: r.*}", Some("replica=a")),
            ("{action: labelmap, regex: 'p(.*)', replacement: 'g$1'}", Some("god=Web-1 pod=Web-1 replica=a")),
            (
                "{source_labels: [pod, replica], separator: ;, regex: '(.*)-1;a', target_label: pod, replacement: '${1}s'}",
                Some("pod=Webs replica=a"),
            ),
            ("{target_label: replica}", Some("pod=Web-1")),
            ("{action: lowercase, source_labels: [pod], target_label: pod}", Some("pod=web-1 replica=a")),
            ("{action: keep, source_labels: [pod], regex: Web}", None),
            ("{action: drop, source_labels: [pod], regex: Web.*}", None),
            ("{action: dropequal, source_labels: [pod], target_label: pod}", None),
        ] {
            assert_eq!(apply(rule).as_deref(), expected, "{rule}");
        }

        let mut warnings = Vec::new();
        Relabeling::of("alerting: {alert_relabel_configs: [{action: other}]}", &mut warnings);
        assert!(warnings[0].contains("not applied"));
    }
}
