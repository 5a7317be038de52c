//! Handles `GET /alerts`, which lists the current alerts that pass the query's filters. Also writes the JSON of one
//! alert.

use std::sync::Arc;

use super::{
    Handles,
    answer::Answer,
    filter::{AlertFilter, BadParameter, WantedReceivers},
    json::{push_array, push_html_safe, push_labels, push_time},
    list::list,
    query::Query,
};
use crate::{
    alert::{Alert, Entry, Fingerprint, Lookahead, prefetch, prefetch_annotations, prefetch_labels},
    base::clock::Time,
    pipeline::{dispatch::Dispatcher, inhibit::Inhibitor},
    state::silence::{SilenceId, Silences},
};

/// The number of alerts that a request examines before it yields to other tasks.
const BETWEEN_YIELDS: usize = 8_192;

/// What suppresses an alert: the inhibiting alert, if any, and the matching silences.
#[derive(Debug, Default)]
pub(super) struct Muted {
    pub inhibited_by: Option<Fingerprint>,
    pub silenced_by: Vec<SilenceId>,
}

impl Muted {
    /// Finds what inhibits and silences `entry` at `now`. The result of the last flush is not used, because it may be
    /// out of date.
    pub fn of(entry: &Entry, silences: &Silences, inhibitor: &Inhibitor, now: Time) -> Self {
        Muted {
            inhibited_by: inhibitor.inhibited_by(entry.labels(), now).map(|(source, _)| source),
            silenced_by: silences.silenced_by(entry.fingerprint(), entry.labels(), now),
        }
    }

    /// Returns whether the `active`, `silenced` and `inhibited` flags of `filter` select an alert in this state.
    pub fn is_wanted(&self, filter: &AlertFilter) -> bool {
        let silenced = !self.silenced_by.is_empty();
        let inhibited = self.inhibited_by.is_some();
        (filter.silenced || !silenced) && (filter.inhibited || !inhibited) && (filter.active || silenced || inhibited)
    }
}

pub(super) async fn get(handles: &Handles, query: &Query<'_>) -> Result<Answer, BadParameter> {
    let filter = AlertFilter::parse(query, handles.mode)?;
    let now = handles.clock.now();
    let wanted = filter.receivers().map(|receivers| receivers.select(&handles.config.load().config.receivers));

    let mut entries = Vec::new();
    let all = Lookahead::new(handles.alerts.fingerprinted()).prefetching(|few| {
        if filter.has_matchers() {
            prefetch(few.iter().map(|(_, entry)| &**entry));
            prefetch_labels(few.iter().map(|(_, entry)| &**entry));
        }
    });
    for (index, (fingerprint, entry)) in all.enumerate() {
        if may_be_listed(&handles.dispatcher, fingerprint, &entry, &filter, wanted.as_ref()) {
            entries.push((fingerprint, entry));
        }
        if index % BETWEEN_YIELDS == BETWEEN_YIELDS - 1 {
            tokio::task::yield_now().await;
        }
    }
    entries.sort_unstable_by_key(|(fingerprint, _)| *fingerprint);

    let silences = Arc::clone(&handles.silences);
    let dispatcher = handles.dispatcher.clone();
    let inhibitor = handles.dispatcher.inhibitor();
    let entries = Lookahead::new(entries).prefetching(move |few| {
        prefetch_listed(&silences, few.iter().map(|(_, entry)| &**entry));
        dispatcher.prefetch(few.iter().map(|(fingerprint, _)| *fingerprint));
    });

    let silences = Arc::clone(&handles.silences);
    let dispatcher = handles.dispatcher.clone();
    Ok(list(entries, move |out, (_, entry)| {
        if has_ended(&entry.lock(), now) {
            return false;
        }
        let muted = Muted::of(&entry, &silences, &inhibitor, now);
        if !muted.is_wanted(&filter) {
            return false;
        }

        let receivers = dispatcher.receivers_of(entry.fingerprint(), entry.labels());
        push_alert(out, &entry, &entry.lock(), receivers.iter().map(|name| &**name), &muted, &[]);
        true
    }))
}

/// Prefetches into the CPU cache the data of `entries` that a list response needs.
pub(super) fn prefetch_listed<'a>(silences: &Silences, entries: impl Iterator<Item = &'a Entry> + Clone) {
    prefetch(entries.clone());
    prefetch_labels(entries.clone());
    prefetch_annotations(entries.clone());
    silences.prefetch(entries.map(Entry::fingerprint));
}

/// Whether an alert's labels pass `filter`, and its receivers pass the receiver filter `wanted`. Its state is not
/// checked here. This does not lock the alert, because its labels never change.
fn may_be_listed(
    dispatcher: &Dispatcher,
    fingerprint: Fingerprint,
    entry: &Entry,
    filter: &AlertFilter,
    wanted: Option<&WantedReceivers>,
) -> bool {
    filter.accepts_labels(entry.labels())
        && wanted.is_none_or(|wanted| {
            let receivers = dispatcher.receivers_of(fingerprint, entry.labels());
            wanted.any_of(receivers.iter().map(|name| &**name))
        })
}

/// Whether `alert` ended before `now`, so that the API no longer lists it. An alert that ends exactly at `now` is still
/// listed.
pub(super) fn has_ended(alert: &Alert, now: Time) -> bool {
    alert.ends_at.is_some_and(|end| end < now)
}

/// Writes an alert as a JSON object, in the form that all lists use. `muted_by` has the names of the time intervals
/// that mute it.
pub(super) fn push_alert<'a>(
    out: &mut Vec<u8>,
    entry: &Entry,
    alert: &Alert,
    receivers: impl Iterator<Item = &'a str>,
    muted: &Muted,
    muted_by: &[Arc<str>],
) {
    out.extend_from_slice(b"{\"annotations\":");
    push_labels(out, &alert.annotations, push_html_safe);
    out.extend_from_slice(b",\"endsAt\":");
    push_time(out, alert.ends_at.unwrap_or_default());
    out.extend_from_slice(b",\"fingerprint\":\"");
    push_fingerprint(out, entry.fingerprint());

    out.extend_from_slice(b"\",\"receivers\":");
    push_array(out, receivers, |out, name| {
        out.extend_from_slice(b"{\"name\":");
        push_html_safe(out, name);
        out.push(b'}');
    });

    out.extend_from_slice(b",\"startsAt\":");
    push_time(out, alert.starts_at);
    out.extend_from_slice(b",\"status\":");
    push_status(out, muted, muted_by);
    out.extend_from_slice(b",\"updatedAt\":");
    push_time(out, alert.updated_at);

    if !alert.generator_url.is_empty() {
        out.extend_from_slice(b",\"generatorURL\":");
        push_html_safe(out, &alert.generator_url);
    }
    out.extend_from_slice(b",\"labels\":");
    push_labels(out, entry.labels(), push_html_safe);
    out.push(b'}');
}

fn push_status(out: &mut Vec<u8>, muted: &Muted, muted_by: &[Arc<str>]) {
    if muted.inhibited_by.is_none() && muted.silenced_by.is_empty() && muted_by.is_empty() {
        out.extend_from_slice(b"{\"inhibitedBy\":[],\"mutedBy\":[],\"silencedBy\":[],\"state\":\"active\"}");
        return;
    }

    out.extend_from_slice(b"{\"inhibitedBy\":");
    push_array(out, muted.inhibited_by, |out, source| {
        out.push(b'"');
        push_fingerprint(out, source);
        out.push(b'"');
    });

    out.extend_from_slice(b",\"mutedBy\":");
    push_array(out, muted_by, |out, name| push_html_safe(out, name));
    out.extend_from_slice(b",\"silencedBy\":");
    push_array(out, &muted.silenced_by, |out, id| push_html_safe(out, id.as_str()));
    out.extend_from_slice(b",\"state\":\"suppressed\"}");
}

/// Writes `fingerprint` as 16 hexadecimal digits.
fn push_fingerprint(out: &mut Vec<u8>, fingerprint: Fingerprint) {
    out.extend_from_slice(&fingerprint.digits());
}
