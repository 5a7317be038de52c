//! Parses one YAML document into a tree of nodes.

use std::{
    borrow::Cow,
    collections::{HashMap, HashSet},
};

use granit_parser::{ErrorKind, Event, Parser, ScalarKind, ScanError};

use super::{
    scalar::{self, Scalar},
    wrong_key,
};

/// The maximum nesting depth of lists and maps. It allows 255 nested routes, far more than any real configuration has.
pub(super) const DEPTH_MAX: usize = 512;
/// The maximum number of nodes in one document. It is more than 100,000 routes need.
const NODES_MAX: usize = 8_000_000;

/// The maximum number of comments in a document that may lack the space before their `#`, as in `"a"#comment`. Each is
/// repaired by inserting the space and parsing the whole text again.
const GLUED_COMMENTS_MAX: usize = 100;
/// The characters that are line breaks in YAML 1.1 but text in 1.2. They are invisible, and get in by copying from web
/// pages.
const OLD_BREAKS: [char; 3] = ['\u{85}', '\u{2028}', '\u{2029}'];

/// The index of a node in its [`Tree`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct NodeId(u32);

/// The explicit tag of a scalar, such as `!!int`, which decides how the scalar is read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tag {
    None,
    Null,
    Bool,
    Int,
    Float,
    Str,
    Timestamp,
    Merge,
    Binary,
    /// Any other tag. The scalar is read as text.
    Unknown,
}

#[derive(Debug)]
pub enum Kind {
    /// A scalar. `plain` is set if it was written without quotes and not as a block, so that it may be a number, a
    /// boolean or null.
    Scalar {
        text: Box<str>,
        plain: bool,
        tag: Tag,
    },
    List(Vec<NodeId>),
    Map(Vec<(NodeId, NodeId)>),
    Alias(NodeId),
}

#[derive(Debug)]
struct Node {
    line: u32,
    /// How a scalar was written. Other nodes count as plain.
    style: ScalarKind,
    kind: Kind,
}

/// Why a text is not valid YAML, and on which line.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("yaml: line {line}: {reason}")]
pub struct SyntaxError {
    pub line: u32,
    pub reason: String,
}

impl SyntaxError {
    /// Adds advice if the parser has missed a key, and `text` has one without a space after its colon. The parser
    /// notices that in the key's line, or in the next one.
    fn with_advice(mut self, text: &str) -> Self {
        let misses_key =
            ["simple key expected", "mapping values are not"].iter().any(|said| self.reason.contains(said));
        let mut near = (1..=self.line).zip(text.lines()).skip((self.line as usize).saturating_sub(2));
        if misses_key && let Some((number, _)) = near.find(|(_, line)| wrong_key::lacks_space(line)) {
            self.reason += &format!(": {} in line {number}", wrong_key::MISSING_SPACE);
        }
        self
    }
}

/// The nodes of the first YAML document of a text. Later documents are not parsed.
#[derive(Debug)]
pub struct Tree {
    nodes: Vec<Node>,
    root: Option<NodeId>,
}

impl Tree {
    /// Parses the first document of `text`. Like Alertmanager's parser, and unlike the underlying crate, it accepts a
    /// comment without a space before it (`"a"#comment`), and line breaks of YAML 1.1 at the end of a line.
    ///
    /// # Errors
    /// The text is not YAML, or exceeds the limits on size or depth.
    pub fn parse(text: &str) -> Result<Tree, SyntaxError> {
        let mut text = without_old_breaks(text);
        for _ in 0..GLUED_COMMENTS_MAX {
            match Tree::read(&text) {
                Err(Refusal::GluedComment { at, .. }) if text.is_char_boundary(at) => text.to_mut().insert(at, ' '),
                read => return read.map_err(|refusal| SyntaxError::from(refusal).with_advice(&text)),
            }
        }
        Ok(Tree::read(&text)?)
    }

    fn read(text: &str) -> Result<Tree, Refusal> {
        let options = granit_parser::options! {
            flow_nesting_limit: DEPTH_MAX,
            block_nesting_limit: DEPTH_MAX,
            emit_comments: false,
            block_scalar_eof_without_line_feed: true,
        };

        let mut builder = Builder::default();
        for event in Parser::new_from_str_with_options(text, options) {
            let (event, span) = event.map_err(|error| Refusal::of(&error, text))?;
            if builder.take(event, line_of(span.start.line()))? == Next::Stop {
                break;
            }
        }

        Ok(Tree { nodes: builder.nodes, root: builder.root })
    }

    /// Calls `replace` with the text and the line of each scalar that is not a key, and substitutes the text that it
    /// returns, if any. The new text stays one scalar, and is never read as null.
    pub fn replace_values(&mut self, mut replace: impl FnMut(&str, u32) -> Option<String>) {
        let keys = self.nodes.iter().flat_map(|node| match &node.kind {
            Kind::Map(entries) => entries.as_slice(),
            _ => &[],
        });
        let keys: HashSet<NodeId> = keys.map(|(key, _)| self.behind_alias(*key)).collect();

        for (id, node) in (0..).map(NodeId).zip(&mut self.nodes) {
            if let Kind::Scalar { text, plain, .. } = &mut node.kind
                && !keys.contains(&id)
                && let Some(new) = replace(text, node.line)
            {
                *plain &= scalar::untagged(&new) != Scalar::Null;
                *text = new.into();
            }
        }
    }

    /// Returns the root node, or `None` if the document is missing or empty.
    #[must_use]
    pub fn root(&self) -> Option<NodeId> {
        self.root
    }

    #[must_use]
    pub fn line(&self, id: NodeId) -> u32 {
        self.nodes.get(id.0 as usize).map_or(0, |node| node.line)
    }

    /// Iterates over all nodes, in the order of the text.
    pub fn ids(&self) -> impl Iterator<Item = NodeId> {
        (0..).map(NodeId).take(self.nodes.len())
    }

    /// Returns the node that `id` refers to if it is an alias, and otherwise `id`.
    #[must_use]
    pub fn behind_alias(&self, id: NodeId) -> NodeId {
        if let Kind::Alias(target) = self.kind(id) { *target } else { id }
    }

    pub(super) fn style(&self, id: NodeId) -> ScalarKind {
        self.nodes.get(id.0 as usize).map_or(ScalarKind::Plain, |node| node.style)
    }

    #[must_use]
    pub fn kind(&self, id: NodeId) -> &Kind {
        const NOTHING: &Kind = &Kind::List(Vec::new());
        // Only the tree creates ids, so the lookup fails only for an id of another tree, which does not occur.
        self.nodes.get(id.0 as usize).map_or(NOTHING, |node| &node.kind)
    }
}

/// Why a YAML text was rejected: a comment that can be repaired, or any other syntax error.
enum Refusal {
    /// The comment at byte `at` has no space before it. Inserting one repairs the text.
    GluedComment {
        at: usize,
        error: SyntaxError,
    },
    Syntax(SyntaxError),
}

impl Refusal {
    fn of(error: &ScanError, text: &str) -> Self {
        let marker = *error.marker();
        let said = SyntaxError { line: line_of(marker.line()), reason: error.info() };

        match (error.kind(), marker.byte_offset()) {
            (ErrorKind::CommentNotSeparated, Some(at)) => Refusal::GluedComment { at, error: said },
            (ErrorKind::UnknownAnchor, Some(at)) => {
                let alias = text.get(at..).unwrap_or_default().trim_start_matches('*');
                let name = alias.split(|c: char| c.is_whitespace() || ",[]{}".contains(c)).next().unwrap_or_default();
                Refusal::Syntax(SyntaxError { reason: format!("unknown anchor '{name}' referenced"), ..said })
            }
            _ => Refusal::Syntax(said),
        }
    }
}

impl From<SyntaxError> for Refusal {
    fn from(error: SyntaxError) -> Self {
        Refusal::Syntax(error)
    }
}

impl From<Refusal> for SyntaxError {
    fn from(refusal: Refusal) -> Self {
        match refusal {
            Refusal::GluedComment { error, .. } | Refusal::Syntax(error) => error,
        }
    }
}

fn without_old_breaks(text: &str) -> Cow<'_, str> {
    if !text.contains(OLD_BREAKS) {
        return text.into();
    }

    let lines: Vec<_> = text.split('\n').map(|line| line.trim_end_matches(OLD_BREAKS)).collect();
    lines.join("\n").into()
}

fn line_of(line: usize) -> u32 {
    u32::try_from(line).unwrap_or(u32::MAX)
}

#[derive(PartialEq, Eq)]
enum Next {
    Go,
    Stop,
}

/// A list or map whose end has not been parsed yet.
struct Open {
    id: NodeId,
    /// If a map is being parsed, its latest key while that key's value has not been parsed yet.
    key: Option<NodeId>,
}

#[derive(Default)]
struct Builder {
    nodes: Vec<Node>,
    open: Vec<Open>,
    anchors: HashMap<usize, NodeId>,
    root: Option<NodeId>,
}

impl Builder {
    fn take(&mut self, event: Event<'_>, line: u32) -> Result<Next, SyntaxError> {
        match event {
            Event::Scalar { value: text, style, anchor_id: anchor, tag, .. } => {
                let style = style.kind();
                let tag = tag.as_deref().map_or(Tag::None, tag_of);
                let plain = style == ScalarKind::Plain;
                self.add(Kind::Scalar { text: text.into(), plain, tag }, anchor, line)?;
                if let Some(node) = self.nodes.last_mut() {
                    node.style = style;
                }
            }
            Event::SequenceStart { anchor_id: anchor, .. } => {
                let id = self.add(Kind::List(Vec::new()), anchor, line)?;
                self.open.push(Open { id, key: None });
            }
            Event::MappingStart { anchor_id: anchor, .. } => {
                let id = self.add(Kind::Map(Vec::new()), anchor, line)?;
                self.open.push(Open { id, key: None });
            }
            Event::SequenceEnd { .. } | Event::MappingEnd { .. } => drop(self.open.pop()),
            Event::Alias { anchor_id: anchor, .. } => {
                let error = |reason: &str| SyntaxError { line, reason: reason.to_owned() };
                let target = *self.anchors.get(&anchor).ok_or_else(|| error("unknown anchor referenced"))?;
                if self.open.iter().any(|open| open.id == target) {
                    return Err(error("anchor value contains itself"));
                }

                self.add(Kind::Alias(target), 0, line)?;
            }
            Event::DocumentEnd { .. } => return Ok(Next::Stop),
            _ => {}
        }

        Ok(Next::Go)
    }

    fn add(&mut self, kind: Kind, anchor: usize, line: u32) -> Result<NodeId, SyntaxError> {
        if self.nodes.len() >= NODES_MAX {
            return Err(SyntaxError { line, reason: "document is too large".to_owned() });
        }

        let id = NodeId(u32::try_from(self.nodes.len()).unwrap_or(u32::MAX));
        self.nodes.push(Node { line, style: ScalarKind::Plain, kind });
        if anchor != 0 {
            self.anchors.insert(anchor, id);
        }

        let Some(parent) = self.open.last_mut() else {
            self.root = Some(id);
            return Ok(id);
        };
        match self.nodes.get_mut(parent.id.0 as usize).map(|node| &mut node.kind) {
            Some(Kind::List(items)) => items.push(id),
            Some(Kind::Map(entries)) => match parent.key.take() {
                Some(key) => entries.push((key, id)),
                None => parent.key = Some(id),
            },
            _ => {}
        }

        Ok(id)
    }
}

fn tag_of(tag: &granit_parser::Tag) -> Tag {
    match tag.suffix_in_namespace("tag:yaml.org,2002:").as_deref() {
        Some("null") => Tag::Null,
        Some("bool") => Tag::Bool,
        Some("int") => Tag::Int,
        Some("float") => Tag::Float,
        Some("str") => Tag::Str,
        Some("timestamp") => Tag::Timestamp,
        Some("merge") => Tag::Merge,
        Some("binary") => Tag::Binary,
        _ => Tag::Unknown,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Parses `text` and returns the texts of all its scalars.
    fn scalars(text: &str) -> Result<Vec<String>, SyntaxError> {
        let tree = Tree::parse(text)?;
        let texts = tree.nodes.iter().filter_map(|node| match &node.kind {
            Kind::Scalar { text, .. } => Some(text.to_string()),
            _ => None,
        });
        Ok(texts.collect())
    }

    #[test]
    fn comments_may_follow_without_a_space() {
        let text = "a: \"x#y\"#é\nb: ['p']# c\nc: {q: r}#\nd: s#t\n";
        assert_eq!(scalars(text).unwrap(), ["a", "x#y", "b", "p", "c", "q", "r", "d", "s#t"]);
    }

    #[test]
    fn the_line_of_an_error_is_that_of_the_text() {
        let many = "- 'a'#b\n".repeat(GLUED_COMMENTS_MAX + 5);
        assert_eq!(scalars(&many).unwrap_err().line as usize, GLUED_COMMENTS_MAX + 1);
        assert_eq!(scalars("- 'a'#b\n- 'c'#d\n- 'e").unwrap_err().line, 3);
    }

    #[test]
    fn invisible_ends_of_lines_are_no_text() {
        assert_eq!(
            scalars("a: x\u{2028}\nb: [y]\u{85}\n\u{2029}\nc: \"p\u{2028}q\"").unwrap(),
            ["a", "x", "b", "y", "c", "p\u{2028}q"]
        );
    }
}
