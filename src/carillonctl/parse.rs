//! Parses arguments that are matchers, labels or times, and reads files. The grammar of matchers is in
//! `alert::matcher`.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

use chrono::{DateTime, FixedOffset, TimeDelta};

use super::{error::CtlError, terminal};
use crate::{
    alert::{
        Labels,
        matcher::{MatchOp, Matcher, MatcherError, ParseMode, parse_matcher, parse_matchers, parse_with_notice},
    },
    base::{clock::delta, encoding::text_of},
    go::text::{parse_prometheus_duration, quote},
    template::layout,
};

const RFC3339: &str = "2006-01-02T15:04:05Z07:00";

/// Returns `args` with the first argument turned into `alertname="…"` if it is not a matcher.
pub fn with_alertname(mode: ParseMode, args: &[String]) -> Vec<String> {
    let mut args = args.to_vec();
    if let Some(first) = args.first_mut()
        && parse_matcher(mode, first).is_err()
    {
        *first = format!("alertname={}", quote(first));
    }
    args
}

/// Parses the arguments that select alerts of the past: one list of matchers in braces, or single matchers, of which the
/// first may be an alert's name.
///
/// # Errors
/// An argument is not a matcher, or has an invalid regular expression.
pub fn selector(mode: ParseMode, args: &[String]) -> Result<Vec<Matcher>, MatcherError> {
    match args {
        [braced] if is_list(braced.trim()) => parse_matchers(mode, braced.trim()),
        [first, ..]
            if let Err(error @ (MatcherError::Regex(_) | MatcherError::Create(_))) = parse_matcher(mode, first) =>
        {
            Err(error)
        }
        _ => matchers(mode, &with_alertname(mode, args)),
    }
}

/// Whether `text` is meant as matchers in braces, closed or not. An alert's name may begin with a brace too.
fn is_list(text: &str) -> bool {
    let Some(rest) = text.strip_prefix('{') else { return false };
    let has_operator = rest.contains('=') || rest.contains("!~");
    rest.trim_start() == "}" || (has_operator && (rest.ends_with(['}', '"']) || !rest.contains('}')))
}

/// Warns of the matchers in `args` that the classic and the UTF-8 parser read differently. Each warning is printed
/// once.
pub fn warn_of_ambiguity<'a>(mode: ParseMode, args: impl IntoIterator<Item = &'a String>) {
    let notices: BTreeSet<String> = args
        .into_iter()
        .filter_map(|arg| parse_with_notice(mode, arg).ok()?.notice)
        .map(|notice| format!("Warning: {notice}"))
        .collect();

    for notice in &notices {
        terminal::print_to_stderr(notice);
    }
}

/// Parses each of `args` as a matcher, and warns of ambiguous ones.
///
/// # Errors
/// An argument is not a matcher.
pub fn matchers(mode: ParseMode, args: &[String]) -> Result<Vec<Matcher>, MatcherError> {
    warn_of_ambiguity(mode, args);
    args.iter().map(|arg| parse_matcher(mode, arg)).collect()
}

/// Parses `name=value` arguments into labels or annotations. If a name is given twice, the last value counts.
///
/// # Errors
/// An argument is not of the form name=value.
pub fn pairs(mode: ParseMode, args: &[String]) -> Result<BTreeMap<String, String>, CtlError> {
    let mut pairs = BTreeMap::new();
    for matcher in matchers(mode, args)? {
        if matcher.op() != MatchOp::Equal {
            return Err(CtlError::NotALabel);
        }
        pairs.insert(matcher.name().to_owned(), matcher.value().to_owned());
    }
    Ok(pairs)
}

/// Parses `text`, the value of `flag`, as a time. Returns `None` if `text` is empty.
///
/// # Errors
/// `text` is not an RFC 3339 time.
pub fn time(flag: &'static str, text: &str) -> Result<Option<DateTime<FixedOffset>>, CtlError> {
    if text.is_empty() {
        return Ok(None);
    }

    let moment = layout::parse(RFC3339, text).map_err(|why| CtlError::Time { flag, why })?;
    Ok(Some(moment.local().0))
}

/// Formats `at` for the API: RFC 3339 with milliseconds.
pub fn time_text(at: DateTime<FixedOffset>) -> String {
    at.to_rfc3339_opts(chrono::SecondsFormat::Millis, true)
}

/// Parses the `--duration` of a silence.
///
/// # Errors
/// `text` is not a Prometheus duration, or is zero.
pub fn silence_duration(text: &str) -> Result<TimeDelta, CtlError> {
    let duration = parse_prometheus_duration(text).map_err(|why| CtlError::Duration { text: text.to_owned(), why })?;
    if duration.is_zero() { Err(CtlError::NoDuration) } else { Ok(delta(duration)) }
}

/// Reads a text file.
///
/// # Errors
/// The file cannot be read, or has invalid bytes.
pub fn file(path: &Path) -> Result<String, CtlError> {
    let bytes = std::fs::read(path).map_err(|source| CtlError::Read { path: path.to_owned(), source })?;
    text_of(&bytes).map_err(|source| CtlError::NoText { path: path.to_owned(), source })
}

/// Builds an alert's labels from `pairs`. Labels with empty values are dropped, as the server does.
pub fn labels<'p>(pairs: impl IntoIterator<Item = (&'p String, &'p String)>) -> Labels {
    pairs.into_iter().filter(|(_, value)| !value.is_empty()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn list(args: &[&str]) -> Vec<String> {
        args.iter().map(|arg| (*arg).to_owned()).collect()
    }

    #[test]
    fn a_first_argument_that_is_no_matcher_is_the_alertname() {
        let named = |args: &[&str]| with_alertname(ParseMode::Fallback, &list(args));
        assert_eq!(named(&["cpu", "a=b"]), ["alertname=\"cpu\"", "a=b"]);
        assert_eq!(named(&["a=b", "cpu"]), ["a=b", "cpu"]);
        assert!(named(&[]).is_empty());
    }

    #[test]
    fn a_selector_takes_braces_and_refuses_a_broken_expression() {
        for mode in [ParseMode::Fallback, ParseMode::Classic] {
            let count = |args: &[&str]| selector(mode, &list(args)).map(|matchers| matchers.len()).ok();
            assert_eq!(count(&["{a=\"b\", c=~\"d\"}"]), Some(2));
            assert_eq!(count(&["Disk full!", "a=b"]), Some(2));
            assert_eq!((count(&["{}"]), count(&["{a=\"b\", c=~\"(\""])), (Some(0), None));
            for text in ["{a=\"b\"} ", " {a=\"b\"}\n"] {
                assert_eq!(selector(mode, &list(&[text])).unwrap()[0].name(), "a");
            }
            assert!(is_list("{ }") && is_list("{a=~\"b{1}\""));
            for name in ["{x} y", "{x}", "{{ $labels.job }}", "{prod} disk {sda}", "{env=prod} Disk"] {
                let matchers = selector(mode, &list(&[name])).unwrap();
                assert_eq!(Vec::from_iter(matchers.iter().map(|it| (it.name(), it.value()))), [("alertname", name)]);
            }
            assert_eq!(count(&["a=~("]), None);
        }
    }

    #[test]
    fn pairs_accept_only_the_equals_operator_and_the_last_value_wins() {
        let pairs = |args: &[&str]| pairs(ParseMode::Fallback, &list(args)).map_err(|error| error.to_string());
        assert_eq!(pairs(&["a=1", "a=\"2 3\""]).unwrap()["a"], "2 3");
        assert_eq!(pairs(&["a=~1"]).unwrap_err(), "labels must be specified as key=value pairs");
        assert_eq!(pairs(&["a"]).unwrap_err(), "bad matcher format: a");
    }

    #[test]
    fn a_wrong_time_or_duration_gets_an_example_that_is_valid() {
        let hint = time("end", "08:00").unwrap_err().hint().unwrap();
        let example = hint.split(' ').rev().nth(1).unwrap();
        assert!(hint.starts_with("`--end` takes") && time("end", example).unwrap().is_some(), "{hint}");

        for (text, end) in [("1.5h", "mean 1h30m?"), ("30m1h", "mean 1h30m?"), ("2", "or 2d."), ("0s", "or 2d.")] {
            let hint = silence_duration(text).unwrap_err().hint().unwrap();
            assert!(hint.ends_with(end), "{text}: {hint}");
        }
    }

    #[test]
    fn a_time_keeps_its_zone() {
        let text = |text| time("end", text).map(|at| at.map(time_text)).map_err(|error| error.to_string());
        assert_eq!(text("2027-01-01T00:00:00+01:00").unwrap().unwrap(), "2027-01-01T00:00:00.000+01:00");
        assert_eq!(text("").unwrap(), None);
        assert_eq!(
            text("bad").unwrap_err(),
            "parsing time \"bad\" as \"2006-01-02T15:04:05Z07:00\": cannot parse \"bad\" as \"2006\""
        );
    }
}
