//! A mail that goes on waiting for a deferred recipient after its first wait, although the mail server accepts another
//! recipient. Pure.
//!
//! Without the longer wait, that recipient would have the mail already. So nothing that happens later may cost it the
//! mail: the content is fixed, and no mute pauses it. A later change of the group ends the wait, and is a notification
//! of its own, with a wait of its own.

use std::{sync::Arc, time::Duration};

use crate::{
    base::{
        clock::Time,
        durations::{FIRST_BACK_OFF, HELD_MAIL_BACK_OFF_MAX},
    },
    pipeline::stages::content::Content,
};

#[derive(Clone)]
pub(crate) struct HeldMail {
    content: Arc<Content>,
    /// How often the group had been flushed when the content was built.
    pub flush: Option<u64>,
    /// Whether the next attempt is the last one, and goes to the accepted recipients.
    pub must_go: bool,
}

impl HeldMail {
    pub fn new(content: Content, flush: Option<u64>) -> Self {
        HeldMail { content: Arc::new(content), flush, must_go: false }
    }

    /// Ends the wait if the group has been flushed since the mail was built, and has changed. `current` is the message
    /// that would be built now, after `flushes` flushes.
    pub fn follow_group(&mut self, current: &Content, flushes: u64) {
        let is_same = current.firing().eq(self.content.firing()) && current.resolved().eq(self.content.resolved());
        let has_changed = !is_same || current.has_past_firing;
        self.must_go |= has_changed && self.flush != Some(flushes);
    }

    /// Returns the content for an attempt at `now`.
    pub fn content(&self, now: Time) -> Content {
        let mut content = Content::clone(&self.content);
        content.notification.now = now;
        content.notification.body_sent = Default::default();
        content.notification.degradations = Default::default();
        content
    }
}

/// Returns the wait before the next attempt. `random` sets the jitter, and is uniform in [0, 1).
///
/// The wait grows from each flush, as Alertmanager's backoff does. A slower backoff would miss a deferral's end that
/// Alertmanager finds, and a faster one would take more of a server's limits of connections and offers.
pub(crate) fn back_off(since_flush: Duration, random: f64) -> Duration {
    since_flush.mul_f64(0.5 + random / 2.0).clamp(FIRST_BACK_OFF, HELD_MAIL_BACK_OFF_MAX)
}
