//! Reads the matchers in a link from a message: all of them, or none.
//!
//! Templates escape label values in different ways, or not at all. Of several readings, one that matches a firing alert
//! wins.

use crate::{
    alert::matcher::{Allowance, MatchOp, Matcher, ParseMode, parse_matcher, parse_matchers},
    go::text::quote,
    web::ui::{address::Pairs, context::Context},
};

/// As many as the editor has lines.
const MATCHERS_MAX: usize = 200;

/// Each `filter` is one matcher, or several in braces. The error is the filter that cannot be read.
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
    let mut allowance = Allowance::default();
    matchers.len() <= MATCHERS_MAX && matchers.iter().all(|matcher| matcher.count(&mut allowance).is_ok())
}

fn read(cx: &Context<'_>, text: &str) -> Option<Vec<Matcher>> {
    let parse = |mode, text: &str| -> Option<Vec<Matcher>> {
        let parsed = match (text.starts_with('{'), text.ends_with('}')) {
            (true, true) => parse_matchers(mode, text).ok()?,
            // The classic grammar would take a list that is cut off.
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

/// A `+` that the template did not escape has arrived as a space.
fn with_plus_signs(cx: &Context<'_>, matcher: Matcher) -> Matcher {
    let mut values = cx.snapshot.alerts.iter().filter_map(|alert| alert.labels().get(matcher.name()));
    let may_have_had_plus = matcher.op() == MatchOp::Equal && matcher.value().contains(' ');
    if !may_have_had_plus || values.clone().any(|value| value == matcher.value()) {
        return matcher;
    }

    let meant = values.find(|value| value.contains('+') && value.replace('+', " ") == matcher.value());
    meant.and_then(|value| Matcher::new(MatchOp::Equal, matcher.name(), value).ok()).unwrap_or(matcher)
}
