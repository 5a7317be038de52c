//! Finds YAML documents in a file that are ignored. As in Alertmanager, only the first document is read.

use super::places::places;
use crate::go::yaml;

pub const UNREAD: &str = "a second document begins here, and the server reads only the first";

/// Returns the line at which the first ignored, non-empty YAML document in `text` begins, or `None` if there is none.
#[must_use]
pub fn first_unread(text: &str) -> Option<usize> {
    let documents = yaml::documents(text);
    let (lines_before, first) = documents.first()?;

    // `documents` leaves out empty documents, but the parser reads the first one even if it is empty.
    let follows_marker = *lines_before > 0 && text.rsplit_once(*first).is_some_and(|(before, _)| has_marker(before));
    let follows_empty_one = follows_marker && places(text).is_empty() && !places(first).is_empty();
    let unread = if follows_empty_one { documents.first() } else { documents.get(1) };
    unread.map(|(lines_before, _)| lines_before + 1)
}

fn has_marker(text: &str) -> bool {
    text.split(['\n', '\r']).any(|line| line.starts_with("---") || line.starts_with("..."))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_later_document_with_content_is_unread() {
        for (text, line) in [
            ("", None),
            ("# note\n---\na: b\n", None),
            ("# note\n---\n{}\n", None),
            ("---\na: b\n---\n# note\n", None),
            ("a: |\n  ---\n  b\n", None),
            ("---\na: b\n---\nc: d\n", Some(3)),
            ("a: b\r\n...\r\nc: d\r\n", Some(2)),
            ("---\n# note\n---\nc: d\n", Some(3)),
        ] {
            assert_eq!(first_unread(text), line, "{text}");
        }
    }
}
