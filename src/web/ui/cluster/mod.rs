//! The Cluster page: members, reachability, the order in which nodes notify, and this node's readiness.

pub(super) mod reachability;
pub(super) mod ready;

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
    html::{self, Html, Icon, Shown, count, cut},
    layout::{Layout, Tab},
    request::PageRequest,
    response::render,
    snapshot::Group,
    status::failing::plain_error,
    times::{LocalTime, span},
};
use crate::{
    alert::Fingerprint,
    base::clock::delta,
    cluster::{Absent, Program},
    pipeline::{
        dispatch::{Dispatcher, IntegrationStatus},
        notify::peer::claims::ClaimPhase,
    },
    web::api::{Answer, ClusterStatus, MemberStatus, ReachabilityReport},
};

/// From this many nodes on, cards become a table.
const TABLE_FROM: usize = 8;
/// Groups that are offered.
const GROUPS_MAX: usize = 200;
/// Missing nodes that the headline names.
const NAMED_MAX: usize = 5;

struct NodeView {
    name: Html,
    position: String,
    tag: Html,
    is_bad: bool,
    /// The same names for every node; `None` if a value is unknown or does not apply.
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
    let mut verdict = verdict(&cluster, &request.time);
    let differing = differing(&cluster, reports);
    let troubles = [foreign_note(&differing), failing_note(cx)];
    if verdict.class.is_empty() && troubles.iter().any(Option::is_some) {
        (verdict.class, verdict.icon) = (" w", Icon("warn", "f warn"));
    } else if verdict.class.is_empty() && cluster.members.len() > 1 {
        verdict.texts.push(agreement(&cluster, reports));
    }
    verdict.texts.extend(troubles.into_iter().flatten().chain(mixed_note(&cluster)));
    let page = ClusterPage {
        layout: cx.layout(Tab::Cluster, "Cluster"),
        verdict,
        as_table: cluster.members.len() >= TABLE_FROM,
        nodes: cluster.members.iter().map(|member| node(member, &request.time)).collect(),
        matrix: Matrix::of(reports, &cluster, cluster.members.len() >= TABLE_FROM),
        groups: offered.collect(),
        orders: chosen.map(|group| orders(dispatcher, group, request)).unwrap_or_default(),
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
    others.map(|report| &report.node).chain(cluster.foreign.iter().filter(unknown)).map(String::as_str).collect()
}

fn failing_note(cx: &Context<'_>) -> Option<Html> {
    let receivers = count(cx.snapshot.failing.len(), "receiver", "receivers");
    let href = cx.request.to("status").done();
    (!cx.snapshot.failing.is_empty())
        .then(|| Html(format!("<b>Notifications to <a href=\"{href}\">{receivers}</a> fail.</b>")))
}

/// For a cluster without any trouble.
fn agreement(cluster: &ClusterStatus, reports: &[ReachabilityReport]) -> Html {
    let behind = cluster.members.iter().map(|member| member.unacknowledged).max().unwrap_or_default();
    let state = match usize::try_from(behind).unwrap_or(usize::MAX) {
        0 if reports.iter().all(|report| report.config_hash.is_some()) => "All nodes agree".to_owned(),
        0 => "Not every node says which configuration it has".to_owned(),
        behind => format!("At most {} on the way", count(behind, "change is", "changes are")),
    };
    Html(format!("Notifications work. {state}."))
}

fn foreign_note(differing: &BTreeSet<&str>) -> Option<Html> {
    let names: Vec<String> =
        differing.iter().take(NAMED_MAX).map(|name| format!("<bdi>{}</bdi>", Shown(name))).collect();
    (!names.is_empty()).then(|| {
        Html(format!(
            "<b>The configuration differs from that of {}.</b> Until all have the same file, each node notifies only the \
             alerts that are posted to it.",
            names.join(", ")
        ))
    })
}

/// For each integration of the group, the order in which the nodes notify.
fn orders(dispatcher: &Dispatcher, group: &Group, request: &PageRequest) -> Vec<(String, Html)> {
    let integrations = dispatcher.integration_statuses(&group.info);
    integrations
        .iter()
        .map(|integration| (format!("{}[{}]", integration.kind, integration.index), order(integration, &request.time)))
        .collect()
}

fn group_summary(group: &Group) -> String {
    let others = group.info.labels.iter().filter(|(name, _)| *name != "alertname").map(|(_, value)| cut(value, 40));
    let words: Vec<String> = group.name().map(|name| cut(name, 60)).into_iter().chain(others).collect();
    let words = if words.is_empty() { "all alerts".to_owned() } else { cut(&words.join(", "), 140) };
    html::shown_text(&format!("{words} → {}", group.info.receiver.name))
}

fn order(integration: &IntegrationStatus, time: &LocalTime) -> Html {
    let mut out = String::from("<ol class=\"order\">");
    for (position, name) in integration.order.iter().enumerate() {
        let holds = integration.holder.as_ref().filter(|(holder, _)| holder == name).map(|(_, phase)| match phase {
            ClaimPhase::Asking => format!("<span class=\"tag info\">{}asks the others</span>", Icon("wait", "")),
            ClaimPhase::Sending => {
                format!("<span class=\"tag info\">{}holds the claim, sending</span>", Icon("in", ""))
            }
            ClaimPhase::Failing => format!("<span class=\"tag crit\">{}failed, tries again</span>", Icon("fail", "")),
            ClaimPhase::None => String::new(),
        });
        out.push_str(&format!(
            "<li><b>{}</b><span><bdi>{}</bdi> {}</span></li>",
            position + 1,
            Shown(name),
            holds.unwrap_or_default()
        ));
    }
    out.push_str("</ol>");
    let mut parts: Vec<String> = Vec::new();
    match &integration.delivery {
        Some(delivery) => {
            let doing = if delivery.is_running {
                "this node is sending".to_owned()
            } else {
                format!("not delivered since {}", time.clock(delivery.since))
            };
            let error = delivery
                .error
                .as_ref()
                .map(|error| format!(": {}", Shown(&cut(&plain_error(error), 120))))
                .unwrap_or_default();
            let next = delivery
                .next_try
                .map(|next| format!("; this node checks again at {}", time.clock(next)))
                .unwrap_or_default();
            parts.push(format!("{doing}{error}{next}"));
        }
        None => parts.push("nothing is due now".to_owned()),
    }
    if let Some((at, _)) = integration.last_notified {
        parts.push(format!("last notified at {}", time.clock(at)));
    }
    Html(format!("{out}<p class=\"two s\">{}.</p>", parts.join("; ")))
}

fn verdict(cluster: &ClusterStatus, time: &LocalTime) -> Verdict {
    let Some(name) = &cluster.name else {
        return Verdict {
            class: "",
            icon: Icon("up", "good"),
            title: "One node, clustering is off.".into(),
            texts: vec![Html(
                "If this node stops, nobody is notified. For more, start a second one with <code>--cluster.peer</code>."
                    .into(),
            )],
        };
    };
    let total = cluster.members.len() + cluster.absent.len();
    let down: Vec<&MemberStatus> = cluster.members.iter().filter(|member| member.state == "down").collect();
    let names = |members: &[&MemberStatus]| {
        members
            .iter()
            .take(NAMED_MAX)
            .map(|member| format!("<b><bdi>{}</bdi></b>", Shown(&member.name)))
            .collect::<Vec<_>>()
            .join(", ")
    };
    if !cluster.settled {
        return Verdict {
            class: " w",
            icon: Icon("wait", "warn"),
            title: format!("{} is catching up.", html::shown_text(name)),
            texts: vec![Html("Alerts are shown; nothing is sent until state was exchanged with the nodes in reach, or the time for that is over.".into())],
        };
    }
    if total <= 1 {
        return Verdict {
            class: "",
            icon: Icon("up", "good"),
            title: "One node; it knows of no other.".into(),
            texts: vec![Html("If this node stops, nobody is notified.".into())],
        };
    }
    let alive = cluster.members.len() - down.len();
    let mut texts: Vec<Html> = cluster.absent.iter().take(NAMED_MAX).map(|peer| absence(peer, time)).collect();
    if alive == 1 {
        let effect = "It sends all notifications itself. If the others still run, people are notified twice. Silences that \
                      are made here are not known there yet.";
        texts.push(Html(effect.into()));
        return Verdict {
            class: " c",
            icon: Icon("fail", "crit"),
            title: format!(
                "{} is alone: it reaches none of {}.",
                html::shown_text(name),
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
        texts.push(Html(format!("{} {state}, people may be notified twice.", names(&down))));
    }
    texts.push(Html(format!(
        "Nothing is lost: silences and the log are on {}.",
        count(alive, "live node", "live nodes")
    )));
    Verdict {
        class: " w",
        icon: Icon("half", "warn"),
        title: format!("{alive} of {total} nodes are alive, and go on notifying."),
        texts,
    }
}

fn absence(peer: &Absent, time: &LocalTime) -> Html {
    let left = peer.left.as_ref().map(|(name, ago)| {
        format!("<b><bdi>{}</bdi></b> left at {} and ", Shown(name), time.clock(time.now - delta(*ago)))
    });
    Html(format!(
        "{}{} does not answer. Start that node, or remove it from <code>--cluster.peer</code>.",
        left.unwrap_or_default(),
        peer.address
    ))
}

fn mixed_note(cluster: &ClusterStatus) -> Option<Html> {
    let alertmanagers = cluster.members.iter().filter(|member| member.program == Program::Alertmanager).count();
    (alertmanagers > 0).then(|| {
        Html(format!(
            "{} Alertmanager, which shares silences and the notification log but no alerts. A receiver that is slower \
             than <code>--cluster.peer-timeout</code> is notified twice.",
            count(alertmanagers, "node runs", "nodes run")
        ))
    })
}

fn node(member: &MemberStatus, time: &LocalTime) -> NodeView {
    let tag = match member.state {
        "alive" => format!("<span class=\"tag good\">{}alive</span>", Icon("up", "")),
        "suspect" => format!("<span class=\"tag warn\">{}does not answer, maybe down</span>", Icon("half", "")),
        _ => format!("<span class=\"tag crit\">{}unreachable</span>", Icon("down", "")),
    };
    let version = match member.program {
        Program::Alertmanager => "not reported".to_owned(),
        Program::Carillon if member.version.is_empty() => "not known yet".to_owned(),
        Program::Carillon => Shown(&member.version).to_string(),
    };
    let program = if member.program == Program::Carillon { "Carillon" } else { "Alertmanager" };
    let of_others = |fact: Option<String>| fact.filter(|_| !member.is_self).map(Html);
    let exchange = member.last_exchange.map_or_else(
        || "not yet".to_owned(),
        |ago| format!("{} ago, {}", span(delta(ago)), time.clock(time.now - delta(ago))),
    );
    let facts = vec![
        ("address", Some(Html(Shown(&member.address).to_string()))),
        ("program", Some(Html(program.into()))),
        ("version", Some(Html(if member.is_self { format!("{version}, this node") } else { version }))),
        ("clock", of_others(member.clock_offset.map(clock_offset))),
        ("in sync", of_others(Some(sync_state(member)))),
        ("last exchange", of_others(Some(exchange))),
        ("round trip", of_others(member.round_trip.map(round_trip))),
    ];
    let position = match member.position {
        Some(0) => "first in the order".to_owned(),
        Some(n) => format!("number {} in the order", n + 1),
        None => "does not send now".to_owned(),
    };
    NodeView {
        name: Html(format!("<bdi>{}</bdi>", Shown(&member.name))),
        position,
        tag: Html(tag),
        is_bad: member.state == "down",
        facts,
    }
}

fn clock_offset(offset: TimeDelta) -> String {
    let ms = offset.num_milliseconds();
    let far = if ms.abs() >= 1_000 { " class=\"warn\"" } else { "" };
    format!("<span{far}>{}{} ms</span>", if ms < 0 { "−" } else { "+" }, ms.abs())
}

fn sync_state(member: &MemberStatus) -> String {
    let waits = usize::try_from(member.unacknowledged).unwrap_or(usize::MAX);
    match (member.state, waits) {
        ("down", _) => "not known".to_owned(),
        (_, 0) => "yes".to_owned(),
        _ => format!("{} not acknowledged yet", count(waits, "change", "changes")),
    }
}
