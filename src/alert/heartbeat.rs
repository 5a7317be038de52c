//! Recognises heartbeat alerts by their name. They always fire, so that an external service can notice when
//! notifications stop.

/// Whether `name` is a usual name for a heartbeat alert, which always fires, or for the receiver of one.
#[must_use]
pub fn has_heartbeat_name(name: &str) -> bool {
    let letters = || name.bytes().filter(|byte| !b"-_ '".contains(byte)).map(|byte| byte.to_ascii_lowercase());
    ["watchdog", "heartbeat", "deadmansswitch", "deadmanswitch", "deadmanssnitch"]
        .iter()
        .any(|usual| letters().eq(usual.bytes()))
}
