//! What becomes of the alerts of a group. `pipeline::report` listens, and nothing that it does affects a message.

use std::sync::Arc;

use super::group::{Group, GroupState};
use crate::{
    alert::Entry,
    pipeline::routing::plan::{IntegrationInfo, RouteInfo},
    state::nflog::AlertHash,
};

pub(crate) trait Observer: Send + Sync {
    /// An alert has joined a group.
    fn alert_grouped(&self, group: &Group, route: &RouteInfo, entry: &Entry);

    fn alert_reposted(&self, group: &Group, route: &RouteInfo, entry: &Entry);

    /// A resolved alert has left its group.
    fn alert_resolved(&self, group: &Group, route: &RouteInfo, entry: &Entry);

    /// A resolved alert is dropped although it was never notified.
    fn end_given_up(&self);

    /// The retries for these firings, which are sorted, have failed. Those that are over will not be tried again.
    fn never_delivered(
        &self,
        group: &Group,
        state: &mut GroupState,
        integration: &Arc<IntegrationInfo>,
        failed: &[AlertHash],
    );
}
