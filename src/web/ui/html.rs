//! HTML that is safe by its type, and the pieces that several pages need: icons, labels, links and escaped text.
//!
//! An [`Html`] comes from escaped text ([`Html::of`]), from a line of literal markup ([`html!`]), or from a template
//! ([`Html::render`]). Invisible and direction-changing characters are shown as framed escapes, so that a value cannot
//! imitate another value or a part of the page.

use std::fmt::{self, Display, Write as _};

use askama::{Template, filters::HtmlSafe};

use super::{link_end::url_at, times::Moment};
pub use crate::base::text::cut;
use crate::{
    alert::matcher::{MatchOp, Matcher},
    go::text::is_printable,
};

/// Like `format!`, for a sentence or a line of markup. Each `{}` takes a [`Piece`], so strings are escaped.
macro_rules! html {
    ($format:literal $(, $piece:expr)* $(,)?) => {{
        let mut html = $crate::web::ui::html::Html::default();
        $crate::web::ui::html::push_html!(html, $format $(, $piece)*);
        html
    }};
}

/// Like [`html!`], but appends to the [`Html`] in its first argument.
macro_rules! push_html {
    ($html:expr, $format:literal $(, $piece:expr)* $(,)?) => {{
        // Makes the compiler check that there is one piece for each `{}`. `concat!` makes it reject `{name}`.
        let _ = format_args!(concat!($format) $(, stringify!($piece))*);
        $html.push_format($format, &[$(&$piece),*]);
    }};
}

pub(super) use html;
pub(super) use push_html;

/// HTML markup in which all text is escaped. A plain-text version is kept too, for terminals and attributes.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Html {
    markup: String,
    text: String,
    /// Whether the markup appended so far ends inside a tag, after a `<` and before its `>`. Anything appended there is
    /// left out of the plain-text version.
    is_in_tag: bool,
}

/// A value that can be appended to [`Html`], with the escaping that its type needs.
pub trait Piece {
    fn add_to(&self, html: &mut Html);
}

impl Html {
    pub fn of(piece: impl Piece) -> Self {
        let mut html = Html::default();
        html.push(piece);
        html
    }

    /// Renders `template`, for markup of more than a line. The result's [`Self::text`] is empty.
    pub fn render(template: &impl Template) -> Self {
        Html { markup: template.to_string(), ..Html::default() }
    }

    /// Returns an `Html` with `text` as its plain text and no markup. It represents something that the style sheet
    /// draws.
    pub fn text_only(text: &str) -> Self {
        Html { text: text.to_owned(), ..Html::default() }
    }

    /// Returns the plain text, without tags or HTML escapes.
    pub fn text(&self) -> &str {
        &self.text
    }

    pub fn is_empty(&self) -> bool {
        self.markup.is_empty()
    }

    pub fn push(&mut self, piece: impl Piece) {
        piece.add_to(self);
    }

    /// Appends `format`, with each `{}` replaced by the next of `pieces`. `format` is not escaped, so only
    /// [`push_html!`] may call this, which ensures that it is a literal.
    pub fn push_format(&mut self, format: &'static str, pieces: &[&dyn Piece]) {
        const USUAL_PIECE_BYTES: usize = 48;
        self.markup.reserve(format.len() + USUAL_PIECE_BYTES * pieces.len());

        let mut pieces = pieces.iter();
        let mut start = 0;
        for at in memchr::memchr3_iter(b'<', b'>', b'{', format.as_bytes()) {
            self.push_literal(&format[start..at]);

            let mark = char::from(format.as_bytes()[at]);
            if mark == '{' {
                self.push(pieces.next());
                start = at + "{}".len();
            } else {
                self.markup.push(mark);
                self.is_in_tag = mark == '<';
                start = at + 1;
            }
        }
        self.push_literal(&format[start..]);
    }

    fn push_literal(&mut self, literal: &'static str) {
        self.markup.push_str(literal);
        self.push_text(literal);
    }

    fn push_markup(&mut self, markup: impl HtmlSafe) {
        let _ = write!(self.markup, "{markup}");
    }

    fn push_text(&mut self, text: &str) {
        if !self.is_in_tag {
            self.text.push_str(text);
        }
    }

    /// Appends `text` to the plain-text version only. Characters that `is_visible` rejects are written as escapes, as
    /// [`visible`] does for the markup.
    fn push_visible_text(&mut self, text: &str, is_visible: fn(char) -> bool) {
        if is_printable_ascii(text) {
            return self.push_text(text);
        }

        for c in text.chars() {
            if is_visible(c) {
                self.push_text(c.encode_utf8(&mut [0; 4]));
            } else {
                self.push_text(&escape_of(c));
            }
        }
    }
}

impl HtmlSafe for Html {}

impl Display for Html {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.markup)
    }
}

impl Piece for Html {
    fn add_to(&self, html: &mut Html) {
        html.markup.push_str(&self.markup);
        html.push_text(&self.text);
    }
}

impl Piece for str {
    fn add_to(&self, html: &mut Html) {
        html.push_markup(Plain(self));
        html.push_text(self);
    }
}

impl Piece for String {
    fn add_to(&self, html: &mut Html) {
        html.push(self.as_str());
    }
}

impl<T: Piece + ?Sized> Piece for &T {
    fn add_to(&self, html: &mut Html) {
        T::add_to(self, html);
    }
}

impl<T: Piece> Piece for Option<T> {
    fn add_to(&self, html: &mut Html) {
        if let Some(piece) = self {
            piece.add_to(html);
        }
    }
}

impl Piece for Moment {
    fn add_to(&self, html: &mut Html) {
        html.push_markup(self);
        html.push_text(self.text());
    }
}

macro_rules! numbers_are_pieces {
    ($($number:ty),*) => {$(
        impl Piece for $number {
            fn add_to(&self, html: &mut Html) {
                html.push_markup(self);
                if !html.is_in_tag {
                    let _ = write!(html.text, "{self}");
                }
            }
        }
    )*};
}

numbers_are_pieces!(u32, u64, usize, i64);

/// Displays text with HTML escaping only. Invisible characters are left as they are.
pub struct Plain<'a>(pub &'a str);

impl HtmlSafe for Plain<'_> {}

impl Display for Plain<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut rest = self.0;
        while let Some(at) = rest.find(['&', '<', '>', '"', '\'']) {
            let (before, from) = rest.split_at(at);
            f.write_str(before)?;

            let mut chars = from.chars();
            f.write_str(match chars.next() {
                Some('&') => "&amp;",
                Some('<') => "&lt;",
                Some('>') => "&gt;",
                Some('"') => "&quot;",
                _ => "&#39;",
            })?;
            rest = chars.as_str();
        }
        f.write_str(rest)
    }
}

/// Displays a name or value HTML-escaped, with invisible characters shown as escapes such as `\u202e`.
pub struct Shown<'a>(pub &'a str);

impl HtmlSafe for Shown<'_> {}

impl Display for Shown<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        visible(f, self.0, &is_printable)
    }
}

impl Piece for Shown<'_> {
    fn add_to(&self, html: &mut Html) {
        html.push_markup(self);
        html.push_visible_text(self.0, is_printable);
    }
}

/// Like [`Shown`], but lets a long name wrap before a capital or after an underscore.
pub struct Breakable<'a>(pub &'a str);

impl HtmlSafe for Breakable<'_> {}

impl Display for Breakable<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const SHORT_MAX: usize = 20;
        let text = self.0;
        let mut start = 0;

        for (before, (at, c)) in text.chars().zip(text.char_indices().skip(1)) {
            if text.len() > SHORT_MAX && (before == '_' || (before.is_lowercase() && c.is_uppercase())) {
                write!(f, "{}<wbr>", Shown(text.get(start..at).unwrap_or_default()))?;
                start = at;
            }
        }
        Shown(text.get(start..).unwrap_or_default()).fmt(f)
    }
}

impl Piece for Breakable<'_> {
    fn add_to(&self, html: &mut Html) {
        html.push_markup(self);
        html.push_visible_text(self.0, is_printable);
    }
}

/// Like [`Shown`], but for running text: line breaks, tabs and joined emoji are left as they are.
pub struct Prose<'a>(pub &'a str);

impl HtmlSafe for Prose<'_> {}

impl Display for Prose<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        visible(f, self.0, &is_visible_in_prose)
    }
}

impl Piece for Prose<'_> {
    fn add_to(&self, html: &mut Html) {
        html.push_markup(self);
        html.push_visible_text(self.0, is_visible_in_prose);
    }
}

fn is_visible_in_prose(c: char) -> bool {
    is_printable(c) || matches!(c, '\n' | '\t' | '\r' | '\u{a0}' | '\u{200c}' | '\u{200d}')
}

fn is_printable_ascii(text: &str) -> bool {
    text.bytes().all(|byte| matches!(byte, b' '..=b'~'))
}

fn escape_of(c: char) -> String {
    match c {
        '\n' | '\t' | '\r' => c.escape_default().to_string(),
        _ => format!("\\u{:04x}", u32::from(c)),
    }
}

fn visible(f: &mut fmt::Formatter<'_>, text: &str, is_visible: &dyn Fn(char) -> bool) -> fmt::Result {
    // Fast path: nearly every text is printable ASCII, and a page has thousands.
    if is_printable_ascii(text) {
        return Plain(text).fmt(f);
    }

    let mut rest = text;
    while let Some((at, c)) = rest.char_indices().find(|(_, c)| !is_visible(*c)) {
        Plain(rest.get(..at).unwrap_or_default()).fmt(f)?;
        write!(f, "<span class=\"esc\">{}</span>", escape_of(c))?;
        rest = rest.get(at + c.len_utf8()..).unwrap_or_default();
    }
    Plain(rest).fmt(f)
}

/// Returns `text` with invisible characters replaced by escapes, for attributes and titles. Unlike [`Shown`], it adds
/// no tags and does no HTML escaping.
#[must_use]
pub fn shown_text(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for c in text.chars() {
        if is_printable(c) {
            out.push(c);
        } else {
            let _ = write!(out, "\\u{:04x}", u32::from(c));
        }
    }
    out
}

/// Like [`Prose`], but turns http and https URLs into links. Other schemes stay text.
pub struct Linked<'a>(pub &'a str);

impl Piece for Linked<'_> {
    fn add_to(&self, html: &mut Html) {
        let link = |url: &str, text: &str| {
            html!("<a href=\"{}\" rel=\"noopener noreferrer\"><bdi>{}</bdi></a>", url, Shown(text))
        };
        if let Some(url) = sole_url(self.0) {
            return html.push(link(url, without_scheme(url)));
        }

        let mut rest = self.0;
        while let Some((at, url)) = find_link(rest) {
            html.push(Prose(&rest[..at]));
            html.push(link(url, url));
            rest = &rest[at + url.len()..];
        }
        html.push(Prose(rest));
    }
}

/// Returns the trimmed `text` if it consists of a single http or https URL.
pub fn sole_url(text: &str) -> Option<&str> {
    let text = text.trim();
    (is_web_url(text) && !text.contains(' ')).then_some(text)
}

fn without_scheme(url: &str) -> &str {
    url.split_once("://").map_or(url, |(_, rest)| rest)
}

/// Returns the byte offset and the text of the first http or https URL in `text`.
fn find_link(text: &str) -> Option<(usize, &str)> {
    let mut read_to = 0;
    for (at, _) in text.match_indices("http") {
        let (before, tail) = text.split_at(at);
        if at < read_to || !has_web_scheme(tail) {
            continue;
        }

        let url = url_at(tail, before.chars().next_back());
        if is_web_url(url) {
            return Some((at, url));
        }
        read_to = at + url.len();
    }
    None
}

fn has_web_scheme(text: &str) -> bool {
    text.starts_with("http://") || text.starts_with("https://")
}

/// Whether `text` is a valid http or https URL, and therefore safe as the target of a link.
#[must_use]
pub fn is_web_url(text: &str) -> bool {
    has_web_scheme(text) && text.chars().all(is_printable) && url::Url::parse(text).is_ok_and(|url| url.has_host())
}

/// A decorative icon, given by its id in the sprite of `layout.html` and its CSS class.
pub struct Icon(pub &'static str, pub &'static str);

impl HtmlSafe for Icon {}

impl Display for Icon {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "<svg class=\"i{}{}\" aria-hidden=\"true\"><use href=\"#i-{}\"/></svg>",
            blank(self.1),
            self.1,
            self.0
        )
    }
}

impl Piece for Icon {
    fn add_to(&self, html: &mut Html) {
        html.push_markup(self);
    }
}

/// An icon with a name for screen readers.
pub fn named_icon(id: &str, class: &str, name: &str) -> Html {
    html!("<svg class=\"i {}\" role=\"img\" aria-label=\"{}\"><use href=\"#i-{}\"/></svg>", class, name, id)
}

/// Returns a badge that shows a state as an icon and a few `words`. `class` sets its colour.
pub fn tag(class: &str, icon: &'static str, words: impl Piece) -> Html {
    html!("<span class=\"tag {}\">{}{}</span>", class, Icon(icon, ""), words)
}

/// Wraps `name` in `<bdi>`, so that its writing direction does not affect the text around it.
pub fn bdi(name: &str) -> Html {
    html!("<bdi>{}</bdi>", Shown(name))
}

fn blank(class: &str) -> &'static str {
    if class.is_empty() { "" } else { " " }
}

/// Returns the decorative icon `id`, for templates.
#[must_use]
pub fn icon(id: &'static str) -> Icon {
    Icon(id, "")
}

/// Returns the decorative icon `id` in the colour of `class`, for templates.
#[must_use]
pub fn tinted(id: &'static str, class: &'static str) -> Icon {
    Icon(id, class)
}

/// Displays a label or a matcher as name, operator and value.
pub struct Label<'a> {
    pub name: &'a str,
    pub op: &'a str,
    pub value: &'a str,
}

impl Piece for Label<'_> {
    fn add_to(&self, html: &mut Html) {
        let Label { name, op, value } = self;
        push_html!(html, "<span class=\"l\"><i>{}{}</i><bdi>{}</bdi></span>", Shown(name), op, Shown(value));
    }
}

#[must_use]
pub fn label<'a>(name: &'a str, value: &'a str) -> Label<'a> {
    Label { name, op: "=", value }
}

#[must_use]
pub fn matcher(matcher: &Matcher) -> Html {
    matcher_of(matcher.name(), matcher.op(), matcher.value())
}

/// Renders a matcher like a label. A value that is empty, or begins or ends with a blank, is put in quotes.
#[must_use]
pub fn matcher_of(name: &str, op: MatchOp, value: &str) -> Html {
    let needs_quotes = value.is_empty() || value != value.trim();
    let value = if needs_quotes { format!("\"{value}\"") } else { value.to_owned() };
    Html::of(Label { name, op: op.as_str(), value: &value })
}

/// Displays a label as a link to `href`.
pub struct LabelLink<'a> {
    pub name: &'a str,
    pub value: &'a str,
    pub href: &'a str,
}

impl Piece for LabelLink<'_> {
    fn add_to(&self, html: &mut Html) {
        let LabelLink { name, value, href } = self;
        push_html!(html, "<a class=\"l\" href=\"{}\"><i>{}=</i><bdi>{}</bdi></a>", href, Shown(name), Shown(value));
    }
}

/// Returns a [`LabelLink`] whose value is truncated to fit a table cell.
#[must_use]
pub fn cut_link(name: &str, value: &str, href: &str) -> Html {
    Html::of(LabelLink { name, value: &cut(value, 256), href })
}

/// Returns the chevron icon that marks an expandable element.
#[must_use]
pub fn icon_chev() -> Icon {
    Icon("chev", "chev")
}

/// Formats a matcher in the syntax of filters.
#[must_use]
pub fn matcher_text(op: MatchOp, name: &str, value: &str) -> String {
    // Building the matcher is cheap: an equality compiles no regex, and any other matcher was compiled before.
    match Matcher::new(op, name, value) {
        Ok(matcher) => matcher.to_string(),
        Err(_) => format!("{name}{}{}", op.as_str(), crate::go::text::quote(value)),
    }
}

/// Formats `n` with thousands separators.
#[must_use]
pub fn number(n: usize) -> String {
    let digits = n.to_string();
    let mut out = String::with_capacity(digits.len() + 4);
    for (index, digit) in digits.chars().enumerate() {
        if index > 0 && (digits.len() - index).is_multiple_of(3) {
            out.push(',');
        }
        out.push(digit);
    }
    out
}

#[must_use]
pub fn join(pieces: impl IntoIterator<Item: Piece>, separator: impl Piece) -> Html {
    let mut html = Html::default();
    for (index, piece) in pieces.into_iter().enumerate() {
        if index > 0 {
            html.push(&separator);
        }
        html.push(piece);
    }
    html
}

/// Joins the first ten `items` with commas, and counts the rest as "and 3 more".
#[must_use]
pub fn listing(mut items: impl Iterator<Item: Piece>) -> Html {
    let first = join(items.by_ref().take(10), ", ");
    match items.count() {
        0 => first,
        more => html!("{} and {} more", first, more),
    }
}

/// Formats `n` with the singular or plural noun: `1 alert`, `2 alerts`.
#[must_use]
pub fn count(n: usize, one: &str, many: &str) -> String {
    format!("{} {}", number(n), if n == 1 { one } else { many })
}

#[cfg(test)]
mod tests {
    use proptest::{prelude::*, test_runner::RngSeed};

    use super::*;

    #[test]
    fn strings_are_escaped_and_html_is_not_escaped_twice() {
        let link = html!("<a href=\"{}\">{}</a>", "?a&\"", String::from("<{}>"));
        let line = html!("<b>{}</b>{} {}", link, None::<Html>, 3_usize);

        assert_eq!(line.to_string(), "<b><a href=\"?a&amp;&quot;\">&lt;{}&gt;</a></b> 3");
        assert_eq!(line.text(), "<{}> 3");
    }

    #[test]
    fn the_plain_text_has_the_visible_words_without_markup() {
        let pieces = [tag("good", "ok", "a & b"), Html::of(label("n", "ü\n\u{202e}")), Html::of(Prose("c\nd"))];
        let path = join(pieces, Html::text_only(" › "));

        assert_eq!(path.text(), "a & b › n=ü\\n\\u202e › c\nd");
        assert!(!path.to_string().contains('›'));
    }

    #[test]
    fn invisible_characters_are_escaped() {
        assert_eq!(
            Shown("a<b>\u{202e}c\n").to_string(),
            "a&lt;b&gt;<span class=\"esc\">\\u202e</span>c<span class=\"esc\">\\n</span>"
        );
        assert_eq!(Shown("Grüße 統計 👍").to_string(), "Grüße 統計 👍");
        assert_eq!(Prose("a\nb\u{200b}").to_string(), "a\nb<span class=\"esc\">\\u200b</span>");
        assert_eq!(shown_text("a\u{0}b"), "a\\u0000b");
    }

    #[test]
    fn only_web_addresses_become_links() {
        assert_eq!(
            Html::of(Linked("see https://x.example/a?b=1&c=2, or http://y.example.")).to_string(),
            "see <a href=\"https://x.example/a?b=1&amp;c=2\" rel=\"noopener noreferrer\"><bdi>https://x.example/a?b=1&amp;c=2</bdi></a>, \
             or <a href=\"http://y.example\" rel=\"noopener noreferrer\"><bdi>http://y.example</bdi></a>."
        );
        for text in ["javascript:alert(1)", "http:", "https://", "http://\u{202e}x", "httpx", "data:text/html,<script>"]
        {
            assert!(!Html::of(Linked(text)).to_string().contains("<a "), "{text}");
        }
        assert!(
            Html::of(Linked("https://runbooks.example/x")).to_string().ends_with("<bdi>runbooks.example/x</bdi></a>")
        );
    }

    #[test]
    fn a_link_has_all_of_its_url_and_nothing_of_the_sentence() {
        let urls = [
            "https://x.example/a?from=now-1h",
            "https://x.example/#/?_g=(time:(from:now-1h,to:now))",
            "https://x.example/#/?_a=(columns:!(),query:(language:kuery,query:'pod:cart-1'))",
            r#"https://x.example/explore?left=["now-1h",{"expr":"{a=\"b\"}"}]"#,
            "http://[::1]:9090/wiki/Ärger_(IT)",
        ];
        let sentences = [
            "URL",
            "URL\n",
            "See URL.",
            "(see URL), or",
            "[logs](URL)",
            "'URL'",
            "\"see URL\".",
            "`URL`",
            "<URL>",
            "<URL|logs>",
            "<a href=\"URL\">x</a>",
            "at URL<br>",
            "见URL，谢谢",
            r#"{"a":"see URL","b":1}"#,
        ];
        let check = |sentence: &str, url: &str| {
            let html = Html::of(Linked(&sentence.replace("URL", url))).to_string();
            assert!(html.contains(&format!("<a href=\"{}\" ", Plain(url))), "{url} in {sentence}: {html}");
        };

        for url in urls {
            for sentence in sentences {
                check(sentence, url);
            }
        }
        for query in ["q='a'", "q=~\".*\"", "q=up>0", "q=a|b", "q=o'clock", "q=a)b"] {
            check("See URL, then.", &format!("https://x.example/?{query}"));
        }
        check("URL", "https://x.example/?q=a)!");
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn linking_loses_no_text_and_adds_only_links(text in r#"x(http://a/|http://|[ ()\[\]{}<>|"'`.=aü，]){0,20}"#) {
            let html = Html::of(Linked(&text));
            let markup = html.to_string();
            let links = markup.matches("<a href=\"http://").count();

            prop_assert_eq!(html.text(), text.as_str());
            prop_assert_eq!(markup.matches(['<', '"']).count(), 8 * links);
        }
    }

    #[test]
    fn values_cannot_break_out_of_attributes() {
        let link = Html::of(LabelLink { name: "a", value: "\"><script>", href: "x?\"><script>" }).to_string();
        assert!(!link.contains("<script>"), "{link}");
    }

    #[test]
    fn numbers_have_thousands_separators() {
        assert_eq!(["999", "1,000", "1,234,567"], [999, 1_000, 1_234_567].map(number));
        assert_eq!((count(1, "alert", "alerts"), count(0, "alert", "alerts")), ("1 alert".into(), "0 alerts".into()));
    }
}
