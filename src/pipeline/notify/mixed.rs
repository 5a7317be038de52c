//! How to read what an Alertmanager wrote to the notification log (docs/mixed-cluster.md). Its entries number no firings,
//! and do not say why an alert ended. All rules of `due` that exist only for a migration are here. Pure.

use chrono::TimeDelta;

use super::due::{Fact, Standing};
use crate::state::nflog::{Fired, History, LastStatus, Resolved, Writer};

/// An Alertmanager sends alerts as they were before it waited for its position, which takes less than this.
const WAIT_MAX: TimeDelta = TimeDelta::seconds(120);

/// The alert's standing if an Alertmanager's notification decides it.
#[inline]
pub(super) fn standing(fact: &Fact, history: &History) -> Option<Standing> {
    let is_outdated = match history.last_status() {
        // It has notified a later firing, which began while this node was down.
        LastStatus::Fired(status) if status.writer == Writer::UNKNOWN => {
            fact.resolved && fact.explicit && status.sent - fact.updated_at > WAIT_MAX
        }
        // This copy has missed an end. Only a later post shows that the alert still fires.
        LastStatus::Resolved(status) if status.writer == Writer::UNKNOWN && !fact.resolved => {
            let was_notified = history.fired.is_some_and(|fired| fired.sent >= fact.newest_start);
            // Posts that waited during a pause are dated to its start, and an end among them may be taken for a firing.
            let began_in_pause = fact.updated_at < fact.newest_start && fact.newest_start < status.sent;
            fact.updated_at <= status.sent && (was_notified || began_in_pause)
        }
        _ => false,
    };
    is_outdated.then_some(Standing::LeftOut)
}

/// Whether an Alertmanager has notified this firing. Its notifications are not counted in the log.
pub(super) fn has_notified(fact: &Fact, status: &Fired) -> bool {
    status.writer == Writer::UNKNOWN && status.sent >= fact.newest_start
}

/// Whether this is a later firing than the one that an Alertmanager notified as resolved; `None` if none did.
pub(super) fn is_newer(fact: &Fact, status: &Resolved) -> Option<bool> {
    (status.writer == Writer::UNKNOWN).then_some(fact.newest_start > status.sent)
}
