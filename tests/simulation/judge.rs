//! Checks the requests that the receiver got against the true state of the alerts. [`Knowledge`] decides whether a node
//! could have avoided a needless or wrong notification.

use std::collections::{BTreeMap, BTreeSet};

use crate::{
    flushes::{Flushes, TURNS},
    knowledge::Knowledge,
    losses, on_call, pager,
    paths::MARGIN,
    receiver::{End, Request, Status},
    scenario::{Ms, SECOND, Scenario},
    senders::Facts,
};

#[derive(Clone, Debug, Default)]
pub struct Verdict {
    pub needed: u64,
    pub duplicates: u64,
    pub stale: u64,
    pub falses: u64,
    pub silenced: u64,
    /// Messages that were needless or wrong, and no node could know it in time.
    pub unknown: u64,
    /// Of these, "resolved" for a firing alert.
    pub untrue: u64,
    /// Never notified, or the receiver ends up with the wrong status.
    pub lost: u64,
    pub coalesced: u64,
    /// Needless or wrong messages that an Alertmanager sent through no fault of a Carillon node.
    pub by_alertmanager: u64,
    /// Repeats and first notifications that came too late although nothing, or little, was wrong.
    pub late: u64,
    pub attempts: u64,
    /// From when a first notification was due to its arrival.
    pub delays: Vec<Ms>,
    pub violations: Vec<(Ms, String)>,
}

impl Verdict {
    pub fn violation(&mut self, at: Ms, text: String) {
        self.violations.push((at, text));
    }
}

/// What the receiver believes of one alert.
struct Belief<'a> {
    status: &'a Status,
    /// The message that said so last.
    by: usize,
}

/// What an alert's status in a message means to the receiver.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Standing {
    News,
    /// This earlier message had the same status.
    Repeated(usize),
    /// This earlier message had a newer status.
    Stale(usize),
    /// The end of a firing that was never notified and never due.
    Unheard,
}

struct Judge<'a> {
    scenario: &'a Scenario,
    facts: &'a Facts,
    requests: &'a [Request],
    knowledge: Knowledge<'a>,
    flushes: Flushes<'a>,
    beliefs: BTreeMap<(usize, usize), Belief<'a>>,
    /// Send times of the accepted messages, by integration and group.
    notified: BTreeMap<(usize, usize), Vec<Ms>>,
    /// The integrations and groups whose incident the last accepted message has closed.
    closed: BTreeSet<(usize, usize)>,
    /// Pairs of concurrent requests after which the status was already sent once more.
    settled: BTreeSet<(usize, usize)>,
    verdict: Verdict,
}

pub fn judge(scenario: &Scenario, facts: &Facts, all: &[Request]) -> Verdict {
    // Alarms have checks of their own.
    let mut requests = all.to_vec();
    requests.iter_mut().filter(|request| on_call::is_alarm(request)).for_each(|alarm| alarm.statuses.clear());
    let requests = &requests[..];
    let mut judge = Judge {
        scenario,
        facts,
        requests,
        knowledge: Knowledge { facts, requests, scenario },
        flushes: Flushes { scenario, facts, requests },
        beliefs: BTreeMap::new(),
        notified: BTreeMap::new(),
        closed: BTreeSet::new(),
        settled: BTreeSet::new(),
        verdict: Verdict { attempts: requests.len() as u64, ..Verdict::default() },
    };
    for id in taken(requests) {
        judge.message(id);
    }
    losses::find(scenario, facts, requests, &mut judge.verdict);
    pager::check(judge.knowledge, &mut judge.verdict);
    if scenario.class.on_call {
        on_call::check_reminders(scenario, facts, requests, &mut judge.verdict);
        on_call::check_alarms(Knowledge { facts, requests: all, scenario }, &mut judge.verdict);
    }
    judge.verdict
}

/// What the receiver took, in its order.
pub fn taken(requests: &[Request]) -> Vec<usize> {
    let mut taken: Vec<usize> = (0..requests.len()).filter(|id| requests[*id].taken.is_some()).collect();
    taken.sort_by_key(|id| (requests[*id].taken, *id));
    taken
}

impl Judge<'_> {
    fn message(&mut self, id: usize) {
        let message = &self.requests[id];
        let Some(first) = message.statuses.first() else { return };
        let group = (message.integration, self.facts.alerts[first.alert].group);
        let standings: Vec<(&Status, Standing)> =
            message.statuses.iter().map(|status| (status, self.standing(message, status))).collect();
        let is_news = standings.iter().any(|(_, standing)| *standing == Standing::News);
        let repeat_due = self.repeat_due(message, group);
        if let Some(due) = repeat_due.filter(|_| !is_news) {
            self.lateness(id, due);
        }
        let is_needed = is_news || repeat_due.is_some_and(|due| message.sent + on_time(self.scenario) >= due);
        self.verdict.needed += u64::from(is_needed);
        if self.knowledge.is_alertmanager(message) {
            self.alertmanager_message(id, &standings, is_needed);
        } else {
            // Whether each thing that is wrong with it could be known.
            let mut known = vec![self.falsehood(id), self.silence(id, is_news), self.staleness(id, &standings)];
            if !is_needed {
                known.push(self.needlessness(id, &standings));
            }
            if known.contains(&Some(false)) && !known.contains(&Some(true)) {
                self.verdict.unknown += 1;
            }
        }
        for status in &message.statuses {
            // The receiver believes the last message, even a wrong one.
            self.beliefs.insert((message.integration, status.alert), Belief { status, by: id });
        }
        self.notified.entry(group).or_default().push(message.sent);
        if message.closes_incident() {
            self.closed.insert(group);
        } else {
            self.closed.remove(&group);
        }
    }

    /// Carillon is blamed for what an Alertmanager sends if it could have prevented it: by delivering its log entry or
    /// its silence.
    fn alertmanager_message(&mut self, id: usize, standings: &[(&Status, Standing)], is_needed: bool) {
        let (message, knowledge, paths) = (&self.requests[id], self.knowledge, &self.facts.paths);
        let before = (0..id).filter(|other| knowledge.share_entry(message, &self.requests[*other]));
        let last = before.clone().max_by_key(|other| knowledge.learned(&self.requests[*other]));
        // Of two concurrent entries it keeps either.
        let is_concurrent = |other: usize, last: usize| {
            other != last && knowledge.learned(&self.requests[other]).saturating_add(MARGIN) >= self.requests[last].sent
        };
        let last = last.filter(|last| !before.clone().any(|other| is_concurrent(other, *last)));
        let copied = last.filter(|last| {
            let earlier = &self.requests[*last];
            !is_needed
                && !knowledge.is_alertmanager(earlier)
                && earlier.statuses.len() == standings.len()
                && standings.iter().all(|(_, standing)| *standing == Standing::Repeated(*last))
                && knowledge.of_each_other(id, *last)
        });
        // It applies silences before it waits.
        let muted = message.sent.saturating_sub(self.scenario.nodes as u64 * self.scenario.peer_timeout());
        let is_silenced = self.facts.silences.iter().any(|silence| {
            message.statuses.iter().any(|status| status.alert == silence.alert)
                && message.sent < silence.until
                && !paths.is_alertmanager(silence.process)
                && paths.runs(message.process()).iter().any(|(from, to)| *from < muted && message.sent <= *to)
                && paths.reaches(silence.process, silence.acknowledged, message.process(), muted)
        });
        let is_wrong = |(status, standing): &(&Status, Standing)| {
            matches!(standing, Standing::Stale(_))
                || (self.knowledge.is_alertmanager(message) && self.is_false_end(message, status))
        };
        if let Some(copied) = copied {
            self.verdict.duplicates += 1;
            self.verdict.violation(message.sent, format!("DUPLICATE message {id}: Alertmanager lacks entry {copied}"));
        } else if is_silenced {
            self.verdict.silenced += 1;
            self.verdict.violation(message.sent, format!("SILENCED message {id}: Alertmanager lacks the silence"));
        } else if !is_needed || standings.iter().any(is_wrong) {
            self.verdict.by_alertmanager += 1;
        }
    }

    /// Such a message is judged by itself. The "firing" that corrects it is news.
    fn is_false_end(&self, message: &Request, status: &Status) -> bool {
        let period = &self.facts.alerts[status.alert].periods[status.period as usize];
        let expires = period.accepted.iter().map(|post| post.ends_at).max().filter(|_| !period.is_explicit);
        !status.firing && message.sent < expires.unwrap_or(period.ends)
    }

    fn standing(&self, message: &Request, status: &Status) -> Standing {
        // Alertmanager compares with the last message. It sends a firing alert that this lacked, and any new end in an open group.
        let group = |alert: usize| self.facts.alerts[alert].group;
        let beliefs = self.beliefs.iter().filter(|((integration, alert), _)| {
            *integration == message.integration && group(*alert) == group(status.alert)
        });
        let last = beliefs.map(|(_, belief)| belief.by).max().map_or(&[][..], |id| &self.requests[id].statuses);
        let (is_open, was_in_last) =
            (last.iter().any(|told| told.firing), last.iter().any(|told| told.alert == status.alert));
        let Some(belief) = self.beliefs.get(&(message.integration, status.alert)) else {
            return if status.firing || self.was_due(status) || is_open { Standing::News } else { Standing::Unheard };
        };
        let known = belief.status;
        if status.rank() < known.rank() && self.is_false_end(&self.requests[belief.by], known) {
            return Standing::News;
        }
        if status.rank() < known.rank() {
            return Standing::Stale(belief.by);
        }
        let is_news = match (known.firing, status.firing) {
            (true, true) => {
                !was_in_last
                    || self.closed.contains(&(message.integration, group(status.alert)))
                    || self.was_seen_to_end(status.alert, known.period, status.period)
                    || self.was_silenced(status.alert, self.requests[belief.by].sent, message.sent)
            }
            (false, false) => status.period > known.period && (self.was_due(status) || is_open),
            (true, false) | (false, true) => true,
        };
        if is_news { Standing::News } else { Standing::Repeated(belief.by) }
    }

    /// Whether a flush can have fallen into this firing, which is over.
    fn was_due(&self, status: &Status) -> bool {
        let life = &self.facts.alerts[status.alert];
        let Some(period) = life.periods.get(status.period as usize) else { return false };
        let accepted = period.accepted.first().map_or(period.starts, |post| post.at);
        // For the nodes it fires until one of them receives the end.
        let ended = period.ended.first().map_or(period.ends, |post| post.at.max(period.ends));
        // If its sender just stops, the last post may expire between a flush and its request.
        let expiry = period.accepted.iter().map(|post| post.ends_at).max().filter(|_| !period.is_explicit);
        self.flushes.may_begin(life.group, accepted, ended)
            || expiry.is_some_and(|at| self.flushes.may_begin(life.group, at.saturating_sub(TURNS), at))
    }

    /// Whether a flush can have fallen between the end of one of these firings and the next one.
    fn was_seen_to_end(&self, alert: usize, from: u32, to: u32) -> bool {
        let life = &self.facts.alerts[alert];
        let gaps = life.periods.windows(2).skip(from as usize).take(to.saturating_sub(from) as usize);
        gaps.into_iter().any(|pair| self.flushes.may_fall(life.group, pair[0].ends, pair[1].starts))
    }

    /// Whether a silence has ended between these notifications that kept the alert quiet for a flush interval: what still
    /// fires is notified again.
    fn was_silenced(&self, alert: usize, notified: Ms, now: Ms) -> bool {
        let least = self.scenario.group_interval.saturating_sub(MARGIN);
        let ended = |from: Ms, until: Ms| until <= now + MARGIN && until > notified && until >= from + least;
        let silences = self.facts.silences.iter().filter(|s| s.alert == alert).map(|s| (s.acknowledged, s.until));
        // One that was ended early where nobody knew it runs out.
        let planned = self.facts.quiet.iter().filter(|(of, ..)| *of == alert).map(|(_, from, until)| (*from, *until));
        silences.chain(planned).any(|(from, until)| ended(from, until))
    }

    /// When a repeat of the message's group is due, if anything in it fires.
    fn repeat_due(&self, message: &Request, group: (usize, usize)) -> Option<Ms> {
        let notified = self.notified.get(&group).filter(|_| message.statuses.iter().any(|status| status.firing))?;
        // Messages that were sent later but accepted earlier do not count.
        let last = notified.iter().filter(|notified| **notified <= message.sent).max()?;
        Some(last + self.scenario.repeat_interval)
    }

    fn lateness(&mut self, id: usize, due: Ms) {
        let (message, on_time) = (&self.requests[id], on_time(self.scenario));
        // The previous notification was on time, unless its node was paused or ends waited for an orphaned request: one
        // whose sender died before it could publish the result.
        let is_left_behind = |request: &Request| {
            let runs = self.facts.paths.runs(request.process());
            runs.last().is_some_and(|(_, died)| *died <= request.until().saturating_add(MARGIN))
        };
        let ends_wait = if self.requests.iter().any(is_left_behind) { ENDS_WAIT } else { 0 };
        let calm = self.scenario.calm_from + on_time + ends_wait;
        let was_notified_in_calm = due > calm + self.scenario.repeat_interval;
        // Alertmanager repeats at the first flush after the interval, and then waits for its position.
        let turns = self.scenario.group_interval + self.scenario.nodes as u64 * self.scenario.peer_timeout();
        let on_time = on_time + if self.scenario.class.migration { turns } else { 0 };
        let is_muted = |alert: usize| self.facts.quiet.iter().any(|(of, _, to)| *of == alert && *to > due - on_time);
        if was_notified_in_calm
            && !message.statuses.iter().any(|status| is_muted(status.alert))
            && !self.had_own_rhythm(message, due - self.scenario.repeat_interval)
            && self.scenario.class.is_receiver_well()
            && message.sent > due + on_time
        {
            self.verdict.late += 1;
            let text = format!("LATE message {id}: a repeat that was due {} ms ago", message.sent - due);
            self.verdict.violation(message.sent, text);
        }
    }

    /// Whether the notification sent at `notified` came from a node that had started or resumed since the previous one.
    /// Such a node has its own flush times and may send late.
    fn had_own_rhythm(&self, message: &Request, notified: Ms) -> bool {
        let group = |request: &Request| request.statuses.first().map(|status| self.facts.alerts[status.alert].group);
        let of_group =
            |request: &&Request| request.integration == message.integration && group(request) == group(message);
        let earlier = self.requests.iter().filter(of_group).filter(|request| request.sent <= notified);
        let Some(last) = earlier.clone().max_by_key(|request| request.sent) else { return false };
        let before = earlier.map(|request| request.sent).filter(|sent| *sent < last.sent).max().unwrap_or(0);
        let runs = self.facts.paths.runs(last.process());
        runs.into_iter().any(|(from, _)| from > before && from <= last.sent)
    }

    /// Checks for "resolved" of a firing alert. Returns whether the node could know; `None` if there is none.
    fn falsehood(&mut self, id: usize) -> Option<bool> {
        let message = &self.requests[id];
        let fires = |status: &&Status| !status.firing && self.facts.firing_at(status.alert, message.sent).is_some();
        let firing_at: Vec<usize> = message.statuses.iter().filter(fires).map(|status| status.alert).collect();
        let known: Vec<usize> =
            firing_at.iter().copied().filter(|alert| self.knowledge.of_firing(message, *alert)).collect();
        if !known.is_empty() {
            self.verdict.falses += 1;
            let text = format!("FALSE message {id}: {known:?} resolved, and it could be known that they fire");
            self.verdict.violation(message.sent, text);
        } else if !firing_at.is_empty() {
            self.verdict.untrue += 1;
        }
        (!firing_at.is_empty()).then_some(!known.is_empty())
    }

    /// Firing under an acknowledged silence. Returns as [`Judge::falsehood`].
    ///
    /// An alert under `ACK!` is never the reason for a reminder, and reaches no further receiver. It is listed to one that
    /// believes it firing, and notified to one that was sent its end meanwhile.
    fn silence(&mut self, id: usize, is_news: bool) -> Option<bool> {
        let message = &self.requests[id];
        let firing = message.statuses.iter().filter(|status| status.firing);
        let has_reason = is_news
            || firing.clone().any(|status| !self.knowledge.of_silences(id, status.alert, false).contains(&true));
        let of = |status: &Status| {
            let belief = self.beliefs.get(&(message.integration, status.alert)).filter(|_| has_reason);
            let acks =
                self.facts.silences.iter().filter(|s| s.is_ack && s.alert == status.alert && message.sent < s.until);
            let since = acks.map(|ack| ack.acknowledged).min();
            let is_excused = belief.is_some_and(|belief| {
                belief.status.firing || self.requests[belief.by].taken.map(|at| at + MARGIN) >= since
            });
            self.knowledge.of_silences(id, status.alert, is_excused)
        };
        let silences: Vec<bool> = firing.flat_map(of).collect();
        let is_known = silences.contains(&true);
        if is_known {
            self.verdict.silenced += 1;
            self.verdict
                .violation(message.sent, format!("SILENCED message {id}: firing under an acknowledged silence"));
        }
        (!silences.is_empty()).then_some(is_known)
    }

    /// Checks for a status older than one that the receiver has. Returns as [`Judge::falsehood`].
    fn staleness(&mut self, id: usize, standings: &[(&Status, Standing)]) -> Option<bool> {
        let message = &self.requests[id];
        let stale: Vec<(&Status, usize)> = standings
            .iter()
            .filter_map(
                |(status, standing)| if let Standing::Stale(by) = standing { Some((*status, *by)) } else { None },
            )
            .collect();
        let could_know = |(status, by): &&(&Status, usize)| {
            if self.knowledge.is_undecidable(message, status, &self.requests[*by]) {
                return false;
            }
            let is_overtaken = *by > id && self.overtakes(*by, id);
            // A firing that was missed is sent although it is over.
            let is_told = |request: &Request| {
                request.integration == message.integration
                    && request.end() == Some(End::Ok)
                    && request.statuses.iter().any(|told| (told.alert, told.period) == (status.alert, status.period))
            };
            if is_overtaken && status.firing && !self.requests[..id].iter().any(is_told) {
                return false;
            }
            self.knowledge.of_each_other(id, *by) && !is_overtaken || self.knowledge.of_newer_status(message, status)
        };
        let known: Vec<String> =
            stale.iter().filter(could_know).map(|(status, by)| format!("{status} after message {by}")).collect();
        if !known.is_empty() {
            self.verdict.stale += 1;
            self.verdict.violation(message.sent, format!("STALE message {id}: {}", known.join(", ")));
        }
        (!stale.is_empty()).then_some(!known.is_empty())
    }

    /// Nothing in it is news. Returns as [`Judge::falsehood`].
    fn needlessness(&mut self, id: usize, standings: &[(&Status, Standing)]) -> Option<bool> {
        let mut earlier = Vec::new();
        for (_, standing) in standings {
            match standing {
                Standing::Repeated(by) => earlier.push(*by),
                Standing::Unheard => {}
                Standing::News | Standing::Stale(_) => return None,
            }
        }
        let has_run_out = |(status, standing): &(&Status, Standing)| matches!(standing, Standing::Repeated(by) if self.knowledge.has_run_out(&self.requests[id], status, self.requests[*by].sent));
        let is_known = earlier.iter().all(|by| self.knowledge.of_each_other(id, *by))
            && !standings.iter().any(has_run_out)
            && !self.settles(id, &earlier);
        if is_known {
            self.verdict.duplicates += 1;
            let text = if earlier.is_empty() { "tells ends of what was not told".into() } else { list(&earlier) };
            self.verdict.violation(self.requests[id].sent, format!("DUPLICATE message {id}: {text}"));
        }
        Some(is_known)
    }

    /// Whether the message repeats the status after two conflicting requests of unknown order: they overlapped within
    /// the clocks' error, and the later sender could not know of the earlier one or could not wait for it. An
    /// Alertmanager does not log what it knew.
    fn settles(&mut self, id: usize, earlier: &[usize]) -> bool {
        let alerts: BTreeSet<usize> = self.requests[id].statuses.iter().map(|status| status.alert).collect();
        let is_such = |by: usize, other: usize| {
            let (one, two) = (&self.requests[by], &self.requests[other]);
            let differ =
                |a: &Status, b: &Status| a.alert == b.alert && a.rank() != b.rank() && alerts.contains(&a.alert);
            let conflict_on_alert = one.statuses.iter().any(|a| two.statuses.iter().any(|b| differ(a, b)));
            let conflict_on_incident = self.knowledge.share_entry(one, two)
                && !one.closes_incident()
                && two.closes_incident()
                && two.end() == Some(End::Ok);
            let margin = MARGIN + self.knowledge.disagreement(one, two);
            other != id
                && one.integration == two.integration
                && two.end().is_none_or(|end| end.may_be_taken())
                && one.sent <= self.knowledge.learned(two).saturating_add(margin)
                && two.sent <= self.knowledge.learned(one).saturating_add(margin)
                && (conflict_on_alert || conflict_on_incident)
                && (!self.knowledge.of_each_other(by, other)
                    || self.knowledge.is_alertmanager(&self.requests[by.max(other)])
                    || self.overtakes(by.max(other), by.min(other)))
        };
        let pairs = earlier.iter().flat_map(|by| (0..self.requests.len()).map(|other| (*by, other)));
        let mut pairs = pairs.filter(|(by, other)| is_such(*by, *other)).map(|(a, b)| (a.min(b), a.max(b)));
        let unsettled = pairs.find(|pair| !self.settled.contains(pair));
        unsettled.is_some_and(|pair| self.settled.insert(pair))
    }

    /// Whether a request has a new firing while an earlier one is unanswered for `group_interval`. New firings wait no
    /// longer.
    fn overtakes(&self, id: usize, earlier: usize) -> bool {
        if self.requests[id].sent + on_time(self.scenario) < self.requests[earlier].sent + self.scenario.group_interval
        {
            return false;
        }
        let of_integration = |request: &&Request| request.integration == self.requests[id].integration;
        let before = || self.requests[..id].iter().filter(of_integration).flat_map(|request| &request.statuses);
        let posted = |status: &Status| {
            before().any(|notified| (notified.alert, notified.rank()) == (status.alert, status.rank()))
        };
        self.requests[id].statuses.iter().any(|status| status.firing && !posted(status))
    }
}

/// How long resolutions wait for a request whose sender has died.
const ENDS_WAIT: Ms = 60 * SECOND;

/// Tolerance for repeats: the previous notification may have been delayed by questions and positions.
fn on_time(scenario: &Scenario) -> Ms {
    (scenario.group_interval / 2).min(5 * SECOND) + SECOND
}

fn list(ids: &[usize]) -> String {
    let ids: Vec<String> = ids.iter().map(usize::to_string).collect();
    format!("repeats {}", ids.join(", "))
}

/// The life of a request, for the trace.
pub fn lines(id: usize, request: &Request) -> Vec<(Ms, String)> {
    let statuses: Vec<String> = request.statuses.iter().map(Status::to_string).collect();
    let head = format!("message {id} n{} hook {}", request.node, request.integration);
    let mut lines = vec![(request.sent, format!("{head} > {} ({})", statuses.join(", "), request.reason))];
    lines.extend(request.taken.map(|at| (at, format!("{head} * taken"))));
    lines.extend(request.ended.map(|(at, end)| (at, format!("{head} | {end:?}"))));
    lines
}
