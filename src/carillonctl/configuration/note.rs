//! An error or a warning about a file, with its place.

/// An error or warning about a file.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize)]
pub struct Note {
    /// Of a warning.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub kind: Option<Kind>,
    pub line: Option<u32>,
    /// `route.routes[0].receiver`; empty if it concerns no single key.
    pub path: String,
    #[serde(rename = "message")]
    pub what: String,
    /// What is allowed instead, or advice; may be empty.
    #[serde(rename = "advice")]
    pub allowed: String,
}

impl Note {
    /// `FILE:LINE: KEY: what`, and `allowed` in a second line.
    pub fn text(&self, file: &str) -> String {
        let line = self.line.map_or_else(String::new, |line| format!(":{line}"));
        let path = if self.path.is_empty() { String::new() } else { format!("{}: ", self.path) };
        let allowed = if self.allowed.is_empty() { String::new() } else { format!("\n    {}", self.allowed) };
        format!("{file}{line}: {path}{}{allowed}", self.what)
    }
}

/// What a warning is about, for `--ignore`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum, serde::Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Kind {
    UnreachableRoute,
    UnusedReceiver,
    UninheritedInterval,
    EitherInterval,
    RepeatInterval,
    GroupInterval,
    Matcher,
    InhibitRule,
    ExpectedAlert,
    Fallback,
    Ambiguous,
    Port,
    Template,
    RetiredService,
    Variable,
    /// No error with `--strict`: such files are absent wherever a configuration is only checked.
    AbsentFile,
    /// No error with `--strict`: a fallback that tells nobody takes nothing from the other routes.
    SilentFallback,
    /// No error with `--strict`: the route works, although a later alert may call nobody.
    UngroupedPager,
}

impl Kind {
    /// Whether `--strict` accepts it.
    pub fn is_only_note(self) -> bool {
        matches!(self, Kind::AbsentFile | Kind::SilentFallback | Kind::UngroupedPager)
    }

    pub fn name(self) -> String {
        clap::ValueEnum::to_possible_value(&self).map(|value| value.get_name().to_owned()).unwrap_or_default()
    }
}
