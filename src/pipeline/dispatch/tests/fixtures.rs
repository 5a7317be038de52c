//! Silences for tests of the dispatcher.

use std::collections::BTreeMap;

use crate::{
    alert::matcher::{Matcher, Matchers, ParseMode, parse_matchers},
    base::clock::Time,
    state::silence::{Draft, MatcherText, Query, Silences},
};

/// Creates a silence for `matcher` that lasts from now to `until`.
pub async fn silence(silences: &Silences, matcher: &str, until: Time) {
    let matchers = Matchers::new(parse_matchers(ParseMode::Utf8, matcher).unwrap());
    let text = |m: &Matcher| MatcherText { op: m.op(), name: m.name().to_owned(), value: m.value().to_owned() };
    let draft = Draft {
        id: None,
        matchers: matchers.iter().map(text).collect(),
        starts_at: None,
        ends_at: Some(until),
        created_by: String::new(),
        comment: String::new(),
        annotations: BTreeMap::new(),
    };

    silences.set(draft, &Default::default()).await.unwrap();
}

pub async fn expire_all(silences: &Silences) {
    for (silence, _) in silences.query(&Query::default()) {
        silences.expire(&silence.id.to_string(), &Default::default()).await.unwrap();
    }
}
