//! How long a mail is retried for a recipient that the mail server defers, before it goes to the others only. Pure.

use tokio::time::Instant;

use crate::{
    base::durations::{RECIPIENT_WAIT, THROTTLED_RECIPIENT_WAIT},
    integrations::{AwaitedRecipient, Progress},
};

/// The wait for a deferred recipient.
#[derive(Clone, Copy)]
pub(crate) struct Deferral {
    /// The highest index of a recipient at which an attempt has met its first deferral.
    index: usize,
    /// When an attempt first got that far.
    since: Instant,
    until: Instant,
}

impl Deferral {
    /// Returns the wait after an attempt has failed with `progress`. An attempt that gets further in the list than all
    /// before it begins a new wait, because a server counts each recipient's delay from its first offer. No reply
    /// shortens a wait.
    pub fn after(earlier: Option<Self>, progress: Progress, now: Instant) -> Option<Self> {
        let (index, wait) = match progress {
            Progress::Deferred(index) => (index, RECIPIENT_WAIT),
            Progress::Throttled(index) => (index, THROTTLED_RECIPIENT_WAIT),
            _ => return earlier,
        };

        let mut deferral = earlier.unwrap_or(Deferral { index, since: now, until: now });
        if index > deferral.index {
            deferral.index = index;
            deferral.since = now;
        }
        deferral.until = deferral.until.max(deferral.since + wait);
        Some(deferral)
    }

    pub fn recipient(self, now: Instant) -> AwaitedRecipient {
        AwaitedRecipient { index: self.index, is_overdue: now >= self.until }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::{Progress::*, *};
    use crate::base::clock::Clock;

    #[test]
    fn a_later_recipient_gets_a_new_wait_and_no_reply_shortens_one() {
        let start = Clock::system().monotonic();
        let at = |second| start + Duration::from_secs(second);

        for (replies, index, end) in [
            (&[(0, Deferred(0)), (50, Deferred(0))][..], 0, 60),
            (&[(0, Deferred(0)), (50, Throttled(0))], 0, 600),
            (&[(0, Deferred(0)), (50, Deferred(1))], 1, 110),
            (&[(0, Throttled(0)), (300, Throttled(2))], 2, 900),
            (&[(0, Throttled(0)), (300, Deferred(1))], 1, 600),
            (&[(0, Deferred(2)), (30, Deferred(1)), (50, Deferred(2))], 2, 60),
            (&[(0, Refused), (30, Deferred(1)), (50, NotSent)], 1, 90),
        ] {
            let deferral = replies
                .iter()
                .fold(None, |earlier, &(second, progress)| Deferral::after(earlier, progress, at(second)));

            let found = [end - 1, end].map(|second| deferral.unwrap().recipient(at(second)));
            assert_eq!(found, [false, true].map(|is_overdue| AwaitedRecipient { index, is_overdue }), "{replies:?}");
        }
    }
}
