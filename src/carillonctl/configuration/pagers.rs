//! Guesses which integrations are pagers, which wake somebody.

use crate::config::Config;

/// Words in a receiver's name that suggest that its webhook or email integration pages somebody. For these kinds of
/// integration, the name is the only clue.
const PAGER_WORDS: [&str; 7] = ["page", "pages", "pager", "pagerduty", "paging", "oncall", "sms"];
/// Words in a receiver's name that suggest that its webhook or email integration leads to a chat and pages nobody, even
/// if the name also has a word like "oncall", as in `oncall-slack`.
const CHAT_WORDS: [&str; 9] =
    ["chat", "channel", "slack", "teams", "msteams", "discord", "telegram", "mattermost", "matrix"];

/// How likely an integration is to wake somebody, in ascending order. Within a receiver, only the integrations of the
/// highest rank can be pagers.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    ChatOrTicket,
    Mail,
    Gateway,
    PagerService,
}

impl Rank {
    fn of(kind: &str) -> Self {
        match kind {
            "pagerduty" | "opsgenie" | "victorops" | "incidentio" | "pushover" => Rank::PagerService,
            "webhook" | "sns" => Rank::Gateway,
            "email" => Rank::Mail,
            _ => Rank::ChatOrTicket,
        }
    }
}

/// Whether the integrations of this `kind` in `receiver` seem to be pagers, by their kind or by the receiver's name.
pub fn looks_like_pager(config: &Config, receiver: &str, kind: &str) -> bool {
    match Rank::of(kind) {
        Rank::PagerService => true,
        Rank::ChatOrTicket => false,
        Rank::Gateway | Rank::Mail => {
            let has_chat_beside = ranks(config, receiver).contains(&Rank::ChatOrTicket);
            let leads_to_chat = has_word(receiver, &CHAT_WORDS) && !has_chat_beside;
            has_word(receiver, &PAGER_WORDS) && !leads_to_chat
        }
    }
}

/// Whether `receiver` has an integration that is more likely to wake somebody than one of this `kind`.
pub fn is_outranked(config: &Config, receiver: &str, kind: &str) -> bool {
    ranks(config, receiver).into_iter().any(|rank| rank > Rank::of(kind))
}

fn ranks(config: &Config, receiver: &str) -> Vec<Rank> {
    let integrations = config.receiver(receiver).into_iter().flat_map(|receiver| &receiver.integrations);
    integrations.map(|integration| Rank::of(integration.kind)).collect()
}

fn has_word(name: &str, words: &[&str]) -> bool {
    let name = name.to_ascii_lowercase().replace(['_', ' '], "-").replace("on-call", "oncall");
    name.split(|letter: char| !letter.is_ascii_alphabetic()).any(|word| words.contains(&word))
}
