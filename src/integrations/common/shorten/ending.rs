//! Finds what a template writes after its list of alerts, such as a mention, a count or a link.
//!
//! It is what two texts have in common at their end, if one of them lists the alerts in reverse.

use super::syntax::{last_line_start, lines_from_end};
use crate::integrations::common::limit::without_markup;

/// So much of a text's end is looked at.
const BYTES_MAX: usize = 16 << 10;

/// Where the ending of `text` starts; `None` if it has none that `is_short`.
pub(super) fn start(text: &str, reversed: &str, is_short: impl Fn(&str) -> bool) -> Option<usize> {
    let text = text.trim_end();
    let own = last_bytes(text);
    let other = last_bytes(reversed.trim_end());

    let last_line = &own[last_line_start(own)..];
    let is_list_in_one_line = !is_short(last_line) && last_line.len() > own.len() / 2;
    let length =
        if is_list_in_one_line { shared_words(own, other, is_short) } else { shared_lines(own, other, is_short) };

    let start = text.len() - length;
    without_markup(&text[start..]).contains(char::is_alphanumeric).then_some(start)
}

fn last_bytes(text: &str) -> &str {
    &text[text.floor_char_boundary(text.len().saturating_sub(BYTES_MAX))..]
}

/// The length of the last lines that have the same words in both texts.
fn shared_lines(own: &str, other: &str, is_short: impl Fn(&str) -> bool) -> usize {
    let mut start = own.len();
    let mut length = 0;
    for (line, other_line) in lines_from_end(own).zip(lines_from_end(other)).take(50) {
        start -= line.len();
        if sorted_words(line) != sorted_words(other_line) || !is_short(&own[start..]) {
            break;
        }

        // A line that the alerts have in common belongs to the last of them.
        let is_repeated = lines_from_end(&own[..start]).any(|earlier| earlier.trim() == line.trim());
        if !is_repeated {
            length = own.len() - start;
        }
    }
    length
}

/// The length of the last words that both texts have.
fn shared_words(own: &str, other: &str, is_short: impl Fn(&str) -> bool) -> usize {
    let endings = own.rmatch_indices(' ').map(|(at, _)| &own[at..]).take(50);
    let shared = endings.take_while(|ending| other.ends_with(ending) && is_short(ending));
    shared.last().map_or(0, str::len)
}

/// A line that collects the owners of all alerts has them in another order. In `a-1.2` the order counts.
fn sorted_words(line: &str) -> Vec<&str> {
    let mut words: Vec<&str> = line.split(|c: char| c.is_whitespace() || ",<>".contains(c)).collect();
    words.sort_unstable();
    words
}

#[cfg(test)]
mod tests {
    use proptest::{prelude::*, test_runner::RngSeed};

    use super::*;

    fn ending<'t>(text: &'t str, reversed: &str) -> Option<&'t str> {
        start(text, reversed, |ending| ending.len() < 20).map(|start| text[start..].trim())
    }

    #[test]
    fn the_ending_is_what_follows_the_list() {
        assert_eq!(ending("a\nb\n2 fire\n@ops\n", "b\na\n2 fire\n@ops\n"), Some("2 fire\n@ops"));
        assert_eq!(ending("a<br>b<br>cc @a, @b", "b<br>a<br>cc @b, @a"), Some("cc @a, @b"));
        assert_eq!(ending("host-a host-b host-c @ops", "host-c host-b host-a @ops"), Some("@ops"));
    }

    #[test]
    fn the_last_alert_is_no_ending() {
        assert_eq!(ending("a\nis down\nb\nis down\n", "b\nis down\na\nis down\n"), None);
        assert_eq!(ending("<ul>\na\nb\n</ul>", "<ul>\nb\na\n</ul>"), None);
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn any_ending_is_short(text in "([ab磁 \n<>]|<br>){0,40}", other in "[ab磁 \n]{0,9}") {
            for reversed in [&text, &other] {
                prop_assert!(ending(&text, reversed).is_none_or(|ending| ending.len() < 20));
            }
        }
    }
}
