//! Random configurations, edits of them, and lives (generated timelines of alerts).

use carillon::{
    alert::Labels,
    app::rehearsal::{Firing, Script},
    base::clock::Time,
};
use chrono::{Datelike as _, TimeDelta};
use serde_json::{Value, json};

use crate::chance::Rng;

pub const NAMES: [&str; 4] = ["alertname", "team", "severity", "env"];
const HOURS: u64 = 6;
/// One is a pager by its name, and one by its service.
pub const PAGERS: [&str; 2] = ["pager", "duty"];
/// No pager, in spite of its name.
pub const CHAT: &str = "on-call-room";
const ROUTE_KEYS: [&str; 12] = [
    "receiver",
    "matchers",
    "match",
    "match_re",
    "continue",
    "group_by",
    "group_wait",
    "group_interval",
    "repeat_interval",
    "mute_time_intervals",
    "active_time_intervals",
    "routes",
];
const ROOT_KEYS: [&str; 6] = ["receiver", "group_by", "group_wait", "group_interval", "repeat_interval", "routes"];
pub const RULE_KEYS: [&str; 7] = [
    "source_matchers",
    "target_matchers",
    "equal",
    "source_match",
    "target_match",
    "source_match_re",
    "target_match_re",
];
const INTERVAL_KEYS: [&str; 6] = ["times", "weekdays", "days_of_month", "months", "years", "location"];

/// It fires beside all alerts of a life that [`super::harm::lost_page`] plays.
pub const HEARTBEAT: &str = "Watchdog";

const NARROWINGS: [(&str, &str); 6] =
    [("a.*", "a.?"), (".+", "[a-z]+"), (".+", ".{1,2}"), ("x+", "x"), ("(?i)", ""), ("[a-c]", "[b-c]")];

pub struct Maker {
    pub chance: Rng,
    /// A midnight within the time that `diff` looks at. The calendar keys of intervals are drawn around it.
    start: Time,
    routes_left: usize,
}

impl Maker {
    pub fn new(seed: u64, start: Time) -> Self {
        Self { chance: Rng::new(seed, 60), start, routes_left: 3 }
    }

    fn list(&mut self, most: u64, mut one: impl FnMut(&mut Self) -> Value) -> Value {
        (0..self.chance.between(1, most)).map(|_| one(self)).collect()
    }

    /// The first two keys are usual, and the others rare.
    pub fn block(&mut self, keys: &[&str]) -> Value {
        let mut block = json!({});
        for (index, key) in keys.iter().enumerate() {
            let percent = if index < 2 {
                90
            } else if key.contains("match") {
                5
            } else {
                25
            };
            if self.chance.chance(percent) {
                block[key] = self.value(key);
            }
        }
        block
    }

    pub fn value(&mut self, key: &str) -> Value {
        let day = self.start + TimeDelta::days(self.chance.pick(&[0, 0, 400]));
        let chance = &mut self.chance;
        match key {
            "receiver" => json!(chance.pick(&["pager", CHAT, "duty", "nobody"])),
            "continue" => json!(chance.chance(80)),
            "group_by" if chance.chance(15) => json!(["..."]),
            "group_by" | "equal" => NAMES.into_iter().chain(["instance"]).filter(|_| chance.chance(35)).collect(),
            "group_wait" => json!(chance.pick(&["10s", "1m", "20m"])),
            "group_interval" => json!(chance.pick(&["4m", "7m", "31m"])),
            "repeat_interval" => json!(chance.pick(&["1h", "4h"])),
            "mute_time_intervals" | "active_time_intervals" => json!([chance.pick(&["early", "late"])]),
            "times" => {
                json!([{"start_time": format!("0{}:00", chance.below(3)), "end_time": format!("0{}:00", 3 + chance.below(3))}])
            }
            "weekdays" => json!([day.format("%A").to_string()]),
            "days_of_month" => json!([day.day().to_string()]),
            "months" => json!([day.month().to_string()]),
            "years" => json!([day.year().to_string()]),
            "location" => json!(chance.pick(&["UTC", "Africa/Lagos", "Asia/Tokyo"])),
            "routes" if self.routes_left == 0 => json!([]),
            "routes" => {
                self.routes_left -= 1;
                self.list(4, |maker| maker.block(&ROUTE_KEYS))
            }
            "inhibit_rules" => self.list(2, |maker| maker.block(&RULE_KEYS)),
            _ if key.ends_with("match") => json!({chance.pick(&NAMES): chance.pick(&["a", "b"])}),
            _ if key.ends_with("match_re") => json!({chance.pick(&NAMES): chance.pick(&["a|b", "a.*"])}),
            _ => self.list(2, |Maker { chance, .. }| {
                let test = chance.pick(&[
                    "=a",
                    "=a",
                    "=b",
                    "=c",
                    "=\"\"",
                    "!=a",
                    "=~\"a|b\"",
                    "=~\"a.*\"",
                    "=~\".+\"",
                    "!~\"b|c\"",
                    "=~\"[a-c]x+\"",
                    "=~\"(?i)a\"",
                ]);
                json!(format!("{}{test}", chance.pick(&NAMES)))
            }),
        }
    }

    pub fn config(&mut self) -> Value {
        let mut route = self.block(&ROOT_KEYS[..5]);
        route["receiver"] = json!(CHAT);
        route["routes"] = self.value("routes");

        let intervals =
            ["early", "late"].map(|name| json!({"name": name, "time_intervals": [self.block(&INTERVAL_KEYS)]}));
        let channel = |name, ends| json!({"api_url": "http://127.0.0.1:1/", "channel": name, "send_resolved": ends});
        let receivers = json!([
            {"name": "pager", "webhook_configs": [{"url": "http://127.0.0.1:1/to-pager"}]},
            {"name": CHAT, "slack_configs": [channel("one", true), channel("other", false)]},
            {"name": "duty", "pagerduty_configs": [{"url": "http://127.0.0.1:1/", "routing_key": "key"}]},
            {"name": "nobody"},
        ]);
        json!({"route": route, "inhibit_rules": self.value("inhibit_rules"), "time_intervals": intervals, "receivers": receivers})
    }

    /// Sets, removes or edits one key of one block, or narrows an expression.
    pub fn mutate(&mut self, config: &mut Value) {
        self.routes_left = 1;
        if self.chance.chance(30) {
            let (from, to) = self.chance.pick(&NARROWINGS);
            return *config = config.to_string().replacen(from, to, 1).parse().unwrap();
        }
        let (mut block, mut keys): (_, &[&str]) = match self.chance.below(10) {
            0 => (config, &["inhibit_rules"]),
            1 | 2 => (&mut config["inhibit_rules"][0], &RULE_KEYS),
            3 => (&mut config["time_intervals"][0]["time_intervals"][0], &INTERVAL_KEYS),
            _ => (&mut config["route"], &ROOT_KEYS),
        };
        while let Some(count @ 1..) =
            block.get("routes").and_then(Value::as_array).map(Vec::len).filter(|_| self.chance.chance(80))
        {
            (block, keys) = (&mut block["routes"][self.chance.below(count)], &ROUTE_KEYS);
        }
        let key = self.chance.pick(keys);
        match (self.chance.below(5), &mut block[key], self.value(key)) {
            (0, ..) => drop(block.as_object_mut().unwrap().remove(key)),
            (1, Value::Array(items), _) if items.len() > 1 => items.rotate_left(1),
            (2, Value::Array(items), _) => drop(items.pop()),
            (3, Value::Array(items), Value::Array(more)) => drop(items.splice(..0, more.into_iter().take(1))),
            (_, old, new) => *old = new,
        }
    }

    /// Writes the same in other ways: in another order, with expressions for plain values, and with defaults spelt out.
    pub fn reword(&mut self, key: &str, value: &mut Value) {
        match value {
            Value::String(text) if key.ends_with("matchers") && self.chance.chance(50) => {
                *text = text.replace("!=a", "!~a").replace("=b", "=~b").replace("x+", "xx*").replace("(?i)a", "[aA]")
            }
            Value::String(text) if text == "early" => *text = "renamed".to_owned(),
            Value::String(text) if text == "1m" => *text = "60s".to_owned(),
            Value::Array(items) => {
                if key != "routes" && self.chance.chance(50) {
                    items.reverse();
                }
                items.iter_mut().for_each(|item| self.reword(key, item));
            }
            Value::Object(fields) => {
                let inherited: Vec<_> =
                    ROOT_KEYS[..5].iter().filter_map(|key| Some((*key, fields.get(*key)?.clone()))).collect();
                for child in fields.get_mut("routes").and_then(Value::as_array_mut).into_iter().flatten() {
                    for (key, value) in inherited.iter().filter(|(key, _)| *key != "group_by") {
                        child.as_object_mut().unwrap().entry(*key).or_insert(value.clone());
                    }
                }
                fields.iter_mut().for_each(|(key, value)| self.reword(key, value));
            }
            _ => {}
        }
    }

    pub fn life(&mut self, alerts: usize) -> Script {
        let (start, chance) = (self.start, &mut self.chance);
        let hour = |count: u64| start + TimeDelta::hours(count.cast_signed());
        let firing = |index: usize| {
            let (instance, from) = (index.to_string(), chance.between(0, HOURS - 2));
            let labels = NAMES.map(|name| (name, chance.pick(&["a", "a", "b", "c", "ax", "axx", "A", "z", ""])));
            let labels =
                labels.into_iter().filter(|(_, value)| !value.is_empty()).chain([("instance", &*instance)]).collect();
            Firing {
                labels,
                annotations: Labels::default(),
                from: hour(from),
                until: Some(hour(chance.between(from + 1, HOURS))),
            }
        };
        Script { start, end: hour(HOURS), firings: (0..alerts).map(firing).collect(), ..Script::default() }
    }
}

/// Gives each of the chat's channels a receiver of its own, and lets routes without children send to both.
pub fn split_chat(config: &mut Value) {
    fn split(route: &mut Value, inherited: &Value) {
        let receiver = route.get("receiver").unwrap_or(inherited).clone();
        let mut children = route["routes"].as_array().cloned().unwrap_or_default();
        for child in &mut children {
            split(child, &receiver);
        }

        // A route with children keeps only what none of them matches, which a further child cannot say.
        if receiver == CHAT && children.is_empty() {
            children.extend(["one-half", "other-half"].map(|name| {
                let mut half = route.clone();
                half["receiver"] = json!(name);
                half["continue"] = json!(true);
                half
            }));
        }
        route["routes"] = json!(children);
    }

    if config["route"]["routes"].as_array().is_some_and(|routes| !routes.is_empty()) {
        split(&mut config["route"], &Value::Null);
    }

    let receivers = config["receivers"].as_array_mut().unwrap();
    let channels = receivers.iter().find(|receiver| receiver["name"] == CHAT).unwrap()["slack_configs"].clone();
    receivers.push(json!({"name": "one-half", "slack_configs": [channels[0]]}));
    receivers.push(json!({"name": "other-half", "slack_configs": [channels[1]]}));
}

/// Sends every alert to the chat and to an escalation too, which takes nothing from anybody.
pub fn with_copies(config: &Value) -> Value {
    let mut config = config.clone();
    let routes = config["route"]["routes"].as_array_mut().unwrap();
    routes.insert(0, json!({"receiver": CHAT, "continue": true}));
    routes.insert(0, json!({"receiver": "duty", "continue": true, "group_wait": "40m"}));
    config
}
