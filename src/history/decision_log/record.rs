//! The kinds of records in the log. They are plain values, and the module `wire` encodes them.

use std::{sync::Arc, time::Duration};

use super::model::{Decision, Muted, Slot};
use crate::{alert::Fingerprint, base::clock::Time, state::alert_store::FiringNote};

#[derive(Clone, Debug, PartialEq)]
pub enum Record {
    Decision(Box<Decision>),
    Fact(Stamp, Fact),
}

/// Which node made a record, and when.
#[derive(Clone, Debug, PartialEq)]
pub struct Stamp {
    pub node: Arc<str>,
    /// The record's sequence number on its node.
    pub id: u64,
    pub at: Time,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Fact {
    Silence(SilenceRecord),
    /// The start or the end of a firing, and the receivers that the alert was routed to then.
    Firing(FiringNote, Arc<[Arc<str>]>),
    Outcomes(Vec<SharedOutcome>),
    Break(Break),
    /// A peer has gone down or left, so its log may be out of reach.
    Departure {
        peer: Arc<str>,
        address: Option<Arc<str>>,
    },
    /// The node has applied its configuration again.
    Reload,
}

#[derive(Clone, Debug, PartialEq)]
pub struct SilenceRecord {
    /// An encoded [`crate::state::silence::Version`].
    pub version: Box<[u8]>,
    /// How many extensions in a row the record stands for, and the time of the last of them.
    pub count: u64,
    pub last: Time,
}

/// One outcome for several firings, as when they were in one message.
#[derive(Clone, Debug, PartialEq)]
pub struct SharedOutcome {
    pub outcome: Arc<FiringOutcome>,
    pub firings: Vec<FiringName>,
}

/// Names a firing by a moment at which the node had it. The nodes cannot share a number, because one that has missed
/// posts counts other firings than its peers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FiringName {
    pub alert: Fingerprint,
    pub at: Time,
}

/// What has become of a firing at one integration, as one group on one node has seen it.
#[derive(Clone, Debug, PartialEq)]
pub struct FiringOutcome {
    pub receiver: Arc<str>,
    /// `None` if the receiver has none.
    pub integration: Option<Slot>,
    pub standing: Standing,
    /// The time of the message, of the failure, of the first flush that found it due, or of the last that muted it.
    pub at: Time,
    pub scope: Scope,
}

/// How much of a firing an outcome speaks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    /// One message or attempt. If the integration has accepted it, `is_first` says that no earlier one can have had
    /// the firing.
    Message { is_first: bool },
    /// The firing up to this time.
    Until(Time),
    /// All of the firing so far: a question was asked while it fired, or it has left the receiver.
    SoFar,
    /// Not the named firing, but those that began after it and ended by this time.
    Skipped(Time),
}

/// How far a firing has got towards an integration.
#[derive(Clone, Debug, PartialEq)]
pub enum Standing {
    /// The group did not have the firing from its start, and has seen nothing happen to it.
    Unknown,
    /// No flush has seen the firing, because the group waited for this timer.
    Unflushed(Timer),
    NoIntegration,
    Muted(Arc<Muted>),
    /// A flush wanted to send it, and no request of this node with it has ended.
    Due,
    /// The integration still had the alert as firing from an earlier message.
    Open,
    /// A request with it has failed with this error.
    Failed(Arc<str>),
    /// The notification log has a message with it. That log counts a cut alert as sent.
    Logged,
    /// This node has cut it from an accepted message.
    Cut,
    /// This node has sent it.
    Sent,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Timer {
    GroupWait(Duration),
    GroupInterval(Duration),
}

/// A time in which a node recorded nothing, or not everything.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Break {
    pub cause: BreakCause,
    pub from: Time,
    pub until: Time,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BreakCause {
    /// The node records firings for the first time.
    Began,
    /// The node was stopped in good order. The stop is recorded without a length, and again with it at the next start.
    Stopped,
    /// The node has ended without writing its last records. The break begins with the last one that it wrote.
    Killed,
    /// A limit or the disk has dropped records, or their file is damaged.
    Lost,
}

impl Record {
    #[must_use]
    pub fn node(&self) -> &Arc<str> {
        match self {
            Record::Decision(decision) => &decision.node,
            Record::Fact(stamp, _) => &stamp.node,
        }
    }

    #[must_use]
    pub fn id(&self) -> u64 {
        match self {
            Record::Decision(decision) => decision.id,
            Record::Fact(stamp, _) => stamp.id,
        }
    }

    #[must_use]
    pub fn into_decision(self) -> Option<Decision> {
        match self {
            Record::Decision(decision) => Some(*decision),
            Record::Fact(..) => None,
        }
    }

    /// Returns the approximate size of the record in memory, in bytes.
    #[must_use]
    pub fn size(&self) -> usize {
        let of_outcome = |it: &SharedOutcome| 2 * size_of::<FiringOutcome>() + size_of_val(&*it.firings);
        let content = match self {
            Record::Decision(decision) => return decision.size(),
            Record::Fact(_, Fact::Silence(silence)) => silence.version.len(),
            Record::Fact(_, Fact::Firing(note, _)) => note.labels.size(),
            Record::Fact(_, Fact::Outcomes(all)) => all.iter().map(of_outcome).sum(),
            Record::Fact(..) => 0,
        };
        2 * size_of::<Record>() + content
    }
}

impl Standing {
    /// Whether the integration has the alert as firing.
    #[must_use]
    pub fn has_it(&self) -> bool {
        matches!(self, Standing::Open | Standing::Logged | Standing::Sent)
    }

    /// Whether the firing should have reached the integration, and has not.
    #[must_use]
    pub fn is_loss(&self) -> bool {
        matches!(self, Standing::Due | Standing::Failed(_) | Standing::Cut)
    }
}

impl FiringOutcome {
    /// Of the outcomes of one firing at one integration, that with the greatest weight is true. Of a mute and a wait,
    /// the later one has held the firing back in the end.
    #[must_use]
    pub fn weight(&self) -> (u8, Time) {
        let rank = match self.standing {
            Standing::Unknown => 0,
            Standing::Unflushed(_) => 1,
            Standing::NoIntegration => 2,
            Standing::Muted(_) | Standing::Due => 3,
            Standing::Open => 4,
            Standing::Failed(_) => 5,
            Standing::Logged => 6,
            Standing::Cut => 7,
            Standing::Sent => 8,
        };
        (rank, self.at)
    }
}

impl Timer {
    /// Returns the timer's key in the configuration, and its value.
    #[must_use]
    pub fn setting(self) -> (&'static str, Duration) {
        match self {
            Timer::GroupWait(length) => ("group_wait", length),
            Timer::GroupInterval(length) => ("group_interval", length),
        }
    }
}
