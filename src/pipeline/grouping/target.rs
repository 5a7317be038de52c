//! Identifies where a notification goes: a group and one of its integrations. Estimates the size of its message.

use std::sync::Arc;

use super::group::{Group, GroupState};
use crate::{
    alert::own::UNDELIVERED_ALERT,
    base::memory_plan::MemoryPlan,
    pipeline::routing::plan::{IntegrationInfo, RouteInfo},
    state::nflog::LogKey,
};

/// The default mail is about this many times as large as its alerts. Other messages are no larger than their alerts.
const MAIL_BYTES_PER_ALERT_BYTE: usize = 3;
/// A request keeps lists of its alerts, whose texts are shared with the store.
const LIST_BYTES_PER_ALERT: usize = 400;
/// The most that a service accepts, and that a connection buffers of a body that is written in pieces.
const BODY_BYTES_MAX: usize = 1 << 20;

/// One integration of one group, under the configuration that was in force when the attempt started.
pub(crate) struct Target {
    pub group: Arc<Group>,
    pub route: Arc<RouteInfo>,
    pub integration: Arc<IntegrationInfo>,
    pub key: LogKey,
    pub size: Size,
}

/// What is known of the size of a message that is not built yet.
#[derive(Clone, Copy)]
pub(crate) struct Size {
    pub alerts: usize,
    pub alert_bytes: usize,
    /// Whether the group has only alarms for a fallback.
    pub is_alarm: bool,
}

impl Size {
    pub fn of(state: &GroupState) -> Self {
        let entries = || state.members.iter().map(|member| &member.entry);
        let alerts = entries().count();
        let is_alarm = alerts > 0 && entries().all(|entry| entry.name() == UNDELIVERED_ALERT);
        Size { alerts, alert_bytes: entries().map(|entry| entry.weight()).sum(), is_alarm }
    }
}

impl Target {
    /// Finds the integration of `group` that `key` names, under the current configuration. Returns `None` if the group
    /// or the integration was removed.
    pub fn find(group: Arc<Group>, key: &LogKey) -> Option<Self> {
        let (route, size) = {
            let state = group.lock();
            if state.removed {
                return None;
            }
            (state.route.clone(), Size::of(&state))
        };

        let has_key = |integration: &&Arc<IntegrationInfo>| {
            let integration_key = &integration.integration_key;
            *integration_key.receiver == *key.receiver
                && *integration_key.kind == *key.integration
                && u32::try_from(integration_key.index) == Ok(key.index)
        };
        let integration = route.integrations.iter().find(has_key)?.clone();
        Some(Target { group, route, integration, key: key.clone(), size })
    }

    pub fn is_mail(&self) -> bool {
        &*self.key.integration == "email"
    }

    /// Returns the most that the message holds while it waits for its receiver.
    pub fn message_bytes(&self, plan: MemoryPlan) -> usize {
        let Size { alerts, alert_bytes, .. } = self.size;
        if self.is_mail() {
            // A mail is shortened to the longest text.
            (alert_bytes * MAIL_BYTES_PER_ALERT_BYTE).min(alert_bytes + plan.message_text())
        } else if self.integration.notifier.has_unbounded_body() {
            alert_bytes
        } else {
            alert_bytes.min(alerts * LIST_BYTES_PER_ALERT + BODY_BYTES_MAX)
        }
    }
}
