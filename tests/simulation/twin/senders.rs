//! What senders post, and what they mean by it. Both are the same for either program.

use super::life::{DAY, Ends, Life, MINUTE, NEVER, Problem, Resolves, Sender, Starts, What};
use crate::{
    process::Wall,
    scenario::{Ms, SECOND},
};

/// How long Prometheus repeats a resolution.
const REPEATS_ENDS: Ms = 15 * MINUTE;
const LONG_AGO: Wall = -2000 * DAY.cast_signed();

/// One request, with all instances of the problem.
#[derive(Clone, Copy, Debug)]
pub struct Posting {
    pub at: Ms,
    /// The number of the firing. It travels as an annotation.
    pub firing: usize,
    pub starts_at: Option<Wall>,
    pub ends_at: Option<Wall>,
}

/// One firing as its sender means it.
#[derive(Clone, Copy, Debug)]
pub struct Firing {
    /// Its first post.
    pub from: Ms,
    /// It is over.
    pub to: Ms,
    /// Its sender has said so, or its last post has run out.
    pub said_over: Ms,
    /// Its last firing post runs out.
    pub valid_until: Ms,
    /// When that post was made.
    pub last_post: Ms,
}

#[derive(Default)]
pub struct Reports {
    /// In the order of time.
    pub postings: Vec<Posting>,
    pub firings: Vec<Firing>,
}

/// Everything that the problem's sender posts before `until`.
pub fn reports(life: &Life, problem: &Problem, until: Ms) -> Reports {
    let mut reports = Reports::default();
    match problem.sender {
        Sender::Prometheus { .. } => reports.by_prometheus(life, problem, until),
        Sender::Script { .. } => reports.by_script(life, problem, until),
    }
    reports.postings.sort_by_key(|posting| posting.at);
    reports
}

/// When a replica of Prometheus is down, or with `None` a script.
fn downtimes(life: &Life, of: Option<usize>) -> Vec<(Ms, Ms)> {
    let is_down = |what: &What| match what {
        What::Reboot { with_senders, .. } => *with_senders,
        What::PrometheusDown { replica } => of.is_some() && (replica.is_none() || *replica == of),
        _ => false,
    };
    life.events.iter().filter(|event| is_down(&event.what)).map(|event| (event.at, event.end())).collect()
}

/// The first moment from `at` on that is in no downtime.
fn next_up(downtimes: &[(Ms, Ms)], at: Ms) -> Ms {
    downtimes.iter().find(|(from, to)| (*from..*to).contains(&at)).map_or(at, |(_, to)| next_up(downtimes, *to))
}

/// What the senders' clock shows.
fn clock(life: &Life, at: Ms) -> Wall {
    let errors =
        life.events.iter().filter(|event| (event.at..event.end()).contains(&at)).map(|event| match event.what {
            What::Clock { by, with_senders: true, .. } => by,
            _ => 0,
        });
    at.cast_signed() + errors.sum::<i64>()
}

impl Reports {
    fn by_prometheus(&mut self, life: &Life, problem: &Problem, until: Ms) {
        let Sender::Prometheus { evaluates, resends, pending, replicas } = problem.sender else { return };
        let lifetime = 4 * evaluates.max(resends);
        self.firings = problem
            .spans
            .iter()
            .map(|&(_, to)| Firing { from: to, to, said_over: 0, valid_until: 0, last_post: 0 })
            .collect();
        for replica in 0..replicas {
            let downtimes = downtimes(life, Some(replica));
            // The alert as this replica has it, and when it was last posted.
            let mut alert: Option<(Posting, Option<Ms>)> = None;
            let (mut at, mut up_since) = (evaluates * (replica as u64 + 1) / 3, 0);
            while at < until {
                let up = next_up(&downtimes, at);
                if up > at || downtimes.iter().any(|(_, to)| up_since < *to && *to <= at) {
                    (alert, at, up_since) = (None, up, up);
                }
                let now = clock(life, at);
                let is_firing =
                    |(from, to): &(Ms, Ms)| (*from..*to).contains(&at) && (up_since == 0 || at >= up_since + pending);
                match (problem.spans.iter().position(is_firing), &mut alert) {
                    (Some(firing), Some((known, _))) if known.ends_at.is_none() => known.firing = firing,
                    (Some(firing), _) => {
                        alert = Some((Posting { at, firing, starts_at: Some(now), ends_at: None }, None))
                    }
                    (None, Some((known, posted))) if known.ends_at.is_none() => {
                        (known.at, known.ends_at, *posted) = (at, Some(now), None)
                    }
                    (None, Some((known, _))) if at > known.at + REPEATS_ENDS => alert = None,
                    (None, _) => {}
                }
                if let Some((known, posted)) =
                    alert.as_mut().filter(|(_, posted)| posted.is_none_or(|last| at >= last + resends))
                {
                    *posted = Some(at);
                    self.postings.push(Posting {
                        at,
                        ends_at: known.ends_at.or(Some(now + lifetime.cast_signed())),
                        ..*known
                    });
                    let firing = &mut self.firings[known.firing];
                    if known.ends_at.is_none() {
                        (firing.from, firing.valid_until) =
                            (firing.from.min(at), firing.valid_until.max(at + lifetime));
                        firing.last_post = firing.last_post.max(at);
                    } else {
                        firing.said_over = firing.said_over.max(known.at);
                    }
                }
                at += evaluates;
            }
        }
        for firing in self.firings.iter_mut().filter(|firing| firing.said_over == 0) {
            firing.said_over = firing.valid_until.max(firing.to);
        }
    }

    fn by_script(&mut self, life: &Life, problem: &Problem, until: Ms) {
        let Sender::Script { repeats, starts, ends, resolves } = problem.sender else { return };
        let downtimes = downtimes(life, None);
        for &(from, to) in &problem.spans {
            let from = next_up(&downtimes, from);
            if from >= to || self.firings.last().is_some_and(|last| from <= last.said_over + SECOND) {
                continue;
            }
            let (firing, began) = (self.firings.len(), clock(life, from));
            let start_of = |at: Ms| match starts {
                Starts::Unsaid if ends == Ends::Unsaid => None,
                Starts::Unsaid | Starts::AtEachPost => Some(clock(life, at)),
                Starts::Truly => Some(began),
                Starts::LongAgo => Some(LONG_AGO),
            };
            let (mut at, mut last, mut valid_until) = (from, from, NEVER);
            while at < to.min(until) {
                let lifetime = match ends {
                    Ends::Unsaid => None,
                    Ends::Extended(_) if at > from => Some(DAY),
                    Ends::After(time) | Ends::Extended(time) => Some(time),
                };
                let ends_at = lifetime.map(|time| clock(life, at) + time.cast_signed());
                self.postings.push(Posting { at, firing, starts_at: start_of(at), ends_at });
                (last, valid_until) = (at, at + lifetime.unwrap_or(life.files[0].resolve_timeout));
                at = repeats.map_or(NEVER, |every| next_up(&downtimes, at + every));
            }
            let mut over = Firing {
                from,
                to: if at < to { to } else { valid_until },
                said_over: valid_until,
                valid_until,
                last_post: last,
            };
            let at = next_up(&downtimes, to);
            if resolves != Resolves::Never && at < valid_until {
                let now = clock(life, at);
                let (starts_at, ends_at) = match resolves {
                    Resolves::Never | Resolves::Now => (start_of(from), now),
                    Resolves::Soon => (start_of(from), now + 2000),
                    Resolves::LongAgo => (None, LONG_AGO),
                    Resolves::Backdated => (Some(began), (clock(life, last) - 1000).max(began + 1)),
                };
                self.postings.push(Posting { at, firing, starts_at, ends_at: Some(ends_at) });
                (over.to, over.said_over) = (to, at);
            }
            self.firings.push(Firing { said_over: over.said_over.max(over.to), ..over });
        }
    }
}
