//! Lists the templates that a file defines, so that `carillonctl` can tell when one replaces another.

use std::{fmt::Write as _, path::Path, sync::Arc};

use super::{
    TemplateError,
    engine::{
        ast::{Node, quoted},
        parse,
    },
    functions, set,
};

/// A named template in a file.
#[derive(Clone, Debug)]
pub struct Definition {
    pub name: Arc<str>,
    /// The line of the `define` or `block`. `None` for a file's text outside of those, which is named after the file.
    pub line: Option<usize>,
    /// Whether the template has only white space, and so never replaces an earlier one.
    pub is_empty: bool,
    /// The template without comments and optional spaces. Two with the same body print the same.
    pub body: String,
}

impl Definition {
    /// Returns the templates of the file at `path`.
    ///
    /// # Errors
    /// The file cannot be read or parsed.
    pub fn in_file(path: &Path) -> Result<Vec<Self>, TemplateError> {
        let (name, text) = set::read(path)?;
        Self::in_text(&name, &text)
    }

    /// Returns the built-in templates.
    #[must_use]
    pub fn shipped() -> Vec<Self> {
        set::SHIPPED.iter().flat_map(|(name, text)| Self::in_text(name, text).unwrap_or_default()).collect()
    }

    fn in_text(name: &str, text: &str) -> Result<Vec<Self>, TemplateError> {
        let trees = parse::parse(name, text, &functions::is_known)?;
        let defined = trees.into_iter().filter(|(_, tree)| tree.line.is_some() || !tree.is_empty());
        let definitions = defined.map(|(name, tree)| {
            let mut body = String::new();
            write_nodes(&tree.root, &mut body);
            Definition { name, line: tree.line, is_empty: tree.is_empty(), body }
        });
        Ok(definitions.collect())
    }
}

/// The recursion is bounded by the parser's nesting limit.
fn write_nodes(nodes: &[Node], out: &mut String) {
    for node in nodes {
        let _ = match node {
            Node::Text { text } => out.write_str(text),
            Node::Action(pipe) => write!(out, "{{{{{pipe}}}}}"),
            Node::Template { name, pipe, .. } => {
                let pipe = pipe.as_ref().map(ToString::to_string).unwrap_or_default();
                write!(out, "{{{{template {} {pipe}}}}}", quoted(name))
            }
            Node::Break(_) => out.write_str("{{break}}"),
            Node::Continue(_) => out.write_str("{{continue}}"),
            Node::If(branch) | Node::With(branch) | Node::Range(branch) => {
                let keyword = match node {
                    Node::If(_) => "if",
                    Node::With(_) => "with",
                    _ => "range",
                };
                let _ = write!(out, "{{{{{keyword} {}}}}}", branch.pipe);
                write_nodes(&branch.body, out);
                out.push_str("{{else}}");
                write_nodes(branch.otherwise.as_deref().unwrap_or_default(), out);
                out.write_str("{{end}}")
            }
        };
    }
}
