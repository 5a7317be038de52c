//! Joins the failed attempts of all nodes to series, and finds out what was delivered nevertheless. Pure.

use std::{
    collections::{HashMap, HashSet},
    sync::Arc,
};

use super::{Attempts, Failure, MergedHistory, NeverDelivered, Notified, Target};
use crate::{alert::Fingerprint, base::clock::Time};

/// The notifications of a history by destination, oldest first.
pub struct Deliveries<'h> {
    history: &'h MergedHistory,
    by_target: HashMap<*const Target, Vec<&'h Notified>>,
}

impl<'h> Deliveries<'h> {
    pub fn of(history: &'h MergedHistory) -> Self {
        let mut by_target: HashMap<_, Vec<_>> = HashMap::new();
        for notified in &history.notifications {
            by_target.entry(Arc::as_ptr(&notified.target)).or_default().push(notified);
        }
        Deliveries { history, by_target }
    }

    /// Returns the notifications to `target` from the time `from` on.
    fn since(&self, target: &Arc<Target>, from: Time) -> &[&'h Notified] {
        let all = self.by_target.get(&Arc::as_ptr(target)).map(Vec::as_slice).unwrap_or_default();
        &all[all.partition_point(|sent| sent.at < from)..]
    }

    /// Returns the start of the latest firing of `alert` that had begun at `at`.
    fn firing(&self, alert: Fingerprint, at: Time) -> Option<Time> {
        Some(self.history.alerts.get(&alert)?.firing_at(at)?.start).filter(|start| *start <= at)
    }

    /// Joins the attempts for one destination to a series, as long as they share a firing and no delivery lies between
    /// them.
    pub fn series(&self, mut all: Vec<(Arc<Target>, Attempts)>) -> Vec<Failure> {
        all.sort_by(|(a, one), (b, other)| (one.from, a.order()).cmp(&(other.from, b.order())));

        let mut series = Vec::<Failure>::new();
        let mut open = HashMap::new();
        for (target, attempts) in all {
            let goes_on = |known: &&mut Failure| {
                let is_shared = |alert: &Fingerprint| {
                    known.alerts.binary_search(alert).is_ok() && self.is_one_firing(*alert, known.last, attempts.from)
                };
                self.since(&target, known.from).first().is_none_or(|next| next.at >= attempts.from)
                    && attempts.alerts.iter().any(is_shared)
            };

            match open.get(&Arc::as_ptr(&target)).and_then(|index: &usize| series.get_mut(*index)).filter(goes_on) {
                Some(known) => self.extend(known, attempts),
                None => {
                    open.insert(Arc::as_ptr(&target), series.len());
                    series.push(Failure::of(target, attempts));
                }
            }
        }

        for failure in &mut series {
            failure.delivered_at = self.retried_at(failure);
            failure.delivered_before = self.delivered_before(failure);
        }
        series
    }

    fn is_one_firing(&self, alert: Fingerprint, one: Time, other: Time) -> bool {
        self.firing(alert, one) == self.firing(alert, other)
    }

    fn extend(&self, series: &mut Failure, attempts: Attempts) {
        if attempts.last >= series.last {
            series.last = attempts.last;
            series.error.clone_from(&attempts.error);
        }
        series.attempts = series.attempts.saturating_add(attempts.count);
        for (all, more) in [(&mut series.alerts, &attempts.alerts), (&mut series.resolved, &attempts.resolved)] {
            all.extend(more);
            all.sort_unstable();
            all.dedup();
        }

        let is_same = |part: &&mut Attempts| {
            (&part.error, &part.alerts, &part.resolved) == (&attempts.error, &attempts.alerts, &attempts.resolved)
                && part.alerts.iter().all(|alert| self.is_one_firing(*alert, part.last, attempts.from))
        };
        if let Some(part) = series.parts.last_mut().filter(is_same) {
            part.last = part.last.max(attempts.last);
            part.count = part.count.saturating_add(attempts.count);
        } else {
            series.parts.push(attempts);
        }
    }

    fn retried_at(&self, failure: &Failure) -> Option<Time> {
        let next = self.since(&failure.target, failure.from).first()?;
        let has_failed = |alert: &Fingerprint| {
            failure.alerts.binary_search(alert).is_ok() && self.is_one_firing(*alert, failure.last, next.at)
        };
        next.firing.iter().chain(&next.resolved).any(has_failed).then_some(next.at)
    }

    /// Returns the alerts of `failure` that an earlier notification had already delivered as firing.
    fn delivered_before(&self, failure: &Failure) -> Vec<Fingerprint> {
        let was_delivered = |alert: &Fingerprint| {
            let of_firing = self.firing(*alert, failure.last).map(|start| self.since(&failure.target, start));
            let mut earlier = of_firing.unwrap_or_default().iter().take_while(|sent| sent.at <= failure.from);
            earlier.any(|sent| sent.firing.contains(alert) && !sent.has_cut(*alert))
        };
        failure.alerts.iter().copied().filter(was_delivered).collect()
    }

    /// Keeps one entry of `all` for each firing and destination, and none for a firing that some node did deliver.
    /// Every node logs the alerts that it gives up on, even one that was partitioned while another delivered them.
    pub fn never_delivered(&self, mut all: Vec<NeverDelivered>) -> Vec<NeverDelivered> {
        all.sort_by(|a, b| (a.at, a.target.order()).cmp(&(b.at, b.target.order())));

        let mut seen = HashSet::new();
        all.retain_mut(|lost| {
            lost.start = self.firing(lost.alert, lost.start).unwrap_or(lost.start);
            let later = self.since(&lost.target, lost.start).iter();
            let mut during = later.take_while(|sent| self.is_one_firing(lost.alert, lost.start, sent.at));

            let is_first = seen.insert((Arc::as_ptr(&lost.target), lost.alert, lost.start));
            is_first && !during.any(|sent| sent.firing.contains(&lost.alert))
        });
        all
    }
}

impl Failure {
    fn of(target: Arc<Target>, first: Attempts) -> Self {
        Failure {
            from: first.from,
            last: first.last,
            target,
            attempts: first.count,
            error: Arc::clone(&first.error),
            alerts: first.alerts.to_vec(),
            resolved: first.resolved.to_vec(),
            delivered_before: Vec::new(),
            delivered_at: None,
            parts: vec![first],
        }
    }
}
