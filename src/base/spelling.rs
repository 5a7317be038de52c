//! Suggests the intended word for a mistyped one.

/// The maximum number of characters of a word that are compared. The work grows with the square of this number.
const CHARS_MAX: usize = 64;

/// Returns the candidate that is most similar to `word`, or `None` if none is similar. A candidate is similar if it
/// differs only in case or by a small typo, or if it begins with `word`.
pub fn nearest<'c>(word: &str, candidates: impl IntoIterator<Item = &'c str>) -> Option<&'c str> {
    let word = word.to_lowercase();
    let length = word.chars().take(CHARS_MAX).count();
    let edits_max = (length / 4).clamp(1, 3);

    let rated = candidates.into_iter().filter_map(|candidate| {
        let lower = candidate.to_lowercase();
        let edits = distance(&word, &lower);
        let is_start = length >= 3 && lower.starts_with(&word);
        (edits <= edits_max || is_start).then_some((edits, candidate))
    });
    rated.min().map(|(_, candidate)| candidate)
}

/// Returns the edit distance between `a` and `b`. Swapping two adjacent characters counts as one edit.
pub fn distance(a: &str, b: &str) -> usize {
    let start = |word: &str| word.chars().take(CHARS_MAX).collect::<String>();
    strsim::osa_distance(&start(a), &start(b))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_typo_gets_a_suggestion_and_an_unrelated_word_gets_none() {
        let near = |word| nearest(word, ["DiskFull", "DiskFullSoon", "Größe"]);
        for typo in ["diskfull", "DsikFull", "DiskFul", "DiskFulll", "DiskFall", "Disk"] {
            assert_eq!(near(typo), Some("DiskFull"), "{typo}");
        }
        assert_eq!(near("größ"), Some("Größe"));

        for other in ["", "D", "DiskSlow", "NodeDown"] {
            assert_eq!(near(other), None, "{other}");
        }
    }

    #[test]
    fn a_swap_is_one_edit_and_only_the_start_of_a_long_word_counts() {
        assert_eq!(distance("größe", "grßöe"), 1);
        assert_eq!(distance(&"a".repeat(1000), &"é".repeat(1000)), CHARS_MAX);
    }
}
