//! Reads the cause of a deferral (4xx) from the text of a mail server's reply.

use crate::integrations::DeferralCause;

/// Returns the cause that the text of `reply` names. The code is not enough to tell, because it also stands for lasting
/// faults, such as `4.7.1` for a denied relay.
pub(super) fn cause_of(reply: &str) -> DeferralCause {
    const WORDS: [&str; 7] = ["greylist", "graylist", "throttl", " rate", "too many", "too quickly", "too fast"];
    let reply = format!(" {reply}").to_ascii_lowercase().replace("-list", "list");

    // The class 4.7 is a policy, and 4.5.3 means that this mail has too many recipients (RFC 3463).
    if reply.contains(" 4.7.") && reply.contains("try again") {
        DeferralCause::Throttling
    } else if reply.contains(" 4.5.3") {
        DeferralCause::Other
    } else if WORDS.iter().any(|word| reply.contains(word)) {
        DeferralCause::Throttling
    } else if reply.contains("temporar") && !blames_mailbox(&reply) {
        DeferralCause::TemporaryFault
    } else {
        DeferralCause::Other
    }
}

/// Whether the text of `reply` says that the mailbox is unknown, disabled or full, by its code (RFC 3463) or in words.
/// That lasts until somebody acts, even if the reply calls it temporary.
fn blames_mailbox(reply: &str) -> bool {
    const CODES: [&str; 3] = ["4.1.1", "4.2.1", "4.2.2"];
    const WORDS: [&str; 6] = ["full", "quota", "overquota", "storage", "disabled", "suspended"];
    let reply = reply.to_ascii_lowercase();

    let outside_addresses = reply.split_whitespace().filter(|part| !part.contains('@'));
    let words = outside_addresses.flat_map(|part| part.split(|char: char| !char.is_alphanumeric() && char != '.'));
    words.map(|word| word.trim_end_matches('.')).any(|word| CODES.contains(&word) || WORDS.contains(&word))
}
