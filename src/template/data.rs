//! The data of a notification: the initial value of `.` in its templates.

use std::sync::Arc;

use chrono::DateTime;
use serde::Deserialize;

use super::{
    TemplateError,
    engine::{
        limits,
        value::{ListKind, Value},
    },
    gotime::{self, Moment},
    json,
};
use crate::{
    alert::{Alert, Labels},
    base::clock::Time,
};

/// The template data of one notification. It is built once, rendered many times, and cheap to clone.
#[derive(Clone, Debug)]
pub struct Data {
    /// The receiver's name. As in Alertmanager, templates see it with regex metacharacters escaped.
    pub receiver: Arc<str>,
    pub status: Arc<str>,
    /// The alerts, as a `Value::List`.
    alerts: Value,
    pub notification_reason: Arc<str>,
    pub group_labels: Labels,
    pub common_labels: Labels,
    pub common_annotations: Labels,
    pub route_labels: Labels,
    pub external_url: Arc<str>,
    /// The phone numbers to mention, which prometheus-webhook-dingtalk's templates read as `.AtMobiles`. `None` for
    /// every integration but DingTalk.
    pub at_mobiles: Option<Arc<[String]>>,
}

/// The alerts, labels and other details of a notification, from which its template [`Data`] is built.
#[derive(Clone, Copy, Debug)]
pub struct DataSource<'a> {
    /// The receiver's name as configured, before regex metacharacters are escaped for templates.
    pub receiver: &'a str,
    /// The notification's status, `firing` or `resolved`.
    pub status: &'a str,
    pub reason: &'a str,
    pub group_labels: &'a Labels,
    pub route_labels: &'a Labels,
    /// The alerts of this notification, which may be fewer than the group has.
    pub alerts: &'a [Alert],
    /// Says for each alert, at its index in `alerts`, whether the previous notification listed it as firing. A missing
    /// entry counts as `false`.
    pub known: &'a [bool],
    pub external_url: &'a Arc<str>,
    /// The time of the notification. Alerts that have ended by then are shown as resolved, and the others as firing.
    pub now: Time,
}

/// One alert as templates see it.
#[derive(Clone, Debug)]
pub struct AlertData {
    pub status: Arc<str>,
    pub labels: Labels,
    pub annotations: Labels,
    pub starts_at: Moment,
    /// The alert's end, or Go's zero time while it is firing.
    pub ends_at: Moment,
    pub generator_url: Arc<str>,
    pub fingerprint: Arc<str>,
    /// Whether the alert is new, still firing or resolved. Templates cannot read it as a field, so that an alert prints
    /// as in Alertmanager.
    pub rank: Rank,
}

/// An alert's priority when a message is too long to list all alerts: new alerts are kept first, and resolved ones
/// last.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rank {
    New,
    StillFiring,
    Resolved,
}

impl Rank {
    pub const ALL: [Self; 3] = [Self::New, Self::StillFiring, Self::Resolved];

    #[must_use]
    pub fn of(is_firing: bool, is_known: bool) -> Self {
        match (is_firing, is_known) {
            (true, false) => Self::New,
            (true, true) => Self::StillFiring,
            (false, _) => Self::Resolved,
        }
    }
}

impl Data {
    #[must_use]
    pub fn new(source: &DataSource<'_>) -> Self {
        let known = source.known.iter().copied().chain(std::iter::repeat(false));
        let alerts =
            source.alerts.iter().zip(known).map(|(alert, is_known)| AlertData::new(alert, is_known, source.now));

        Data {
            receiver: Arc::from(regex_quoted(source.receiver)),
            status: Arc::from(source.status),
            notification_reason: Arc::from(source.reason),
            group_labels: source.group_labels.clone(),
            common_labels: common(source.alerts.iter().map(|alert| &alert.labels)),
            common_annotations: common(source.alerts.iter().map(|alert| &alert.annotations)),
            route_labels: source.route_labels.clone(),
            external_url: Arc::clone(source.external_url),
            alerts: alert_list(alerts),
            at_mobiles: None,
        }
    }

    /// Returns a copy with at most `count` alerts. If there are more, they are first sorted by [`Rank`] (new, still
    /// firing, resolved), and the last ones are dropped.
    #[must_use]
    pub fn with_first(&self, count: usize) -> Self {
        if count >= self.listed().len() {
            return self.clone();
        }
        self.with_listed(self.ranked().take(count))
    }

    /// Returns a copy with the alerts in the order of [`Rank`]: new, still firing, resolved.
    #[must_use]
    pub fn with_new_first(&self) -> Self {
        self.with_listed(self.ranked())
    }

    /// Returns a copy with only the first alert in the current order, without moving new alerts to the front.
    #[must_use]
    pub fn with_first_listed(&self) -> Self {
        self.with_listed(self.listed().iter().take(1))
    }

    /// Returns a copy with the alerts in reverse order.
    #[must_use]
    pub fn reversed(&self) -> Self {
        self.with_listed(self.listed().iter().rev())
    }

    fn listed(&self) -> &[Value] {
        match &self.alerts {
            Value::List(list) => &list.items,
            _ => &[],
        }
    }

    fn ranked(&self) -> impl Iterator<Item = &Value> {
        Rank::ALL.into_iter().flat_map(move |rank| {
            self.listed().iter().filter(move |value| matches!(value, Value::Alert(alert) if alert.rank == rank))
        })
    }

    /// Returns a copy with the given `alerts`. The common labels and annotations are not recomputed.
    fn with_listed<'a>(&self, alerts: impl Iterator<Item = &'a Value>) -> Self {
        Data { alerts: Value::flat_list(ListKind::Alerts, alerts.cloned().collect()), ..self.clone() }
    }

    /// Parses the JSON that `template render` takes as data. Missing fields are empty, and field names are
    /// case-insensitive.
    pub fn from_json(text: &str) -> Result<Self, serde_json::Error> {
        let data: JsonData = serde_json::from_value(with_lowercase_fields(serde_json::from_str(text)?))?;
        let are_new = !matches!(&*data.notification_reason, "repeat interval elapsed" | "some alerts resolved");

        Ok(Data {
            receiver: data.receiver.into(),
            status: data.status.into(),
            notification_reason: data.notification_reason.into(),
            group_labels: data.group_labels.into_labels(),
            common_labels: data.common_labels.into_labels(),
            common_annotations: data.common_annotations.into_labels(),
            route_labels: data.route_labels.into_labels(),
            external_url: data.external_url.into(),
            at_mobiles: None,
            alerts: alert_list(data.alerts.unwrap_or_default().into_iter().map(|alert| alert.into_alert(are_new))),
        })
    }

    /// Returns the data as HTML-safe JSON without a newline, as `toJson .` does in a template. A webhook's message
    /// begins with the same fields.
    pub fn to_json(&self) -> Result<String, TemplateError> {
        json::to_json(&Value::Data(Arc::new(self.clone())), limits::TEXT_BYTES_MAX).map_err(TemplateError::new)
    }

    /// Returns the template data for rendering a route's labels. As in Alertmanager, its notification reason is
    /// `unknown`, and `.RouteLabels` holds `configured`, the labels' names and unrendered templates.
    pub(super) fn before_route_labels(&self, configured: &[(&str, &str)]) -> Self {
        let route_labels = Labels::from_pairs(configured.iter().copied());
        Data { notification_reason: Arc::from("unknown"), route_labels, ..self.clone() }
    }

    /// Returns the fields that templates see, in the order in which they print.
    pub(super) fn fields(&self) -> [(&'static str, Value); 9] {
        [
            ("Receiver", Value::Text(Arc::clone(&self.receiver))),
            ("Status", Value::Text(Arc::clone(&self.status))),
            ("Alerts", self.alerts.clone()),
            ("NotificationReason", Value::Text(Arc::clone(&self.notification_reason))),
            ("GroupLabels", Value::Kv(self.group_labels.clone())),
            ("CommonLabels", Value::Kv(self.common_labels.clone())),
            ("CommonAnnotations", Value::Kv(self.common_annotations.clone())),
            ("RouteLabels", Value::Kv(self.route_labels.clone())),
            ("ExternalURL", Value::Text(Arc::clone(&self.external_url))),
        ]
    }
}

/// The default template data has empty strings, no labels and no alerts.
impl Default for Data {
    fn default() -> Self {
        let none: Arc<str> = Arc::from("");
        Data {
            receiver: Arc::clone(&none),
            status: Arc::clone(&none),
            alerts: alert_list(Vec::new()),
            notification_reason: Arc::clone(&none),
            group_labels: Labels::default(),
            common_labels: Labels::default(),
            common_annotations: Labels::default(),
            route_labels: Labels::default(),
            external_url: none,
            at_mobiles: None,
        }
    }
}

impl AlertData {
    fn new(alert: &Alert, is_known: bool, now: Time) -> Self {
        AlertData {
            status: Arc::from(if alert.resolved_at(now) { "resolved" } else { "firing" }),
            labels: alert.labels.clone(),
            annotations: alert.annotations.clone(),
            starts_at: Moment::posted(alert.starts_at, alert.zones.start),
            ends_at: alert
                .ends_at
                .map_or_else(|| Moment::utc(gotime::zero_time()), |end| Moment::posted(end, alert.zones.end)),
            generator_url: Arc::clone(&alert.generator_url),
            fingerprint: Arc::from(alert.fingerprint().to_string()),
            rank: Rank::of(!alert.resolved_at(now), is_known),
        }
    }

    pub(super) fn fields(&self) -> [(&'static str, Value); 7] {
        [
            ("Status", Value::Text(Arc::clone(&self.status))),
            ("Labels", Value::Kv(self.labels.clone())),
            ("Annotations", Value::Kv(self.annotations.clone())),
            ("StartsAt", Value::Time(self.starts_at.clone())),
            ("EndsAt", Value::Time(self.ends_at.clone())),
            ("GeneratorURL", Value::Text(Arc::clone(&self.generator_url))),
            ("Fingerprint", Value::Text(Arc::clone(&self.fingerprint))),
        ]
    }
}

fn alert_list(alerts: impl IntoIterator<Item = AlertData>) -> Value {
    Value::flat_list(ListKind::Alerts, alerts.into_iter().map(|alert| Value::Alert(Arc::new(alert))).collect())
}

/// Returns the labels that have the same value in all `sets`. As in Alertmanager, an empty value in the first set
/// equals a missing one in the others.
fn common<'a>(mut sets: impl Iterator<Item = &'a Labels>) -> Labels {
    let Some(first) = sets.next() else {
        return Labels::default();
    };

    let mut shared: Vec<(&str, &str)> = first.iter().collect();
    for set in sets {
        if shared.is_empty() {
            break;
        }
        shared.retain(|(name, value)| set.get(name).unwrap_or_default() == *value);
    }
    Labels::from_sorted(&shared)
}

/// Implements Go's `regexp.QuoteMeta`.
fn regex_quoted(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for c in text.chars() {
        if matches!(c, '\\' | '.' | '+' | '*' | '?' | '(' | ')' | '|' | '[' | ']' | '{' | '}' | '^' | '$') {
            out.push('\\');
        }
        out.push(c);
    }
    out
}

/// Lowercases the field names in `value` and removes null fields, because Go matches struct fields case-insensitively
/// and treats `null` as absent. Label names are left unchanged.
fn with_lowercase_fields(value: serde_json::Value) -> serde_json::Value {
    match value {
        serde_json::Value::Array(items) => items.into_iter().map(with_lowercase_fields).collect(),
        serde_json::Value::Object(fields) => {
            let set = fields.into_iter().filter(|(_, value)| !value.is_null());
            set.map(|(name, value)| {
                (name.to_lowercase(), if value.is_array() { with_lowercase_fields(value) } else { value })
            })
            .collect()
        }
        other => other,
    }
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct JsonData {
    receiver: String,
    status: String,
    alerts: Option<Vec<JsonAlert>>,
    notification_reason: String,
    #[serde(rename = "grouplabels")]
    group_labels: JsonLabels,
    #[serde(rename = "commonlabels")]
    common_labels: JsonLabels,
    #[serde(rename = "commonannotations")]
    common_annotations: JsonLabels,
    #[serde(rename = "routelabels")]
    route_labels: JsonLabels,
    #[serde(rename = "externalurl")]
    external_url: String,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct JsonAlert {
    status: String,
    labels: JsonLabels,
    annotations: JsonLabels,
    #[serde(rename = "startsat")]
    starts_at: Option<DateTime<chrono::FixedOffset>>,
    #[serde(rename = "endsat")]
    ends_at: Option<DateTime<chrono::FixedOffset>>,
    #[serde(rename = "generatorurl")]
    generator_url: String,
    fingerprint: String,
    /// Whether templates see the alert in `.Alerts.New`. A webhook's JSON lacks this field, so only hand-written test
    /// data sets it.
    new: Option<bool>,
}

#[derive(Default, Deserialize)]
struct JsonLabels(Option<std::collections::BTreeMap<String, String>>);

impl JsonLabels {
    fn into_labels(self) -> Labels {
        Labels::from_pairs(self.0.unwrap_or_default())
    }
}

impl JsonAlert {
    fn into_alert(self, is_new_by_default: bool) -> AlertData {
        let moment = |at: Option<DateTime<_>>| at.map_or_else(|| Moment::utc(gotime::zero_time()), Moment::from_offset);
        AlertData {
            rank: Rank::of(self.status == "firing", !self.new.unwrap_or(is_new_by_default)),
            status: self.status.into(),
            labels: self.labels.into_labels(),
            annotations: self.annotations.into_labels(),
            starts_at: moment(self.starts_at),
            ends_at: moment(self.ends_at),
            generator_url: self.generator_url.into(),
            fingerprint: self.fingerprint.into(),
        }
    }
}
