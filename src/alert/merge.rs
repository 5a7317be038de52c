//! Pure rules for merging two copies of one alert.
//!
//! [`merge`] joins two *records*, ours and a peer's or a stored one. It is commutative, associative and idempotent, so
//! nodes agree in whatever order records arrive. [`merge_across_periods`] adds what can be concluded from both, and
//! [`merge_into_own`] what follows from this node's clock.
//!
//! [`absorb`] applies a sender's *post*, following Alertmanager's rule for overlapping activity. Only a post can start
//! a new period (one firing, from its start to its resolution).

use std::cmp::Ordering;

use chrono::TimeDelta;

use super::{Alert, Entry, Interner, Labels, Posted, Zones, bounds::Reach};
use crate::base::clock::{self, Time};

/// Frequent refreshes of an alert that lives no longer than this stay in memory: after a restart or the loss of a peer, its stale
/// end is held for longer.
const SHORT_LIFE: TimeDelta = TimeDelta::minutes(10);
/// How long Prometheus repeats a resolution, and the time that its last repetition may take.
pub const END_REPEATED_FOR: TimeDelta = TimeDelta::minutes(17);
/// How far ahead a sender's "ends now" may be, if it cuts a longer life short.
const SENDER_AHEAD: TimeDelta = TimeDelta::seconds(5);

/// How a post or a record changed the stored alert.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Change {
    /// The alert was unknown (it may have been resolved on arrival).
    New,
    /// A sender has resolved it. Expiry is not reported as a change.
    Resolved,
    /// It was over, and fires again: in a new period, or in the same one if it had only missed posts.
    Refired,
    /// [`Change::Refired`], with a later start, of an event that was known only from disk. No flush has seen its end.
    Recurred,
    /// Something that notifications show is different: annotations, generator URL, start.
    Changed,
    /// It was unconfirmed and still fires. With `is_news` it has also [`Change::Changed`].
    Confirmed { is_news: bool },
    /// The end has moved so far that the disk and the peers need it.
    Extended,
    /// Only `ends_at` and `updated_at` moved.
    Refreshed,
}

impl Change {
    /// Whether the change has to be written to disk and sent to peers.
    #[must_use]
    pub fn is_news(self) -> bool {
        !matches!(self, Change::Confirmed { is_news: false } | Change::Refreshed)
    }
}

/// The join of two records of one alert.
///
/// The higher period wins whole. Within a period: an explicit end wins over any firing copy, for ever, unless the
/// alert is known to have started again after it (see [`super::Bounds`]); else the later `ends_at` holds (none being
/// the latest); start and acceptance are the earlier ones; annotations, URL and the timeout mark come from the later
/// start, then the later update, on a tie from the greater content.
#[must_use]
pub fn merge(a: &Alert, b: &Alert) -> Alert {
    match a.period.cmp(&b.period) {
        Ordering::Greater => return a.clone(),
        Ordering::Less => return b.clone(),
        Ordering::Equal => {}
    }
    let text = if content(a) >= content(b) { a } else { b };
    let mut merged = Alert {
        labels: text.labels.clone(),
        annotations: text.annotations.clone(),
        generator_url: text.generator_url.clone(),
        starts_at: a.starts_at.min(b.starts_at),
        ends_at: None,
        updated_at: text.updated_at,
        timeout: text.timeout,
        period: a.period,
        accepted_at: a.accepted_at.min(b.accepted_at),
        explicit: false,
        zones: text.zones,
        bounds: None,
    };
    Reach::of(a).joined(Reach::of(b)).put_into(&mut merged);
    merged
}

/// [`merge`], but the times may overrule the numbers, which nodes assign differently while they are apart: the lower
/// period may follow the higher one, or end it.
#[must_use]
pub fn merge_across_periods(a: &Alert, b: &Alert) -> Alert {
    let mut merged = merge(a, b);
    let (lower, higher) = if a.period < b.period { (a, b) } else { (b, a) };
    // A node without the alert's history, such as a new one, numbers its firings from 1.
    let began = lower.starts_at.min(lower.accepted_at);
    if lower.period < higher.period && lower.has_fired() && higher.ends_at.is_some_and(|end| end < began) {
        return Alert { period: higher.period.saturating_add(1), ..lower.clone() };
    }
    // The higher period may be only an expiry that one node has seen for lack of posts. The later post decides.
    if lower.period < higher.period && !lower.explicit && !higher.explicit && lower.updated_at > higher.updated_at {
        return merge(higher, &Alert { period: higher.period, ..lower.clone() });
    }
    // An end before the higher period began belongs to another firing, even with the same start. A period only looked
    // ended, to a clock that was ahead, if it never fired, or if its end came long past and cut nothing short.
    let is_doubtful = |end| lower.fires_until() <= Some(end) && clock::is_after(lower.updated_at, end, clock::WRONG);
    let is_known_end = lower.period < higher.period && lower.has_fired() && !lower.ends_at.is_some_and(is_doubtful);
    let ended = Reach::of(lower).ended.filter(|(_, end)| is_known_end && *end > higher.accepted_at);
    if ended.is_some() {
        let reach = Reach::of(&merged);
        reach.joined(Reach { ended, ..reach }).put_into(&mut merged);
    }
    merged
}

/// [`merge_across_periods`], unless this node's own record has an end from `resolve_timeout` that was made up while its
/// clock was ahead. That end would outlast every peer's.
#[must_use]
pub fn merge_into_own(own: &Alert, other: &Alert, now: Time) -> Alert {
    let is_ahead = |alert: &Alert| clock::is_after(alert.updated_at, now, clock::WRONG);
    if own.timeout && !own.explicit && is_ahead(own) && !is_ahead(other) {
        return Alert { period: own.period.max(other.period), ..other.clone() };
    }
    merge_across_periods(own, other)
}

/// Decides which record supplies annotations and URL. The start comes first, because the end of an earlier firing may
/// have been posted more recently. The content itself breaks ties.
fn content(alert: &Alert) -> (Time, Time, &Labels, &str, bool, Zones) {
    (alert.newest_start(), alert.updated_at, &alert.annotations, &*alert.generator_url, alert.timeout, alert.zones)
}

/// Classifies the difference between two copies of one alert at `now`.
#[must_use]
pub fn change_between(old: &Alert, new: &Alert, now: Time) -> Change {
    if old.resolved_at(now) && !new.resolved_at(now) {
        Change::Refired
    } else if new.explicit && (!old.explicit || old.ends_at != new.ends_at || old.period != new.period) {
        Change::Resolved
    } else if old.starts_at != new.starts_at
        || old.generator_url != new.generator_url
        || old.annotations != new.annotations
        || old.period != new.period
    {
        Change::Changed
    } else if is_extension(old.ends_at, new, now) {
        Change::Extended
    } else {
        Change::Refreshed
    }
}

/// Whether the end that was last written or sent is about to matter: the sender posts so rarely that it came near, or an
/// alert with a long life has moved its end across a line of a grid. The lines are at most half a life apart, so nothing has
/// to remember that end.
fn is_extension(old_end: Option<Time>, alert: &Alert, now: Time) -> bool {
    let Some((old, new)) = old_end.zip(alert.ends_at).filter(|_| !alert.explicit) else { return false };
    let life = new - now;
    if life <= SHORT_LIFE {
        // Prometheus posts again after a quarter to a half of a life.
        return (old - now).num_seconds() * 20 < life.num_seconds() * 9 && new - old > SENDER_AHEAD;
    }
    let step = 1 << (life.num_seconds() / 2).ilog2();
    // Each start has lines of its own, so that not all alerts are written at once.
    let cell = |end: Time| (end.timestamp() - alert.starts_at.timestamp()).div_euclid(step);
    cell(old) < cell(new)
}

/// Builds the record of an alert that is new to this node.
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

/// Applies a post to a known alert, in place and without copying unchanged text.
///
/// Times follow tests/alertmanager/api.md. If the activity ranges overlap, the earlier start stays, a resolution is
/// taken as it is (the later one if both are resolved), and a firing post moves the end earlier only if that end came
/// from `resolve_timeout`. Without overlap the post replaces the times.
///
/// A firing post begins a new period if the alert was over, or if it moves the end earlier: within one period the later end
/// wins when records are merged, and here the later post has to.
///
/// Posts that arrive out of order, as behind a load balancer, are ignored: the end of an earlier firing, and a firing
/// from before the known end. What was stored while the clock was far ahead outranks no post.
pub fn absorb(alert: &mut Alert, posted: &Posted<'_>, now: Time, texts: &mut Interner) -> Change {
    if clock::is_after(alert.updated_at.max(alert.accepted_at), now, clock::WRONG) {
        // Or the clock is far behind now, and a repeated resolution looks like a firing.
        if alert.explicit && alert.ends_at == Some(posted.ends_at) && alert.fires_until() > alert.ends_at {
            return Change::Refreshed;
        }
        *alert = accept(posted, alert.period.saturating_add(1), now, texts);
        return if alert.explicit { Change::Resolved } else { Change::Refired };
    }
    if is_late(alert, posted, now) {
        return Change::Refreshed;
    }
    // An explicit end counts even if this node's clock has not reached it.
    let (was_over, is_over) = (alert.explicit || alert.resolved_at(now), posted.ends_at <= now);
    let refired = was_over && !is_over;
    let (start, end) = merged_times(alert, posted, was_over, is_over);
    let newly_ended = is_over && (!alert.explicit || alert.ends_at != Some(end));
    let old_end = alert.ends_at;
    let is_shortened = !is_over && old_end.is_some_and(|old_end| clock::is_after(old_end, end, clock::TOLERANCE));

    let begins = refired || is_shortened;
    let reach = if begins { posted.reach(now) } else { posted.reach_within(alert, end, now) };
    if begins {
        alert.period = alert.period.saturating_add(1);
    }
    if refired {
        alert.accepted_at = now;
    }
    let moved = alert.starts_at != start;
    let rewritten = take_text(alert, posted, texts);
    alert.zones =
        Zones { start: if start == posted.starts_at { posted.zones.start } else { alert.zones.start }, ..posted.zones };
    alert.starts_at = start;
    reach.put_into(alert);
    alert.ends_at = Some(end);
    alert.updated_at = now;
    alert.timeout = posted.timeout;

    match (refired, newly_ended, moved || rewritten || is_shortened) {
        (true, ..) => Change::Refired,
        (_, true, _) => Change::Resolved,
        (_, _, true) => Change::Changed,
        _ if is_extension(old_end, alert, now) => Change::Extended,
        _ => Change::Refreshed,
    }
}

/// The time at which a post of a known alert is evaluated. The sender's clock may be slightly ahead, and its "ends now"
/// must not be taken for a very short firing.
#[must_use]
pub fn effective_time(entry: &Entry, posted: &Posted<'_>, now: Time) -> Time {
    let ahead = posted.ends_at - now;
    if posted.timeout || ahead <= TimeDelta::zero() || ahead > SENDER_AHEAD {
        return now;
    }
    let cuts_short = || entry.lock().ends_at.is_none_or(|end| end - posted.ends_at > SENDER_AHEAD);
    if ahead <= clock::TOLERANCE || cuts_short() { posted.ends_at } else { now }
}

/// Whether a firing's first and last post are one: it reaches the nodes of a cluster at slightly different times.
#[must_use]
pub fn is_one_post(accepted_at: Time, updated_at: Time) -> bool {
    updated_at - accepted_at < clock::TOLERANCE * 2
}

/// Whether the post is older than the stored state.
fn is_late(alert: &Alert, posted: &Posted<'_>, now: Time) -> bool {
    if posted.ends_at > now {
        // `now` can be before a known end after a pause, or with a slow clock. An end that cut nothing short was a firing
        // post, to a clock that was ahead.
        let ended_later =
            |end| end > now && alert.fires_until() > Some(end) && (posted.starts_at < end || !posted.start_given);
        return alert.explicit && alert.ends_at.is_some_and(ended_later);
    }
    // Within a period an end is late if the newest start has only just overtaken it, or if it names the first start. But some
    // senders give the time of each post as the start, and date their end back. A wrong guess would leave a long life firing.
    let is_recent = |at: Time| at - alert.newest_start() < clock::TOLERANCE * 4;
    let is_overtaken = is_recent(now) || (posted.starts_at == alert.starts_at && !is_recent(alert.updated_at));
    let is_of_an_earlier_firing = posted.start_given
        && posted.starts_at < posted.ends_at
        && posted.ends_at < alert.newest_start()
        && now - posted.ends_at < END_REPEATED_FOR
        && alert.ends_at.is_some_and(|end| end - now < END_REPEATED_FOR)
        && if alert.starts_at - posted.ends_at < clock::TOLERANCE * 4 {
            is_overtaken && alert.starts_at < posted.ends_at
        } else {
            alert.period > 1
        };
    is_of_an_earlier_firing && !alert.explicit && !alert.resolved_at(now)
}

/// Start and end after the post.
fn merged_times(alert: &Alert, posted: &Posted<'_>, was_over: bool, is_over: bool) -> (Time, Time) {
    // An alert without an end is active for ever.
    let inside = |at: Time| at > alert.starts_at && alert.ends_at.is_none_or(|end| at < end);
    if !inside(posted.starts_at) && !inside(posted.ends_at) {
        return (posted.starts_at, posted.ends_at);
    }
    let keep_later_end = if is_over { was_over } else { !alert.timeout };
    let end = match alert.ends_at {
        Some(end) if keep_later_end => end.max(posted.ends_at),
        _ => posted.ends_at,
    };
    (alert.starts_at.min(posted.starts_at), end)
}

/// Annotations and generator URL of the post, copied only if they differ.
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

#[cfg(test)]
mod tests {
    use std::borrow::Cow;

    use chrono::DateTime;
    use proptest::prelude::*;

    use super::*;

    fn at(seconds: i64) -> Time {
        DateTime::UNIX_EPOCH + TimeDelta::seconds(seconds)
    }

    fn post(starts: i64, ends: i64, timeout: bool) -> Posted<'static> {
        let labels = vec![(Cow::Borrowed("alertname"), Cow::Borrowed("a"))];
        Posted {
            fingerprint: Labels::from_sorted(&labels).fingerprint(),
            labels,
            annotations: vec![],
            generator_url: Cow::Borrowed(""),
            starts_at: at(starts),
            ends_at: at(ends),
            timeout,
            start_given: true,
            zones: Default::default(),
        }
    }

    /// The alert after the posts, each `(now, starts, ends, timeout)`, and the last change.
    fn after(posts: &[(i64, i64, i64, bool)]) -> (Alert, Change) {
        let (now, starts, ends, timeout) = posts[0];
        let mut alert = accept(&post(starts, ends, timeout), 1, at(now), &mut Interner::default());
        let mut change = Change::New;
        for (now, starts, ends, timeout) in &posts[1..] {
            change = absorb(&mut alert, &post(*starts, *ends, *timeout), at(*now), &mut Interner::default());
        }
        (alert, change)
    }

    /// Change, start, end, period, accepted, explicit.
    fn summary(posts: &[(i64, i64, i64, bool)]) -> (Change, i64, i64, u64, i64, bool) {
        let (alert, change) = after(posts);
        let end = alert.ends_at.map_or(i64::MAX, |end| end.timestamp());
        (change, alert.starts_at.timestamp(), end, alert.period, alert.accepted_at.timestamp(), alert.explicit)
    }

    #[test]
    fn a_refresh_moves_the_end_only() {
        assert_eq!(summary(&[(10, 5, 100, false), (20, 5, 110, false)]), (Change::Refreshed, 5, 110, 1, 10, false));
    }

    #[test]
    fn a_shorter_life_is_taken_only_from_a_timeout() {
        assert_eq!(summary(&[(10, 5, 100, false), (20, 6, 90, false)]), (Change::Refreshed, 5, 100, 1, 10, false));
        assert_eq!(summary(&[(10, 5, 100, true), (20, 6, 90, false)]), (Change::Changed, 5, 90, 2, 10, false));
    }

    #[test]
    fn an_earlier_start_is_shown() {
        assert_eq!(summary(&[(10, 5, 100, false), (20, 3, 90, false)]), (Change::Changed, 3, 100, 1, 10, false));
    }

    #[test]
    fn a_resolution_is_taken_and_its_repetition_is_no_news() {
        assert_eq!(summary(&[(10, 5, 100, false), (20, 5, 15, false)]), (Change::Resolved, 5, 15, 1, 10, true));
        let repeated = [(10, 5, 100, false), (20, 5, 15, false), (30, 5, 15, false)];
        assert_eq!(summary(&repeated), (Change::Refreshed, 5, 15, 1, 10, true));
    }

    #[test]
    fn of_two_overlapping_resolutions_the_later_holds() {
        let two = [(10, 5, 100, false), (20, 5, 15, false), (21, 7, 19, false), (22, 5, 15, false)];
        assert_eq!(summary(&two), (Change::Refreshed, 5, 19, 1, 10, true));
    }

    #[test]
    fn a_resolution_after_the_expiry_is_news() {
        assert_eq!(summary(&[(10, 5, 20, false), (30, 5, 18, false)]), (Change::Resolved, 5, 20, 1, 10, true));
    }

    #[test]
    fn firing_after_an_explicit_end_begins_a_period() {
        for start in [5, 8, 15, 40] {
            let posts = [(10, 5, 100, false), (20, 5, 15, false), (50, start, 150, false)];
            let (change, shown_start, end, period, accepted, explicit) = summary(&posts);
            assert_eq!((change, end, period, accepted, explicit), (Change::Refired, 150, 2, 50, false));
            // The start that is shown follows Alertmanager's rule of overlap.
            assert_eq!(shown_start, if start == 8 { 5 } else { start });
        }
    }

    #[test]
    fn a_post_after_an_expiry_begins_a_period_whatever_its_start() {
        for start in [5, 8, 19] {
            let (change, _, end, period, accepted, _) = summary(&[(10, 5, 20, false), (30, start, 60, false)]);
            assert_eq!((change, end, period, accepted), (Change::Refired, 60, 2, 30));
        }
        let (change, start, _, period, accepted, _) = summary(&[(10, 5, 20, false), (30, 25, 60, false)]);
        assert_eq!((change, start, period, accepted), (Change::Refired, 25, 2, 30));
    }

    #[test]
    fn an_explicit_end_wins_over_any_firing_copy_of_its_period() {
        let (over, _) = after(&[(10, 5, 100, false), (20, 5, 15, false)]);
        let (firing, _) = after(&[(10, 5, 100, false), (40, 5, 900, false)]);
        let merged = merge(&over, &firing);
        assert_eq!((merged.explicit, merged.ends_at), (true, Some(at(15))));
        assert_eq!(merged, merge(&firing, &over));
    }

    /// The record of a node that received these posts.
    fn received(posts: &[(i64, i64, i64, bool)]) -> Alert {
        after(posts).0
    }

    /// Two posts of one sender at one moment to two nodes: "it ended at 107" and "it fires since 112".
    #[test]
    fn an_end_does_not_cover_a_later_firing_on_any_node() {
        let fires = [(43, 43, 105, false)];
        let ended = received(&[fires[0], (118, 43, 107, false)]);
        let again = received(&[fires[0], (100, 43, 136, false), (118, 112, 154, false)]);
        assert_eq!((again.starts_at, again.period), (at(43), 1), "the other node cannot know better");
        let merged = merge(&ended, &again);
        assert_eq!(merged, merge(&again, &ended));
        assert!(!merged.explicit && !merged.resolved_at(at(120)));
        assert_eq!(change_between(&ended, &merged, at(120)), Change::Refired);
        // It stays so whatever copy of the end comes by, and its own end ends it.
        assert_eq!(merge(&merged, &ended), merged);
        let over = received(&[fires[0], (100, 43, 136, false), (118, 112, 154, false), (160, 112, 158, false)]);
        for record in [merge(&merged, &over), merge(&merge(&over, &ended), &again)] {
            assert_eq!((record.explicit, record.ends_at), (true, Some(at(158))));
        }
    }

    #[test]
    fn a_node_that_hears_only_the_new_end_ends_the_firing_too() {
        let again = received(&[(43, 43, 150, false), (118, 112, 154, false)]);
        let over = received(&[(43, 43, 150, false), (160, 112, 158, false)]);
        assert!(merge(&again, &over).explicit);
        // A tool that ends by giving the start once more.
        assert!(merge(&again, &received(&[(43, 43, 150, false), (160, 112, 112, false)])).explicit);
    }

    #[test]
    fn the_other_of_two_replicas_is_ended_as_ever() {
        let both = received(&[(43, 43, 150, false), (45, 45, 150, false)]);
        assert!(merge(&both, &received(&[(43, 43, 150, false), (108, 43, 107, false)])).explicit);
    }

    #[test]
    fn a_start_that_no_sender_gave_is_no_new_firing() {
        let made_up = |now: i64| Posted { start_given: false, ..post(now, now + 300, true) };
        let mut alert = accept(&made_up(43), 1, at(43), &mut Interner::default());
        for now in [60, 90, 120] {
            absorb(&mut alert, &made_up(now), at(now), &mut Interner::default());
        }
        // The sender's clock is behind by ten seconds.
        let over = received(&[(43, 43, 343, true), (122, 112, 112, false)]);
        assert!(merge(&alert, &over).explicit);
    }

    #[test]
    fn the_late_end_of_an_earlier_firing_changes_nothing_and_a_senders_own_word_always_does() {
        let (fires, again, late) = ((43, 43, 150, false), (118, 112, 190, false), (130, 43, 107, false));
        assert_eq!(summary(&[fires, again, late]), (Change::Refreshed, 43, 190, 1, 43, false));
        let apart = [fires, (107, 43, 107, false), again, (130, 44, 108, false)];
        assert_eq!(summary(&apart), (Change::Refreshed, 112, 190, 2, 118, false));
        assert_eq!(summary(&[fires, again, (130, 112, 120, false)]).0, Change::Resolved);
        // No earlier firing is known, so the last post wins.
        assert_eq!(summary(&[again, late]).0, Change::Resolved);
    }

    #[test]
    fn a_firing_that_waited_beyond_its_end_is_late_and_one_that_began_after_it_is_a_new_period() {
        let ended = received(&[(43, 43, 150, false), (118, 43, 107, false)]);
        // Evaluated at the start of a pause, or by a slow clock.
        let at_95 = |starts| {
            let mut alert = ended.clone();
            let change = absorb(&mut alert, &post(starts, 190, false), at(95), &mut Interner::default());
            (change, alert.period, alert.explicit)
        };
        assert_eq!(at_95(43), (Change::Refreshed, 1, true));
        assert_eq!(at_95(112), (Change::Refired, 2, false));
    }

    #[test]
    fn what_a_clock_that_was_ahead_called_ended_fires_with_the_next_post() {
        let posts = [(120, 1, 40, false), (10, 1, 50, false)];
        assert_eq!(summary(&posts), (Change::Refired, 1, 50, 2, 10, false));
    }

    #[test]
    fn an_end_that_cut_nothing_short_is_a_firing_to_a_clock_that_is_right() {
        let mut alert = received(&[(10, 5, 30, false), (135, 5, 35, false)]);
        assert!(alert.explicit && !alert.resolved_at(at(20)));
        assert_eq!(absorb(&mut alert, &post(5, 40, false), at(20), &mut Interner::default()), Change::Refired);
    }

    #[test]
    fn a_clock_that_is_far_ahead_does_not_end_the_next_firing_on_a_peer() {
        let ahead = received(&[(10, 5, 30, false), (7_215, 5, 15, false), (7_220, 20, 40, false)]);
        let right = received(&[(10, 5, 30, false), (15, 5, 15, false), (20, 20, 40, false)]);
        assert_eq!(merge_across_periods(&right, &ahead), right);
    }

    #[test]
    fn an_end_that_is_dated_back_ends_a_long_life() {
        let posts = [(10, 10, 90_000, false), (24, 24, 90_014, false), (24, 10, 23, false)];
        assert_eq!(summary(&posts).0, Change::Resolved);
    }

    #[test]
    fn a_later_period_wins_whole() {
        let (over, _) = after(&[(10, 5, 100, false), (20, 5, 15, false)]);
        let (again, _) = after(&[(10, 5, 100, false), (20, 5, 15, false), (30, 25, 99, false)]);
        assert_eq!(merge(&over, &again), again);
        assert_eq!(change_between(&over, &merge(&over, &again), at(31)), Change::Refired);
    }

    #[test]
    fn a_senders_end_counts_for_the_same_firing_under_a_higher_number() {
        // Both nodes received the first firing. During a partition only one received the next two.
        let (first, over) = ((10, 5, 100, false), (20, 5, 15, false));
        let far = received(&[first, over, (30, 28, 99, false), (40, 28, 35, false), (161, 160, 212, false)]);
        let near = received(&[first, (170, 160, 170, false)]);
        assert_eq!((far.period, near.period, near.explicit), (3, 1, true));
        let both = merge_across_periods(&far, &near);
        assert_eq!((both.period, both.explicit, both.ends_at), (3, true, Some(at(170))));
        assert_eq!(merge_across_periods(&near, &far), both);
        assert_eq!((merge_across_periods(&both, &far), merge_across_periods(&both, &near)), (both.clone(), both));
        // A copy of an end from before it began, though a script gives each firing the same start.
        let again = received(&[first, over, (30, 5, 99, false)]);
        assert_eq!(merge_across_periods(&again, &received(&[first, over])), again);
        let ahead = received(&[(200, 160, 212, false), (201, 160, 212, false)]);
        let ahead = Alert { ends_at: Some(at(190)), explicit: true, bounds: None, ..ahead };
        assert_eq!(merge_across_periods(&far, &ahead), far);
        // It has begun again since.
        let later = received(&[first, over, (30, 28, 99, false), (161, 160, 212, false), (175, 172, 230, false)]);
        assert_eq!(merge_across_periods(&later, &near), later);
    }

    #[test]
    fn a_later_firing_on_a_new_node_wins_over_a_higher_number() {
        let old = received(&[(10, 5, 100, false), (20, 5, 15, false), (30, 28, 99, false), (40, 28, 35, false)]);
        let new = received(&[(61, 60, 200, false)]);
        let both = merge_across_periods(&old, &new);
        assert_eq!(both, Alert { period: 3, ..new.clone() });
        for (a, b) in [(&new, &old), (&both, &old), (&both, &new)] {
            assert_eq!(merge_across_periods(a, b), both);
        }
    }

    prop_compose! {
        fn any_alert()(
            note in 0u8..3, url in 0u8..3, starts in 0i64..5, ends in prop::option::of(0i64..6), updated in 0i64..4,
            timeout: bool, period in 1u64..3, accepted in 0i64..4, explicit: bool,
            bounds in proptest::array::uniform3(prop::option::of(0i64..6)),
        ) -> Alert {
            let mut alert = Alert {
                labels: Labels::from_pairs([("alertname", "a")]),
                annotations: Labels::from_pairs([("note", note.to_string())]),
                generator_url: url.to_string().into(),
                starts_at: at(starts),
                ends_at: ends.map(at),
                updated_at: at(updated),
                timeout,
                period,
                accepted_at: at(accepted),
                explicit: explicit && ends.is_some(),
                zones: Default::default(),
                bounds: None,
            };
            let plain = Reach::of(&alert);
            let newest_start = bounds[0].map_or(plain.newest_start, at);
            let ended = plain.ended.map(|(through, end)| (bounds[1].map_or(through, at).max(newest_start), end));
            let fires_until = if alert.explicit { bounds[2].map(at) } else { plain.fires_until };
            Reach { newest_start, ended, fires_until }.put_into(&mut alert);
            alert
        }
    }

    /// One post: seconds since the one before, start, end, whose start was made up.
    fn any_posts() -> impl Strategy<Value = Vec<(i64, i64, i64, bool)>> {
        prop::collection::vec((0i64..4, 0i64..12, 0i64..12, any::<bool>()), 1..6)
    }

    fn record_of(posts: &[(i64, i64, i64, bool)]) -> Alert {
        let mut now = 0;
        let mut record: Option<Alert> = None;
        for (pause, starts, length, start_given) in posts {
            now += pause;
            let posted = Posted { start_given: *start_given, ..post(*starts, starts + length, false) };
            match &mut record {
                Some(alert) => _ = absorb(alert, &posted, at(now), &mut Interner::default()),
                None => record = Some(accept(&posted, 1, at(now), &mut Interner::default())),
            }
        }
        record.unwrap()
    }

    proptest! {
        #[test]
        fn merging_is_a_join(a in any_alert(), b in any_alert(), c in any_alert()) {
            prop_assert_eq!(merge(&a, &a), a.clone());
            prop_assert_eq!(merge(&a, &b), merge(&b, &a));
            prop_assert_eq!(merge(&merge(&a, &b), &c), merge(&a, &merge(&b, &c)));
            prop_assert_eq!(merge(&merge(&a, &b), &b), merge(&a, &b));
        }

        #[test]
        fn merging_what_nodes_heard_is_a_join(a in any_posts(), b in any_posts(), c in any_posts()) {
            let (a, b, c) = (record_of(&a), record_of(&b), record_of(&c));
            prop_assert_eq!(merge(&a, &a), a.clone());
            prop_assert_eq!(merge(&a, &b), merge(&b, &a));
            prop_assert_eq!(merge(&merge(&a, &b), &c), merge(&a, &merge(&b, &c)));
        }

        /// Records of early releases have no bounds, and merge as they did there.
        #[test]
        fn records_without_bounds_are_joined_as_ever(a in any_alert(), b in any_alert()) {
            let first = |alert: &Alert| alert.ends_at.map_or(alert.starts_at, |end| end.min(alert.starts_at));
            let plain = |alert: Alert| Alert { starts_at: first(&alert), bounds: None, ..alert };
            let (a, b) = (plain(a), plain(b));
            prop_assume!(a.period == b.period);
            let began_after = |x: &Alert, end: Time| !x.explicit && x.starts_at >= end;
            let is_later = |x: &Alert, y: &Alert| y.explicit && y.ends_at.is_some_and(|end| began_after(x, end));
            prop_assume!(!is_later(&b, &a) && !is_later(&a, &b));
            let merged = merge(&a, &b);
            prop_assert_eq!(merged.explicit, a.explicit || b.explicit);
            let of_kind = [&a, &b].into_iter().filter(|x| x.explicit == merged.explicit);
            let ends: Vec<Time> = of_kind.map(|x| x.ends_at.unwrap_or(Time::MAX_UTC)).collect();
            prop_assert_eq!(merged.ends_at.unwrap_or(Time::MAX_UTC), *ends.iter().max().unwrap());
        }
    }
}
