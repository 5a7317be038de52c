//! The headline of the Alerts page while the memory for alerts is full. It warns that the list is incomplete.

use askama::Template;
use chrono::TimeDelta;

use crate::{
    base::clock::Time,
    state::alert_store::Usage,
    web::ui::html::{self, Html},
};

/// How long the headline stays after the memory was last full. Senders post their alerts again within this time.
const SHOWN_FOR: TimeDelta = TimeDelta::minutes(5);

#[derive(Template)]
#[template(path = "full.html")]
struct Headline {
    mebibytes: usize,
    largest: Option<String>,
}

/// Renders the headline. It is empty unless the memory was full within [`SHOWN_FOR`].
pub fn headline(usage: Usage, now: Time) -> Html {
    if usage.full_at.is_none_or(|at| now - at > SHOWN_FOR) {
        return Html::default();
    }

    let largest = usage.largest.map(|name| html::cut(&name, 200));
    Html::render(&Headline { mebibytes: usage.limit >> 20, largest })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_headline_names_the_flag_and_the_largest_alert_name_for_five_minutes() {
        let at = Time::UNIX_EPOCH;
        let usage = Usage { bytes: 0, limit: 64 << 20, full_at: Some(at), largest: Some("<Storm>".to_owned()) };

        let text = headline(usage.clone(), at + SHOWN_FOR).to_string();
        assert!(
            text.contains("64 MB (<code>--alerts.max-memory") && text.contains("Storm") && !text.contains("<Storm")
        );
        assert_eq!(headline(usage, at + SHOWN_FOR * 2).to_string(), "");
    }
}
