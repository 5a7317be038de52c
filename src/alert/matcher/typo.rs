//! Detects valid matchers that are probably mistyped, and suggests corrections.

use super::{MatchOp, Matcher, Matchers};

/// A kind of typo that leaves a matcher valid, but changes what it matches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MatcherTypo {
    /// As in `a==b`: the rest of a mistyped operator has become part of the value.
    Operator,
    /// As in `a='b'`: the quotes have become part of the value.
    Quotes,
    /// As in `a="b|c"` or `a="*"`: a pattern is compared as plain text.
    PatternAsText,
    /// As in `a=~"disk*"`: a shell wildcard is used in a regular expression.
    Star,
}

const QUOTES: [(char, char); 5] = [('\'', '\''), ('`', '`'), ('"', '"'), ('“', '”'), ('‘', '’')];

impl Matcher {
    /// Returns the first probable typo in this matcher, and the matcher with all typos corrected. `None` if there is no
    /// typo.
    #[must_use]
    pub fn typo(&self) -> Option<(MatcherTypo, Matcher)> {
        let mut is_regex = self.op.is_regex();
        let mut value = if is_regex { without_anchors(&self.value) } else { &self.value };
        let mut typo = None;

        if !is_regex && let Some(rest) = after_operator(value) {
            is_regex = value.strip_suffix(rest)?.contains('~');
            value = rest;
            typo = Some(MatcherTypo::Operator);
        }
        while let Some(inner) = within_quotes(value) {
            value = inner;
            typo.get_or_insert(MatcherTypo::Quotes);
        }

        let is_pattern = if is_regex { ends_like_a_glob(value) } else { looks_like_a_pattern(value) };
        let op = MatchOp::from_flags(is_regex || is_pattern, self.op.is_equal());
        if !is_pattern {
            return Some((typo?, Matcher::new(op, self.name(), value).ok()?));
        }

        let typo = typo.unwrap_or(if is_regex { MatcherTypo::Star } else { MatcherTypo::PatternAsText });
        if typo == MatcherTypo::Star {
            return Some((typo, Matcher::new(op, self.name(), with_any_ending(value)).ok()?));
        }

        let has_only_words = value.chars().all(|c| is_in_glob(c) || matches!(c, '|' | ' '));
        let prepare: fn(&str) -> String = if has_only_words && !is_regex { escape_inner_dots } else { str::to_owned };
        let meant = Matcher::new(op, self.name(), expression(value, prepare))
            .or_else(|_| Matcher::new(op, self.name(), expression(value, escape_all_but_wildcards)));
        Some((typo, meant.ok()?))
    }

    /// Returns another spelling of this matcher that matches the same values, but causes no typo warning
    /// ([`Matcher::typo`]). It is suggested to users whose matcher only looks mistyped. The result is a regex matcher,
    /// or `None` if no such spelling is found.
    #[must_use]
    pub fn deliberate(&self) -> Option<Matcher> {
        let op = MatchOp::from_flags(true, self.op.is_equal());
        let expression = self.expression();
        let grouped = format!("({expression})");

        let mut spellings = [expression, grouped].into_iter().filter_map(|it| Matcher::new(op, self.name(), it).ok());
        spellings.find(|matcher| matcher.typo().is_none())
    }

    /// Returns the matcher without the anchors that loading the configuration adds to a `match_re` expression.
    #[must_use]
    pub fn as_written(&self) -> Matcher {
        let value = if self.op.is_regex() { without_anchors(&self.value) } else { &self.value };
        Matcher::new(self.op, self.name(), value).unwrap_or_else(|_| self.clone())
    }

    /// Returns the value as a regular expression: escaped if it is plain text, and without the anchors of `match_re`.
    #[must_use]
    pub fn expression(&self) -> String {
        if self.op.is_regex() { without_anchors(&self.value).to_owned() } else { escape(&self.value) }
    }
}

impl Matchers {
    /// Returns the matchers without the anchors that loading the configuration adds to `match_re` expressions.
    #[must_use]
    pub fn as_written(&self) -> Matchers {
        self.iter().map(Matcher::as_written).collect()
    }
}

/// Strips the `^(?:` and `)$` that loading the configuration puts around a `match_re` expression.
fn without_anchors(value: &str) -> &str {
    value.strip_circumfix("^(?:", ")$").unwrap_or(value)
}

/// Returns the rest of `value` after leading `=` or `~` characters that look like part of a mistyped operator. `None`
/// if there are none, and for values that are meant literally, such as `==` or the version `~1.2`.
fn after_operator(value: &str) -> Option<&str> {
    let rest = value.trim_start_matches(['=', '~']);
    let is_version = value.starts_with('~') && rest.starts_with(|c: char| c.is_ascii_digit());
    if rest == value || is_version {
        return None;
    }

    let rest = rest.trim_start();
    let is_value = rest.starts_with(char::is_alphanumeric) || within_quotes(rest).is_some();
    (is_value || looks_like_a_pattern(rest)).then_some(rest)
}

fn within_quotes(value: &str) -> Option<&str> {
    QUOTES.iter().find_map(|(open, close)| {
        let inner = value.strip_circumfix(*open, *close)?;
        (!inner.contains(*close)).then_some(inner)
    })
}

fn looks_like_a_pattern(value: &str) -> bool {
    let is_anchored = value.starts_with('^') && value.ends_with('$');
    // Real values have stars too: `*.example.org`, `/api/*`, `*/5 * * * *`.
    let is_glob = value.contains('*') && !value.starts_with("*.") && value.chars().all(is_in_glob);

    value.contains('|') || value.contains(".*") || value.contains(".+") || is_anchored || is_glob
}

/// Whether `expression` consists only of plain words, one of which ends in a star that is probably a shell wildcard.
fn ends_like_a_glob(expression: &str) -> bool {
    let is_stem = |stem: &str| stem.len() > 2 && !stem.ends_with('.') && !may_repeat_its_end(stem);
    let mut words = expression.split('|');

    words.clone().all(|word| word.chars().all(is_in_glob))
        && words.any(|word| word.strip_suffix('*').is_some_and(is_stem))
}

/// Whether a `*` after the word `stem` in a regular expression may really be meant to repeat the last character, as in
/// `https*`, `errors*` and `100*`. In `Prometheus*` it is more likely a shell wildcard by mistake.
fn may_repeat_its_end(stem: &str) -> bool {
    let has_one_case = !stem.contains(char::is_uppercase) || !stem.contains(char::is_lowercase);
    (has_one_case && stem.ends_with(['s', 'S'])) || stem.chars().all(|c| c.is_ascii_digit())
}

fn is_in_glob(c: char) -> bool {
    c.is_alphanumeric() || matches!(c, '*' | '_' | '-' | ':' | '.')
}

/// Converts `pattern`, which may have shell wildcards, to a regular expression. `prepare` is applied to each
/// alternative.
fn expression(pattern: &str, prepare: fn(&str) -> String) -> String {
    let alternatives: Vec<String> = pattern.split('|').map(|each| prepare(&with_wildcards(each.trim()))).collect();
    let expression = alternatives.join("|");

    // `.*` would also match alerts without the label.
    if expression == ".*" { ".+".to_owned() } else { expression }
}

/// Replaces each shell wildcard `*` in `pattern` with the regular expression `.*`. A star that is already regex syntax
/// stays, as in `.*`, `(ab)*` or `[0-9]*`.
fn with_wildcards(pattern: &str) -> String {
    let mut out = String::new();
    for c in pattern.chars() {
        if c == '*' && out.ends_with(".*") {
            continue;
        }

        let follows_escape = out.chars().rev().take(2).any(|before| before == '\\');
        if c == '*' && !out.ends_with(['.', ')', ']']) && !follows_escape {
            out.push('.');
        }
        out.push(c);
    }
    out
}

/// Rewrites each `*` that was meant as a shell wildcard in a regular expression: `mysqld*` becomes `mysql(d.*)?`. The
/// simpler `mysqld.*` would not match `mysql`, which the original does.
fn with_any_ending(expression: &str) -> String {
    let mut out = String::new();
    let mut chars = expression.chars().peekable();
    while let Some(c) = chars.next() {
        if c != '.' && chars.next_if_eq(&'*').is_some() {
            out.extend(['(', c]);
            out.push_str(".*)?");
        } else {
            out.push(c);
        }
    }
    out
}

/// Escapes the dots of a name such as `db.prod`, and leaves those of `db.*` and `5..`.
fn escape_inner_dots(text: &str) -> String {
    let mut out = String::new();
    let mut chars = text.chars().peekable();
    while let Some(c) = chars.next() {
        let is_inner = !out.ends_with('.') && chars.peek().is_some_and(|next| !matches!(next, '.' | '*'));
        if c == '.' && is_inner {
            out.push('\\');
        }
        out.push(c);
    }
    out
}

fn escape_all_but_wildcards(text: &str) -> String {
    text.split(".*").map(escape).collect::<Vec<_>>().join(".*")
}

fn escape(text: &str) -> String {
    let mut out = String::new();
    for c in text.chars() {
        if r"\.+*?()|[]{}^$".contains(c) {
            out.push('\\');
        }
        out.push(c);
    }
    out
}
