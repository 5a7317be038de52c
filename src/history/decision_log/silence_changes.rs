//! Writes the changes of silences to the decision log.
//!
//! Each node records all changes that it sees, so the record outlives the node that a user called. A change also
//! records the version that it replaces, and so does the removal of a silence that ran out. So whatever applied in a
//! period is still stored, or in a record from after the period's start, and no reader has to search further back.

use std::collections::HashMap;

use chrono::TimeDelta;
use parking_lot::Mutex;

use super::{Decisions, Fact, Run, Signature, SilenceRecord, files::Share, repeats::First};
use crate::{
    base::clock::Time,
    state::silence::{Act, Recorder, Revision, Silence, SilenceId, Version},
};

/// An extension is only counted if the same login has extended the silence within this time. Programs such as kthxbye
/// extend a silence every few minutes.
const REPEATED_WITHIN: TimeDelta = TimeDelta::minutes(30);

/// The silences that were extended lately, each with the counter and the time of its last extension.
#[derive(Default)]
struct Extensions {
    runs: HashMap<SilenceId, (Run, Time)>,
    swept_at: Time,
}

impl Decisions {
    /// Returns the callback that records the changes of silences in this log.
    pub fn silence_recorder(&self) -> Recorder {
        let log = self.clone();
        let extensions = Mutex::<Extensions>::default();
        Box::new(move |revision| log.record_revision(&revision, &mut extensions.lock()))
    }

    fn record_revision(&self, revision: &Revision<'_>, extensions: &mut Extensions) {
        let Some(inner) = self.0.as_ref().filter(|inner| inner.sink.get().is_none()) else { return };
        let now = inner.clock.now();
        let write = |silence: &Silence, act| {
            let record = SilenceRecord { version: Version::encode(silence, act).into(), count: 1, last: now };
            let id = inner.push_fact(Share::Silences, now, &Fact::Silence(record))?;
            inner.metrics.decisions_recorded_total.inc();
            Some(First { id, at: now, silenced: Vec::new(), is_failure: false })
        };
        extensions.sweep(now);

        match *revision {
            Revision::Changed { act: Act::Extended, before, after } => {
                let login = after.last_update().map_or("", |update| &update.by);
                let mut replaced = None;
                inner.note(extensions.run(&after.id, now), Signature::new().with_text(login), now, || {
                    replaced = before;
                    write(after, Some(Act::Extended))
                });
                if let Some(replaced) = replaced {
                    write(replaced, None);
                }
            }
            Revision::Changed { act, before, after } => {
                extensions.runs.remove(&after.id);
                if let Some(before) = before {
                    write(before, None);
                }
                write(after, Some(act));
            }
            Revision::Removed(silence) if silence.was_ended() => {}
            Revision::Removed(silence) => {
                write(silence, None);
            }
        }
    }
}

impl Extensions {
    /// Returns the counter for an extension of the silence `id` at `now`.
    fn run(&mut self, id: &SilenceId, now: Time) -> &mut Run {
        let (run, last) = self.runs.entry(id.clone()).or_default();
        if now - std::mem::replace(last, now) > REPEATED_WITHIN {
            run.end();
        }
        run
    }

    fn sweep(&mut self, now: Time) {
        if (now - self.swept_at).abs() > REPEATED_WITHIN {
            self.runs.retain(|_, (_, last)| now - *last <= REPEATED_WITHIN);
            self.swept_at = now;
        }
    }
}
