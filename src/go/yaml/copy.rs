//! Copies nodes of a parsed document into a new YAML text, where they mean the same at any indentation.
//!
//! Lists and maps become blocks, and comments are lost. A scalar keeps its quotes, because they decide what a variable
//! in it becomes when it is expanded later. An alias stays an alias, so nothing is unfolded. Its anchor goes to
//! whichever use is copied first, and gets a new name, so that copies from several documents can share one text.

use std::{
    collections::{HashMap, HashSet},
    fmt::Write as _,
};

use granit_parser::ScalarKind;

use super::{
    decode::tag_name,
    emit::{Indicators, is_printable, push_indent, write_double_quoted, write_literal},
    tree::{DEPTH_MAX, Kind, NodeId, Tag, Tree},
};
use crate::base::files::CONFIG_MIB_MAX;

/// The maximum length of a key without a `?` before it. YAML allows 1,024 characters.
const SIMPLE_KEY_BYTES_MAX: usize = 1000;

/// Why the node in `line` cannot be copied.
#[derive(Debug, PartialEq, Eq)]
pub struct CopyError {
    pub line: u32,
    pub reason: String,
}

pub struct Copier<'t> {
    tree: &'t Tree,
    /// The beginning of the names of this document's anchors.
    prefix: String,
    /// The nodes that aliases refer to.
    aliased: HashSet<NodeId>,
    /// The number in the anchor's name, for each aliased node that has been copied.
    anchors: HashMap<NodeId, usize>,
}

/// What the current line of the output ends with.
#[derive(Clone, Copy, PartialEq, Eq)]
enum After {
    Colon,
    Dash,
}

impl<'t> Copier<'t> {
    #[must_use]
    pub fn new(tree: &'t Tree, prefix: String) -> Self {
        let aliases = tree.ids().filter(|id| matches!(tree.kind(*id), Kind::Alias(_)));
        Copier { tree, prefix, aliased: aliases.map(|id| tree.behind_alias(id)).collect(), anchors: HashMap::new() }
    }

    /// Appends the lines of a map's entry to `out`, indented by `indent` spaces.
    ///
    /// # Errors
    /// A key is no scalar, or `out` would be too large or too deeply nested to be read again.
    pub fn entry(&mut self, out: &mut String, entry: (NodeId, NodeId), indent: usize) -> Result<(), CopyError> {
        push_indent(out, indent);
        self.entry_in_line(out, entry, indent, indent)
    }

    /// Appends the lines of a list's item to `out`, indented by `indent` spaces.
    ///
    /// # Errors
    /// As for [`Self::entry`].
    pub fn item(&mut self, out: &mut String, item: NodeId, indent: usize) -> Result<(), CopyError> {
        push_indent(out, indent);
        out.push('-');
        self.value(out, item, After::Dash, indent, indent + 1)
    }

    fn entry_in_line(
        &mut self,
        out: &mut String,
        (key, value): (NodeId, NodeId),
        indent: usize,
        depth: usize,
    ) -> Result<(), CopyError> {
        let source = self.tree.behind_alias(key);
        let Kind::Scalar { text, tag, .. } = self.tree.kind(source) else {
            return Err(self.error(key, "a key must not be a list or a map; does a value lack its quotes?"));
        };

        // A key has to stay on one line. An alias of `<<` is no merge key, and must not become one.
        let is_block = matches!(self.tree.style(source), ScalarKind::Literal | ScalarKind::Folded);
        let is_false_merge = source != key && &**text == "<<";
        let style = if is_block || is_false_merge { ScalarKind::DoubleQuoted } else { self.tree.style(source) };

        let start = out.len();
        write_scalar(out, text, *tag, style, indent);
        if out.len() - start > SIMPLE_KEY_BYTES_MAX {
            out.insert_str(start, "? ");
            out.push('\n');
            push_indent(out, indent);
        }

        out.push(':');
        self.value(out, value, After::Colon, indent, depth + 1)
    }

    /// Continues the current line with the node `id`, and ends its last line. `depth` is the number of lists and maps
    /// around the node.
    fn value(
        &mut self,
        out: &mut String,
        id: NodeId,
        after: After,
        indent: usize,
        depth: usize,
    ) -> Result<(), CopyError> {
        if depth + 1 >= DEPTH_MAX {
            return Err(self.error(id, "lists and maps are nested too deeply"));
        }
        if out.len() as u64 > CONFIG_MIB_MAX << 20 {
            return Err(
                self.error(id, format!("the result exceeds {CONFIG_MIB_MAX} MiB, the limit for a configuration file"))
            );
        }

        let id = self.tree.behind_alias(id);
        if let Some(number) = self.anchors.get(&id) {
            let _ = writeln!(out, " *{}-{number}", self.prefix);
            return Ok(());
        }
        let has_anchor = self.aliased.contains(&id);
        if has_anchor {
            let number = self.anchors.len() + 1;
            self.anchors.insert(id, number);
            let _ = write!(out, " &{}-{number}", self.prefix);
        }

        // An anchor on the line of a map's first key would be the anchor of that key.
        let shares_line = after == After::Dash && !has_anchor;
        let begin_child = |out: &mut String, index: usize, indent: usize| {
            if index == 0 && shares_line {
                out.push(' ');
                return;
            }
            if index == 0 {
                out.push('\n');
            }
            push_indent(out, indent);
        };

        let tree = self.tree;
        match tree.kind(id) {
            Kind::Scalar { text, tag, .. } => {
                out.push(' ');
                write_scalar(out, text, *tag, tree.style(id), indent);
                out.push('\n');
            }
            Kind::List(items) if !items.is_empty() => {
                let inner = if after == After::Dash { indent + 2 } else { indent };
                for (index, item) in items.iter().enumerate() {
                    begin_child(out, index, inner);
                    out.push('-');
                    self.value(out, *item, After::Dash, inner, depth + 1)?;
                }
            }
            Kind::Map(entries) if !entries.is_empty() => {
                for (index, entry) in entries.iter().enumerate() {
                    begin_child(out, index, indent + 2);
                    self.entry_in_line(out, *entry, indent + 2, depth)?;
                }
            }
            Kind::List(_) => out.push_str(" []\n"),
            // The target of an alias is never an alias.
            Kind::Map(_) | Kind::Alias(_) => out.push_str(" {}\n"),
        }
        Ok(())
    }

    fn error(&self, id: NodeId, reason: impl Into<String>) -> CopyError {
        CopyError { line: self.tree.line(id), reason: reason.into() }
    }
}

/// Returns `text` as a scalar in quotes, on one line.
#[must_use]
pub fn quoted(text: &str) -> String {
    let mut out = String::new();
    write_scalar(&mut out, text, Tag::None, ScalarKind::SingleQuoted, 0);
    out
}

/// Writes a scalar in its own `style`, or in double quotes if it has several lines outside a block, or a character that
/// needs an escape. A plain scalar of that kind is never a number, a boolean or null, so the quotes change nothing.
fn write_scalar(out: &mut String, text: &str, tag: Tag, style: ScalarKind, indent: usize) {
    if tag != Tag::None {
        out.push_str(tag_name(tag));
        out.push(' ');
    }

    let needs_escape = !text.chars().all(needs_no_escape);
    let fits_one_line = !needs_escape && !text.contains('\n');
    // Alertmanager takes a tab at the start of a block for indentation.
    let fits_block = !needs_escape && !text.starts_with('\t') && !text.trim().is_empty();

    match style {
        ScalarKind::Plain if fits_one_line && !text.is_empty() && !Indicators::of(text).in_block => out.push_str(text),
        ScalarKind::SingleQuoted if fits_one_line => {
            let _ = write!(out, "'{}'", text.replace('\'', "''"));
        }
        ScalarKind::Literal | ScalarKind::Folded if fits_block => write_literal(out, text, indent + 2),
        _ => write_double_quoted(out, text, needs_no_escape),
    }
}

fn needs_no_escape(c: char) -> bool {
    let is_old_break = matches!(c, '\u{2028}' | '\u{2029}');
    (is_printable(c) && !is_old_break) || c == '\t' || c > '\u{ffff}'
}

#[cfg(test)]
mod tests {
    use proptest::{collection::vec, prelude::*, sample::select, test_runner::RngSeed};

    use super::*;
    use crate::go::yaml::scalar;

    /// Copies the document `text` as the only item of a list.
    fn copied(text: &str) -> Result<String, CopyError> {
        let tree = Tree::parse(text).unwrap();
        let mut out = String::new();
        Copier::new(&tree, "a".to_owned()).item(&mut out, tree.root().unwrap(), 0).map(|()| out)
    }

    /// Describes all that a decoder can see of the node `id`.
    fn meaning(tree: &Tree, id: NodeId) -> String {
        match tree.kind(id) {
            Kind::Scalar { text, plain, tag } => format!("{text:?} {:?}", scalar::resolve(text, *plain, *tag)),
            Kind::List(items) => format!("[{}]", Vec::from_iter(items.iter().map(|id| meaning(tree, *id))).join(",")),
            Kind::Map(entries) => {
                let pair = |(key, value): &(NodeId, NodeId)| meaning(tree, *key) + ":" + &meaning(tree, *value);
                format!("{{{}}}", Vec::from_iter(entries.iter().map(pair)).join(","))
            }
            Kind::Alias(target) => meaning(tree, *target),
        }
    }

    fn assert_meaning_is_kept(text: &str) {
        let tree = Tree::parse(text).unwrap();
        let copy = copied(text).unwrap();
        let again = Tree::parse(&copy).unwrap_or_else(|error| panic!("{text:?} became {copy:?}: {error}"));

        let expected = format!("[{}]", meaning(&tree, tree.root().unwrap()));
        assert_eq!(meaning(&again, again.root().unwrap()), expected, "{text:?} became {copy:?}");
    }

    #[test]
    fn a_scalar_keeps_its_spelling() {
        for text in [
            "0123456",
            "1e3",
            "0x1F",
            "no",
            "08:00",
            "2024-01-01",
            "$(PORT)",
            "${PORT}",
            "'${PASSWORD}'",
            "\"${PASSWORD}\"",
            "'it''s C:\\new'",
            "🔥 größe",
            "\"🔥\\t\"",
            "!!str 1",
            "|-\n  ${KEY}",
            "|+\n  a\n\n   b\n",
        ] {
            assert_eq!(copied(&format!("{text}\n")).unwrap(), format!("- {text}\n"));
        }
    }

    #[test]
    fn an_anchor_goes_to_the_first_use_that_is_copied() {
        let tree = Tree::parse("- &x {a: 1}\n- {<<: *x, b: [*x]}").unwrap();
        let Kind::List(items) = tree.kind(tree.root().unwrap()) else { panic!("no list") };

        let mut out = String::new();
        let mut copier = Copier::new(&tree, "web".to_owned());
        copier.item(&mut out, items[1], 0).unwrap();
        copier.item(&mut out, items[0], 0).unwrap();
        assert_eq!(out, "- <<: &web-1\n    a: 1\n  b:\n  - *web-1\n- *web-1\n");
    }

    #[test]
    fn nested_aliases_are_not_unfolded() {
        let lines: Vec<String> = (0..100).map(|level| format!("- &a{} [*a{level}, *a{level}]\n", level + 1)).collect();
        assert!(copied(&format!("- &a0 x\n{}", lines.concat())).unwrap().len() < 10_000);
    }

    #[test]
    fn unusual_keys_stay_keys() {
        assert_meaning_is_kept(&format!("? {}\n: [a]\n? |\n  b\n  c\n: d\n&k e: *k", "k".repeat(2000)));
        assert!(copied("a: &m <<\n*m : b").unwrap().contains("\"<<\": b"));
        assert_eq!(copied("a:\n  b: {{ .Status }}").unwrap_err().line, 2);
    }

    #[test]
    #[ignore = "long tier"]
    fn a_copy_that_could_not_be_read_again_is_refused() {
        let nested = |depth: usize| "[".repeat(depth) + &"]".repeat(depth);
        assert!(Tree::parse(&copied(&nested(DEPTH_MAX - 2)).unwrap()).is_ok());
        assert!(copied(&nested(DEPTH_MAX)).unwrap_err().reason.contains("too deeply"));

        let wide = format!("{}{}{}", "[".repeat(500), "a,".repeat(100_000), "]".repeat(500));
        assert!(copied(&wide).unwrap_err().reason.contains("64 MiB"));
    }

    /// Documents in which random tokens replace the `@`.
    const FRAMES: [&str; 9] =
        ["@", "k: @", "k: [@]", "k: '@'", "k: \"@\"", "k: |\n  @", "- >+\n  @", "- &x @\n- *x", "{@: v}"];
    const TOKENS: [&str; 44] = [
        "a", "b", "1", "é🔥", "~", "no", "$(A)", ": ", ":", "- ", "-", "? ", ", ", "[", "]", "{", "}", "'", "\"", "\\",
        "\\n", "\\L", "\\e", " ", "\t", "\n", "\n", "\r\n", "\n  ", "\n    ", " #", "&x ", "*x ", "<<: ", "!!str ",
        "!!int ", "!x ", "|\n  ", ">\n  ", "|+\n  ", "|1-\n  ", "...", "---", "\u{a0}",
    ];

    proptest! {
        #![proptest_config(ProptestConfig { cases: 5000, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn a_copy_of_any_document_means_the_same(
            frame in select(&FRAMES[..]),
            tokens in vec(select(&TOKENS[..]), 0..8),
        ) {
            let text = frame.replace('@', &tokens.concat());
            let is_document = Tree::parse(&text).is_ok_and(|tree| tree.root().is_some());
            if is_document && !copied(&text).is_err_and(|error| error.reason.starts_with("a key")) {
                assert_meaning_is_kept(&text);
            }
        }
    }
}
