//! Cuts the text of a filter into terms. A term is one matcher, one word, or words in quotes.
//!
//! Spaces outside quotes separate terms, unless they stand around an operator. Braces do too, and so does a comma after
//! a closing quotation mark or before a matcher. Only the text decides, so a link means the same whatever fires.
//!
//! In braces a value without quotes may have spaces, as in Alertmanager. It runs up to the next matcher.

use crate::alert::matcher::MatchOp;

const QUOTES: [char; 3] = ['"', '\'', '`'];

pub fn split(text: &str) -> Vec<&str> {
    split_by(text, false)
}

/// Like [`split`], but an unquoted value also takes the words after it, as it does in braces.
pub fn split_with_long_values(text: &str) -> Vec<&str> {
    split_by(text, true)
}

fn split_by(text: &str, has_long_values: bool) -> Vec<&str> {
    // Prometheus shows an alert as the series `ALERTS`, with the label `alertstate`, which it does not send.
    let series = text.strip_prefix("ALERTS{");
    let mut in_braces = series.is_some();
    let mut rest = series.unwrap_or(text).trim_start_matches(is_separator);

    let mut terms = Vec::new();
    while !rest.is_empty() {
        if let Some(after) = rest.strip_prefix(if in_braces { '}' } else { '{' }) {
            in_braces = !in_braces;
            rest = after;
        } else {
            let (term, after) = rest.split_at(term_length(rest, in_braces, has_long_values || in_braces));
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

/// Whether `term` is a matcher whose value is in double quotes, as in generated links.
pub fn has_quoted_value(term: &str) -> bool {
    value_of(term).is_some_and(|value| value.trim_start().starts_with('"'))
}

/// Whether `text` begins with a URL, whose `=` is no operator. Without a scheme, its `?` tells it from a matcher.
pub fn is_url(text: &str) -> bool {
    let name = text.split(|c| is_separator(c) || "{}=!~\"".contains(c)).next().unwrap_or_default();
    let has_scheme = name.starts_with("http://") || name.starts_with("https://");
    has_scheme || (name.contains('?') && !has_quoted_value(text))
}

/// Rewrites a matcher whose value is in single quotes or backticks, which Prometheus allows, with double quotes.
/// Returns `None` for any other `term`.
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

fn is_separator(c: char) -> bool {
    c.is_whitespace() || c == ','
}

/// Returns what follows the operator, if `text` begins with a label name and an operator.
fn value_of(text: &str) -> Option<&str> {
    let after_name = if text.starts_with('"') {
        after_quoted(text)?
    } else {
        text.trim_start_matches(|c| !is_separator(c) && !"{}=!~\"".contains(c))
    };

    let ops = [MatchOp::Regex, MatchOp::NotRegex, MatchOp::NotEqual, MatchOp::Equal];
    ops.into_iter().find_map(|op| after_name.trim_start().strip_prefix(op.as_str()))
}

/// Returns what follows the closing quotation mark, if `text` begins with a quoted string.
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

/// Whether `text` begins with a matcher. The `>=5` in `a=x,>=5` is not one.
fn begins_matcher(text: &str) -> bool {
    let text = text.strip_prefix('{').map_or(text, str::trim_start);
    let has_name = text.starts_with(|c: char| c.is_alphabetic() || matches!(c, '_' | '@' | '"'));
    has_name && value_of(text).is_some()
}

/// Returns the length in bytes of the first term of `text`. It is never 0, because the caller has removed leading
/// separators and the expected brace.
fn term_length(text: &str, in_braces: bool, has_long_values: bool) -> usize {
    if !in_braces && is_url(text) {
        return text.find(char::is_whitespace).unwrap_or(text.len());
    }
    let Some(value) = value_of(text) else { return word_length(text, in_braces) };

    let rest = match after_quoted(value.trim_start()) {
        // Text directly after the closing quotation mark is part of the term, which is then rejected.
        Some(after) => after.trim_start_matches(|c| !(is_separator(c) || (in_braces && c == '}'))),
        None if value.trim_start().starts_with('"') => "",
        None => after_bare_value(value, in_braces, has_long_values),
    };
    text.len() - rest.len()
}

fn word_length(text: &str, in_braces: bool) -> usize {
    let brace = if in_braces { '}' } else { '{' };
    // An apostrophe quotes nothing here, because words have them.
    let rest = after_quoted(text).filter(|_| text.starts_with('"')).unwrap_or(text);

    let is_end = |&(at, c): &(usize, char)| {
        c == brace || c.is_whitespace() || (rest[..at].ends_with(',') && begins_matcher(&rest[at..]))
    };
    let end = rest.char_indices().find(is_end).map_or(rest.len(), |(at, _)| at);
    text.len() - rest.len() + end
}

fn after_bare_value(value: &str, in_braces: bool, may_have_spaces: bool) -> &str {
    // A regex may have braces of its own, so track their depth.
    let mut depth = 0_usize;
    let start = value.len() - value.trim_start().len();

    for (at, c) in value.char_indices() {
        let (before, rest) = value.split_at(at);
        match c {
            _ if !may_have_spaces && at > start && c.is_whitespace() => return rest,
            _ if before.ends_with(is_separator) && begins_matcher(rest) => return rest,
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
    use crate::alert::matcher::Matcher;

    #[test]
    fn spaces_outside_quotes_separate_terms() {
        for (text, expected) in [
            ("disk full team=db", "disk¦full¦team=db"),
            ("a=db disk b!=web disk c=~x|y\u{a0}disk", "a=db¦disk¦b!=web¦disk¦c=~x|y¦disk"),
            ("a = db disk, full,b=1,c=2", "a = db¦disk¦full¦b=1¦c=2"),
            (r#""disk full" it's Bob's "open end"#, r#""disk full"¦it's¦Bob's¦"open¦end"#),
            ("{a=db disk, b=1 c=x y} d=db disk", "a=db disk¦b=1¦c=x y¦d=db¦disk"),
            ("a!=1 b!~2,c = 3 ,", "a!=1¦b!~2¦c = 3"),
            (r#"a="x, b=y" disk "c d"='z w=1'"#, r#"a="x, b=y"¦disk¦"c d"='z w=1'"#),
            ("Down{a=~x{1,2} b=} disk {c=1}", "Down¦a=~x{1,2}¦b=¦disk¦c=1"),
            (r#"ALERTS{a="1", alertstate="firing"}"#, r#"a="1""#),
            ("a= b=two words, c=1", "a=¦b=two¦words¦c=1"),
        ] {
            assert_eq!(split(text).join("¦"), expected);
        }
        for one in
            ["a='Disk Full'", "a=x,y", "a=x,>=5", "a=http://x/?b=1&c=2", "a=it's", "a=\"x b=1", "a=\"x\"y", "a=b}"]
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
            }
        }

        #[test]
        fn printed_matchers_are_found_again(
            pairs in prop::collection::vec((r#"[aü@1 ="]{1,3}"#, r#"[aü ,={}"'\\\n]{0,8}"#), 1..5),
            separator in "[ ,]{1,2}",
            has_braces: bool,
        ) {
            let matchers = pairs.into_iter().map(|(name, value)| Matcher::new(MatchOp::Equal, name, value).unwrap());
            let terms: Vec<String> = matchers.map(|matcher| matcher.to_string()).collect();
            let list = terms.join(&separator);
            let text = if has_braces { format!("{{{list}}}") } else { list };

            prop_assert_eq!(split(&text), terms);
        }
    }
}
