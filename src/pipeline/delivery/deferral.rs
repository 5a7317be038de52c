//! How long a mail is retried for a recipient that the mail server defers, before it goes to the others only. Pure.
//!
//! The *first wait* counts from the mail's first deferral. After it, the mail goes on waiting only while the deferral
//! seems to pass. If the server accepts another recipient then, the mail is *held* (`held_mail`).

use tokio::time::Instant;

use crate::{
    base::durations::{RECIPIENT_WAIT, THROTTLED_RECIPIENT_WAIT},
    integrations::{AwaitedRecipient, DeferralCause, Progress},
};

/// The wait for a deferred recipient.
#[derive(Clone, Copy)]
pub(crate) struct Deferral {
    first_wait: WaitPeriod,
    /// The highest index of a recipient at which an attempt has met its first deferral.
    index: usize,
    /// The wait for that recipient, from when an attempt first got that far.
    wait: WaitPeriod,
    /// How many notifications the notification log had counted before the mail.
    log_count: u64,
}

#[derive(Clone, Copy)]
struct WaitPeriod {
    since: Instant,
    until: Instant,
}

impl WaitPeriod {
    /// Lengthens the wait to what a reply has earned. No reply shortens it.
    fn extend(&mut self, is_long: bool) {
        let length = if is_long { THROTTLED_RECIPIENT_WAIT } else { RECIPIENT_WAIT };
        self.until = self.until.max(self.since + length);
    }
}

impl Deferral {
    /// Returns the wait after an attempt has failed with `progress`. An attempt that gets further in the list than all
    /// before it begins a new wait, because a server counts each recipient's delay from its first offer.
    pub fn after(earlier: Option<Self>, progress: Progress, log_count: u64, now: Instant) -> Option<Self> {
        let Progress::Deferred(recipient) = progress else { return earlier };
        let index = recipient.index;
        let from_now = WaitPeriod { since: now, until: now };
        let mut deferral = earlier.unwrap_or(Deferral { first_wait: from_now, index, wait: from_now, log_count });

        if now <= deferral.first_wait.until {
            deferral.first_wait.extend(recipient.cause == DeferralCause::Throttling);
        }

        if index > deferral.index {
            deferral.index = index;
            deferral.wait.since = now;
        }
        deferral.wait.extend(recipient.cause != DeferralCause::Other);
        Some(deferral)
    }

    /// Whether another node has sent the mail, now that the notification log counts `log_count` notifications.
    pub fn is_obsolete(self, log_count: u64) -> bool {
        log_count != self.log_count
    }

    pub fn recipient(self, is_held: bool, now: Instant) -> AwaitedRecipient {
        AwaitedRecipient {
            index: self.index,
            is_overdue: now >= self.wait.until,
            looks_ahead: now >= self.first_wait.until && !is_held,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::{DeferralCause::*, *};
    use crate::{base::clock::Clock, integrations::DeferredRecipient};

    fn deferred(index: usize, cause: DeferralCause) -> Progress {
        Progress::Deferred(DeferredRecipient { index, cause, holds_others: false })
    }

    #[test]
    fn a_later_recipient_gets_a_new_wait_and_no_reply_shortens_one() {
        let start = Clock::system().monotonic();
        let at = |second| start + Duration::from_secs(second);

        for (replies, index, first_end, end) in [
            (&[(0, deferred(0, Other)), (50, deferred(0, Other))][..], 0, 60, 60),
            (&[(0, deferred(0, Other)), (50, deferred(0, Throttling))], 0, 600, 600),
            (&[(0, deferred(0, Other)), (50, deferred(1, Other))], 1, 60, 110),
            (&[(0, deferred(0, TemporaryFault))], 0, 60, 600),
            (&[(0, deferred(0, TemporaryFault)), (70, deferred(0, Throttling))], 0, 60, 600),
            (&[(0, deferred(0, Throttling)), (300, deferred(2, Throttling))], 2, 600, 900),
            (&[(0, deferred(0, Throttling)), (300, deferred(1, Other))], 1, 600, 600),
            (&[(0, deferred(2, Other)), (30, deferred(1, Other)), (50, deferred(2, Other))], 2, 60, 60),
            (&[(0, Progress::Refused), (30, deferred(1, Other)), (50, Progress::NotSent)], 1, 90, 90),
        ] {
            let deferral = replies
                .iter()
                .fold(None, |earlier, &(second, progress)| Deferral::after(earlier, progress, 0, at(second)));

            for second in [first_end - 1, first_end, end - 1, end] {
                let expected = AwaitedRecipient { index, is_overdue: second >= end, looks_ahead: second >= first_end };
                assert_eq!(deferral.unwrap().recipient(false, at(second)), expected, "{replies:?} at {second}");
                assert!(!deferral.unwrap().recipient(true, at(second)).looks_ahead);
            }
        }
    }
}
