//! Finds the end of a URL in prose. This takes heuristics, because log viewers put brackets and quotation marks inside
//! URLs, and writers put them around URLs.

use crate::go::text::is_printable;

/// Punctuation that belongs to the sentence if it stands at the end of a URL.
const PUNCTUATION: [char; 6] = ['.', ',', ';', ':', '!', '?'];
const CLOSING: [char; 3] = [')', ']', '}'];
/// Typographic punctuation that always ends a URL. It needs no space after it, and no program writes it into a URL.
const TYPOGRAPHIC: &str = "，。、；！？（）「」【】“”»…";

/// Returns the URL at the start of `text`. `lead` is the character before `text`.
pub fn url_at(text: &str, lead: Option<char>) -> &str {
    let mut depth = 0_usize;
    let mut open_quote = None;

    let end = text.char_indices().find(|&(at, c)| {
        let after = &text[at + c.len_utf8()..];
        match c {
            '(' | '[' | '{' => depth += 1,
            ')' | ']' | '}' if depth > 0 => depth -= 1,
            ')' | ']' | '}' => {
                return !after.starts_with(|next: char| next.is_ascii_alphanumeric() || "&/%".contains(next));
            }
            '"' | '\'' | '`' if depth > 0 => {}
            '"' | '\'' | '`' if open_quote == Some(c) => open_quote = None,
            '"' | '\'' | '`' if lead == Some(c) || ends_quotation(&text[..at], after) => return true,
            '"' | '\'' | '`' => open_quote = open_quote.or(Some(c)),
            // Slack writes <url|text>.
            '>' | '|' => return lead == Some('<'),
            '<' => return after.starts_with(|next: char| next.is_ascii_alphabetic() || next == '/'),
            _ => return ends_word(c),
        }
        false
    });

    text[..end.map_or(text.len(), |(at, _)| at)].trim_end_matches(PUNCTUATION)
}

fn ends_word(c: char) -> bool {
    c.is_whitespace() || !is_printable(c) || (!c.is_ascii() && TYPOGRAPHIC.contains(c))
}

/// Whether a quotation mark between `before` and `after` closes a quotation that began before the URL.
fn ends_quotation(before: &str, after: &str) -> bool {
    let begins_value = before.ends_with(['=', '~', ':']);
    let ends_clause = after.starts_with(PUNCTUATION) || after.starts_with(CLOSING);
    after.chars().next().is_none_or(ends_word) || (ends_clause && !begins_value)
}
