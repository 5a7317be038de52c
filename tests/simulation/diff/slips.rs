//! Edits of inhibition rules and webhooks, which leave the routes as they are.

use serde_json::{Value, json};

use super::maker::{CHAT, HEARTBEAT, Maker, NAMES, PAGERS, RULE_KEYS};

/// A small edit that may cost a page, without any change of a route.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Slip {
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

pub const SLIPS: [Slip; 10] = [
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
    pub fn prone_to_slips(&mut self, config: &Value) -> Value {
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
    pub fn slipped(&mut self, config: &Value, slip: Slip) -> Value {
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
    pub fn harmless_edits(&mut self, config: &Value) -> [Value; 2] {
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
