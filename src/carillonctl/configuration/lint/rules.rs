//! Warnings about inhibition rules that mute every alert, or none.

use super::{contradiction::Contradiction, findings::Lint};
use crate::{
    carillonctl::configuration::note::Kind,
    config::{Config, InhibitRule},
};

impl Lint<'_> {
    pub(super) fn rules(&mut self, config: &Config) {
        for (index, rule) in config.inhibit_rules.iter().enumerate() {
            let path = format!("inhibit_rules[{index}]");
            self.matchers(&rule.source, &path, "source_matchers");
            self.matchers(&rule.target, &path, "target_matchers");
            self.missing_target(rule, &path);
            self.contradictions(rule, &path);
        }
    }

    /// Warns of an inhibition rule without target matchers. There is no warning if it has both source matchers and
    /// `equal`, since that is the usual way to mute all alerts of a host or cluster. Missing source matchers alone get
    /// no warning either, since that is a usual way to mute the targets permanently.
    fn missing_target(&mut self, rule: &InhibitRule, path: &str) {
        if !rule.target.is_empty() {
            return;
        }

        if rule.source.is_empty() {
            let what = "the rule inhibits nothing: it has neither a source nor a target";
            let advice = "if its keys belong to the rule before or after it, remove the dash between them";
            self.add(Kind::InhibitRule, path, what.to_owned(), advice);
        } else if rule.equal.is_empty() {
            let what = format!(
                "while {} fires, every other alert is inhibited: the rule has no target and no equal",
                rule.source.as_written()
            );
            let advice = "remove the dash between source and target, or add target_matchers or equal. \
                          If all alerts are meant, write alertname=~\".+\" in target_matchers";
            self.add(Kind::InhibitRule, path, what, advice);
        }
    }

    fn contradictions(&mut self, rule: &InhibitRule, path: &str) {
        let mut has_dead_side = false;
        for (key, side) in [("source_matchers", &rule.source), ("target_matchers", &rule.target)] {
            if let Some(found) = Contradiction::among(side.iter()) {
                let what = format!("the rule inhibits nothing: {found}");
                self.add(Kind::InhibitRule, &self.at(path, key), what, &found.advice(key));
                has_dead_side = true;
            }
        }
        if has_dead_side {
            return;
        }

        for label in &rule.equal {
            let of_label = rule.source.iter().chain(rule.target.iter()).filter(|matcher| matcher.name() == label);
            if let Some(found) = Contradiction::among(of_label) {
                let what =
                    format!("the rule inhibits nothing: source and target must have the same {label}, but {found}");
                let advice = format!("replace {label} in equal by a label that both alerts share");
                self.add(Kind::InhibitRule, &self.at(path, "equal"), what, &advice);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::{END, warnings};

    fn with(rules: &str) -> Vec<String> {
        warnings(&format!("route: {{receiver: r}}\n{END}inhibit_rules: [{rules}]"))
    }

    #[test]
    fn a_rule_split_in_two_by_an_extra_dash_is_reported() {
        let mutes_all = "f:3: inhibit_rules[0]: while {a=\"1\"} fires, every other alert is inhibited: \
                         the rule has no target and no equal";
        assert_eq!(with("{source_matchers: [a=1]}, {target_matchers: [a=2], equal: [b]}"), [mutes_all]);
        assert_eq!(with("{source_match: {a: '1'}, target_matchers: [], equal: []}"), [mutes_all]);

        assert_eq!(
            with("{source_matchers: [a=1], target_matchers: [a=2]}, {equal: [b]}"),
            ["f:3: inhibit_rules[1]: the rule inhibits nothing: it has neither a source nor a target"]
        );
    }

    #[test]
    fn a_rule_that_contradicts_itself_is_reported() {
        for (rule, key) in [
            ("{source_matchers: [a=1, a=2], target_matchers: [b=1], equal: [a]}", "source_matchers"),
            ("{source_matchers: [b=1], target_matchers: [a=1, a=2]}", "target_matchers"),
            ("{source_matchers: [a=1], target_matchers: [a=~2|3], equal: [b, a]}", "equal"),
        ] {
            let [warning] = &with(rule)[..] else { panic!("{rule}: {:?}", with(rule)) };
            assert!(
                warning.starts_with(&format!("f:3: inhibit_rules[0].{key}: the rule inhibits nothing")),
                "{warning}"
            );
        }
    }

    #[test]
    fn usual_rules_pass() {
        for rule in [
            "{target_matchers: [alertname=InfoInhibitor]}",
            "{source_matchers: [alertname=HostDown], equal: [instance]}",
            "{source_matchers: [alertname=Maintenance], target_matchers: [alertname=~\".+\"]}",
            "{source_matchers: [severity=critical], target_matchers: [severity=warning], equal: [alertname]}",
            "{source_matchers: [team=db, severity=critical], target_matchers: [team=~db|web], equal: [team]}",
        ] {
            assert_eq!(with(rule), [""; 0], "{rule}");
        }
    }
}
