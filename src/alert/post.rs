//! Decides what a post means for an alert that is already stored (a repeat, a resolution, a new firing), and updates
//! the alert. Pure.
//!
//! Times merge as in Alertmanager (tests/alertmanager/api.md), with two additions. A late resolution is ignored if the
//! alert has fired again since (`ends_an_earlier_firing`), and a script may date its resolution a few seconds ahead
//! (`is_resolution`). Only a post can begin a new firing.

use super::{
    Alert, Change, Interner, Posted, Zones,
    firings::{ends_an_earlier_firing, overlaps},
    merge::is_extension,
};
use crate::base::{
    clock::{self, Time},
    durations::{CLOCK_ERROR, END_REPEATED_FOR, SENDER_LEAD_MAX},
};

/// What a post does to an alert that is already in the store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PostEffect {
    /// The alert keeps firing.
    Refresh,
    /// The post keeps the alert firing, but moves its end to an earlier time. The alert's `firing_number` is raised,
    /// because otherwise a peer's copy with the later end would win when nodes merge their copies.
    Shortens,
    /// The alert has expired on this node, but the post shows that it never stopped firing.
    Continues,
    NewFiring,
    Ends,
    /// The post is a late resolution of an earlier firing of the alert, and is ignored.
    Outdated,
    /// The post overwrites the stored alert entirely, because the stored timestamps come from a clock that was far
    /// ahead.
    Replaces,
}

/// Builds the stored form of a posted alert that this node does not have yet. `firing_number` says how often the alert
/// has fired, and `texts` deduplicates its strings.
#[must_use]
pub fn accept(posted: &Posted<'_>, firing_number: u64, now: Time, texts: &mut Interner) -> Alert {
    let mut alert = Alert {
        labels: texts.labels(&posted.labels),
        annotations: texts.labels(&posted.annotations),
        generator_url: texts.share(&posted.generator_url),
        starts_at: posted.starts_at,
        ends_at: Some(posted.ends_at),
        updated_at: now,
        timeout: posted.timeout,
        firing_number,
        accepted_at: now,
        explicit: posted.ends_at <= now,
        zones: posted.zones,
        bounds: None,
    };

    posted.initial_bounds(now).put_into(&mut alert);
    alert
}

impl PostEffect {
    /// Returns the effect on `alert` of a post that arrives at `now`. `was_away` says that this node has just been down
    /// or paused.
    #[must_use]
    pub fn of(posted: &Posted<'_>, alert: &Alert, was_away: bool, now: Time) -> Self {
        let end = known_end(alert);
        let says_end = is_resolution(posted, alert, now);

        if alert.explicit && posted.ends_at == end && !says_end {
            PostEffect::Outdated
        } else if alert.is_from_the_future(now) {
            PostEffect::Replaces
        } else if says_end {
            if ends_an_earlier_firing(posted, alert, now) { PostEffect::Outdated } else { PostEffect::Ends }
        } else if alert.explicit {
            PostEffect::NewFiring
        } else if end <= now {
            if has_fired_all_along(posted, alert, was_away) { PostEffect::Continues } else { PostEffect::NewFiring }
        } else if shortens(posted, alert, was_away) {
            PostEffect::Shortens
        } else {
            PostEffect::Refresh
        }
    }

    /// Applies `posted` to `alert` in place, and returns the kind of change. Unchanged text is not copied.
    pub fn apply(self, posted: &Posted<'_>, alert: &mut Alert, now: Time, texts: &mut Interner) -> Change {
        let old_end = alert.ends_at;
        let was_explicit = alert.explicit;
        let is_joined = self == PostEffect::Continues || overlaps(posted, alert);
        let start = if is_joined { alert.starts_at.min(posted.starts_at) } else { posted.starts_at };
        let later_end = old_end.map_or(posted.ends_at, |end| end.max(posted.ends_at));

        let bounds = match self {
            PostEffect::Outdated => return Change::Refreshed,
            PostEffect::Replaces => {
                *alert = accept(posted, alert.firing_number.saturating_add(1), now, texts);
                return if alert.explicit { Change::Resolved } else { Change::Refired };
            }
            PostEffect::Refresh | PostEffect::Continues => posted.bounds_after_firing(alert, later_end),
            PostEffect::Ends if alert.resolved_at(now) => posted.bounds_after_end(alert, later_end, now),
            PostEffect::Ends => posted.bounds_after_end(alert, posted.ends_at, now),
            PostEffect::Shortens | PostEffect::NewFiring => {
                alert.firing_number = alert.firing_number.saturating_add(1);
                posted.initial_bounds(now)
            }
        };
        if self == PostEffect::NewFiring {
            alert.accepted_at = now;
        }

        let has_other_text = take_text(alert, posted, texts);
        let has_other_start = alert.starts_at != start;
        alert.zones = Zones {
            start: if start == posted.starts_at { posted.zones.start } else { alert.zones.start },
            ..posted.zones
        };
        alert.starts_at = start;
        alert.updated_at = now;
        alert.timeout = posted.timeout;
        bounds.put_into(alert);

        match self {
            PostEffect::Continues | PostEffect::NewFiring => Change::Refired,
            PostEffect::Ends if !was_explicit || alert.ends_at != old_end => Change::Resolved,
            _ if has_other_start || self == PostEffect::Shortens => Change::Changed,
            _ => Change::of_refresh(alert, has_other_text, is_extension(old_end, alert, now), now),
        }
    }
}

fn known_end(alert: &Alert) -> Time {
    alert.ends_at.unwrap_or(Time::MAX_UTC)
}

/// Whether `posted` resolves the alert. Its end may be slightly after `now`, because the poster's clock may be ahead.
fn is_resolution(posted: &Posted<'_>, alert: &Alert, now: Time) -> bool {
    if posted.ends_at <= now {
        return true;
    }
    if posted.timeout || clock::is_after(posted.ends_at, now, SENDER_LEAD_MAX) {
        return false;
    }

    // Even synchronized clocks differ by this much.
    if !clock::is_after(posted.ends_at, now, CLOCK_ERROR) {
        return true;
    }

    // Prometheus repeats a resolution until its end has passed here too, but a script posts it only once. If that post
    // counted as a refresh, the alert would fire until the distant end that it already has.
    let has_distant_end = !alert.timeout && known_end(alert) - posted.ends_at > END_REPEATED_FOR;
    posted.is_from_script() && has_distant_end
}

/// Whether a firing post shows that an alert which has expired here never stopped firing.
fn has_fired_all_along(posted: &Posted<'_>, alert: &Alert, was_away: bool) -> bool {
    // A script may give each of its events the same start.
    let may_be_next_event = !was_away && alert.is_one_post();
    posted.starts_at < known_end(alert) && !may_be_next_event
}

/// Whether a firing post replaces the end of a firing alert with an earlier one.
fn shortens(posted: &Posted<'_>, alert: &Alert, was_away: bool) -> bool {
    let end = known_end(alert);
    if !clock::is_after(end, posted.ends_at, CLOCK_ERROR) {
        return false;
    }

    // Alertmanager keeps the later end of two overlapping posts, unless that end came from `resolve_timeout` or it has
    // restarted since.
    let is_forgotten = was_away && end - posted.ends_at > END_REPEATED_FOR;
    alert.timeout || is_forgotten || !overlaps(posted, alert)
}

/// Copies the annotations and the generator URL from `posted` to `alert` where they differ. Returns whether either did.
fn take_text(alert: &mut Alert, posted: &Posted<'_>, texts: &mut Interner) -> bool {
    let annotations_differ = !alert.annotations.equals(&posted.annotations);
    if annotations_differ {
        alert.annotations = texts.labels(&posted.annotations);
    }

    let url_differs = *alert.generator_url != *posted.generator_url;
    if url_differs {
        alert.generator_url = texts.share(&posted.generator_url);
    }

    annotations_differ || url_differs
}
