//! Builds the posts with which a node raises, refreshes and resolves an *alarm*, an alert that Carillon generates
//! itself.

use std::borrow::Cow;

use chrono::TimeDelta;

use crate::{
    alert::{Labels, Posted, Zones},
    base::clock::Time,
};

/// How long an alert that Carillon raises itself keeps firing after each post.
pub(super) const ALARM_LIFETIME: TimeDelta = TimeDelta::minutes(5);
/// The interval at which such an alert is posted again while it fires.
pub(super) const ALARM_REFRESH: TimeDelta = TimeDelta::minutes(1);

pub(super) fn post(
    labels: &Labels,
    annotations: &Labels,
    link: &str,
    starts_at: Time,
    ends_at: Time,
) -> Posted<'static> {
    let owned = |text: &str| Cow::Owned(text.to_owned());
    let pairs = |labels: &Labels| labels.iter().map(|(name, value)| (owned(name), owned(value))).collect();

    Posted {
        fingerprint: labels.fingerprint(),
        labels: pairs(labels),
        annotations: pairs(annotations),
        generator_url: owned(link),
        starts_at,
        ends_at,
        timeout: false,
        start_given: true,
        zones: Zones::default(),
    }
}
