//! Suggests similar matchers when `why` has found no alert. Does no I/O.

use std::collections::BTreeSet;

use crate::{
    alert::{
        Labels,
        matcher::{MatchOp, Matcher},
    },
    base::spelling::nearest,
};

const SUGGESTED_MAX: usize = 5;

/// How a suggested matcher differs from the typed one, ordered from the smallest change to the largest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Change {
    /// The typed value is only a part of the label's value, or differs in case.
    Completed,
    OtherLabel,
    Respelt,
    LeftOut,
}

/// Returns a hint with variants of `matchers` that each match one of the `known` alerts, or general advice if there is
/// none.
pub fn hint(matchers: &[Matcher], known: &[Labels]) -> String {
    let found: BTreeSet<(Change, String)> = known.iter().filter_map(|alert| suggestion(matchers, alert)).collect();
    let Some((least, _)) = found.first() else {
        return "a name or value must match as a whole. For a part, write 'alertname=~.*disk.*'.".to_owned();
    };

    let best: Vec<&str> = found.iter().filter(|(change, _)| change == least).map(|(_, text)| text.as_str()).collect();
    let mut hint = "nothing matches exactly, but there are alerts with".to_owned();
    hint.extend(best.iter().take(SUGGESTED_MAX).flat_map(|text| ["\n  ", *text]));
    if best.len() > SUGGESTED_MAX {
        hint += &format!("\n  and {} more", best.len() - SUGGESTED_MAX);
    }
    hint
}

/// Corrects `matchers` so that they match `alert`, for a "did you mean" hint. Returns how drastic the correction is,
/// and the corrected matchers as text. The correction may drop one of several matchers, but no more. Returns `None` if
/// no correction is found or none is needed.
fn suggestion(matchers: &[Matcher], alert: &Labels) -> Option<(Change, String)> {
    let mut texts = Vec::new();
    let mut largest = None;
    for matcher in matchers {
        if matcher.matches(alert) {
            texts.push(matcher.to_string());
        } else if let Some((change, name, value)) = similar_label(matcher, alert) {
            texts.push(Matcher::new(MatchOp::Equal, name, value).ok()?.to_string());
            largest = largest.max(Some(change));
        } else {
            largest = Some(Change::LeftOut);
        }
    }

    if texts.is_empty() || texts.len() + 1 < matchers.len() {
        return None;
    }
    Some((largest?, texts.join(" ")))
}

fn similar_label<'a>(matcher: &Matcher, alert: &'a Labels) -> Option<(Change, &'a str, &'a str)> {
    if !matcher.op().is_equal() || matcher.matches_empty() {
        return None;
    }

    let typed = matcher.value().to_lowercase();
    let rated = alert.iter().filter_map(|(name, value)| {
        let has_it = value.to_lowercase().contains(&typed);
        let change = match (name == matcher.name(), has_it) {
            (true, true) => Change::Completed,
            (false, true) => Change::OtherLabel,
            (true, false) if nearest(&typed, [value]).is_some() => Change::Respelt,
            (_, false) => return None,
        };
        Some((change, name, value))
    });
    rated.min()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn suggested(typed: &[(&str, &str)]) -> Vec<String> {
        let known = [("etcdMembersDown", "etcd-1"), ("DiskFull", "db-1:9100"), ("DiskFull", "web-1:9100")]
            .map(|(name, instance)| Labels::from_pairs([("alertname", name), ("instance", instance)]));
        let matchers: Vec<Matcher> =
            typed.iter().map(|(name, value)| Matcher::new(MatchOp::Equal, *name, *value).unwrap()).collect();

        hint(&matchers, &known).lines().skip(1).map(|line| line.trim().replace('"', "")).collect()
    }

    #[test]
    fn substrings_typos_and_values_of_other_labels_lead_to_matchers_that_match() {
        assert_eq!(suggested(&[("alertname", "etcd")]), ["alertname=etcdMembersDown"]);
        assert_eq!(suggested(&[("alertname", "full")]), ["alertname=DiskFull"]);
        assert_eq!(suggested(&[("alertname", "DsikFull")]), ["alertname=DiskFull"]);
        assert_eq!(suggested(&[("alertname", "db-1")]), ["instance=db-1:9100"]);
        assert_eq!(suggested(&[("alertname", "disk"), ("host", "db-1")]), ["alertname=DiskFull instance=db-1:9100"]);
        assert_eq!(suggested(&[("alertname", "DiskFull"), ("team", "pay")]), ["alertname=DiskFull"]);
    }

    #[test]
    fn unrelated_alerts_are_not_suggested() {
        assert_eq!(suggested(&[("alertname", "Certificate")]), [""; 0]);
    }
}
