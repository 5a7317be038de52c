//! The schedule of a drill. It decides each second which test alerts begin, end and are posted, when the drill's
//! silence is created, renewed and expired, and when the drill is over. Does no I/O.

use std::{collections::BTreeMap, time::Duration};

use super::record::{Alert, Change, Node, PROBE, RESEND, Record, SILENCED, STEADY, State, VALIDITY};

/// The period of the drill's main loop. During `--duration`, one new test alert begins in each period.
pub const STEP: Duration = Duration::from_secs(1);
/// The drill renews its silence when less than this time is left before it ends.
const RENEW_BELOW: Duration = Duration::from_mins(3);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    /// Only the drill's first test alert fires. The drill waits for its notification, which proves that the nodes can
    /// reach the webhook.
    Probing,
    Posting {
        until: Duration,
    },
    /// No new alerts begin. Each remaining alert ends once its notification has arrived or is overdue.
    Ending,
    /// The drill was interrupted or aborted, and ends all alerts at once.
    Stopped,
}

/// A request to create, renew or expire the drill's silence, which is sent to a single node. The strings are the
/// silence's id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SilenceAction {
    Make,
    Renew(String),
    Expire(String),
}

/// Returns the highest `number` label that a test alert gets in a drill of this `duration`.
pub fn last_number(duration: Duration) -> u32 {
    u32::try_from(duration.as_secs()).unwrap_or(u32::MAX).saturating_add(SILENCED)
}

#[derive(Debug)]
pub struct Script {
    duration: Duration,
    phase: Phase,
    next_number: u32,
    /// When each test alert is to be posted next, by its `number` label. Alerts that need no further post are removed.
    next_posts: BTreeMap<u32, Duration>,
}

impl Script {
    pub fn new(duration: Duration) -> Self {
        Script { duration, phase: Phase::Probing, next_number: SILENCED + 1, next_posts: BTreeMap::new() }
    }

    pub fn phase(&self) -> Phase {
        self.phase
    }

    /// Stops the drill early. The next call of `step` resolves all test alerts.
    pub fn stop(&mut self) {
        self.phase = Phase::Stopped;
    }

    /// Advances the drill's schedule to `now`: starts and resolves test alerts in `record`. Returns the numbers of the
    /// alerts to post now.
    pub fn step(&mut self, record: &mut Record, now: Duration) -> Vec<u32> {
        self.change_phase(record, now);
        self.begin_alerts(record, now);
        self.end_alerts(record, now);
        self.take_due(record, now)
    }

    fn change_phase(&mut self, record: &Record, now: Duration) {
        let has_probe_arrived = record.alerts.get(&PROBE).is_some_and(|probe| probe.firing.arrived.is_some());

        match self.phase {
            Phase::Probing if has_probe_arrived => self.phase = Phase::Posting { until: now + self.duration },
            Phase::Posting { until } if now >= until => self.phase = Phase::Ending,
            _ => {}
        }
    }

    fn begin_alerts(&mut self, record: &mut Record, now: Duration) {
        match self.phase {
            Phase::Probing => self.begin(PROBE, record, now),
            Phase::Posting { .. } => {
                self.begin(STEADY, record, now);
                if has_silence_spread(record, now) {
                    self.begin(SILENCED, record, now);
                }

                // The routes were checked only for alerts up to this number.
                if self.next_number <= last_number(self.duration) {
                    self.begin(self.next_number, record, now);
                    self.next_number += 1;
                }
            }
            Phase::Ending | Phase::Stopped => {}
        }
    }

    /// Starts the test alert with this `number` and schedules its first post, unless it has been started before.
    fn begin(&mut self, number: u32, record: &mut Record, now: Duration) {
        record.alerts.entry(number).or_insert_with(|| {
            self.next_posts.insert(number, now);
            Alert { firing: Change::new(now), end: None }
        });
    }

    fn end_alerts(&mut self, record: &mut Record, now: Duration) {
        let is_over = |number: &u32| {
            let alert = record.alerts.get(number).filter(|alert| alert.end.is_none());
            alert.is_some_and(|alert| self.should_end(*number, alert.firing, record, now))
        };
        let ending: Vec<u32> = self.next_posts.keys().copied().filter(is_over).collect();

        for number in ending {
            record.alerts.entry(number).and_modify(|alert| alert.end = Some(Change::new(now)));
            self.next_posts.insert(number, now);
        }
    }

    fn should_end(&self, number: u32, firing: Change, record: &Record, now: Duration) -> bool {
        // The alert keeps firing past its deadline, so that a late notification can be told from a lost one.
        let wait_limit = record.allowed(State::Firing) + record.max_delay + STEP;
        let is_given_up = firing.accepted.is_some_and(|accepted| now >= accepted + wait_limit);

        match self.phase {
            Phase::Probing => false,
            Phase::Posting { .. } if number == STEADY || number == SILENCED => false,
            Phase::Posting { .. } => {
                firing.arrived.map_or(is_given_up, |arrived| now >= arrived + firing_time(number, record))
            }
            Phase::Ending => {
                let is_never_accepted = firing.accepted.is_none() && now >= firing.at + RESEND;
                number == SILENCED || firing.arrived.is_some() || is_given_up || is_never_accepted
            }
            Phase::Stopped => true,
        }
    }

    fn take_due(&mut self, record: &Record, now: Duration) -> Vec<u32> {
        // A resolved alert is posted again for as long as a node that missed the post could still have it as firing.
        let is_past = |number: &u32| {
            let end = record.alerts.get(number).and_then(|alert| alert.end);
            end.is_some_and(|end| now > end.at + VALIDITY)
        };
        self.next_posts.retain(|number, _| !is_past(number));

        let mut due = Vec::new();
        for (number, next) in self.next_posts.iter_mut().filter(|(_, next)| **next <= now) {
            *next = now + RESEND;
            due.push(*number);
        }
        due
    }

    pub fn silence_action(&self, record: &Record, now: Duration) -> Option<SilenceAction> {
        let is_posting = matches!(self.phase, Phase::Posting { .. });
        let Some(silence) = &record.silence else { return is_posting.then_some(SilenceAction::Make) };
        if now >= silence.until {
            return None;
        }

        let is_ended = |alert: &Alert| alert.end.is_some_and(|end| end.accepted.is_some());
        if !is_posting && record.alerts.get(&SILENCED).is_none_or(is_ended) {
            return Some(SilenceAction::Expire(silence.id.clone()));
        }
        (now + RENEW_BELOW > silence.until).then(|| SilenceAction::Renew(silence.id.clone()))
    }

    /// Returns the time at which the drill can stop waiting for notifications, or `None` while an alert is still
    /// firing.
    pub fn over_at(&self, record: &Record) -> Option<Duration> {
        let is_stopped = match self.phase {
            Phase::Probing | Phase::Posting { .. } => return None,
            Phase::Ending => false,
            Phase::Stopped => true,
        };

        let mut last = Duration::ZERO;
        for (&number, alert) in &record.alerts {
            let end = alert.end?;
            let is_expected = alert.firing.arrived.is_some() || !(is_stopped || number == SILENCED);
            let deadline = end.accepted.unwrap_or(end.at) + record.allowed(State::Resolved);

            // At least two more steps are needed, to post the end and then to expire the silence.
            let done_at = end.arrived.unwrap_or(if is_expected { deadline } else { end.at });
            last = last.max(done_at).max(end.at + 2 * STEP);
        }

        // A late end or a duplicate may still follow.
        Some(if is_stopped { last } else { last + record.max_delay })
    }
}

/// Returns how long a test alert keeps firing after its notification has arrived. The time varies with the alert's
/// `number`, so that alerts resolve at different points between two flushes.
fn firing_time(number: u32, record: &Record) -> Duration {
    record.timers.end / 8 * (1 + 2 * (number % 6))
}

/// Whether the drill's silence has reached every node that answers, or has had `--max-delay` to do so.
fn has_silence_spread(record: &Record, now: Duration) -> bool {
    let Some(silence) = record.silence.as_ref().filter(|silence| now < silence.until) else { return false };

    let was_asked = |node: &Node| node.spans.last().is_some_and(|span| span.to >= silence.made + STEP);
    let mut answering = record.nodes.iter().filter(|node| node.is_answering);
    let is_on_all = answering.all(|node| was_asked(node) && !node.lacks_silence());
    is_on_all || now > silence.made + record.max_delay
}
