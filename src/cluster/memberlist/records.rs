//! Converts between the node's [`State`](crate::cluster::State) and the `Part` messages in which Alertmanager gossips
//! silences and log entries. Both programs encode a single record in the same way.

use bytes::Bytes;

use super::wire::{FullState, Part, STREAM_BYTES_MAX};
use crate::cluster::{Digest, Kind, Merge, Scope, env::Env};

/// The keys of the record kinds that Alertmanager knows: silences and the notification log. It logs a warning for any
/// other key.
const KEYS: [&str; 2] = ["sil", "nfl"];
/// The maximum size of the records in one push-pull. It leaves room in the message for the member list.
const STATE_BYTES_MAX: usize = STREAM_BYTES_MAX - (1 << 20);
const LENGTH_BYTES_MAX: usize = 4;
/// The number of records that are merged before the task yields to other tasks.
const MERGE_STEP: usize = 64;

/// An encoded silence or log entry, paired with Alertmanager's key for its kind (`sil` or `nfl`).
pub(in crate::cluster) type Record = (&'static str, Bytes);

/// Returns Alertmanager's key for `kind`, or `None` if records of that kind are shared only between Carillon nodes.
pub(in crate::cluster) fn key_of(env: &Env, kind: Kind) -> Option<&'static str> {
    let name = env.state.name(kind);
    KEYS.contains(&name).then_some(name)
}

/// Returns all records that are shared with Alertmanagers, as far as they fit in one message. Silences come first.
pub(super) fn full_state(env: &Env) -> FullState {
    let mut parts = Vec::new();
    let mut bytes = 0;
    for (kind, key) in KEYS.into_iter().filter_map(|key| kind_of(env, key)) {
        let mut records: Vec<_> = env.state.missing(kind, Scope::Kept, &Digest::default()).collect();
        // The state has no order of its own, and a simulation must be repeatable.
        records.sort_unstable();

        let shortened = records.into_iter().map(|record| env.state.for_alertmanager(kind, record));
        let fitting = shortened.take_while(|record| {
            bytes += record.len() + LENGTH_BYTES_MAX;
            bytes <= STATE_BYTES_MAX
        });
        parts.push(Part::new(key, fitting));
    }

    if bytes > STATE_BYTES_MAX {
        env.limit_reached("memberlist_state");
    }
    FullState { parts }
}

/// Returns an iterator that merges one record of `part` per step. Each step yields the record if it changed the state,
/// and `None` otherwise. `msg_type` is the label for the metrics.
pub(in crate::cluster) fn merge<'a>(
    env: &'a Env,
    part: &'a Part,
    msg_type: &str,
) -> impl Iterator<Item = Option<Record>> + use<'a> {
    env.metrics.messages_received_total.with_label_values(&[msg_type]).inc();
    env.metrics.messages_received_size_total.with_label_values(&[msg_type]).inc_by(part.data.len() as u64);

    let kind = kind_of(env, &part.key);
    part.records().map_while(move |record| {
        let (kind, key) = kind?;
        match record.map(|record| (env.state.merge(kind, record, "Alertmanager"), record)) {
            Ok((Merge::Changed, record)) => Some(Some((key, Bytes::copy_from_slice(record)))),
            Ok((Merge::Known, _)) => Some(None),
            // As in Alertmanager, the rest of the part is dropped.
            Ok((Merge::Unreadable, _)) | Err(_) => {
                env.metrics.malformed_total.inc();
                None
            }
        }
    })
}

/// Merges all records of `parts`, and returns those that changed the state. It yields to other tasks regularly, so the
/// parts may be large.
pub(super) async fn merge_all(env: &Env, parts: &[Part], msg_type: &str) -> Vec<Record> {
    let mut changed = Vec::new();
    for part in parts {
        for (count, record) in merge(env, part, msg_type).enumerate() {
            changed.extend(record);
            if count % MERGE_STEP == MERGE_STEP - 1 {
                tokio::task::yield_now().await;
            }
        }
    }

    changed
}

fn kind_of(env: &Env, key: &str) -> Option<(Kind, &'static str)> {
    env.state.kinds().into_iter().find_map(|kind| {
        let own = key_of(env, kind)?;
        (own == key).then_some((kind, own))
    })
}
