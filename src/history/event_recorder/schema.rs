//! Encodes events as Alertmanager's protobuf messages, in either of its two schemas (docs/reference/event-recorder.md).

use std::collections::HashMap;

use sha2::{Digest as _, Sha256};

use super::{
    encoder::{Binary, Encoder, Field, Json},
    model::{Event, Group, Notification, Reason},
};
use crate::{
    alert::{
        Alert, Fingerprint, Labels,
        matcher::{MatchOp, Matcher},
    },
    base::clock::Time,
    config::InhibitRule,
    state::{nflog::AlertHash, silence::Silence},
    template::gotime::zero_time,
};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Schema {
    /// The schema up to Alertmanager 0.34: label sets are lists of pairs, and alerts are referred to by hash.
    V1,
    /// The schema since Alertmanager 0.35: label sets are maps, and alerts are referred to by fingerprint.
    V2,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Encoding {
    Json,
    Protobuf,
}

/// An event, with the time at which it was recorded and the node's position in the cluster at that time.
pub struct Record {
    pub event: Event,
    pub at: Time,
    pub position: u32,
}

impl Record {
    pub fn encode(&self, instance: &str, schema: Schema, encoding: Encoding) -> Vec<u8> {
        let messages = Messages { schema, at: self.at };
        match encoding {
            Encoding::Json => Json::encode(|out| messages.envelope(out, self, instance)),
            Encoding::Protobuf => Binary::encode(|out| messages.envelope(out, self, instance)),
        }
    }
}

/// Encodes the parts of one event, such as its alerts and labels, as protobuf messages in the schema that an output
/// uses.
struct Messages {
    schema: Schema,
    /// The time of the event. An alert that had ended by then is written as resolved.
    at: Time,
}

impl Messages {
    fn envelope(&self, out: &mut impl Encoder, record: &Record, instance: &str) {
        out.time((1, "@timestamp"), record.at);
        out.string((2, "instance"), instance);
        out.message((3, "data"), |out| out.message(event_field(&record.event), |out| self.event(out, &record.event)));
        match self.schema {
            Schema::V1 => out.uint32((4, "clusterPosition"), record.position),
            Schema::V2 => out.uint64((4, "clusterPosition"), record.position.into()),
        }
    }

    fn event(&self, out: &mut impl Encoder, event: &Event) {
        match event {
            Event::Startup { version, build_context } => {
                out.string((1, "version"), version);
                out.string((2, "buildContext"), build_context);
            }
            Event::Shutdown => {}
            Event::AlertCreated(alert) => out.message((1, "alert"), |out| self.alert(out, alert)),
            Event::AlertResolved { alert, group }
            | Event::AlertGrouped { alert, group }
            | Event::AlertReposted { alert, group } => {
                out.message((1, "alert"), |out| self.grouped_alert(out, alert));
                out.message((2, "groupInfo"), |out| self.group(out, group));
            }
            Event::Notification(notification) => self.notification(out, notification),
            Event::SilenceCreated(silence) | Event::SilenceUpdated(silence) => {
                out.message((1, "silence"), |out| self.silence(out, silence));
            }
            Event::SilenceMutedAlert { silence, alert, labels } => {
                out.message((1, "silence"), |out| self.silence(out, silence));
                out.message((2, "mutedAlert"), |out| self.muted_alert(out, *alert, labels));
            }
            Event::InhibitionMutedAlert { rule, alert, labels, source } => {
                out.messages((1, "inhibitRules"), [&**rule], inhibit_rule);
                out.message((2, "mutedAlert"), |out| self.muted_alert(out, *alert, labels));
                out.uint64s((3, "inhibitingFingerprints"), &[source.0]);
            }
        }
    }

    fn alert(&self, out: &mut impl Encoder, alert: &Alert) {
        out.uint64((1, "fingerprint"), alert.fingerprint().0);
        out.string((2, "name"), alert.name());
        self.labels(out, (3, "labels"), &alert.labels);
        self.labels(out, (4, "annotations"), &alert.annotations);
        out.time((5, "startsAt"), alert.starts_at);
        out.time((6, "endsAt"), alert.ends_at.unwrap_or_else(zero_time));
        out.bool((7, "resolved"), alert.resolved_at(self.at));
    }

    fn alert_id(&self, out: &mut impl Encoder, alert: &Alert) {
        match self.schema {
            Schema::V1 => out.uint64((1, "hash"), AlertHash::of(&alert.labels).0),
            Schema::V2 => out.uint64((1, "fingerprint"), alert.fingerprint().0),
        }
    }

    fn grouped_alert(&self, out: &mut impl Encoder, alert: &Alert) {
        self.alert_id(out, alert);
        out.message((2, "details"), |out| self.alert(out, alert));
    }

    fn muted_alert(&self, out: &mut impl Encoder, alert: Fingerprint, labels: &Labels) {
        self.labels(out, (1, "labels"), labels);
        out.uint64((2, "fingerprint"), alert.0);
    }

    fn group(&self, out: &mut impl Encoder, group: &Group) {
        out.string((1, "groupKey"), &group.key);
        self.labels(out, (2, "groupLabels"), &group.labels);
        out.string((3, "groupId"), &hex::encode(Sha256::digest(group.key.as_bytes())));
        out.string((4, "receiverName"), &group.receiver);
    }

    fn notification(&self, out: &mut impl Encoder, notification: &Notification) {
        self.notified_alerts(out, notification);
        out.message((5, "groupInfo"), |out| {
            self.group(out, &notification.group);
            out.messages((5, "matchers"), &notification.matchers, matcher);
            out.string((6, "groupUuid"), &notification.group_uuid);
        });

        out.duration((6, "repeatInterval"), notification.repeat_interval);
        out.variant((7, "reason"), reason(notification.reason));
        out.uint64((8, "flushId"), notification.flush);
        out.message((9, "integration"), |out| {
            let (name, index) = notification.integration;
            out.string((1, "name"), name);
            out.uint64((2, "index"), index as u64);
        });
    }

    fn notified_alerts(&self, out: &mut impl Encoder, notification: &Notification) {
        let Notification { alerts, firing, resolved, muted, .. } = notification;
        let states = [((2, "firingAlerts"), firing), ((3, "resolvedAlerts"), resolved)];

        match self.schema {
            Schema::V1 => {
                out.messages((1, "alerts"), alerts, |out, alert| self.grouped_alert(out, alert));
                for (field, hashes) in states {
                    out.messages(field, hashes, |out, hash| out.uint64((1, "hash"), hash.0));
                }
            }
            // Every fingerprint refers to an element of `alerts`, so muted alerts are listed there too.
            Schema::V2 => {
                let by_hash: HashMap<_, _> = alerts.iter().map(|alert| (AlertHash::of(&alert.labels), alert)).collect();
                // An alert that was muted at the flush may have been sent by a later attempt.
                let unsent = muted.iter().filter(|alert| !by_hash.contains_key(&AlertHash::of(&alert.labels)));
                out.messages((1, "alerts"), alerts.iter().chain(unsent), |out, alert| self.grouped_alert(out, alert));

                for (field, hashes) in states {
                    let alerts = hashes.iter().filter_map(|hash| by_hash.get(hash));
                    out.messages(field, alerts, |out, alert| self.alert_id(out, alert));
                }
            }
        }

        out.messages((4, "mutedAlerts"), muted, |out, alert| self.alert_id(out, alert));
    }

    fn silence(&self, out: &mut impl Encoder, silence: &Silence) {
        out.string((1, "id"), silence.id.as_str());
        out.messages((2, "matchers"), silence.matcher_sets.first().into_iter().flatten(), matcher);
        if self.schema == Schema::V2 {
            out.map((3, "annotations"), silence.annotations.iter().map(|(key, value)| (&**key, &**value)));
        }

        out.time((4, "startsAt"), silence.starts_at);
        out.time((5, "endsAt"), silence.ends_at);
        out.time((6, "updatedAt"), silence.updated_at);
        out.string((7, "createdBy"), &silence.created_by);
        out.string((8, "comment"), &silence.comment);
        out.messages((9, "matcherSets"), silence.matcher_sets.iter(), |out, set| {
            out.messages((1, "matchers"), set.iter(), matcher);
        });
    }

    fn labels(&self, out: &mut impl Encoder, field: Field, labels: &Labels) {
        match self.schema {
            Schema::V1 => out.message(field, |out| {
                out.messages((1, "labels"), labels.iter(), |out, (key, value)| {
                    out.string((1, "key"), key);
                    out.string((2, "value"), value);
                });
            }),
            Schema::V2 => out.map(field, labels.iter()),
        }
    }
}

fn event_field(event: &Event) -> Field {
    match event {
        Event::Startup { .. } => (1, "alertmanagerStartupEvent"),
        Event::Shutdown => (2, "alertmanagerShutdownEvent"),
        Event::AlertCreated(_) => (3, "alertCreated"),
        Event::AlertResolved { .. } => (4, "alertResolved"),
        Event::AlertGrouped { .. } | Event::AlertReposted { .. } => (5, "alertGrouped"),
        Event::Notification(_) => (6, "notification"),
        Event::SilenceCreated(_) => (7, "silenceCreated"),
        Event::SilenceUpdated(_) => (8, "silenceUpdated"),
        Event::SilenceMutedAlert { .. } => (9, "silenceMutedAlert"),
        Event::InhibitionMutedAlert { .. } => (10, "inhibitionMutedAlert"),
    }
}

fn reason(reason: Reason) -> (u32, &'static str) {
    match reason {
        Reason::Unspecified => (0, "NOTIFY_REASON_UNSPECIFIED"),
        Reason::FirstNotification => (1, "NOTIFY_REASON_FIRST_NOTIFICATION"),
        Reason::NewAlerts => (2, "NOTIFY_REASON_NEW_ALERTS_IN_GROUP"),
        Reason::SomeResolved => (3, "NOTIFY_REASON_NEW_RESOLVED_ALERTS"),
        Reason::AllResolved => (4, "NOTIFY_REASON_ALL_ALERTS_RESOLVED"),
        Reason::Repeat => (5, "NOTIFY_REASON_REPEAT_INTERVAL_ELAPSED"),
    }
}

fn matcher(out: &mut impl Encoder, matcher: &Matcher) {
    let kind = match matcher.op() {
        MatchOp::Equal => (1, "TYPE_EQUAL"),
        MatchOp::Regex => (2, "TYPE_REGEXP"),
        MatchOp::NotEqual => (3, "TYPE_NOT_EQUAL"),
        MatchOp::NotRegex => (4, "TYPE_NOT_REGEXP"),
    };

    out.variant((1, "type"), kind);
    out.string((2, "name"), matcher.name());
    out.string((3, "pattern"), matcher.value());
    out.string((4, "rendered"), &matcher.to_string());
}

fn inhibit_rule(out: &mut impl Encoder, rule: &InhibitRule) {
    let mut equal: Vec<&str> = rule.equal.iter().map(String::as_str).collect();
    equal.sort_unstable();

    out.messages((1, "sourceMatchers"), rule.source.iter(), matcher);
    out.messages((2, "targetMatchers"), rule.target.iter(), matcher);
    out.strings((3, "equalLabels"), &equal);
    out.string((4, "name"), &rule.name);
}
