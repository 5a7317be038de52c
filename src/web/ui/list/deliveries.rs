//! The receivers of a group or a row, side by side, each with the state of its notifications.

use std::collections::HashSet;

use super::{grouping::Member, list_query::View, writer::RowWriter};
use crate::web::ui::{
    html::{Html, Icon, Shown, count, cut, html, number, push_html},
    node_names::node_name,
    snapshot::{Delivery, DeliveryState, Group, ShownAlert},
    times::LocalTime,
};

/// The number of receivers shown by name. Later ones are only counted, unless they fail.
const NAMED_MAX: usize = 4;

/// Renders one element for each receiver of the active `members`, in the order of the routes.
pub fn of(writer: &RowWriter<'_>, members: &[Member<'_>]) -> Html {
    // Each routing group with the index of one of its members.
    let mut routed: Vec<(&Group, usize)> = Vec::new();
    let mut active = 0;
    for (index, member) in members.iter().enumerate().filter(|(_, member)| member.is_active()) {
        let groups = member.alert.group_indices().filter_map(|at| writer.snapshot.groups.get(at));
        let groups = groups.filter(|group| writer.query.view != View::Routes || group.id == member.group.id);
        routed.extend(groups.map(|group| (group, index)));
        active += 1;
    }

    if routed.iter().any(|(group, _)| group.has_integrations()) {
        routed.retain(|(group, _)| group.has_integrations());
    }

    routed.sort_unstable_by_key(|&(group, _)| (&group.info.receiver.name, group.info.route_index, group.id));
    let mut receivers: Vec<_> = routed.chunk_by(|a, b| a.0.info.receiver.name == b.0.info.receiver.name).collect();
    receivers.sort_by_key(|routed| routed.first().map(|(group, _)| group.info.route_index));

    let mut out = Html::default();
    let mut unnamed: usize = 0;
    for (position, routed) in receivers.into_iter().enumerate() {
        if position >= NAMED_MAX && routed.iter().all(|(group, _)| group.failure.is_none()) {
            unnamed += 1;
            continue;
        }

        let deliveries = routed.chunk_by(|a, b| a.0.id == b.0.id).filter_map(|same| {
            let alerts = same.iter().filter_map(|(_, index)| Some(members.get(*index)?.alert));
            Some(delivery(writer, same.first()?.0, alerts))
        });
        let alerts = routed.iter().map(|(_, index)| index).collect::<HashSet<_>>().len();
        if let Some(delivery) = deliveries.min_by_key(urgency) {
            push(&mut out, writer, &delivery, (alerts < active).then_some(alerts));
        }
    }

    if unnamed > 0 {
        push_html!(out, "<span class=\"delivery\">and {} more</span>", unnamed);
    }
    out
}

/// Returns the delivery state of `group` as it applies to `alerts`, which may have joined the group since its last
/// notification.
fn delivery<'s>(writer: &RowWriter<'_>, group: &Group, alerts: impl Iterator<Item = &'s ShownAlert>) -> Delivery {
    let now = writer.snapshot.now;
    let mut delivery = Delivery::of(writer.dispatcher, group, now, &writer.nodes);
    let mut lacking: Vec<&ShownAlert> = alerts.collect();
    if let DeliveryState::Notified { unsent, .. } = &mut delivery.kind {
        let entries = writer.dispatcher.log_entries(&group.info);
        let all = lacking.len();
        lacking.retain(|alert| entries.iter().all(|log| alert.notified_at(log.entry.as_deref(), now).is_none()));

        *unsent = lacking.len();
        if lacking.len() == all {
            delivery.kind = DeliveryState::NotSent;
        }
    }

    let is_due = matches!(
        delivery.kind,
        DeliveryState::Waiting | DeliveryState::NotSent | DeliveryState::Notified { unsent: 1.., .. }
    );
    if is_due && lacking.iter().all(|alert| alert.unconfirmed_until.is_some()) {
        delivery.kind = DeliveryState::Restored;
    }
    delivery
}

/// Returns a sort key that puts failing deliveries first, then pending ones, then completed ones. If a receiver is
/// reached through several aggregation groups, the delivery with the lowest key is shown.
fn urgency(delivery: &Delivery) -> (u8, i64) {
    match delivery.kind {
        DeliveryState::Failing { since, .. } => (0, since.timestamp()),
        DeliveryState::Sending
        | DeliveryState::Waiting
        | DeliveryState::Restored
        | DeliveryState::NotSent
        | DeliveryState::Notified { unsent: 1.., .. } => (1, delivery.next_flush.timestamp()),
        DeliveryState::Notified { at, .. } => (2, -at.timestamp()),
        DeliveryState::Muted | DeliveryState::NoIntegration => (3, 0),
    }
}

/// Appends one receiver and its state to `out`. `part` is the number of alerts that go to this receiver, or `None` if
/// all do.
fn push(out: &mut Html, writer: &RowWriter<'_>, delivery: &Delivery, part: Option<usize>) {
    let (class, icon, state) = match delivery.kind {
        DeliveryState::Notified { .. } => (" ok", Icon("ok", "good"), "notified"),
        DeliveryState::Failing { .. } => (" fail", Icon("fail", "crit"), "not delivered"),
        DeliveryState::Sending => ("", Icon("wait", "info"), "sending now"),
        DeliveryState::Waiting | DeliveryState::NotSent => ("", Icon("wait", "info"), "due"),
        DeliveryState::Restored => ("", Icon("wait", "info"), "waiting after a restart"),
        DeliveryState::Muted => ("", Icon("muted", "suppressed"), "muted by time"),
        DeliveryState::NoIntegration => ("", Icon("none", "dim"), "notifies nobody: it has no integration"),
    };

    let time = &writer.request.time;
    let text = match writer.query.view {
        View::Flat => html!("<span class=\"state\">{}</span>", state),
        View::Groups | View::Custom if class == " ok" => html!("<span>{}</span>{}", state, when(time, delivery)),
        View::Groups | View::Custom => html!("{}{}", state, when(time, delivery)),
        View::Routes => html!("{}{}{}", state, when(time, delivery), details(writer, delivery)),
    };

    let part = part.map(|alerts| format!(" ({})", number(alerts))).unwrap_or_default();
    let name = Shown(&delivery.receiver);
    push_html!(
        out,
        "<span class=\"delivery{}\"><bdi class=\"rcv\">{}</bdi>{} {} {}</span> ",
        class,
        name,
        part,
        icon,
        text
    );
}

fn when(time: &LocalTime, delivery: &Delivery) -> Html {
    match delivery.kind {
        DeliveryState::Notified { at, unsent: 0, .. } => html!(" {}", time.short(at)),
        DeliveryState::Notified { at, unsent, .. } => html!(" {} ({} more due)", time.short(at), number(unsent)),
        DeliveryState::Failing { since, .. } => html!(" since {}", time.short(since)),
        DeliveryState::Waiting | DeliveryState::NotSent => html!(" {}", time.short(delivery.next_flush)),
        DeliveryState::Sending | DeliveryState::Restored | DeliveryState::Muted | DeliveryState::NoIntegration => {
            Html::default()
        }
    }
}

fn details(writer: &RowWriter<'_>, delivery: &Delivery) -> Html {
    let time = &writer.request.time;
    match &delivery.kind {
        DeliveryState::Notified { by, .. } => {
            let by = by.as_ref().map(|node| html!(" by {}", node_name(&writer.cx.cluster(), node))).unwrap_or_default();
            html!("{} <span class=\"dim\">· next flush {}</span>", by, time.clock(delivery.next_flush))
        }
        DeliveryState::Failing { error, tries, next, .. } => {
            let tries = if *tries == 0 { "waiting".to_owned() } else { count(*tries as usize, "try", "tries") };
            let next = next
                .filter(|next| *next > time.now)
                .map(|next| html!(" <span class=\"dim\">· next try {}</span>", time.clock(next)));
            html!(" ({}): {}{}", tries, Shown(&cut(error, 160)), next)
        }
        _ => Html::default(),
    }
}
