//! Reads the cause of a deferral (4xx) from the text of a mail server's reply.

/// Whether the text of `reply` indicates a transient cause: greylisting, a rate limit or a temporary fault. The code is
/// not enough to tell, because it also stands for lasting faults, such as `4.7.1` for a denied relay.
pub(super) fn is_transient(reply: &str) -> bool {
    const WORDS: [&str; 7] = ["greylist", "graylist", "throttl", " rate", "too many", "too quickly", "too fast"];
    let reply = format!(" {reply}").to_ascii_lowercase().replace("-list", "list");

    // The class 4.7 is a policy, and 4.5.3 means that this mail has too many recipients (RFC 3463).
    let is_transient_policy = reply.contains(" 4.7.") && reply.contains("try again");
    let is_temporary = reply.contains("temporar") && !blames_mailbox(&reply);
    let is_limit = WORDS.iter().any(|word| reply.contains(word));
    is_transient_policy || ((is_temporary || is_limit) && !reply.contains(" 4.5.3"))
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
