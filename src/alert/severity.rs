//! Maps the many values that people use for the `severity` label to a few ranked levels. Routing and notifications do
//! not depend on these levels.

/// The level of an alert's `severity` label. The most severe level sorts first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Level {
    Critical,
    /// The severity between critical and warning, as in the scale critical, high, medium, low.
    High,
    Warning,
    /// An unknown or missing severity. It may be serious, so it ranks above `Info`.
    Other,
    Info,
}

impl Level {
    /// All levels, the most severe first.
    pub const ALL: [Level; 5] = [Level::Critical, Level::High, Level::Warning, Level::Other, Level::Info];

    /// Returns the level for a `value` of the `severity` label, ignoring case.
    #[must_use]
    pub fn of(value: &str) -> Self {
        let is_value = |word: &&str| value.eq_ignore_ascii_case(word);

        // Try the levels' own names first: this runs for each alert, and most alerts use one of them.
        let named = Level::ALL.into_iter().find(|level| value == level.name());
        named
            .or_else(|| Level::ALL.into_iter().find(|level| level.words().iter().any(is_value)))
            .unwrap_or(Level::Other)
    }

    /// Whether the level is above `Warning`. `High` counts, because it is the top of scales that have no "critical".
    #[must_use]
    pub fn is_serious(self) -> bool {
        self <= Level::High
    }

    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Level::Critical => "critical",
            Level::High => "high",
            Level::Warning => "warning",
            Level::Other => "other",
            Level::Info => "info",
        }
    }

    /// Returns the label values that mean this level, in lower case.
    #[must_use]
    #[rustfmt::skip]
    pub fn words(self) -> &'static [&'static str] {
        match self {
            Level::Critical => &[
                "critical", "crit", "page", "fatal", "emergency", "alert", "disaster", "urgent", "p0", "s0", "sev0",
            ],
            Level::High => &["high", "major", "error", "p1", "s1", "sev1"],
            Level::Warning => &[
                "warning", "warn", "medium", "moderate", "average", "minor", "ticket",
                "p2", "p3", "s2", "s3", "sev2", "sev3",
            ],
            Level::Other => &[],
            Level::Info => &[
                "info", "information", "informational", "notice", "low", "debug", "none",
                "p4", "p5", "s4", "s5", "sev4", "sev5",
            ],
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whole_words_count_whatever_their_case() {
        assert_eq!(["Critical", "EMERGENCY", "P0"].map(Level::of), [Level::Critical; 3]);
        assert_eq!(["high", "Major", "error", "P1"].map(Level::of), [Level::High; 4]);
        assert_eq!(["Warning", "P3", "ticket"].map(Level::of), [Level::Warning; 3]);
        assert_eq!(["", "noncritical", "p10", "严重"].map(Level::of), [Level::Other; 4]);
        assert_eq!(["INFO", "none", "Low"].map(Level::of), [Level::Info; 3]);
    }

    #[test]
    fn each_word_has_one_level_and_the_manual_lists_it() {
        let manual = std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/docs/web-ui.md")).unwrap();

        for level in [Level::Critical, Level::High, Level::Warning, Level::Info] {
            let row = format!("| {} | `{}` |", level.name(), level.words().join("`, `"));
            assert!(manual.contains(&row), "{row}");
            assert!(level.words().iter().all(|word| Level::of(word) == level));
        }
    }
}
