//! A special matcher, such as `__label_names__=~"|alertname|pod"`, which limits a silence to alerts that have no other
//! labels.
//!
//! It is a matcher because clients keep matchers when they edit a silence, whereas many drop annotations. Programs that
//! do not know it see a missing label, which the empty alternative matches.

use crate::alert::{
    Labels,
    matcher::{MatchOp, Matcher},
};

/// The label name of the special matcher that limits a silence to alerts whose label names all match its expression.
pub const LABEL_NAMES: &str = "__label_names__";

/// Whether a silence applies this matcher to an alert's label names rather than to a value. Only the form
/// `__label_names__=~"|…"` is special.
#[must_use]
pub fn limits_label_names(name: &str, op: MatchOp, value: &str) -> bool {
    op == MatchOp::Regex && name == LABEL_NAMES && value.starts_with('|')
}

/// Whether `matcher`, as part of a silence, matches `labels`. Unlike [`Matcher::matches`], this knows [`LABEL_NAMES`].
#[must_use]
pub fn matches(matcher: &Matcher, labels: &Labels) -> bool {
    if limits_label_names(matcher.name(), matcher.op(), matcher.value()) {
        labels.names().all(|name| matcher.matches_value(name))
    } else {
        matcher.matches(labels)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_silence_excludes_alerts_with_other_label_names() {
        let matcher = Matcher::new(MatchOp::Regex, LABEL_NAMES, r"|a|b\.c").unwrap();
        for (names, expected) in [("a", true), ("a b.c", true), ("a bxc", false), ("a b.c d", false)] {
            let labels = Labels::from_pairs(names.split(' ').map(|name| (name, "1")));
            assert_eq!(matches(&matcher, &labels), expected, "{names}");
            assert!(matcher.matches(&labels), "{names}");
        }
    }

    #[test]
    fn other_forms_match_a_label_of_that_name() {
        for (op, value) in [(MatchOp::Equal, "|a"), (MatchOp::Regex, ".a"), (MatchOp::NotRegex, "|b")] {
            let labels = Labels::from_pairs([(LABEL_NAMES, "|a"), ("b", "1")]);
            assert!(matches(&Matcher::new(op, LABEL_NAMES, value).unwrap(), &labels), "{value}");
        }
    }
}
