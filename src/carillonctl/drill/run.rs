//! The id and the clock of one drill, and the JSON of the alerts and silences that it posts.

use std::time::Duration;

use chrono::TimeDelta;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::record::{Alert, SILENCED, VALIDITY};
use crate::{
    alert::Labels,
    base::{
        clock::{Clock, Time, delta},
        random::Random,
    },
    go::text::format_api_time,
};

pub const ALERT_NAME: &str = crate::alert::own::DRILL_ALERT;
/// The name of the label that holds the drill's id.
pub const RUN_LABEL: &str = "drill";
pub const NUMBER_LABEL: &str = "number";

/// How far in the past a silence starts, so that a node whose clock is behind does not treat it as pending.
const SILENCE_LEAD: TimeDelta = TimeDelta::minutes(1);

pub struct Run {
    pub id: String,
    /// The highest `number` label that a test alert of this drill can have.
    pub last_number: u32,
    clock: Clock,
    began: Instant,
    pub began_at: Time,
}

impl Run {
    pub fn new(last_number: u32, clock: &Clock, random: &Random) -> Self {
        let id = format!("{:08x}", random.next_u64() >> 32);
        Run { id, last_number, clock: clock.clone(), began: clock.monotonic(), began_at: clock.now() }
    }

    pub fn now(&self) -> Duration {
        self.clock.monotonic() - self.began
    }

    pub fn time(&self, at: Duration) -> Time {
        self.began_at + delta(at)
    }

    pub fn labels(&self, number: u32) -> Labels {
        Labels::from_pairs([("alertname", ALERT_NAME), (RUN_LABEL, &self.id), (NUMBER_LABEL, &number.to_string())])
    }

    /// Returns the JSON of `alert` as Prometheus would post it at `now`.
    pub fn alert(&self, number: u32, alert: &Alert, now: Duration) -> Value {
        let ends = alert.end.map_or(now + VALIDITY, |end| end.at);

        json!({
            "labels": {"alertname": ALERT_NAME, RUN_LABEL: self.id, NUMBER_LABEL: number.to_string()},
            "annotations": {"summary": "A test alert of `carillonctl cluster drill`. Nothing is wrong."},
            "startsAt": format_api_time(self.time(alert.firing.at)),
            "endsAt": format_api_time(self.time(ends)),
            "generatorURL": "http://carillon-drill.invalid/",
        })
    }

    /// Returns the JSON of the silence that the drill tests. It mutes only the test alert whose `number` label is
    /// `SILENCED`.
    pub fn silence(&self, until: Duration) -> Value {
        self.silence_of(&self.labels(SILENCED), until, "It mutes one test alert, and the drill ends it.")
    }

    /// Returns the JSON of a silence that mutes all alerts of this drill.
    pub fn silence_of_all(&self, until: Duration) -> Value {
        let labels = Labels::from_pairs([("alertname", ALERT_NAME), (RUN_LABEL, &self.id)]);
        self.silence_of(&labels, until, "It stops the retries to a drill that has ended. Let it run out.")
    }

    fn silence_of(&self, labels: &Labels, until: Duration, comment: &str) -> Value {
        let matchers: Vec<Value> =
            labels.iter().map(|(name, value)| json!({"name": name, "value": value, "isRegex": false})).collect();

        json!({
            "matchers": matchers,
            "startsAt": format_api_time(self.time(self.now()) - SILENCE_LEAD),
            "endsAt": format_api_time(self.time(until)),
            "createdBy": "carillonctl cluster drill",
            "comment": comment,
        })
    }
}
