//! `--config.expand-env`: replaces `$(NAME)` in values, and masks the substituted text wherever it could be shown.

use std::{
    collections::{BTreeSet, HashMap},
    sync::{Arc, LazyLock},
};

use futures_util::future::BoxFuture;
use regex::{Captures, Regex};
use tokio::time::Instant;

use super::{
    ConfigError,
    places::{Place, places_with_aliased_values},
};
use crate::{
    go::{
        text::quote,
        yaml::{Fault, FaultKind, Tree, emit::Doc},
    },
    integrations::{Notification, Notifier, NotifyError, NotifyFuture},
};

/// A function that returns the value of an environment variable, or `None` if it is not set.
pub type Environment = fn(&str) -> Option<String>;

/// The environment of this process.
pub const PROCESS: Environment = |name| std::env::var(name).ok();

/// The minimum length at which an environment variable's value is masked even as a substring of other text. A shorter
/// value would match almost anywhere, so it is masked only where it stands alone.
const PART_BYTES_MIN: usize = 4;

#[allow(clippy::expect_used, reason = "a constant")]
static VARIABLE: LazyLock<Regex> = LazyLock::new(|| Regex::new(r"\$\(([A-Za-z0-9_]+)\)").expect("valid"));

/// Whether `text` is valid YAML that uses a `$(NAME)` variable which is not set in `environment`.
#[must_use]
pub fn lacks_variable(text: &str, environment: Environment) -> bool {
    Tree::parse(text).is_ok_and(|mut tree| Expansion::default().apply(&mut tree, environment).is_err())
}

/// Finds configuration values that look like references to environment variables but will not be expanded, and returns
/// each with a warning. `places` are the file's keys and values, and `is_expanding` is `--config.expand-env`. Only
/// upper-case names are reported, because message texts may contain shell or dashboard variables.
pub fn unexpanded(places: &[Place], is_expanding: bool) -> impl Iterator<Item = (&Place, &'static str)> {
    places.iter().filter_map(move |place| {
        let value = place.value.as_str();
        if has_shell_variable(value) {
            Some((place, "this variable is not expanded: write $(NAME), with --config.expand-env"))
        } else if !is_expanding && has_name_between(value, "$(", ')') {
            Some((place, "this variable is expanded only with --config.expand-env"))
        } else {
            None
        }
    })
}

/// Whether `value` has a variable that the server or a deployment tool may replace.
#[must_use]
pub fn has_variable(value: &str) -> bool {
    value.contains('$') && (VARIABLE.is_match(value) || has_shell_variable(value))
}

fn has_shell_variable(value: &str) -> bool {
    has_name_between(value, "${", '}') || value.strip_prefix('$').is_some_and(is_capital_name)
}

fn is_capital_name(name: &str) -> bool {
    name.starts_with(|c: char| c.is_ascii_uppercase())
        && name.bytes().all(|c| matches!(c, b'A'..=b'Z' | b'0'..=b'9' | b'_'))
}

fn has_name_between(value: &str, open: &str, close: char) -> bool {
    let mut enclosed = value.split(open).skip(1).filter_map(|rest| rest.split_once(close));
    enclosed.any(|(name, _)| is_capital_name(name))
}

/// The `$(NAME)` substitutions that were made in a configuration. They are kept to mask the values in dumps and errors.
#[derive(Clone, Default)]
pub struct Expansion {
    /// The configuration values that contained a `$(NAME)` variable, as they read after the substitution.
    scalars: Vec<String>,
    /// Maps each configuration value after substitution back to its original text with `$(NAME)`. If two texts expand
    /// to the same value, the first is kept.
    written: HashMap<String, String>,
    /// The environment variables that were substituted, each as its value and its `$(NAME)` reference. The longest
    /// value comes first.
    variables: Vec<(String, String)>,
    /// The strings to mask: each variable's value in its plain, quoted and escaped spellings, with the variable's index
    /// in `variables`. The list is sorted for binary search.
    forms: Vec<(String, usize)>,
}

impl std::fmt::Debug for Expansion {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_list().entries(self.variables.iter().map(|(_, name)| name)).finish()
    }
}

impl Expansion {
    /// Replaces `$(NAME)` in all values of `tree`, and records the substitutions.
    ///
    /// # Errors
    /// A variable is not set.
    pub(super) fn apply(&mut self, tree: &mut Tree, environment: Environment) -> Result<(), ConfigError> {
        let mut faults = Vec::new();
        tree.replace_values(|text, line| {
            if !VARIABLE.is_match(text) {
                return None;
            }

            let expanded = VARIABLE.replace_all(text, |found: &Captures<'_>| {
                let value = environment(&found[1]).unwrap_or_else(|| {
                    let reason = format!("the environment variable {} is not set", &found[1]);
                    faults.push(Fault { line: Some(line), reason, kind: FaultKind::UnsetVariable, ..Fault::default() });
                    String::new()
                });
                self.variables.push((value.clone(), found[0].to_owned()));
                value
            });

            self.scalars.push(expanded.to_string());
            self.written.entry(expanded.to_string()).or_insert_with(|| text.to_owned());
            Some(expanded.into_owned())
        });

        if let Some(first) = faults.first() {
            return Err(ConfigError::Invalid { message: message(first), faults });
        }

        self.variables.sort_by(|a, b| b.0.len().cmp(&a.0.len()).then_with(|| a.cmp(b)));
        self.variables.dedup();

        self.forms.clear();
        for (index, (value, name)) in self.variables.iter().enumerate() {
            self.forms.extend(replacements(value, name).into_iter().map(|(form, _)| (form, index)));
        }
        self.forms.sort_unstable();
        Ok(())
    }

    /// Whether no `$(NAME)` variable was substituted in the configuration.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.scalars.is_empty()
    }

    /// Iterates over the YAML values that contained a variable, after expansion.
    pub fn values(&self) -> impl Iterator<Item = &str> {
        self.scalars.iter().map(String::as_str)
    }

    /// Returns `text` with each variable's value replaced by its `$(NAME)`.
    #[must_use]
    pub fn hide(&self, text: &str) -> String {
        let shown = self.variables_in(text).into_iter().filter_map(|index| self.variables.get(index));

        let mut text = text.to_owned();
        for (form, name) in shown.flat_map(|(value, name)| replacements(value, name)) {
            text = text.replace(&form, &name);
        }
        text
    }

    /// Finds the environment variables whose value occurs in `text`, and returns their indices in `variables`. It uses
    /// binary search instead of trying each variable, because each of thousands of receivers may have its own.
    fn variables_in(&self, text: &str) -> BTreeSet<usize> {
        let mut found = BTreeSet::new();
        for start in 0..text.len() {
            let mut candidates = self.forms.as_slice();
            for (depth, byte) in text.as_bytes()[start..].iter().enumerate() {
                let from = candidates.partition_point(|(form, _)| form.as_bytes().get(depth) < Some(byte));
                let to = candidates.partition_point(|(form, _)| form.as_bytes().get(depth) <= Some(byte));
                candidates = &candidates[from..to];
                if candidates.is_empty() {
                    break;
                }

                let whole = candidates.iter().take_while(|(form, _)| form.len() == depth + 1);
                found.extend(whole.map(|(_, index)| *index));
            }
        }
        found
    }

    /// Masks the values of environment variables in `dump`, the configuration as the API shows it. Settings that decide
    /// routing stay readable, because tools compute routes from that text, and group keys show them anyway.
    pub(super) fn hide_in_file(&self, dump: &mut Doc) {
        for (key, value) in entries(dump) {
            match (key, value) {
                ("inhibit_rules" | "time_intervals" | "mute_time_intervals", _) => {}
                ("route", route) => self.hide_in_route(route),
                ("receivers", Doc::List(all)) => {
                    for receiver in all {
                        self.hide_in_receiver(receiver);
                    }
                }
                (_, other) => self.hide_in(other),
            }
        }
    }

    pub(super) fn hide_in_receiver(&self, receiver: &mut Doc) {
        for (key, value) in entries(receiver) {
            if key != "name" {
                self.hide_in(value);
            }
        }
    }

    fn hide_in_route(&self, route: &mut Doc) {
        for entry in entries(route) {
            match entry {
                ("labels", labels) => self.hide_in(labels),
                ("routes", Doc::List(children)) => {
                    for child in children {
                        self.hide_in_route(child);
                    }
                }
                _ => {}
            }
        }
    }

    fn hide_in(&self, doc: &mut Doc) {
        if self.scalars.is_empty() {
            return;
        }

        let written = |text: &str| if text.is_empty() { None } else { self.written.get(text) };
        match doc {
            Doc::Text(text) => *text = written(text).map_or_else(|| self.hide(text), String::clone),
            Doc::Int(number) => {
                let number = number.to_string();
                if number.len() >= PART_BYTES_MIN
                    && let Some(written) = written(&number)
                {
                    *doc = Doc::Text(written.clone());
                }
            }
            Doc::List(items) | Doc::FlowList(items) => {
                for item in items {
                    self.hide_in(item);
                }
            }
            Doc::Map(entries) => {
                for (_, value) in entries {
                    self.hide_in(value);
                }
            }
            _ => {}
        }
    }

    /// Masks the values of environment variables in `error`. A message about a value that contains a variable is
    /// replaced entirely, because it may quote any part of the value. `file` is the text of the configuration file.
    pub(super) fn hide_from(&self, error: ConfigError, file: &str) -> ConfigError {
        let ConfigError::Invalid { message: said, mut faults } = error else { return error };
        let mut expanded = if self.scalars.is_empty() { Vec::new() } else { places_with_aliased_values(file) };
        expanded.retain(|place| VARIABLE.is_match(&place.value));

        let mut is_reworded = false;
        for fault in &mut faults {
            let is_it = |place: &&Place| {
                place.path == fault.path || (fault.line == Some(place.line) && fault.path.ends_with(&place.key))
            };
            let is_about_value = fault.kind != FaultKind::UnknownKey;

            if is_about_value && let Some(place) = expanded.iter().find(is_it) {
                let names: Vec<&str> = VARIABLE.find_iter(&place.value).map(|found| found.as_str()).collect();
                fault.kind = FaultKind::Other;
                fault.reason = format!("{} is not valid with the value of {}", fault.path, names.join(" and "));
                fault.line.get_or_insert(place.line);
                is_reworded = true;
            } else {
                fault.reason = self.hide(&fault.reason);
            }
        }

        let message = match faults.first() {
            Some(first) if is_reworded => message(first),
            _ => self.hide(&said),
        };
        ConfigError::Invalid { message, faults }
    }

    /// Wraps `notifier`, so that its errors do not reveal the values of environment variables used in the
    /// configuration.
    #[must_use]
    pub fn around(self: &Arc<Self>, notifier: Arc<dyn Notifier>) -> Arc<dyn Notifier> {
        if self.variables.is_empty() { notifier } else { Arc::new(Hiding(notifier, Arc::clone(self))) }
    }
}

/// Returns the search-and-replace pairs that mask a variable's `value` in a text. Each maps one spelling of the value
/// (plain, quoted or escaped) to `name`, the variable's `$(NAME)`.
fn replacements(value: &str, name: &str) -> Vec<(String, String)> {
    if value.is_empty() {
        return Vec::new();
    }

    let quoted = quote(value);
    let mut all = vec![(quoted.clone(), quote(name))];
    if value.len() >= PART_BYTES_MIN {
        let json = serde_json::Value::from(value).to_string();
        for form in [value, &quoted[1..quoted.len() - 1], &json[1..json.len() - 1]] {
            all.push((form.to_owned(), name.to_owned()));
        }
    }

    all.dedup();
    all
}

fn entries(doc: &mut Doc) -> impl Iterator<Item = (&str, &mut Doc)> {
    let all = if let Doc::Map(entries) = doc { entries.as_mut_slice() } else { &mut [] };
    all.iter_mut().map(|(key, value)| (if let Doc::Text(key) = key { key.as_str() } else { "" }, value))
}

fn message(fault: &Fault) -> String {
    fault.line.map_or_else(|| fault.reason.clone(), |line| format!("{} (line {line})", fault.reason))
}

struct Hiding(Arc<dyn Notifier>, Arc<Expansion>);

impl Notifier for Hiding {
    fn notify<'a>(&'a self, notification: &'a Notification) -> NotifyFuture<'a> {
        let hide = |error: NotifyError| NotifyError { message: self.1.hide(&error.message), ..error };
        Box::pin(async move { self.0.notify(notification).await.map_err(hide) })
    }

    fn has_forms(&self) -> bool {
        self.0.has_forms()
    }

    fn has_unbounded_body(&self) -> bool {
        self.0.has_unbounded_body()
    }

    fn is_paced(&self) -> bool {
        self.0.is_paced()
    }

    fn admit<'a>(&'a self, n: &'a Notification, nodes: usize, is_retry: bool) -> BoxFuture<'a, Result<(), Instant>> {
        self.0.admit(n, nodes, is_retry)
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::config::{LoadOptions, Loaded, parse};

    fn load(text: &str, environment: Environment) -> Result<Loaded, ConfigError> {
        parse(text, Path::new("/"), &LoadOptions { environment: Some(environment), ..LoadOptions::default() })
    }

    const SLACK: &str = "route: {receiver: r}\nreceivers:\n- name: r\n  slack_configs:\n  - api_url: http://x/$(A)\n    \
                         channel: $(A)\n    text: '{{ $labels := 1 }} ${1} to $(A)'\n    send_resolved: $(B)\n";

    #[test]
    fn a_value_is_used_and_not_shown() {
        let loaded = load(SLACK, |name| Some(if name == "A" { "hush-hush" } else { "true" }.to_owned())).unwrap();
        let integration = &loaded.config.receivers[0].integrations[0];
        assert!(integration.send_resolved && format!("{:?}", integration.settings).contains("${1} to hush-hush"));
        assert!(!loaded.original.contains("hush") && loaded.original.contains("to $(A)"), "{}", loaded.original);

        let other = load(SLACK, |name| Some(if name == "A" { "other" } else { "true" }.to_owned())).unwrap();
        assert_ne!(loaded.hash, other.hash);
    }

    #[test]
    fn a_value_cannot_change_the_structure() {
        let text =
            "route: {receiver: r}\nreceivers:\n- name: r\n  slack_configs:\n  - {api_url: 'http://x/', text: $(A)}\n";
        let loaded = load(text, |_| Some("a}\n- name: other\n#".to_owned())).unwrap();
        assert_eq!(loaded.config.receivers.len(), 1);

        for empty in [(|_| Some(String::new())) as Environment, |_| Some("null".to_owned()), |_| Some("[]".to_owned())]
        {
            assert!(load("route: {receiver: r}\nreceivers: [{name: r, slack_configs: $(A)}]", empty).is_err());
        }

        let error = load("route: {receiver: r, $(A): []}\nreceivers: [{name: r}]", |_| Some("routes".to_owned()));
        assert!(error.unwrap_err().to_string().contains("field $(A) not found"));
    }

    #[test]
    fn errors_name_the_variable_and_its_line_only() {
        assert_eq!(load(SLACK, |_| None).unwrap_err().to_string(), "the environment variable A is not set (line 5)");

        for route in ["group_wait: $(A)", "continue: $(A)", "routes: [{receiver: $(A)}]", "group_by: [$(A), $(A)]"] {
            let text = format!("route:\n  receiver: r\n  {route}\nreceivers: [{{name: r}}]");
            let error = load(&text, |_| Some("1hush\"hush-hush".to_owned())).unwrap_err();
            assert!(!format!("{error:?}").contains("hush") && error.to_string().contains("$(A)"), "{error:?}");
        }
    }

    #[test]
    fn an_error_about_an_alias_quotes_no_part_of_the_variable() {
        for route in ["group_wait: *a", "continue: *a"] {
            let text = format!("receivers: [{{name: r}}, {{name: &a $(A)}}]\nroute:\n  receiver: r\n  {route}\n");
            let error = load(&text, |_| Some("1hush2hush-hush".to_owned())).unwrap_err();
            assert!(!format!("{error:?}").contains("hush") && error.to_string().contains("$(A)"), "{error:?}");
        }
    }

    proptest::proptest! {
        #[test]
        fn the_search_finds_the_variables_that_trying_each_finds(
            names in proptest::collection::vec("[ab]{1,6}", 0..12),
            text in "[ab\"é]{0,6}[ab]{0,20}",
        ) {
            let lines: Vec<String> = names.iter().map(|name| format!("- $({name})\n")).collect();
            let mut expansion = Expansion::default();
            expansion.apply(&mut Tree::parse(&lines.concat()).unwrap(), |name| Some(name.to_owned())).unwrap();

            let shown = expansion.forms.iter().filter(|(form, _)| text.contains(form.as_str()));
            let expected: BTreeSet<usize> = shown.map(|(_, index)| *index).collect();
            proptest::prop_assert_eq!(expansion.variables_in(&text), expected);
        }
    }
}
