//! Recognises heartbeat alerts by their name. They always fire, so that an external service can notice when
//! notifications stop.

/// The usual names of a heartbeat, in the form of [`letters`].
pub const NAMES: [&str; 6] =
    ["watchdog", "heartbeat", "alwaysfiring", "deadmansswitch", "deadmanswitch", "deadmanssnitch"];

/// Whether `name` is a usual name for a heartbeat alert, which always fires, or for the receiver of one.
#[must_use]
pub fn has_heartbeat_name(name: &str) -> bool {
    NAMES.iter().any(|usual| letters(name).eq(usual.chars()))
}

/// Returns `text` in lower case, and without the punctuation between its words.
pub fn letters(text: &str) -> impl Iterator<Item = char> {
    text.chars().filter(|c| !matches!(c, '-' | '_' | ' ' | '\'')).map(|c| c.to_ascii_lowercase())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_heartbeat_has_a_usual_name_in_any_spelling_and_nothing_more() {
        for name in ["Watchdog", "AlwaysFiring", "always_firing", "Dead Man's Switch"] {
            assert!(has_heartbeat_name(name), "{name}");
        }
        for name in ["HeartbeatMissing", "Deadman", ""] {
            assert!(!has_heartbeat_name(name), "{name}");
        }
    }
}
