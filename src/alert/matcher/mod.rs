//! Matchers: one condition on one label, and lists of them.
//!
//! A missing label counts as empty. Routing, inhibition, silences and API filters all use these matchers. [`parse`]
//! reads them; `Display` gives the canonical form used in route and group keys.

mod classic;
mod parse;
mod typo;
mod utf8;

use std::{cmp::Ordering, fmt, sync::Arc};

pub use parse::{Notice, ParseMode, Parsed, parse_matcher, parse_matchers, parse_with_notice, valid_label_name};
pub use typo::MatcherTypo;

use super::Labels;
pub use crate::go::re2::PatternBudget;
use crate::{
    base::blocking,
    go::{
        re2::{self, RegexError},
        text::push_quoted,
    },
};

/// The operator of a matcher. The variants are in the order in which matchers are sorted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum MatchOp {
    /// The operator `=`: the label's value equals the matcher's value.
    Equal,
    /// The operator `!=`: the label's value differs from the matcher's value.
    NotEqual,
    /// The operator `=~`: the regular expression matches the label's whole value.
    Regex,
    /// The operator `!~`: the regular expression does not match the label's whole value.
    NotRegex,
}

impl MatchOp {
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            MatchOp::Equal => "=",
            MatchOp::NotEqual => "!=",
            MatchOp::Regex => "=~",
            MatchOp::NotRegex => "!~",
        }
    }

    /// Returns the operator for the API's flags `isRegex` and `isEqual`.
    #[must_use]
    pub fn from_flags(is_regex: bool, is_equal: bool) -> Self {
        match (is_regex, is_equal) {
            (false, true) => MatchOp::Equal,
            (false, false) => MatchOp::NotEqual,
            (true, true) => MatchOp::Regex,
            (true, false) => MatchOp::NotRegex,
        }
    }

    #[must_use]
    pub fn is_regex(self) -> bool {
        matches!(self, MatchOp::Regex | MatchOp::NotRegex)
    }

    /// Whether the operator is `=` or `=~`, and not a negation.
    #[must_use]
    pub fn is_equal(self) -> bool {
        matches!(self, MatchOp::Equal | MatchOp::Regex)
    }
}

impl fmt::Display for MatchOp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// Why a matcher is invalid. The messages are Alertmanager's.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MatcherError {
    #[error("bad matcher format: {0}")]
    BadFormat(String),
    #[error("matcher value contains unescaped double quote: {0}")]
    UnescapedQuote(String),
    #[error(transparent)]
    Regex(#[from] RegexError),
    /// A syntax error in the UTF-8 grammar, with position and expected token.
    #[error("{0}")]
    Syntax(String),
    #[error("failed to create matcher: {0}")]
    Create(RegexError),
    #[error("unexpected open or close brace: {0}")]
    UnexpectedBrace(String),
    /// The input has no matcher, where exactly one is expected.
    #[error("no matchers")]
    None,
    #[error("expected 1 matcher, found {0}")]
    TooMany(usize),
}

impl MatcherError {
    /// Returns the `)` or `]` that the regular expression lacks, or `None` for any other error.
    #[must_use]
    pub fn unclosed_bracket(&self) -> Option<char> {
        let (MatcherError::Regex(error) | MatcherError::Create(error)) = self else { return None };
        error.unclosed_bracket()
    }
}

/// One condition on one label.
#[derive(Clone)]
pub struct Matcher {
    op: MatchOp,
    name: Box<str>,
    value: Box<str>,
    /// The regular expression for `=~` and `!~`. `None` for the other operators.
    pattern: Option<re2::Anchored>,
}

impl Matcher {
    /// Creates a matcher. Any `name` is accepted. For the regex operators, `value` must be a valid RE2 expression.
    ///
    /// The expression is neither compiled yet nor checked against the size limit for requests. A matcher from a request
    /// has to pass that check, [`Matcher::count`], before it is used.
    pub fn new(op: MatchOp, name: impl Into<Box<str>>, value: impl Into<Box<str>>) -> Result<Self, MatcherError> {
        let name = name.into();
        let value = value.into();

        let pattern = if op.is_regex() { Some(re2::Anchored::without_budget(&value)?) } else { None };
        Ok(Matcher { op, name, value, pattern })
    }

    /// Creates a matcher, and charges its regular expression to `budget`, the size limit for all expressions of a
    /// silence or filter. Unlike [`Matcher::new`] followed by [`Matcher::count`], it rejects an expression that is too
    /// long without parsing it.
    pub fn within(budget: &mut PatternBudget, op: MatchOp, name: &str, value: &str) -> Result<Self, MatcherError> {
        if op.is_regex() {
            budget.take_text(value)?;
        }

        let matcher = Matcher::new(op, name, value)?;
        if let Some(pattern) = &matcher.pattern {
            budget.take_program(pattern)?;
        }
        Ok(matcher)
    }

    /// Charges the matcher's regular expression to `budget`, the size limit of a silence or filter. Fails if that is
    /// exceeded.
    pub fn count(&self, budget: &mut PatternBudget) -> Result<(), MatcherError> {
        if let Some(pattern) = &self.pattern {
            budget.take_text(&self.value)?;
            budget.take_program(pattern)?;
        }
        Ok(())
    }

    /// Frees the compiled regular expression. The next match compiles it again.
    pub fn release(&self) {
        if let Some(pattern) = &self.pattern {
            pattern.release();
        }
    }

    #[must_use]
    pub fn is_compiled(&self) -> bool {
        self.pattern.as_ref().is_some_and(re2::Anchored::is_compiled)
    }

    /// Runs `test` on the matcher, and frees the regular expression if `test` had to compile it. A search through
    /// expired silences thus holds only one compiled expression at a time.
    pub fn once(&self, test: impl FnOnce(&Self) -> bool) -> bool {
        let was_compiled = self.is_compiled();
        let answer = test(self);
        if !was_compiled {
            self.release();
        }
        answer
    }

    #[must_use]
    pub fn op(&self) -> MatchOp {
        self.op
    }

    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    #[must_use]
    pub fn value(&self) -> &str {
        &self.value
    }

    /// Whether this label value matches.
    #[must_use]
    pub fn matches_value(&self, value: &str) -> bool {
        blocking::count_short();
        let fits = match &self.pattern {
            Some(pattern) => pattern.is_match(value),
            None => *self.value == *value,
        };
        fits == self.op.is_equal()
    }

    /// Whether the label set matches. A missing label counts as empty.
    #[must_use]
    pub fn matches(&self, labels: &Labels) -> bool {
        self.matches_value(labels.get(&self.name).unwrap_or(""))
    }

    /// Whether the matcher matches the empty value, and so also an alert that lacks the label.
    #[must_use]
    pub fn matches_empty(&self) -> bool {
        self.matches_value("")
    }

    /// Whether `other` matches every label set that `self` matches. Returns `false` if that cannot be proved.
    #[must_use]
    pub fn implies(&self, other: &Matcher) -> bool {
        let takes_all = || self.literals().is_some_and(|values| values.iter().all(|value| other.matches_value(value)));
        self.name() == other.name() && (self == other || takes_all())
    }

    /// Returns all values that match, sorted and unique, for `=` and for a `=~` of plain alternatives. `None` for other
    /// matchers. Used to index matchers.
    #[must_use]
    pub fn literals(&self) -> Option<Literals<'_>> {
        match (self.op, &self.pattern) {
            (MatchOp::Equal, _) => Some(Literals::One(&self.value)),
            (MatchOp::Regex, Some(pattern)) => pattern.literals().map(Literals::Many),
            _ => None,
        }
    }

    /// Returns the prefix common to all values that a `=~` matcher matches. Empty if none is known, and for other
    /// operators.
    #[must_use]
    pub fn start(&self) -> &str {
        match (self.op, &self.pattern) {
            (MatchOp::Regex, Some(pattern)) => pattern.start(),
            _ => "",
        }
    }

    fn order_key(&self) -> (&str, &str, MatchOp) {
        (&self.name, &self.value, self.op)
    }
}

/// All label values that a matcher matches, as [`Matcher::literals`] returns them.
#[derive(Clone, Copy, Debug)]
pub enum Literals<'a> {
    One(&'a str),
    Many(&'a [Box<str>]),
}

impl<'a> Literals<'a> {
    pub fn iter(self) -> impl Iterator<Item = &'a str> {
        let (one, many) = match self {
            Literals::One(value) => (Some(value), &[][..]),
            Literals::Many(values) => (None, values),
        };
        one.into_iter().chain(many.iter().map(|value| &**value))
    }

    #[must_use]
    pub fn len(self) -> usize {
        match self {
            Literals::One(_) => 1,
            Literals::Many(values) => values.len(),
        }
    }

    /// Whether the list of label values that the matcher accepts is empty.
    #[must_use]
    pub fn is_empty(self) -> bool {
        self.len() == 0
    }
}

impl PartialEq for Matcher {
    fn eq(&self, other: &Self) -> bool {
        self.order_key() == other.order_key()
    }
}

impl Eq for Matcher {}

impl std::hash::Hash for Matcher {
    fn hash<H: std::hash::Hasher>(&self, state: &mut H) {
        self.order_key().hash(state);
    }
}

/// Canonical order: name, value, operator.
impl Ord for Matcher {
    fn cmp(&self, other: &Self) -> Ordering {
        self.order_key().cmp(&other.order_key())
    }
}

impl PartialOrd for Matcher {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

/// Writes the canonical form `name="value"`. If the name has whitespace or reserved characters, both name and value are
/// quoted as in Go.
impl fmt::Display for Matcher {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut out = String::with_capacity(self.name.len() + self.value.len() + 4);
        if self.name.chars().any(|c| c.is_whitespace() || is_reserved(c)) {
            push_quoted(&mut out, &self.name);
            out.push_str(self.op.as_str());
            push_quoted(&mut out, &self.value);
        } else {
            out.push_str(&self.name);
            out.push_str(self.op.as_str());
            push_open_metrics_quoted(&mut out, &self.value);
        }

        f.write_str(&out)
    }
}

impl fmt::Debug for Matcher {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// Whether `c` ends an unquoted word in the UTF-8 grammar.
fn is_reserved(c: char) -> bool {
    matches!(c, '{' | '}' | '!' | '=' | '~' | ',' | '\\' | '"' | '\'' | '`')
}

fn push_open_metrics_quoted(out: &mut String, value: &str) {
    out.push('"');
    for c in value.chars() {
        match c {
            '\\' => out.push_str("\\\\"),
            '\n' => out.push_str("\\n"),
            '"' => out.push_str("\\\""),
            c => out.push(c),
        }
    }
    out.push('"');
}

/// A list of matchers that all have to match, in canonical order and with duplicates kept. An empty list matches
/// everything. Cheap to clone.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct Matchers(Arc<[Matcher]>);

impl Matchers {
    #[must_use]
    pub fn new(mut matchers: Vec<Matcher>) -> Self {
        matchers.sort();
        Matchers(matchers.into())
    }

    #[must_use]
    pub fn matches(&self, labels: &Labels) -> bool {
        self.0.iter().all(|matcher| matcher.matches(labels))
    }
}

impl Default for Matchers {
    fn default() -> Self {
        Matchers(Arc::from([]))
    }
}

impl std::ops::Deref for Matchers {
    type Target = [Matcher];

    fn deref(&self) -> &[Matcher] {
        &self.0
    }
}

impl FromIterator<Matcher> for Matchers {
    fn from_iter<I: IntoIterator<Item = Matcher>>(matchers: I) -> Self {
        Matchers::new(matchers.into_iter().collect())
    }
}

/// Writes the form `{a="b",c=~"d"}`, without spaces.
impl fmt::Display for Matchers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("{")?;
        for (i, matcher) in self.0.iter().enumerate() {
            if i > 0 {
                f.write_str(",")?;
            }
            fmt::Display::fmt(matcher, f)?;
        }
        f.write_str("}")
    }
}

impl fmt::Debug for Matchers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

#[cfg(test)]
mod tests;
