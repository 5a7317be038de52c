//! Who changes a silence, and which silences they may change (docs/access.md). Pure.

use std::sync::Arc;

use crate::{
    alert::{Labels, matcher::Matcher},
    config::server_flags::SilenceRule,
};

/// The person or program that changes a silence. The default has no name and may do anything.
#[derive(Clone, Debug, Default)]
pub struct User {
    pub name: Option<String>,
    /// Whether the user's name replaces the `createdBy` that the request gives for a silence. It is `false` for users
    /// who log in to the API directly rather than through a trusted proxy, because tools such as karma and Grafana use
    /// one account for many people.
    pub is_author: bool,
    pub rights: Rights,
}

/// The alerts that somebody may silence.
#[derive(Clone, Debug, Default)]
pub enum Rights {
    #[default]
    All,
    /// The user may silence only alerts that match one of these rules. Each rule is a list of matchers that all have to
    /// match.
    Within(Vec<Arc<[Matcher]>>),
}

/// The error for a change outside the user's rights. Its text says what would be allowed.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{0}")]
pub struct Forbidden(String);

impl Rights {
    pub const NONE: Rights = Rights::Within(Vec::new());

    /// Returns the rights that `rules` give to a user. `names` has the user's name and those of their groups. Without
    /// any rules, everything is allowed.
    #[must_use]
    pub fn of(rules: &[SilenceRule], names: &[&str]) -> Self {
        let own = || rules.iter().filter(|rule| names.contains(&&*rule.name)).map(|rule| &rule.matchers);
        if rules.is_empty() || own().any(|matchers| matchers.is_empty()) {
            Rights::All
        } else {
            Rights::Within(own().cloned().collect())
        }
    }

    /// Whether the user may create a silence with `matchers`. That requires one of the user's rules to cover every
    /// alert that the silence can match.
    #[must_use]
    pub fn allow(&self, matchers: &[Matcher]) -> bool {
        let Rights::Within(rules) = self else { return true };
        rules.iter().any(|rule| rule.iter().all(|wanted| implies(matchers, wanted)))
    }

    /// Whether an alert with these labels may be silenced.
    #[must_use]
    pub fn cover(&self, labels: &Labels) -> bool {
        matches!(self, Rights::All) || self.rule_for(labels).is_some()
    }

    /// Returns the matchers that have to be added to `matchers` before the user may silence the alert with `labels`.
    /// Empty if the silence is allowed already, or if the user may not silence that alert at all.
    #[must_use]
    pub fn lacking(&self, matchers: &[Matcher], labels: &Labels) -> Vec<Matcher> {
        let Some(rule) = self.rule_for(labels) else { return Vec::new() };
        if self.allow(matchers) {
            return Vec::new();
        }

        rule.iter().filter(|wanted| !implies(matchers, wanted)).cloned().collect()
    }

    /// Whether the label named `label` affects what the user may silence, because one of the user's rules has a matcher
    /// for it.
    #[must_use]
    pub fn depend_on(&self, label: &str) -> bool {
        self.rules().iter().flat_map(|rule| rule.iter()).any(|matcher| matcher.name() == label)
    }

    #[must_use]
    pub fn are_none(&self) -> bool {
        matches!(self, Rights::Within(rules) if rules.is_empty())
    }

    /// Returns the rules that limit the user. The list is empty both for a user who may silence nothing and for one who
    /// may silence everything.
    #[must_use]
    pub fn rules(&self) -> &[Arc<[Matcher]>] {
        match self {
            Rights::All => &[],
            Rights::Within(rules) => rules,
        }
    }

    fn rule_for(&self, labels: &Labels) -> Option<&[Matcher]> {
        self.rules().iter().map(|rule| &**rule).find(|rule| rule.iter().all(|matcher| matcher.matches(labels)))
    }
}

/// Whether `wanted` matches every alert that `matchers` match. Returns `false` if that cannot be proved.
fn implies(matchers: &[Matcher], wanted: &Matcher) -> bool {
    matchers.iter().any(|matcher| matcher.implies(wanted))
}

impl User {
    /// Checks that the user may write a silence with `matchers`.
    ///
    /// # Errors
    /// The silence could match an alert outside the user's rules.
    pub fn may_write(&self, matchers: &[Matcher]) -> Result<(), Forbidden> {
        if self.rights.allow(matchers) {
            return Ok(());
        }

        let advice = match self.rights.rules() {
            [rule] if rule.len() == 1 => "Add that matcher.",
            [_] => "Add those matchers.",
            _ => "Add the matchers of one of these.",
        };
        Err(self.refusal(advice))
    }

    /// Checks that the user may edit or expire the existing `silence`.
    ///
    /// # Errors
    /// The silence can match an alert outside the user's rules.
    pub fn may_change(&self, silence: &super::Silence) -> Result<(), Forbidden> {
        let is_own = silence.is_usable() && silence.matcher_sets.iter().all(|set| self.rights.allow(set));
        if is_own || matches!(self.rights, Rights::All) {
            Ok(())
        } else {
            Err(self.refusal(&format!("Silence {} is not limited to them.", silence.id)))
        }
    }

    /// Builds the error for a forbidden change to a silence. Its text says which alerts the user may silence, followed
    /// by `advice`. A user who may silence nothing is told that instead.
    #[must_use]
    pub fn refusal(&self, advice: &str) -> Forbidden {
        let text = |rule: &Arc<[Matcher]>| rule.iter().map(Matcher::to_string).collect::<Vec<_>>().join(" and ");
        let allowed = self.rights.rules().iter().map(text).collect::<Vec<_>>().join(", or with ");

        Forbidden(match &self.name {
            None => "Silences may be changed only by a user with a name (--web.may-silence). Sign in.".to_owned(),
            Some(name) if allowed.is_empty() => {
                format!("{name} may only read: no --web.may-silence names this user or one of their groups.")
            }
            Some(name) => format!("{name} may silence only alerts with {allowed}. {advice}"),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        alert::matcher::{MatchOp, ParseMode, parse_matchers},
        base::random::Random,
        state::silence::{LABEL_NAMES, matches},
    };

    fn rights(names: &[&str]) -> Rights {
        let rules =
            ["sre{}", "db{team=\"db\"}", "web{team=~\"web|cdn\",env!=\"prod\"}"].map(|text| text.parse().unwrap());
        Rights::of(&rules, names)
    }

    fn matchers(text: &str) -> Vec<Matcher> {
        parse_matchers(ParseMode::Utf8, text).unwrap()
    }

    #[test]
    fn a_silence_lies_within_one_rule_of_the_user_or_their_groups() {
        for (names, silence, expected) in [
            (&["a", "sre"][..], "x=y", true),
            (&["a", "db"], "team=db,x=y", true),
            (&["a", "db"], "x=y", false),
            (&["a", "db"], "team=~\"db|web\"", false),
            (&["a", "db"], "team=~\"db.*\"", false),
            (&["a", "db"], "team!=web", false),
            (&["web"], "team=~\"cdn|web\",env=dev", true),
            (&["web"], "team=cdn,env!=prod", true),
            (&["web"], "team=cdn", false),
            (&["web", "db"], "team=~\"db|web\",env=dev", false),
            (&["a"], "team=db", false),
            (&[], "team=db", false),
        ] {
            assert_eq!(rights(names).allow(&matchers(silence)), expected, "{names:?} {silence}");
        }

        assert!(Rights::of(&[], &[]).allow(&matchers("x=y")));
    }

    #[test]
    fn a_refusal_says_what_would_be_allowed() {
        let user = User { name: Some("a".to_owned()), is_author: true, rights: rights(&["db"]) };
        let refusal = user.may_write(&matchers("x=y")).unwrap_err().to_string();
        assert_eq!(refusal, "a may silence only alerts with team=\"db\". Add that matcher.");
    }

    #[test]
    fn no_accepted_silence_matches_labels_outside_the_rules() {
        const VALUES: [&str; 6] = ["", "x", "y", "xy", "X", "x\ny"];
        const PATTERNS: [&str; 12] = ["", "x", "y", "x|y", "|x", "x.*", ".*", ".+", "(?i)x", "[xy]", "x|y.", "|a|b"];
        const OPS: [MatchOp; 4] = [MatchOp::Equal, MatchOp::NotEqual, MatchOp::Regex, MatchOp::NotRegex];

        let all: Vec<Matcher> = (["a", "b", LABEL_NAMES].into_iter())
            .flat_map(|name| OPS.into_iter().flat_map(move |op| PATTERNS.map(|value| Matcher::new(op, name, value))))
            .map(Result::unwrap)
            .collect();
        let alerts: Vec<Labels> = (VALUES.iter().flat_map(|a| VALUES.map(|b| [("a", *a), ("b", b)])))
            .map(|pairs| Labels::from_pairs(pairs.into_iter().filter(|(_, value)| !value.is_empty())))
            .collect();

        let mut accepted = 0;
        for seed in 0..20_000 {
            let random = Random::seeded(seed);
            let below = |n: usize| usize::try_from(random.next_u64() % n as u64).unwrap();
            let draw = |from: &[Matcher], most| (0..=below(most)).map(|_| from[below(from.len())].clone()).collect();
            let rules: Vec<Vec<Matcher>> = (0..=below(2)).map(|_| draw(&all[..96], 2)).collect();
            let rights = Rights::Within(rules.iter().map(|rule| rule.as_slice().into()).collect());

            let mut silence: Vec<Matcher> = draw(&all, 4);
            let alert = &alerts[below(alerts.len())];
            if seed % 2 == 0 {
                silence.extend(rights.lacking(&silence, alert));
                assert!(rights.allow(&silence) || !rights.cover(alert), "seed {seed}");
            }
            if !rights.allow(&silence) {
                continue;
            }

            for labels in alerts.iter().filter(|labels| silence.iter().all(|matcher| matches(matcher, labels))) {
                accepted += 1;
                let is_within = rules.iter().any(|rule| rule.iter().all(|matcher| matcher.matches(labels)));
                assert!(is_within, "seed {seed}: {silence:?} matches {labels:?} outside {rules:?}");
            }
        }

        assert!(accepted > 5_000, "{accepted}");
    }
}
