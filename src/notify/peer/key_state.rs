//! What is known of one key: what this node does with it, and what others said.

use std::time::Duration;

use tokio::time::Instant;

use super::{
    Failing,
    claim::{Circle, Claim, KeyId, Name, Phase, millis},
    orphaned_requests::Orphans,
};
use crate::nflog::LogKey;

/// A claim that was not heard for so long has fallen.
pub const CLAIM_AGE_MAX: Duration = Duration::from_secs(4);
/// A holder that is out of sight is asked as long as its claim is younger.
pub const HOLDER_ASKED: Duration = Duration::from_secs(60);
/// Beyond the limit of its attempt a claim stands for so long.
pub const OVERDUE: Duration = Duration::from_secs(10);
/// Failures of others are remembered for so long beyond the moment of the next attempt.
const FAILURE_KEPT: Duration = Duration::from_secs(120);

/// What this node does with a key.
#[derive(Clone, Debug)]
pub struct Own {
    pub phase: Phase,
    pub started: Instant,
    pub tells: u64,
    pub limit: Duration,
    /// Another one that comes earlier asked meanwhile, or this node stood still.
    pub yielded: bool,
    pub failing: Option<Failed>,
}

/// What is left of a failed attempt.
#[derive(Clone, Copy, Debug)]
pub struct Failed {
    pub retry_at: Instant,
    pub hand_overs: u32,
    pub incumbent: bool,
    pub given_up: bool,
    /// Others need not wait for this node's next attempt.
    pub is_next_free: bool,
    /// Refusals in a row, and when the first one was.
    pub refusals: u32,
    pub since: Instant,
}

/// What another node said, and when we heard it.
#[derive(Clone, Debug)]
pub struct Heard {
    pub holder: Name,
    pub seq: u64,
    pub phase: Phase,
    pub tells: u64,
    pub at: Instant,
    pub started: Instant,
    pub limit: Duration,
    pub retry_at: Instant,
    pub hand_overs: u32,
    pub incumbent: bool,
    /// We said yes to its question, and have not heard what became of it.
    pub agreed: bool,
    /// The log has what this attempt told.
    pub told: bool,
    /// So many tells the log had when this attempt's was not among them.
    pub beside: u64,
}

#[derive(Debug, Default)]
pub struct Known {
    pub own: Option<Own>,
    pub others: Vec<Heard>,
    pub orphans: Orphans,
    pub refused_until: Option<Instant>,
    /// Somebody here waits for others: to be woken when they give way.
    pub waiting: Option<LogKey>,
}

/// Place in the order of turns (docs/notifying.md).
pub type Place<'a> = (bool, u32, &'a str);

impl Heard {
    pub fn place(&self) -> Place<'_> {
        (!self.incumbent, self.hand_overs, &self.holder)
    }

    pub fn is_active(&self) -> bool {
        matches!(self.phase, Phase::Asking | Phase::Sending)
    }

    /// The log tells that what was claimed has been told.
    pub fn is_released(&self, tells: u64) -> bool {
        tells > self.tells.max(self.beside)
    }

    /// It may have sent something that is not in the log.
    pub fn is_open(&self) -> bool {
        !self.told && (self.phase == Phase::Sending || (self.phase == Phase::Asking && self.agreed))
    }

    pub fn overdue_at(&self) -> Instant {
        self.started + self.limit + OVERDUE
    }

    /// Until when it stands if nothing is heard; `None`: it does not.
    pub fn stands_until(&self, tells: u64, now: Instant) -> Option<Instant> {
        let falls = (self.at + CLAIM_AGE_MAX).min(self.overdue_at());
        (self.is_active() && !self.is_released(tells) && now < falls).then_some(falls)
    }

    /// As it was said when it was heard, but for what the log has been told beside it since: to whoever has that, it would
    /// seem to be over.
    pub fn claim(&self, key: KeyId) -> Claim {
        Claim {
            key,
            seq: self.seq,
            phase: self.phase,
            tells: self.tells.max(self.beside),
            age: millis(self.at.saturating_duration_since(self.started)),
            limit: millis(self.limit),
            retry_in: millis(self.retry_at.saturating_duration_since(self.at)),
            hand_overs: self.hand_overs,
            incumbent: self.incumbent,
        }
    }
}

impl Own {
    pub fn place<'a>(&self, me: &'a str) -> Place<'a> {
        place_of(self.failing, me)
    }
}

pub fn place_of(failing: Option<Failed>, me: &str) -> Place<'_> {
    match failing {
        Some(failed) => (!failed.incumbent, failed.hand_overs, me),
        None => (true, 0, me),
    }
}

impl Heard {
    pub fn is_of_use(&self, now: Instant) -> bool {
        match self.phase {
            Phase::None => now < self.at + CLAIM_AGE_MAX,
            Phase::Asking | Phase::Sending => now < self.at + HOLDER_ASKED,
            Phase::Failing => now < self.retry_at + FAILURE_KEPT,
        }
    }
}

impl Known {
    pub fn stands_until(&self, tells: u64, circle: &Circle, now: Instant) -> Option<Instant> {
        let asking = self.own.as_ref().filter(|own| own.phase == Phase::Asking && !own.yielded);
        let mine = asking.map(|own| own.place(&circle.me));
        let comes_later = |heard: &Heard| heard.phase == Phase::Asking && mine.is_some_and(|mine| heard.place() > mine);
        let standing = self.others.iter().filter(|heard| !comes_later(heard));
        let claim = standing.filter_map(|heard| heard.stands_until(tells, now)).max();
        claim.max(self.refused_until.filter(|until| *until > now))
    }

    /// Other nodes in sight that have failed with what is due still.
    pub fn failing(&self, tells: u64, circle: &Circle) -> impl Iterator<Item = &Heard> {
        self.others.iter().filter(move |heard| {
            heard.phase == Phase::Failing && !heard.is_released(tells) && circle.live.contains(&heard.holder)
        })
    }

    pub fn hand_overs(&self, tells: u64, circle: &Circle) -> u32 {
        self.failing(tells, circle).map(|heard| heard.hand_overs).sum()
    }

    /// Whether some node has not tried its own way yet. What was refused for good is refused until the next flush: by then
    /// each may try again.
    pub fn has_untried(&self, failing: &Failing, circle: &Circle, now: Instant) -> bool {
        let has_tried = |name: &Name| {
            let mut heard = self.failing(failing.tells, circle).filter(|heard| heard.holder == *name);
            heard.any(|heard| heard.hand_overs > 0 && !(failing.for_good && heard.retry_at <= now))
        };
        circle.ready.iter().any(|name| *name != circle.me && !has_tried(name))
    }

    /// Since when turns count: after a failure of this node or one in sight, since its next attempt.
    pub fn base(&self, tells: u64, base: Instant, circle: &Circle) -> Instant {
        let own = self.own.as_ref().and_then(|own| own.failing).map(|failed| failed.retry_at);
        self.failing(tells, circle).map(|heard| heard.retry_at).chain(own).fold(base, Instant::max)
    }

    pub fn place_of<'a>(&self, name: &'a str, tells: u64, circle: &Circle) -> Place<'a> {
        if name == &*circle.me {
            return place_of(self.own.as_ref().and_then(|own| own.failing), name);
        }
        let heard = self.others.iter().find(|heard| &*heard.holder == name && !heard.is_released(tells));
        heard.map_or((true, 0, name), |heard| (!heard.incumbent, heard.hand_overs, name))
    }
}

/// How long after the base this node's turn is.
pub fn turn_of<'a>(circle: &'a Circle, place: impl Fn(&'a str) -> Place<'a>) -> Duration {
    let mine = place(&circle.me);
    let before = circle.ready.iter().filter(|name| ***name != *circle.me && place(name) < mine).count();
    circle.step * u32::try_from(before).unwrap_or(u32::MAX)
}
