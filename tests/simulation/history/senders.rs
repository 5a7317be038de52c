//! Draws the posts of one alert, from a Prometheus, a pair of them, a job or a script.

use super::{
    alerts::Alert,
    life::between,
    span::{MINUTE, Ms, SECOND},
};
use crate::chance::Rng;

pub const RESOLVE_TIMEOUT: Ms = 5 * MINUTE;
/// How often a job that fails posts that.
pub const JOB_INTERVAL: Ms = 2 * MINUTE;
/// How far ahead Prometheus puts the end of a firing alert.
const LIFETIME: Ms = 4 * MINUTE;
/// The second Prometheus of a pair is behind the first by up to so much.
pub const LAG_MAX: Ms = 8 * SECOND;

/// A post that is yet to be made.
#[derive(Clone, Copy)]
pub struct Plan {
    pub alert: Alert,
    pub starts_at: Option<Ms>,
    pub end: End,
    pub is_from_prometheus: bool,
    /// `None` for all nodes.
    pub node: Option<usize>,
}

#[derive(Clone, Copy)]
pub enum End {
    Absent,
    At(Ms),
    /// So long after the post.
    After(Ms),
}

struct Sender<'r> {
    rng: &'r mut Rng,
    alert: Alert,
    is_flapping: bool,
    group_interval: Ms,
    posts: Vec<(Ms, Plan)>,
}

pub fn posts(rng: &mut Rng, alert: Alert, group_interval: Ms, until: Ms) -> Vec<(Ms, Plan)> {
    let is_flapping = rng.chance(30);
    let count = if is_flapping { rng.between(3, 6) } else { rng.between(1, 3) };
    let first = between(rng, 20 * SECOND, 8 * MINUTE);

    let mut sender = Sender { rng, alert, is_flapping, group_interval, posts: Vec::new() };
    match sender.rng.below(10) {
        0..2 => sender.prometheus(first, count, false),
        2..6 => sender.prometheus(first, count, true),
        6..9 => sender.job(first, count),
        _ => sender.script(first, count),
    }

    sender.posts.retain(|(at, _)| *at < until);
    sender.posts
}

fn every(step: Ms, from: Ms, until: Ms) -> impl Iterator<Item = Ms> {
    (from..until).step_by(step as usize)
}

impl Sender<'_> {
    fn length(&mut self) -> Ms {
        let lengths = [0, MINUTE, self.group_interval + MINUTE, 2 * self.group_interval + MINUTE, 25 * MINUTE];
        between(self.rng, 20 * SECOND, 90 * SECOND) + if self.is_flapping { 0 } else { self.rng.pick(&lengths) }
    }

    fn pause(&mut self) -> Ms {
        let pauses = [0, 2 * MINUTE, self.group_interval];
        between(self.rng, 25 * SECOND, 90 * SECOND) + if self.is_flapping { 0 } else { self.rng.pick(&pauses) }
    }

    fn plan(&self, starts_at: Option<Ms>, end: End, node: Option<usize>) -> Plan {
        Plan { alert: self.alert, starts_at, end, is_from_prometheus: false, node }
    }

    fn evaluate(&mut self, at: Ms, starts_at: Ms, end: End) {
        self.posts.push((at, Plan { is_from_prometheus: true, ..self.plan(Some(starts_at), end, None) }));
    }

    fn prometheus(&mut self, mut from: Ms, count: u64, is_pair: bool) {
        // For each replica, how late it posts, and how much later its start is.
        let lag = between(self.rng, 2 * SECOND, LAG_MAX);
        let replicas = [(0, 0), (lag, self.rng.pick(&[lag, lag, -3 * SECOND]))];
        let mut start = from;

        for _ in 0..count {
            let until = from + self.length();
            let is_resolved = self.rng.chance(75);
            // Without an end, it has either been restarted, or not been heard until the alert has expired.
            let is_restarted = !is_resolved && self.rng.chance(25);
            let next = match (is_resolved, is_restarted) {
                (true, _) => until + self.pause(),
                (_, true) => until + 30 * SECOND,
                _ => until + LIFETIME + self.pause(),
            };

            for &(lag, offset) in &replicas[..=usize::from(is_pair)] {
                let straggler = (lag > 0 && is_resolved && self.rng.chance(40)).then_some(until + SECOND);
                for at in every(MINUTE, from + lag, until + lag).chain(straggler) {
                    self.evaluate(at, start + offset, End::After(LIFETIME));
                }
                for at in every(MINUTE, until + lag, next - 5 * SECOND).take(if is_resolved { 3 } else { 0 }) {
                    self.evaluate(at, start + offset, End::At(until + lag));
                }
            }

            from = next;
            if is_resolved || is_restarted || self.rng.chance(50) {
                start = next;
            }
        }
    }

    /// It posts a failure without times, and an end without a start after each good run.
    fn job(&mut self, mut from: Ms, count: u64) {
        let node = self.rng.chance(60).then(|| self.rng.below(3));
        self.good_runs(5 * SECOND, from, node);

        // Some jobs never fail.
        for _ in 0..if self.rng.chance(10) { 0 } else { count } {
            let mut until = from + self.length();
            for at in every(JOB_INTERVAL, from, until - 5 * SECOND) {
                self.posts.push((at, self.plan(None, End::Absent, node)));
            }
            if self.rng.chance(20) {
                until += RESOLVE_TIMEOUT;
            }

            from = until + self.pause();
            self.good_runs(until, from, node);
        }
        self.good_runs(from, from + 15 * MINUTE, node);
    }

    fn good_runs(&mut self, from: Ms, until: Ms, node: Option<usize>) {
        for at in every(between(self.rng, 2 * MINUTE, 6 * MINUTE), from, until - 15 * SECOND) {
            let in_turn = node.map_or(0..3, |node| node..node + 1);
            for (at, node) in every(SECOND, at, until).zip(in_turn) {
                self.posts.push((at, self.plan(None, End::After(0), Some(node))));
            }
        }
    }

    /// It posts each event once with both times, perhaps when it is over.
    fn script(&mut self, mut from: Ms, count: u64) {
        for _ in 0..count {
            let until = from + self.length();
            let at = if self.rng.chance(40) { until } else { from } + between(self.rng, 0, 8 * SECOND);
            let node = self.rng.chance(50).then(|| self.rng.below(3));
            self.posts.push((at, self.plan(Some(from), End::At(until), node)));
            from = until + self.pause();
        }
    }
}
