//! The types of the server's responses, with only the fields that commands use. [`Item::raw`] keeps the original JSON,
//! so that `-o json` also prints all other fields.

use std::collections::BTreeMap;

use chrono::{DateTime, FixedOffset};
use serde::{Deserialize, Deserializer, de::DeserializeOwned};
use serde_json::value::RawValue;

use crate::{
    alert::matcher::{MatchOp, Matcher},
    go::text::quote,
    template::gotime::Moment,
};

/// A parsed value together with its original JSON.
pub struct Item<T> {
    pub raw: Box<RawValue>,
    pub value: T,
}

impl<T: DeserializeOwned> Item<T> {
    pub fn read(raw: Box<RawValue>) -> Result<Self, serde_json::Error> {
        let value = serde_json::from_str(raw.get())?;
        Ok(Item { raw, value })
    }
}

/// An RFC 3339 time that keeps the UTC offset with which the server sent it.
#[derive(Clone, Copy, Debug)]
pub struct Timestamp(pub DateTime<FixedOffset>);

impl<'de> Deserialize<'de> for Timestamp {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        DateTime::parse_from_rfc3339(&text).map(Timestamp).map_err(serde::de::Error::custom)
    }
}

impl Timestamp {
    /// Formats the time with a Go layout, such as `2006-01-02 15:04:05 MST`.
    pub fn format(self, layout: &str) -> String {
        Moment::from_offset(self.0).format(layout)
    }
}

#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Alert {
    #[serde(default)]
    pub labels: BTreeMap<String, String>,
    #[serde(default)]
    pub annotations: BTreeMap<String, String>,
    pub starts_at: Timestamp,
    pub ends_at: Timestamp,
    #[serde(default, rename = "generatorURL")]
    pub generator_url: String,
    pub status: AlertStatus,
    #[serde(default)]
    pub fingerprint: String,
    /// The alert's receivers, in the order of their routes.
    #[serde(default)]
    pub receivers: Vec<ReceiverName>,
}

#[derive(Clone, Debug, Deserialize)]
pub struct ReceiverName {
    pub name: String,
}

impl Alert {
    /// Returns the value of the label `name`, or an empty string if the alert lacks that label.
    pub fn label(&self, name: &str) -> &str {
        self.labels.get(name).map_or("", String::as_str)
    }
}

#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct AlertStatus {
    pub state: String,
    pub silenced_by: Option<Vec<String>>,
    pub inhibited_by: Option<Vec<String>>,
}

impl AlertStatus {
    pub fn is_silenced(&self) -> bool {
        self.silenced_by.as_ref().is_some_and(|ids| !ids.is_empty())
    }

    pub fn is_inhibited(&self) -> bool {
        self.inhibited_by.as_ref().is_some_and(|fingerprints| !fingerprints.is_empty())
    }
}

#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Silence {
    pub id: String,
    #[serde(default)]
    pub matchers: Vec<SilenceMatcher>,
    pub starts_at: Timestamp,
    pub ends_at: Timestamp,
    pub updated_at: Timestamp,
    #[serde(default)]
    pub created_by: String,
    /// The user who last changed the silence. Only Carillon sends this field, and only if it knows the user's name. It
    /// comes together with the field `update`, which describes the change.
    pub updated_by: Option<String>,
    pub update: Option<String>,
    #[serde(default)]
    pub comment: String,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SilenceMatcher {
    pub name: String,
    pub value: String,
    #[serde(default)]
    pub is_regex: bool,
    #[serde(default = "yes")]
    pub is_equal: bool,
}

fn yes() -> bool {
    true
}

impl SilenceMatcher {
    /// Formats the matcher as `name="value"` with its operator, even if its regular expression is invalid.
    pub fn text(&self) -> String {
        let op = MatchOp::from_flags(self.is_regex, self.is_equal);
        Matcher::new(op, self.name.as_str(), self.value.as_str())
            .map_or_else(|_| format!("{}{op}{}", self.name, quote(&self.value)), |matcher| matcher.to_string())
    }
}

#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Status {
    pub cluster: Box<RawValue>,
    pub config: StatusConfig,
    #[serde(default)]
    pub uptime: String,
    #[serde(default, rename = "versionInfo")]
    pub version: Version,
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub struct StatusConfig {
    #[serde(default)]
    pub original: String,
    /// The ids of the routes with an explicitly empty `group_by`, which the configuration's text in `original` does not
    /// show. Only Carillon sends this field.
    #[serde(default, rename = "ungroupedRoutes")]
    pub ungrouped_routes: Vec<String>,
    /// The parts of the configuration files that the server ignores. Only Carillon sends this field.
    #[serde(default, rename = "ignoredParts")]
    pub ignored_parts: Vec<String>,
    /// The secret files that the server cannot use. Only Carillon sends this field.
    #[serde(default, rename = "unusableFiles")]
    pub unusable_files: Vec<String>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Version {
    pub branch: String,
    pub build_date: String,
    pub build_user: String,
    pub go_version: String,
    pub revision: String,
    pub version: String,
}

impl Version {
    pub fn is_carillon(&self) -> bool {
        self.revision.starts_with("carillon-")
    }
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct Cluster {
    pub name: String,
    pub status: String,
    pub peers: Vec<Peer>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct Peer {
    pub name: String,
    pub address: String,
}

/// The server's response to `receiver test`, which says how the test notification fared at each integration.
#[derive(Clone, Debug, Deserialize)]
pub struct TestReport {
    pub attempts: Vec<TestAttempt>,
}

#[derive(Clone, Debug, Deserialize)]
pub struct TestAttempt {
    pub integration: String,
    pub index: usize,
    pub attempt: usize,
    pub outcome: String,
    #[serde(default)]
    pub message: String,
    #[serde(default)]
    pub seconds: f64,
}

impl Status {
    /// Parses the fields of `cluster` that Alertmanager and Carillon both send.
    pub fn cluster(&self) -> Result<Cluster, serde_json::Error> {
        serde_json::from_str(self.cluster.get())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_is_shown_in_the_zone_it_came_in() {
        let when: Timestamp = serde_json::from_str("\"2026-11-24T10:00:00.123+02:00\"").unwrap();
        assert_eq!(when.format("2006-01-02 15:04:05 MST"), "2026-11-24 10:00:00 +0200");

        let when: Timestamp = serde_json::from_str("\"2026-11-24T10:00:00.000Z\"").unwrap();
        assert_eq!(when.format("2006-01-02 15:04:05 MST"), "2026-11-24 10:00:00 UTC");
    }

    #[test]
    fn matchers_that_cannot_be_read_are_shown() {
        let matcher = |value: &str, is_regex| {
            SilenceMatcher { name: "a".into(), value: value.into(), is_regex, is_equal: true }.text()
        };
        assert_eq!(matcher("b", false), "a=\"b\"");
        assert_eq!(matcher("(", true), "a=~\"(\"");
    }
}
