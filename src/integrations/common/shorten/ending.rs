//! Finds the *ending* of a text: what its template writes after the list of alerts, such as a mention, a count or a
//! link.
//!
//! The ending is the common suffix of the text and of a second rendering with the alerts in reverse order. It never
//! includes a line about an alert, because the heading above that line may be cut.

use std::{borrow::Cow, sync::LazyLock};

use regex::Regex;

use super::syntax::{Syntax, last_line_start, lines_from_end};
use crate::integrations::common::limit::without_markup;

/// The number of bytes at the end of a rendered text that are searched for its ending, which is what the template
/// writes after the list of alerts.
const BYTES_MAX: usize = 16 << 10;
/// The maximum number of trailing lines, words or JSON items that are searched for a text's ending, which is what the
/// template writes after the list of alerts.
pub(super) const PARTS_MAX: usize = 200;

/// Matches a mention: `@name`, or the syntax of Slack, Discord, Google Chat, Teams, Feishu, Telegram or Jira.
static MENTION: LazyLock<Option<Regex>> = LazyLock::new(|| {
    let forms = [
        r"(?-u:\B)@[[:word:].:\\-]*[[:alnum:]]",
        r"<(?:@|![a-z]|users/)[^<>]*>",
        r"<at\b[^<]*</at>",
        r#"<a href="tg:[^<]*</a>"#,
        r"\[[^\[\]]*\]\(tg:[^()]*\)",
        r"\[~[^\[\]]*\]",
    ];
    Regex::new(&forms.join("|")).ok()
});

/// A function that measures the footer of a rendered message. It takes the message's last lines, words or JSON items,
/// the last one first, and returns how many of them come after the list of alerts.
pub(super) type CountAfterAlerts<'a> = &'a dyn Fn(&[&str]) -> usize;

/// The part of a text after its list of alerts, which is kept when the list is cut.
pub(super) struct Ending {
    /// The byte offset in the rendered text at which the ending, the part after the list of alerts, starts.
    pub start: usize,
    /// What the template wrote after the list of alerts, to be appended to the shortened text. It may be empty.
    pub text: String,
}

/// Finds the footer of the rendered message `text`: what its template wrote after the list of alerts. Returns as much
/// of the footer as the length check `is_short` allows. `reversed` is the same template rendered with the alerts in
/// reverse order, so it ends in the same footer.
pub(super) fn find(
    syntax: Syntax,
    text: &str,
    reversed: &str,
    count_after_alerts: CountAfterAlerts<'_>,
    is_short: impl Fn(&str) -> bool,
) -> Ending {
    let text = text.trim_end();
    let own = last_bytes(text);
    let other = last_bytes(reversed.trim_end());

    let last_line = &own[last_line_start(own)..];
    let is_list_in_one_line = !is_short(last_line) && last_line.len() > own.len() / 2;
    let shared = if is_list_in_one_line { shared_words(own, other) } else { shared_lines(own, other) };
    let (after_alerts, of_alerts) = shared.split_at(count_after_alerts(&shared));

    let start = text.len() - kept_length(own, after_alerts, &is_short);
    let mut ending = Ending { start: text.len(), text: String::new() };
    if without_markup(&text[start..]).contains(char::is_alphanumeric) {
        ending = Ending { start, text: syntax.after(text, start).trim().to_owned() };
    }

    // A trailing line about an alert is dropped, but its mentions are kept, so that those people are still notified.
    let mentions = mentions(of_alerts);
    if !mentions.is_empty() && is_short(&mentions) {
        let line_break = if ending.text.is_empty() { "" } else { syntax.line_break() };
        ending.text = [&mentions, line_break, &ending.text].concat();
    }
    ending
}

/// Replaces the @-mentions in `text` with spaces. This is done before searching a text for an alert's label values,
/// because mentioning an alert's owner does not show the alert itself.
pub(super) fn without_mentions(text: &str) -> Cow<'_, str> {
    MENTION.as_ref().map_or(Cow::Borrowed(text), |mention| mention.replace_all(text, " "))
}

fn mentions(parts: &[&str]) -> String {
    let text: String = parts.iter().rev().copied().collect();
    let mut mentions = Vec::new();
    for found in MENTION.iter().flat_map(|mention| mention.find_iter(&text)) {
        if !mentions.contains(&found.as_str()) {
            mentions.push(found.as_str());
        }
    }
    mentions.join(" ")
}

fn last_bytes(text: &str) -> &str {
    &text[text.floor_char_boundary(text.len().saturating_sub(BYTES_MAX))..]
}

/// Returns the trailing lines that the texts `own` and `other` have in common, the last line first. Lines with the same
/// words in a different order count as equal, and are returned as `own` has them.
fn shared_lines<'t>(own: &'t str, other: &str) -> Vec<&'t str> {
    let pairs = lines_from_end(own).zip(lines_from_end(other)).take(PARTS_MAX);
    let shared = pairs.take_while(|(line, other_line)| sorted_words(line) == sorted_words(other_line));
    shared.map(|(line, _)| line).collect()
}

/// Returns the trailing words that `own` and `other` have in common, the last word first.
fn shared_words<'t>(own: &'t str, other: &str) -> Vec<&'t str> {
    let pairs = own.split_inclusive(' ').rev().zip(other.split_inclusive(' ').rev()).take(PARTS_MAX);
    pairs.take_while(|(word, other_word)| word == other_word).map(|(word, _)| word).collect()
}

/// Returns the size in bytes of the footer to keep when the list of alerts in the message `text` is shortened. `parts`
/// are the footer's lines or words, the last one first. The footer grows from the end for as long as the length check
/// `is_short` passes.
fn kept_length(text: &str, parts: &[&str], is_short: impl Fn(&str) -> bool) -> usize {
    let mut start = text.len();
    let mut length = 0;
    for part in parts {
        start -= part.len();
        if !is_short(&text[start..]) {
            break;
        }

        // A line that also occurs earlier is repeated for each alert, so it belongs to the last alert.
        let is_repeated = lines_from_end(&text[..start]).any(|earlier| earlier.trim() == part.trim());
        if !is_repeated {
            length = text.len() - start;
        }
    }
    length
}

/// Splits `line` into words and sorts them, so that lines can be compared regardless of word order. For example,
/// `@ann @bob` then equals `@bob @ann`. A word such as `a-1.2` stays whole.
fn sorted_words(line: &str) -> Vec<&str> {
    let mut words: Vec<&str> = line.split(|c: char| c.is_whitespace() || ",<>".contains(c)).collect();
    words.sort_unstable();
    words
}

#[cfg(test)]
mod tests {
    use proptest::{prelude::*, test_runner::RngSeed};

    use super::*;

    fn ending(text: &str, reversed: &str) -> String {
        find(Syntax::Plain, text, reversed, &|parts| parts.len(), |ending| ending.len() < 20).text
    }

    #[test]
    fn mentions_are_found_in_the_form_of_each_service() {
        let all = r#"@a\_b <@U1> <!here> <users/1> <at id=1></at> <a href="tg://user">A</a> [A](tg://user) [~a]"#;
        assert_eq!(mentions(&[&format!("db-1 a@example.org <!-- b --> {all}, <@U1>.")]), all);
    }

    #[test]
    fn the_ending_is_what_follows_the_list() {
        assert_eq!(ending("a\nb\n2 fire\n@ops\n", "b\na\n2 fire\n@ops\n"), "2 fire\n@ops");
        assert_eq!(ending("a<br>b<br>cc @a, @b", "b<br>a<br>cc @b, @a"), "cc @a, @b");
        assert_eq!(ending("host-a host-b host-c @ops", "host-c host-b host-a @ops"), "@ops");
    }

    #[test]
    fn lines_about_the_last_alert_are_not_part_of_the_ending() {
        assert_eq!(ending("a\nis down\nb\nis down\n", "b\nis down\na\nis down\n"), "");
        assert_eq!(ending("<ul>\na\nb\n</ul>", "<ul>\nb\na\n</ul>"), "");
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn an_ending_never_exceeds_its_length_limit(text in "([ab磁 \n<>]|<br>){0,40}", other in "[ab磁 \n]{0,9}") {
            for reversed in [&text, &other] {
                prop_assert!(ending(&text, reversed).len() < 20);
            }
        }
    }
}
