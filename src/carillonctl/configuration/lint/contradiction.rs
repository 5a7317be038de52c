//! Finds matchers on one label that no value can satisfy together. Only contradictions that can be proved are reported.

use std::fmt;

use super::matchers::matches_everything;
use crate::alert::matcher::{MatchOp, Matcher};

/// Two or more matchers on one label that no value satisfies together.
pub struct Contradiction<'m>(Vec<&'m Matcher>);

impl<'m> Contradiction<'m> {
    pub fn among(matchers: impl Iterator<Item = &'m Matcher>) -> Option<Self> {
        // An expression that matches everything or nothing has a warning of its own.
        let mut matchers: Vec<&Matcher> = matchers.filter(|matcher| !matches_everything(matcher)).collect();
        matchers.sort();
        matchers.dedup();

        let mut labels = matchers.chunk_by(|one, other| one.name() == other.name());
        labels.find(|alike| alike.len() > 1 && exclude_each_other(alike)).map(|alike| Contradiction(alike.to_vec()))
    }

    /// Returns advice on how to resolve the contradiction. `key` names the list that has the matchers, such as
    /// `source_matchers`.
    pub fn advice(&self, key: &str) -> String {
        match self.alternatives() {
            Some(either) => format!("all matchers must hold. For any of these values, write {either} in {key} instead"),
            None => "all matchers must hold: remove or change one of these".to_owned(),
        }
    }

    fn alternatives(&self) -> Option<Matcher> {
        if !self.0.iter().all(|matcher| matcher.op().is_equal()) {
            return None;
        }

        let meant =
            |matcher: &&Matcher| matcher.typo().map_or_else(|| matcher.expression(), |(_, meant)| meant.expression());
        let expressions: Vec<String> = self.0.iter().map(meant).collect();
        Matcher::new(MatchOp::Regex, self.0.first()?.name(), expressions.join("|")).ok()
    }
}

impl fmt::Display for Contradiction<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let texts: Vec<String> = self.0.iter().map(|matcher| matcher.as_written().to_string()).collect();
        write!(f, "a label cannot match {} at once", texts.join(" and "))
    }
}

fn exclude_each_other(matchers: &[&Matcher]) -> bool {
    if let Some(values) = matchers.iter().find_map(|matcher| matcher.literals()) {
        return !values.iter().any(|value| matchers.iter().all(|matcher| matcher.matches_value(value)));
    }

    let mut expressions = matchers.iter().filter(|matcher| matcher.op() == MatchOp::Regex);
    expressions.any(|one| matchers.iter().any(|other| negates(other, one) || begin_differently(one, other)))
}

fn negates(matcher: &Matcher, expression: &Matcher) -> bool {
    matcher.op() == MatchOp::NotRegex && matcher.expression() == expression.expression()
}

fn begin_differently(one: &Matcher, other: &Matcher) -> bool {
    !one.start().starts_with(other.start()) && !other.start().starts_with(one.start())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::alert::matcher::{ParseMode, parse_matchers};

    proptest::proptest! {
        #[test]
        fn no_value_satisfies_a_contradiction(list in r#"(a(=|!=|=~|!~)"(\(\?i\))?([xyX]|[xy]\?|\.[*+]|\|){0,3}",){2,4}"#) {
            let matchers = parse_matchers(ParseMode::Utf8, &list).unwrap();
            let letters = ["", "x", "y", "X"];
            let pairs = letters.map(|first| letters.map(|second| format!("{first}{second}"))).concat();
            let mut values = pairs.iter().flat_map(|start| pairs.iter().map(move |end| format!("{start}{end}")));

            if Contradiction::among(matchers.iter()).is_some() {
                let fitting = values.find(|value| matchers.iter().all(|matcher| matcher.matches_value(value)));
                proptest::prop_assert_eq!(fitting, None);
            }
        }
    }
}
