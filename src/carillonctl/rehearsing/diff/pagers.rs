//! Which receivers wake somebody.

use crate::{config::Config, go::re2::Anchored};

const SERVICES: [&str; 5] = ["pagerduty", "opsgenie", "victorops", "incidentio", "pushover"];
/// A webhook or a mail may lead to a pager too, and only its name tells.
const WORDS: [&str; 7] = ["page", "pages", "pager", "pagerduty", "paging", "oncall", "sms"];

/// The receivers of `--pager`; `None`: the usual ones.
pub struct Pagers(pub Option<Anchored>);

impl Pagers {
    /// `configs` are the old and the new file. A receiver that had a pager service and keeps only its chat is no pager
    /// any more.
    pub fn has(&self, configs: [&Config; 2], side: usize, name: &str) -> bool {
        let integrations =
            |side: usize| configs[side].receiver(name).into_iter().flat_map(|receiver| &receiver.integrations);
        let has_service = |side| integrations(side).any(|one| SERVICES.contains(&one.kind));
        let is_named = self.0.as_ref().map_or_else(|| has_usual_name(name), |names| names.is_match(name));

        if has_service(0) || has_service(side) {
            has_service(side) && (is_named || self.0.is_none())
        } else {
            is_named && integrations(side).next().is_some()
        }
    }
}

fn has_usual_name(name: &str) -> bool {
    let name = name.to_ascii_lowercase().replace(['_', ' '], "-").replace("on-call", "oncall");
    name.split(|letter: char| !letter.is_ascii_alphabetic()).any(|word| WORDS.contains(&word))
}
