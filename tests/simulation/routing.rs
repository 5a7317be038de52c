//! A configuration as plain data, and what it means for an alert. The model of Alertmanager runs it, Carillon gets it as
//! a file, and the judge (oracle) of the twin, the comparative test, reads from it who is meant to hear of what.
//! Nothing here comes from the product.

use std::{collections::BTreeMap, sync::Arc};

use chrono::{Datelike as _, Timelike as _};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::{
    process::{Wall, time_of},
    scenario::Ms,
};

pub type Labels = BTreeMap<String, String>;

/// Name, operator and value.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Matcher(pub String, pub String, pub String);

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Config {
    pub resolve_timeout: Ms,
    pub route: Route,
    pub receivers: BTreeMap<String, Vec<Webhook>>,
    pub inhibit: Vec<Inhibition>,
    /// The host in the receivers' URLs.
    #[serde(default)]
    pub site: usize,
}

/// Nothing is inherited: each route has all its settings.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Route {
    pub receiver: String,
    pub matchers: Vec<Matcher>,
    #[serde(rename = "continue")]
    pub continues: bool,
    pub group_by: Vec<String>,
    pub group_wait: Ms,
    pub group_interval: Ms,
    pub repeat_interval: Ms,
    /// Time intervals, as spans. A file can only say whole minutes.
    pub mute: Vec<(Wall, Wall)>,
    pub active: Option<Vec<(Wall, Wall)>>,
    pub routes: Vec<Route>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Webhook {
    pub send_resolved: bool,
    /// The URL has the label `team`.
    pub is_by_team: bool,
    pub timeout: Option<Ms>,
    /// 0: all.
    pub max_alerts: usize,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Inhibition {
    pub source: Vec<Matcher>,
    pub target: Vec<Matcher>,
    pub equal: Vec<String>,
}

/// A route that an alert takes.
pub struct Taken<'a> {
    pub route: &'a Route,
    /// The indices that lead to the route.
    pub place: Vec<usize>,
    pub group_key: Arc<str>,
}

impl Matcher {
    pub fn equal(name: &str, value: &str) -> Self {
        Matcher(name.to_owned(), "=".to_owned(), value.to_owned())
    }

    /// The only expressions are alternatives of words, each perhaps followed by `.*`.
    pub fn matches(&self, labels: &Labels) -> bool {
        let value = labels.get(&self.0).map_or("", String::as_str);
        let fits = |word: &str| word.strip_suffix(".*").map_or(value == word, |prefix| value.starts_with(prefix));
        match self.1.as_str() {
            "=" => value == self.2,
            "!=" => value != self.2,
            "=~" => self.2.split('|').any(fits),
            other => panic!("no operator {other}"),
        }
    }

    pub fn text(&self) -> String {
        format!("{}{}{:?}", self.0, self.1, self.2)
    }
}

pub fn all_match(matchers: &[Matcher], labels: &Labels) -> bool {
    matchers.iter().all(|matcher| matcher.matches(labels))
}

fn texts(matchers: &[Matcher]) -> Vec<String> {
    matchers.iter().map(Matcher::text).collect()
}

impl Inhibition {
    /// Alerts that are both source and target do not inhibit each other.
    pub fn applies(&self, source: &Labels, target: &Labels) -> bool {
        all_match(&self.target, target)
            && all_match(&self.source, source)
            && self.equal.iter().all(|name| source.get(name) == target.get(name))
            && !(all_match(&self.source, target) && all_match(&self.target, source))
    }
}

impl Route {
    pub fn is_muted(&self, at: Wall) -> bool {
        let is_in = |spans: &[(Wall, Wall)]| spans.iter().any(|(from, until)| (*from..*until).contains(&at));
        is_in(&self.mute) || self.active.as_deref().is_some_and(|spans| !is_in(spans))
    }

    fn walk<'a>(&'a self, labels: &Labels, place: Vec<usize>, parent: &str, found: &mut Vec<Taken<'a>>) {
        let mut matchers = texts(&self.matchers);
        matchers.sort();
        let key = format!("{parent}{{{}}}", matchers.join(","));
        let before = found.len();
        for (index, child) in self.routes.iter().enumerate().filter(|(_, child)| all_match(&child.matchers, labels)) {
            child.walk(labels, [&place[..], &[index]].concat(), &format!("{key}/"), found);
            if !child.continues {
                break;
            }
        }
        if found.len() == before {
            let groups = |name: &String| self.group_by.iter().any(|by| by == name || by == "...");
            let pairs = labels.iter().filter(|(name, _)| groups(name)).map(|(name, value)| format!("{name}={value:?}"));
            let group_key = format!("{key}:{{{}}}", pairs.collect::<Vec<_>>().join(", ")).into();
            found.push(Taken { route: self, place, group_key });
        }
    }

    fn json(&self, intervals: &mut Vec<Value>) -> Value {
        let mut route = json!({
            "receiver": self.receiver,
            "group_by": self.group_by,
            "group_wait": format!("{}ms", self.group_wait),
            "group_interval": format!("{}ms", self.group_interval),
            "repeat_interval": format!("{}ms", self.repeat_interval),
            "matchers": texts(&self.matchers),
            "continue": self.continues,
            "routes": self.routes.iter().map(|child| child.json(intervals)).collect::<Vec<_>>(),
        });
        let mute = Some(&self.mute).filter(|spans| !spans.is_empty());
        for (key, spans) in [("mute_time_intervals", mute), ("active_time_intervals", self.active.as_ref())] {
            if let Some(spans) = spans {
                let name = format!("interval-{}", intervals.len());
                intervals.push(json!({"name": name, "time_intervals": spans.iter().map(span).collect::<Vec<_>>()}));
                route[key] = json!([name]);
            }
        }
        route
    }
}

/// A span within one day.
fn span((from, until): &(Wall, Wall)) -> Value {
    let (from, until) = (time_of(*from), time_of(*until));
    assert!(from.day() == until.day() && from.second() == 0 && until.second() == 0, "{from} to {until}");
    json!({
        "days_of_month": [from.day().to_string()],
        "times": [{"start_time": from.format("%H:%M").to_string(), "end_time": until.format("%H:%M").to_string()}],
    })
}

impl Config {
    pub fn routes_of(&self, labels: &Labels) -> Vec<Taken<'_>> {
        let mut found = Vec::new();
        self.route.walk(labels, Vec::new(), "", &mut found);
        found
    }

    /// Where an integration sends alerts of this team.
    pub fn url(&self, receiver: &str, index: usize, team: &str) -> String {
        let team = if self.receivers[receiver][index].is_by_team { format!("/{team}") } else { String::new() };
        format!("site{}/{receiver}/{index}{team}", self.site)
    }

    /// The configuration file.
    pub fn text(&self) -> String {
        let receiver = |(name, webhooks): (&String, &Vec<Webhook>)| {
            let webhook = |(index, webhook): (usize, &Webhook)| {
                json!({
                    "url": format!("http://{}", self.url(name, index, "{{ .CommonLabels.team }}")),
                    "send_resolved": webhook.send_resolved,
                    "max_alerts": webhook.max_alerts,
                    "timeout": format!("{}ms", webhook.timeout.unwrap_or(0)),
                })
            };
            json!({"name": name, "webhook_configs": webhooks.iter().enumerate().map(webhook).collect::<Vec<_>>()})
        };
        let rule = |rule: &Inhibition| json!({"source_matchers": texts(&rule.source), "target_matchers": texts(&rule.target), "equal": rule.equal});
        let mut intervals = Vec::new();
        let file = json!({
            "global": {"resolve_timeout": format!("{}ms", self.resolve_timeout)},
            "route": self.route.json(&mut intervals),
            "receivers": self.receivers.iter().map(receiver).collect::<Vec<_>>(),
            "inhibit_rules": self.inhibit.iter().map(rule).collect::<Vec<_>>(),
            "time_intervals": intervals,
        });
        file.to_string()
    }
}
