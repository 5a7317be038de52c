//! Checks the call graph of an HTML template before it is analysed for escaping, because that analysis follows the
//! calls recursively and could overflow the stack.

use std::{
    collections::{HashMap, HashSet},
    sync::Arc,
};

use super::{ast::Node, limits};
use crate::template::{
    TemplateError,
    set::{Program, Set},
};

/// Returns the names of the templates that `nodes` call.
pub fn called(nodes: &[Node]) -> Vec<Arc<str>> {
    calls(nodes).into_iter().map(|call| call.name).collect()
}

struct Call {
    name: Arc<str>,
    /// How deeply this template call is nested in `if`, `with` and `range` blocks. It is 1 outside of any block.
    depth: usize,
}

fn calls(nodes: &[Node]) -> Vec<Call> {
    let mut found = Vec::new();
    collect(nodes, 1, &mut found);
    found
}

/// Appends the template calls in `nodes` to `found`. `depth` is the block nesting depth of `nodes`. The recursion is
/// bounded by the parser's nesting limit.
fn collect(nodes: &[Node], depth: usize, found: &mut Vec<Call>) {
    for node in nodes {
        match node {
            Node::Template { name, .. } => found.push(Call { name: Arc::clone(name), depth }),
            Node::If(branch) | Node::With(branch) | Node::Range(branch) => {
                collect(&branch.body, depth + 1, found);
                collect(branch.otherwise.as_deref().unwrap_or(&[]), depth + 1, found);
            }
            Node::Text { .. } | Node::Action(_) | Node::Break(_) | Node::Continue(_) => {}
        }
    }
}

/// Whether the literal text in `nodes` has a backquote, which may start a JavaScript template literal.
fn has_backquote(nodes: &[Node]) -> bool {
    nodes.iter().any(|node| match node {
        Node::Text { text } => text.contains('`'),
        Node::If(branch) | Node::With(branch) | Node::Range(branch) => {
            has_backquote(&branch.body) || has_backquote(branch.otherwise.as_deref().unwrap_or(&[]))
        }
        Node::Action(_) | Node::Template { .. } | Node::Break(_) | Node::Continue(_) => false,
    })
}

/// Rejects an HTML template that the escaping analysis cannot handle. Its chains of template calls must not be too
/// long. It also must not combine recursion with backquotes, because JavaScript template literals could then nest
/// without end.
pub fn check(set: &Set, program: &Program) -> Result<(), TemplateError> {
    let mut walk =
        Walk { set, program, depths: HashMap::new(), open: HashSet::new(), recursive: false, literals: false };
    walk.visit("", 0)?;

    if walk.recursive && walk.literals {
        return Err(TemplateError::new(
            "html/template: templates that call themselves may not contain backquotes: their context cannot be computed",
        ));
    }
    Ok(())
}

struct Walk<'a> {
    set: &'a Set,
    program: &'a Program,
    /// For each template name, the greatest nesting depth of calls and blocks at which it has been reached so far.
    depths: HashMap<Arc<str>, usize>,
    open: HashSet<Arc<str>>,
    recursive: bool,
    literals: bool,
}

impl Walk<'_> {
    fn visit(&mut self, name: &str, depth: usize) -> Result<(), TemplateError> {
        let Some(tree) = self.program.find(self.set, name) else {
            return Ok(());
        };
        if self.depths.get(name).is_some_and(|seen| *seen >= depth) {
            return Ok(());
        }
        if depth > limits::HTML_CHAIN_MAX {
            return Err(TemplateError::new(format!(
                "html/template: templates call each other more than {} levels deep",
                limits::HTML_CHAIN_MAX
            )));
        }

        let name: Arc<str> = Arc::from(name);
        self.depths.insert(Arc::clone(&name), depth);
        self.literals |= has_backquote(&tree.root);

        self.open.insert(Arc::clone(&name));
        for call in calls(&tree.root) {
            if self.open.contains(&call.name) {
                self.recursive = true;
            } else {
                self.visit(&call.name, depth + call.depth)?;
            }
        }
        self.open.remove(&name);
        Ok(())
    }
}
