//! Truncates text with markup. It never cuts inside a tag, link, entity or escape, and closes the markup that is open
//! at the cut.

use crate::template::{Markup, html_escaped, url_length};

/// The maximum nesting depth of markup that is tracked. Deeper markup is not closed at a cut.
const DEPTH_MAX: usize = 64;
const LINE_ENDS: [&str; 8] = ["\n", "<br>", "<br/>", "<br />", "</p>", "</li>", "</tr>", "</div>"];
/// The HTML elements that are not closed when a text is truncated. Some have no end tag. The others must stay open, so
/// that the remark about omitted alerts can be appended inside them.
const NEVER_CLOSED: [&str; 13] =
    ["area", "base", "body", "br", "col", "hr", "html", "img", "input", "link", "meta", "source", "wbr"];
/// The HTML elements that the next start tag of the same name closes implicitly.
const ENDED_BY_NEXT: [&str; 7] = ["dd", "dt", "li", "p", "td", "th", "tr"];
const TAGS_IN_MARKDOWN: [&str; 12] = ["a", "at", "b", "font", "i", "li", "pre", "span", "table", "td", "tr", "ul"];
const JIRA_BLOCKS: [&str; 5] = ["{code}", "{noformat}", "{panel}", "{quote}", "{color}"];
const FENCE: &str = "```";

/// The markup language in which a service interprets a text.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Syntax {
    #[default]
    Plain,
    /// The Markdown dialects that display an unpaired delimiter literally.
    Markdown,
    /// Telegram's older Markdown. Telegram refuses a text with an unpaired delimiter.
    TelegramMarkdown,
    TelegramMarkdownV2,
    JiraWiki,
    /// HTML tags within plain text, in which a newline is a line break.
    InlineHtml,
    Html,
    Chat(Markup),
}

/// A markup element that has been opened and not yet closed.
struct Open<'t> {
    /// The opening tag or delimiter, as it was written.
    start: &'t str,
    /// The name of the element, or the delimiter that closes it.
    name: &'t str,
}

/// Scans a text from its beginning, and tracks which markup is open.
struct Reader<'t> {
    syntax: Syntax,
    text: &'t str,
    at: usize,
    open: Vec<Open<'t>>,
}

impl Syntax {
    pub(super) fn line_break(self) -> &'static str {
        match self {
            Syntax::Html => "<br>\n",
            Syntax::Chat(markup) => markup.line_break(),
            _ => "\n",
        }
    }

    /// Returns a remark to append to a shortened text, written in this markup syntax: a line break, `words`, and a link
    /// to `url`.
    #[must_use]
    pub fn note(self, words: &str, url: &str) -> String {
        let plain = format!("{words}: {url}");
        let line = match self {
            Syntax::Plain | Syntax::Markdown | Syntax::JiraWiki => plain,
            Syntax::TelegramMarkdown => with_backslashes(&plain, "_*`["),
            Syntax::TelegramMarkdownV2 => with_backslashes(&plain, "\\_*[]()~`>#+-=|{}.!"),
            Syntax::InlineHtml => html_escaped(&plain),
            Syntax::Html => format!("{words}: <a href=\"{0}\">{0}</a>", html_escaped(url)),
            Syntax::Chat(markup) => markup.link(words, url),
        };

        self.line_break().to_owned() + &line
    }

    /// Returns the whole lines of `text` that fit in `bytes`, with open markup closed. A line is cut only if more than
    /// half of `bytes` would otherwise stay unused.
    pub(super) fn lines_within(self, text: &str, bytes: usize) -> String {
        let prefix = &text[..text.floor_char_boundary(bytes)];
        let line_end = if prefix.len() == text.len() { prefix.len() } else { last_line_start(prefix) };
        if line_end >= prefix.len() / 2 {
            return Reader::up_to(self, text, prefix[..line_end].trim_end().len()).closed("");
        }

        let word_end = prefix.rfind(' ').filter(|end| *end >= prefix.len() / 2);
        self.before(text, word_end.unwrap_or(bytes))
    }

    /// Returns at most the first `bytes` bytes of `text`, followed by `…` and whatever closes the open markup.
    #[must_use]
    pub fn before(self, text: &str, bytes: usize) -> String {
        Reader::up_to(self, text, bytes).closed("…")
    }

    /// Returns `text` from the offset `start`, preceded by whatever reopens the markup that is open there.
    pub(super) fn after(self, text: &str, start: usize) -> String {
        let mut reader = Reader::up_to(self, text, start);
        // Markup that closes right at `start` is not reopened, because it would be empty.
        while let Some(piece) = reader.piece() {
            let name = piece.strip_circumfix("</", '>').unwrap_or(piece);
            let is_end = !piece.starts_with(char::is_alphanumeric) && reader.close(name);
            if !is_end && piece != "\n" {
                break;
            }
            reader.at += piece.len();
        }

        let mut out = String::from(if reader.is_in_quote() { ">" } else { "" });
        for open in &reader.open {
            out.extend([open.start, if open.name == FENCE { "\n" } else { "" }]);
        }
        out + &text[reader.at..]
    }

    /// Returns the delimiters that come in pairs in this markup syntax, such as `**` for bold text, the longer ones
    /// first.
    fn marks(self) -> &'static [&'static str] {
        match self {
            Syntax::Markdown => &[FENCE, "`", "**", "__", "~~", "*", "_"],
            Syntax::TelegramMarkdown => &[FENCE, "`", "*", "_"],
            Syntax::TelegramMarkdownV2 => &[FENCE, "`", "__", "||", "*", "_", "~"],
            _ => &[],
        }
    }
}

impl<'t> Reader<'t> {
    /// Scans `text` up to the offset `end`. Stops before a character or markup token that extends beyond `end`.
    fn up_to(syntax: Syntax, text: &'t str, end: usize) -> Self {
        let syntax = match syntax {
            Syntax::InlineHtml | Syntax::Chat(Markup::Matrix) => Syntax::Html,
            Syntax::Chat(Markup::Text) => Syntax::Plain,
            Syntax::Chat(_) => Syntax::Markdown,
            other => other,
        };

        let mut reader = Reader { syntax, text, at: 0, open: Vec::new() };
        while let Some(piece) = reader.piece() {
            if reader.at + piece.len() > end {
                break;
            }

            reader.follow(piece);
            reader.open.truncate(DEPTH_MAX);
            reader.at += piece.len();
        }
        reader
    }

    fn closed(&self, mark: &str) -> String {
        let mut out = [&self.text[..self.at], mark].concat();
        for open in self.open.iter().rev() {
            match open.name {
                FENCE => out.extend(["\n", FENCE]),
                name if open.start.starts_with('<') => out.extend(["</", name, ">"]),
                name => out.push_str(name),
            }
        }
        out
    }

    /// Returns the next token without consuming it: a tag, link, entity, escape, delimiter or single character.
    fn piece(&self) -> Option<&'t str> {
        let rest = &self.text[self.at..];
        let first = rest.chars().next()?;

        let length = match (self.syntax, first, self.literal_until()) {
            (Syntax::TelegramMarkdownV2, '\\', _) | (Syntax::TelegramMarkdown | Syntax::Markdown, '\\', None) => {
                rest.chars().nth(1).map(|escaped| 1 + escaped.len_utf8())
            }
            (_, _, Some(end)) => rest.starts_with(end).then_some(end.len()),
            (Syntax::Html, '<', _) if rest.starts_with("<!--") => {
                Some(rest.find("-->").map_or(rest.len(), |at| at + 3))
            }
            (Syntax::Html | Syntax::Markdown, '<', _) => tag_length(rest),
            (Syntax::Html | Syntax::Markdown, '&', _) => entity_length(rest),
            (Syntax::Markdown, 'h', _) => bare_url_length(rest),
            (Syntax::Markdown | Syntax::TelegramMarkdown | Syntax::TelegramMarkdownV2, '[', _) => link_length(rest),
            (Syntax::JiraWiki, '{', _) => enclosed_length(rest, '{', '}'),
            (Syntax::JiraWiki, '[', _) => enclosed_length(rest, '[', ']'),
            _ => self.syntax.marks().iter().find(|mark| rest.starts_with(**mark)).map(|mark| mark.len()),
        };

        rest.get(..length.unwrap_or(first.len_utf8()))
    }

    /// If the scan is inside a code span or block, where other markup has no meaning, returns the delimiter that ends
    /// it. Telegram's older Markdown nests nothing, so there any open markup counts as such a span.
    fn literal_until(&self) -> Option<&'t str> {
        let name = self.open.last()?.name;
        let is_code = matches!(name, FENCE | "`" | "{code}" | "{noformat}");
        (is_code || self.syntax == Syntax::TelegramMarkdown).then_some(name)
    }

    fn follow(&mut self, piece: &'t str) {
        if piece == "\n" && self.syntax == Syntax::Markdown {
            // A one-character delimiter that is still open at the end of its line is most likely part of a label.
            self.open.retain(|open| open.start.len() > 1);
        } else if let Some(end) = self.literal_until() {
            if piece == end {
                self.open.pop();
            }
        } else if let Some(inside) = piece.strip_prefix('<') {
            self.follow_tag(piece, inside);
        } else if self.syntax.marks().contains(&piece) {
            self.follow_mark(piece, piece);
        } else if self.syntax == Syntax::JiraWiki {
            let name = piece.split([':', '}']).next();
            if let Some(block) = JIRA_BLOCKS.iter().find(|block| block.strip_suffix('}') == name) {
                self.follow_mark(piece, block);
            }
        }
    }

    fn follow_mark(&mut self, start: &'t str, name: &'t str) {
        let is_emphasis = self.syntax == Syntax::Markdown && !name.starts_with('`');
        let follows_word = self.text[..self.at].ends_with(|c: char| c.is_ascii_alphanumeric());
        let rest = &self.text[self.at + start.len()..];
        let is_in_word = follows_word && rest.starts_with(|c: char| c.is_ascii_alphanumeric());
        if is_emphasis && is_in_word && name.starts_with('_') {
            return;
        }

        let is_stray = is_emphasis && (follows_word || rest.starts_with(' '));
        let ends_line = rest.is_empty() || rest.starts_with(['\r', '\n']);
        let ends_expandable_quote = name == "||" && ends_line && self.is_in_quote();
        if !self.close(name) && !is_stray && !ends_expandable_quote {
            self.open.push(Open { start, name });
        }
    }

    /// Whether the current line is a quote in Telegram's `MarkdownV2`. Delimiters may precede its `>`.
    fn is_in_quote(&self) -> bool {
        let line = self.text[..self.at].rsplit('\n').next().unwrap_or_default();
        self.syntax == Syntax::TelegramMarkdownV2 && line.trim_start_matches(['*', '_', '~', '|']).starts_with('>')
    }

    fn follow_tag(&mut self, start: &'t str, inside: &'t str) {
        let name = inside.split(|c: char| c.is_whitespace() || c == '>').next().unwrap_or_default();
        if let Some(name) = name.strip_prefix('/') {
            self.close(name);
            return;
        }

        let is_element = match self.syntax {
            Syntax::Html => name.starts_with(|c: char| c.is_ascii_alphabetic()) && !is_among(&NEVER_CLOSED, name),
            _ => is_among(&TAGS_IN_MARKDOWN, name),
        };
        if !is_element || inside.ends_with("/>") {
            return;
        }

        let mut unended = self.open.iter().rev().take_while(|open| is_among(&ENDED_BY_NEXT, open.name));
        if unended.any(|open| open.name.eq_ignore_ascii_case(name)) {
            self.close(name);
        }
        self.open.push(Open { start, name });
    }

    /// Closes the element `name` and all markup inside it. Returns whether it was open.
    fn close(&mut self, name: &str) -> bool {
        let Some(depth) = self.open.iter().rposition(|open| open.name.eq_ignore_ascii_case(name)) else {
            return false;
        };
        self.open.truncate(depth);
        true
    }
}

/// Returns the offset at which the last line of `text` starts. A line includes its line break, which may be an HTML
/// tag.
pub(super) fn last_line_start(text: &str) -> usize {
    let ends = text.rmatch_indices(['\n', '>']).map(|(at, _)| at + 1);
    let mut inner_ends = ends.filter(|end| *end < text.len());
    inner_ends.find(|end| LINE_ENDS.iter().any(|mark| text[..*end].ends_with(mark))).unwrap_or(0)
}

pub(super) fn lines_from_end(mut text: &str) -> impl Iterator<Item = &str> {
    std::iter::from_fn(move || {
        let (before, line) = text.split_at(last_line_start(text));
        text = before;
        (!line.is_empty()).then_some(line)
    })
}

fn is_among(names: &[&str], name: &str) -> bool {
    names.iter().any(|known| known.eq_ignore_ascii_case(name))
}

fn with_backslashes(text: &str, special: &str) -> String {
    let mut out = String::new();
    for c in text.chars() {
        if special.contains(c) {
            out.push('\\');
        }
        out.push(c);
    }
    out
}

/// Returns the length of the HTML tag, or Slack link or mention, at the start of `text`.
fn tag_length(text: &str) -> Option<usize> {
    if !text[1..].starts_with(|c: char| c.is_ascii_alphabetic() || "/!@#".contains(c)) {
        return None;
    }
    let before_next = text[1..].split('<').next()?;
    before_next.find('>').map(|at| at + 2)
}

fn entity_length(text: &str) -> Option<usize> {
    let after_name = text[1..].trim_start_matches(|c: char| c.is_ascii_alphanumeric() || c == '#');
    after_name.strip_prefix(';').map(|rest| text.len() - rest.len())
}

/// Returns the length of the bare URL at the start of `text`. Trailing punctuation and delimiters do not count.
fn bare_url_length(text: &str) -> Option<usize> {
    let url = text[..url_length(text)].trim_end_matches(|c| "*_~.,:;)".contains(c));
    (!url.is_empty()).then_some(url.len())
}

fn link_length(text: &str) -> Option<usize> {
    let label = enclosed_length(text, '[', ']')?;
    Some(label + enclosed_length(&text[label..], '(', ')').unwrap_or(0))
}

/// Returns the length of the bracketed span at the start of `text`, from `open` up to and including `close`. Returns
/// `None` if the line ends first. It also gives up after more than eight further `open`, to keep the running time
/// linear.
fn enclosed_length(text: &str, open: char, close: char) -> Option<usize> {
    let mut chars = text.strip_prefix(open)?.char_indices();
    let mut opened = 0;
    while let Some((at, c)) = chars.next() {
        opened += usize::from(c == open);
        if c == close {
            return Some(at + 2);
        } else if c == '\n' || opened > 8 {
            break;
        } else if c == '\\' {
            chars.next();
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use proptest::{prelude::*, test_runner::RngSeed};

    use super::{Syntax::*, *};

    #[test]
    fn a_cut_leaves_no_broken_markup() {
        for (syntax, kept, dropped, wanted) in [
            (Chat(Markup::WeCom), "full · [Graph](http:/", "/p/graph)", "full · …"),
            (Chat(Markup::WeCom), "<font color=\"info\">a", "b</font>", "<font color=\"info\">a…</font>"),
            (Chat(Markup::Feishu), "磁盘&#4", "2;", "磁盘…"),
            (Chat(Markup::Matrix), "a<br><b>b", "cd</b>", "a<br><b>b…</b>"),
            (Markdown, "```\n*a", "b\n```", "```\n*a…\n```"),
            (Markdown, "* node_up **a <http://p|b", "c>**", "* node_up **a …**"),
            (Markdown, "*http://p* a", "b", "*http://p* a…"),
            (TelegramMarkdown, "*a_b\nc", "d*", "*a_b\nc…*"),
            (TelegramMarkdownV2, "*a\\*_b\\", "._*", "*a\\*_b…_*"),
            (JiraWiki, "{panel:title=a}{code}{quote}", "b{code}{panel}", "{panel:title=a}{code}{quote}…{code}{panel}"),
            (Html, "<!-- <b> --><ul><li>a<li><img>b<a hr", "ef=x>", "<!-- <b> --><ul><li>a<li><img>b…</li></ul>"),
        ] {
            assert_eq!(syntax.before(&[kept, dropped].concat(), kept.len()), wanted);
        }

        assert_eq!(Chat(Markup::DingTalk).before("磁盘🔥", 8), "磁盘…");
    }

    #[test]
    fn a_line_is_cut_only_if_most_of_the_budget_would_stay_unused() {
        assert_eq!(Plain.lines_within("db-1 is down\ndb-2 is down\n", 20), "db-1 is down");
        assert_eq!(Plain.lines_within("Down:\ndb-10 db-11 db-12 db-13", 22), "Down:\ndb-10 db-11…");
    }

    #[test]
    fn the_end_of_an_expandable_quote_opens_no_spoiler() {
        let text = "**>a\n>b c||\ncc @ops";
        assert_eq!(TelegramMarkdownV2.before(text, 14), "**>a\n>b c||\ncc…");
        assert_eq!(TelegramMarkdownV2.after(text, 12), "cc @ops");
        assert_eq!(TelegramMarkdownV2.after(text, 8), ">c||\ncc @ops");

        assert_eq!(TelegramMarkdownV2.before(">||ab||\ncd", 4), ">||a…||");
        assert_eq!(TelegramMarkdownV2.before(">||ab||\ncd", 9), ">||ab||\nc…");
        assert_eq!(TelegramMarkdownV2.before("||\nab||", 4), "||\na…||");
    }

    #[test]
    fn the_note_is_escaped_for_telegram() {
        assert_eq!(TelegramMarkdown.note("a.", "http://h/#a_b"), "\na.: http://h/#a\\_b");
        assert_eq!(TelegramMarkdownV2.note("a.", "http://h/#a_b"), "\na\\.: http://h/\\#a\\_b");
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn a_cut_at_any_offset_keeps_a_prefix_within_the_limit(
            text in r"([a磁 \n<>&;/*_`\\\[\](){}]|<b>|</b>|<!--|```|\{code\}|http://){0,30}",
            bytes in 0..80usize,
        ) {
            for syntax in [Plain, Markdown, TelegramMarkdown, TelegramMarkdownV2, JiraWiki, Html] {
                let cut = syntax.before(&text, bytes);
                let (kept, _) = cut.split_once('…').unwrap();
                prop_assert!(kept.len() <= bytes && text.starts_with(kept));
                prop_assert!(syntax.after(&text, bytes).matches('磁').count() >= text[kept.len()..].matches('磁').count());
                syntax.lines_within(&text, bytes);
            }
        }

        #[test]
        fn both_sides_of_a_cut_have_their_marks_in_pairs(text in r"(\*a\n(~b\n~)?c\*|d ){0,9}", bytes in 0..60usize) {
            for side in [TelegramMarkdownV2.lines_within(&text, bytes), TelegramMarkdownV2.after(&text, bytes)] {
                prop_assert!(['*', '~'].iter().all(|mark| side.matches(*mark).count().is_multiple_of(2)), "{side}");
            }
        }
    }
}
