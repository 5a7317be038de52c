//! Parses matchers with the classic or the UTF-8 grammar, and chooses between the two.

use super::{Matcher, MatcherError, classic, utf8};

/// Which grammar parses matchers, and which label names are valid. Set by `--enable-feature`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ParseMode {
    /// Tries both grammars. If both accept the input with different results, the classic one wins.
    #[default]
    Fallback,
    /// Only the UTF-8 grammar (`utf8-strict-mode`).
    Utf8,
    /// Only the classic grammar (`classic-mode`).
    Classic,
}

/// The parsed matchers, and a warning for the user if there is one.
#[derive(Clone, Debug)]
pub struct Parsed {
    pub matchers: Vec<Matcher>,
    pub notice: Option<Notice>,
}

/// A warning that the classic and the UTF-8 grammar disagree on an input. The classic result was used.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Notice {
    /// Only the classic grammar accepts the input, so UTF-8 strict mode will reject it.
    ClassicOnly { input: String, error: MatcherError, suggestion: String },
    /// The input is valid only in the classic grammar, and probably has a typo. `read` is how it was parsed, and
    /// `meant` is the suggested correction.
    Misread { input: String, read: String, meant: String },
    /// Both grammars accept the input, but yield different matchers.
    Disagreement { input: String },
}

impl std::fmt::Display for Notice {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Notice::ClassicOnly { input, error, suggestion } => write!(
                f,
                "matcher {input} is read by the classic grammar only ({error}); write it as {suggestion} to be ready for UTF-8 mode"
            ),
            Notice::Misread { input, read, meant } => {
                write!(f, "matcher {input} is read as {read}, which is probably not meant; write it as {meant}")
            }
            Notice::Disagreement { input } => write!(
                f,
                "matcher {input} means different things in the classic and the UTF-8 grammar; the classic reading is used, quote the value and escape backslashes to make both agree"
            ),
        }
    }
}

/// Parses zero or more matchers, with or without braces, as in one element of a `matchers` list.
pub fn parse_matchers(mode: ParseMode, input: &str) -> Result<Vec<Matcher>, MatcherError> {
    parse_with_notice(mode, input).map(|parsed| parsed.matchers)
}

/// Like [`parse_matchers`], but also returns the warning to log.
pub fn parse_with_notice(mode: ParseMode, input: &str) -> Result<Parsed, MatcherError> {
    choose(mode, input, utf8::matchers, classic::matchers)
}

/// Parses exactly one matcher without braces, as in API filters and on the command line.
pub fn parse_matcher(mode: ParseMode, input: &str) -> Result<Matcher, MatcherError> {
    if mode == ParseMode::Classic {
        return classic::matcher(input);
    }

    // Braces are rejected before either grammar runs, although the classic grammar strips them from a list.
    if input.starts_with('{') || input.ends_with('}') {
        return Err(MatcherError::UnexpectedBrace(input.to_owned()));
    }

    let one_new = |input: &str| exactly_one(utf8::matchers(input)?).map(|matcher| vec![matcher]);
    let one_old = |input: &str| classic::matcher(input).map(|matcher| vec![matcher]);
    exactly_one(choose(mode, input, one_new, one_old)?.matchers)
}

fn exactly_one(mut matchers: Vec<Matcher>) -> Result<Matcher, MatcherError> {
    match (matchers.pop(), matchers.len()) {
        (Some(matcher), 0) => Ok(matcher),
        (Some(_), others) => Err(MatcherError::TooMany(others + 1)),
        (None, _) => Err(MatcherError::None),
    }
}

type Grammar = fn(&str) -> Result<Vec<Matcher>, MatcherError>;

fn choose(mode: ParseMode, input: &str, utf8: Grammar, classic: Grammar) -> Result<Parsed, MatcherError> {
    let plain = |matchers| Parsed { matchers, notice: None };
    match mode {
        ParseMode::Classic => classic(input).map(plain),
        ParseMode::Utf8 => utf8(input).map(plain),
        ParseMode::Fallback => match (utf8(input), classic(input)) {
            (Err(_), Err(error)) => Err(error),
            (Ok(matchers), Err(_)) => Ok(plain(matchers)),
            (Ok(new), Ok(old)) if new == old => Ok(plain(new)),
            (Ok(_), Ok(matchers)) => {
                Ok(Parsed { matchers, notice: Some(Notice::Disagreement { input: input.to_owned() }) })
            }
            (Err(error), Ok(matchers)) => {
                let notice = classic_only(input, error, &matchers);
                Ok(Parsed { matchers, notice: Some(notice) })
            }
        },
    }
}

fn classic_only(input: &str, error: MatcherError, matchers: &[Matcher]) -> Notice {
    let text = |matchers: &[Matcher]| matchers.iter().map(ToString::to_string).collect::<Vec<_>>().join(",");
    let mended = |matcher: &Matcher| matcher.typo().map_or_else(|| matcher.clone(), |(_, meant)| meant);
    let meant: Vec<Matcher> = matchers.iter().map(mended).collect();

    let input = input.to_owned();
    if meant == matchers {
        Notice::ClassicOnly { input, error, suggestion: text(matchers) }
    } else {
        Notice::Misread { input, read: text(matchers), meant: text(&meant) }
    }
}

/// Whether `name` is a valid label name: `[a-zA-Z_][a-zA-Z0-9_]*` in classic mode, and any non-empty text otherwise.
#[must_use]
pub fn valid_label_name(mode: ParseMode, name: &str) -> bool {
    match mode {
        ParseMode::Classic => {
            !name.is_empty()
                && !name.starts_with(|c: char| c.is_ascii_digit())
                && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
        }
        ParseMode::Fallback | ParseMode::Utf8 => !name.is_empty(),
    }
}
