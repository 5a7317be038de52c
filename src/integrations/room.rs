//! Texts whose length a service limits: how long one is in the service's unit, and how it is cut where nothing else helps.

use super::{
    json,
    text::{truncate_bytes, truncate_runes},
};

/// Stands where something was cut.
const MARK: &str = "…";

/// How long a text may be.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Room {
    /// Code points.
    Runes(usize),
    Bytes(usize),
    /// Bytes within the quotes of a JSON string.
    JsonBytes(usize),
    /// Code points that are seen: tags do not count, and an entity is one.
    Html(usize),
}

impl Room {
    #[must_use]
    pub fn limit(self) -> usize {
        let (Room::Runes(limit) | Room::Bytes(limit) | Room::JsonBytes(limit) | Room::Html(limit)) = self;
        limit
    }

    #[must_use]
    pub fn holds(self, text: &str) -> bool {
        self.length(text) <= self.limit()
    }

    fn length(self, text: &str) -> usize {
        match self {
            Room::Runes(_) => text.chars().count(),
            Room::Bytes(_) => text.len(),
            Room::JsonBytes(_) => {
                let mut out = String::with_capacity(text.len() + 2);
                json::push_text(&mut out, text);
                out.len() - 2
            }
            Room::Html(_) => pieces(text).filter(|piece| !piece.is_tag()).count(),
        }
    }

    /// The beginning of the text and a mark; never half a character or half a tag.
    #[must_use]
    pub fn cut(self, text: &str) -> String {
        match self {
            Room::Runes(limit) => truncate_runes(text, limit).0,
            Room::Bytes(limit) => truncate_bytes(text, limit).0,
            Room::JsonBytes(limit) => cut_json(text, limit),
            Room::Html(limit) => cut_html(text, limit),
        }
    }

    /// What is left of it beside `text`.
    #[must_use]
    pub fn beside(self, text: &str) -> Self {
        let left = self.limit().saturating_sub(self.length(text));
        match self {
            Room::Runes(_) => Room::Runes(left),
            Room::Bytes(_) => Room::Bytes(left),
            Room::JsonBytes(_) => Room::JsonBytes(left),
            Room::Html(_) => Room::Html(left),
        }
    }
}

fn cut_json(text: &str, limit: usize) -> String {
    let Some(room) = limit.checked_sub(MARK.len()) else { return String::new() };
    let mut used = 0;
    let end = text.char_indices().find(|(_, c)| {
        used += Room::JsonBytes(limit).length(c.encode_utf8(&mut [0; 4]));
        used > room
    });
    end.and_then(|(at, _)| text.get(..at)).unwrap_or(text).to_owned() + MARK
}

/// The largest number from 1 to `most` for which there is something that fits, and that. What fits with more fits with
/// fewer.
pub fn largest<T>(most: usize, fits: impl Fn(usize) -> Option<T>) -> Option<(T, usize)> {
    let (mut few, mut many, mut found) = (1, most, None);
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

/// A tag, an entity, or a character.
struct Piece<'t>(&'t str);

impl<'t> Piece<'t> {
    fn is_tag(&self) -> bool {
        self.0.len() > 1 && self.0.starts_with('<')
    }

    /// `b` of `<b>`, `/b` of `</b>`.
    fn tag(&self) -> Option<&'t str> {
        let inside = self.0.strip_prefix('<')?.strip_suffix('>')?;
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

/// What a reader sees of HTML.
#[must_use]
pub fn without_markup(text: &str) -> String {
    let seen = |piece: Piece<'_>| match piece.0 {
        _ if piece.is_tag() => String::new(),
        "&lt;" => "<".to_owned(),
        "&gt;" => ">".to_owned(),
        "&amp;" => "&".to_owned(),
        "&quot;" | "&#34;" => "\"".to_owned(),
        "&#39;" => "'".to_owned(),
        other => other.to_owned(),
    };
    pieces(text).map(seen).collect()
}

/// Open tags are closed.
fn cut_html(text: &str, limit: usize) -> String {
    let (mut out, mut seen, mut open) = (String::new(), 0, Vec::new());
    for piece in pieces(text) {
        match piece.tag().filter(|_| piece.is_tag()) {
            Some(tag) if tag.starts_with('/') => {
                open.pop();
            }
            Some(tag) => open.push(tag),
            None if seen + 1 >= limit => {
                out.push_str(if limit == 0 { "" } else { MARK });
                break;
            }
            None => seen += 1,
        }
        out.push_str(piece.0);
    }
    open.iter().rev().for_each(|tag| out.extend(["</", tag, ">"]));
    out
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn of_html_only_what_is_seen_counts_and_tags_stay_whole() {
        let text = "<b>ab</b> &lt;<a href=\"http://x/?a=1\">link</a> < 5 & 6";
        assert_eq!(Room::Html(0).length(text), "ab <link < 5 & 6".len());
        assert_eq!(Room::Html(5).cut(text), "<b>ab</b> &lt;<a href=\"http://x/?a=1\">…</a>");
        assert_eq!(Room::Html(2).cut(text), "<b>a…</b>");
        assert_eq!(without_markup(text), "ab <link < 5 & 6");
    }

    #[test]
    fn json_counts_its_escapes() {
        assert!(Room::JsonBytes(4).holds("a\nb") && !Room::JsonBytes(3).holds("a\nb"));
        assert_eq!(Room::JsonBytes(7).cut("\n\n\n\n\n"), "\n\n…");
    }

    proptest! {
        #[test]
        fn the_largest_that_fits_is_found(most in 0..70usize, limit in 0..70usize) {
            let found = largest(most, |count| (count <= limit).then_some(()));
            prop_assert_eq!(found.map(|((), count)| count), Some(most.min(limit)).filter(|count| *count > 0));
        }

        #[test]
        fn what_is_cut_fits_and_is_a_beginning(text in "[a<>&;/é🔥\n\"b= ]{0,40}", limit in 4..30usize) {
            for room in [Room::Runes(limit), Room::Bytes(limit), Room::JsonBytes(limit), Room::Html(limit)] {
                if !room.holds(&text) {
                    let cut = room.cut(&text);
                    prop_assert!(room.holds(&cut), "{room:?} {cut:?}");
                    let kept = cut.split('…').next().unwrap();
                    prop_assert!(text.starts_with(kept), "{room:?} {cut:?}");
                }
            }
        }
    }
}
