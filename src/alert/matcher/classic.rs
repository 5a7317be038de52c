//! Parses matchers with Alertmanager's classic grammar, as in `{name="value",name=~value}`. Label names may have only
//! ASCII letters, digits, underscores and colons.

use super::{MatchOp, Matcher, MatcherError};

/// Parses a list of matchers. The opening and the closing brace are each optional.
pub(super) fn matchers(input: &str) -> Result<Vec<Matcher>, MatcherError> {
    let inner = input.trim_prefix('{');
    let inner = inner.trim_suffix('}');
    let mut pieces = split(inner);

    // The last piece is trimmed of all Unicode whitespace. Unlike the others it may be empty, after a trailing comma.
    let last = pieces.pop().unwrap_or("").trim();
    if !last.is_empty() {
        pieces.push(last);
    }

    pieces.into_iter().map(matcher).collect()
}

/// Splits `input` at the commas that are outside double quotes.
fn split(input: &str) -> Vec<&str> {
    let mut pieces = Vec::new();
    let mut start = 0;
    let mut quoted = false;
    let mut escaped = false;

    for (at, byte) in input.bytes().enumerate() {
        match byte {
            b',' if !quoted => {
                pieces.push(&input[start..at]);
                start = at + 1;
            }
            b'"' if !escaped => quoted = !quoted,
            _ => {}
        }
        escaped = byte == b'\\' && !escaped;
    }

    pieces.push(&input[start..]);
    pieces
}

/// Parses one matcher: a name, an operator and a value, with optional whitespace around them.
pub(super) fn matcher(input: &str) -> Result<Matcher, MatcherError> {
    let (name, op, raw) = parts(input).ok_or_else(|| MatcherError::BadFormat(input.to_owned()))?;
    let value = unescape(raw).ok_or_else(|| MatcherError::UnescapedQuote(raw.to_owned()))?;
    Matcher::new(op, name, value)
}

fn parts(input: &str) -> Option<(&str, MatchOp, &str)> {
    let input = input.trim_matches(is_blank);
    let name_len = input.find(|c: char| !is_name_char(c)).unwrap_or(input.len());
    let (name, rest) = input.split_at(name_len);
    if name.is_empty() || name.starts_with(|c: char| c.is_ascii_digit()) {
        return None;
    }

    let rest = rest.trim_start_matches(is_blank);
    let ops = [MatchOp::Regex, MatchOp::Equal, MatchOp::NotEqual, MatchOp::NotRegex];
    let (op, value) = ops.into_iter().find_map(|op| Some((op, rest.strip_prefix(op.as_str())?)))?;
    Some((name, op, value.trim_start_matches(is_blank)))
}

fn is_blank(c: char) -> bool {
    matches!(c, ' ' | '\t' | '\n' | '\r' | '\x0c')
}

fn is_name_char(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '_' || c == ':'
}

/// Removes the optional quotes around `raw`, and decodes its escapes. `None` if it has an unescaped quote inside, or
/// lacks the closing quote.
fn unescape(raw: &str) -> Option<String> {
    let (mut open, body) = match raw.strip_prefix('"') {
        Some(body) => (true, body),
        None => (false, raw),
    };

    let mut value = String::with_capacity(body.len());
    let mut rest = body.chars();
    while let Some(c) = rest.next() {
        match c {
            '"' => {
                if !open || !rest.as_str().is_empty() {
                    return None;
                }
                open = false;
            }
            '\\' => match rest.next() {
                Some('n') => value.push('\n'),
                Some(c @ ('"' | '\\')) => value.push(c),
                Some(c) => value.extend(['\\', c]),
                None => value.push('\\'),
            },
            c => value.push(c),
        }
    }

    (!open).then_some(value)
}
