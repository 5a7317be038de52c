//! Cuts the text of a filter into terms. A term is one matcher, or the words between two matchers.
//!
//! Spaces, commas and braces separate terms. As in Alertmanager, a value needs no quotes even if it has spaces or
//! commas, so such a value runs up to the next matcher.

use crate::alert::matcher::{MatchOp, Matcher};

const QUOTES: [char; 3] = ['"', '\'', '`'];

pub fn split(text: &str) -> Vec<&str> {
    // Prometheus shows an alert as a series of this name, with a label that it does not send.
    let series = text.strip_prefix("ALERTS{");
    let mut in_braces = series.is_some();
    let mut rest = series.unwrap_or(text).trim_start_matches(is_separator);

    let mut terms = Vec::new();
    while !rest.is_empty() {
        if let Some(after) = rest.strip_prefix(if in_braces { '}' } else { '{' }) {
            in_braces = !in_braces;
            rest = after;
        } else {
            let (term, after) = rest.split_at(term_length(rest, in_braces));
            terms.push(term.trim_end_matches(is_separator));
            rest = after;
        }
        rest = rest.trim_start_matches(is_separator);
    }

    if series.is_some() {
        terms.retain(|term| *term != "alertstate=\"firing\"");
    }
    terms
}

/// The other reading of `team=db disk`: a matcher, and words.
pub fn words_apart(term: &str) -> Option<(&str, &str)> {
    let value = value_of(term)?.trim_start();
    if value.starts_with(QUOTES) {
        return None;
    }

    let (_, words) = value.split_once(char::is_whitespace)?;
    Some((term.strip_suffix(words)?.trim_end_matches(is_separator), words.trim_start_matches(is_separator)))
}

/// The matcher with double quotes, if it has one of the other two kinds that Prometheus allows.
pub fn double_quoted(term: &str) -> Option<String> {
    let value = value_of(term)?.trim_start();
    if value.starts_with('"') || !after_quoted(value)?.is_empty() {
        return None;
    }

    let inner = &value[1..value.len() - 1];
    let plain = if value.starts_with('`') {
        inner.to_owned()
    } else {
        inner.split(r"\\").map(|part| part.replace(r"\'", "'")).collect::<Vec<_>>().join(r"\")
    };
    Some(format!("{}\"{}\"", term.strip_suffix(value)?, plain.replace('\\', r"\\").replace('"', "\\\"")))
}

/// A term that can be read only as this matcher.
pub fn unambiguous(matcher: &Matcher) -> String {
    let text = matcher.to_string();
    match text.strip_prefix(matcher.name()) {
        Some(rest) if text.starts_with('@') => format!("\"{}\"{rest}", matcher.name()),
        _ => text,
    }
}

fn is_separator(c: char) -> bool {
    c.is_whitespace() || c == ','
}

/// What follows the operator, if the text begins with a name and one.
fn value_of(text: &str) -> Option<&str> {
    let after_name = if text.starts_with('"') {
        after_quoted(text)?
    } else {
        text.trim_start_matches(|c| !is_separator(c) && !"{}=!~\"".contains(c))
    };

    let ops = [MatchOp::Regex, MatchOp::NotRegex, MatchOp::NotEqual, MatchOp::Equal];
    ops.into_iter().find_map(|op| after_name.trim_start().strip_prefix(op.as_str()))
}

/// What follows the closing quotation mark, if the text begins with an opening one.
fn after_quoted(text: &str) -> Option<&str> {
    let mut chars = text.chars();
    let quote = chars.next().filter(|c| QUOTES.contains(c))?;

    while let Some(c) = chars.next() {
        if c == quote {
            return Some(chars.as_str());
        }
        if c == '\\' && quote != '`' {
            chars.next();
        }
    }
    None
}

/// Whether a new term begins here. The `>=` of `summary=load >= 5` begins none.
fn begins_term(text: &str) -> bool {
    let text = text.strip_prefix('{').map_or(text, str::trim_start);
    let has_name = text.starts_with(|c: char| c.is_alphabetic() || matches!(c, '_' | '@' | '"'));
    has_name && value_of(text).is_some()
}

/// Never 0, because `text` begins with neither a separator nor the brace that is due.
fn term_length(text: &str, in_braces: bool) -> usize {
    let Some(value) = value_of(text) else { return words_length(text, in_braces) };

    let rest = match after_quoted(value.trim_start()) {
        // What sticks to the closing mark is part of the term, which is then refused.
        Some(after) => after.trim_start_matches(|c| !(is_separator(c) || (in_braces && c == '}'))),
        None if value.trim_start().starts_with('"') => "",
        None => after_bare_value(value, in_braces),
    };
    text.len() - rest.len()
}

fn words_length(text: &str, in_braces: bool) -> usize {
    let brace = if in_braces { '}' } else { '{' };
    let is_end =
        |&(at, c): &(usize, char)| c == brace || (text[..at].ends_with(is_separator) && begins_term(&text[at..]));
    text.char_indices().find(is_end).map_or(text.len(), |(at, _)| at)
}

fn after_bare_value(value: &str, in_braces: bool) -> &str {
    // A pattern has braces of its own.
    let mut depth = 0_usize;

    for (at, c) in value.char_indices() {
        let (before, rest) = value.split_at(at);
        match c {
            _ if before.ends_with(is_separator) && begins_term(rest) => return rest,
            '{' => depth += 1,
            '}' if depth > 0 => depth -= 1,
            '}' if in_braces => return rest,
            _ => {}
        }
    }
    ""
}

#[cfg(test)]
mod tests {
    use proptest::{prelude::*, test_runner::RngSeed};

    use super::*;

    #[test]
    fn a_term_ends_where_the_next_matcher_begins() {
        for (text, expected) in [
            ("disk full team=db", "disk full¦team=db"),
            ("a!=1 b!~2,c = 3 ,", "a!=1¦b!~2¦c = 3"),
            (r#"a="x, b=y" disk "c d"='z w=1'"#, r#"a="x, b=y"¦disk¦"c d"='z w=1'"#),
            ("Down{a=~x{1,2} b=} disk {c=1}", "Down¦a=~x{1,2}¦b=¦disk¦c=1"),
            (r#"ALERTS{a="1", alertstate="firing"}"#, r#"a="1""#),
            ("a= b=two words, c=1", "a=¦b=two words¦c=1"),
        ] {
            assert_eq!(split(text).join("¦"), expected);
        }
        for one in
            ["a=Disk Full", "a=x,y", "a=load >= 5", "a=http://x/?b=1&c=2", "a=it's", "a=\"x b=1", "a=\"x\"y", "a=b}"]
        {
            assert_eq!(split(one), [one]);
        }
    }

    #[test]
    fn the_other_quotes_of_prometheus_become_double_ones() {
        assert_eq!(double_quoted(r#"a='it\'s "\\d"'"#).unwrap(), r#"a="it's \"\\d\"""#);
        assert_eq!(double_quoted(r"a=~`\d`").unwrap(), r#"a=~"\\d""#);
        assert_eq!(["a='", "a='x'y", "a=\"x\"", "'x'"].map(double_quoted), [None, None, None, None]);
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn only_separators_are_dropped(text in r#"[aü@ ,=!~{}"'`\\\u{a0}]{0,24}"#) {
            let content = |text: &str| text.replace(|c| is_separator(c) || "{}".contains(c), "");
            let terms = split(&text);

            prop_assert_eq!(content(&terms.concat()), content(&text));
            for term in terms {
                prop_assert!(!term.is_empty());
                prop_assert!(words_apart(term).and(double_quoted(term)).is_none());
            }
        }

        #[test]
        fn printed_matchers_are_found_again(
            pairs in prop::collection::vec((r#"[aü@1 ="]{1,3}"#, r#"[aü ,={}"'\\\n]{0,8}"#), 1..5),
            separator in "[ ,]{1,2}",
            has_braces: bool,
        ) {
            let matchers = pairs.into_iter().map(|(name, value)| Matcher::new(MatchOp::Equal, name, value).unwrap());
            let terms: Vec<String> = matchers.map(|matcher| unambiguous(&matcher)).collect();
            let list = terms.join(&separator);
            let text = if has_braces { format!("{{{list}}}") } else { list };

            prop_assert_eq!(split(&text), terms);
        }
    }
}
