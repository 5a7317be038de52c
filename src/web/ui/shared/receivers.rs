//! The receiver filter: a list, or a field with suggestions if there are many receivers. As in the API, the value is a
//! regular expression, so names are escaped.

use std::collections::{BTreeSet, HashMap};

use super::filter::{contains, quoted};
use crate::{
    config::Config,
    web::ui::{
        html::{Html, Shown, count, html, listing, shown_text},
        request::PageRequest,
        snapshot::{ShownAlert, Snapshot},
    },
};

/// The maximum number of receivers in the select. More are slow to look through, and would make each page longer.
const LISTED_MAX: usize = 40;
/// The maximum number of suggestions.
const OFFERED: usize = 8;

/// The form control that chooses a receiver, for `receivers.html`.
pub struct Receivers {
    /// The current value of the parameter `receiver`.
    pub chosen: String,
    /// The options of the select, each as value, name and whether it is selected. `None` if there are too many
    /// receivers for a select.
    pub listed: Option<Vec<(String, String, bool)>>,
    pub suggest: String,
}

impl Receivers {
    pub fn of(config: &Config, request: &PageRequest, chosen: &str) -> Receivers {
        let names = sorted_names(config);
        Receivers {
            chosen: chosen.to_owned(),
            listed: (names.len() <= LISTED_MAX).then(|| listed(&names, chosen)),
            suggest: request.to("ui/suggest").with("what", "receiver").build(),
        }
    }
}

/// Lists the receivers of `alerts` that have an integration, in the order of their routes. Returns `None` if there are
/// none.
pub fn of_alerts(snapshot: &Snapshot, alerts: &[&ShownAlert]) -> Option<Html> {
    let groups = alerts.iter().flat_map(|alert| alert.group_indices()).filter_map(|index| snapshot.groups.get(index));
    let routes: BTreeSet<(usize, &str)> = groups
        .filter(|group| group.has_integrations())
        .map(|group| (group.info.route_index, &*group.info.receiver.name))
        .collect();

    let mut named = BTreeSet::new();
    let names = routes.iter().filter(|(_, name)| named.insert(*name));
    (!routes.is_empty()).then(|| listing(names.map(|(_, name)| html!("<b><bdi>{}</bdi></b>", Shown(name)))))
}

/// Shortens an `indexed` name such as `webhook[0]` to `webhook` if `receiver` has no other integration of that kind.
pub fn integration_name(config: &Config, receiver: &str, indexed: &str) -> String {
    let is_sole = |kind: &&str| {
        let all = config.receiver(receiver).into_iter().flat_map(|receiver| &receiver.integrations);
        all.filter(|integration| integration.kind == *kind).count() == 1
    };

    indexed.strip_suffix("[0]").filter(is_sole).unwrap_or(indexed).to_owned()
}

pub fn sorted_names(config: &Config) -> Vec<String> {
    let mut names: Vec<String> = config.receivers.iter().map(|receiver| (*receiver.name).to_owned()).collect();
    names.sort();
    names
}

fn listed(names: &[String], chosen: &str) -> Vec<(String, String, bool)> {
    // Links in notifications contain unescaped names.
    let is_chosen = |name: &String| *name == chosen || quoted(name) == chosen;
    let mut listed: Vec<_> = names.iter().map(|name| (quoted(name), shown_text(name), is_chosen(name))).collect();
    if !chosen.is_empty() && !names.iter().any(is_chosen) {
        listed.insert(0, (chosen.to_owned(), shown_text(chosen), true));
    }
    listed
}

/// Suggests receivers whose names contain `word`, those with the most alerts first. Each is given as the filter's
/// value, the name to show, and the count of its alerts.
pub fn offered(snapshot: &Snapshot, names: &[String], word: &str) -> Vec<(String, String, String)> {
    let word = word.to_lowercase();
    let mut alerts: HashMap<&str, usize> = HashMap::new();
    for group in &snapshot.groups {
        *alerts.entry(&*group.info.receiver.name).or_default() += group.members.len();
    }

    let of = |name: &String| alerts.get(name.as_str()).copied().unwrap_or_default();
    let mut matching: Vec<(usize, &String)> =
        names.iter().filter(|name| contains(name, &word)).map(|name| (of(name), name)).collect();
    matching.sort_by(|a, b| b.0.cmp(&a.0).then_with(|| a.1.cmp(b.1)));

    let offer = |(n, name): (usize, &String)| (quoted(name), shown_text(name), count(n, "alert", "alerts"));
    matching.into_iter().take(OFFERED).map(offer).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_receiver_is_selected_by_its_escaped_or_plain_name() {
        let names = ["ops (night)".to_owned(), "web".to_owned()];
        let chosen = |text: &str| {
            let listed = listed(&names, text);
            listed.into_iter().filter(|(.., is_chosen)| *is_chosen).map(|(value, ..)| value).collect::<Vec<_>>()
        };

        assert_eq!(chosen("ops (night)"), ["ops \\(night\\)"]);
        assert_eq!(chosen("ops \\(night\\)"), ["ops \\(night\\)"]);
        assert_eq!(chosen("team-.*"), ["team-.*"], "an expression of the user's own stays");
        assert_eq!(chosen("").len(), 0);
    }
}
