//! Divides a node's memory. Each share follows from the budget for alerts (`--alerts.max-memory`), which is by default a
//! sixth of the memory that the process may use. Pure.
//!
//! A test adds the shares up for a storm in which twenty integrations hang, and holds the sum under nine tenths of the
//! limit. These pairs cannot be full together, so it does not count both in full:
//!
//! | shares | why |
//! |---|---|
//! | `serious_alerts`, `past_log_entries` | the first is used only when the budget is full, and the second has shrunk by then |
//! | `peer_answer_alerts`, `peer_unwritten` | an answer waits in the queue of its stream |
//! | the shadow's, those for messages | a shadow sends nothing |
//!
//! The sum has one stream to a peer at its limits, as when one node stalls. It leaves out `request_body`, which only
//! refuses absurd requests: Prometheus posts a few hundred alerts at a time.

const KIB: usize = 1 << 10;
const MIB: usize = 1 << 20;

/// The shares of a node's memory, in bytes unless a name says what it counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MemoryPlan {
    /// The budget for alerts and their groups.
    pub alerts: usize,
}

impl MemoryPlan {
    pub const UNLIMITED: Self = MemoryPlan { alerts: usize::MAX };

    /// Returns the default plan of a process that may use `limit` bytes.
    #[must_use]
    pub const fn within(limit: usize) -> Self {
        MemoryPlan { alerts: limit / 6 }
    }

    /// What the first alerts of serious names may use beyond a full budget.
    #[must_use]
    pub const fn serious_alerts(self) -> usize {
        self.alerts / 8
    }

    /// What the store remembers of the alerts that it has removed.
    #[must_use]
    pub const fn tombstones(self) -> usize {
        self.alerts / 16
    }

    /// The entries of the notification log none of whose alerts exists any more. `is_crowded` says that the alerts have
    /// lately used most of their budget.
    #[must_use]
    pub const fn past_log_entries(self, is_crowded: bool) -> usize {
        self.alerts / if is_crowded { 128 } else { 8 }
    }

    /// What all entries of the notification log remember of alerts that no longer exist.
    #[must_use]
    pub const fn past_alerts(self) -> usize {
        self.alerts / 8
    }

    /// The messages in flight to an integration that is the only busy one. Several divide this: see `notify::limiter`.
    #[must_use]
    pub const fn messages(self) -> usize {
        self.alerts / 2
    }

    /// The size from which messages are built one at a time.
    #[must_use]
    pub fn large_message(self) -> usize {
        (self.alerts / 1024).max(64 * KIB)
    }

    /// The longest text of one message. Few mail servers accept more than the upper bound, and no other service does.
    #[must_use]
    pub fn message_text(self) -> usize {
        (self.alerts / 32).clamp(MIB, 25 * MIB)
    }

    /// The number of connections to receivers that stay open while they are idle.
    #[must_use]
    pub fn idle_connections(self) -> usize {
        (self.alerts / (256 * KIB)).max(64)
    }

    /// The events of one answer of Why, Timeline or Report. They are answered one at a time.
    #[must_use]
    pub fn history(self) -> usize {
        (self.alerts / 8 * 3).clamp(8 * MIB, 128 * MIB)
    }

    /// The changed records that are kept until the peers have acknowledged them. The largest record has to fit.
    #[must_use]
    pub fn peer_unacknowledged(self) -> usize {
        (self.alerts / 8).clamp(8 * MIB, 32 * MIB)
    }

    /// What waits to be written to one stream to a peer.
    #[must_use]
    pub fn peer_unwritten(self) -> usize {
        (self.alerts / 8).max(4 * MIB)
    }

    /// What is read from one stream ahead of the task that handles it.
    #[must_use]
    pub fn peer_unhandled(self) -> usize {
        (self.alerts / 32).max(MIB)
    }

    /// The answers that are kept in case a peer repeats its question.
    #[must_use]
    pub fn peer_answers(self) -> usize {
        (self.alerts / 32).max(MIB)
    }

    /// The alerts of large groups that answers to peers may carry in a second, while memory is short.
    #[must_use]
    pub const fn peer_answer_alerts(self) -> usize {
        self.alerts / 32
    }

    /// The default size limit of a request's body.
    #[must_use]
    pub fn request_body(self) -> usize {
        (self.alerts / 2).clamp(32 * MIB, 256 * MIB)
    }

    /// One answer that a shadow reads from Alertmanager. It is in memory in several forms.
    #[must_use]
    pub fn shadow_answer(self) -> usize {
        (self.alerts / 4).max(4 * MIB)
    }

    /// The number of pairs of a firing alert and a receiver that a shadow tracks.
    #[must_use]
    pub const fn shadow_watches(self) -> usize {
        self.alerts / (4 * KIB)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A node of a cluster without alerts, apart from its mapped files, which the kernel can drop. It takes 5 MiB.
    const PROGRAM: usize = 8 * MIB;
    /// The decision logs that are being read for one answer of the history.
    const LOG_READING: usize = 16 * MIB;
    /// The queues of the decision log and the notes of firings, while the disk hangs.
    const DECISION_QUEUES: usize = 34 * MIB;
    const IDLE_CONNECTION: usize = 25 * KIB;
    const HANGING_INTEGRATIONS: usize = 20;

    fn sum(plan: MemoryPlan) -> usize {
        let in_flight = (1..=HANGING_INTEGRATIONS).map(|rank| plan.messages() / rank).sum();
        let being_built = plan.alerts / 4;
        // A test beside the snapshot holds it to this.
        let snapshot_for_pages = plan.alerts / 3;

        let shares = [
            plan.alerts,
            (plan.serious_alerts() + plan.past_log_entries(true)).max(plan.past_log_entries(false)),
            plan.tombstones(),
            plan.past_alerts(),
            in_flight,
            being_built,
            plan.idle_connections() * IDLE_CONNECTION,
            snapshot_for_pages,
            plan.history() + LOG_READING,
            DECISION_QUEUES,
            plan.peer_unacknowledged(),
            plan.peer_unwritten().max(plan.peer_answer_alerts()),
            plan.peer_unhandled(),
            plan.peer_answers(),
        ];
        shares.iter().sum()
    }

    #[test]
    fn the_shares_and_the_program_leave_a_tenth_of_the_limit_free() {
        for limit in [512 * MIB, 600 * MIB, 1024 * MIB, 64 * 1024 * MIB] {
            let total = PROGRAM + sum(MemoryPlan::within(limit));
            assert!(total < limit / 10 * 9, "{} of {} MiB", total / MIB, limit / MIB);
        }
    }

    #[test]
    fn the_largest_record_fits_among_the_unacknowledged_ones() {
        assert!(MemoryPlan { alerts: 0 }.peer_unacknowledged() >= crate::cluster::RECORD_BYTES_MAX);
    }
}
