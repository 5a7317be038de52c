//! The handlers that list, read, create, update and expire silences: `GET` and `POST /silences`, and `GET` and
//! `DELETE /silence/{silenceID}`.

use http::StatusCode;

use super::{
    answer::{self, Answer, Body, Fault, empty, json_body, refused},
    body::{
        ReadBody,
        silence_body::{self, SilenceBody},
    },
    body_text,
    filter::{BadParameter, matchers},
    json::{push_array, push_html_safe, push_pairs, push_string, push_time},
    list::list,
    query::Query,
};
use crate::{
    alert::matcher::{Matcher, ParseMode},
    go::text::is_go_zero,
    state::silence::{self, Draft, ExpireError, MatcherText, NotDurable, SetError, Silence, Silences, State, User},
};

pub(super) fn get_all(silences: &Silences, mode: ParseMode, query: &Query<'_>) -> Result<Answer, BadParameter> {
    let filters = matchers(query, "filter", mode).map_err(BadParameter)?;
    let wanted = silence::Query {
        filters,
        active: query.flag("active", true),
        pending: query.flag("pending", true),
        expired: query.flag("expired", true),
    };

    let found = silences.query(&wanted);
    if let Some((silence, _)) = found.iter().find(|(silence, _)| silence.matchers().is_none()) {
        return Ok(several_sets(silence));
    }
    Ok(list(found.into_iter(), |out, (silence, state)| push_silence(out, &silence, state)))
}

pub(super) fn get(silences: &Silences, id: &str) -> Answer {
    let Some((silence, state)) = silences.get(id) else { return empty(StatusCode::NOT_FOUND) };

    let mut out = Vec::with_capacity(512);
    if !push_silence(&mut out, &silence, state) {
        return several_sets(&silence);
    }
    out.push(b'\n');
    json_body(StatusCode::OK, Body::whole(out))
}

/// Handles `POST /silences`. It responds only after the silence has been written to disk.
pub(super) async fn post(silences: &Silences, user: &User, body: &ReadBody) -> Result<Answer, Fault> {
    let draft = draft(silence_body::read(&body_text(body))?);
    Ok(match silences.set(draft, user).await {
        Ok(id) => {
            let mut out = b"{\"silenceID\":".to_vec();
            push_string(&mut out, id.as_str());
            out.extend_from_slice(b"}\n");
            json_body(StatusCode::OK, Body::whole(out))
        }
        Err(SetError::NotFound) => refused(StatusCode::NOT_FOUND, &SetError::NotFound.to_string()),
        Err(SetError::Forbidden(error)) => super::forbidden(&error.to_string()),
        Err(SetError::NotDurable(error)) => not_durable("Failed to create silence", &error),
        Err(error) => refused(StatusCode::BAD_REQUEST, &error.to_string()),
    })
}

/// Handles `DELETE /silence/{silenceID}`. It responds only after the expired silence has been written to disk.
pub(super) async fn delete(silences: &Silences, user: &User, id: &str) -> Answer {
    match silences.expire(id, user).await {
        Ok(()) => answer::ok(),
        Err(ExpireError::NotFound) => empty(StatusCode::NOT_FOUND),
        Err(ExpireError::Forbidden(error)) => super::forbidden(&error.to_string()),
        Err(ExpireError::NotDurable(error)) => not_durable("Failed to expire silence", &error),
    }
}

fn not_durable(message: &str, error: &NotDurable) -> Answer {
    tracing::error!(component = "silences", err = %error, "{message}");
    refused(StatusCode::INTERNAL_SERVER_ERROR, &error.to_string())
}

/// Returns the 500 response for a silence with several sets of matchers, which API v2 cannot represent. Such a silence
/// can only come from a later version of Alertmanager.
fn several_sets(silence: &Silence) -> Answer {
    let text = format!("silence {} has several sets of matchers, which API version 2 cannot show", silence.id);
    refused(StatusCode::INTERNAL_SERVER_ERROR, &text)
}

fn draft(body: SilenceBody<'_>) -> Draft {
    let given = |time| (!is_go_zero(time)).then_some(time);
    let matchers = body.matchers.into_iter();
    let annotations = body.annotations.into_iter();

    Draft {
        id: (!body.id.is_empty()).then(|| body.id.into_owned()),
        matchers: matchers
            .map(|(op, name, value)| MatcherText { op, name: name.into(), value: value.into() })
            .collect(),
        starts_at: given(body.starts_at),
        ends_at: given(body.ends_at),
        created_by: body.created_by.into_owned(),
        comment: body.comment.into_owned(),
        annotations: annotations.map(|(name, value)| (name.into_owned(), value.into_owned())).collect(),
    }
}

/// Writes `silence` as a JSON object. Returns `false`, and writes nothing, if it has several sets of matchers.
fn push_silence(out: &mut Vec<u8>, silence: &Silence, state: State) -> bool {
    let Some(matchers) = silence.matchers() else { return false };

    out.extend_from_slice(b"{\"id\":");
    push_html_safe(out, silence.id.as_str());
    out.extend_from_slice(b",\"status\":{\"state\":\"");
    out.extend_from_slice(state.as_str().as_bytes());
    out.extend_from_slice(b"\"},\"updatedAt\":");
    push_time(out, silence.updated_at);

    if let Some(update) = silence.last_update() {
        out.extend_from_slice(b",\"updatedBy\":");
        push_html_safe(out, &update.by);
        out.extend_from_slice(b",\"update\":");
        push_string(out, update.act.as_str());
    }
    if !silence.annotations.is_empty() {
        out.extend_from_slice(b",\"annotations\":");
        push_pairs(out, silence.annotations.iter().map(|(name, value)| (&**name, &**value)), push_html_safe);
    }

    out.extend_from_slice(b",\"comment\":");
    push_html_safe(out, &silence.comment);
    out.extend_from_slice(b",\"createdBy\":");
    push_html_safe(out, &silence.created_by);
    out.extend_from_slice(b",\"endsAt\":");
    push_time(out, silence.ends_at);
    out.extend_from_slice(b",\"matchers\":");
    push_array(out, matchers, push_matcher);
    out.extend_from_slice(b",\"startsAt\":");
    push_time(out, silence.starts_at);
    out.push(b'}');
    true
}

fn push_matcher(out: &mut Vec<u8>, matcher: &Matcher) {
    let op = matcher.op();
    out.extend_from_slice(if op.is_equal() {
        b"{\"isEqual\":true,\"isRegex\":"
    } else {
        b"{\"isEqual\":false,\"isRegex\":"
    });
    out.extend_from_slice(if op.is_regex() { b"true,\"name\":" } else { b"false,\"name\":" });

    push_html_safe(out, matcher.name());
    out.extend_from_slice(b",\"value\":");
    push_html_safe(out, matcher.value());
    out.push(b'}');
}
