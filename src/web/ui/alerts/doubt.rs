//! Finds reasons why this node may lack alerts, so that an empty list need not mean that nothing fires.

use super::full;
use crate::web::ui::{context::Context, layout::Layout};

/// Returns why this node may lack alerts, or `None` if it knows of no reason.
pub fn reason(cx: &Context<'_>, layout: &Layout) -> Option<String> {
    if layout.shadow.as_ref().is_some_and(|(_, standing)| standing.is_out_of_date) {
        return Some("its Alertmanager cannot be read".to_owned());
    }
    if !full::headline(cx.memory(), cx.snapshot.now).is_empty() {
        return Some("its memory for alerts was full".to_owned());
    }

    let health = &layout.health;
    health.is_bad.then(|| format!("{} ({})", health.short, health.long))
}
