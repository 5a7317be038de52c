//! Detects where a template uses features that Carillon has and Alertmanager lacks.

use std::{cell::RefCell, collections::BTreeSet, sync::Arc};

use super::{
    engine::{
        ast::{Node, Operand, OperandKind, Pipe},
        parse,
    },
    functions,
};

/// Returns the sorted names of the functions that `source` calls and Alertmanager lacks.
#[must_use]
pub fn own_functions(source: &str) -> Vec<String> {
    let called = RefCell::new(BTreeSet::new());
    let record = |name: &str| {
        called.borrow_mut().insert(name.to_owned());
        true
    };
    // A syntax error is reported where the template is loaded or rendered.
    let _ = parse::parse("", source, &record);

    called.into_inner().into_iter().filter(|name| functions::is_own(name)).collect()
}

/// Whether `source` reads `.Alerts.New`, also through a variable or `with`.
#[must_use]
pub fn uses_new_alerts(source: &str) -> bool {
    parse::parse("", source, &|_| true).is_ok_and(|trees| trees.values().any(|tree| tree.root.iter().any(in_node)))
}

/// Whether the template syntax `node` reads `.Alerts.New` anywhere. The recursion is bounded by the parser's nesting
/// limit.
fn in_node(node: &Node) -> bool {
    match node {
        Node::Action(pipe) => in_pipe(pipe),
        Node::Template { pipe, .. } => pipe.as_ref().is_some_and(in_pipe),
        Node::If(branch) | Node::With(branch) | Node::Range(branch) => {
            in_pipe(&branch.pipe) || branch.body.iter().chain(branch.otherwise.iter().flatten()).any(in_node)
        }
        Node::Text { .. } | Node::Break(_) | Node::Continue(_) => false,
    }
}

fn in_pipe(pipe: &Pipe) -> bool {
    pipe.commands.iter().flat_map(|command| &command.args).any(in_operand)
}

fn in_operand(operand: &Operand) -> bool {
    match &operand.kind {
        OperandKind::Field(names) | OperandKind::Variable(names) => in_path(names),
        OperandKind::Chain(inner, names) => in_operand(inner) || in_path(names),
        OperandKind::Pipe(pipe) => in_pipe(pipe),
        _ => false,
    }
}

/// Whether the field path `names` may end in `.Alerts.New`. A path such as `.Labels.New` reads a label instead.
fn in_path(names: &[Arc<str>]) -> bool {
    let Some((last, before)) = names.split_last() else { return false };
    &**last == "New" && before.last().is_none_or(|owner| &**owner == "Alerts" || owner.starts_with('$'))
}
