//! The callbacks through which `pipeline::report` learns what happens to the alerts of a group. They never affect a
//! notification.

use std::sync::Arc;

use super::{
    group::{Group, GroupState},
    members::Member,
};
use crate::{
    alert::Entry,
    pipeline::routing::plan::{Epoch, IntegrationInfo, RouteInfo},
    state::nflog::AlertHash,
};

pub(crate) trait Observer: Send + Sync {
    /// Called when an alert has joined a group.
    fn alert_grouped(&self, group: &Group, route: &RouteInfo, entry: &Entry);

    /// Called when a sender has posted an alert that the group has already.
    fn alert_reposted(&self, group: &Group, route: &RouteInfo, entry: &Entry);

    /// Called when a resolved alert has left its group.
    fn alert_resolved(&self, group: &Group, route: &RouteInfo, entry: &Entry);

    /// Called before the members that `leaves` selects may leave `group`. `reloaded` is the new configuration, if that
    /// is the cause.
    fn alerts_leave(
        &self,
        group: &Group,
        state: &mut GroupState,
        leaves: &dyn Fn(&Member) -> bool,
        reloaded: Option<&Epoch>,
    );

    /// Called when a resolved alert is dropped from its group because its resolution could not be notified in time.
    fn end_given_up(&self);

    /// Called with the firing alerts that `integration` has given up retrying. That list, `failed`, is sorted and may
    /// be empty. Any of them that has ended meanwhile will never be notified.
    fn never_delivered(
        &self,
        group: &Group,
        state: &mut GroupState,
        integration: &Arc<IntegrationInfo>,
        failed: &[AlertHash],
    );
}
