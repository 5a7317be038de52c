//! Alerts that fire when all is well. The wall screen names them, and does not count them as firing.

use std::collections::BTreeSet;

use crate::{
    alert::has_heartbeat_name,
    pipeline::on_call::Expectations,
    web::ui::{
        context::Context,
        list::{grouping::Member, list_query::ListQuery},
    },
};

/// kube-prometheus fires it only to inhibit other alerts.
const INFO_INHIBITOR: &str = "InfoInhibitor";

/// On the wall screen, takes the active heartbeats out of `members`, and returns their names.
///
/// The receiver's name does not count: a real alert that is routed there by mistake must not vanish.
pub fn take<'s>(cx: &Context<'_>, query: &ListQuery, members: &mut Vec<Member<'s>>) -> BTreeSet<&'s str> {
    if !query.is_wall {
        return BTreeSet::new();
    }

    let expected = Expectations::of(&cx.config.route);
    let is_heartbeat = |member: &Member<'_>| {
        let name = member.alert.name();
        let is_meant_to_fire =
            has_heartbeat_name(name) || name == INFO_INHIBITOR || expected.names().any(|other| other == name);
        is_meant_to_fire && member.is_active()
    };

    let names = members.iter().copied().filter(is_heartbeat).map(|member| member.alert.name()).collect();
    members.retain(|member| !is_heartbeat(member));
    names
}
