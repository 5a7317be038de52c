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
    let a: Vec<char> = a.chars().take(CHARS_MAX).collect();
    let b: Vec<char> = b.chars().take(CHARS_MAX).collect();
    let at = |row: &[usize], j: usize| row.get(j).copied().unwrap_or(CHARS_MAX);
    let mut before: Vec<usize> = Vec::new();
    let mut row: Vec<usize> = (0..=b.len()).collect();

    for (i, from) in a.iter().enumerate() {
        let mut next = vec![i + 1];
        for (j, to) in b.iter().enumerate() {
            let mut least = (at(&row, j) + usize::from(from != to)).min(at(&row, j + 1) + 1).min(at(&next, j) + 1);
            let is_transposed = i > 0 && j > 0 && a.get(i - 1) == Some(to) && b.get(j - 1) == Some(from);
            if is_transposed {
                least = least.min(at(&before, j - 1) + 1);
            }
            next.push(least);
        }
        before = std::mem::replace(&mut row, next);
    }

    row.last().copied().unwrap_or(0)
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
}
