//! Where a URL in prose ends. Log viewers put brackets and quotation marks into URLs, and writers put them around.

use crate::go::text::is_printable;

/// At the end of a URL, these belong to the sentence.
const PUNCTUATION: [char; 6] = ['.', ',', ';', ':', '!', '?'];
const CLOSING: [char; 3] = [')', ']', '}'];
/// These need no space after them, and no program writes them into a URL.
const TYPOGRAPHIC: &str = "，。、；！？（）「」【】“”»…";

/// The URL that `text` begins with. `lead` is the character before it.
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

/// Whether a quotation mark between these texts closes what was opened before the URL.
fn ends_quotation(before: &str, after: &str) -> bool {
    let begins_value = before.ends_with(['=', '~', ':']);
    let ends_clause = after.starts_with(PUNCTUATION) || after.starts_with(CLOSING);
    after.chars().next().is_none_or(ends_word) || (ends_clause && !begins_value)
}
