//! Output to terminals: notes and progress on standard error, colours, and escaping of control characters. Without a
//! terminal there is no progress and no colour, and text stays as it is.

use std::{
    borrow::Cow,
    env,
    io::{self, IsTerminal as _, Write},
    time::Duration,
};

use tokio::time::Instant;
use unicode_width::UnicodeWidthStr as _;

use crate::base::clock::Clock;

/// The minimum time between two updates of a progress line.
const PROGRESS_STEP: Duration = Duration::from_millis(100);

/// Prints `line` on standard error. Write errors are ignored, since standard error may be closed.
pub fn print_to_stderr(line: &str) {
    let mut errors = io::stderr().lock();
    let line = if errors.is_terminal() { visible(line) } else { Cow::Borrowed(line) };
    drop(writeln!(errors, "{line}"));
}

/// Prints `text` on standard error, after "Hint:".
pub fn hint(text: &str) {
    print_to_stderr(&format!("Hint: {text}"));
}

/// Prints a warning on standard error.
pub fn warn(text: &str) {
    let mut lines = String::new();
    for (index, line) in format!("Warning: {text}").lines().enumerate() {
        if index > 0 {
            lines += "    ";
        }
        lines += &wrapped(line.trim_start(), "    ");
    }

    print_to_stderr(lines.trim_end());
}

/// A writer for standard output that escapes control characters if the output is a terminal. In labels or comments,
/// such characters could clear the screen, change its title, or hide what follows.
pub struct Screen<W> {
    out: W,
    is_terminal: bool,
}

impl<W: Write> Screen<W> {
    /// Wraps `out`, which must write to standard output.
    pub fn over(out: W) -> Self {
        Screen { out, is_terminal: io::stdout().is_terminal() }
    }
}

impl<W: Write> Write for Screen<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.is_terminal {
            self.out.write_all(visible(&String::from_utf8_lossy(bytes)).as_bytes())?;
            return Ok(bytes.len());
        }
        self.out.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}

/// Returns the terminal's width in columns, or `None` if standard output is not a terminal.
pub fn columns() -> Option<usize> {
    let size = rustix::termios::tcgetwinsize(io::stdout()).ok()?;

    // A serial line, or a container's terminal just after its start, reports a width of 0.
    Some(if size.ws_col == 0 { 80 } else { size.ws_col.into() })
}

/// Returns the number of terminal columns that `text` takes. `text` must have no control characters.
pub fn width(text: &str) -> usize {
    text.width()
}

/// Truncates `text` to `max_width` columns, ending it with an ellipsis if anything is cut off.
pub fn cut(text: &str, max_width: usize) -> String {
    if width(text) <= max_width {
        return text.to_owned();
    }
    if max_width == 0 {
        return String::new();
    }

    // Whole beginnings are measured, because an emoji may consist of several characters.
    let starts: Vec<&str> = text.char_indices().map(|(at, _)| &text[..at]).collect();
    let fitting = starts.partition_point(|start| width(start) < max_width);
    format!("{}…", starts[..fitting].last().map_or("", |start| start.trim_end()))
}

/// Escapes all control characters, so that the text is one line whose width is known.
pub fn escaped(text: &str) -> String {
    let mut shown = String::with_capacity(text.len());
    for c in text.chars() {
        if c.is_control() {
            shown.extend(c.escape_debug());
        } else {
            shown.push(c);
        }
    }
    shown
}

/// Wraps `text` at 100 columns and appends a newline. All lines but the first begin with `indent`. Words are never
/// split.
pub fn wrapped(text: &str, indent: &str) -> String {
    const COLUMNS: usize = 100;

    let mut out = String::new();
    let mut column = indent.len();
    for word in text.split(' ') {
        let width = width(word);
        if !out.is_empty() && column + 1 + width > COLUMNS {
            out.extend(["\n", indent]);
            column = indent.len();
        } else if !out.is_empty() {
            out.push(' ');
            column += 1;
        }

        out.push_str(word);
        column += width;
    }

    out + "\n"
}

/// Prepares `text` for a table cell. On a terminal, line breaks and tabs are escaped, since they could fake another
/// row.
pub fn cell(text: &str) -> Cow<'_, str> {
    if text.contains(['\n', '\t']) && io::stdout().is_terminal() { Cow::Owned(in_one_line(text)) } else { text.into() }
}

fn in_one_line(text: &str) -> String {
    text.replace('\n', "\\n").replace('\t', "\\t")
}

/// Escapes control characters except line breaks, tabs and the colours of [`Paint`].
fn visible(text: &str) -> Cow<'_, str> {
    let is_control = |c: char| c.is_control() && c != '\n' && c != '\t';
    if !text.contains(is_control) {
        return Cow::Borrowed(text);
    }

    let mut shown = String::with_capacity(text.len() + 16);
    let mut rest = text;
    while let Some(at) = rest.find(is_control) {
        let (before, found) = rest.split_at(at);
        shown.push_str(before);

        if let Some(colour) = COLOURS.iter().find(|colour| found.starts_with(**colour)) {
            shown.push_str(colour);
            rest = &found[colour.len()..];
        } else {
            let mut chars = found.chars();
            shown.extend(chars.next().into_iter().flat_map(char::escape_debug));
            rest = chars.as_str();
        }
    }

    shown.push_str(rest);
    Cow::Owned(shown)
}

/// The escape sequences that [`Paint`] writes.
const COLOURS: [&str; 5] = ["\x1b[0m", "\x1b[1m", "\x1b[31m", "\x1b[32m", "\x1b[33m"];

/// Colours text on terminals, unless `NO_COLOR` is set.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Paint(bool);

impl Paint {
    #[cfg(test)]
    pub const PLAIN: Paint = Paint(false);

    /// Returns a `Paint` that uses colours if standard output is a terminal that supports them.
    #[must_use]
    pub fn of_output() -> Self {
        let no_color = env::var_os("NO_COLOR").is_some_and(|set| !set.is_empty());
        Paint::decide(io::stdout().is_terminal(), no_color, &term())
    }

    fn decide(is_terminal: bool, no_color: bool, term: &str) -> Self {
        Paint(is_terminal && !no_color && term != "dumb")
    }

    fn with(self, code: &str, text: &str) -> String {
        if self.0 { format!("\x1b[{code}m{text}\x1b[0m") } else { text.to_owned() }
    }

    #[must_use]
    pub fn good(self, text: &str) -> String {
        self.with("32", text)
    }

    #[must_use]
    pub fn warning(self, text: &str) -> String {
        self.with("33", text)
    }

    #[must_use]
    pub fn bad(self, text: &str) -> String {
        self.with("31", text)
    }

    #[must_use]
    pub fn strong(self, text: &str) -> String {
        self.with("1", text)
    }
}

fn term() -> String {
    env::var("TERM").unwrap_or_default()
}

/// A line on standard error that is updated in place, and erased when dropped. It is only shown on a terminal.
pub struct StatusLine {
    is_visible: bool,
    is_shown: bool,
}

impl StatusLine {
    #[must_use]
    pub fn new() -> Self {
        StatusLine { is_visible: io::stderr().is_terminal(), is_shown: false }
    }

    #[must_use]
    pub fn is_visible(&self) -> bool {
        self.is_visible
    }

    pub fn show(&mut self, text: &str) {
        if self.is_visible {
            self.is_shown = true;
            // Line wrapping is switched off for this write, since only the last row of a wrapped line could be
            // overwritten.
            drop(write!(io::stderr().lock(), "\r\x1b[K\x1b[?7l{}\x1b[?7h", visible(&in_one_line(text))));
        }
    }

    /// Erases the status line, so that other output can be printed.
    pub fn clear(&mut self) {
        if std::mem::take(&mut self.is_shown) {
            drop(write!(io::stderr().lock(), "\r\x1b[K"));
        }
    }
}

impl Drop for StatusLine {
    fn drop(&mut self) {
        self.clear();
    }
}

/// A progress counter on standard error that is erased when dropped. It is only shown on a terminal.
pub struct Progress {
    what: &'static str,
    all: usize,
    done: usize,
    clock: Clock,
    /// The earliest time for the next update of the line. `None` if standard error is not a terminal.
    next: Option<Instant>,
    line: StatusLine,
}

impl Progress {
    #[must_use]
    pub fn new(what: &'static str, all: usize, clock: &Clock) -> Self {
        let line = StatusLine::new();
        let next = line.is_visible().then(|| clock.monotonic() + PROGRESS_STEP);
        Progress { what, all, done: 0, clock: clock.clone(), next, line }
    }

    /// Counts one more finished item, and redraws the progress line unless it was drawn less than `PROGRESS_STEP` ago.
    pub fn step(&mut self) {
        self.done += 1;

        let Some(next) = self.next else { return };
        let now = self.clock.monotonic();
        if now >= next {
            self.next = Some(now + PROGRESS_STEP);
            let percent = self.done * 100 / self.all.max(1);
            self.line.show(&format!("{} {}/{} ({percent} %)", self.what, self.done, self.all));
        }
    }

    /// Erases the progress line, so that other output can be printed.
    pub fn clear(&mut self) {
        self.line.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_are_escaped_on_a_terminal() {
        let paint = Paint(true);
        let good = paint.good("a\tb\n");
        let strong = paint.strong("c");

        assert_eq!(visible(&good), good);
        assert_eq!(visible(&strong), strong);
        assert_eq!(visible(&paint.warning("d")), paint.warning("d"));
        assert_eq!(visible("x\x1b[2J\x1b]0;title\x07\r\u{9b}8m é"), r"x\u{1b}[2J\u{1b}]0;title\u{7}\r\u{9b}8m é");
        assert_eq!(in_one_line("x\nFake\tall is well"), r"x\nFake\tall is well");

        let mut out = Vec::new();
        Screen { out: &mut out, is_terminal: true }.write_all(b"\x1bc").unwrap();
        Screen { out: &mut out, is_terminal: false }.write_all(b"\x1bc").unwrap();
        assert_eq!(out, b"\\u{1b}c\x1bc");
    }

    #[test]
    fn emoji_and_accents_take_their_real_columns() {
        assert_eq!(["✅", "⚠\u{fe0f}", "e\u{301}", "語"].map(width), [2, 2, 1, 2]);

        assert_eq!(cut("e\u{301}e\u{301}e\u{301}", 2), "e\u{301}…");
        assert_eq!(cut(&"⚠\u{fe0f}".repeat(5), 5), "⚠\u{fe0f}⚠\u{fe0f}…");
        assert_eq!(cut("語語", 1), "…");
    }

    #[test]
    fn only_terminals_without_no_color_get_colours() {
        assert_eq!(Paint::decide(true, false, "xterm").bad("x"), "\x1b[31mx\x1b[0m");

        for none in [
            Paint::decide(false, false, "xterm"),
            Paint::decide(true, true, "xterm"),
            Paint::decide(true, false, "dumb"),
        ] {
            assert_eq!(none, Paint(false));
            assert_eq!(none.bad("x"), "x");
        }
    }
}
