//! Recognises heartbeat routes, such as that of `Watchdog`, whose receiver expects regular repeats.

use std::time::Duration;

use crate::{
    alert::heartbeat,
    config::{Config, Route},
    go::yaml::emit,
};

/// Words in a name or URL that suggest a service that waits for heartbeats. They are written without punctuation.
const SERVICES: [&str; 5] = ["deadman", "snitch", "healthchecks", "hcping", "nosnch"];
/// A route that sends one alertname to a webhook is taken for a heartbeat, like that of `Watchdog`, if its
/// `repeat_interval` is at most this long. The names of the alert and the receiver then do not matter.
const REPEAT_MAX: Duration = Duration::from_secs(300);

/// Whether `text` contains the name of a heartbeat or of a service for one.
fn has_word(text: &str) -> bool {
    let letters: String = heartbeat::letters(text).collect();
    heartbeat::NAMES.iter().chain(&SERVICES).any(|word| letters.contains(word))
}

pub fn is_heartbeat_route(config: &Config, route: &Route) -> bool {
    let wanted = || route.matchers.iter().filter(|matcher| matcher.op().is_equal());
    let is_named =
        has_word(&route.receiver) || wanted().any(|matcher| has_word(matcher.name()) || has_word(matcher.value()));
    if is_named {
        return true;
    }

    let is_for_one_name = wanted().any(|matcher| matcher.name() == "alertname" && !matcher.op().is_regex());
    let repeats_like_one = is_for_one_name && route.repeat_interval <= REPEAT_MAX;

    let integrations = config.receiver(&route.receiver).into_iter().flat_map(|receiver| &receiver.integrations);
    let mut webhooks = integrations.filter(|one| one.kind == "webhook");
    webhooks.any(|webhook| repeats_like_one || has_word(&emit::to_text(&webhook.settings.unmasked())))
}
