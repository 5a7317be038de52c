//! The matchers of the silence editor, each a *line* with a checkbox, and their defaults for a filter.

use crate::{
    alert::matcher::{MatchOp, Matcher, ParseMode, PatternBudget, valid_label_name},
    state::silence::{MatcherText, limits_label_names},
    web::ui::{
        address::Pairs,
        context::Context,
        html::{Html, Shown, html},
        shared::{
            filter::{quoted, unfinished_pattern},
            link_filter,
            silence_text::{no_further_labels, short_matcher},
        },
    },
};

/// The maximum number of matchers that are read from one submitted form of the silence editor.
const LINES_MAX: usize = 200;

/// One matcher of the editor, with a checkbox that turns it on or off.
#[derive(Clone, Debug, PartialEq)]
pub struct Line {
    pub on: bool,
    pub name: String,
    pub op: MatchOp,
    pub value: String,
    /// A text on how the line changes the number of matching alerts, such as `narrows to 3`.
    pub effect: String,
    pub error: Option<Html>,
}

/// The editor's matcher lines, in the order of the form.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Lines(pub Vec<Line>);

impl Line {
    fn new(on: bool, op: MatchOp, name: &str, value: &str) -> Self {
        Line { on, name: name.to_owned(), op, value: value.to_owned(), effect: String::new(), error: None }
    }

    pub fn text(&self) -> MatcherText {
        MatcherText { op: self.op, name: self.name.clone(), value: self.value.clone() }
    }

    /// Whether the matcher's name or value has text that an HTML input cannot hold, or the name begins or ends with
    /// white space. Its inputs then use the escapes `\n`, `\r` and `\0`, and are read back without trimming.
    pub fn is_escaped(&self) -> bool {
        self.name != self.name.trim() || [&self.name, &self.value].iter().any(|text| text.contains(['\n', '\r', '\0']))
    }

    /// Returns `text`, the line's name or value, as its input shows it: escaped if the line needs that.
    pub fn field(&self, text: &str) -> String {
        if self.is_escaped() {
            text.replace('\\', "\\\\").replace('\n', "\\n").replace('\r', "\\r").replace('\0', "\\0")
        } else {
            text.to_owned()
        }
    }

    /// Whether the value begins or ends with white space, which cannot be seen without quotes.
    pub fn has_outer_blank(&self) -> bool {
        self.value != self.value.trim()
    }

    pub fn limits_label_names(&self) -> bool {
        limits_label_names(&self.name, self.op, &self.value)
    }

    /// Whether this matcher excludes alerts for having an extra label. That is true of `name=""`, and of the special
    /// matcher that lists all permitted label names.
    fn keeps_labels_out(&self) -> bool {
        self.limits_label_names() || (self.op == MatchOp::Equal && self.value.is_empty())
    }

    /// Whether this is `alertname=""`, the line with which a blank form begins.
    pub fn is_empty_name(&self) -> bool {
        self.name == "alertname" && self.op == MatchOp::Equal && self.value.is_empty()
    }

    pub fn op_text(&self) -> &'static str {
        self.op.as_str()
    }

    /// Renders this matcher in the style of a label. A long list of alternative values is cut to the first two. `all`
    /// has all matchers of the form, so that the matcher "no further labels" can omit the label names that they already
    /// show.
    pub fn shown(&self, all: &Lines) -> Html {
        if self.limits_label_names() {
            return no_further_labels(&self.value, all.0.iter().map(|line| &*line.name));
        }

        if self.name.is_empty() && self.value.is_empty() {
            return html!("<span class=\"l\">new line</span>");
        }
        short_matcher(&self.name, self.op, &self.value)
    }

    /// Compiles this line of the editor into a matcher. `budget` limits the total size of the form's regexes. The error
    /// is a message for the user.
    pub fn compile(&self, mode: ParseMode, budget: &mut PatternBudget) -> Result<Matcher, Html> {
        if !valid_label_name(mode, &self.name) {
            return Err(if self.name.is_empty() {
                html!("A line has no label name.")
            } else {
                html!("{} is no label name.", Shown(&self.name))
            });
        }

        Matcher::within(budget, self.op, &self.name, &self.value).map_err(|error| {
            let why = unfinished_pattern(&error).unwrap_or_else(|| error.to_string());
            html!("{}: {}", Shown(&self.name), Shown(&why))
        })
    }
}

impl Lines {
    /// Parses the lines of a form. Each line has the fields `n` (name), `o` (operator) and `v` (value). `on` lists the
    /// indices of the ticked lines, and `e` those of the escaped ones. `preset` says that the form began blank.
    pub fn read(pairs: &Pairs) -> Self {
        let on: Vec<&str> = pairs.all("on").collect();
        let escaped: Vec<&str> = pairs.all("e").collect();

        let fields = pairs.all("n").zip(pairs.all("o")).zip(pairs.all("v")).take(LINES_MAX).enumerate();
        let lines = fields.map(|(index, ((name, op), value))| {
            let op = [MatchOp::Equal, MatchOp::NotEqual, MatchOp::Regex, MatchOp::NotRegex]
                .into_iter()
                .find(|known| known.as_str() == op);

            let index = index.to_string();
            let (name, value) = if escaped.contains(&&*index) {
                (unescaped(name), unescaped(value))
            } else {
                (name.trim().to_owned(), value.to_owned())
            };
            // A line that was added and has stayed empty is no matcher.
            let is_empty = name.is_empty() && value.is_empty();
            Line::new(on.contains(&&*index) && !is_empty, op.unwrap_or(MatchOp::Equal), &name, &value)
        });
        let lines = Lines(lines.collect()).widened();
        if pairs.has("preset") { lines.without_preset() } else { lines }
    }

    /// Unticks the first line of a blank form if it has stayed empty and others are ticked. With it, the silence would
    /// match no alert that has a name.
    fn without_preset(mut self) -> Self {
        let has_others = self.0.iter().skip(1).any(|line| line.on);
        if let Some(first) = self.0.first_mut()
            && first.is_empty_name()
            && has_others
        {
            first.on = false;
        }
        self
    }

    /// If the user has unticked the `alertname` matcher while "no further labels" is ticked, also unticks the matchers
    /// that forbid extra labels, because alerts of other names have other labels. The page's script does the same in
    /// the browser.
    fn widened(mut self) -> Self {
        let is_name = |line: &Line| line.name == "alertname";
        let has_dropped_name = self.0.iter().any(is_name) && !self.chosen().any(is_name);

        if has_dropped_name && self.chosen().any(Line::limits_label_names) {
            for line in self.0.iter_mut().filter(|line| line.keeps_labels_out()) {
                line.on = false;
            }
        }
        self
    }

    pub fn of_matchers(matchers: &[Matcher]) -> Self {
        Lines(matchers.iter().map(|m| Line::new(true, m.op(), m.name(), m.value())).collect())
    }

    pub fn blank() -> Self {
        Lines(vec![Line::new(true, MatchOp::Equal, "alertname", "")])
    }

    /// Whether the editor's only ticked matcher is still the empty `alertname` matcher of a new form.
    pub fn is_blank(&self) -> bool {
        self.0.first().is_some_and(|first| first.on) && self.matchers() == Self::blank().matchers()
    }

    /// Returns the index that follows the last ticked matcher. The editor collapses the matchers from there on.
    pub fn folded_from(&self) -> usize {
        self.0.iter().rposition(|line| line.on).map_or(self.0.len(), |last| last + 1)
    }

    pub fn chosen(&self) -> impl Iterator<Item = &Line> {
        self.0.iter().filter(|line| line.on)
    }

    /// Returns the matchers of the ticked lines.
    pub fn matchers(&self) -> Vec<MatcherText> {
        self.chosen().map(Line::text).collect()
    }

    /// Returns the error messages of the ticked lines.
    pub fn errors(&self) -> impl Iterator<Item = Html> {
        self.chosen().filter_map(|line| line.error.clone())
    }

    /// Returns the editor's initial matchers, taken from the filter in its URL, and a sentence that tells the user
    /// where they come from.
    pub fn from_query(cx: &Context<'_>) -> (Self, Html) {
        let query = &cx.request.query;
        // The selected alert or group is gone. Do not fall back to the URL's filter, which is the list's and matches
        // far more.
        if query.has("from") || query.has("pick") {
            return (Self::blank(), html!("The alert is gone meanwhile. Enter the labels to silence."));
        }

        match link_filter::matchers(cx, query) {
            Ok(matchers) if matchers.is_empty() => (Self::blank(), html!("Enter the labels to silence.")),
            Ok(matchers) => (Self::of_matchers(&matchers), html!("From a filter. Every matcher is ticked.")),
            Err(bad) => {
                let warning = html!("<b class=\"crit\">This link is cut off or damaged, so nothing is filled in.</b>");
                (Self::blank(), html!("{} This part could not be read: <code>{}</code>.", warning, Shown(bad)))
            }
        }
    }
}

/// Reverses the escaping of [`Line::field`].
fn unescaped(field: &str) -> String {
    let mut out = String::with_capacity(field.len());
    let mut chars = field.chars();
    while let Some(c) = chars.next() {
        if c != '\\' {
            out.push(c);
            continue;
        }

        match chars.next() {
            Some('n') => out.push('\n'),
            Some('0') => out.push('\0'),
            Some('r') => out.push('\r'),
            Some('\\') | None => out.push('\\'),
            Some(other) => out.extend(['\\', other]),
        }
    }
    out
}

/// Builds an editor line whose matcher accepts any of `values` for the label `name`. `on` says whether it is ticked.
pub fn alternatives(on: bool, name: &str, values: &[&str]) -> Line {
    match *values {
        [one] => Line::new(on, MatchOp::Equal, name, one),
        _ => {
            let quoted: Vec<String> = values.iter().map(|value| quoted(value)).collect();
            Line::new(on, MatchOp::Regex, name, &quoted.join("|"))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quoted_value_matches_only_itself() {
        for value in ["a.b:9100", "x|y", "(a)[b]{c}^$*+?\\", "ü"] {
            let line = Line::new(true, MatchOp::Regex, "n", &quoted(value));
            let matcher = line.compile(ParseMode::Fallback, &mut PatternBudget::default()).unwrap();
            assert!(matcher.matches_value(value) && !matcher.matches_value("axb:9100"), "{value}");
        }
    }

    #[test]
    fn a_value_with_line_breaks_survives_a_field_of_one_line() {
        for value in ["a\nb\r\n\\n c\\", "\n", r"C:\new\dir"] {
            let line = Line::new(true, MatchOp::Equal, "n", value);
            assert!(!line.field(&line.value).contains(['\n', '\r']));

            let escaped = if line.is_escaped() { "&e=0" } else { "" };
            let field: String = url::form_urlencoded::byte_serialize(line.field(&line.value).as_bytes()).collect();
            let lines = Lines::read(&Pairs::parse(format!("on=0&n=n&o=%3D&v={field}{escaped}").as_bytes()));
            assert_eq!(lines.0, [line]);
        }
    }

    #[test]
    fn lines_are_read_with_their_ticks() {
        let pairs = Pairs::parse(b"on=1&n=a&o=%3D&v=1&n=+b+&o=%21%7E&v=2&n=c&o=zz&v=3");
        let lines = Lines::read(&pairs);
        let read: Vec<_> =
            lines.0.iter().map(|line| (line.on, line.name.as_str(), line.op_text(), line.value.as_str())).collect();
        assert_eq!(read, [(false, "a", "=", "1"), (true, "b", "!~", "2"), (false, "c", "=", "3")]);
    }
}
