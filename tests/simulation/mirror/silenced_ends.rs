//! The rule that a silenced end causes a message only if it closes its group, for the judges that compare no messages.

use super::{
    life::{Life, Setting},
    play::{Course, Timeline, View},
};
use crate::twin::destinations::{Delivery, Said};

/// Whether `alert`, which fires in Carillon's `page`, is silenced when the life ends, and its end would not close the
/// group. That is so if the last message to the same destination has closed it already, or has firings that go on.
pub fn is_kept_open(
    life: &Life,
    timeline: &Timeline,
    model: &Course,
    ours: &[Delivery],
    page: &Delivery,
    alert: usize,
) -> bool {
    let last = ours.iter().rfind(|one| one.url == page.url && one.group_key == page.group_key);
    let notified: Vec<&Said> = last.into_iter().flat_map(|last| &last.alerts).filter(|said| said.fires).collect();
    let goes_on = |said: &&Said| model.last_view_of(said.alert.0).is_some_and(View::is_firing);

    timeline.is_silenced(alert, timeline.end)
        && !life.has(Setting::SilencesHoldEnds)
        && (notified.is_empty() || notified.iter().any(goes_on))
}
