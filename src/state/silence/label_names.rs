//! A special matcher, such as `__label_names__=~"|alertname|pod"`, which limits a silence to alerts that have only the
//! listed labels.
//!
//! It is a matcher rather than an annotation, because many clients drop annotations when they edit a silence. Other
//! programs treat `__label_names__` as a missing label, which the leading empty alternative matches, so they ignore it.

use crate::alert::{
    Labels,
    matcher::{MatchOp, Matcher},
};

/// The label name of the special matcher that limits a silence to alerts whose label names all match its expression.
pub const LABEL_NAMES: &str = "__label_names__";

/// Whether a matcher with this `name`, `op` and `value` has the special form `__label_names__=~"|…"`. In a silence,
/// such a matcher is applied to each of an alert's label names, rather than to a label's value.
#[must_use]
pub fn limits_label_names(name: &str, op: MatchOp, value: &str) -> bool {
    op == MatchOp::Regex && name == LABEL_NAMES && value.starts_with('|')
}

/// Puts the special matcher with this `value` into words. A name that it allows is spelled out as an exception, unless
/// it is in `shown`, the label names of the silence's other matchers.
#[must_use]
pub fn no_further_labels<'a>(value: &str, shown: impl Iterator<Item = &'a str>) -> String {
    let shown = Vec::from_iter(shown);
    let is_exception = |name: &&str| !name.is_empty() && !shown.contains(&&*name.replace('\\', ""));
    match Vec::from_iter(value.split('|').filter(is_exception)).join(", ").as_str() {
        "" => "no further labels".to_owned(),
        exceptions => format!("no further labels except {exceptions}"),
    }
}

/// Whether a silence's `matcher` matches `labels`. Unlike [`Matcher::matches`], this supports the special
/// [`LABEL_NAMES`] matcher, which restricts the label names that an alert may have.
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
