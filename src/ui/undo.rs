//! Undoes an expiry by creating copies of the silences. Their ids and former ends are in the page's URL, so the server
//! keeps no state and any node can do it.

use std::sync::Arc;

use http::StatusCode;

use super::{
    context::Context,
    editor,
    request::{Address, PageRequest, escaped},
    response::{plain, see_other},
};
use crate::{
    api::Answer,
    clock::Time,
    dispatch::Dispatcher,
    silence::{Draft, MatcherText, Silence, Silences, State},
};

/// Undo is not offered for more, because the URL would be too long.
const SILENCES_MAX: usize = 50;

/// Adds the ids and ends of the silences to the URL.
pub fn remembered(to: Address, expired: &[(Arc<Silence>, State)]) -> Address {
    if expired.len() > SILENCES_MAX {
        return to;
    }
    expired.iter().fold(to, |to, (silence, _)| {
        to.with("was", &format!("{}.{}", silence.id.as_str(), silence.ends_at.timestamp()))
    })
}

fn parse(text: &str) -> Option<(&str, Time)> {
    let (id, until) = text.rsplit_once('.')?;
    Some((id, Time::from_timestamp(until.parse().ok()?, 0)?))
}

/// The values for the Undo form; empty if nothing can be undone.
pub fn undoable(silences: &Silences, request: &PageRequest) -> Vec<String> {
    if !request.may_write() {
        return Vec::new();
    }
    let texts = request.query.all("was").take(SILENCES_MAX);
    texts.filter(|text| expired(silences, request, text).is_some()).map(str::to_owned).collect()
}

/// An expired silence that would still last, and until when.
fn expired(silences: &Silences, request: &PageRequest, text: &str) -> Option<(Arc<Silence>, Time)> {
    let (id, until) = parse(text).filter(|(_, until)| *until > request.time.now)?;
    let (silence, state) = silences.get(id)?;
    (state == State::Expired && silence.matchers().is_some()).then_some((silence, until))
}

/// Recreates the silences. `trusted`: the form passed the CSRF check.
pub async fn restore(cx: &Context<'_>, silences: &Silences, dispatcher: &Dispatcher, trusted: bool) -> Answer {
    let request = cx.request;
    if !trusted {
        let words = "Nothing was changed: this page was opened by another browser, or a long time ago. Go back, load it anew and try again.";
        return plain(StatusCode::FORBIDDEN, words);
    }
    let wanted: Vec<_> =
        request.form.all("was").take(SILENCES_MAX).filter_map(|text| expired(silences, request, text)).collect();
    let mut made = Vec::new();
    for (silence, until) in &wanted {
        match silences.set(again(request, silence, *until)).await {
            Ok(id) => made.push(id),
            Err(error) => {
                return editor::not_restored(cx, dispatcher, silence, &error);
            }
        }
    }

    match &*made {
        [id] => see_other(&request.to(&format!("silences/{}", escaped(id.as_str()))).with("done", "created").done()),
        _ => see_other(&request.to("silences").with("restored", &made.len().to_string()).done()),
    }
}

fn again(request: &PageRequest, silence: &Silence, until: Time) -> Draft {
    let matchers = silence.matchers().unwrap_or_default().iter();
    let text = |m: &crate::alert::matcher::Matcher| MatcherText {
        op: m.op(),
        name: m.name().to_owned(),
        value: m.value().to_owned(),
    };
    Draft {
        id: None,
        matchers: matchers.map(text).collect(),
        starts_at: Some(silence.starts_at).filter(|start| *start > request.time.now),
        ends_at: Some(until),
        created_by: request.visitor.login.clone().unwrap_or_else(|| silence.created_by.to_string()),
        comment: silence.comment.to_string(),
        annotations: silence.annotations.clone(),
    }
}
