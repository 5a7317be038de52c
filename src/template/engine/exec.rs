//! Executes a template's tree.
//!
//! Blocks and template calls are frames on an explicit stack, so that deep recursion in a template ends in an error and
//! not in a stack overflow. Only the arguments of functions nest on the thread's stack, and the parser bounds those. A
//! walk of the tree either prints its output, or records it for HTML escaping: see [`Event`] and [`super::html`].

use std::{collections::HashMap, sync::Arc};

use regex::Regex;

use super::{
    ast::{Branch, Node, Pipe, Tree},
    expression::At,
    format::print_value,
    limits,
    value::{IntType, Value},
};
use crate::{
    alert::Labels,
    base::{
        blocking,
        clock::{Clock, Time},
    },
    go::re2,
    template::{
        Rendered, TemplateError,
        data::Data,
        set::{Program, Set},
    },
};

/// Looks up a route label's rendered value by name, for the template function `routeLabels`.
pub trait RouteLabels {
    fn label(&self, name: &str) -> Result<String, String>;
}

/// Route labels that are already rendered, so that the template function `routeLabels` only has to look them up.
pub struct FinishedLabels<'a>(pub &'a Labels);

impl RouteLabels for FinishedLabels<'_> {
    fn label(&self, name: &str) -> Result<String, String> {
        Ok(self.0.get(name).unwrap_or("").to_owned())
    }
}

/// What template functions need during one rendering (the clock, route labels, compiled regexes), and the counts of
/// steps and bytes that limit the rendering.
pub struct Environment<'a> {
    clock: &'a Clock,
    route_labels: &'a dyn RouteLabels,
    regexes: HashMap<String, Regex>,
    steps: u64,
    bytes: u64,
    /// The number of printed bytes after which rendering stops. It is `usize::MAX` if the caller needs the whole text.
    pub wanted_bytes: usize,
    printed_bytes: usize,
    /// Whether rendering has stopped early, because the output has exceeded the number of bytes that the caller wants.
    pub is_cut: bool,
}

impl<'a> Environment<'a> {
    pub fn new(clock: &'a Clock, route_labels: &'a dyn RouteLabels, wanted_bytes: usize) -> Self {
        Environment {
            clock,
            route_labels,
            regexes: HashMap::new(),
            steps: 0,
            bytes: 0,
            wanted_bytes,
            printed_bytes: 0,
            is_cut: false,
        }
    }

    fn count_printed(&mut self, bytes: usize) {
        self.printed_bytes = self.printed_bytes.saturating_add(bytes);
        self.is_cut |= self.printed_bytes > self.wanted_bytes;
    }

    pub fn now(&self) -> Time {
        self.clock.now()
    }

    pub fn route_label(&self, name: &str) -> Result<String, String> {
        self.route_labels.label(name)
    }

    /// Compiles the regular expression `pattern`, or returns it from a cache, because a loop over alerts uses the same
    /// few patterns repeatedly.
    pub fn regex(&mut self, pattern: &str) -> Result<Regex, String> {
        const KEPT: usize = 64;

        if let Some(regex) = self.regexes.get(pattern) {
            return Ok(regex.clone());
        }

        let regex = re2::compile(pattern).map_err(|error| error.to_string())?;
        if self.regexes.len() < KEPT {
            self.regexes.insert(pattern.to_owned(), regex.clone());
        }
        Ok(regex)
    }

    /// Counts `steps` of work and `bytes` of produced text towards the limits of this rendering. Fails if either total
    /// exceeds its limit.
    pub fn spend(&mut self, steps: usize, bytes: usize) -> Result<(), String> {
        self.steps = self.steps.saturating_add(steps as u64);
        self.bytes = self.bytes.saturating_add(bytes as u64);

        if self.steps > limits::STEPS_MAX {
            return Err(format!("the template takes more than {} steps", limits::STEPS_MAX));
        }
        if self.bytes > limits::BYTES_MAX {
            return Err(format!("the template makes more than {} bytes of text", limits::BYTES_MAX));
        }
        Ok(())
    }
}

/// A branch decision, loop count or printed value that is recorded while an HTML template executes. The crate `gotmpl`
/// then replays these events to write the escaped output.
#[derive(Clone, Debug)]
pub enum Event {
    /// Whether the condition of an `if` or `with` was true.
    Truth(bool),
    /// The number of iterations of a `range`.
    Times(i64),
    /// The value that an action printed.
    Print(Value),
}

/// Collects the output of a template's execution: plain text, or for HTML the events from which the escaped text is
/// written later.
pub enum Sink {
    Text(String),
    Record(Vec<Event>),
}

/// Renders the parsed template `program` as plain text. Stops once the output exceeds `wanted_bytes`.
pub fn render_text(
    set: &Set,
    program: &Program,
    data: &Data,
    clock: &Clock,
    labels: &dyn RouteLabels,
    wanted_bytes: usize,
) -> Result<Rendered, TemplateError> {
    let environment = Environment::new(clock, labels, wanted_bytes);
    let (sink, is_whole) = walk(set, program, data, environment, Sink::Text(String::new()), limits::DEPTH_MAX)?;
    Ok(Rendered { text: if let Sink::Text(text) = sink { text } else { String::new() }, is_whole })
}

/// Executes the HTML template `program`, and returns its branch decisions, loop counts and printed values, to be
/// escaped later. The flag is `false` if it stopped early because the output exceeded `wanted_bytes`.
pub fn record(
    set: &Set,
    program: &Program,
    data: &Data,
    clock: &Clock,
    wanted_bytes: usize,
) -> Result<(Vec<Event>, bool), TemplateError> {
    let labels = FinishedLabels(&data.route_labels);
    let environment = Environment::new(clock, &labels, wanted_bytes);
    let (sink, is_whole) = walk(set, program, data, environment, Sink::Record(Vec::new()), limits::HTML_DEPTH_MAX)?;
    Ok((if let Sink::Record(events) = sink { events } else { Vec::new() }, is_whole))
}

fn walk(
    set: &Set,
    program: &Program,
    data: &Data,
    environment: Environment<'_>,
    sink: Sink,
    depth_max: usize,
) -> Result<(Sink, bool), TemplateError> {
    let data = Value::Data(Arc::new(data.clone()));
    let tree = program.main();
    let mut walker = Walker {
        set,
        program,
        environment,
        frames: Vec::new(),
        variables: vec![(Arc::from("$"), data.clone())],
        base: 0,
        tree,
        at: At::Start,
        sink,
        depth_max,
    };

    walker.enter(&tree.root, data, 1, Kind::Block)?;
    if !walker.run(limits::QUICK_STEPS)? {
        blocking::run(|| walker.run(u64::MAX))?;
    }
    Ok((walker.sink, !walker.environment.is_cut))
}

pub struct Walker<'t> {
    set: &'t Set,
    program: &'t Program,
    pub environment: Environment<'t>,
    frames: Vec<Frame<'t>>,
    /// The template variables with their values, the innermost last. Those of calling templates are kept too, before
    /// the index in the field `base`.
    pub variables: Vec<(Arc<str>, Value)>,
    pub base: usize,
    tree: &'t Tree,
    /// The expression being evaluated, for error messages.
    pub at: At<'t>,
    sink: Sink,
    depth_max: usize,
}

/// An entry of the execution stack: the body of a block or template that is being executed, and the position in it.
struct Frame<'t> {
    nodes: &'t [Node],
    next: usize,
    dot: Value,
    /// The number of template variables that existed before this block. Later ones are dropped when the block ends.
    mark: usize,
    kind: Kind<'t>,
}

enum Kind<'t> {
    Block,
    Range(Loop<'t>),
    /// The body of a called template. The fields are the caller's variable scope and tree, restored on return.
    Call {
        base: usize,
        tree: &'t Tree,
    },
}

struct Loop<'t> {
    pipe: &'t Pipe,
    items: Items,
    next: usize,
    /// The number of template variables at the start of each iteration. Any that the loop's body adds are dropped
    /// before the next iteration.
    mark: usize,
    /// The index of this loop's [`Event::Times`] among the events recorded for HTML escaping. `None` for plain text.
    event: Option<usize>,
}

/// The items of a `range`.
enum Items {
    List(Arc<super::value::List>),
    Pairs(Vec<(Value, Value)>),
    Count(i64, IntType),
}

impl Items {
    /// Returns the index or key, and the element, of iteration `at`. `None` after the last item.
    fn get(&self, at: usize) -> Option<(Value, Value)> {
        match self {
            Items::List(list) => list.items.get(at).map(|item| (Value::int(at), item.clone())),
            Items::Pairs(pairs) => pairs.get(at).cloned(),
            Items::Count(count, kind) => {
                let at = i64::try_from(at).ok().filter(|at| at < count)?;
                Some((Value::Nil, Value::Int(at, *kind)))
            }
        }
    }
}

pub type Walked<T> = Result<T, TemplateError>;

impl<'t> Walker<'t> {
    /// Returns an error with `message`, located at the expression being evaluated.
    pub fn error<T>(&self, message: impl AsRef<str>) -> Walked<T> {
        Err(TemplateError::new(format!(
            "template: {}: executing {} at <{}>: {}",
            self.tree.location(self.at.pos()),
            super::ast::quoted(&self.tree.name),
            self.at,
            message.as_ref()
        )))
    }

    pub fn spend(&mut self, steps: usize, bytes: usize) -> Walked<()> {
        match self.environment.spend(steps, bytes) {
            Ok(()) => Ok(()),
            Err(problem) => self.error(problem),
        }
    }

    /// Whether the template is rendered as HTML, so that its values are recorded and escaped later. An `html` or
    /// `urlquery` at the end of an action is then left to that later escaping.
    pub fn records(&self) -> bool {
        matches!(self.sink, Sink::Record(_))
    }

    fn record(&mut self, event: Event) -> Option<usize> {
        match &mut self.sink {
            Sink::Record(events) => {
                events.push(event);
                Some(events.len() - 1)
            }
            Sink::Text(_) => None,
        }
    }

    fn enter(&mut self, nodes: &'t [Node], dot: Value, mark: usize, kind: Kind<'t>) -> Walked<()> {
        if self.frames.len() >= self.depth_max {
            return self.error(format!("exceeded maximum template depth ({})", self.depth_max));
        }

        self.frames.push(Frame { nodes, next: 0, dot, mark, kind });
        Ok(())
    }

    /// Executes the template until it ends, or pauses once the rendering has taken more than `steps` steps in all.
    /// Returns `false` if it has paused.
    fn run(&mut self, steps: u64) -> Walked<bool> {
        while !self.environment.is_cut
            && let Some(frame) = self.frames.last_mut()
        {
            if self.environment.steps > steps {
                return Ok(false);
            }

            let Some(node) = frame.nodes.get(frame.next) else {
                self.frame_end()?;
                continue;
            };

            frame.next += 1;
            let dot = frame.dot.clone();
            self.spend(1, 0)?;
            self.node(node, dot)?;
        }
        Ok(true)
    }

    fn frame_end(&mut self) -> Walked<()> {
        let is_range = matches!(self.frames.last(), Some(Frame { kind: Kind::Range(_), .. }));
        if is_range && self.next_round()? {
            return Ok(());
        }

        self.leave();
        Ok(())
    }

    /// Leaves the innermost block or template call, and drops the variables that it declared.
    fn leave(&mut self) {
        let Some(frame) = self.frames.pop() else {
            return;
        };

        self.variables.truncate(frame.mark);
        if let Kind::Call { base, tree } = frame.kind {
            self.base = base;
            self.tree = tree;
        }
    }

    fn node(&mut self, node: &'t Node, dot: Value) -> Walked<()> {
        match node {
            Node::Text { text } => self.print_text(text),
            Node::Action(pipe) => {
                let printed = pipe.declared.is_empty();
                let value = self.pipeline(&dot, pipe, printed)?;
                if printed { self.print(pipe, value) } else { Ok(()) }
            }
            Node::If(branch) => self.branch(branch, dot, false),
            Node::With(branch) => self.branch(branch, dot, true),
            Node::Range(branch) => self.range(branch, dot),
            Node::Template { name, pipe, .. } => self.call(node, name, pipe.as_ref(), &dot),
            Node::Break(_) => {
                self.break_range();
                Ok(())
            }
            Node::Continue(_) => {
                self.continue_range();
                Ok(())
            }
        }
    }

    /// Leaves the innermost range, and the blocks inside it.
    fn break_range(&mut self) {
        while let Some(frame) = self.frames.last() {
            let is_loop = matches!(frame.kind, Kind::Range(_));
            self.leave();
            if is_loop {
                break;
            }
        }
    }

    /// Leaves the blocks inside the innermost range, and skips the rest of its iteration.
    fn continue_range(&mut self) {
        while let Some(frame) = self.frames.last_mut() {
            if matches!(frame.kind, Kind::Range(_)) {
                frame.next = frame.nodes.len();
                break;
            }
            self.leave();
        }
    }

    fn print_text(&mut self, text: &str) -> Walked<()> {
        self.spend(0, text.len())?;
        self.environment.count_printed(text.len());

        let Sink::Text(out) = &mut self.sink else { return Ok(()) };
        if out.len() + text.len() > limits::TEXT_BYTES_MAX {
            return self.error(format!("output longer than {} bytes", limits::TEXT_BYTES_MAX));
        }
        out.push_str(text);
        Ok(())
    }

    fn print(&mut self, pipe: &'t Pipe, value: Value) -> Walked<()> {
        self.at = At::Pipe(pipe);
        if self.records() {
            let bytes = value.as_text().map_or(0, |text| text.len());
            self.spend(1, bytes)?;
            self.environment.count_printed(bytes);
            self.record(Event::Print(value));
            return Ok(());
        }

        if let Value::Text(text) = &value {
            return self.print_text(text);
        }
        match print_value(&value, limits::TEXT_BYTES_MAX) {
            Ok(text) => self.print_text(&text),
            Err(problem) => self.error(problem),
        }
    }

    fn branch(&mut self, branch: &'t Branch, dot: Value, with: bool) -> Walked<()> {
        let mark = self.variables.len();
        let value = self.pipeline(&dot, &branch.pipe, false)?;
        let truth = value.truth();
        self.record(Event::Truth(truth));

        if truth {
            return self.enter(&branch.body, if with { value } else { dot }, mark, Kind::Block);
        }
        self.otherwise(branch, dot, mark)
    }

    /// Enters the `else` part of an `if`, `with` or `range`. If `branch` has none, drops the block's variables, which
    /// start at the index `mark`.
    fn otherwise(&mut self, branch: &'t Branch, dot: Value, mark: usize) -> Walked<()> {
        match &branch.otherwise {
            Some(nodes) => self.enter(nodes, dot, mark, Kind::Block),
            None => {
                self.variables.truncate(mark);
                Ok(())
            }
        }
    }

    fn range(&mut self, branch: &'t Branch, dot: Value) -> Walked<()> {
        let mark = self.variables.len();
        let value = self.pipeline(&dot, &branch.pipe, false)?;
        let items = match value {
            Value::List(list) => Items::List(list),
            Value::Map(map) => {
                self.spend(map.entries.len(), 0)?;
                let pairs = map.entries.iter().map(|(key, value)| (Value::Text(Arc::clone(key)), value.clone()));
                Items::Pairs(pairs.collect())
            }
            Value::Kv(labels) => {
                Items::Pairs(labels.iter().map(|(name, value)| (Value::text(name), Value::text(value))).collect())
            }
            Value::Int(count, kind) => {
                if branch.pipe.declared.len() > 1 {
                    return self.error(format!("can't use {count} to iterate over more than one variable"));
                }
                Items::Count(count, kind)
            }
            Value::Nil | Value::NilAny => Items::Pairs(Vec::new()),
            other => {
                let shown = print_value(&other, limits::TEXT_BYTES_MAX).unwrap_or_default();
                return self.error(format!("range can't iterate over {shown}"));
            }
        };

        let event = self.record(Event::Times(0));
        if items.get(0).is_none() {
            return self.otherwise(branch, dot, mark);
        }

        let inner = self.variables.len();
        let rounds = Loop { pipe: &branch.pipe, items, next: 0, mark: inner, event };
        self.enter(&branch.body, Value::Nil, mark, Kind::Range(rounds))?;
        self.next_round().map(drop)
    }

    /// Starts the next iteration of the `range` on top of the execution stack. Returns `false` if no element is left.
    fn next_round(&mut self) -> Walked<bool> {
        let Some(Frame { kind: Kind::Range(rounds), next, dot, .. }) = self.frames.last_mut() else {
            return Ok(false);
        };
        let Some((key, element)) = rounds.items.get(rounds.next) else {
            return Ok(false);
        };

        rounds.next += 1;
        *next = 0;
        *dot = element.clone();

        let Loop { pipe, mark, event, .. } = *rounds;
        self.variables.truncate(mark);
        self.spend(1, 0)?;
        self.set_loop_variables(pipe, key, element)?;

        if let (Sink::Record(events), Some(at)) = (&mut self.sink, event)
            && let Some(Event::Times(times)) = events.get_mut(at)
        {
            *times += 1;
        }
        Ok(true)
    }

    fn set_loop_variables(&mut self, pipe: &'t Pipe, key: Value, element: Value) -> Walked<()> {
        let values = match pipe.declared.len() {
            0 => return Ok(()),
            1 => vec![element],
            _ => vec![key, element],
        };

        if pipe.assign {
            for (name, value) in pipe.declared.iter().zip(values) {
                self.set_variable(name, value)?;
            }
            return Ok(());
        }

        // The pipeline has just declared them, so they are on top of the stack.
        let top = self.variables.len() - values.len().min(self.variables.len());
        for ((_, slot), value) in self.variables.iter_mut().skip(top).zip(values) {
            *slot = value;
        }
        Ok(())
    }

    fn call(&mut self, node: &'t Node, name: &str, pipe: Option<&'t Pipe>, dot: &Value) -> Walked<()> {
        self.at = At::Template(node);
        let Some(tree) = self.program.find(self.set, name) else {
            return self.error(format!("template {} not defined", super::ast::quoted(name)));
        };

        // Checked before the argument is evaluated, so that the error names the call.
        if self.frames.len() >= self.depth_max {
            return self.error(format!("exceeded maximum template depth ({})", self.depth_max));
        }
        let argument = match pipe {
            Some(pipe) => self.pipeline(dot, pipe, false)?,
            None => Value::Nil,
        };

        // Variables declared in the argument's pipeline belong to the caller.
        let mark = self.variables.len();
        self.variables.push((Arc::from("$"), argument.clone()));
        let back = Kind::Call { base: self.base, tree: self.tree };
        self.base = mark;
        self.tree = tree;
        self.enter(&tree.root, argument, mark, back)
    }
}
