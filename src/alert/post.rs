//! Classifies a post of a known alert, and applies it. Pure.
//!
//! Times merge as in Alertmanager (tests/alertmanager/api.md), with two additions. The end of an earlier firing is
//! ignored when it arrives after the next firing (`ends_an_earlier_firing`), and a script may date its resolution a few
//! seconds ahead (`is_resolution`). Only a post can begin a new firing.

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
pub enum Meaning {
    /// The alert keeps firing.
    Refresh,
    /// The alert keeps firing, but its end moves to an earlier time. The firing number rises, because otherwise the
    /// later end would win when nodes merge their copies.
    Shortens,
    /// The alert has expired on this node, but the post shows that it never stopped firing.
    Continues,
    NewFiring,
    Ends,
    /// The post resolves an earlier firing, and is ignored.
    Outdated,
    /// The post replaces the alert entirely, because the alert's times come from a clock that was far ahead.
    Replaces,
}

/// Builds the alert for a post that is new to this node.
#[must_use]
pub fn accept(posted: &Posted<'_>, period: u64, now: Time, texts: &mut Interner) -> Alert {
    let mut alert = Alert {
        labels: texts.labels(&posted.labels),
        annotations: texts.labels(&posted.annotations),
        generator_url: texts.share(&posted.generator_url),
        starts_at: posted.starts_at,
        ends_at: Some(posted.ends_at),
        updated_at: now,
        timeout: posted.timeout,
        period,
        accepted_at: now,
        explicit: posted.ends_at <= now,
        zones: posted.zones,
        bounds: None,
    };

    posted.reach(now).put_into(&mut alert);
    alert
}

impl Meaning {
    /// Returns the effect on `alert` of a post that arrives at `now`. `was_away` says that this node has just been down
    /// or paused.
    #[must_use]
    pub fn of(posted: &Posted<'_>, alert: &Alert, was_away: bool, now: Time) -> Self {
        let end = known_end(alert);
        let says_end = is_resolution(posted, alert, now);

        if alert.explicit && posted.ends_at == end && !says_end {
            Meaning::Outdated
        } else if alert.is_from_the_future(now) {
            Meaning::Replaces
        } else if says_end {
            if ends_an_earlier_firing(posted, alert, now) { Meaning::Outdated } else { Meaning::Ends }
        } else if alert.explicit {
            Meaning::NewFiring
        } else if end <= now {
            if has_fired_all_along(posted, alert, was_away) { Meaning::Continues } else { Meaning::NewFiring }
        } else if shortens(posted, alert, was_away) {
            Meaning::Shortens
        } else {
            Meaning::Refresh
        }
    }

    /// Applies `posted` to `alert` in place, and returns the kind of change. Unchanged text is not copied.
    pub fn apply(self, posted: &Posted<'_>, alert: &mut Alert, now: Time, texts: &mut Interner) -> Change {
        let old_end = alert.ends_at;
        let was_explicit = alert.explicit;
        let is_joined = self == Meaning::Continues || overlaps(posted, alert);
        let start = if is_joined { alert.starts_at.min(posted.starts_at) } else { posted.starts_at };
        let later_end = old_end.map_or(posted.ends_at, |end| end.max(posted.ends_at));

        let reach = match self {
            Meaning::Outdated => return Change::Refreshed,
            Meaning::Replaces => {
                *alert = accept(posted, alert.period.saturating_add(1), now, texts);
                return if alert.explicit { Change::Resolved } else { Change::Refired };
            }
            Meaning::Refresh | Meaning::Continues => posted.reach_of_firing(alert, later_end),
            Meaning::Ends if alert.resolved_at(now) => posted.reach_of_end(alert, later_end, now),
            Meaning::Ends => posted.reach_of_end(alert, posted.ends_at, now),
            Meaning::Shortens | Meaning::NewFiring => {
                alert.period = alert.period.saturating_add(1);
                posted.reach(now)
            }
        };
        if self == Meaning::NewFiring {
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
        reach.put_into(alert);

        match self {
            Meaning::Continues | Meaning::NewFiring => Change::Refired,
            Meaning::Ends if !was_explicit || alert.ends_at != old_end => Change::Resolved,
            _ if has_other_start || self == Meaning::Shortens => Change::Changed,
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
