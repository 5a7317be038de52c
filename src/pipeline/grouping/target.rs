//! Identifies where a notification goes: a group and one of its integrations.

use std::sync::Arc;

use super::group::Group;
use crate::{
    pipeline::routing::plan::{IntegrationInfo, RouteInfo},
    state::nflog::LogKey,
};

/// One integration of one group, under the configuration that was in force when the attempt started.
pub(crate) struct Target {
    pub group: Arc<Group>,
    pub route: Arc<RouteInfo>,
    pub integration: Arc<IntegrationInfo>,
    pub key: LogKey,
}

impl Target {
    /// Finds the integration of `group` that `key` names, under the current configuration. Returns `None` if the group
    /// or the integration was removed.
    pub fn find(group: Arc<Group>, key: &LogKey) -> Option<Self> {
        let route = {
            let state = group.lock();
            if state.removed {
                return None;
            }
            state.route.clone()
        };

        let has_key = |integration: &&Arc<IntegrationInfo>| {
            let integration_key = &integration.integration_key;
            *integration_key.receiver == *key.receiver
                && *integration_key.kind == *key.integration
                && u32::try_from(integration_key.index) == Ok(key.index)
        };
        let integration = route.integrations.iter().find(has_key)?.clone();
        Some(Target { group, route, integration, key: key.clone() })
    }
}
