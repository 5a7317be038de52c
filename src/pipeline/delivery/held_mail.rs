//! A mail that goes on waiting for a deferred recipient after its first wait, although the mail server accepts another
//! recipient. Pure.
//!
//! Without the longer wait, that recipient would have the mail already. So nothing that happens later may cost it the
//! mail: the content is fixed, and no mute pauses it. A later change of the group ends the wait, and is a notification
//! of its own, with a wait of its own.

use std::{collections::HashSet, sync::Arc, time::Duration};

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
    /// How often the group had been flushed when it was last compared with the content.
    compared_at: Option<u64>,
    /// The number of the flush that has ended the wait; `None` if none has.
    ended_at: Option<u64>,
}

impl HeldMail {
    pub fn new(content: Content, flush: Option<u64>) -> Self {
        HeldMail { content: Arc::new(content), flush, compared_at: flush, ended_at: None }
    }

    /// Ends the wait if a new flush has found the group changed. `current` is the message that would be built now,
    /// after `flushes` flushes.
    pub fn follow_group(&mut self, current: &Content, flushes: u64) {
        if self.compared_at.replace(flushes) == Some(flushes) {
            return;
        }

        let is_same = current.firing().eq(self.content.firing()) && current.resolved().eq(self.content.resolved());
        if !is_same || current.has_past_firing {
            self.ended_at.get_or_insert(flushes);
        }
    }

    /// Whether the wait has ended, so that the mail goes to the accepted recipients.
    pub fn must_go(&self) -> bool {
        self.ended_at.is_some()
    }

    /// Whether a failure now ends the mail's retries. After its wait has ended, a mail is retried until the next flush.
    pub fn is_last_attempt(&self) -> bool {
        self.must_go() && self.ended_at != self.compared_at
    }

    /// Whether the mail would call an alert resolved that fires again in `current`, and has no new firing alert that
    /// makes it worth sending anyway.
    pub fn has_become_false(&self, current: &Content) -> bool {
        let resolved: HashSet<_> = self.content.resolved().collect();
        !self.content.has_new_firing() && current.firing().any(|alert| resolved.contains(&alert))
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

/// Returns the wait before a held mail's next attempt. `nodes` is the number of nodes that take turns. `random` sets
/// the jitter, and is uniform in [0, 1).
///
/// The wait grows from each flush, as Alertmanager's backoff does. A slower backoff would miss a deferral's end that
/// Alertmanager finds, and a faster one would take more of a server's limits of connections and offers.
pub(crate) fn back_off(since_flush: Duration, nodes: u32, random: f64) -> Duration {
    let alone = since_flush.mul_f64(0.5 + random / 2.0).min(HELD_MAIL_BACK_OFF_MAX);
    (alone / nodes).max(FIRST_BACK_OFF)
}
