//! Finds the alerts that the Acknowledge link in a notification refers to.
//!
//! A link has the notification's `receiver`, the names of its group labels in `by`, and its common labels as `filter`.
//! Older links have only a filter, which is empty for a group without labels.

use std::collections::BTreeSet;

use crate::web::ui::{
    address::Pairs,
    context::Context,
    shared::link_filter,
    snapshot::{AlertState, Group, ShownAlert},
};

pub struct Linked<'s> {
    pub alerts: Vec<&'s ShownAlert>,
    /// Whether the link is too vague to identify one notification's alerts. The alerts found may then include those of
    /// other notifications, and the user has to choose which to acknowledge.
    pub is_uncertain: bool,
}

impl<'s> Linked<'s> {
    /// Finds the alerts of `link`. Returns `None` if its filter cannot be parsed.
    pub fn of(cx: &Context<'s>, link: &Pairs) -> Option<Self> {
        let snapshot = cx.snapshot;
        let matchers = link_filter::matchers(cx, link).ok()?;
        let by = link.last("by").or(matchers.is_empty().then_some(""));

        let has_receiver = |group: &Group| {
            // A template gets the receiver's name escaped as a regular expression.
            link.text("receiver")
                .is_none_or(|name| name.replace('\\', "") == group.info.receiver.name.replace('\\', ""))
        };
        let is_grouped_by = |group: &Group, by: &str| {
            by.split(',').filter(|name| !name.is_empty()).collect::<BTreeSet<_>>()
                == group.info.labels.names().collect()
        };
        let is_named = |group: &&Group| has_receiver(group) && by.is_none_or(|by| is_grouped_by(group, by));
        let groups = |alert: &'s ShownAlert| snapshot.groups_of(alert).into_iter().filter(is_named);

        let matching =
            snapshot.alerts.iter().filter(|alert| matchers.iter().all(|matcher| matcher.matches(alert.labels())));
        let (mut alerts, others): (Vec<_>, Vec<_>) = matching.partition(|alert| groups(alert).next().is_some());
        if alerts.is_empty() {
            // A reload may have moved the alerts to another receiver or group.
            return Some(Linked { alerts: others, is_uncertain: true });
        }

        let is_notified = |alert: &&ShownAlert| alert.is_acknowledged || alert.state() == AlertState::Active;
        if alerts.iter().any(is_notified) {
            alerts.retain(is_notified);
        }

        let own = alerts.iter().filter(|alert| cx.request.user.rights.cover(alert.labels()));
        // Routes may share their receiver and `group_by`, and the link names no route.
        let messages: BTreeSet<Vec<_>> = own.map(|alert| groups(alert).map(|group| group.id).collect()).collect();
        Some(Linked { alerts, is_uncertain: messages.len() > 1 })
    }
}
