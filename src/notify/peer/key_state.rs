//! The state of one key: this node's claim and the peers' claims.

use std::time::Duration;

use tokio::time::Instant;

use super::{
    Failing,
    claim::{Circle, Claim, KeyId, Name, Phase, millis},
    orphaned_requests::Orphans,
};
use crate::nflog::LogKey;

/// A claim expires this long after it was last received.
pub const CLAIM_AGE_MAX: Duration = Duration::from_secs(4);
/// An unreachable peer is still asked while its claim is younger than this.
pub const HOLDER_ASKED: Duration = Duration::from_secs(60);
/// How long a claim stays valid beyond the time limit of its attempt.
pub const OVERDUE: Duration = Duration::from_secs(10);
/// How long a peer's failure is kept beyond its retry time.
const FAILURE_KEPT: Duration = Duration::from_secs(120);

/// This node's claim.
#[derive(Clone, Debug)]
pub struct Own {
    pub phase: Phase,
    pub started: Instant,
    pub tells: u64,
    pub limit: Duration,
    /// The question is void: a peer with an earlier position asked meanwhile, or this process was paused.
    pub yielded: bool,
    pub failing: Option<Failed>,
}

/// This node's record of failed attempts.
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

/// A peer's claim, in local time.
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
    /// This node said yes to its question, and does not know the result yet.
    pub agreed: bool,
    /// The log has this attempt's notification.
    pub told: bool,
    /// The log entry's count when it last advanced without this attempt's notification.
    pub beside: u64,
}

#[derive(Debug, Default)]
pub struct Known {
    pub own: Option<Own>,
    pub others: Vec<Heard>,
    pub orphans: Orphans,
    pub refused_until: Option<Instant>,
    /// A local delivery waits for the peers, and is woken when they yield.
    pub waiting: Option<LogKey>,
}

/// Sort key of a node's position: not the incumbent, hand-overs, name.
pub type Place<'a> = (bool, u32, &'a str);

impl Heard {
    pub fn place(&self) -> Place<'_> {
        (!self.incumbent, self.hand_overs, &self.holder)
    }

    pub fn is_active(&self) -> bool {
        matches!(self.phase, Phase::Asking | Phase::Sending)
    }

    /// Whether the log has advanced past the claim.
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

    /// When it expires unless it is renewed; `None` if it is not valid.
    pub fn stands_until(&self, tells: u64, now: Instant) -> Option<Instant> {
        let falls = (self.at + CLAIM_AGE_MAX).min(self.overdue_at());
        (self.is_active() && !self.is_released(tells) && now < falls).then_some(falls)
    }

    /// The claim for relaying. Its count includes concurrent notifications, or a node that has those would consider it
    /// released.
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

    /// Reachable peers that have failed to deliver the notification that is still due.
    pub fn failing(&self, tells: u64, circle: &Circle) -> impl Iterator<Item = &Heard> {
        self.others.iter().filter(move |heard| {
            heard.phase == Phase::Failing && !heard.is_released(tells) && circle.live.contains(&heard.holder)
        })
    }

    pub fn hand_overs(&self, tells: u64, circle: &Circle) -> u32 {
        self.failing(tells, circle).map(|heard| heard.hand_overs).sum()
    }

    /// Whether some ready peer has not tried yet. A permanent refusal counts only until the next flush.
    pub fn has_untried(&self, failing: &Failing, circle: &Circle, now: Instant) -> bool {
        let has_tried = |name: &Name| {
            let mut heard = self.failing(failing.tells, circle).filter(|heard| heard.holder == *name);
            heard.any(|heard| heard.hand_overs > 0 && !(failing.for_good && heard.retry_at <= now))
        };
        circle.ready.iter().any(|name| *name != circle.me && !has_tried(name))
    }

    /// The instant from which the delays of positions count: after failures, the latest retry time of any reachable
    /// node.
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

/// The delay that this node's position gives it.
pub fn turn_of<'a>(circle: &'a Circle, place: impl Fn(&'a str) -> Place<'a>) -> Duration {
    let mine = place(&circle.me);
    let before = circle.ready.iter().filter(|name| ***name != *circle.me && place(name) < mine).count();
    circle.step * u32::try_from(before).unwrap_or(u32::MAX)
}
