//! The protobuf record of an alert, on disk and between nodes.

use std::cell::Cell;

use prost::Message;
use prost_types::Timestamp;

use crate::{
    alert::{Alert, Bounds, Entry, Labels, Zone, Zones},
    base::storage::{
        Record,
        snapshot::SnapshotError,
        timestamp::{from_time, to_time},
    },
};

/// The encoder reuses its buffers for the next alert only if the encoded alert had at most this many bytes. Larger
/// buffers are freed.
const REUSED_BYTES_MAX: usize = 8 << 10;

/// The protobuf form of an alert. In `labels` and `annotations`, names and values alternate.
#[derive(Clone, PartialEq, prost::Message)]
struct AlertMessage {
    #[prost(string, repeated, tag = "1")]
    labels: Vec<String>,
    #[prost(string, repeated, tag = "2")]
    annotations: Vec<String>,
    #[prost(string, tag = "3")]
    generator_url: String,
    #[prost(message, optional, tag = "4")]
    starts_at: Option<Timestamp>,
    #[prost(message, optional, tag = "5")]
    ends_at: Option<Timestamp>,
    #[prost(message, optional, tag = "6")]
    updated_at: Option<Timestamp>,
    #[prost(bool, tag = "7")]
    timeout: bool,
    #[prost(uint64, tag = "8")]
    period: u64,
    #[prost(message, optional, tag = "9")]
    accepted_at: Option<Timestamp>,
    #[prost(bool, tag = "10")]
    explicit: bool,
    // The fields of `Bounds`. Records that the first releases stored lack them.
    #[prost(message, optional, tag = "11")]
    newest_start: Option<Timestamp>,
    #[prost(message, optional, tag = "12")]
    ended_through: Option<Timestamp>,
    #[prost(message, optional, tag = "13")]
    fires_until: Option<Timestamp>,
    /// The time zone in which the alert's `startsAt` was posted, in minutes east of UTC.
    #[prost(sint32, tag = "14")]
    start_zone: i32,
    #[prost(sint32, tag = "15")]
    end_zone: i32,
    // The fields of `Origin`. They are sent between nodes, but not stored.
    #[prost(fixed64, tag = "16")]
    config_hash: u64,
    #[prost(fixed64, tag = "17")]
    content_hash: u64,
    #[prost(bool, tag = "18")]
    is_stored: bool,
    #[prost(fixed64, optional, tag = "19")]
    destination_hash: Option<u64>,
}

/// The fields of a replicated alert that describe the node that sent it, such as the hash of its configuration.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Origin {
    /// The hash of the sending node's configuration file (see [`super::ConfigHashes`]).
    pub text_hash: u64,
    pub content_hash: u64,
    /// Whether the sending node has only loaded the alert from its disk, and has had no confirmation that it is still
    /// current.
    pub only_on_disk: bool,
    /// The hash of the sending node's destination files for this alert (see [`super::DestinationHash`]).
    pub destination_hash: Option<u64>,
}

impl AlertMessage {
    /// Converts `alert` to a message, reusing the buffers of `self`.
    fn refilled(mut self, alert: &Alert) -> Self {
        (*alert.generator_url).clone_into(&mut self.generator_url);
        let bounds = alert.bounds.as_deref();

        AlertMessage {
            labels: refill(self.labels, &alert.labels),
            annotations: refill(self.annotations, &alert.annotations),
            generator_url: self.generator_url,
            starts_at: Some(from_time(alert.starts_at)),
            ends_at: alert.ends_at.map(from_time),
            updated_at: Some(from_time(alert.updated_at)),
            timeout: alert.timeout,
            period: alert.firing_number,
            accepted_at: Some(from_time(alert.accepted_at)),
            explicit: alert.explicit,
            newest_start: bounds.and_then(|bounds| bounds.newest_start).map(from_time),
            ended_through: bounds.and_then(|bounds| bounds.ended_through).map(from_time),
            fires_until: bounds.and_then(|bounds| bounds.fires_until).map(from_time),
            start_zone: alert.zones.start.0.into(),
            end_zone: alert.zones.end.0.into(),
            config_hash: 0,
            content_hash: 0,
            is_stored: false,
            destination_hash: None,
        }
    }
}

fn refill(mut texts: Vec<String>, labels: &Labels) -> Vec<String> {
    texts.resize(2 * labels.len(), String::new());
    for ([name, value], label) in texts.as_chunks_mut().0.iter_mut().zip(labels.iter()) {
        label.0.clone_into(name);
        label.1.clone_into(value);
    }
    texts
}

fn append(alert: &Alert, origin: Origin, out: &mut Vec<u8>) {
    thread_local! {
        /// The buffers of the last encoded message. Allocating a string for every name and value would double the cost
        /// of encoding.
        static REUSED: Cell<AlertMessage> = Cell::default();
    }

    let Origin { text_hash: config_hash, content_hash, only_on_disk, destination_hash } = origin;
    let message = AlertMessage {
        config_hash,
        content_hash,
        is_stored: only_on_disk,
        destination_hash,
        ..REUSED.take().refilled(alert)
    };
    let start = out.len();
    message.encode_raw(out);

    if out.len() - start <= REUSED_BYTES_MAX {
        REUSED.set(message);
    }
}

/// Encodes `alert` for the disk.
#[must_use]
pub fn encode_alert(alert: &Alert) -> Vec<u8> {
    encode_shared(alert, Origin::default())
}

/// Encodes `alert` for the peers. `origin` adds the hashes of this node's configuration, and whether the alert was only
/// loaded from disk.
pub(super) fn encode_shared(alert: &Alert, origin: Origin) -> Vec<u8> {
    let mut out = Vec::with_capacity(512);
    append(alert, origin, &mut out);
    out
}

/// Decodes an alert.
///
/// # Errors
/// `bytes` is not a valid record of an alert.
pub fn decode_alert(bytes: &[u8]) -> Result<Alert, SnapshotError> {
    decode_shared(bytes).map(|(alert, _)| alert)
}

/// Decodes an alert from a peer, together with what the record says about that peer.
pub(super) fn decode_shared(bytes: &[u8]) -> Result<(Alert, Origin), SnapshotError> {
    let message = AlertMessage::decode(bytes).map_err(|error| SnapshotError::Decode(error.to_string()))?;
    let labels = pairs(&message.labels);
    if labels.is_empty() {
        return Err(SnapshotError::InvalidState);
    }

    let time = |at: Option<Timestamp>| at.map(|at| to_time(Some(&at)));
    let bounds = Bounds {
        newest_start: time(message.newest_start),
        ended_through: time(message.ended_through),
        fires_until: time(message.fires_until),
    };

    let mut alert = Alert {
        labels,
        annotations: pairs(&message.annotations),
        generator_url: message.generator_url.into(),
        starts_at: to_time(message.starts_at.as_ref()),
        ends_at: message.ends_at.as_ref().map(|at| to_time(Some(at))),
        updated_at: to_time(message.updated_at.as_ref()),
        timeout: message.timeout,
        firing_number: message.period.max(1),
        accepted_at: to_time(message.accepted_at.as_ref()),
        explicit: message.explicit,
        zones: Zones { start: zone(message.start_zone), end: zone(message.end_zone) },
        bounds: Bounds::boxed(bounds),
    };
    alert.normalize_bounds();

    let origin = Origin {
        text_hash: message.config_hash,
        content_hash: message.content_hash,
        only_on_disk: message.is_stored,
        destination_hash: message.destination_hash,
    };
    Ok((alert, origin))
}

fn zone(minutes: i32) -> Zone {
    let zone = i16::try_from(minutes).map(Zone).unwrap_or_default();
    if zone == Zone::LOCAL || minutes.unsigned_abs() < 24 * 60 { zone } else { Zone::default() }
}

fn pairs(texts: &[String]) -> Labels {
    let (pairs, _) = texts.as_chunks::<2>();
    pairs.iter().map(|[name, value]| (name, value)).collect()
}

/// Lets an alert be queued for the disk without being encoded first. It is encoded in the state that it has when the
/// storage writer reaches it.
impl Record for Entry {
    fn encode(&self, out: &mut Vec<u8>) {
        append(&self.lock(), Origin::default(), out);
    }
}

#[cfg(test)]
pub(super) mod tests {
    use chrono::TimeDelta;
    use proptest::prelude::*;

    use super::*;
    use crate::base::clock::Time;

    pub(crate) fn at(seconds: i64) -> Time {
        Time::UNIX_EPOCH + TimeDelta::seconds(seconds)
    }

    pub(crate) fn alert(name: &str, ends_at: i64) -> Alert {
        Alert {
            labels: [("alertname", name)].into_iter().collect(),
            annotations: Labels::default(),
            generator_url: "".into(),
            starts_at: at(0),
            ends_at: Some(at(ends_at)),
            updated_at: at(0),
            timeout: false,
            firing_number: 1,
            accepted_at: at(0),
            explicit: false,
            zones: Default::default(),
            bounds: None,
        }
    }

    prop_compose! {
        fn an_alert()(
            labels in proptest::collection::btree_map("[a-c]{1,2}", "[x-zü]{1,3}", 1..4),
            annotations in proptest::collection::btree_map("[a-c]{1,2}", ".{0,9}", 0..3),
            url in "[a-z]{0,5}",
            times in proptest::array::uniform4(-70_000_000_000i64..250_000_000_000i64),
            open in any::<bool>(), timeout in any::<bool>(), explicit in any::<bool>(), firing_number in 1..u64::MAX,
            bounds in proptest::array::uniform3(proptest::option::of(-70_000_000_000i64..250_000_000_000i64)),
        ) -> Alert {
            let time = |seconds| Time::from_timestamp(seconds, 123_456_789).unwrap();
            let bounds = Bounds::boxed(Bounds {
                newest_start: bounds[0].map(time),
                ended_through: bounds[1].map(time),
                fires_until: bounds[2].map(time),
            });

            let mut alert = Alert {
                labels: labels.into_iter().collect(),
                annotations: annotations.into_iter().collect(),
                generator_url: url.into(),
                starts_at: time(times[0]),
                ends_at: (!open).then(|| time(times[1])),
                updated_at: time(times[2]),
                timeout,
                firing_number,
                accepted_at: time(times[3]),
                explicit,
                zones: Zones { start: Zone((times[0] % 1440) as i16), end: Zone::LOCAL },
                bounds,
            };
            alert.normalize_bounds();
            alert
        }
    }

    #[test]
    fn a_stored_record_is_read_and_written_unchanged() {
        let recorded = concat!(
            "0a09616c6572746e616d650a0161120773756d6d6172791202c3bc1a062f677261706822",
            "002a02082c320408011005380140ac024a02080250015a0208286202082d6a02085a"
        );
        let bounds = Bounds { newest_start: Some(at(40)), ended_through: Some(at(45)), fires_until: Some(at(90)) };
        let alert = Alert {
            annotations: [("summary", "ü")].into_iter().collect(),
            generator_url: "/graph".into(),
            updated_at: at(1) + TimeDelta::nanoseconds(5),
            accepted_at: at(2),
            firing_number: 300,
            timeout: true,
            explicit: true,
            bounds: Bounds::boxed(bounds),
            ..alert("a", 44)
        };

        assert_eq!(hex::encode(encode_alert(&alert)), recorded);
        assert_eq!(decode_alert(&hex::decode(recorded).unwrap()).unwrap(), alert);
    }

    proptest! {
        #[test]
        fn an_alert_survives_a_round_trip(alert in an_alert()) {
            let bytes = encode_alert(&alert);
            prop_assert_eq!(decode_alert(&bytes).unwrap(), alert);
            prop_assert_eq!(AlertMessage::decode(&*bytes).unwrap().encode_to_vec(), bytes);
        }

        #[test]
        fn garbage_is_refused_without_a_panic(bytes in proptest::collection::vec(any::<u8>(), 0..200)) {
            let _ = decode_alert(&bytes);
        }
    }
}
