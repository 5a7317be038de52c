//! Escapes text and writes links in each chat's markup, for the template functions `chatEscape` and `chatLink`.

use std::{fmt::Write as _, str::FromStr};

use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};

use super::html_escaped;

/// An invisible character that is inserted to disable markup for which a chat has no escape.
const ZERO_WIDTH_SPACE: char = '\u{200b}';
/// The characters that are percent-encoded in a link's URL, because some chat service would read them as the end of the
/// link or as markup.
const UNSAFE_IN_LINK: &AsciiSet =
    &CONTROLS.add(b' ').add(b'"').add(b'(').add(b')').add(b'*').add(b'<').add(b'>').add(b'\\').add(b'`').add(b'|');

/// The markup language of a chat service, which decides how text is escaped and how links are written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Markup {
    DingTalk,
    Feishu,
    WeCom,
    GoogleChat,
    /// Matrix's markup, which is HTML.
    Matrix,
    /// A plain-text chat message, which has no markup except for mentions of users.
    Text,
}

impl FromStr for Markup {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        match name {
            "dingtalk" => Ok(Markup::DingTalk),
            "feishu" => Ok(Markup::Feishu),
            "wecom" => Ok(Markup::WeCom),
            "googlechat" => Ok(Markup::GoogleChat),
            "matrix" => Ok(Markup::Matrix),
            "text" => Ok(Markup::Text),
            _ => Err(format!("unknown chat {name:?}, must be dingtalk, feishu, wecom, googlechat, matrix or text")),
        }
    }
}

impl Markup {
    #[must_use]
    pub fn line_break(self) -> &'static str {
        match self {
            Markup::DingTalk => "  \n",
            Markup::Matrix => "<br>",
            _ => "\n",
        }
    }

    /// Escapes `text` so that the chat shows it literally. Indentation and empty lines are removed.
    #[must_use]
    pub fn escape(self, text: &str) -> String {
        let lines = text.split(['\n', '\r']).map(str::trim).filter(|line| !line.is_empty());
        lines.map(|line| self.escape_line(line)).collect::<Vec<_>>().join(self.line_break())
    }

    /// Returns a link to `url` with the label `text`, or an empty string unless `url` is an HTTP or HTTPS URL.
    #[must_use]
    pub fn link(self, text: &str, url: &str) -> String {
        if !url.starts_with("http://") && !url.starts_with("https://") {
            return String::new();
        }

        let text = self.escape(text);
        let url = utf8_percent_encode(url, UNSAFE_IN_LINK).to_string();
        match self {
            Markup::DingTalk | Markup::Feishu | Markup::WeCom => format!("[{text}]({url})"),
            Markup::GoogleChat => format!("<{url}|{text}>"),
            Markup::Matrix => format!("<a href=\"{}\">{text}</a>", html_escaped(&url)),
            Markup::Text => format!("{text}: {url}"),
        }
    }

    fn escape_line(self, line: &str) -> String {
        if self == Markup::Matrix {
            return html_escaped(line);
        }

        let mut out = String::with_capacity(line.len() + 8);
        if self != Markup::Text && starts_block(line) {
            out.push(ZERO_WIDTH_SPACE);
        }

        let mut chars = line.char_indices().peekable();
        let mut before = '\n';
        let mut url_end = 0;
        while let Some((at, c)) = chars.next() {
            if at >= url_end {
                url_end = at + url_length(&line[at..]);
            }

            let after = chars.peek().map_or('\n', |(_, after)| *after);
            if at < url_end {
                self.push_in_url(&mut out, before, c, after);
            } else {
                self.push_escaped(&mut out, before, c, after);
            }
            before = c;
        }
        out
    }

    /// Appends `c`, a character of a URL that stands between the characters `before` and `after`. If the chat could
    /// read it as markup, it is percent-encoded, because a markup escape would change the link's target.
    fn push_in_url(self, out: &mut String, before: char, c: char, after: char) {
        let is_in_word = before.is_ascii_alphanumeric() && after.is_ascii_alphanumeric();
        let is_markup = match c {
            '*' | '~' | '\\' => self != Markup::Text,
            '_' => self != Markup::Text && !is_in_word,
            '@' => !is_in_word,
            ']' => after == '(',
            _ => false,
        };

        if is_markup {
            // Writing to a String does not fail.
            let _ = write!(out, "%{:02X}", u32::from(c));
        } else {
            out.push(c);
        }
    }

    fn push_escaped(self, out: &mut String, before: char, c: char, after: char) {
        let is_spaced = before == ' ' && after == ' ';
        let is_in_word = before.is_ascii_alphanumeric() && after.is_ascii_alphanumeric();

        match (self, c) {
            (Markup::DingTalk, '\\' | '_' | '*' | '`') => out.extend(['\\', c]),
            (Markup::DingTalk, '&') => out.push_str("&amp;"),
            (Markup::DingTalk, '<') => out.push_str("&lt;"),
            (Markup::DingTalk | Markup::WeCom, '~') if after == '~' => out.extend([c, ZERO_WIDTH_SPACE]),
            (Markup::Feishu, '&' | '<' | '>' | '*' | '_' | '~' | '`' | '[' | ']' | '\\') => {
                // Writing to a String does not fail.
                let _ = write!(out, "&#{};", u32::from(c));
            }
            // These two chats have no escapes, so full-width forms replace the characters that they would interpret.
            (Markup::WeCom | Markup::GoogleChat, '<') => out.push('＜'),
            (Markup::WeCom | Markup::GoogleChat, '`') => out.push('｀'),
            (Markup::WeCom | Markup::GoogleChat, '*') if !is_spaced => out.push('＊'),
            (Markup::WeCom | Markup::GoogleChat, '_') if !is_in_word => out.push('＿'),
            (Markup::GoogleChat, '~') if !is_spaced => out.push('～'),
            (Markup::WeCom, '\\') if !after.is_alphanumeric() => out.extend([c, ZERO_WIDTH_SPACE]),
            (Markup::Text, '<') if after.is_ascii_alphabetic() => out.extend([c, ZERO_WIDTH_SPACE]),
            (_, ']') if after == '(' => out.extend([c, ZERO_WIDTH_SPACE]),
            (_, '@') if !is_in_word => out.extend([c, ZERO_WIDTH_SPACE]),
            _ => out.push(c),
        }
    }
}

/// Returns the length in bytes of the HTTP or HTTPS URL at the start of `text`, or 0 if there is none.
#[must_use]
pub fn url_length(text: &str) -> usize {
    if !text.starts_with("http://") && !text.starts_with("https://") {
        return 0;
    }

    let is_end = |c: char| if c.is_ascii() { !c.is_ascii_graphic() || "<>`".contains(c) } else { !c.is_alphanumeric() };
    text.find(is_end).unwrap_or(text.len())
}

/// Whether Markdown would read the line as a heading, quote, list, rule, table or link definition.
fn starts_block(line: &str) -> bool {
    let word = line.split_whitespace().next().unwrap_or_default();
    let is_numbered = word.strip_suffix(['.', ')']).is_some_and(|number| number.bytes().all(|b| b.is_ascii_digit()));
    let is_link_definition = line.starts_with('[') && line.contains("]:");
    is_numbered || is_link_definition || line.starts_with(['#', '>', '-', '+', '=', '|', ':'])
}

#[cfg(test)]
mod tests {
    use proptest::{prelude::*, test_runner::RngSeed};

    use super::*;

    const MARKDOWN: [Markup; 4] = [Markup::DingTalk, Markup::Feishu, Markup::WeCom, Markup::GoogleChat];

    #[test]
    fn each_chat_has_its_own_escapes() {
        for (markup, escaped) in [
            (Markup::DingTalk, "\\*a\\_b\\* &lt;i>  \n\u{200b}# C:\\\\d"),
            (Markup::Feishu, "&#42;a&#95;b&#42; &#60;i&#62;\n\u{200b}# C:&#92;d"),
            (Markup::WeCom, "＊a_b＊ ＜i>\n\u{200b}# C:\\d"),
            (Markup::GoogleChat, "＊a_b＊ ＜i>\n\u{200b}# C:\\d"),
            (Markup::Matrix, "*a_b* &lt;i&gt;<br># C:\\d"),
            (Markup::Text, "*a_b* <\u{200b}i>\n# C:\\d"),
        ] {
            assert_eq!(markup.escape("*a_b* <i>\r\n\n    # C:\\d\n"), escaped);
        }
    }

    #[test]
    fn ordinary_values_can_be_copied_from_a_message() {
        for text in ["10.0.3.17:9100", "ops@example.org", "p99 is 2.3 s (limit 1 s)", "磁盘使用率超过 90%"] {
            assert_eq!(MARKDOWN.map(|markup| markup.escape(text)), [text; 4]);
        }
    }

    #[test]
    fn a_url_in_a_text_leads_to_the_same_page() {
        for url in [
            "https://kibana.example.org/app/discover#/view/errors?_g=(a:!(x))&_a=logs-*",
            "http://grafana/d/node_exporter?var-job=$__all&var-x=~y",
            "https://user@wiki.example.org/@ops/磁盘_已满",
            "http://[::1]:9090/graph?g0.expr=a[5m]",
        ] {
            for markup in MARKDOWN.into_iter().chain([Markup::Text]) {
                let escaped = markup.escape(&format!("see {url} *now*"));
                let sent = escaped.split(' ').nth(1).unwrap();
                assert_eq!(percent_encoding::percent_decode_str(sent).decode_utf8().unwrap(), url, "{markup:?}");
                assert!(markup == Markup::Text || !escaped.ends_with(" *now*"), "{escaped}");
            }
        }
    }

    #[test]
    fn a_url_cannot_end_its_link() {
        assert_eq!(Markup::WeCom.link("a", "http://h/?q=f(x) <@all>"), "[a](http://h/?q=f%28x%29%20%3C@all%3E)");
        assert_eq!(Markup::Matrix.link("a", "http://h/?a&\""), "<a href=\"http://h/?a&amp;%22\">a</a>");
        assert_eq!(Markup::GoogleChat.link("a", "users/all"), "");
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn no_tag_link_or_heading_survives(text in r"([a<>\[\]()*~#\\ \n\r磁]|http://){0,30}") {
            for markup in MARKDOWN {
                let escaped = format!("\n{}", markup.escape(&text));
                prop_assert!(!["<", "](", "**", "~~", "\n#", "\n>"].iter().any(|mark| escaped.contains(mark)), "{escaped}");
            }
        }
    }
}
