//! The parser for RE2's grammar, with Go's (Perl-like) flags and Go's errors.

use super::{
    RegexError,
    ast::{Class, Flags, GroupKind, Look, Node},
};

mod class;
mod escape;

/// The maximum count of a repetition such as `{n}`. It also limits the product of nested counts.
const REPEAT_MAX: u32 = 1_000;
/// The maximum nesting depth of a pattern. Go allows 1,000, but the compiler of the `regex` crate is recursive and must
/// stay well within a thread's stack.
const DEPTH_MAX: usize = 250;

pub(super) fn parse(pattern: &str) -> Result<Node, RegexError> {
    Parser::new(pattern).parse()
}

struct Parser<'a> {
    whole: &'a str,
    rest: &'a str,
    /// The stack of open groups. The last one is being parsed.
    open: Vec<Frame>,
    /// If the previous token was a repetition operator, the rest of the pattern starting at that operator. It is used
    /// to reject and quote a doubled operator such as `a**`.
    last_repeat: Option<&'a str>,
}

/// A group whose `)` has not been parsed yet. It holds the `|` alternatives so far, including the unfinished last one.
struct Frame {
    /// The kind of the parenthesised group being parsed, or `None` at the pattern's top level.
    kind: Option<GroupKind>,
    finished: Vec<Piece>,
    current: Vec<Piece>,
}

/// A parsed part of a pattern, with its nesting depth and the product of its nested repetition counts, both of which
/// the parser limits.
struct Piece {
    node: Node,
    /// The greatest product of nested repetition counts in this part of the pattern, such as 6 for `(a{2}){3}`.
    repeat_product: u32,
    depth: usize,
}

impl Piece {
    fn leaf(node: Node) -> Self {
        Piece { node, repeat_product: 1, depth: 1 }
    }
}

impl Frame {
    fn new(kind: Option<GroupKind>) -> Self {
        Frame { kind, finished: Vec::new(), current: Vec::new() }
    }

    /// Ends the alternative that is being read.
    fn finish_alternative(&mut self) {
        let piece = gather(std::mem::take(&mut self.current), Node::Concat);
        self.finished.push(piece);
    }

    fn finish(mut self) -> (Option<GroupKind>, Piece) {
        self.finish_alternative();
        (self.kind, gather(self.finished, Node::Alternate))
    }
}

/// Combines `pieces` of a pattern into one with `join`, which builds a concatenation or an alternation. A single piece
/// is returned unchanged.
fn gather(mut pieces: Vec<Piece>, join: fn(Vec<Node>) -> Node) -> Piece {
    if pieces.len() == 1
        && let Some(piece) = pieces.pop()
    {
        return piece;
    }

    Piece {
        repeat_product: pieces.iter().map(|piece| piece.repeat_product).max().unwrap_or(1),
        depth: pieces.iter().map(|piece| piece.depth).max().unwrap_or(0) + 1,
        node: join(pieces.into_iter().map(|piece| piece.node).collect()),
    }
}

impl<'a> Parser<'a> {
    fn new(pattern: &'a str) -> Self {
        Parser { whole: pattern, rest: pattern, open: vec![Frame::new(None)], last_repeat: None }
    }

    fn parse(mut self) -> Result<Node, RegexError> {
        while let Some(c) = self.rest.chars().next() {
            let before = self.rest;
            let repeated = self.construct(c)?;
            self.last_repeat = repeated.then_some(before);
        }

        match self.open.pop() {
            Some(frame) if self.open.is_empty() => {
                let (_, whole) = frame.finish();
                Ok(whole.node)
            }
            _ => Err(RegexError::new(super::UNCLOSED_GROUP, self.whole)),
        }
    }

    /// Parses the next token, which begins with `c`. Returns whether it was a repetition operator.
    fn construct(&mut self, c: char) -> Result<bool, RegexError> {
        match c {
            '(' => self.open_group()?,
            ')' => self.close_group()?,
            '|' => {
                self.skip(1);
                self.frame().finish_alternative();
            }
            '*' | '+' | '?' => {
                let before = self.rest;
                self.skip(1);

                let min = u32::from(c == '+');
                let max = (c == '?').then_some(1);
                self.repeat(before, min, max)?;
                return Ok(true);
            }
            '{' => {
                let before = self.rest;
                if let Some((min, max)) = self.counts() {
                    self.repeat_counted(before, min, max)?;
                    return Ok(true);
                }
                self.literal('{');
            }
            '^' => self.leaf(1, Node::Look(Look::Begin)),
            '$' => self.leaf(1, Node::Look(Look::End)),
            '.' => self.leaf(1, Node::Dot),
            '[' => {
                let class = self.bracket_class()?;
                self.push(Node::Class(class));
            }
            '\\' => self.escaped()?,
            c => self.literal(c),
        }

        Ok(false)
    }

    /// Parses a backslash escape outside of a bracket class.
    fn escaped(&mut self) -> Result<(), RegexError> {
        let look = match self.rest.as_bytes().get(1) {
            Some(b'A') => Some(Look::TextBegin),
            Some(b'b') => Some(Look::WordBoundary),
            Some(b'B') => Some(Look::NotWordBoundary),
            Some(b'z') => Some(Look::TextEnd),
            Some(b'Q') => {
                self.quoted_literal();
                return Ok(());
            }
            _ => None,
        };

        if let Some(look) = look {
            self.leaf(2, Node::Look(look));
        } else if let Some(item) = self.class_escape()? {
            self.push(Node::Class(Class { negated: false, items: vec![item] }));
        } else {
            let c = self.char_escape()?;
            self.push(Node::Literal(c));
        }
        Ok(())
    }

    /// Parses `\Q…\E` as literal text. Without `\E`, it runs to the end of the pattern.
    fn quoted_literal(&mut self) {
        self.skip(2);
        let (text, rest) = self.rest.split_once("\\E").unwrap_or((self.rest, ""));
        self.rest = rest;

        for c in text.chars() {
            self.push(Node::Literal(c));
        }
    }

    fn literal(&mut self, c: char) {
        self.leaf(c.len_utf8(), Node::Literal(c));
    }

    /// Consumes the next `bytes` bytes of the pattern, and appends `node`, their parsed form, to the current group.
    fn leaf(&mut self, bytes: usize, node: Node) {
        self.skip(bytes);
        self.push(node);
    }

    fn push(&mut self, node: Node) {
        self.frame().current.push(Piece::leaf(node));
    }

    /// Returns the innermost open group. There always is one, because the frame of the whole pattern stays open until
    /// the end.
    #[allow(clippy::expect_used, reason = "the first frame is popped only by `parse`, which consumes the parser")]
    fn frame(&mut self) -> &mut Frame {
        self.open.last_mut().expect("the frame of the whole pattern")
    }

    /// Skips `bytes` bytes, which must be present and end at a character boundary.
    fn skip(&mut self, bytes: usize) {
        self.rest = self.rest.get(bytes..).unwrap_or("");
    }

    /// Returns the part of the pattern that has been consumed since an earlier point. `before` is the input that was
    /// still unparsed at that point.
    fn read_since(&self, before: &'a str) -> &'a str {
        &before[..before.len() - self.rest.len()]
    }

    fn open_group(&mut self) -> Result<(), RegexError> {
        if self.open.len() > DEPTH_MAX {
            return Err(RegexError::new("expression nests too deeply", self.whole));
        }

        if !self.rest.starts_with("(?") {
            self.skip(1);
            self.open.push(Frame::new(Some(GroupKind::Capture(None))));
            return Ok(());
        }

        for opening in ["(?P<", "(?<"] {
            if let Some(after) = self.rest.strip_prefix(opening) {
                return self.open_named_group(after);
            }
        }
        self.open_flag_group()
    }

    /// Opens a named capture group. `after` is the input that follows its `<`.
    fn open_named_group(&mut self, after: &'a str) -> Result<(), RegexError> {
        let before = self.rest;
        let Some((name, rest)) = after.split_once('>') else {
            return Err(RegexError::new("invalid named capture", before));
        };
        self.rest = rest;

        if name.is_empty() || !name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_') {
            return Err(RegexError::new("invalid named capture", self.read_since(before)));
        }

        self.open.push(Frame::new(Some(GroupKind::Capture(Some(name.into())))));
        Ok(())
    }

    /// Parses `(?flags)`, or opens the group `(?flags:`.
    fn open_flag_group(&mut self) -> Result<(), RegexError> {
        let before = self.rest;
        self.skip(2);

        let mut flags = Flags::default();
        let mut negative = false;
        let mut bare_minus = false;
        while let Some(c) = self.rest.chars().next() {
            self.skip(c.len_utf8());
            match c {
                'i' | 'm' | 's' | 'U' => {
                    bare_minus = false;
                    flags.on.retain(|known| known != c);
                    flags.off.retain(|known| known != c);
                    if negative { flags.off.push(c) } else { flags.on.push(c) }
                }
                '-' if !negative => {
                    negative = true;
                    bare_minus = true;
                }
                ')' if !bare_minus => {
                    self.push(Node::Flags(flags));
                    return Ok(());
                }
                ':' if !bare_minus => {
                    self.open.push(Frame::new(Some(GroupKind::Plain(flags))));
                    return Ok(());
                }
                _ => break,
            }
        }

        Err(RegexError::new("invalid or unsupported Perl syntax", self.read_since(before)))
    }

    fn close_group(&mut self) -> Result<(), RegexError> {
        if self.open.len() < 2 {
            return Err(RegexError::new("unexpected )", self.whole));
        }

        self.skip(1);
        if let Some((Some(kind), piece)) = self.open.pop().map(Frame::finish) {
            let node = Node::Group { kind, node: Box::new(piece.node) };
            self.add(Piece { node, repeat_product: piece.repeat_product, depth: piece.depth + 1 })?;
        }
        Ok(())
    }

    fn add(&mut self, piece: Piece) -> Result<(), RegexError> {
        if piece.depth > DEPTH_MAX {
            return Err(RegexError::new("expression nests too deeply", self.whole));
        }

        self.frame().current.push(piece);
        Ok(())
    }

    /// Parses `{2}`, `{2,}` or `{2,3}` into a minimum and a maximum. For anything else it returns `None` and consumes
    /// nothing.
    fn counts(&mut self) -> Option<(u64, Option<u64>)> {
        let (inside, rest) = self.rest.strip_prefix('{')?.split_once('}')?;
        let (min, max) = match inside.split_once(',') {
            None => (count(inside)?, Some(count(inside)?)),
            Some((min, "")) => (count(min)?, None),
            Some((min, max)) => (count(min)?, Some(count(max)?)),
        };

        self.rest = rest;
        Some((min, max))
    }

    fn repeat_counted(&mut self, before: &'a str, min: u64, max: Option<u64>) -> Result<(), RegexError> {
        let small = |count: u64| u32::try_from(count).ok().filter(|count| *count <= REPEAT_MAX);
        let refused = RegexError::new("invalid repeat count", self.read_since(before));

        let Some(least) = small(min) else { return Err(refused) };
        let most = match max {
            None => None,
            Some(max) => match small(max) {
                Some(most) if most >= least => Some(most),
                _ => return Err(refused),
            },
        };

        self.repeat(before, least, most)
    }

    /// Applies a repetition operator to the last node. `before` is the input from the start of the operator on.
    fn repeat(&mut self, before: &'a str, min: u32, max: Option<u32>) -> Result<(), RegexError> {
        let lazy = self.rest.starts_with('?');
        if lazy {
            self.skip(1);
        }

        let operator = self.read_since(before);
        if let Some(last) = self.last_repeat {
            return Err(RegexError::new("invalid nested repetition operator", self.read_since(last)));
        }

        // Flags cannot be repeated, so the operator applies to the construct before them.
        let current = &mut self.frame().current;
        let Some(index) = current.iter().rposition(|piece| !matches!(piece.node, Node::Flags(_))) else {
            return Err(RegexError::new("missing argument to repetition operator", operator));
        };
        let piece = current.remove(index);

        let counted = before.starts_with('{');
        let repeat_product = match max.unwrap_or(min) {
            0 => 1,
            times if counted => piece.repeat_product.saturating_mul(times),
            _ => piece.repeat_product,
        };
        let multiplies = counted && (min > 1 || max > Some(1));
        if multiplies && repeat_product > REPEAT_MAX {
            return Err(RegexError::new("invalid repeat count", operator));
        }

        let depth = piece.depth + 1;
        if depth > DEPTH_MAX {
            return Err(RegexError::new("expression nests too deeply", self.whole));
        }

        let node = Node::Repeat { node: Box::new(piece.node), min, max, lazy };
        self.frame().current.insert(index, Piece { node, repeat_product, depth });
        Ok(())
    }
}

/// Parses a repetition count, or returns `None` unless `digits` is a number without leading zeros. Counts that are too
/// large are rejected later.
fn count(digits: &str) -> Option<u64> {
    let is_number = !digits.is_empty() && digits.bytes().all(|b| b.is_ascii_digit());
    let has_leading_zero = digits.len() > 1 && digits.starts_with('0');
    if !is_number || has_leading_zero {
        return None;
    }

    Some(digits.parse().unwrap_or(u64::MAX))
}
