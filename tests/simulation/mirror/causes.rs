//! Recognises the differences whose causes are known and stay (tests/simulation/known/README.md). Each needs its cause
//! in the life (generated test case), and its effect in the messages.

use super::{
    between::{Judge, Statement, statements},
    life::{Fault, GROUP_INTERVAL, Setting, Step},
    play::TAKEOVER,
    stage::{BEAT, rhythm},
};
use crate::scenario::{Ms, SECOND};

/// A and I of [`super::life::ALERTS`].
const TARGET: usize = 0;
const INHIBITOR: usize = 2;

impl Judge<'_> {
    /// When a node first read an old post that led to a false "resolved".
    pub fn first_old_post(&self) -> Option<Ms> {
        statements(self.ours).find_map(|ours| self.old_post_behind(ours))
    }

    /// If this is a false "resolved" for a post that ran out at a paused node: when the node read that post.
    pub fn old_post_behind(&self, ours: Statement<'_>) -> Option<Ms> {
        let do_posts_run_out = self.life.has(Setting::Prometheus) && !self.life.has(Setting::FarEnds);
        // A load balancer gives a paused node no posts.
        if ours.said.fires || !do_posts_run_out || self.life.has(Setting::LoadBalancer) {
            return None;
        }

        let rhythm = rhythm(self.life);
        self.steps_until(ours.at).find_map(|(read_at, step)| {
            let Step::Node(Fault::Resume, node @ Some(_)) = step else { return None };
            let (paused_at, _) =
                self.steps_until(read_at).rfind(|(_, step)| *step == Step::Node(Fault::Pause, node))?;
            let posted_by = read_at.checked_sub(rhythm.ends_after).filter(|at| *at >= paused_at)?;
            let next_post = read_at + rhythm.posts_every;

            let mut views = self.steady().views_of(ours.alert(), posted_by + BEAT..=ours.at + BEAT);
            let fires_on = views.all(|view| view.is_firing());
            (fires_on && ours.at < next_post + BEAT && self.is_taken_back(ours, next_post)).then_some(read_at)
        })
    }

    /// Whether the flush after the next post says "firing" again, if that is still due.
    fn is_taken_back(&self, end: Statement<'_>, next_post: Ms) -> bool {
        let span = end.at..next_post + GROUP_INTERVAL + TAKEOVER;
        let is_due = self.steady().views_of(end.alert(), span.clone()).all(|view| view.is_firing() && !view.is_muted);
        !is_due || end.beside(self.ours).any(|next| next.said.fires && span.contains(&next.at))
    }

    /// Whether the alert expired after the `page`, and the receiver refused that end until all nodes went down.
    pub fn has_lost_refused_end(&self, page: Statement<'_>, until: Ms) -> bool {
        let alert = page.alert();
        let takes_ends = page.integration() == 0 || self.life.has(Setting::ChatTakesEnds);

        let is_lost_at = |down_at: Ms| {
            let views = self.steady().views.range(page.at..=down_at);
            let mut ends = views.filter(|(_, views)| views[alert].is_flushed && !views[alert].is_firing()).peekable();
            let is_refused =
                ends.peek().is_some() && ends.all(|(at, _)| self.fails(page.integration(), at - BEAT..*at));
            is_refused && self.has_expired(alert, down_at) && !self.must_see_end(alert, down_at..until)
        };
        takes_ends && self.stops_until(until).filter(|at| *at > page.at).any(is_lost_at)
    }

    /// Whether this page, which Carillon sent at `sent_at`, has waited for the grace period of an inhibitor. Both alerts
    /// had expired when all nodes went down.
    pub fn waits_for_expired_inhibitor(&self, theirs: Statement<'_>, sent_at: Ms) -> bool {
        let Some(down_at) = self.stops_until(theirs.at).last() else { return false };
        let has_rule = self.steps_until(theirs.at).filter(|(_, step)| *step == Step::ReloadRule).count() % 2 == 0;
        let have_expired = self.has_expired(TARGET, down_at) && self.has_expired(INHIBITOR, down_at);

        let grace = rhythm(self.life).ends_after / 2;
        let started_since = sent_at.saturating_sub(grace + TAKEOVER).max(down_at);
        let is_in_grace = self.has_step(started_since..sent_at, |step| step == Step::Node(Fault::Start, None));

        theirs.alert() == TARGET && has_rule && have_expired && is_in_grace
    }

    /// When all processes ended.
    fn stops_until(&self, until: Ms) -> impl Iterator<Item = Ms> {
        let is_stop = |step: Step| matches!(step, Step::Node(Fault::Stop | Fault::Kill, None));
        self.steps_until(until).filter(move |(_, step)| is_stop(*step)).map(|(at, _)| at)
    }

    /// Whether the alert is over at this moment, and its sender has posted no resolution.
    fn has_expired(&self, alert: usize, at: Ms) -> bool {
        let changes = [Step::Fire(alert), Step::FireOld(alert), Step::Resolve(alert)];
        let last = self.steps_until(at).rfind(|(_, step)| changes.contains(step));
        let is_resolved = last.is_some_and(|(at, step)| step == Step::Resolve(alert) && !self.is_sender_silent(at));

        !is_resolved && self.steady().views.get(&at).is_some_and(|views| views[alert].fires == Some(false))
    }

    fn is_sender_silent(&self, at: Ms) -> bool {
        let back_at = self.steps_until(at).rev().find_map(|(since, step)| match step {
            Step::RestartSender(seconds) => Some(since + seconds * SECOND),
            _ => None,
        });
        back_at > Some(at)
    }
}

/// The messages here are the steady model's with one fault added, so that no change of the product moves them.
mod tests {
    use crate::{
        alertmanager::Differences,
        mirror::{
            compare::judge,
            life::{
                Fault::{Kill, Pause, Resume, Start, Stop},
                Life,
                Setting::{self, ChatTakesEnds, FarEnds, LoadBalancer, Prometheus, RarePosts, ThreeNodes},
                Step::{
                    self, Answer, Approach, Expire, Fire, FireOld, Flush, Node, Resolve, RestartSender, Silence, Wait,
                },
            },
            play,
        },
        scenario::{Ms, SECOND},
        twin::destinations::Delivery,
    };

    /// `damage` also gets the time at which a node last came back.
    fn is_found(settings: &[Setting], steps: &[Step], damage: impl FnOnce(&mut Vec<Delivery>, Ms)) -> bool {
        let life = Life { settings: settings.iter().copied().collect(), steps: steps.to_vec() };
        let (timeline, models) = play::lead(&life, Differences::ALL);
        let (back_at, _) = timeline.steps.iter().rfind(|(_, step)| step.brings_node_back()).unwrap();

        let mut ours = models[0].deliveries.clone();
        damage(&mut ours, *back_at);
        judge(&life, Differences::ALL, &timeline, &models, &ours).is_some()
    }

    /// Adds messages to the pager: so many seconds after the return, and whether the alert fires in them.
    fn says(messages: &[(u64, bool)]) -> impl FnOnce(&mut Vec<Delivery>, Ms) {
        move |ours, back_at| {
            for &(seconds, fires) in messages {
                let mut message = ours.iter().find(|page| page.integration() == 0).unwrap().clone();
                message.sent = back_at + seconds * SECOND;
                message.alerts[0].fires = fires;
                ours.push(message);
            }
        }
    }

    #[test]
    fn a_false_end_is_known_only_just_after_a_node_has_read_a_post_that_ran_out() {
        let site = [ThreeNodes, Prometheus, RarePosts];
        let long_pause = [Fire(1), Flush, Node(Pause, Some(0)), Flush, Node(Resume, Some(0))];
        let flap = [(10, false), (105, true)];
        assert!(!is_found(&site, &long_pause, says(&flap)));

        let short_pause = [Fire(1), Flush, Node(Pause, Some(0)), Wait, Node(Resume, Some(0))];
        let restart = [Fire(1), Flush, Node(Kill, Some(0)), Flush, Node(Start, Some(0))];
        assert!(is_found(&site, &short_pause, says(&flap)));
        assert!(is_found(&site, &restart, says(&flap)));
        for setting in [LoadBalancer, FarEnds] {
            assert!(is_found(&[ThreeNodes, Prometheus, RarePosts, setting], &long_pause, says(&flap)));
        }

        assert!(is_found(&site, &long_pause, says(&[(30, false), (105, true)])), "after the next post");
        assert!(is_found(&site, &long_pause, says(&[(10, false)])), "the incident stays closed");
        assert!(is_found(&site, &long_pause, says(&[(10, false), (105, true), (200, false)])), "a second one");
    }

    #[test]
    fn a_missing_second_page_is_known_only_where_an_expiry_was_refused_before_a_stop() {
        let life = |end, down, up| {
            let notified = [Fire(2), Fire(1), Node(Kill, None), Node(Start, None), Resolve(2)];
            [&notified[..], &[Answer(1, 400), end, Flush, Flush, Node(down, None), Node(up, None), Fire(1)]].concat()
        };
        let lacks_page = |index: usize| {
            move |ours: &mut Vec<Delivery>, back_at: Ms| {
                ours.retain(|one| one.sent < back_at || one.integration() != index)
            }
        };
        assert!(!is_found(&[ChatTakesEnds], &life(Expire(1), Kill, Start), lacks_page(1)));

        assert!(is_found(&[ChatTakesEnds], &life(Expire(1), Kill, Start), lacks_page(0)), "the pager took the end");
        assert!(is_found(&[], &life(Expire(1), Kill, Start), lacks_page(1)), "the chat takes no ends");
        assert!(is_found(&[ChatTakesEnds], &life(Expire(1), Pause, Resume), lacks_page(1)), "no process ended");
    }

    #[test]
    fn a_late_page_is_known_only_within_the_grace_period_of_an_expired_inhibitor() {
        let site = [Prometheus, RarePosts, Setting::SilencesHoldEnds];
        let life = |reload: Step| {
            let inhibited = [FireOld(1), Flush, Silence(1), FireOld(2), Fire(0), Resolve(1), Wait];
            [&inhibited[..], &[RestartSender(180), Resolve(2), Flush, reload, Approach, Node(Stop, None)]].concat()
        };
        let late_by = |seconds: u64| {
            move |ours: &mut Vec<Delivery>, back_at: Ms| {
                ours.iter_mut().filter(|one| one.sent >= back_at).for_each(|one| one.sent += seconds * SECOND);
            }
        };
        let expired = life(Step::Reload);
        assert!(!is_found(&site, &expired, late_by(23)));

        assert!(is_found(&site, &expired, late_by(60)));
        assert!(is_found(&site, &expired, |ours, back_at| ours.retain(|one| one.sent < back_at)));

        assert!(is_found(&site, &life(Step::ReloadRule), late_by(23)), "no rule inhibits");
    }
}
