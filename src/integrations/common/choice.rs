//! Parses rendered fields that allow only a fixed set of values, such as a priority.

/// Returns the first of `values` that occurs in `text`, ignoring case. `text` may contain several, because a template
/// that ranges over the alerts writes one value for each. List the most urgent value first, so that it wins.
#[must_use]
pub fn first_contained(text: &str, values: &[&'static str]) -> Option<&'static str> {
    let text = text.to_ascii_lowercase();
    let is_contained = |value: &&str| {
        let is_number = value.starts_with(|c: char| c.is_ascii_digit());
        let is_negated = |at: usize| is_number && text[..at].ends_with('-');
        text.match_indices(&value.to_ascii_lowercase()).any(|(at, _)| !is_negated(at))
    };
    values.iter().copied().find(is_contained)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_most_urgent_value_wins_and_a_minus_belongs_to_its_number() {
        assert_eq!(first_contained("P3 p2P3", &["P1", "P2", "P3"]), Some("P2"));
        for (text, contained) in [("-2-2", Some("-2")), ("-2-1", Some("-1")), ("-12", Some("2")), ("high", None)] {
            assert_eq!(first_contained(text, &["2", "1", "0", "-1", "-2"]), contained, "{text}");
        }
    }
}
