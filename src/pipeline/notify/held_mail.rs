//! Remembers the alerts of a held mail, which no mute stops. Pure.
//!
//! A mail is *held* if it has had its first wait for a deferred recipient, and waits longer although the server accepts
//! another recipient (`delivery::deferral`). Without the longer wait, that recipient would have the mail already. So a
//! mute that begins now must not cost it the mail.

use crate::{
    base::clock::Time,
    state::nflog::{AlertHash, LogEntry},
};

/// The content of the last attempt to send a held mail.
pub struct HeldMail {
    /// The firing and resolved alerts, sorted.
    pub alerts: Vec<AlertHash>,
    pub requested_at: Time,
    /// How many notifications the notification log had counted before the mail.
    pub log_count: u64,
}

impl HeldMail {
    /// Whether no node has sent the mail yet, according to the notification log's `entry`.
    #[must_use]
    pub fn is_unsent(&self, entry: Option<&LogEntry>) -> bool {
        entry.map_or(0, |entry| entry.log_count) == self.log_count
    }

    #[must_use]
    pub fn lists(&self, alert: AlertHash) -> bool {
        self.alerts.binary_search(&alert).is_ok()
    }
}
