//! The Cluster page: members, reachability, the order in which nodes notify, and this node's readiness.

mod reachability;
mod ready;
mod sharing;

use std::collections::BTreeSet;

use askama::Template;
use chrono::TimeDelta;
use http::StatusCode;

use self::{
    reachability::{Matrix, round_trip},
    ready::readiness,
};
use super::{
    context::Context,
    html::{self, Html, Icon, Shown, bdi, count, cut, html, join, tag},
    layout::{Layout, Tab},
    node_names::{node_name, node_text},
    response::render,
    shared::receivers::integration_name,
    snapshot::{Group, failing::plain_error},
    times::{LocalTime, span},
};
use crate::{
    alert::Fingerprint,
    base::clock::{Time, delta},
    cluster::{MemberlessAddress, Program},
    pipeline::{
        dispatch::{Dispatcher, IntegrationStatus},
        notify::peer::claims::ClaimPhase,
    },
    web::{
        access,
        api::{Answer, ClusterStatus, MemberStatus, ReachabilityReport},
    },
};

/// A cluster with at least this many nodes is shown as a table, and a smaller one as a card for each node.
const TABLE_FROM: usize = 8;
/// The maximum number of alert groups in the drop-down list of the section "Who notifies next".
const GROUPS_MAX: usize = 200;
/// The maximum number of nodes that one sentence of the headline names.
const NAMED_MAX: usize = 5;

struct NodeView {
    name: Html,
    position: String,
    tag: Html,
    is_bad: bool,
    /// The node's details as name and value. Every node has the same names, and a value is `None` if it is unknown or
    /// does not apply.
    facts: Vec<(&'static str, Option<Html>)>,
}

#[derive(Template)]
#[template(path = "cluster.html")]
struct ClusterPage {
    layout: Layout,
    verdict: Verdict,
    nodes: Vec<NodeView>,
    as_table: bool,
    matrix: Matrix,
    groups: Vec<(String, String, bool)>,
    orders: Vec<(String, Html)>,
    ready: Vec<(&'static str, Html)>,
    is_alone: bool,
}

#[derive(Template)]
#[template(path = "order.html")]
struct Order {
    /// The cluster's nodes in the order in which they would notify, each as name and badge. The badge marks a node that
    /// has told its peers that it is sending this notification, or is about to.
    nodes: Vec<(Html, Html)>,
    state: Html,
}

struct Verdict {
    class: &'static str,
    icon: Icon,
    title: String,
    texts: Vec<Html>,
}

pub fn page(cx: &Context<'_>, dispatcher: &Dispatcher, reports: &[ReachabilityReport]) -> Answer {
    let Context { request, snapshot, .. } = *cx;

    let cluster = cx.cluster();
    let chosen = request.query.text("group").and_then(|id| u64::from_str_radix(id, 16).ok()).map(Fingerprint);
    let mut groups: Vec<&Group> = snapshot.groups.iter().collect();
    groups.sort_by(|a, b| {
        (a.name(), &a.info.labels, &a.info.receiver.name).cmp(&(b.name(), &b.info.labels, &b.info.receiver.name))
    });

    let chosen = chosen.and_then(|id| snapshot.group(id)).or_else(|| groups.first().copied());
    let offered = groups.iter().take(GROUPS_MAX).map(|group| {
        let is_chosen = chosen.is_some_and(|chosen| chosen.id == group.id);
        (group.id.to_string(), group_summary(group), is_chosen)
    });

    let mut verdict = verdict(cx, &cluster);
    let differing = differing(&cluster, reports);
    let matrix = Matrix::of(reports, &cluster, cluster.members.len() >= TABLE_FROM);
    let troubles = [
        cx.failed_reload_note(),
        config_mismatch_note(&cluster, &differing),
        sharing::unlisted_note(&cluster, reports),
        unauthorized_note(cx),
        failing_note(cx),
        discovery_note(&cluster),
        (matrix.has_faults && verdict.class.is_empty()).then(|| html!("<b>Not all connections between them work.</b>")),
        cx.store_is_degraded().then(|| html!("<b>This node’s disk refuses writes.</b>")),
    ];
    if verdict.class.is_empty() && troubles.iter().any(Option::is_some) {
        verdict.class = " w";
        verdict.icon = Icon("warn", "f warn");
    } else if verdict.class.is_empty() && cluster.members.len() > 1 {
        verdict.texts.push(agreement(&cluster, reports));
    }
    let remarks = [
        sharing::destinations_note(&cluster, reports),
        sharing::uncompared_note(&cluster, reports),
        mixed_note(&cluster),
    ];
    verdict.texts.extend(troubles.into_iter().chain(remarks).flatten());

    let view_of =
        |member: &MemberStatus| node(member, sharing::is_limited(&cluster, reports, &member.name), &request.time);

    let page = ClusterPage {
        layout: cx.layout(Tab::Cluster, "Cluster"),
        verdict,
        as_table: cluster.members.len() >= TABLE_FROM,
        nodes: cluster.members.iter().map(view_of).collect(),
        matrix,
        groups: offered.collect(),
        orders: chosen.map(|group| orders(cx, dispatcher, group)).unwrap_or_default(),
        ready: readiness(&cluster, &request.time, cx.started_at, cx.store_is_degraded()),
        is_alone: cluster.members.len() <= 1,
    };
    render(StatusCode::OK, &page)
}

/// The peers whose configuration is not this node's.
fn differing<'c>(cluster: &'c ClusterStatus, reports: &'c [ReachabilityReport]) -> BTreeSet<&'c str> {
    let own = reports.iter().find(|report| Some(&report.node) == cluster.name.as_ref()).and_then(|own| own.config_hash);
    let others = reports.iter().filter(|report| report.config_hash.is_some_and(|hash| Some(hash) != own));
    let unknown = |name: &&String| !reports.iter().any(|report| report.node == **name && report.config_hash.is_some());
    others
        .map(|report| &report.node)
        .chain(cluster.mismatched_peers.iter().filter(unknown))
        .map(String::as_str)
        .collect()
}

fn unauthorized_note(cx: &Context<'_>) -> Option<Html> {
    let time = &cx.request.time;
    let last = cx.last_unauthorized_post();
    if !access::turns_alerts_away(last, time.now.timestamp()) {
        return None;
    }

    Some(html!(
        "<b>Posts of alerts to this node get 401</b>, the last at {}. Give their sender a login, which in Prometheus \
         is <code>basic_auth</code>. The log names the sender.",
        time.clock(Time::from_timestamp(last, 0)?)
    ))
}

fn failing_note(cx: &Context<'_>) -> Option<Html> {
    let receivers = count(cx.snapshot.failing.len(), "receiver", "receivers");
    let href = cx.request.to("status").build();
    (!cx.snapshot.failing.is_empty())
        .then(|| html!("<b>Notifications to <a href=\"{}\">{}</a> fail.</b>", href, receivers))
}

/// Returns a warning if a configured peer host name resolves to no address. The cluster may then have nodes that this
/// node has not discovered.
fn discovery_note(cluster: &ClusterStatus) -> Option<Html> {
    let name = cluster.setup.names.iter().find(|name| name.addresses == 0)?;
    Some(html!("<b>The peer {} has no address</b>, so nodes may be missing here.", bdi(&name.host)))
}

/// Returns the summary for a healthy cluster: whether all nodes have confirmed the same configuration, and that no
/// delivery is failing on this node.
fn agreement(cluster: &ClusterStatus, reports: &[ReachabilityReport]) -> Html {
    let has_reported =
        |member: &MemberStatus| reports.iter().any(|report| report.node == member.name && report.config_hash.is_some());
    let configuration = if cluster.members.iter().all(has_reported) {
        "All run the same configuration"
    } else {
        "Not every node says which configuration it has"
    };

    html!("{}. No delivery is failing on this node.", configuration)
}

fn config_mismatch_note(cluster: &ClusterStatus, differing: &BTreeSet<&str>) -> Option<Html> {
    let names: Vec<Html> = differing.iter().take(NAMED_MAX).map(|name| node_name(cluster, name)).collect();
    (!names.is_empty()).then(|| {
        html!(
            "<b>The configuration differs from that of {}.</b> Until all have the same file, each node \
             notifies only the alerts that are posted to it.",
            join(names, ", ")
        )
    })
}

/// For each integration of the group, the order in which the nodes notify.
fn orders(cx: &Context<'_>, dispatcher: &Dispatcher, group: &Group) -> Vec<(String, Html)> {
    let integrations = dispatcher.integration_statuses(&group.info);
    integrations
        .iter()
        .map(|integration| (format!("{}[{}]", integration.kind, integration.index), order(cx, integration)))
        .map(|(name, order)| (integration_name(cx.config, &group.info.receiver.name, &name), order))
        .collect()
}

fn group_summary(group: &Group) -> String {
    let others = group.info.labels.iter().filter(|(name, _)| *name != "alertname").map(|(_, value)| cut(value, 40));
    let words: Vec<String> = group.name().map(|name| cut(name, 60)).into_iter().chain(others).collect();
    let words = if words.is_empty() { "all alerts".to_owned() } else { cut(&words.join(", "), 140) };
    html::shown_text(&format!("{words} → {}", group.info.receiver.name))
}

fn order(cx: &Context<'_>, integration: &IntegrationStatus) -> Html {
    let cluster = cx.cluster();
    let nodes = integration.order.iter().map(|name| {
        let claim = integration.holder.as_ref().filter(|(holder, _)| holder == name);
        let doing = match claim.map(|(_, phase)| phase) {
            Some(ClaimPhase::Asking) => tag("info", "wait", "asks the others"),
            Some(ClaimPhase::Sending) => tag("info", "in", "holds the claim, sending"),
            Some(ClaimPhase::Failing) => tag("crit", "fail", "failed, tries again"),
            Some(ClaimPhase::None) | None => Html::default(),
        };
        (node_name(&cluster, name), doing)
    });

    Html::render(&Order { nodes: nodes.collect(), state: delivery_state(cx, integration) })
}

fn delivery_state(cx: &Context<'_>, integration: &IntegrationStatus) -> Html {
    let time = &cx.request.time;
    let mut parts: Vec<Html> = Vec::new();
    match &integration.delivery {
        Some(delivery) => {
            let doing = if delivery.is_running {
                html!("this node is sending")
            } else {
                html!("not delivered since {}", time.clock(delivery.since))
            };
            let error = delivery
                .error
                .as_ref()
                .map(|error| html!(": {}", Shown(&cut(&plain_error(error), 120))))
                .unwrap_or_default();
            let next = delivery
                .next_try
                .map(|next| html!("; this node checks again at {}", time.clock(next)))
                .unwrap_or_default();
            parts.push(html!("{}{}{}", doing, error, next));
        }
        None => parts.push(html!("this node has nothing to send now")),
    }

    if let Some((at, _)) = integration.last_notified {
        parts.push(html!("last entry in the notification log at {}", time.clock(at)));
    }
    join(parts, "; ")
}

fn verdict(cx: &Context<'_>, cluster: &ClusterStatus) -> Verdict {
    if cx.shadow().is_some() {
        let title = "A shadow joins no cluster, and notifies nobody.".into();
        return Verdict { class: " q", icon: Icon("none", "dim"), title, texts: Vec::new() };
    }

    let time = &cx.request.time;
    let Some(name) = &cluster.name else {
        return Verdict {
            class: "",
            icon: Icon("up", "good"),
            title: "One node, clustering is off.".into(),
            texts: vec![html!(
                "If this node stops, nobody is notified. For more, start a second one with <code>--cluster.peer</code>."
            )],
        };
    };

    let total = cluster.members.len() + cluster.memberless.len();
    let down: Vec<&MemberStatus> = cluster.members.iter().filter(|member| member.state != "alive").collect();
    if !cluster.settled {
        return Verdict {
            class: " w",
            icon: Icon("wait", "warn"),
            title: format!("{} is catching up.", html::shown_text(&node_text(cluster, name))),
            texts: vec![html!(
                "Alerts are shown; nothing is sent until state was exchanged with the nodes in reach, or the \
                 time for that is over."
            )],
        };
    }
    if total <= 1 {
        return Verdict {
            class: "",
            icon: Icon("up", "good"),
            title: "One node; it knows of no other.".into(),
            texts: vec![html!("If this node stops, nobody is notified.")],
        };
    }

    let alive = cluster.members.len() - down.len();
    let mut texts: Vec<Html> =
        cluster.memberless.iter().take(NAMED_MAX).map(|peer| memberless_text(peer, time)).collect();
    if alive == 1 && down.iter().all(|member| member.state == "down") {
        texts.push(html!(
            "It sends all notifications itself. If the others still run, people are notified twice. Silences that \
             are made here are not known there yet."
        ));
        return Verdict {
            class: " c",
            icon: Icon("fail", "crit"),
            title: format!(
                "{} is alone: it reaches none of {}.",
                html::shown_text(&node_text(cluster, name)),
                count(total - 1, "other node", "other nodes")
            ),
            texts,
        };
    }

    if alive == total {
        return Verdict {
            class: "",
            icon: Icon("up", "good"),
            title: format!("{total} of {total} nodes are alive."),
            texts,
        };
    }

    if !down.is_empty() {
        let state =
            if down.len() == 1 { "does not answer. If it still runs" } else { "do not answer. If they still run" };
        let names = down.iter().take(NAMED_MAX).map(|member| html!("<b>{}</b>", node_name(cluster, &member.name)));
        texts.push(html!("{} {}, people may be notified twice.", join(names, ", "), state));
    }

    Verdict { class: " w", icon: Icon("half", "warn"), title: format!("{alive} of {total} nodes are alive."), texts }
}

fn memberless_text(peer: &MemberlessAddress, time: &LocalTime) -> Html {
    let left = peer.left.as_ref().map(|(name, ago)| {
        html!("<b><bdi>{}</bdi></b> left at {} and ", Shown(name), time.clock(time.now - delta(*ago)))
    });
    html!(
        "{}{} does not answer. Start that node, or remove it from <code>--cluster.peer</code>.",
        left,
        peer.address.to_string()
    )
}

fn mixed_note(cluster: &ClusterStatus) -> Option<Html> {
    let alertmanagers = cluster.members.iter().filter(|member| member.program == Program::Alertmanager).count();
    (alertmanagers > 0).then(|| {
        html!(
            "{} Alertmanager, which shares silences and the notification log but no alerts. A receiver that \
             is slower than <code>--cluster.peer-timeout</code> is notified twice.",
            count(alertmanagers, "node runs", "nodes run")
        )
    })
}

fn node(member: &MemberStatus, withholds_alerts: bool, time: &LocalTime) -> NodeView {
    let tag = match member.state {
        "alive" => tag("good", "up", "alive"),
        "suspect" => tag("warn", "half", "does not answer, maybe down"),
        _ => tag("crit", "down", "unreachable"),
    };

    let version = match member.program {
        Program::Alertmanager => html!("not reported"),
        Program::Carillon if member.version.is_empty() => html!("not known yet"),
        Program::Carillon => Html::of(Shown(&member.version)),
    };
    let program = if member.program == Program::Carillon { "Carillon" } else { "Alertmanager" };
    let of_others = |fact: Option<Html>| if member.is_self { None } else { fact };
    let exchange = member.last_exchange.map_or_else(
        || html!("not yet"),
        |ago| html!("{} ago, {}", span(delta(ago)), time.clock(time.now - delta(ago))),
    );

    let facts = vec![
        ("address", Some(Html::of(Shown(&member.address)))),
        ("program", Some(Html::of(program))),
        ("version", Some(if member.is_self { html!("{}, this node", version) } else { version })),
        ("clock", of_others(member.clock_offset.map(clock_offset))),
        ("in sync", of_others(Some(Html::of(sync_state(member, withholds_alerts))))),
        ("last exchange", of_others(Some(exchange))),
        ("round trip", of_others(member.round_trip.map(round_trip).map(Html::of))),
    ];

    let position = match member.position {
        Some(0) => "first in the order".to_owned(),
        Some(n) => format!("number {} in the order", n + 1),
        None => "does not send now".to_owned(),
    };
    NodeView { name: bdi(&member.name), position, tag, is_bad: member.state == "down", facts }
}

fn clock_offset(offset: TimeDelta) -> Html {
    let ms = offset.num_milliseconds();
    let text = format!("{}{} ms", if ms < 0 { "−" } else { "+" }, ms.abs());
    if ms.abs() >= 1_000 { html!("<span class=\"warn\">{}</span>", text) } else { html!("<span>{}</span>", text) }
}

fn sync_state(member: &MemberStatus, withholds_alerts: bool) -> String {
    let waits = usize::try_from(member.unacknowledged).unwrap_or(usize::MAX);
    let confirms = member.program == Program::Carillon && member.last_exchange.is_some();

    match (member.state, waits) {
        ("alive", 0) if confirms && withholds_alerts => "not all alerts are shared".to_owned(),
        ("alive", 0) if confirms => "yes".to_owned(),
        ("down", _) | (_, 0) => "not known".to_owned(),
        _ => format!("{} not acknowledged yet", count(waits, "change", "changes")),
    }
}
