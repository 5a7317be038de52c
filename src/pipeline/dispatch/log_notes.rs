//! What the notification log has to keep, for peers and for restarts, although nothing was delivered.

use crate::{
    base::clock::Time,
    pipeline::notify::due::Fact,
    state::nflog::{AlertHash, End, History, LastStatus, LogEntry, LogKey, Nflog, Note},
};

/// Notes ends that the receiver is not notified of, or not yet, so that the next firing counts as a new one.
pub(super) fn ends(nflog: &Nflog, key: &LogKey, seen: Option<&LogEntry>, facts: &[Fact]) {
    let Some(entry) = seen else { return };
    let end = |fact: &Fact| {
        let (alert, period, explicit) = (fact.hash, fact.period, fact.explicit);
        entry.note_of(End { alert, period, explicit, ends_at: fact.end_for_log()? })
    };
    let notes: Vec<(AlertHash, Note)> =
        facts.iter().filter(|fact| fact.resolved && !fact.held).filter_map(end).collect();
    write(nflog, key, &notes);
}

/// Notes that these alerts were due and not delivered, except those whose firing is already notified or noted.
pub(super) fn missed(nflog: &Nflog, key: &LogKey, alerts: impl Iterator<Item = AlertHash>, now: Time) {
    let mut alerts = alerts.peekable();
    if alerts.peek().is_none() {
        return;
    }
    let entry = nflog.peek(key);
    let is_noted = |record: &History| record.missed.is_some() && record.missed >= record.last_notified();
    let is_notified =
        |record: &History| matches!(record.last_status(), LastStatus::Fired(_)) && !record.has_ended_since();
    let is_unknown = |hash: &AlertHash| {
        let record = entry.as_deref().and_then(|entry| entry.history(*hash));
        record.is_none_or(|record| !is_notified(record) && !is_noted(record))
    };
    let notes: Vec<(AlertHash, Note)> = alerts.filter(is_unknown).map(|alert| (alert, Note::Missed(now))).collect();
    write(nflog, key, &notes);
}

/// Writes the notes, if there are any.
pub(super) fn write(nflog: &Nflog, key: &LogKey, notes: &[(AlertHash, Note)]) {
    if !notes.is_empty() {
        nflog.note(key, notes);
    }
}
