//! Escapes mentions and links in labels and annotations, so that an alert cannot notify a whole channel or show a
//! misleading link. Only the default templates and the built-in fallback texts get the escaped values; users' templates
//! do not.

use crate::{
    alert::{Alert, Labels},
    integrations::Notification,
    template::url_length,
};

/// An invisible character that is inserted into markup to disable it.
const ZERO_WIDTH_SPACE: char = '\u{200b}';
/// The maximum number of URLs that are recognised in one value. The limit keeps the running time linear.
const URLS_MAX: usize = 32;
/// Mentions that notify a whole channel.
const MENTIONS: [&str; 4] = ["all", "channel", "everyone", "here"];

/// Returns a copy of `notification` with the markup in its labels and annotations escaped, or `None` if they contain no
/// markup.
#[must_use]
pub fn escaped(notification: &Notification) -> Option<Notification> {
    let sets = |alert: &'_ Alert| [alert.labels.clone(), alert.annotations.clone()];
    let is_markup = |labels: &Labels| labels.iter().any(|(_, value)| markup_offsets(value).next().is_some());
    if !notification.alerts.iter().flat_map(sets).any(|labels| is_markup(&labels)) {
        return None;
    }

    let mut escaped = notification.clone();
    for alert in &mut escaped.alerts {
        alert.labels = escape_labels(&alert.labels);
        alert.annotations = escape_labels(&alert.annotations);
    }
    escaped.group_labels = escape_labels(&escaped.group_labels);

    // The fingerprints no longer match the labels.
    escaped.fingerprints.clear();
    Some(escaped)
}

fn escape_labels(labels: &Labels) -> Labels {
    if labels.iter().all(|(_, value)| markup_offsets(value).next().is_none()) {
        return labels.clone();
    }
    Labels::from_pairs(labels.iter().map(|(name, value)| (name, escape_text(value))))
}

fn escape_text(text: &str) -> String {
    let urls: Vec<_> =
        text.match_indices("http").take(URLS_MAX).map(|(at, _)| at..at + url_length(&text[at..])).collect();

    let mut out = String::with_capacity(text.len());
    let mut done = 0;
    for at in markup_offsets(text) {
        out.push_str(text.get(done..at).unwrap_or_default());
        // A zero-width space would break a bare URL, so an `@` in a URL is percent-encoded instead.
        if out.ends_with('@') && urls.iter().any(|url| url.contains(&at)) {
            out.pop();
            out.push_str("%40");
        } else {
            out.push(ZERO_WIDTH_SPACE);
        }
        done = at;
    }

    out + text.get(done..).unwrap_or_default()
}

/// Finds the mentions and links in `text`, and returns for each the offset after its first character, where an
/// invisible character can disable it. It finds `<!channel>`, `<@U1>`, `<http://…|…>`, `](http://…)` and `@everyone`.
fn markup_offsets(text: &str) -> impl Iterator<Item = usize> {
    text.char_indices().filter_map(move |(at, c)| {
        let rest = text.get(at + 1..)?;
        let is_markup = match c {
            '<' => rest.starts_with(['!', '@', '#']) || rest.starts_with("http") || rest.starts_with("mailto:"),
            ']' => rest.starts_with('('),
            '@' => MENTIONS.iter().any(|name| {
                let has_name = rest.get(..name.len()).is_some_and(|start| start.eq_ignore_ascii_case(name));
                has_name && !rest[name.len()..].starts_with(|c: char| c.is_alphanumeric())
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
    fn only_mentions_and_links_are_escaped() {
        for (text, wanted) in [
            ("<!channel> x", "<\u{200b}!channel> x"),
            ("<http://evil|ok>", "<\u{200b}http://evil|ok>"),
            ("[ok](http://evil)", "[ok]\u{200b}(http://evil)"),
            ("https://wiki/@all/x @all", "https://wiki/%40all/x @\u{200b}all"),
            ("ask @here, @All", "ask @\u{200b}here, @\u{200b}All"),
        ] {
            assert_eq!(escape_text(text), wanted);
        }

        for text in ["a@example.org", "x <b> & y", "@alloy", "a[0] (b)", "é@", "<", "http://x/?a=<1>"] {
            assert_eq!(escape_text(text), text);
        }
    }
}
