//! The JSON response of `GET /carillon/decisions`, which says why notifications were or were not sent. Keys appear in
//! the order of the structs' fields.

use std::sync::Arc;

use serde::Serialize;

use crate::{
    alert::Labels,
    history::decision_log::{Alert, Attempt, Decision, Muted, NodeAnswer, Page},
    state::nflog::AlertHash,
    web::api::serialized::ApiTime,
};

#[derive(Serialize)]
pub(super) struct PageView<'a> {
    decisions: Vec<DecisionView<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    next: Option<String>,
    nodes: Vec<NodeView<'a>>,
}

#[derive(Serialize)]
struct NodeView<'a> {
    name: &'a str,
    state: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    oldest: Option<ApiTime>,
    #[serde(skip_serializing_if = "Option::is_none")]
    newest: Option<ApiTime>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct DecisionView<'a> {
    node: &'a str,
    id: u64,
    at: ApiTime,
    last: ApiTime,
    count: u64,
    result: &'a str,
    why: &'a str,
    receiver: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    integration: Option<IntegrationView<'a>>,
    group: GroupView<'a>,
    #[serde(skip_serializing_if = "Option::is_none")]
    tick: Option<ApiTime>,
    #[serde(skip_serializing_if = "Option::is_none")]
    until: Option<ApiTime>,
    alerts: Vec<AlertView<'a>>,
    totals: TotalsView,
    #[serde(skip_serializing_if = "Option::is_none")]
    silence_ended: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    claim: Option<ClaimView<'a>>,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    order: &'a [Arc<str>],
    #[serde(skip_serializing_if = "Option::is_none")]
    attempt: Option<AttemptView<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    log: Option<LogView>,
}

#[derive(Serialize)]
struct IntegrationView<'a> {
    name: &'a str,
    index: u32,
}

#[derive(Serialize)]
struct GroupView<'a> {
    key: &'a str,
    labels: &'a Labels,
    route: &'a str,
}

#[derive(Serialize)]
struct TotalsView {
    firing: u32,
    resolved: u32,
    muted: u32,
}

#[derive(Serialize)]
struct ClaimView<'a> {
    holder: &'a str,
    phase: &'a str,
}

#[derive(Serialize)]
struct LogView {
    tells: u64,
    at: ApiTime,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct AttemptView<'a> {
    number: u32,
    sent: ApiTime,
    seconds: f64,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    kind: Option<&'a str>,
    /// Whether this node, after a failed attempt to notify, leaves the retry to the next node of the cluster. The JSON
    /// has this key only together with the key `kind`, which gives the category of a failure.
    #[serde(skip_serializing_if = "Option::is_none")]
    handed_over: Option<bool>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct AlertView<'a> {
    fingerprint: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    hash: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    labels: Option<&'a Labels>,
    status: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    starts_at: Option<ApiTime>,
    #[serde(skip_serializing_if = "Option::is_none")]
    ends_at: Option<ApiTime>,
    told: bool,
    #[serde(flatten)]
    muted: Option<MutedView<'a>>,
}

/// What mutes an alert. It is flattened, so the variant's name becomes a key in the alert's JSON object.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
enum MutedView<'a> {
    SilencedBy(&'a [Arc<str>]),
    MutedBy(&'a [Arc<str>]),
    Outside(&'a [Arc<str>]),
    InhibitedBy(SourceView<'a>),
}

#[derive(Serialize)]
struct SourceView<'a> {
    fingerprint: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    labels: Option<&'a Labels>,
    rule: u32,
}

impl<'a> PageView<'a> {
    pub fn of(page: &'a Page) -> Self {
        PageView {
            decisions: page.decisions.iter().map(DecisionView::of).collect(),
            next: page.next.as_ref().map(ToString::to_string),
            nodes: page.nodes.iter().map(NodeView::of).collect(),
        }
    }
}

impl<'a> NodeView<'a> {
    fn of(node: &'a NodeAnswer) -> Self {
        NodeView {
            name: &node.node,
            state: node.state.as_str(),
            oldest: node.oldest.map(ApiTime),
            newest: node.newest.map(ApiTime),
        }
    }
}

impl<'a> DecisionView<'a> {
    fn of(decision: &'a Decision) -> Self {
        let Decision { integration, group, totals, claim, .. } = decision;

        DecisionView {
            node: &decision.node,
            id: decision.id,
            at: ApiTime(decision.at),
            last: ApiTime(decision.last),
            count: decision.count,
            result: decision.outcome.as_str(),
            why: decision.why.as_str(),
            receiver: &decision.receiver,
            integration: integration.as_ref().map(|slot| IntegrationView { name: &slot.kind, index: slot.index }),
            group: GroupView { key: &group.key, labels: &group.labels, route: &group.route },
            tick: decision.tick.map(ApiTime),
            until: decision.until.map(ApiTime),
            alerts: decision.alerts.iter().map(AlertView::of).collect(),
            totals: TotalsView { firing: totals.firing, resolved: totals.resolved, muted: totals.muted },
            silence_ended: decision.silence_ended.as_deref(),
            claim: claim.as_ref().map(|claim| ClaimView { holder: &claim.holder, phase: claim.phase.as_str() }),
            order: &decision.order,
            attempt: decision.attempt.as_ref().map(AttemptView::of),
            log: decision.log.map(|log| LogView { tells: log.notifications, at: ApiTime(log.at) }),
        }
    }
}

impl<'a> AttemptView<'a> {
    fn of(attempt: &'a Attempt) -> Self {
        // In the API only a failure has a kind.
        let kind = if attempt.is_shortened() { None } else { attempt.kind.as_deref() };

        AttemptView {
            number: attempt.number,
            sent: ApiTime(attempt.requested_at),
            seconds: attempt.took.as_micros() as f64 / 1e6,
            error: attempt.error.as_deref(),
            kind,
            handed_over: kind.is_some().then_some(attempt.handed_over),
        }
    }
}

impl<'a> AlertView<'a> {
    fn of(alert: &'a Alert) -> Self {
        AlertView {
            fingerprint: alert.fingerprint.to_string(),
            hash: alert.labels.as_ref().map(|labels| format!("{:016x}", AlertHash::of(labels).0)),
            labels: alert.labels.as_ref(),
            status: alert.status.as_str(),
            starts_at: alert.starts_at.map(ApiTime),
            ends_at: alert.ends_at.map(ApiTime),
            told: alert.notified,
            muted: alert.muted.as_deref().map(MutedView::of),
        }
    }
}

impl<'a> MutedView<'a> {
    fn of(muted: &'a Muted) -> Self {
        match muted {
            Muted::Silences(ids) => MutedView::SilencedBy(ids),
            Muted::MuteIntervals(names) => MutedView::MutedBy(names),
            Muted::OutsideActiveIntervals(names) => MutedView::Outside(names),
            Muted::Inhibited { source, labels, rule } => MutedView::InhibitedBy(SourceView {
                fingerprint: source.to_string(),
                labels: labels.as_ref(),
                rule: *rule,
            }),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::{
        alert::Fingerprint,
        base::clock::Time,
        history::decision_log::Status,
        web::api::{serialized, testing::text},
    };

    async fn json(view: impl Serialize) -> String {
        text(serialized::answer(&view)).await.1.trim_end().to_owned()
    }

    #[tokio::test]
    async fn what_mutes_an_alert_is_its_last_key() {
        let inhibited = Muted::Inhibited { source: Fingerprint(2), labels: None, rule: 3 };
        for (muted, key) in [
            (None, ""),
            (Some(Muted::Silences(vec!["a".into()])), r#","silencedBy":["a"]"#),
            (Some(Muted::MuteIntervals(vec!["a".into()])), r#","mutedBy":["a"]"#),
            (Some(Muted::OutsideActiveIntervals(vec!["a".into()])), r#","outside":["a"]"#),
            (Some(inhibited), r#","inhibitedBy":{"fingerprint":"0000000000000002","rule":3}"#),
        ] {
            let alert = Alert {
                fingerprint: Fingerprint(1),
                labels: None,
                status: Status::Firing,
                starts_at: None,
                ends_at: None,
                notified: false,
                muted: muted.map(Arc::new),
            };

            let expected = format!(r#"{{"fingerprint":"0000000000000001","status":"firing","told":false{key}}}"#);
            assert_eq!(json(AlertView::of(&alert)).await, expected);
        }
    }

    #[tokio::test]
    async fn the_duration_of_an_attempt_is_cut_off_to_microseconds() {
        let attempt = Attempt {
            number: 1,
            requested_at: Time::UNIX_EPOCH,
            took: Duration::from_nanos(1_500_000_999),
            error: None,
            kind: Some("k".into()),
            handed_over: true,
        };

        assert_eq!(
            json(AttemptView::of(&attempt)).await,
            r#"{"number":1,"sent":"1970-01-01T00:00:00.000Z","seconds":1.500000,"kind":"k","handedOver":true}"#
        );
    }
}
