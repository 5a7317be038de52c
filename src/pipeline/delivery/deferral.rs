//! How long a whole mail is retried for a recipient that the mail server defers, before the others get it. Pure.

use tokio::time::Instant;

use crate::{
    base::durations::{RECIPIENT_WAIT, THROTTLED_RECIPIENT_WAIT},
    integrations::Progress,
};

/// The wait for a deferred recipient.
#[derive(Clone, Copy)]
pub(crate) struct Deferral {
    /// When the mail server first deferred a recipient.
    since: Instant,
    until: Instant,
}

impl Deferral {
    /// Returns the wait after an attempt has failed with `progress`. No reply shortens a wait.
    ///
    /// No reply restarts it either. Nobody has the mail during the wait, so a silence that begins then would cost all
    /// recipients the mail.
    pub fn after(earlier: Option<Self>, progress: Progress, now: Instant) -> Option<Self> {
        let wait = match progress {
            Progress::Deferred => RECIPIENT_WAIT,
            Progress::Throttled => THROTTLED_RECIPIENT_WAIT,
            _ => return earlier,
        };

        let Deferral { since, until } = earlier.unwrap_or(Deferral { since: now, until: now });
        Some(Deferral { since, until: until.max(since + wait) })
    }

    pub fn is_over(self, now: Instant) -> bool {
        now >= self.until
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::{Progress::*, *};
    use crate::base::clock::Clock;

    #[test]
    fn the_wait_counts_from_the_first_deferral_and_no_reply_shortens_it() {
        let start = Clock::system().monotonic();
        let at = |second| start + Duration::from_secs(second);

        for (replies, end) in [
            (&[(0, Deferred), (50, Deferred)][..], 60),
            (&[(0, Deferred), (50, Throttled)], 600),
            (&[(0, Throttled), (300, Throttled)], 600),
            (&[(0, Throttled), (300, Deferred)], 600),
            (&[(0, Refused), (30, Deferred), (50, NotSent)], 90),
        ] {
            let deferral = replies
                .iter()
                .fold(None, |earlier, &(second, progress)| Deferral::after(earlier, progress, at(second)));

            let found = [end - 1, end].map(|second| deferral.unwrap().is_over(at(second)));
            assert_eq!(found, [false, true], "{replies:?}");
        }
    }
}
