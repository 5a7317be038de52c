//! Severities with their icons and names.

use std::sync::LazyLock;

use super::html::{Html, Icon, named_icon, shown_text};
use crate::alert::{Labels, severity::Level};

/// From the label `severity`; the worst sorts first.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    Critical,
    Warning,
    /// The label is missing or has another value.
    None(Option<Box<str>>),
    Info,
}

impl Severity {
    pub fn of(labels: &Labels) -> Self {
        let Some(value) = labels.get("severity") else { return Severity::None(None) };
        match Level::of(value) {
            Level::Critical => Severity::Critical,
            Level::Warning => Severity::Warning,
            Level::Other => Severity::None(Some(value.into())),
            Level::Info => Severity::Info,
        }
    }

    fn level(&self) -> Level {
        match self {
            Severity::Critical => Level::Critical,
            Severity::Warning => Level::Warning,
            Severity::None(_) => Level::Other,
            Severity::Info => Level::Info,
        }
    }

    /// The place in [`Level::ALL`]: 0 is the worst.
    pub fn rank(&self) -> u8 {
        self.level() as u8
    }

    pub fn word(&self) -> &str {
        match self {
            Severity::None(word) => word.as_deref().unwrap_or("no severity"),
            known => known.level().name(),
        }
    }

    /// The icon, with a name for screen readers.
    pub fn mark(&self) -> Html {
        let Icon(id, class) = level_icon(self.level());
        named_icon(id, class, &shown_text(self.word()))
    }
}

pub fn level_icon(level: Level) -> Icon {
    match level {
        Level::Critical => Icon("crit", "f crit"),
        Level::Warning => Icon("warn", "f warn"),
        Level::Other => Icon("none", "dim"),
        Level::Info => Icon("info", "f info"),
    }
}

/// The matcher that selects each severity, by rank.
pub static SEVERITY_FILTERS: LazyLock<[&str; 4]> = LazyLock::new(|| Level::ALL.map(|level| &*filter_of(level).leak()));

fn filter_of(level: Level) -> String {
    if level == Level::Other {
        format!("severity!~\"(?i){}\"", Level::ALL.map(Level::words).concat().join("|"))
    } else {
        format!("severity=~\"(?i){}\"", level.words().join("|"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::alert::matcher::{ParseMode, parse_matcher};

    #[test]
    fn each_severity_is_selected_by_its_filter_and_no_other() {
        for value in ["critical", "page", "warn", "warning", "none", "notice", "S1", "", "Error", "LOW", "p10", "odd"] {
            let labels: Labels = [("severity", value)].into_iter().filter(|(_, value)| !value.is_empty()).collect();
            let rank = usize::from(Severity::of(&labels).rank());
            for (index, filter) in SEVERITY_FILTERS.iter().enumerate() {
                let matcher = parse_matcher(ParseMode::Fallback, filter).unwrap();
                assert_eq!(matcher.matches(&labels), index == rank, "{value} {filter}");
            }
        }
    }
}
