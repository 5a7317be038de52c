//! Parses the matchers in a link from a notification. Either all of them are accepted, or none.
//!
//! Templates escape label values in different ways, or not at all. If a link can be parsed in several ways, the one
//! that matches a firing alert wins.

use crate::{
    alert::matcher::{MatchOp, Matcher, ParseMode, PatternBudget, parse_matcher, parse_matchers},
    go::text::quote,
    web::ui::{address::Pairs, context::Context},
};

/// The maximum number of matchers in a link, which equals the editor's maximum number of lines.
const MATCHERS_MAX: usize = 200;

/// Parses the `filter` parameters of `link`, each of which is one matcher or a list in braces. The error is the
/// parameter that is invalid or exceeds the limits.
pub fn matchers<'l>(cx: &Context<'_>, link: &'l Pairs) -> Result<Vec<Matcher>, &'l str> {
    let mut all = Vec::new();
    for text in link.all("filter").map(str::trim).filter(|text| !text.is_empty()) {
        all.extend(read(cx, text).ok_or(text)?);
        if !are_within_limits(&all) {
            return Err(text);
        }
    }
    Ok(all)
}

fn are_within_limits(matchers: &[Matcher]) -> bool {
    let mut budget = PatternBudget::default();
    matchers.len() <= MATCHERS_MAX && matchers.iter().all(|matcher| matcher.count(&mut budget).is_ok())
}

fn read(cx: &Context<'_>, text: &str) -> Option<Vec<Matcher>> {
    let parse = |mode, text: &str| -> Option<Vec<Matcher>> {
        let parsed = match (text.starts_with('{'), text.ends_with('}')) {
            (true, true) => parse_matchers(mode, text).ok()?,
            // The classic grammar would accept a truncated list.
            (true, false) => return None,
            (false, _) => vec![parse_matcher(mode, text).ok()?],
        };
        if !are_within_limits(&parsed) {
            return None;
        }

        Some(parsed.into_iter().map(|matcher| with_plus_signs(cx, matcher)).collect())
    };

    let own = parse(cx.mode, text);
    if own.is_some() && !text.contains('\\') {
        return own;
    }

    // The classic grammar keeps the `\t` of `%q` and the `\u0026` of `toJson` as they are written.
    let unescaped = parse(ParseMode::Utf8, text);
    let odd_name =
        text.split_once("=\"").and_then(|(name, value)| parse(ParseMode::Utf8, &format!("{}=\"{value}", quote(name))));

    let fits = |reading: &&Vec<Matcher>| {
        cx.snapshot.alerts.iter().any(|alert| reading.iter().all(|matcher| matcher.matches(alert.labels())))
    };
    let fitting = own.iter().chain(&unescaped).chain(&odd_name).find(fits).cloned();
    if text.contains("\\u") { fitting.or(unescaped).or(own) } else { fitting.or(own) }
}

/// Restores the `+` signs in the value of `matcher`, if only that makes it match an alert. A `+` that a template did
/// not escape arrives as a space.
fn with_plus_signs(cx: &Context<'_>, matcher: Matcher) -> Matcher {
    let mut values = cx.snapshot.alerts.iter().filter_map(|alert| alert.labels().get(matcher.name()));
    let may_have_had_plus = matcher.op() == MatchOp::Equal && matcher.value().contains(' ');
    if !may_have_had_plus || values.clone().any(|value| value == matcher.value()) {
        return matcher;
    }

    let meant = values.find(|value| value.contains('+') && value.replace('+', " ") == matcher.value());
    meant.and_then(|value| Matcher::new(MatchOp::Equal, matcher.name(), value).ok()).unwrap_or(matcher)
}
