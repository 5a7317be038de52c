//! Builds the errors for an invalid command line. The message is worded as in Alertmanager, and a hint on how to fix
//! the mistake is kept separately.

use clap::error::{ContextKind, ContextValue, ErrorKind};

/// An invalid command line. Printed as `alertmanager: error: …, try --help`, with exit status 1.
#[derive(Debug, thiserror::Error, PartialEq)]
#[error("{message}")]
pub struct CliError {
    message: String,
    hint: Option<String>,
}

impl CliError {
    pub(super) fn new(message: String) -> Self {
        CliError { message, hint: None }
    }

    pub(super) fn with_hint(self, hint: impl Into<Option<String>>) -> Self {
        CliError { hint: hint.into(), ..self }
    }

    /// Returns advice on what to try instead, if there is any. It is separate from the message, because scripts may
    /// compare that with Alertmanager's.
    #[must_use]
    pub fn hint(&self) -> Option<&str> {
        self.hint.as_deref()
    }
}

/// Converts an error of `clap` to one with Alertmanager's text.
pub(crate) fn alertmanager_error(error: &clap::Error) -> CliError {
    let arg = context(error, ContextKind::InvalidArg);
    let flag = arg.split([' ', '=']).next().unwrap_or_default();

    CliError::new(match error.kind() {
        ErrorKind::UnknownArgument => unknown(arg),
        ErrorKind::ArgumentConflict => format!("flag '{}' cannot be repeated", flag.trim_start_matches('-')),
        ErrorKind::TooManyValues => format!("unexpected {}", context(error, ContextKind::InvalidValue)),
        ErrorKind::InvalidValue | ErrorKind::NoEquals | ErrorKind::TooFewValues | ErrorKind::WrongNumberOfValues => {
            format!("expected argument for flag '{flag}'")
        }
        ErrorKind::InvalidUtf8 => "an argument is not valid UTF-8".to_owned(),
        _ => error.kind().to_string(),
    })
}

/// Returns Alertmanager's error text for the unknown argument `arg`.
pub(super) fn unknown(arg: &str) -> String {
    let flag = arg.split([' ', '=']).next().unwrap_or_default();
    if arg.starts_with("--") {
        format!("unknown long flag '{flag}'")
    } else if arg.starts_with('-') {
        format!("unknown short flag '{flag}'")
    } else {
        format!("unexpected {arg}")
    }
}

/// Returns one detail of a `clap` error, such as the offending argument. `kind` selects the detail. The result is empty
/// if the error has no such detail.
pub(super) fn context(error: &clap::Error, kind: ContextKind) -> &str {
    match error.get(kind) {
        Some(ContextValue::String(text)) => text,
        Some(ContextValue::Strings(texts)) => texts.first().map_or("", String::as_str),
        _ => "",
    }
}
