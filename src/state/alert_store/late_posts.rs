//! Classifies posts that may have waited in a socket while this process was paused. They are handled in any order, and
//! a resolution may look like a firing that has expired since.

use crate::{
    alert::{Alert, END_REPEATED_FOR, Posted},
    base::clock::{self, Time},
};

/// The most likely meaning of a late post.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Late {
    /// Something newer is known already.
    Old,
    /// The sender ended the alert; the end counts from this moment.
    End(Time),
    /// The alert fires again after its known end, since this moment.
    Anew(Time),
    /// The alert fired when the post was sent. `updated_at` estimates that time, so that `ends_at - updated_at` stays
    /// the lifetime that the sender gives. If the lifetime is unknown, it is the latest possible time.
    Fires { updated_at: Time },
}

/// Classifies a post. The process was paused from `stopped_at` until shortly before `now`.
pub(super) fn classify(posted: &Posted<'_>, known: Option<&Alert>, stopped_at: Time, now: Time) -> Late {
    let latest = posted.ends_at.min(now).max(stopped_at);
    let Some(alert) = known.filter(|alert| !alert.explicit) else {
        let anew = known.and_then(|ended| sent_after_end(posted, ended, now));
        // Example: the pause began at 95, and the alert ended at 107. A post that gives an earlier start was sent before that.
        let ended_later = |end: Time| end > stopped_at && (posted.starts_at < end || !posted.start_given);
        let is_old = posted.ends_at > stopped_at && known.and_then(|ended| ended.ends_at).is_some_and(ended_later);
        return anew.map_or(if is_old { Late::Old } else { Late::Fires { updated_at: latest } }, Late::Anew);
    };
    // It was over when it was sent, and nothing that is known can have overtaken it.
    if posted.ends_at <= stopped_at && alert.updated_at < stopped_at {
        return Late::End(stopped_at);
    }
    // In doubt a distant end gives way, as in Alertmanager: its sender will not resolve it twice.
    let is_distant = !alert.timeout && alert.ends_at.is_some_and(|end| end - now > END_REPEATED_FOR);
    if is_distant && alert.accepted_at < stopped_at && posted.ends_at <= now && posted.is_from_script() {
        return Late::End(latest);
    }
    if posted.start_given && posted.starts_at < alert.newest_start() {
        return Late::Old;
    }
    // The lifetime is unknown for an alert that first arrived after the pause began.
    let Some(end) = alert.ends_at.filter(|_| alert.accepted_at < stopped_at) else {
        // The ends of two firing posts are no further apart than the pause was long.
        let cuts_short = alert.ends_at.is_some_and(|end| end - posted.ends_at > now - stopped_at + clock::TOLERANCE);
        let is_end = cuts_short && (alert.accepted_at..=now).contains(&posted.ends_at);
        return if is_end { Late::End(latest) } else { Late::Fires { updated_at: alert.updated_at.max(latest) } };
    };
    let life = end - alert.updated_at;
    // A firing post ends at least three quarters of the lifetime after it was sent. An earlier end is a resolution.
    if posted.ends_at > now || posted.ends_at - stopped_at >= life * 3 / 4 {
        // An end from `resolve_timeout` counts from now, and says nothing. A start within the pause does.
        let began_meanwhile = posted.timeout && posted.starts_at > stopped_at;
        let sent = if began_meanwhile { Some(posted.starts_at) } else { posted.ends_at.checked_sub_signed(life) };
        // A much longer lifetime than before dates nothing, and must not make an end from the pause look old.
        let sent = sent.filter(|sent| *sent - now <= life).unwrap_or(stopped_at);
        return Late::Fires { updated_at: alert.updated_at.max(sent).min(now) };
    }
    if posted.ends_at < alert.updated_at { Late::Old } else { Late::End(posted.ends_at.max(stopped_at)) }
}

/// When a firing post was sent, if it counts as later than the alert's end. Its start may be any old date, but no post of
/// the last firing had a longer lifetime than from the first one to the furthest end.
fn sent_after_end(posted: &Posted<'_>, ended: &Alert, now: Time) -> Option<Time> {
    let (end, fires_until) = (ended.ends_at?, ended.fires_until()?);
    // In doubt the order of handling decides, as in Alertmanager: who posts for so long, or without times, may never post again.
    let is_long = posted.ends_at > fires_until && posted.ends_at - now > END_REPEATED_FOR;
    let is_undated = if posted.timeout { !posted.start_given } else { is_long };
    if is_undated {
        // A start after the end dates the post all the same, so that an end from later in the pause still counts.
        return Some(if posted.start_given && posted.starts_at > end { posted.starts_at.min(now) } else { now });
    }
    let sent = posted.ends_at.checked_sub_signed(fires_until - ended.accepted_at)?.min(now);
    let not_before = if posted.start_given { posted.starts_at.min(now) } else { sent };
    (!posted.timeout && posted.ends_at > now && sent > end).then_some(sent.max(not_before))
}
