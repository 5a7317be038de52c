//! Reads the labels of an alert that a user has typed or pasted, with the grammar of the filter.

use std::collections::BTreeMap;

use crate::{
    alert::{
        Labels,
        matcher::{MatchOp, Matcher, ParseMode},
    },
    web::ui::shared::{
        filter::{Item, items_of},
        terms,
    },
};

/// The quotation marks that chats and word processors put in place of straight ones.
const CURLY_QUOTES: [char; 8] = ['“', '”', '„', '‘', '’', '‚', '«', '»'];

/// Parses labels such as `team=web service="a b"` or `HostDown{team="web"}`. The error is a message for the user.
pub fn read(text: &str, mode: ParseMode) -> Result<Labels, String> {
    let is_curly = |term: &&str| term.contains(CURLY_QUOTES) && !terms::has_quoted_value(term);
    if let Some(term) = terms::split(text).into_iter().find(is_curly) {
        return Err(format!("{term} has a curly quotation mark. Put the value into straight ones: name=\"value\"."));
    }

    let mut labels = BTreeMap::new();
    for (index, (term, item)) in items_of(text, mode).into_iter().enumerate() {
        let precedes_braces =
            text.trim_start().strip_prefix(&term).is_some_and(|rest| rest.trim_start().starts_with('{'));
        let (name, value) = match item {
            Item::Matcher(matcher) => label_of(&matcher, &term)?,
            Item::Words(_) if index == 0 && precedes_braces => ("alertname".to_owned(), term),
            Item::Words(_) => {
                return Err(format!("“{term}” has no value. Write name=value, and quote a value that has spaces."));
            }
            Item::Bad(error) => return Err(format!("“{term}” cannot be read: {error}")),
        };

        if labels.insert(name.clone(), value.clone()).is_some_and(|other| other != value) {
            return Err(format!("The label {name} has two values."));
        }
    }

    labels.retain(|_, value| !value.is_empty());
    Ok(Labels::from_pairs(labels))
}

/// Returns the name and value of `matcher`, which was typed as `term`.
fn label_of(matcher: &Matcher, term: &str) -> Result<(String, String), String> {
    if matcher.op() != MatchOp::Equal {
        return Err(format!("“{term}” is a matcher, and not a label of one alert. Write name=value."));
    }
    Ok((matcher.name().to_owned(), matcher.value().to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn labels(text: &str) -> Result<String, String> {
        let labels = read(text, ParseMode::Fallback)?;
        Ok(Vec::from_iter(labels.iter().map(|(name, value)| format!("{name}={value}"))).join(";"))
    }

    #[test]
    fn labels_are_read_in_the_forms_of_the_filter() {
        for (text, expected) in [
            (r#"team=web service="a b",x="\"""#, r#"service=a b;team=web;x=""#),
            (r#"{a="1", "b c"=2}"#, "a=1;b c=2"),
            (r#"HostDown{severity="critical"}"#, "alertname=HostDown;severity=critical"),
            ("HostDown {a=1}", "a=1;alertname=HostDown"),
            (r#"ALERTS{alertname="A", alertstate="firing"}"#, "alertname=A"),
            ("a='x y'\tb=2\nc=3", "a=x y;b=2;c=3"),
            (r#"path="/api/{id}""#, "path=/api/{id}"),
            ("env= a=1 a=1", "a=1"),
            (r#"a="“x”""#, "a=“x”"),
            ("", ""),
        ] {
            assert_eq!(labels(text).as_deref(), Ok(expected), "{text}");
        }
    }

    #[test]
    fn a_text_that_is_not_the_labels_of_one_alert_is_an_error() {
        for (text, expected) in [
            ("team", "has no value"),
            ("team=db disk", "has no value"),
            ("severity: critical", "has no value"),
            ("team=~db", "is a matcher"),
            ("{team!=db}", "is a matcher"),
            ("a=“x”", "curly"),
            ("A{a=‘x y’}", "curly"),
            ("a=1 a=2", "two values"),
            ("A{alertname=B}", "two values"),
            ("path=/api/{id}", "close brace"),
            ("=x", "cannot be read"),
            ("a=\"b", "cannot be read"),
        ] {
            assert!(labels(text).is_err_and(|error| error.contains(expected)), "{text}: {:?}", labels(text));
        }
    }
}
