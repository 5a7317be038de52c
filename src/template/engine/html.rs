//! HTML templates. This engine executes them, and the crate `gotmpl` escapes each value according to its context.
//!
//! Each template gets a *mirror*: a `gotmpl` tree with the same texts and the same shape, in which every pipeline is a
//! call that returns the next recorded event. `gotmpl` analyses the mirror as HTML and adds escapers to each printing
//! action. To render, the real template is executed and recorded ([`super::exec::Event`]). Then the mirror is executed,
//! and replays the recorded branches, iterations and printed values. So `gotmpl` only escapes, and all values and
//! errors come from this engine.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    sync::Arc,
    thread,
};

use gotmpl::{
    SafeKind, TemplateError as EngineError, Value as EngineValue,
    parse::{self as mirror, SmolStr},
};
use parking_lot::Mutex;

use super::{
    ast::{Branch, Node, OperandKind, Pipe, Tree},
    exec::{self, Event},
    format::print_value,
    limits, reach,
    value::{IntType, Mark, Value, stringer_text},
};
use crate::{
    base::{blocking, clock::Clock},
    template::{
        Rendered, TemplateError,
        data::Data,
        json,
        set::{Program, Set},
    },
};

/// The `gotmpl` mirror of a configured string and of the templates that it calls, with escapers added.
pub struct Plan {
    template: gotmpl::html::Template,
}

/// Renders a program as HTML.
pub fn render(
    set: &Set,
    program: &Program,
    data: &Data,
    clock: &Clock,
    wanted_bytes: usize,
) -> Result<Rendered, TemplateError> {
    let plan = Plan::of(set, program, limits::HTML_ANALYSIS_STACK_BYTES)?;
    let (events, is_whole) = exec::record(set, program, data, clock, wanted_bytes)?;
    let events = Arc::new(events);

    let escape = || {
        let in_script = if events.iter().any(is_composite) { plan.probe(&events)? } else { BTreeSet::new() };
        Ok(Rendered { text: plan.replay(&events, &in_script)?, is_whole })
    };
    if events.len() as u64 > limits::QUICK_STEPS { blocking::run(escape) } else { escape() }
}

impl Plan {
    /// Returns the plan for `program`, which is built at the first call and cached. An error in the template is cached
    /// too, but a failure to spawn the analysis thread is not.
    pub fn of(set: &Set, program: &Program, stack_bytes: usize) -> Result<Arc<Self>, TemplateError> {
        let mut known = program.plan.lock();
        if let Some(plan) = &*known {
            return plan.clone();
        }

        let mut builder = Builder { set, program, trees: BTreeMap::new(), positions: Vec::new() };
        if let Err(error) = builder.add(program.main()).and_then(|_| reach::check(set, program)) {
            return known.insert(Err(error)).clone();
        }
        let Builder { trees, positions, .. } = builder;

        // The analysis recurses along template calls. `reach::check` bounds the depth, but a worker's stack is too
        // small.
        let analysis = thread::Builder::new().stack_size(stack_bytes);
        thread::scope(|scope| {
            let handle = analysis
                .spawn_scoped(scope, || Self::analyse(trees, &positions))
                .map_err(|error| TemplateError::new(format!("html/template: cannot start the analysis: {error}")))?;
            let plan = handle.join().unwrap_or_else(|_| Err(TemplateError::new("html/template: the analysis failed")));
            known.insert(plan.map(Arc::new)).clone()
        })
    }

    /// Runs `gotmpl`'s escaping analysis on the mirrored `trees`.
    ///
    /// `gotmpl` rewrites the body of a range, and then analyses the rewritten body again for the second iteration. By
    /// then a call of "ink" has become a call of "ink$htmltemplate_stateCSS", which it cannot find. So each such name
    /// gets a copy of the template, and the analysis is repeated.
    fn analyse(
        mut trees: BTreeMap<String, mirror::ListNode>,
        positions: &[SourcePosition],
    ) -> Result<Self, TemplateError> {
        let failed = |error: EngineError| TemplateError::new(error.to_string());
        let trees_max = trees.len() + limits::HTML_COPIES_MAX;

        loop {
            let mut template =
                gotmpl::html::Template::new("").max_range_iters(limits::STEPS_MAX).parse("").map_err(failed)?;
            for (name, tree) in &trees {
                template = template.add_parse_tree(name, tree.clone()).map_err(failed)?;
            }

            // Asking for a template that cannot exist runs the analysis and nothing else.
            let analysed = template.execute_template_fmt(&mut String::new(), "\u{0}", &EngineValue::Nil);
            let Err(EngineError::Escape { name, line, description, .. }) = analysed else {
                return Ok(Plan { template });
            };

            match missing_copy(&trees, &description) {
                Some((name, tree)) if trees.len() < trees_max => trees.insert(name, tree),
                _ => return Err(escape_error(name.as_deref().unwrap_or(""), line, &description, positions)),
            };
        }
    }

    /// Returns the indices of the `events` whose values are printed as JavaScript expressions, where lists and structs
    /// become JSON. It replays with a number in place of each such value, because only in that context is a number
    /// padded with spaces.
    fn probe(&self, events: &Arc<Vec<Event>>) -> Result<BTreeSet<usize>, TemplateError> {
        let replay = Arc::new(Mutex::new(Replay { probing: true, ..Replay::new(events, &BTreeSet::new()) }));
        self.execute(&replay)?;
        let replay = replay.lock();
        Ok(replay.in_script.clone())
    }

    fn replay(&self, events: &Arc<Vec<Event>>, in_script: &BTreeSet<usize>) -> Result<String, TemplateError> {
        self.execute(&Arc::new(Mutex::new(Replay::new(events, in_script))))
    }

    fn execute(&self, replay: &Arc<Mutex<Replay>>) -> Result<String, TemplateError> {
        let answers = Arc::clone(replay);
        let next = EngineValue::Function(Arc::new(move |_| Ok(answers.lock().next_event())));
        let probing = replay.lock().probing;
        let mut output = Output { text: String::new(), full: false, replay: probing.then(|| Arc::clone(replay)) };

        let result = self.template.execute_fmt(&mut output, &next);
        if output.full {
            return Err(TemplateError::new(format!("template: output longer than {} bytes", limits::TEXT_BYTES_MAX)));
        }
        result.map_err(|error| TemplateError::new(format!("template: {error}")))?;
        Ok(output.text)
    }
}

/// Returns the name and the tree of the template copy that `gotmpl` reports as missing, or `None` for any other error.
/// The name has to be parsed from the error's `description`.
fn missing_copy(trees: &BTreeMap<String, mirror::ListNode>, description: &str) -> Option<(String, mirror::ListNode)> {
    let at = description.rfind("$htmltemplate_")?;
    let context = description.get(at..)?.strip_suffix('"')?;

    let mut copies = trees.iter().map(|(name, tree)| (format!("{name}{context}"), tree));
    let (name, tree) = copies.find(|(name, _)| description.ends_with(&format!("no such template {name:?}")))?;
    if trees.contains_key(&name) { None } else { Some((name, tree.clone())) }
}

fn escape_error(name: &str, line: usize, description: &str, positions: &[SourcePosition]) -> TemplateError {
    let position = line.checked_sub(1).and_then(|index| positions.get(index));
    let location = position.map_or(name, |position| &position.location);
    let action = position.map_or("...", |position| &position.action);
    let description = description.replace("{{...}}", &format!("{{{{{action}}}}}"));

    TemplateError::new(if location.is_empty() {
        format!("html/template: {description}")
    } else {
        format!("html/template:{location}: {description}")
    })
}

/// Builds the `gotmpl` mirror of a program and of every template that it can call.
struct Builder<'a> {
    set: &'a Set,
    program: &'a Program,
    trees: BTreeMap<String, mirror::ListNode>,
    /// The source position of each mirrored node. A node's "line" is its index here, from 1.
    positions: Vec<SourcePosition>,
}

struct SourcePosition {
    location: String,
    /// The pipeline, for error messages.
    action: String,
}

impl Builder<'_> {
    fn add(&mut self, main: &Tree) -> Result<(), TemplateError> {
        let root = self.list(main, &main.root, 0)?;
        let mut open = reach::called(&main.root);
        self.trees.insert(String::new(), root);

        while let Some(name) = open.pop() {
            if self.trees.contains_key(&*name) {
                continue;
            }

            // The analysis reports missing templates.
            let Some(tree) = self.program.find(self.set, &name) else {
                continue;
            };
            let list = self.list(tree, &tree.root, 0)?;
            self.trees.insert(name.to_string(), list);
            open.extend(reach::called(&tree.root));
        }
        Ok(())
    }

    fn position(&mut self, tree: &Tree, pos: usize, action: String) -> mirror::Pos {
        self.positions.push(SourcePosition { location: tree.location(pos), action });
        mirror::Pos::new(pos, self.positions.len())
    }

    fn list(&mut self, tree: &Tree, nodes: &[Node], ranges: usize) -> Result<mirror::ListNode, TemplateError> {
        let mut mirrored = Vec::with_capacity(nodes.len());
        for node in nodes {
            if let Some(node) = self.node(tree, node, ranges)? {
                mirrored.push(node);
            }
        }

        let opens_comment =
            |node: &mirror::Node| matches!(node, mirror::Node::Text(node) if node.text.contains("<!--"));
        let mut nodes = Vec::new();
        // `gotmpl`'s second pass over a range would see the calls inside an HTML comment, but no longer the comment
        // around them. So the comment moves into a template of its own.
        for run in mirrored.chunk_by(|a, b| !leaves_range(a) && !leaves_range(b)) {
            if ranges > 0 && run.iter().any(opens_comment) {
                let position = self.position(tree, 0, String::new());
                nodes.push(self.called(position, run.to_vec()));
            } else {
                nodes.extend_from_slice(run);
            }
        }
        Ok(mirror::ListNode { pos: mirror::Pos::new(0, 0), nodes })
    }

    /// Moves `nodes` into a new template, and returns a call of it. `gotmpl` always analyses a called template as it
    /// was written, and not in rewritten form.
    fn called(&mut self, pos: mirror::Pos, nodes: Vec<mirror::Node>) -> mirror::Node {
        let name = format!("\u{0}{}", self.positions.len());
        self.trees.insert(name.clone(), mirror::ListNode { pos, nodes });
        call(pos, &name)
    }

    fn node(&mut self, tree: &Tree, node: &Node, ranges: usize) -> Result<Option<mirror::Node>, TemplateError> {
        Ok(Some(match node {
            Node::Text { text } => {
                mirror::Node::Text(mirror::TextNode { pos: mirror::Pos::new(0, 0), text: Arc::clone(text) })
            }
            Node::Action(pipe) if !pipe.declared.is_empty() => return Ok(None),
            Node::Action(pipe) => {
                let pos = self.position(tree, pipe.pos, pipe.to_string());
                let pipe = action_pipe(pos, pipe);
                let has_escaper = pipe.commands.len() > 1;
                let action = mirror::Node::Action(mirror::ActionNode { pos, pipe });
                if !has_escaper || ranges == 0 {
                    return Ok(Some(action));
                }

                // After the rewrite, `urlquery` is no longer last in the pipeline, which the second pass over a range
                // refuses.
                self.called(pos, vec![action])
            }
            Node::If(branch) => mirror::Node::If(self.branch(tree, branch, ranges)?),
            Node::With(branch) => mirror::Node::With(self.branch(tree, branch, ranges)?),
            Node::Range(branch) => {
                if ranges >= limits::HTML_RANGE_NESTING_MAX {
                    return Err(TemplateError::new(format!(
                        "html/template:{}: more than {} ranges inside each other",
                        tree.location(branch.pipe.pos),
                        limits::HTML_RANGE_NESTING_MAX
                    )));
                }
                mirror::Node::Range(self.branch(tree, branch, ranges + 1)?)
            }
            Node::Template { pos, name, .. } => call(self.position(tree, *pos, String::new()), name),
            Node::Break(pos) => mirror::Node::Break(self.position(tree, *pos, String::new())),
            Node::Continue(pos) => mirror::Node::Continue(self.position(tree, *pos, String::new())),
        }))
    }

    fn branch(&mut self, tree: &Tree, branch: &Branch, ranges: usize) -> Result<mirror::BranchNode, TemplateError> {
        let pos = self.position(tree, branch.pipe.pos, branch.pipe.to_string());
        let otherwise = match &branch.otherwise {
            Some(nodes) => Some(self.list(tree, nodes, ranges)?),
            None => None,
        };

        Ok(mirror::BranchNode {
            pos,
            pipe: pipe_of(pos, vec![next_event_call(pos)]),
            body: self.list(tree, &branch.body, ranges)?,
            else_body: otherwise,
        })
    }
}

fn leaves_range(node: &mirror::Node) -> bool {
    let within = |list: &mirror::ListNode| list.nodes.iter().any(leaves_range);
    match node {
        mirror::Node::Break(_) | mirror::Node::Continue(_) => true,
        mirror::Node::If(branch) | mirror::Node::With(branch) => {
            within(&branch.body) || branch.else_body.iter().any(within)
        }
        mirror::Node::Range(branch) => branch.else_body.iter().any(within),
        _ => false,
    }
}

fn call(pos: mirror::Pos, name: &str) -> mirror::Node {
    let pipe = Some(pipe_of(pos, vec![mirror::CommandNode { pos, args: vec![top(pos)] }]));
    mirror::Node::Template(mirror::TemplateNode { pos, name: SmolStr::from(name), pipe })
}

/// Returns the expression `$`. Everywhere in the mirror, `$` is the function that returns the next recorded event.
fn top(pos: mirror::Pos) -> mirror::Expr {
    mirror::Expr::Variable(pos, SmolStr::from("$"), Vec::new())
}

/// Returns the command `call $`, which yields the next recorded event.
fn next_event_call(pos: mirror::Pos) -> mirror::CommandNode {
    mirror::CommandNode { pos, args: vec![mirror::Expr::Identifier(pos, SmolStr::from("call")), top(pos)] }
}

fn named(pos: mirror::Pos, name: &str) -> mirror::CommandNode {
    mirror::CommandNode { pos, args: vec![mirror::Expr::Identifier(pos, SmolStr::from(name))] }
}

fn pipe_of(pos: mirror::Pos, commands: Vec<mirror::CommandNode>) -> mirror::PipeNode {
    mirror::PipeNode { pos, decl: Vec::new(), commands, is_assign: false }
}

/// Returns the mirror of an action's `pipe`, including the escapers `html` and `urlquery` that the template applies
/// itself. The analysis merges a final escaper with its own, and rejects any other.
fn action_pipe(pos: mirror::Pos, pipe: &Pipe) -> mirror::PipeNode {
    let mut commands = vec![next_event_call(pos)];
    for (i, command) in pipe.commands.iter().enumerate() {
        if let Some(OperandKind::Function(name)) = command.args.first().map(|first| &first.kind)
            && matches!(&**name, "html" | "urlquery")
        {
            commands.push(named(pos, name));
            if i + 1 < pipe.commands.len() {
                commands.push(named(pos, "print"));
            }
        }
    }
    pipe_of(pos, commands)
}

/// The state of a replay.
struct Replay {
    events: Arc<Vec<Event>>,
    next: usize,
    /// The indices of the events whose values are printed inside a script.
    in_script: BTreeSet<usize>,
    probing: bool,
    /// While probing, the index of the event whose composite value is written next.
    awaited: Option<usize>,
}

/// The placeholder for a composite value while probing.
const PROBE: i64 = 7;

impl Replay {
    fn new(events: &Arc<Vec<Event>>, in_script: &BTreeSet<usize>) -> Self {
        Replay { events: Arc::clone(events), next: 0, in_script: in_script.clone(), probing: false, awaited: None }
    }

    fn next_event(&mut self) -> EngineValue {
        let at = self.next;
        self.next += 1;
        let Some(event) = self.events.get(at) else {
            return EngineValue::Nil;
        };

        match event {
            Event::Truth(truth) => EngineValue::Bool(*truth),
            Event::Times(times) => EngineValue::Int(*times),
            Event::Print(_) if self.probing && is_composite(event) => {
                self.awaited = Some(at);
                EngineValue::Int(PROBE)
            }
            Event::Print(value) if self.in_script.contains(&at) => in_script(value),
            Event::Print(value) => printed(value),
        }
    }
}

/// Whether a value is written in a script as something other than its quoted text.
fn is_composite(event: &Event) -> bool {
    match event {
        Event::Print(list @ Value::List(_)) => stringer_text(list).is_none(),
        Event::Print(Value::Map(_) | Value::Pair(..) | Value::Data(_) | Value::Alert(_)) => true,
        Event::Print(Value::Time(_) | Value::Float(_) | Value::Complex(..)) => true,
        _ => false,
    }
}

fn in_script(value: &Value) -> EngineValue {
    let script = match (value, json::to_json(value, limits::TEXT_BYTES_MAX)) {
        // Spaces separate numbers from adjacent tokens.
        (Value::Float(_), Ok(number)) => format!(" {number} "),
        (_, Ok(json)) => json,
        (_, Err(problem)) => format!(" /* {} */null ", problem.replace("*/", "* /").replace("</", "< /")),
    };
    EngineValue::Safe { kind: SafeKind::Js, s: Arc::from(script) }
}

fn printed(value: &Value) -> EngineValue {
    match value {
        Value::Nil | Value::NilAny => EngineValue::Nil,
        Value::Bool(value) => EngineValue::Bool(*value),
        Value::Int(value, IntType::Int | IntType::Int64 | IntType::Uint8) => EngineValue::Int(*value),
        Value::Text(text) => EngineValue::String(Arc::clone(text)),
        Value::Marked(Mark::Html, text) => EngineValue::Safe { kind: SafeKind::Html, s: Arc::clone(text) },
        Value::Marked(Mark::Url, text) => EngineValue::Safe { kind: SafeKind::Url, s: Arc::clone(text) },
        value => EngineValue::String(Arc::from(print_value(value, limits::TEXT_BYTES_MAX).unwrap_or_default())),
    }
}

/// An output buffer with a size limit. While probing, it records instead which composite values are in a script.
struct Output {
    text: String,
    full: bool,
    replay: Option<Arc<Mutex<Replay>>>,
}

impl fmt::Write for Output {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        if let Some(replay) = &self.replay {
            let mut replay = replay.lock();
            if let Some(at) = replay.awaited.take()
                && text != PROBE.to_string()
            {
                replay.in_script.insert(at);
            }
            return Ok(());
        }

        if self.text.len() + text.len() > limits::TEXT_BYTES_MAX {
            self.full = true;
            return Err(fmt::Error);
        }
        self.text.push_str(text);
        Ok(())
    }
}
