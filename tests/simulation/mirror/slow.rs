//! What the manual promises to an integration that is slow or hangs. Its messages cannot equal the model's, because
//! Carillon cuts a request off at other moments than Alertmanager does. So less is asked of it: it gets no alert that
//! was muted at its flush, no untrue "resolved", and has the true state when it is back. A working integration beside
//! it must equal the model. No node fails in a life (generated test case) once an integration is slow.

use super::{
    life::{ALERTS, Life, Setting, Step},
    play::{Course, Timeline},
    silenced_ends::is_kept_open,
    stage::BEAT,
};
use crate::{
    scenario::Ms,
    twin::{
        destinations::{Delivery, Said},
        life::MINUTE,
    },
};

/// The sender surely learns of a message that is accepted within this time.
const FIRST_LIMIT: Ms = MINUTE;

/// The kind of the first promise that the messages break.
pub fn broken_promise(life: &Life, timeline: &Timeline, model: &Course, ours: &[Delivery]) -> Option<&'static str> {
    let mut slow = ours.iter().filter(|message| life.is_slow(message.integration()));
    let falsehood =
        slow.find_map(|message| message.alerts.iter().find_map(|said| untrue(timeline, model, *said, message)));
    if falsehood.is_some() || !timeline.is_mended {
        return falsehood;
    }

    let mut integrations = (0..2).filter(|index| life.is_slow(*index));
    integrations
        .find_map(|index| (0..ALERTS.len()).find_map(|alert| wrong_at_end(life, timeline, model, ours, index, alert)))
}

/// Removes the ends that only a slow integration has kept in the group, and the messages that had no other reason.
///
/// As in Alertmanager, an end that a flush has not sent stays until all integrations have succeeded, and is listed
/// meanwhile. For how long depends on when the slow request is cut off.
pub fn without_leftover_ends(life: &Life, model: &Course, messages: &[Delivery]) -> Vec<Delivery> {
    let mut kept: Vec<Delivery> = Vec::new();
    for message in messages {
        let earlier: Vec<&Delivery> =
            kept.iter().filter(|one| one.url == message.url && one.group_key == message.group_key).collect();
        let mut alerts = message.alerts.clone();
        alerts.retain(|said| !is_leftover(model, &earlier, *said, message.sent));

        let last = earlier.last();
        let is_in_last = |said: &Said| last.is_some_and(|last| has_as_firing(last, said));
        let has_news = alerts.iter().any(|said| !said.fires || !is_in_last(said));
        let is_repeat_due = last.is_some_and(|last| last.sent + life.repeat_interval() <= message.sent + BEAT);
        let is_repeat = is_repeat_due && !alerts.is_empty();
        if has_news || is_repeat || alerts.len() == message.alerts.len() {
            kept.push(Delivery { alerts, ..message.clone() });
        }
    }
    kept
}

/// Whether this is an old end, of a firing that the `earlier` messages did not include.
fn is_leftover(model: &Course, earlier: &[&Delivery], said: Said, sent: Ms) -> bool {
    let last = earlier.iter().rev().flat_map(|one| &one.alerts).find(|other| other.alert == said.alert);
    let is_known = last.is_some_and(|last| last.fires || *last == said);
    !said.fires && !is_known && was_flushed_as_over(model, said.alert.0, sent)
}

fn has_as_firing(message: &Delivery, said: &Said) -> bool {
    message.alerts.iter().any(|other| other.alert == said.alert && other.fires)
}

/// Whether a flush before that of the message has found the alert over, and it has not fired since.
fn was_flushed_as_over(model: &Course, alert: usize, sent: Ms) -> bool {
    let mut since_end = model.views.range(..=sent).rev().take_while(|(_, views)| views[alert].fires != Some(true));
    since_end.any(|(at, views)| views[alert].is_flushed && at + BEAT <= sent)
}

/// A message has the content of the moment at which its request began, and the firings that are still due and
/// undelivered.
fn untrue(timeline: &Timeline, model: &Course, said: Said, message: &Delivery) -> Option<&'static str> {
    let sent = message.sent;
    let views = |from: Ms| model.views_of(said.alert.0, from..=sent + BEAT);

    if said.fires && !message.is_retry && [sent - BEAT, sent].iter().all(|at| timeline.is_silenced(said.alert.0, *at)) {
        return Some("a slow receiver's first attempt has a silenced alert");
    }

    // A retry ignores a silence that began after its flush, and any attempt ignores such an inhibition.
    let last_flush = model.views.range(..sent).rfind(|(_, views)| views[said.alert.0].is_flushed);
    let due_at = last_flush.map_or(sent, |(at, _)| *at);
    if said.fires && views(due_at - BEAT).all(|view| view.is_muted) {
        return Some("a slow receiver gets a muted alert");
    }
    if said.fires && !views(0).any(|view| view.fires == Some(true) && !view.is_muted) {
        return Some("a slow receiver gets a firing that was never due");
    }

    // The model is looked at once in a beat, and a flap is shorter.
    let is_flap = |(at, step): &(Ms, Step)| *step == Step::Flap(said.alert.0) && at.abs_diff(sent) <= BEAT;
    if !said.fires && !timeline.steps.iter().any(is_flap) && views(sent - BEAT).all(|view| view.fires == Some(true)) {
        return Some("a slow receiver gets \"resolved\" for what fires");
    }
    None
}

/// When the receiver works again, it ends up with the true state.
fn wrong_at_end(
    life: &Life,
    timeline: &Timeline,
    model: &Course,
    ours: &[Delivery],
    index: usize,
    alert: usize,
) -> Option<&'static str> {
    let view = model.last_view_of(alert)?;
    if view.is_muted || life.team_of(ALERTS[alert]) == "nobody" {
        return None;
    }

    let mut messages = ours.iter().rev().filter(|message| message.integration() == index);
    let last = messages.find_map(|message| Some((message, message.alerts.iter().find(|said| said.alert.0 == alert)?)));
    let is_open = last.is_some_and(|(_, said)| said.fires);
    if view.fires == Some(true) {
        return (!is_open).then_some("a slow receiver never gets a lasting firing");
    }

    // As in Alertmanager, a request that was cut off counts as not delivered, so no "resolved" follows it.
    let was_answered = last.is_some_and(|(message, _)| message.at - message.sent < FIRST_LIMIT);
    let takes_ends = index == 0 || life.has(Setting::ChatTakesEnds);
    let is_kept_open = last.is_some_and(|(message, _)| is_kept_open(life, timeline, model, ours, message, alert));
    (is_open && was_answered && takes_ends && !is_kept_open).then_some("a slow receiver's incident is left open")
}
