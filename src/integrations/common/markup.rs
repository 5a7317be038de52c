//! Labels and annotations in texts of ours that a chat reads as markup: whoever can name an alert must not be able to call
//! a whole channel, or to show a link that leads elsewhere. What users write in their own templates stays theirs.

use crate::{
    alert::{Alert, Labels},
    integrations::Notification,
};

/// Takes up no place, and ends what would be markup.
const ZERO_WIDTH_SPACE: char = '\u{200b}';
/// What calls everybody in some chat, behind an `@`.
const EVERYBODY: [&str; 4] = ["all", "channel", "everyone", "here"];

/// The notification with markup disarmed; `None` if there is none.
#[must_use]
pub fn escaped(notification: &Notification) -> Option<Notification> {
    let sets = |alert: &'_ Alert| [alert.labels.clone(), alert.annotations.clone()];
    let is_markup = |labels: &Labels| labels.iter().any(|(_, value)| places(value).next().is_some());
    if !notification.alerts.iter().flat_map(sets).any(|labels| is_markup(&labels)) {
        return None;
    }
    let mut escaped = notification.clone();
    for alert in &mut escaped.alerts {
        alert.labels = escape_labels(&alert.labels);
        alert.annotations = escape_labels(&alert.annotations);
    }
    escaped.group_labels = escape_labels(&escaped.group_labels);
    // They are those of the alerts as they were.
    escaped.fingerprints.clear();
    Some(escaped)
}

fn escape_labels(labels: &Labels) -> Labels {
    Labels::from_pairs(labels.iter().map(|(name, value)| (name, escape_text(value))))
}

fn escape_text(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    let mut done = 0;
    for at in places(text) {
        out.push_str(text.get(done..at).unwrap_or_default());
        out.push(ZERO_WIDTH_SPACE);
        done = at;
    }
    out + text.get(done..).unwrap_or_default()
}

/// Where a joint disarms something: behind the first character of `<!channel>`, `<@U1>`, `<http://…|…>`, `](http://…)`,
/// `@everyone`.
fn places(text: &str) -> impl Iterator<Item = usize> {
    text.char_indices().filter_map(move |(at, c)| {
        let rest = text.get(at + 1..)?;
        let is_markup = match c {
            '<' => rest.starts_with(['!', '@', '#']) || rest.starts_with("http") || rest.starts_with("mailto:"),
            ']' => rest.starts_with('('),
            '@' => EVERYBODY.iter().any(|name| {
                let after = rest.get(..name.len()).filter(|start| start.eq_ignore_ascii_case(name));
                after.is_some() && !rest[name.len()..].starts_with(|c: char| c.is_alphanumeric())
            }),
            _ => false,
        };
        is_markup.then_some(at + 1)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn calls_and_links_are_disarmed_and_nothing_else_changes() {
        for (text, wanted) in [
            ("<!channel> x", "<\u{200b}!channel> x"),
            ("<http://evil|ok>", "<\u{200b}http://evil|ok>"),
            ("[ok](http://evil)", "[ok]\u{200b}(http://evil)"),
            ("ask @here, @All", "ask @\u{200b}here, @\u{200b}All"),
        ] {
            assert_eq!(escape_text(text), wanted);
        }
        for text in ["a@example.org", "x <b> & y", "@alloy", "a[0] (b)", "é@", "<", "http://x/?a=<1>"] {
            assert_eq!(escape_text(text), text);
        }
    }
}
