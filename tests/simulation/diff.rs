//! Holds `carillonctl diff` against rehearsals of the pipeline, for random edits of random configurations. It judges
//! `--exit-code`, and the manual's recipe for CI.
//!
//! `CARILLON_SEEDS` sets their number and `CARILLON_SEED` the first. Alerts start and end on whole hours, as time
//! intervals do, so that a delay which is allowed cannot turn into a loss.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::ControlFlow,
    path::Path,
    sync::Arc,
};

use carillon::{
    alert::{Labels, matcher::ParseMode},
    app::rehearsal::{Event, Firing, Script, rehearse, unmuted},
    base::clock::{Clock, Time},
    carillonctl::{self, Action, CtlError, read_command_line},
    config::{self, LoadOptions, Loaded, Receiver, Route},
};
use chrono::{Datelike as _, DurationRound as _, TimeDelta};
use serde_json::{Value, json};

use crate::{chance::Rng, child};

const NAMES: [&str; 4] = ["alertname", "team", "severity", "env"];
const HOURS: u64 = 6;
const DELAY_MAX: TimeDelta = TimeDelta::minutes(10);
/// One is a pager by its name, and one by its service.
const PAGERS: [&str; 2] = ["pager", "duty"];
/// No pager, in spite of its name.
const CHAT: &str = "on-call-room";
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
const RULE_KEYS: [&str; 7] = [
    "source_matchers",
    "target_matchers",
    "equal",
    "source_match",
    "target_match",
    "source_match_re",
    "target_match_re",
];
const INTERVAL_KEYS: [&str; 6] = ["times", "weekdays", "days_of_month", "months", "years", "location"];

/// It fires beside all alerts of a life that [`lost_page`] plays.
const HEARTBEAT: &str = "Watchdog";

const NARROWINGS: [(&str, &str); 6] =
    [("a.*", "a.?"), (".+", "[a-z]+"), (".+", ".{1,2}"), ("x+", "x"), ("(?i)", ""), ("[a-c]", "[b-c]")];

struct Maker {
    chance: Rng,
    /// A midnight within the time that `diff` looks at. The calendar keys of intervals are drawn around it.
    start: Time,
    routes_left: usize,
}

impl Maker {
    fn list(&mut self, most: u64, mut one: impl FnMut(&mut Self) -> Value) -> Value {
        (0..self.chance.between(1, most)).map(|_| one(self)).collect()
    }

    /// The first two keys are usual, and the others rare.
    fn block(&mut self, keys: &[&str]) -> Value {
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

    fn value(&mut self, key: &str) -> Value {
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

    fn config(&mut self) -> Value {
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
    fn mutate(&mut self, config: &mut Value) {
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
    fn reword(&mut self, key: &str, value: &mut Value) {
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

    fn life(&mut self, alerts: usize) -> Script {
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

/// A small edit that may cost a page, without any change of a route.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Slip {
    DroppedEqual,
    MistypedEqual,
    DroppedTarget,
    StrayDash,
    SwappedSides,
    HeartbeatAsSource,
    WidenedSource,
    NarrowedSource,
    NewRule,
    DroppedWebhook,
}

const SLIPS: [Slip; 10] = [
    Slip::DroppedEqual,
    Slip::MistypedEqual,
    Slip::DroppedTarget,
    Slip::StrayDash,
    Slip::SwappedSides,
    Slip::HeartbeatAsSource,
    Slip::WidenedSource,
    Slip::NarrowedSource,
    Slip::NewRule,
    Slip::DroppedWebhook,
];

impl Maker {
    /// The file with a complete rule as its first, and with a second webhook for the pager. Some of the rule's targets
    /// may be paged.
    fn prone_to_slips(&mut self, config: &Value) -> Value {
        let mut config = config.clone();
        let source = format!("{}=a", self.chance.pick(&NAMES));
        let equal = self.chance.pick(&NAMES);
        let rule = json!({"source_matchers": [source], "target_matchers": self.value("matchers"), "equal": [equal]});
        if self.chance.chance(50) {
            config["inhibit_rules"] = json!([]);
        }
        items(&mut config["inhibit_rules"]).insert(0, rule);

        let receiver = self.chance.pick(&PAGERS);
        let page = json!({"receiver": receiver, "matchers": self.value("matchers"), "continue": true});
        items(&mut config["route"]["routes"]).insert(0, page);

        items(&mut config["receivers"][0]["webhook_configs"]).push(json!({"url": "http://127.0.0.1:1/to-bridge"}));
        config
    }

    /// `config` comes from [`Maker::prone_to_slips`].
    fn slipped(&mut self, config: &Value, slip: Slip) -> Value {
        let mut config = config.clone();
        let rule = &config["inhibit_rules"][0];
        let [source, target, equal] = ["source_matchers", "target_matchers", "equal"].map(|key| rule[key].clone());

        let rules = items(&mut config["inhibit_rules"]);
        match slip {
            Slip::DroppedEqual => rules[0] = json!({"source_matchers": source, "target_matchers": target}),
            Slip::MistypedEqual => rules[0]["equal"] = json!(["mistyped"]),
            Slip::DroppedTarget => rules[0] = json!({"source_matchers": source, "equal": equal}),
            Slip::StrayDash => {
                rules[0] = json!({"source_matchers": source});
                rules.insert(1, json!({"target_matchers": target, "equal": equal}));
            }
            Slip::SwappedSides => {
                rules[0] = json!({"source_matchers": target, "target_matchers": source, "equal": equal});
            }
            Slip::HeartbeatAsSource => {
                rules.push(json!({"source_match": {"alertname": HEARTBEAT}, "target_matchers": target}));
            }
            Slip::WidenedSource => {
                let wider = self.chance.pick(&["=~a|b", "=~a.*", "=~.+", "!=c"]);
                rules[0]["source_matchers"][0] = json!(source[0].as_str().unwrap().replace("=a", wider));
            }
            // That may cost a page too, because two alerts that both match both sides spare each other.
            Slip::NarrowedSource => items(&mut rules[0]["source_matchers"]).push(self.value("matchers")[0].take()),
            Slip::NewRule => rules.push(self.block(&RULE_KEYS)),
            Slip::DroppedWebhook => {
                items(&mut config["receivers"][0]["webhook_configs"]).remove(self.chance.below(2));
            }
        }
        config
    }

    /// An old and a new file whose rules and webhooks differ in ways that cannot cost a page. `config` comes from
    /// [`Maker::prone_to_slips`].
    fn harmless_edits(&mut self, config: &Value) -> [Value; 2] {
        let mut old = config.clone();
        items(&mut old["route"]["routes"]).insert(0, json!({"receiver": CHAT, "matchers": ["severity=b"]}));
        items(&mut old["inhibit_rules"]).insert(0, json!({"source_matchers": ["env=a"], "target_matchers": ["env=b"]}));

        let mut new = old.clone();
        let rules = items(&mut new["inhibit_rules"]);

        // No alert matches both sides of this rule, so a further matcher only narrows it.
        let side = self.chance.pick(&["source_matchers", "target_matchers"]);
        items(&mut rules[0][side]).push(self.value("matchers")[0].take());
        items(&mut rules[1]["equal"]).push(json!(self.chance.pick(&NAMES)));
        if self.chance.chance(30) {
            rules.pop();
        }

        // This is the usual rule for warnings, which the first route keeps from the pagers.
        rules.push(
            json!({"source_matchers": ["severity=a"], "target_matchers": ["severity=b"], "equal": ["alertname"]}),
        );

        self.reword("", &mut new);
        [old, new]
    }
}

fn items(list: &mut Value) -> &mut Vec<Value> {
    list.as_array_mut().unwrap()
}

/// Gives each of the chat's channels a receiver of its own, and lets routes without children send to both.
fn split_chat(config: &mut Value) {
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
fn with_copies(config: &Value) -> Value {
    let mut config = config.clone();
    let routes = config["route"]["routes"].as_array_mut().unwrap();
    routes.insert(0, json!({"receiver": CHAT, "continue": true}));
    routes.insert(0, json!({"receiver": "duty", "continue": true, "group_wait": "40m"}));
    config
}

fn load(config: &Value) -> Option<Loaded> {
    config::parse(&config.to_string(), Path::new(""), &LoadOptions::default()).ok()
}

/// When each receiver first hears of each alert.
fn notified(loaded: &Loaded, life: &Script) -> BTreeMap<(Labels, String), Time> {
    let mut first = BTreeMap::new();
    let played = rehearse(loaded, ParseMode::default(), life, |event| {
        if let Event::Sent(sent) = event {
            let sent = sent.notification;
            for alert in sent.alerts.iter().filter(|alert| !alert.resolved_at(sent.now)) {
                first.entry((alert.labels.clone(), sent.receiver.to_string())).or_insert(sent.now);
            }
        }
        ControlFlow::Continue(())
    });
    played.map(|()| first).unwrap()
}

fn routes_of<'r>(route: &'r Route, alert: &Labels) -> Vec<&'r Route> {
    let matching: Vec<_> = route.routes.iter().filter(|child| child.matchers.matches(alert)).collect();
    if matching.is_empty() {
        return vec![route];
    }

    let count = matching.iter().position(|child| !child.continue_).map_or(matching.len(), |last| last + 1);
    matching[..count].iter().flat_map(|child| routes_of(child, alert)).collect()
}

/// Each route gets a copy of its receiver that is named by the route's id, so that a notification tells its route.
fn by_route(loaded: &Loaded) -> Loaded {
    fn renamed(route: &Route) -> Arc<Route> {
        let routes = route.routes.iter().map(|child| renamed(child)).collect();
        Arc::new(Route { receiver: route.id.clone(), routes, ..route.clone() })
    }

    let copy = |route: &Route| {
        let receiver = loaded.config.receiver(&route.receiver).unwrap();
        Arc::new(Receiver { name: route.id.clone(), ..(**receiver).clone() })
    };

    let mut changed = loaded.clone();
    let config = Arc::make_mut(&mut changed.config);
    config.receivers = loaded.config.route.all_routes().into_iter().map(copy).collect();
    config.route = renamed(&loaded.config.route);
    changed
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Harm {
    None,
    /// An alert waited for the next flush of its group under the old file too, and happened to meet an earlier one.
    OtherFlush,
    LostOrLate,
}

/// The worst that happens to an alert, measured against each old route that has notified of it.
fn harm(old: &Loaded, new: &Loaded, life: &Script) -> (Harm, String) {
    let notified_now = notified(new, life);
    let routes = old.config.route.all_routes();

    let of_alert = |((alert, id), before): ((Labels, String), Time)| {
        let route = routes.iter().find(|route| *route.id == *id).unwrap();
        let after = notified_now.get(&(alert.clone(), route.receiver.to_string()));

        let start = life.firings.iter().find(|firing| firing.labels == alert).unwrap().from;
        let opened_its_group = (before - start).num_seconds() == route.group_wait.as_secs().cast_signed();
        let latest_flush = before.duration_trunc(TimeDelta::hours(1)).unwrap() + route.group_interval;

        let harm = match after {
            Some(at) if *at <= before + DELAY_MAX => Harm::None,
            Some(at) if !opened_its_group && *at <= latest_flush => Harm::OtherFlush,
            _ => Harm::LostOrLate,
        };
        (harm, format!("{alert:?} from {start} to {}: {before}, then {after:?}", route.receiver))
    };
    notified(&by_route(old), life).into_iter().map(of_alert).max().unwrap_or((Harm::None, String::new()))
}

/// Inhibition is judged apart, by [`lost_page`].
fn uninhibited(loaded: &Loaded) -> Loaded {
    let mut loaded = loaded.clone();
    Arc::make_mut(&mut loaded.config).inhibit_rules.clear();
    loaded
}

fn ungrouped(route: &Route) -> Arc<Route> {
    let routes = route.routes.iter().map(|child| ungrouped(child)).collect();
    Arc::new(Route { group_by: Vec::new(), group_by_all: true, routes, ..route.clone() })
}

/// Each alert is notified as if no other fired.
fn apart(loaded: &Loaded) -> Loaded {
    let mut loaded = uninhibited(loaded);
    Arc::make_mut(&mut loaded.config).route = ungrouped(&loaded.config.route);
    loaded
}

/// When each of [`PAGERS`] first hears of the alert.
fn pages(notified: &BTreeMap<(Labels, String), Time>, alert: &Labels) -> [Option<Time>; 2] {
    PAGERS.map(|pager| notified.get(&(alert.clone(), pager.to_owned())).copied())
}

fn first(pages: [Option<Time>; 2]) -> Option<Time> {
    pages.into_iter().flatten().min()
}

/// An alert for which the recipe must fail. Each fires by itself and within one hour, so no luck decides its times.
fn harm_to_a_lone_alert(files: [&Loaded; 2], life: &Script) -> Option<String> {
    let mut life = life.clone();
    for firing in &mut life.firings {
        firing.until = Some(firing.from + TimeDelta::minutes(30));
    }
    let [before, after] = files.map(|file| notified(&apart(file), &life));
    let [ever_before, ever_after] = files.map(|file| notified(&unmuted(&apart(file)), &life));

    for Firing { labels, from, .. } in &life.firings {
        let [reached, reaches] = [&before, &ever_after].map(|all| all.keys().any(|(alert, _)| alert == labels));
        if reached && !reaches {
            return Some(format!("{labels:?} from {from} reaches nobody"));
        }

        let [old, new] = [&before, &after].map(|all| pages(all, labels));
        let Some(quickest) = first(old) else { continue };
        let is_late = first(new).is_none_or(|at| at > quickest + DELAY_MAX);

        let [ever_old, ever_new] = [&ever_before, &ever_after].map(|all| pages(all, labels));
        let is_gone = |pager: usize| old[pager] == Some(quickest) && ever_new[pager].is_none();
        let is_escalation = |pager: usize| [old, ever_old, new].iter().all(|pages| pages[pager] > Some(quickest));
        let is_left_to_escalation = (0..2).any(|pager| is_gone(pager) && is_escalation(1 - pager));

        if is_late || is_left_to_escalation {
            return Some(format!("{labels:?} from {from} paged at {old:?}, then at {new:?}"));
        }
    }
    None
}

/// The same among other alerts. The flush that an alert meets is luck, so the old file's longest timer is allowed.
fn harm_in_a_group(files: [&Loaded; 2], life: &Script) -> Option<String> {
    let [before, after] = files.map(|file| notified(&uninhibited(file), life));

    life.firings.iter().find_map(|Firing { labels, from, .. }| {
        let old = first(pages(&before, labels))?;
        let new = first(pages(&after, labels));

        let routes = routes_of(&files[0].config.route, labels);
        let paging = routes.iter().filter(|route| PAGERS.contains(&&*route.receiver));
        let longest = paging.map(|route| route.group_wait.max(route.group_interval)).max().unwrap();
        let latest = old.duration_trunc(TimeDelta::hours(1)).unwrap() + longest + DELAY_MAX;

        new.is_none_or(|at| at > latest)
            .then(|| format!("{labels:?} from {from} paged at {old}, in a group at {new:?}"))
    })
}

/// Each alert, with each integration of a pager that hears of it.
fn paged(loaded: &Loaded, life: &Script) -> BTreeSet<(Labels, String, usize)> {
    let mut all = BTreeSet::new();
    let played = rehearse(loaded, ParseMode::default(), life, |event| {
        if let Event::Sent(sent) = event
            && PAGERS.contains(&&*sent.notification.receiver)
        {
            let message = &sent.notification;
            for alert in message.alerts.iter().filter(|alert| !alert.resolved_at(message.now)) {
                all.insert((alert.labels.clone(), message.receiver.to_string(), sent.integration.index));
            }
        }
        ControlFlow::Continue(())
    });
    played.map(|()| all).unwrap()
}

/// A page that the new rules and receivers cost, under the old routes. The alerts of an hour start and end together,
/// between two flushes, so each is inhibited for all its life or not at all.
fn lost_page([old, new]: [&Loaded; 2], life: &Script) -> Option<String> {
    let mut life = life.clone();
    for firing in &mut life.firings {
        firing.until = Some(firing.from + TimeDelta::minutes(20) + TimeDelta::seconds(45));
    }
    life.firings.push(Firing {
        labels: [("alertname", HEARTBEAT)].into_iter().collect(),
        annotations: Labels::default(),
        from: life.start,
        until: None,
    });

    let [before, after] = [old, new].map(|file| {
        let mut mixed = old.clone();
        let config = Arc::make_mut(&mut mixed.config);
        config.route = ungrouped(&old.config.route);
        config.inhibit_rules.clone_from(&file.config.inhibit_rules);
        config.receivers.clone_from(&file.config.receivers);
        paged(&mixed, &life)
    });

    let (alert, receiver, index) = before.difference(&after).next()?;
    Some(format!("{alert:?} no longer reaches integration {index} of {receiver}"))
}

/// The `--fail-on` of the manual's recipe for CI.
fn recipe() -> &'static str {
    let (_, section) = include_str!("../../docs/test-a-configuration.md").split_once("## In CI").unwrap();
    section.split_whitespace().find(|word| word.starts_with("--fail-on=")).unwrap()
}

fn passes(flag: &str, old: &Value, new: &Value) -> bool {
    let folder = tempfile::tempdir().unwrap();
    let files = [("old", old), ("new", new)].map(|(name, config)| {
        std::fs::write(folder.path().join(name), config.to_string()).unwrap();
        folder.path().join(name).display().to_string()
    });
    let line = ["diff", flag].map(str::to_owned).into_iter().chain(files);
    let Ok(Action::Run(cli)) = read_command_line(line, || Ok(BTreeMap::new())) else {
        panic!("the command line is wrong")
    };
    match carillonctl::run(*cli, &mut Vec::new()) {
        Ok(()) => true,
        Err(CtlError::GoElsewhere(_) | CtlError::ComeLater(_) | CtlError::FailOn(_)) => false,
        Err(other) => panic!("{other}\n{old}\n{new}"),
    }
}

/// What `diff` said about one seed's edit, its slip and their harmless counterparts.
struct Verdict {
    harm: Harm,
    has_passed: bool,
    must_fail_recipe: bool,
    has_passed_recipe: bool,
    slip: Slip,
    must_fail_slip: bool,
    has_passed_slip: bool,
    wrong: Vec<String>,
}

fn verdict_of(seed: u64, start: Time) -> Verdict {
    let mut maker = Maker { chance: Rng::new(seed, 60), start, routes_left: 3 };
    let old = maker.config();
    assert!(load(&old).is_some(), "{old}");

    let mut new = old.clone();
    while new == old || load(&new).is_none() {
        new = old.clone();
        maker.mutate(&mut new);
    }
    let mut same = old.clone();
    maker.reword("", &mut same);

    // Another place in the file must neither fail by itself nor hide the other edit.
    let name = maker.chance.pick(&["pager", CHAT, "nobody", "unused"]);
    let is_split = maker.chance.chance(30);
    let moved = |config: &Value| -> Value {
        let mut config = config.clone();
        if is_split {
            split_chat(&mut config);
        }
        config.to_string().replace(&format!("{name:?}"), "\"new-name\"").parse().unwrap()
    };

    let mut wrong = Vec::new();
    for (flag, harmless) in [("--exit-code", moved(&same)), (recipe(), moved(&with_copies(&same)))] {
        if !passes(flag, &old, &harmless) {
            wrong.push(format!("seed {seed}: a false alarm of {flag}\n{old}\n{harmless}"));
        }
    }

    let files = [&load(&old).unwrap(), &load(&new).unwrap()];
    let lives = [4, 10, 40].map(|alerts| maker.life(alerts));
    let new = moved(&new);

    let (harm, example) = lives.iter().map(|life| harm(files[0], files[1], life)).max().unwrap();
    let has_passed = passes("--exit-code", &old, &new);
    if has_passed && harm == Harm::LostOrLate {
        wrong.push(format!("seed {seed}: missed {example}\n{old}\n{new}"));
    }

    let harm_to_a_page = harm_to_a_lone_alert(files, &lives[2])
        .or_else(|| harm_in_a_group(files, &lives[2]))
        .or_else(|| lost_page(files, &lives[2]));
    let has_passed_recipe = passes(recipe(), &old, &new);
    if has_passed_recipe && let Some(example) = &harm_to_a_page {
        wrong.push(format!("seed {seed}: the recipe missed {example}\n{old}\n{new}"));
    }

    let prone = maker.prone_to_slips(&old);
    let [before, harmless] = maker.harmless_edits(&prone);
    let harmless = moved(&harmless);
    if !passes(recipe(), &before, &harmless) {
        wrong.push(format!("seed {seed}: a false alarm for rules or webhooks\n{before}\n{harmless}"));
    }

    let slip = SLIPS[usize::try_from(seed).unwrap() % SLIPS.len()];
    let slipped = maker.slipped(&prone, slip);
    let lost = lost_page([&load(&prone).unwrap(), &load(&slipped).unwrap()], &lives[2]);
    let slipped = moved(&slipped);
    let has_passed_slip = passes(recipe(), &prone, &slipped);
    if has_passed_slip && let Some(example) = &lost {
        wrong.push(format!("seed {seed}: the recipe missed {slip:?}: {example}\n{prone}\n{slipped}"));
    }

    Verdict {
        harm,
        has_passed,
        must_fail_recipe: harm_to_a_page.is_some(),
        has_passed_recipe,
        slip,
        must_fail_slip: lost.is_some(),
        has_passed_slip,
        wrong,
    }
}

#[test]
fn diff_fails_for_every_harmful_edit_and_passes_every_rewording() {
    let number = |name, default: u64| std::env::var(name).map_or(default, |text| text.parse().unwrap());
    let start = Clock::system().now().duration_trunc(TimeDelta::days(1)).unwrap() + TimeDelta::days(2);
    let first = number("CARILLON_SEED", 0);
    let seeds = first..first + number("CARILLON_SEEDS", 6);

    let result = |has_passed| if has_passed { "passed" } else { "failed" };
    let mut counts = BTreeMap::new();
    let mut slip_counts = BTreeMap::new();
    let mut recipe_counts = BTreeMap::new();
    let mut wrong = Vec::new();
    for verdict in child::on_all_processors(seeds.collect(), |seed| verdict_of(seed, start)) {
        *counts.entry((verdict.harm, result(verdict.has_passed))).or_insert(0) += 1;
        let harm = if verdict.must_fail_recipe { Harm::LostOrLate } else { Harm::None };
        *recipe_counts.entry((harm, result(verdict.has_passed_recipe))).or_insert(0) += 1;
        let harm = if verdict.must_fail_slip { Harm::LostOrLate } else { Harm::None };
        *slip_counts.entry((harm, result(verdict.has_passed_slip), verdict.slip)).or_insert(0) += 1;
        wrong.extend(verdict.wrong);
    }

    println!("--exit-code: {counts:?}\n{}: {recipe_counts:?}\nslips: {slip_counts:?}", recipe());
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    assert!(counts.contains_key(&(Harm::LostOrLate, "failed")));
    assert!(recipe_counts.contains_key(&(Harm::LostOrLate, "failed")));
    assert!(slip_counts.keys().any(|(harm, ..)| *harm == Harm::LostOrLate));
}
