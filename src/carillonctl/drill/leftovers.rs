//! Cleans up after `cluster drill`, a failover test, by silencing test alerts whose notifications are still pending.
//! The drill's webhook closes when it ends, so the nodes would keep retrying. The resulting alert about failing
//! notifications could page somebody.

use std::time::Duration;

use super::{
    record::{Alert, Record, SILENCED, VALIDITY},
    run::{RUN_LABEL, Run},
    script::STEP,
    show::length,
};
use crate::carillonctl::{error::ServerError, server::Server, terminal};

/// How long to silence the test alerts that remain after a drill. When the silence ends, Carillon sends any "resolved"
/// notifications that are still pending. So the silence must last until Carillon has dropped them, which can take
/// five days.
const SILENCE_LENGTH: Duration = Duration::from_hours(6 * 24);
/// How long each node gets to create the silence for the test alerts that remain after a drill. It is short because the
/// user is waiting.
const NODE_TIME_MAX: Duration = Duration::from_secs(3);

/// Cleans up after a drill: silences its test alerts if a node may still notify of them, and warns of alerts and
/// silences that remain on the nodes. The silence is posted to the first of `servers` that accepts it.
pub async fn clean_up(run: &Run, record: &Record, servers: Vec<Server>) {
    if record.has_unended_alerts() {
        terminal::warn(&format!(
            "no node has accepted the end of some alerts. They expire within {}.",
            length(VALIDITY)
        ));
    }
    if let Some(silence) = record.silence.as_ref().filter(|silence| silence.until > run.now()) {
        terminal::warn(&format!("the silence {} was not ended. It expires within {}.", silence.id, length(VALIDITY)));
    }

    if !record.alerts.iter().any(|(&number, alert)| may_still_notify(number, alert, record)) {
        return;
    }
    terminal::warn(&match silence(run, servers).await {
        Ok(id) => format!(
            "some notifications have not arrived. To stop their retries, the silence {id} now mutes the alerts of this \
             drill. Let it run out."
        ),
        Err(why) => format!(
            "some notifications have not arrived, and the alerts of this drill could not be silenced: {why}\nSilence \
             {RUN_LABEL}=\"{}\" for {}, or else the nodes go on sending. Their retries raise your alert about \
             failing notifications, such as CarillonNothingDelivered, until you remove the drill's route or another \
             drill accepts them.",
            run.id,
            length(SILENCE_LENGTH)
        ),
    });
}

fn may_still_notify(number: u32, alert: &Alert, record: &Record) -> bool {
    // A post without a response may have been accepted all the same.
    let began = alert.firing.accepted.unwrap_or(alert.firing.at);
    let Some(end) = alert.end else { return true };
    if end.arrived.is_some() {
        return false;
    }

    // An alert that ends before its first flush is never notified.
    let was_flushed = |ended: Duration| number != SILENCED && ended > began + record.timers.firing + STEP / 2;
    alert.firing.arrived.is_some() || end.accepted.is_none_or(was_flushed)
}

/// Creates a silence for all alerts of `run` on the first of `servers` that accepts it. Returns its id, or the last
/// error.
async fn silence(run: &Run, servers: Vec<Server>) -> Result<String, String> {
    let body = run.silence_of_all(run.now() + SILENCE_LENGTH);

    let mut last_error: Option<ServerError> = None;
    for mut server in servers {
        server.reset_deadline(NODE_TIME_MAX);
        match server.post_silence(&body).await {
            Ok(id) => return Ok(id),
            Err(error) => last_error = Some(error),
        }
    }
    Err(last_error.map_or_else(|| "no node answers".to_owned(), |error| error.to_string()))
}

#[cfg(test)]
mod tests {
    use super::{
        super::record::{Change, PROBE, Timers},
        *,
    };

    #[test]
    fn an_unnotified_alert_may_still_notify_unless_it_ended_before_its_flush() {
        let second = Duration::from_secs;
        let record = Record::new(Timers { firing: second(5), ..Timers::NONE }, second(45));
        let ended = |accepted: Option<u64>| Some(Change { accepted: accepted.map(second), ..Change::new(second(1)) });

        for (end, is_left) in [(None, true), (ended(None), true), (ended(Some(9)), true), (ended(Some(2)), false)] {
            let alert = Alert { firing: Change::new(second(0)), end };
            assert_eq!(may_still_notify(PROBE, &alert, &record), is_left, "{end:?}");
        }
    }
}
