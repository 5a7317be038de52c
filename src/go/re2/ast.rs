//! Defines the syntax tree of a Go regular expression, estimates its compiled size, and prints it in the syntax of the
//! `regex` crate.

use std::collections::HashSet;

/// The additional NFA states that a dot needs to match multi-byte characters.
const UTF8_STATES: u64 = 9;
/// The estimated memory of a character class with Unicode properties such as `\pL`, expressed in NFA states. It is the
/// same however many properties the class names.
const PROPERTY_STATES: u64 = 800;
/// The estimated extra memory of a letter under `(?i)`, expressed in NFA states. Ignoring case turns the letter into a
/// character class.
const FOLDED_STATES: u64 = 6;
/// When a pattern's size is estimated, this many characters of a non-ASCII range count as one NFA state. That accounts
/// for the cost of case-folding the range.
const CHARACTERS_PER_STATE: u64 = 500;

/// A node in the syntax tree of a pattern.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Node {
    Literal(char),
    /// The wildcard `.`.
    Dot,
    Look(Look),
    Class(Class),
    /// `(?flags)`: applies to the rest of the enclosing group.
    Flags(Flags),
    Group {
        kind: GroupKind,
        node: Box<Node>,
    },
    Repeat {
        node: Box<Node>,
        min: u32,
        max: Option<u32>,
        /// Whether the repetition is non-greedy, because its operator was followed by `?`.
        lazy: bool,
    },
    Concat(Vec<Node>),
    Alternate(Vec<Node>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Look {
    /// `^`, the start of the text, or of a line under `(?m)`.
    Begin,
    /// `$`, the end of the text, or of a line under `(?m)`.
    End,
    /// `\A`, the start of the text.
    TextBegin,
    /// `\z`, the end of the text.
    TextEnd,
    /// `\b`, an ASCII word boundary.
    WordBoundary,
    /// `\B`, any position that is not an ASCII word boundary.
    NotWordBoundary,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum GroupKind {
    Capture(Option<Box<str>>),
    Plain(Flags),
}

/// The regex flags that a group such as `(?i-s)` switches on and off. The letters are `i`, `m`, `s` and `U`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Flags {
    pub(super) on: String,
    pub(super) off: String,
}

impl Flags {
    pub(super) fn is_empty(&self) -> bool {
        self.on.is_empty() && self.off.is_empty()
    }
}

/// A character class, such as `[^a-z]` or `\d`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Class {
    pub(super) negated: bool,
    pub(super) items: Vec<ClassItem>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum ClassItem {
    /// A range of characters that includes both ends.
    Range(char, char),
    /// A predefined class that consists of ASCII ranges, such as `\d` or `[:alpha:]`.
    Ascii { ranges: &'static [(char, char)], negated: bool },
    /// A Unicode property in the syntax of the `regex` crate: `gc=Lu`.
    Property { name: String, negated: bool },
    /// The Unicode category of surrogates, which matches no character of a Rust string.
    Nothing { negated: bool },
}

impl Class {
    fn instructions(&self) -> u64 {
        1 + self.items.iter().map(ClassItem::instructions).sum::<u64>()
    }

    fn states(&self) -> u64 {
        let is_property = |item: &ClassItem| matches!(item, ClassItem::Property { .. });
        let of_properties = if self.items.iter().any(is_property) { PROPERTY_STATES } else { 0 };
        let of_others: u64 = self.items.iter().filter(|item| !is_property(item)).map(ClassItem::instructions).sum();
        1 + of_properties + of_others
    }
}

impl ClassItem {
    fn instructions(&self) -> u64 {
        match self {
            ClassItem::Range(..) | ClassItem::Nothing { .. } => 1,
            ClassItem::Ascii { ranges, .. } => ranges.len() as u64,
            // Up to some hundred ranges, each of them up to four bytes long.
            ClassItem::Property { .. } => 2_000,
        }
    }

    fn states_beyond_ascii(&self) -> u64 {
        match self {
            ClassItem::Range(low, high) if !high.is_ascii() => {
                UTF8_STATES + u64::from(*high).abs_diff(u64::from(*low)) / CHARACTERS_PER_STATE
            }
            ClassItem::Ascii { negated: true, .. } | ClassItem::Nothing { negated: true } => UTF8_STATES,
            _ => 0,
        }
    }
}

/// Prints the pattern `node` in the syntax of the `regex` crate.
pub(super) fn print(node: &Node) -> String {
    let mut printer = Printer::default();
    printer.node(node);
    printer.out
}

/// Like [`print()`], but without capture groups, for callers that only test for a match.
pub(super) fn print_without_captures(node: &Node) -> String {
    let mut printer = Printer { captures_dropped: true, ..Printer::default() };
    printer.node(node);
    printer.out
}

/// Like [`print_without_captures`], but a dot matches one byte. For an ASCII text the result is equivalent.
pub(super) fn print_for_ascii(node: &Node) -> String {
    let mut printer = Printer { captures_dropped: true, dot_is_byte: true, ..Printer::default() };
    printer.node(node);
    printer.out
}

impl Node {
    /// The approximate size of the compiled program, in instructions.
    pub(super) fn instructions(&self) -> u64 {
        self.size(Class::instructions)
    }

    fn size(&self, of_class: fn(&Class) -> u64) -> u64 {
        match self {
            Node::Literal(_) | Node::Dot | Node::Look(_) | Node::Flags(_) => 1,
            Node::Class(class) => of_class(class),
            Node::Group { node, .. } => node.size(of_class).saturating_add(2),
            Node::Repeat { node, min, max, .. } => {
                node.size(of_class).saturating_add(1).saturating_mul(u64::from(max.unwrap_or(*min).max(1)))
            }
            Node::Concat(nodes) | Node::Alternate(nodes) => {
                nodes.iter().fold(1, |sum: u64, node| sum.saturating_add(node.size(of_class)))
            }
        }
    }

    /// Returns the approximate number of NFA states. The NFA reads bytes, so some characters need several states.
    pub(super) fn states(&self) -> u64 {
        self.size(Class::states).saturating_add(self.states_beyond_ascii())
    }

    fn states_beyond_ascii(&self) -> u64 {
        match self {
            Node::Look(_) | Node::Flags(_) => 0,
            Node::Literal(c) => c.len_utf8() as u64 - 1,
            Node::Dot => UTF8_STATES,
            Node::Class(class) => {
                let of_items: u64 = class.items.iter().map(ClassItem::states_beyond_ascii).sum();
                if class.negated { of_items + UTF8_STATES } else { of_items }
            }
            Node::Group { node, .. } => node.states_beyond_ascii(),
            Node::Repeat { node, min, max, .. } => {
                node.states_beyond_ascii().saturating_mul(u64::from(max.unwrap_or(*min).max(1)))
            }
            Node::Concat(nodes) | Node::Alternate(nodes) => {
                nodes.iter().map(Node::states_beyond_ascii).fold(0, u64::saturating_add)
            }
        }
    }

    /// Returns an upper bound for the states that `(?i)` adds to [`Node::states`]. If the flag occurs anywhere, it is
    /// taken to apply to the whole pattern.
    pub(super) fn states_of_folding(&self) -> u64 {
        if self.folds_case() { self.characters().saturating_mul(FOLDED_STATES) } else { 0 }
    }

    fn folds_case(&self) -> bool {
        match self {
            Node::Flags(flags) | Node::Group { kind: GroupKind::Plain(flags), .. } if flags.on.contains('i') => true,
            Node::Literal(_) | Node::Dot | Node::Look(_) | Node::Flags(_) | Node::Class(_) => false,
            Node::Group { node, .. } | Node::Repeat { node, .. } => node.folds_case(),
            Node::Concat(nodes) | Node::Alternate(nodes) => nodes.iter().any(Node::folds_case),
        }
    }

    /// Returns the number of literals and classes, with counted repetitions such as `{3}` expanded.
    fn characters(&self) -> u64 {
        match self {
            Node::Literal(_) | Node::Class(_) => 1,
            Node::Dot | Node::Look(_) | Node::Flags(_) => 0,
            Node::Group { node, .. } => node.characters(),
            Node::Repeat { node, min, max, .. } => {
                node.characters().saturating_mul(u64::from(max.unwrap_or(*min).max(1)))
            }
            Node::Concat(nodes) | Node::Alternate(nodes) => {
                nodes.iter().map(Node::characters).fold(0, u64::saturating_add)
            }
        }
    }

    /// The number of capture groups.
    pub(super) fn captures(&self) -> u64 {
        match self {
            Node::Literal(_) | Node::Dot | Node::Look(_) | Node::Flags(_) | Node::Class(_) => 0,
            Node::Group { kind, node } => u64::from(matches!(kind, GroupKind::Capture(_))) + node.captures(),
            Node::Repeat { node, .. } => node.captures(),
            Node::Concat(nodes) | Node::Alternate(nodes) => nodes.iter().map(Node::captures).sum(),
        }
    }
}

#[derive(Default)]
struct Printer {
    out: String,
    captures_dropped: bool,
    dot_is_byte: bool,
    /// The capture group names that have been printed so far. Go allows duplicate names but the `regex` crate does not,
    /// so only the first group of a name keeps it.
    names: HashSet<String>,
}

impl Printer {
    fn node(&mut self, node: &Node) {
        match node {
            Node::Literal(c) => self.literal(*c),
            Node::Dot if self.dot_is_byte => self.out.push_str("(?-u:.)"),
            Node::Dot => self.out.push('.'),
            Node::Look(look) => self.out.push_str(match look {
                Look::Begin => "^",
                Look::End => "$",
                Look::TextBegin => r"\A",
                Look::TextEnd => r"\z",
                Look::WordBoundary => r"(?-u:\b)",
                Look::NotWordBoundary => r"(?-u:\B)",
            }),
            Node::Class(class) => self.class(class),
            Node::Flags(flags) => {
                if !flags.is_empty() {
                    self.out.push_str("(?");
                    self.flags(flags);
                    self.out.push(')');
                }
            }
            Node::Group { kind, node } => self.group(kind, node),
            Node::Repeat { node, min, max, lazy } => self.repeat(node, *min, *max, *lazy),
            Node::Concat(nodes) => {
                for node in nodes {
                    self.node(node);
                }
            }
            Node::Alternate(nodes) => {
                for (i, node) in nodes.iter().enumerate() {
                    if i > 0 {
                        self.out.push('|');
                    }
                    self.node(node);
                }
            }
        }
    }

    fn literal(&mut self, c: char) {
        if c.is_ascii_punctuation() && c != '<' && c != '>' {
            self.out.push('\\');
        }
        self.out.push(c);
    }

    fn flags(&mut self, flags: &Flags) {
        self.out.push_str(&flags.on);
        if !flags.off.is_empty() {
            self.out.push('-');
            self.out.push_str(&flags.off);
        }
    }

    fn group(&mut self, kind: &GroupKind, node: &Node) {
        self.out.push('(');
        match kind {
            GroupKind::Capture(_) if self.captures_dropped => self.out.push_str("?:"),
            GroupKind::Capture(Some(name))
                if !name.starts_with(|c: char| c.is_ascii_digit()) && self.names.insert(name.to_string()) =>
            {
                self.out.push_str("?P<");
                self.out.push_str(name);
                self.out.push('>');
            }
            GroupKind::Capture(_) => {}
            GroupKind::Plain(flags) => {
                self.out.push('?');
                self.flags(flags);
                self.out.push(':');
            }
        }

        self.node(node);
        self.out.push(')');
    }

    fn repeat(&mut self, node: &Node, min: u32, max: Option<u32>, lazy: bool) {
        // A non-capturing group keeps the operator from directly following another operator or an assertion.
        let bare = matches!(node, Node::Literal(_) | Node::Dot | Node::Class(_) | Node::Group { .. });
        if !bare {
            self.out.push_str("(?:");
        }
        self.node(node);
        if !bare {
            self.out.push(')');
        }

        match (min, max) {
            (0, None) => self.out.push('*'),
            (1, None) => self.out.push('+'),
            (0, Some(1)) => self.out.push('?'),
            (min, None) => self.out.push_str(&format!("{{{min},}}")),
            (min, Some(max)) => self.out.push_str(&format!("{{{min},{max}}}")),
        }
        if lazy {
            self.out.push('?');
        }
    }

    fn class(&mut self, class: &Class) {
        self.out.push_str(if class.negated { "[^" } else { "[" });

        let before = self.out.len();
        for item in &class.items {
            self.class_item(item);
        }
        if self.out.len() == before {
            // The empty set, in a form that the crate takes.
            self.out.push_str(r"[^\x00-\x{10FFFF}]");
        }

        self.out.push(']');
    }

    fn class_item(&mut self, item: &ClassItem) {
        match item {
            ClassItem::Range(low, high) => self.range(*low, *high),
            ClassItem::Ascii { ranges, negated } => {
                self.out.push_str(if *negated { "[^" } else { "[" });
                for (low, high) in *ranges {
                    self.range(*low, *high);
                }
                self.out.push(']');
            }
            ClassItem::Property { name, negated } => {
                self.out.push_str(if *negated { r"\P{" } else { r"\p{" });
                self.out.push_str(name);
                self.out.push('}');
            }
            ClassItem::Nothing { negated: true } => self.out.push_str(r"\x00-\x{10FFFF}"),
            ClassItem::Nothing { negated: false } => {}
        }
    }

    fn range(&mut self, low: char, high: char) {
        self.class_char(low);
        if high != low {
            self.out.push('-');
            self.class_char(high);
        }
    }

    /// Prints `c` inside a class. Anything but an ASCII letter or digit is printed as a code point, so that it cannot
    /// be taken for syntax.
    fn class_char(&mut self, c: char) {
        if c.is_ascii_alphanumeric() {
            self.out.push(c);
        } else {
            self.out.push_str(&format!("\\x{{{:X}}}", u32::from(c)));
        }
    }
}
