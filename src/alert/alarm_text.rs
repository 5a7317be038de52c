//! Reads from a `NotificationUndelivered` alert which alerts it reports. `pipeline::on_call` writes these texts.

use super::{Fingerprint, Labels};

/// The maximum number of undelivered alerts that the description of a `NotificationUndelivered` alert lists. Further
/// ones are only counted.
pub const LISTED_MAX: usize = 10;
/// The label of `NotificationUndelivered` that holds the name of the undelivered alert.
pub const ALERT_LABEL: &str = "alert";
pub const DESCRIPTION: &str = "description";

/// Whether the `title` of a `NotificationUndelivered` alert stands for alerts of several names, as in "A and 2 more". A
/// single name may itself end in " more", but then the description in `annotations` begins with the whole title.
#[must_use]
pub fn is_mixed(title: &str, annotations: &Labels) -> bool {
    title.ends_with(" more") && !lines(annotations).next().is_some_and(|line| line.starts_with(title))
}

pub fn lines(annotations: &Labels) -> impl Iterator<Item = &str> {
    annotations.get(DESCRIPTION).unwrap_or_default().lines().take(LISTED_MAX + 1)
}

#[must_use]
pub fn fingerprint_in(line: &str) -> Option<Fingerprint> {
    let (_, digits) = line.strip_suffix(']')?.rsplit_once('[')?;
    u64::from_str_radix(digits, 16).ok().map(Fingerprint)
}

pub fn listed(annotations: &Labels) -> impl Iterator<Item = Fingerprint> {
    lines(annotations).filter_map(fingerprint_in)
}

/// Whether the description in the `annotations` of a `NotificationUndelivered` alert ends with a count of further
/// undelivered alerts, which it does not list.
#[must_use]
pub fn has_unlisted(annotations: &Labels) -> bool {
    lines(annotations).any(|line| fingerprint_in(line).is_none())
}
