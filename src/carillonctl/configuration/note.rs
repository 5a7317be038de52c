//! An error or a warning about a file, with its line and key.

/// An error or warning about a configuration or test file, with its location and advice on how to fix it.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize)]
pub struct Note {
    /// The category of a warning, which `--ignore` can name. `None` for errors, and for notes that cannot be ignored.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub kind: Option<Kind>,
    pub line: Option<u32>,
    /// The path of the key, such as `route.routes[0].receiver`. Empty if the note concerns no single key.
    pub path: String,
    #[serde(rename = "message")]
    pub what: String,
    /// Advice on how to fix the problem, such as the allowed values. May be empty.
    #[serde(rename = "advice")]
    pub allowed: String,
}

impl Note {
    /// Formats the note as `FILE:LINE: KEY: what`, with `allowed` on a second line.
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
    /// No error with `--strict`: which receivers are pagers is a guess.
    UnwatchedPager,
    /// No error with `--strict`: the route works, although a later alert may call nobody.
    UngroupedPager,
    /// No error with `--strict`: the root must name a receiver, even if its children are meant to take all alerts.
    BypassedReceiver,
    /// No error with `--strict`: the payload works as long as no alert has a quotation mark.
    Payload,
    /// No error with `--strict`: the template works, and only loses some characters.
    Encoding,
    /// No error with `--strict`: a variable has a dummy value, or none, wherever a configuration is only checked.
    VariableValue,
    /// No error with `--strict`: a later file may be meant to override an earlier one.
    RedefinedTemplate,
}

impl Kind {
    /// Whether findings of this kind are only notes, which do not fail `--strict`.
    pub fn is_only_note(self) -> bool {
        matches!(
            self,
            Kind::AbsentFile
                | Kind::SilentFallback
                | Kind::UnwatchedPager
                | Kind::UngroupedPager
                | Kind::BypassedReceiver
                | Kind::Payload
                | Kind::Encoding
                | Kind::VariableValue
                | Kind::RedefinedTemplate
        )
    }

    pub fn name(self) -> String {
        clap::ValueEnum::to_possible_value(&self).map(|value| value.get_name().to_owned()).unwrap_or_default()
    }
}
