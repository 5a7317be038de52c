//! The hint for a query that lists nothing because all matching alerts are silenced or inhibited. Without the hint, it
//! would look as if they were not firing.

use crate::carillonctl::{
    model::AlertStatus,
    server::{AlertFilter, Server},
};

/// Returns a hint if alerts match `filter` but all are silenced or inhibited. Returns `None` otherwise, or if the
/// request fails.
pub async fn hint(server: &Server, filter: AlertFilter) -> Option<String> {
    let in_any_state = AlertFilter { receiver: filter.receiver, matchers: filter.matchers, ..AlertFilter::all() };
    let alerts = server.alerts(&in_any_state).await.ok()?;

    let states: Vec<&AlertStatus> = alerts.iter().map(|alert| &alert.value.status).collect();
    if !states.iter().all(|state| state.is_silenced() || state.is_inhibited()) {
        return None;
    }

    let some_are_silenced = states.iter().any(|state| state.is_silenced());
    let some_are_inhibited = states.iter().any(|state| state.is_inhibited());
    let (muted, flags) = match (some_are_silenced, some_are_inhibited) {
        (false, false) => return None,
        (true, false) => ("silenced", "--silenced"),
        (false, true) => ("inhibited", "--inhibited"),
        (true, true) if states.len() == 1 => ("silenced and inhibited", "--silenced --inhibited"),
        (true, true) => ("silenced or inhibited", "--silenced --inhibited"),
    };

    Some(match states.len() {
        1 => format!("1 alert matches, but it is {muted}; `{flags}` lists it."),
        count => format!("{count} alerts match, but they are {muted}; `{flags}` lists them."),
    })
}
