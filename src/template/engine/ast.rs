//! The syntax tree of a template. Its `Display` output matches Go's, because error messages quote it.

use std::{fmt, sync::Arc};

/// Byte offset in the template's source.
pub type Pos = usize;

/// The syntax tree of one template: a file's body, a `define` block, or a template string from the configuration.
#[derive(Debug)]
pub struct Tree {
    pub name: Arc<str>,
    /// The name of the file that the template was parsed from, which may be empty. Error messages cite it.
    pub parse_name: Arc<str>,
    pub source: Arc<str>,
    /// The line of the `define` or `block`. `None` for the body of a file or a string.
    pub line: Option<usize>,
    pub root: Vec<Node>,
}

impl Tree {
    /// Returns `file:line:column` for the offset `pos`. The column counts bytes from 0, as in Go.
    pub fn location(&self, pos: Pos) -> String {
        let before = self.source.get(..pos).unwrap_or(&self.source);
        let line = 1 + before.matches('\n').count();
        let column = before.rfind('\n').map_or(before.len(), |newline| before.len() - newline - 1);
        format!("{}:{line}:{column}", self.parse_name)
    }

    /// Whether the template's body has only white space, comments and `define` blocks. As in Go, such a template never
    /// replaces an earlier one of the same name.
    pub fn is_empty(&self) -> bool {
        self.root.iter().all(|node| matches!(node, Node::Text { text, .. } if text.trim().is_empty()))
    }
}

#[derive(Debug)]
pub enum Node {
    Text { text: Arc<str> },
    Action(Pipe),
    If(Branch),
    With(Branch),
    Range(Branch),
    Template { pos: Pos, name: Arc<str>, pipe: Option<Pipe> },
    Break(Pos),
    Continue(Pos),
}

#[derive(Debug)]
pub struct Branch {
    pub pipe: Pipe,
    pub body: Vec<Node>,
    pub otherwise: Option<Vec<Node>>,
}

/// A pipeline, such as `$x := a | b`. The result of each command is the last argument of the next.
#[derive(Debug)]
pub struct Pipe {
    pub pos: Pos,
    /// Whether the variables are assigned with `=` rather than declared with `:=`.
    pub assign: bool,
    pub declared: Vec<Arc<str>>,
    pub commands: Vec<Command>,
}

#[derive(Debug)]
pub struct Command {
    pub pos: Pos,
    /// The command's operands, of which there is at least one.
    pub args: Vec<Operand>,
}

#[derive(Debug)]
pub struct Operand {
    pub pos: Pos,
    pub kind: OperandKind,
}

#[derive(Debug)]
pub enum OperandKind {
    Dot,
    Nil,
    Bool(bool),
    Number(Number),
    Text {
        quoted: Arc<str>,
        text: Arc<str>,
    },
    /// A field path, such as `.A.B`.
    Field(Vec<Arc<str>>),
    /// A variable with a field path, such as `$x.A.B`. The first name includes the `$`.
    Variable(Vec<Arc<str>>),
    Function(Arc<str>),
    Pipe(Box<Pipe>),
    /// A field path on another operand, such as `(…).A.B`.
    Chain(Box<Operand>, Vec<Arc<str>>),
}

/// A numeric constant. Its type depends on where it is used: `1e3` may be an integer.
#[derive(Debug)]
pub struct Number {
    pub text: Arc<str>,
    pub int: Option<i64>,
    /// Whether the number is too large for an `int`, but fits a `uint64`.
    pub unsigned_only: bool,
    pub float: Option<f64>,
    pub complex: Option<(f64, f64)>,
}

/// Quotes `text` as a Go string literal, for error messages.
pub fn quoted(text: &str) -> String {
    crate::go::text::quote(text)
}

impl fmt::Display for Pipe {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.declared.is_empty() {
            write!(f, "{} {} ", self.declared.join(", "), if self.assign { "=" } else { ":=" })?;
        }

        for (i, command) in self.commands.iter().enumerate() {
            write!(f, "{}{command}", if i > 0 { " | " } else { "" })?;
        }
        Ok(())
    }
}

impl fmt::Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (i, operand) in self.args.iter().enumerate() {
            write!(f, "{}{operand}", if i > 0 { " " } else { "" })?;
        }
        Ok(())
    }
}

impl fmt::Display for Operand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.kind {
            OperandKind::Dot => f.write_str("."),
            OperandKind::Nil => f.write_str("nil"),
            OperandKind::Bool(value) => write!(f, "{value}"),
            OperandKind::Number(number) => f.write_str(&number.text),
            OperandKind::Text { quoted, .. } => f.write_str(quoted),
            OperandKind::Field(names) => names.iter().try_for_each(|name| write!(f, ".{name}")),
            OperandKind::Variable(names) => f.write_str(&names.join(".")),
            OperandKind::Function(name) => f.write_str(name),
            OperandKind::Pipe(pipe) => write!(f, "({pipe})"),
            OperandKind::Chain(inner, names) => {
                write!(f, "{inner}")?;
                names.iter().try_for_each(|name| write!(f, ".{name}"))
            }
        }
    }
}
