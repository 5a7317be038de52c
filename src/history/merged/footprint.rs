//! Estimates how many bytes the parts of a [`MergedHistory`] take. The estimates include spare capacity, and what a web
//! page or a report builds from each part.

use super::{
    AlertTimeline, Attempts, Failure, Firing, JoinedOutcome, MergedHistory, Mute, NeverDelivered, Notified, Target,
    fallbacks::Alarm, firings::Piece,
};
use crate::{
    alert::Labels,
    history::decision_log::{FiringOutcome, Muted},
};

/// The estimated memory in bytes for one firing of an alert. It counts further copies, because a report or a timeline
/// also keeps each firing in a table and in a list.
pub const FIRING: usize = 3 * size_of::<Firing>();
/// Its record may be shared with other firings.
pub const OUTCOME: usize = size_of::<JoinedOutcome>() + size_of::<FiringOutcome>() / 2;
pub const PIECE: usize = size_of::<Piece>() * 3 / 2;
/// The estimated memory in bytes that the history needs per alert and receiver. It includes the web UI's explanation of
/// why that receiver was or was not notified of the alert.
pub const RECEIVER: usize = 200;
pub const NEVER_DELIVERED: usize = 3 * size_of::<NeverDelivered>();

pub fn alert(labels: &Labels) -> usize {
    2 * size_of::<AlertTimeline>() + labels.size()
}

pub fn mute(by: &Muted) -> usize {
    let reason = match by {
        Muted::Inhibited { labels, .. } => labels.as_ref().map_or(0, Labels::size),
        Muted::Silences(names) | Muted::MuteIntervals(names) | Muted::OutsideActiveIntervals(names) => {
            size_of_val(names.as_slice())
        }
    };
    2 * size_of::<Mute>() + size_of::<Muted>() + reason
}

/// Estimates the memory of a version of a silence from its `encoded` form.
pub fn silence(encoded: &[u8]) -> usize {
    500 + 2 * encoded.len()
}

pub fn target(target: &Target) -> usize {
    3 * size_of::<Target>() + target.group_key.len()
}

pub fn notification(sent: &Notified) -> usize {
    let alerts = size_of_val(&*sent.firing) + size_of_val(&*sent.resolved) + size_of_val(&*sent.cut);
    size_of::<Notified>() * 3 / 2 + alerts + sent.degradation.as_deref().map_or(0, str::len)
}

pub fn attempts(attempts: &Attempts) -> usize {
    // Their series has the same alerts once more, and those of them that were delivered before.
    let alerts = 3 * size_of_val(&*attempts.alerts) + 2 * size_of_val(&*attempts.resolved);
    size_of::<Failure>() + 2 * size_of::<Attempts>() + alerts + attempts.error.len()
}

pub fn alarm(labels: &Labels) -> usize {
    3 * size_of::<Alarm>() + labels.size()
}

/// Estimates the memory in bytes of what `history` has while it is collected. The notifications' destinations (`Target`)
/// are not included, because they are shared, and the caller counts them once.
pub fn history(history: &MergedHistory) -> usize {
    let timeline = |timeline: &AlertTimeline| {
        alert(&timeline.labels)
            + timeline.firings.len() * FIRING
            + timeline.outcomes.len() * OUTCOME
            + timeline.receivers.len() * RECEIVER
    };

    history.alerts.values().map(timeline).sum::<usize>()
        + history.notifications.iter().map(notification).sum::<usize>()
        + history.never_delivered.len() * NEVER_DELIVERED
}
