//! The length limits that services put on texts. Measures and truncates a text in the unit that the service counts,
//! such as bytes or code points.

use super::{
    json,
    text::{truncate_bytes, truncate_runes},
};
use crate::template::html_escaped;

/// The ellipsis that is appended to a truncated text.
const MARK: &str = "…";
/// A link is long if fewer than this many of its size fit a limit.
const SHORT_LINKS_PER_TEXT: usize = 4;

/// The maximum length of a text, in the unit that the vendor counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Limit {
    /// A number of Unicode code points.
    Runes(usize),
    Bytes(usize),
    /// A number of bytes after JSON escaping, without the enclosing quotes.
    JsonBytes(usize),
    /// A number of code points in HTML, markup included. Unlike [`Limit::Runes`], a cut keeps the markup valid, and
    /// drops long links.
    Html(usize),
    /// A limit on the visible characters of HTML, as Telegram counts them. Only `&lt;`, `&gt;`, `&amp;`, `&quot;` and
    /// numeric entities count as one character, and in malformed HTML the tags count too. `bytes` is a second limit, on
    /// the size including markup.
    StrictHtml {
        runes: usize,
        bytes: usize,
    },
}

impl Limit {
    #[must_use]
    pub fn limit(self) -> usize {
        let (Limit::Runes(limit)
        | Limit::Bytes(limit)
        | Limit::JsonBytes(limit)
        | Limit::Html(limit)
        | Limit::StrictHtml { runes: limit, .. }) = self;
        limit
    }

    /// Estimates the largest size in bytes that a text within this limit can have. It bounds the search for the longest
    /// text that fits.
    #[must_use]
    pub fn bytes_max(self) -> usize {
        match self {
            Limit::Runes(runes) | Limit::Html(runes) => runes * 4,
            Limit::Bytes(bytes) | Limit::JsonBytes(bytes) | Limit::StrictHtml { bytes, .. } => bytes,
        }
    }

    #[must_use]
    pub fn allows(self, text: &str) -> bool {
        if matches!(self, Limit::StrictHtml { bytes, .. } if text.len() > bytes) {
            return false;
        }
        self.length(text) <= self.limit()
    }

    fn length(self, text: &str) -> usize {
        match self {
            Limit::Runes(_) | Limit::Html(_) => text.chars().count(),
            Limit::Bytes(_) => text.len(),
            Limit::JsonBytes(_) => {
                let mut out = String::with_capacity(text.len() + 2);
                json::push_text(&mut out, text);
                out.len() - 2
            }
            Limit::StrictHtml { .. } => strict_length(text).unwrap_or_else(|| text.chars().count()),
        }
    }

    /// Truncates `text` to this limit and appends `…`. It never cuts inside a character or tag.
    #[must_use]
    pub fn cut(self, text: &str) -> String {
        match self {
            Limit::Runes(limit) => truncate_runes(text, limit).0,
            Limit::Bytes(limit) => truncate_bytes(text, limit).0,
            Limit::JsonBytes(limit) => cut_json(text, limit),
            Limit::Html(_) => self.cut_markup(&without_long_links(text, |text| self.allows(text))),
            Limit::StrictHtml { .. } => self.cut_markup(text),
        }
    }

    fn cut_markup(self, html: &str) -> String {
        let attempt = |text: &str, limit| {
            let cut = cut_html(text, limit);
            self.allows(&cut).then_some(cut)
        };
        let longest = |text: &str| largest(self.limit(), |limit| attempt(text, limit));

        // If the first tag alone is too long, the markup is stripped.
        let found = longest(html).or_else(|| longest(&html_escaped(&without_markup(html))));
        found.map(|(cut, _)| cut).unwrap_or_default()
    }

    /// Returns all the text of `html`, with the links for which this limit leaves room. Returns `None` if the text is
    /// too long even without links.
    #[must_use]
    pub fn with_fewer_links(self, html: &str) -> Option<String> {
        let attempt = |bytes| {
            let text = with_links_within(html, bytes);
            self.allows(&text).then_some(text)
        };

        let bare = attempt(0)?;
        Some(largest(self.bytes_max(), attempt).map_or(bare, |(text, _)| text))
    }

    /// Returns what is left of this limit after `text` has been counted against it.
    #[must_use]
    pub fn remaining_after(self, text: &str) -> Self {
        let left = self.limit().saturating_sub(self.length(text));
        match self {
            Limit::Runes(_) => Limit::Runes(left),
            Limit::Bytes(_) => Limit::Bytes(left),
            Limit::JsonBytes(_) => Limit::JsonBytes(left),
            Limit::Html(_) => Limit::Html(left),
            Limit::StrictHtml { runes, bytes } => Limit::StrictHtml {
                runes: runes.saturating_sub(text.chars().count()),
                bytes: bytes.saturating_sub(text.len()),
            },
        }
    }
}

fn cut_json(text: &str, limit: usize) -> String {
    let Some(budget) = limit.checked_sub(MARK.len()) else { return String::new() };

    let mut used = 0;
    for (at, c) in text.char_indices() {
        used += Limit::JsonBytes(limit).length(c.encode_utf8(&mut [0; 4]));
        if used > budget {
            return text[..at].to_owned() + MARK;
        }
    }
    text.to_owned() + MARK
}

/// Finds, by binary search, the largest count in `1..=most` for which `fits` returns a value. Returns that value and
/// the count, or `None` if no count fits.
pub fn largest<T>(most: usize, fits: impl Fn(usize) -> Option<T>) -> Option<(T, usize)> {
    let mut few = 1;
    let mut many = most;
    let mut found = None;

    while few <= many {
        let count = few + (many - few) / 2;
        match fits(count) {
            Some(text) => {
                found = Some((text, count));
                few = count + 1;
            }
            None => many = count - 1,
        }
    }
    found
}

/// Finds the largest count in `1..=most` for which `fits` returns a value, like [`largest`], but is faster if that
/// count is small. It tries 16, 64, 256 and so on until one fails, and then searches below it.
pub fn largest_of_few<T>(most: usize, fits: impl Fn(usize) -> Option<T>) -> Option<(T, usize)> {
    let mut counts =
        std::iter::successors(Some(16_usize), |count| count.checked_mul(4)).take_while(|count| *count < most);
    let too_large = counts.find(|count| fits(*count).is_none());
    largest(too_large.map_or(most, |count| count - 1), fits)
}

/// One token of HTML: a tag, an entity or a single character.
struct Piece<'t>(&'t str);

impl<'t> Piece<'t> {
    fn is_tag(&self) -> bool {
        self.0.len() > 1 && self.0.starts_with('<')
    }

    /// Returns the tag's name, such as `b` for `<b>` and `/b` for `</b>`. `None` if this piece is not a tag.
    fn tag(&self) -> Option<&'t str> {
        let inside = self.0.strip_circumfix('<', '>')?;
        inside.split(|c: char| c.is_whitespace()).next()
    }
}

fn pieces(text: &str) -> impl Iterator<Item = Piece<'_>> {
    let mut rest = text;
    std::iter::from_fn(move || {
        let first = rest.chars().next()?;
        let entity = |end: &usize| rest[1..*end].bytes().all(|b| b.is_ascii_alphanumeric() || b == b'#') && *end > 1;
        let length = match first {
            '<' if rest[1..].starts_with(|c: char| c.is_ascii_alphabetic() || c == '/') => {
                rest.find('>').map(|end| end + 1)
            }
            '&' => rest.find(';').filter(entity).map(|end| end + 1),
            _ => None,
        };

        let (piece, after) = rest.split_at(length.unwrap_or(first.len_utf8()));
        rest = after;
        Some(Piece(piece))
    })
}

/// Returns the number of visible code points in the HTML `text`, or `None` if it has a comment, a stray `<` or
/// unbalanced tags.
fn strict_length(text: &str) -> Option<usize> {
    let mut length = 0;
    let mut open = Vec::<&str>::new();
    for piece in pieces(text) {
        match (piece.tag(), piece.0) {
            (Some(tag), _) => match tag.strip_prefix('/') {
                Some(name) => {
                    let opened = open.pop()?;
                    if !opened.eq_ignore_ascii_case(name) {
                        return None;
                    }
                }
                None => open.push(tag),
            },
            (None, "<") => return None,
            (None, entity) if decoded(entity).is_some() => length += 1,
            (None, other) => length += other.chars().count(),
        }
    }

    open.is_empty().then_some(length)
}

/// Decodes a numeric entity, or one of the four named entities that Telegram knows. Returns `None` for anything else.
fn decoded(entity: &str) -> Option<char> {
    match entity.strip_circumfix('&', ';')? {
        "lt" => Some('<'),
        "gt" => Some('>'),
        "amp" => Some('&'),
        "quot" => Some('"'),
        name => {
            let number = name.strip_prefix('#')?;
            let code =
                number.strip_prefix(['x', 'X']).map_or_else(|| number.parse(), |hex| u32::from_str_radix(hex, 16));
            char::from_u32(code.ok()?).filter(|c| *c != '\0')
        }
    }
}

/// Returns the visible text of HTML, with the tags removed and the entities decoded.
#[must_use]
pub fn without_markup(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for piece in pieces(text).filter(|piece| !piece.is_tag()) {
        match decoded(piece.0) {
            Some(c) => out.push(c),
            None => out.push_str(piece.0),
        }
    }
    out
}

/// Limits the links in `html`, so that their `<a …>` start tags take at most `bytes` in total. A link that does not fit
/// is replaced by its text. Telegram mentions are always kept, and do not count.
#[must_use]
pub fn with_links_within(html: &str, mut bytes: usize) -> String {
    retain_links(html, |tag| {
        let Some(left) = bytes.checked_sub(tag.len()) else { return false };
        bytes = left;
        true
    })
}

/// Replaces each long link in `html` by its text, so that it does not displace what follows it when `html` is
/// truncated. `fits` says whether a text is within the limit.
#[must_use]
pub fn without_long_links(html: &str, fits: impl Fn(&str) -> bool) -> String {
    retain_links(html, |tag| fits(&[tag, "</a>"].concat().repeat(SHORT_LINKS_PER_TEXT)))
}

/// Replaces each link in `html` by its text, unless `keeps` accepts its start tag.
fn retain_links(html: &str, mut keeps: impl FnMut(&str) -> bool) -> String {
    let mut out = String::with_capacity(html.len());
    let mut is_in_dropped_link = false;
    for piece in pieces(html) {
        match piece.tag() {
            // Telegram writes a mention as a link.
            Some("a" | "A") if piece.0.contains("tg://user") => out.push_str(piece.0),
            Some("a" | "A") if !keeps(piece.0) => is_in_dropped_link = true,
            Some("/a" | "/A") if is_in_dropped_link => is_in_dropped_link = false,
            _ => out.push_str(piece.0),
        }
    }
    out
}

/// Like [`without_markup`], but keeps line breaks, and writes links as `text (url)`.
#[must_use]
pub fn plain_text(html: &str) -> String {
    let mut out = String::with_capacity(html.len());
    let mut link = None;
    for piece in pieces(html) {
        match piece.tag() {
            Some("br" | "br/" | "/p" | "/div" | "/li" | "/tr" | "/h1" | "/h2" | "/h3" | "/h4") => out.push('\n'),
            Some("a") => link = piece.0.split_once("href=").and_then(|(_, rest)| rest.split(['"', '\'']).nth(1)),
            Some("/a") => out.extend(link.take().map(|url| format!(" ({})", plain_text(url)))),
            Some(_) => {}
            None if piece.0.starts_with('&') => out += &without_markup(piece.0),
            None => out.push_str(piece.0),
        }
    }
    out
}

/// Truncates the HTML `text` to `limit` visible characters, including the ellipsis, and closes the tags that are open.
fn cut_html(text: &str, limit: usize) -> String {
    let mut out = String::new();
    let mut seen = 0;
    let mut open = Vec::new();

    for piece in pieces(text) {
        match piece.tag() {
            Some(tag) if tag.starts_with('/') => {
                open.pop();
            }
            Some("br" | "br/") => {}
            Some(tag) => open.push(tag),
            None if seen + 1 >= limit => {
                out.push_str(if limit == 0 { "" } else { MARK });
                break;
            }
            None => seen += 1,
        }
        out.push_str(piece.0);
    }

    for tag in open.iter().rev() {
        out.extend(["</", tag, ">"]);
    }
    out
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn largest_of_few_finds_the_same_count_as_largest() {
        for limit in [0, 1, 15, 16, 17, 700, 5000] {
            let fits = |count| (count <= limit).then_some(());
            assert_eq!(largest_of_few(1000, fits), largest(1000, fits));
        }
    }

    #[test]
    fn html_counts_its_markup_and_keeps_tags_whole() {
        let text = "<b>ab</b> &lt;<a href=\"http://x/?a=1\">link</a> < 5 & 6";
        assert_eq!(Limit::Html(0).length(text), text.len());
        assert_eq!(Limit::Html(23).cut(text), "<b>ab</b> &lt;link < 5…");

        let late_link = format!("{}<a href=\"http://x/?a=1\">link</a>", "x".repeat(90));
        assert_eq!(Limit::Html(119).cut(&late_link), "x".repeat(90) + "<a href=\"http://x/?a=1\">…</a>");
        assert_eq!(Limit::Html(9).cut(text), "<b>a…</b>");
        assert_eq!(Limit::Html(4).cut(text), "ab …", "the first tag does not fit");
        assert_eq!(without_markup(text), "ab <link < 5 & 6");
        assert_eq!(plain_text(&format!("{text}<br>&#43;")), "ab <link (http://x/?a=1) < 5 & 6\n+");
    }

    #[test]
    fn strict_html_counts_unknown_entities_and_malformed_markup_in_full() {
        let strict = Limit::StrictHtml { runes: 10, bytes: 20 };
        for (text, length) in
            [("<b>&lt;&#39;&#x41;</b>", 3), ("&nbsp;", 6), ("<b>a", 4), ("<b>a</i>", 8), ("<b>a</b><!---->", 15)]
        {
            assert_eq!(strict.length(text), length, "{text}");
        }
        assert_eq!(strict.cut("<a href='http://long.example/'>link</a>"), "link");
    }

    #[test]
    fn html_without_its_markup_is_as_long_as_it_was_counted() {
        let html = "<b>&#43;0000</b> &#x1F525;&#34;&amp;#43; &nbsp;&#xD800;&#0;";
        assert_eq!(without_markup(html), "+0000 🔥\"&#43; &nbsp;&#xD800;&#0;");
        assert_eq!(strict_length(html), Some(without_markup(html).chars().count()));
    }

    #[test]
    fn a_json_limit_counts_the_bytes_of_escapes() {
        assert!(Limit::JsonBytes(4).allows("a\nb") && !Limit::JsonBytes(3).allows("a\nb"));
        assert_eq!(Limit::JsonBytes(7).cut("\n\n\n\n\n"), "\n\n…");
    }

    proptest! {
        #[test]
        fn largest_finds_the_highest_count_that_fits(most in 0..70usize, limit in 0..70usize) {
            let found = largest(most, |count| (count <= limit).then_some(()));
            let wanted = most.min(limit);
            prop_assert_eq!(found.map(|((), count)| count), (wanted > 0).then_some(wanted));
        }

        #[test]
        fn a_truncated_text_fits_its_limit_and_is_a_prefix_of_the_original(text in "[a<>&;/é🔥\n\"b= ]{0,40}", limit in 4..30usize) {
            for max_length in [Limit::Runes(limit), Limit::Bytes(limit), Limit::JsonBytes(limit), Limit::Html(limit)] {
                if !max_length.allows(&text) {
                    let cut = max_length.cut(&text);
                    prop_assert!(max_length.allows(&cut), "{max_length:?} {cut:?}");
                    let kept = cut.split('…').next().unwrap();
                    let text = match max_length {
                        Limit::Html(_) => without_long_links(&text, |text| max_length.allows(text)),
                        _ => text.clone(),
                    };
                    let may_lose_markup = max_length == Limit::Html(limit) && text.starts_with('<');
                    prop_assert!(may_lose_markup || text.starts_with(kept), "{max_length:?} {cut:?}");
                }
            }
        }
    }
}
