//! Merges two copies of one alert: this node's, and one from a peer or from the disk. Pure.
//!
//! Nodes that exchange their copies until nothing changes end up with the same alert, in whatever order they do so.

use std::cmp::Ordering;

use super::{Alert, Labels, Zones, bounds::EffectiveBounds, firings};
use crate::base::{
    clock::{self, Time},
    durations::{EXTENSION_MIN, NETWORK_DELAY, SHORT_LIFETIME},
};

/// How a post, or a copy from a peer, changed an alert in the store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Change {
    /// The alert was not in the store. It may already be resolved.
    New,
    /// The alert was resolved explicitly. Expiry is not reported as a change.
    Resolved,
    /// The alert had ended, and fires again. Its count of firings goes up, unless it had only expired here because this
    /// node missed posts.
    Refired,
    /// The alert's annotations, generator URL, start or count of firings (`firing_number`) changed.
    Changed,
    /// Only the annotations or the generator URL of a frequently posted alert changed. That can happen at every post,
    /// if two Prometheus servers send the alert or an annotation shows the current value. The change is not written to
    /// disk, because after a crash the next post restores the text.
    Reworded,
    /// The alert had been loaded from disk, and a post or a peer has now confirmed that it is current. `is_news` says
    /// whether the alert also changed in a way that has to be sent to the peers.
    Confirmed { is_news: bool },
    /// The alert was posted again with the same content, but still has to be written to disk and sent to the peers.
    /// Either its end has moved much later, or a second post has shown that it is not a one-time event. That matters
    /// because such an event is treated differently after a restart.
    Extended,
    /// The alert was posted again with the same content, so only its `ends_at` and `updated_at` moved.
    Refreshed,
}

impl Change {
    /// Whether the alert has to be written to disk after this change. A routine repeat of a post does not need that.
    /// For a frequently posted alert, neither do new annotations.
    #[must_use]
    pub fn needs_disk_write(self) -> bool {
        self.is_news() && self != Change::Reworded
    }

    /// Returns the kind of change for an update of `alert` that touched at most its text and its end time.
    /// `has_other_text` says that the annotations or the generator URL changed. `is_extended` says that the update has
    /// to reach the disk and the peers even with the same text.
    pub(super) fn of_refresh(alert: &Alert, has_other_text: bool, is_extended: bool, now: Time) -> Self {
        let is_posted_often = || {
            !alert.timeout && !alert.is_from_script() && alert.ends_at.is_some_and(|end| end - now <= SHORT_LIFETIME)
        };
        match (has_other_text, is_extended) {
            (true, false) if is_posted_often() => Change::Reworded,
            (true, _) => Change::Changed,
            (false, true) => Change::Extended,
            (false, false) => Change::Refreshed,
        }
    }

    /// Whether the alert has to be sent to the peers after this change. A repeated post that only moves the alert's end
    /// a little does not need that.
    #[must_use]
    pub fn is_news(self) -> bool {
        !matches!(self, Change::Confirmed { is_news: false } | Change::Refreshed)
    }
}

/// Merges two copies of an alert by rules that are commutative, associative and idempotent. [`merge`] adds exceptions
/// for nodes that have counted the alert's firings differently.
///
/// The copy with the higher firing number wins entirely. If the numbers are equal:
///
/// * An explicit resolution wins over any firing copy, unless the alert is known to have started again after it (see
///   [`super::Bounds`]). Otherwise the later `ends_at` wins, and `None` counts as the latest.
/// * The earlier `starts_at` and the earlier `accepted_at` win.
/// * Annotations, URL and `timeout` come from the copy with the later start, then the later update, then the greater
///   content.
fn join(a: &Alert, b: &Alert) -> Alert {
    match a.firing_number.cmp(&b.firing_number) {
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
        firing_number: a.firing_number,
        accepted_at: a.accepted_at.min(b.accepted_at),
        explicit: false,
        zones: text.zones,
        bounds: None,
    };

    EffectiveBounds::of(a).joined(EffectiveBounds::of(b)).put_into(&mut merged);
    merged
}

/// Merges two copies of an alert. The copy that has counted more firings (`firing_number`) normally wins. But
/// disconnected nodes count differently, so the timestamps overrule the counts if they show that the other copy is a
/// later firing, the same firing, or a later resolution.
#[must_use]
pub fn merge(a: &Alert, b: &Alert) -> Alert {
    let mut merged = join(a, b);
    let (lower, higher) = if a.firing_number < b.firing_number { (a, b) } else { (b, a) };

    if firings::follows(lower, higher) {
        return Alert { firing_number: higher.firing_number.saturating_add(1), ..lower.clone() };
    }
    for (old, new) in [(a, b), (b, a)] {
        if firings::came_long_after(new, old) {
            return Alert { firing_number: old.firing_number.saturating_add(1), ..new.clone() };
        }
    }

    if firings::continues(lower, higher) {
        return join(higher, &Alert { firing_number: higher.firing_number, ..lower.clone() });
    }

    let ended = EffectiveBounds::of(lower).ended.filter(|(_, end)| firings::ends_higher(lower, *end, higher));
    if ended.is_some() {
        let bounds = EffectiveBounds::of(&merged);
        bounds.joined(EffectiveBounds { ended, ..bounds }).put_into(&mut merged);
    }

    merged
}

/// Merges a peer's copy of an alert, `theirs`, with this node's copy `own`. Unlike [`merge`], it distrusts a copy whose
/// timestamps lie in the future, since they come from a wrong clock. Returns `None` if `theirs` is to be ignored.
#[must_use]
pub fn merge_from_peer(own: &Alert, theirs: &Alert, now: Time) -> Option<Alert> {
    // A peer whose clock is minutes ahead takes firing posts for resolutions. Such a false end must not postpone the
    // true one.
    let is_ahead = |end| end <= theirs.updated_at && clock::is_after(end, now, NETWORK_DELAY);
    if own.explicit && own.resolved_at(now) && theirs.ends_at.is_some_and(is_ahead) {
        None
    } else if own.is_from_the_future(now) && !theirs.is_from_the_future(now) {
        Some(Alert { firing_number: theirs.firing_number.max(own.firing_number.saturating_add(1)), ..theirs.clone() })
    } else {
        Some(merge(own, theirs))
    }
}

/// Returns the sort key that decides which of two copies of an alert supplies the annotations and the generator URL in
/// a merge. The newer start wins, then the later update, then the greater content. The start comes first, because the
/// resolution of an earlier firing may be the more recent post.
fn content(alert: &Alert) -> (Time, Time, &Labels, &str, bool, Zones) {
    (alert.newest_start(), alert.updated_at, &alert.annotations, &*alert.generator_url, alert.timeout, alert.zones)
}

/// Classifies the difference between two copies of one alert at `now`.
#[must_use]
pub fn change_between(old: &Alert, new: &Alert, now: Time) -> Change {
    if old.resolved_at(now) && !new.resolved_at(now) {
        Change::Refired
    } else if new.explicit && (!old.explicit || old.ends_at != new.ends_at || old.firing_number != new.firing_number) {
        Change::Resolved
    } else if old.starts_at != new.starts_at || old.firing_number != new.firing_number {
        Change::Changed
    } else {
        let has_other_text = old.generator_url != new.generator_url || old.annotations != new.annotations;
        let is_extended = is_extension(old.ends_at, new, now) || (old.is_event() && !new.is_event() && !new.explicit);
        Change::of_refresh(new, has_other_text, is_extended, now)
    }
}

/// Whether a repeated post of `alert` has to be written to disk and sent to peers. That is needed when the `endsAt`
/// that the disk and the peers have could soon pass. `old_end` is the alert's end before this post.
///
/// If the alert's end is near, the answer is yes when the post came shortly before `old_end`. If it is distant, time is
/// divided into steps of at most half the remaining time, and the answer is yes when the end moves into another step.
/// So the last written end need not be remembered.
pub(super) fn is_extension(old_end: Option<Time>, alert: &Alert, now: Time) -> bool {
    if alert.explicit {
        return false;
    }
    let Some((old, new)) = old_end.zip(alert.ends_at) else { return false };

    let lifetime = new - now;
    if lifetime <= SHORT_LIFETIME {
        // Prometheus posts again after a quarter to a half of the lifetime.
        let came_near = (old - now).num_seconds() * 20 < lifetime.num_seconds() * 9;
        return came_near && new - old > EXTENSION_MIN;
    }

    let step = 1 << (lifetime.num_seconds() / 2).ilog2();
    // The grid is offset by the alert's start, so that not all alerts are written at once.
    let cell = |end: Time| (end.timestamp() - alert.starts_at.timestamp()).div_euclid(step);
    cell(old) < cell(new)
}

#[cfg(test)]
mod tests {
    use crate::base::durations::CLOCK_WRONG;
    use chrono::TimeDelta;
    use std::borrow::Cow;

    use chrono::DateTime;
    use proptest::prelude::*;

    use super::*;
    use crate::alert::{Interner, PostEffect, Posted, accept};

    fn absorb(alert: &mut Alert, posted: &Posted<'_>, now: Time, texts: &mut Interner) -> Change {
        PostEffect::of(posted, alert, false, now).apply(posted, alert, now, texts)
    }

    fn at(seconds: i64) -> Time {
        DateTime::UNIX_EPOCH + TimeDelta::seconds(seconds)
    }

    fn post(starts: i64, ends: i64, timeout: bool) -> Posted<'static> {
        let labels = vec![(Cow::Borrowed("alertname"), Cow::Borrowed("a"))];
        Posted {
            fingerprint: Labels::from_sorted(&labels).fingerprint(),
            labels,
            annotations: vec![],
            generator_url: Cow::Borrowed("http://prometheus/"),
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

    /// Applies `posts`, and returns the last change and the alert's start, end, firing number, `accepted_at` and
    /// `explicit`.
    fn summary(posts: &[(i64, i64, i64, bool)]) -> (Change, i64, i64, u64, i64, bool) {
        let (alert, change) = after(posts);
        let end = alert.ends_at.map_or(i64::MAX, |end| end.timestamp());
        (change, alert.starts_at.timestamp(), end, alert.firing_number, alert.accepted_at.timestamp(), alert.explicit)
    }

    #[test]
    fn a_refresh_moves_the_end_only() {
        assert_eq!(summary(&[(10, 5, 100, false), (20, 5, 110, false)]), (Change::Refreshed, 5, 110, 1, 10, false));
    }

    #[test]
    fn an_earlier_end_replaces_only_an_end_from_resolve_timeout() {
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
    fn a_firing_post_after_an_explicit_end_raises_the_firing_number() {
        for start in [5, 8, 15, 40] {
            let posts = [(10, 5, 100, false), (20, 5, 15, false), (50, start, 150, false)];
            let (change, shown_start, end, firing_number, accepted, explicit) = summary(&posts);
            assert_eq!((change, end, firing_number, accepted, explicit), (Change::Refired, 150, 2, 50, false));
            // The start that is shown follows Alertmanager's rule of overlap.
            assert_eq!(shown_start, if start == 8 { 5 } else { start });
        }
    }

    #[test]
    fn a_post_after_an_expiry_raises_the_firing_number_whatever_its_start() {
        for start in [5, 8, 19] {
            let (change, _, end, firing_number, accepted, _) = summary(&[(10, 5, 20, false), (30, start, 60, false)]);
            assert_eq!((change, end, firing_number, accepted), (Change::Refired, 60, 2, 30));
        }

        let (change, start, _, firing_number, accepted, _) = summary(&[(10, 5, 20, false), (30, 25, 60, false)]);
        assert_eq!((change, start, firing_number, accepted), (Change::Refired, 25, 2, 30));
    }

    #[test]
    fn an_explicit_end_wins_over_any_firing_copy_with_the_same_number() {
        let (over, _) = after(&[(10, 5, 100, false), (20, 5, 15, false)]);
        let (firing, _) = after(&[(10, 5, 100, false), (40, 5, 900, false)]);
        let merged = join(&over, &firing);
        assert_eq!((merged.explicit, merged.ends_at), (true, Some(at(15))));
        assert_eq!(merged, join(&firing, &over));
    }

    /// Returns the alert as a node has it after receiving `posts`.
    fn received(posts: &[(i64, i64, i64, bool)]) -> Alert {
        after(posts).0
    }

    /// One sender posts "ended at 107" to one node and "fires since 112" to another, at the same moment.
    #[test]
    fn an_end_does_not_cover_a_later_firing_on_any_node() {
        let fires = [(43, 43, 105, false)];
        let ended = received(&[fires[0], (118, 43, 107, false)]);
        let again = received(&[fires[0], (100, 43, 136, false), (118, 112, 154, false)]);
        assert_eq!((again.starts_at, again.firing_number), (at(43), 1), "the other node cannot know better");

        let merged = join(&ended, &again);
        assert_eq!(merged, join(&again, &ended));
        assert!(!merged.explicit && !merged.resolved_at(at(120)));
        assert_eq!(change_between(&ended, &merged, at(120)), Change::Refired);

        // The new firing survives further copies of the old end, and its own resolution ends it.
        assert_eq!(join(&merged, &ended), merged);
        let over = received(&[fires[0], (100, 43, 136, false), (118, 112, 154, false), (160, 112, 158, false)]);
        for record in [join(&merged, &over), join(&join(&over, &ended), &again)] {
            assert_eq!((record.explicit, record.ends_at), (true, Some(at(158))));
        }
    }

    #[test]
    fn a_node_that_hears_only_the_new_end_ends_the_firing_too() {
        let again = received(&[(43, 43, 150, false), (118, 112, 154, false)]);
        let over = received(&[(43, 43, 150, false), (160, 112, 158, false)]);
        assert!(join(&again, &over).explicit);
        // A tool may resolve an alert by posting its start as the end.
        assert!(join(&again, &received(&[(43, 43, 150, false), (160, 112, 112, false)])).explicit);
    }

    #[test]
    fn a_resolution_by_one_replica_also_ends_the_firing_of_the_other() {
        let both = received(&[(43, 43, 150, false), (45, 45, 150, false)]);
        assert!(join(&both, &received(&[(43, 43, 150, false), (108, 43, 107, false)])).explicit);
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
        assert!(join(&alert, &over).explicit);
    }

    #[test]
    fn a_late_end_of_an_earlier_firing_is_ignored_but_any_other_end_resolves() {
        let fires = (43, 43, 150, false);
        let again = (118, 112, 190, false);
        let late = (130, 43, 107, false);

        assert_eq!(summary(&[fires, again, late]), (Change::Refreshed, 43, 190, 1, 43, false));
        let apart = [fires, (107, 43, 107, false), again, (130, 44, 108, false)];
        assert_eq!(summary(&apart), (Change::Refreshed, 112, 190, 2, 118, false));
        assert_eq!(summary(&[fires, again, (130, 112, 120, false)]).0, Change::Resolved);

        // No earlier firing is known, so the last post wins.
        assert_eq!(summary(&[again, late]).0, Change::Resolved);
    }

    #[test]
    fn an_alert_resolved_by_a_fast_clock_fires_with_the_next_post() {
        let posts = [(120, 1, 40, false), (10, 1, 50, false)];
        assert_eq!(summary(&posts), (Change::Refired, 1, 50, 2, 10, false));
    }

    #[test]
    fn a_post_that_a_fast_clock_took_for_an_end_fires_once_the_clock_is_right() {
        let mut alert = received(&[(10, 5, 30, false), (135, 5, 35, false)]);
        assert!(alert.explicit && !alert.resolved_at(at(20)));
        assert_eq!(absorb(&mut alert, &post(5, 40, false), at(20), &mut Interner::default()), Change::Refired);
    }

    #[test]
    fn a_clock_that_is_far_ahead_does_not_end_the_next_firing_on_a_peer() {
        let ahead = received(&[(10, 5, 30, false), (7_215, 5, 15, false), (7_220, 20, 40, false)]);
        let right = received(&[(10, 5, 30, false), (15, 5, 15, false), (20, 20, 40, false)]);
        assert_eq!(merge(&right, &ahead), right);
    }

    #[test]
    fn a_backdated_end_resolves_an_alert_with_a_long_lifetime() {
        let posts = [(10, 10, 90_000, false), (24, 24, 90_014, false), (24, 10, 23, false)];
        assert_eq!(summary(&posts).0, Change::Resolved);
    }

    #[test]
    fn the_copy_with_the_higher_firing_number_wins_entirely() {
        let (over, _) = after(&[(10, 5, 100, false), (20, 5, 15, false)]);
        let (again, _) = after(&[(10, 5, 100, false), (20, 5, 15, false), (30, 25, 99, false)]);
        assert_eq!(join(&over, &again), again);
        assert_eq!(change_between(&over, &join(&over, &again), at(31)), Change::Refired);
    }

    #[test]
    fn a_senders_end_counts_for_the_same_firing_under_a_higher_number() {
        // Both nodes received the first firing. During a partition only one received the next two.
        let first = (10, 5, 100, false);
        let over = (20, 5, 15, false);
        let far = received(&[first, over, (30, 28, 99, false), (40, 28, 35, false), (161, 160, 212, false)]);
        let near = received(&[first, (170, 160, 170, false)]);
        assert_eq!((far.firing_number, near.firing_number, near.explicit), (3, 1, true));

        let both = merge(&far, &near);
        assert_eq!((both.firing_number, both.explicit, both.ends_at), (3, true, Some(at(170))));
        assert_eq!(merge(&near, &far), both);
        assert_eq!((merge(&both, &far), merge(&both, &near)), (both.clone(), both));

        // An end from before the firing began does not count, even if a script gives each firing the same start.
        let again = received(&[first, over, (30, 5, 99, false)]);
        assert_eq!(merge(&again, &received(&[first, over])), again);

        let ahead = received(&[(200, 160, 212, false), (201, 160, 212, false)]);
        let ahead = Alert { ends_at: Some(at(190)), explicit: true, bounds: None, ..ahead };
        assert_eq!(merge(&far, &ahead), far);

        // The alert has started again since that end.
        let later = received(&[first, over, (30, 28, 99, false), (161, 160, 212, false), (175, 172, 230, false)]);
        assert_eq!(merge(&later, &near), later);
    }

    #[test]
    fn a_later_firing_on_a_new_node_wins_over_a_higher_number() {
        let old = received(&[(10, 5, 100, false), (20, 5, 15, false), (30, 28, 99, false), (40, 28, 35, false)]);
        let new = received(&[(61, 60, 200, false)]);

        let both = merge(&old, &new);
        assert_eq!(both, Alert { firing_number: 3, ..new.clone() });
        for (a, b) in [(&new, &old), (&both, &old), (&both, &new)] {
            assert_eq!(merge(a, b), both);
        }
    }

    prop_compose! {
        fn any_alert()(
            note in 0u8..3, url in 0u8..3, starts in 0i64..5, ends in prop::option::of(0i64..6), updated in 0i64..4,
            timeout: bool, firing_number in 1u64..3, accepted in 0i64..4, explicit: bool,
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
                firing_number,
                accepted_at: at(accepted),
                explicit: explicit && ends.is_some(),
                zones: Default::default(),
                bounds: None,
            };

            let plain = EffectiveBounds::of(&alert);
            let newest_start = bounds[0].map_or(plain.newest_start, at);
            let ended = plain.ended.map(|(through, end)| (bounds[1].map_or(through, at).max(newest_start), end));
            let fires_until = if alert.explicit { bounds[2].map(at) } else { plain.fires_until };
            EffectiveBounds { newest_start, ended, fires_until }.put_into(&mut alert);
            alert
        }
    }

    /// Generates posts: the seconds since the previous post, the start, the seconds from start to end, and whether the
    /// start was given.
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
        fn joining_any_alerts_is_idempotent_commutative_and_associative(a in any_alert(), b in any_alert(), c in any_alert()) {
            prop_assert_eq!(join(&a, &a), a.clone());
            prop_assert_eq!(join(&a, &b), join(&b, &a));
            prop_assert_eq!(join(&join(&a, &b), &c), join(&a, &join(&b, &c)));
            prop_assert_eq!(join(&join(&a, &b), &b), join(&a, &b));
        }

        #[test]
        fn joining_alerts_built_from_posts_is_idempotent_commutative_and_associative(a in any_posts(), b in any_posts(), c in any_posts()) {
            let a = record_of(&a);
            let b = record_of(&b);
            let c = record_of(&c);

            prop_assert_eq!(join(&a, &a), a.clone());
            prop_assert_eq!(join(&a, &b), join(&b, &a));
            prop_assert_eq!(join(&join(&a, &b), &c), join(&a, &join(&b, &c)));
        }

        #[test]
        fn nodes_that_merge_each_others_records_come_to_agree(
            posts in prop::collection::vec(any_posts(), 4),
            early in prop::collection::vec((0..4usize, 0..4usize), 0..12),
            clock in prop_oneof![0i64..20, (0i64..20).prop_map(|second| second - CLOCK_WRONG.num_seconds())],
        ) {
            let mut nodes: Vec<Alert> = posts.iter().map(|posts| record_of(posts)).collect();
            prop_assert_eq!(merge(&nodes[0], &nodes[1]), merge(&nodes[1], &nodes[0]));

            // The early exchanges may have a clock that is behind the records.
            let rounds = (0..4 * 16).map(|step| ((step % 4, step / 4 % 4), 100));
            for ((to, from), now) in early.into_iter().map(|pair| (pair, clock)).chain(rounds) {
                nodes[to] = merge_from_peer(&nodes[to], &nodes[from], at(now)).unwrap_or_else(|| nodes[to].clone());
            }

            prop_assert!(nodes.iter().all(|node| *node == merge(&nodes[0], node) && *node == nodes[0]), "{nodes:#?}");
        }

        /// Records of early releases have no bounds, and must merge as they did in those releases.
        #[test]
        fn records_without_bounds_are_joined_as_in_early_releases(a in any_alert(), b in any_alert()) {
            let first = |alert: &Alert| alert.ends_at.map_or(alert.starts_at, |end| end.min(alert.starts_at));
            let plain = |alert: Alert| Alert { starts_at: first(&alert), bounds: None, ..alert };
            let a = plain(a);
            let b = plain(b);

            prop_assume!(a.firing_number == b.firing_number);
            let began_after = |x: &Alert, end: Time| !x.explicit && x.starts_at >= end;
            let is_later = |x: &Alert, y: &Alert| y.explicit && y.ends_at.is_some_and(|end| began_after(x, end));
            prop_assume!(!is_later(&b, &a) && !is_later(&a, &b));

            let merged = join(&a, &b);
            prop_assert_eq!(merged.explicit, a.explicit || b.explicit);
            let of_kind = [&a, &b].into_iter().filter(|x| x.explicit == merged.explicit);
            let ends: Vec<Time> = of_kind.map(|x| x.ends_at.unwrap_or(Time::MAX_UTC)).collect();
            prop_assert_eq!(merged.ends_at.unwrap_or(Time::MAX_UTC), *ends.iter().max().unwrap());
        }
    }
}
