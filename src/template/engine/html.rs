//! Renders HTML templates. Carillon's engine executes them, and the crate `gotmpl` only escapes each printed value for
//! its HTML context.
//!
//! Rendering has two passes. First the real template is executed, and its branch decisions, loop counts and printed
//! values are recorded as events ([`super::exec::Event`]). Then `gotmpl` executes a *mirror* of the template: a copy
//! with the same texts and blocks, in which every pipeline just returns the next recorded event. `gotmpl` has analysed
//! the mirror as HTML, and added escapers to each printing action. So all values and execution errors come from the
//! first pass.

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

/// A template prepared for HTML escaping. It is a copy for the crate `gotmpl`, with escapers added, whose actions print
/// the values that were recorded while the real template ran.
pub struct Plan {
    template: gotmpl::html::Template,
}

/// Renders the parsed template `program` as HTML, with each printed value escaped for its context. Stops once the
/// output exceeds `wanted_bytes`.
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
    /// Returns `program` prepared for HTML escaping. The first call analyses it on a thread with a stack of
    /// `stack_bytes`. The result is cached even if it is an error, unless the thread could not be started.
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

    /// Has the crate `gotmpl` analyse the templates `trees` as HTML and add escapers. `positions` locates errors.
    ///
    /// `gotmpl` analyses the body of a `range` twice. The first pass renames the templates that the body calls, such as
    /// `x` to `x$htmltemplate_stateCSS`, and the second pass cannot find them. So a copy of the template is added under
    /// each missing name, and the analysis is repeated.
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

    /// Returns the indices of the recorded `events` that print a value as a JavaScript expression, where lists and
    /// structs must become JSON. To find them, it does a trial rendering with a number in place of each such value:
    /// only in JavaScript does the escaper pad a number with spaces.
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

/// Handles the `gotmpl` error that a template such as `x$htmltemplate_stateCSS` is missing: returns that name, parsed
/// from the error's `description`, and a copy of `x` to add under it. `None` for any other error.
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

/// Translates a template, and every template that it can call, into syntax trees for the crate `gotmpl`, which does the
/// HTML escaping.
struct Builder<'a> {
    set: &'a Set,
    program: &'a Program,
    trees: BTreeMap<String, mirror::ListNode>,
    /// The source position of each node that was translated for `gotmpl`. A node's line number in `gotmpl` is its index
    /// here plus one, so that errors can be traced back to the source.
    positions: Vec<SourcePosition>,
}

struct SourcePosition {
    location: String,
    /// The text of the pipeline at this source position, which error messages quote.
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

    /// Moves `nodes` into a new template, and returns a call of it. This protects them inside a `range`, whose body
    /// `gotmpl` rewrites and analyses again. A called template is always analysed as it was written.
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

/// Returns the expression `$`. In the trees built for `gotmpl`, `$` is a function that yields the next condition, loop
/// count or value recorded from the real template.
fn top(pos: mirror::Pos) -> mirror::Expr {
    mirror::Expr::Variable(pos, SmolStr::from("$"), Vec::new())
}

/// Returns the `gotmpl` command `call $`, which yields the next condition, loop count or value recorded from the real
/// template.
fn next_event_call(pos: mirror::Pos) -> mirror::CommandNode {
    mirror::CommandNode { pos, args: vec![mirror::Expr::Identifier(pos, SmolStr::from("call")), top(pos)] }
}

fn named(pos: mirror::Pos, name: &str) -> mirror::CommandNode {
    mirror::CommandNode { pos, args: vec![mirror::Expr::Identifier(pos, SmolStr::from(name))] }
}

fn pipe_of(pos: mirror::Pos, commands: Vec<mirror::CommandNode>) -> mirror::PipeNode {
    mirror::PipeNode { pos, decl: Vec::new(), commands, is_assign: false }
}

/// Translates an action's `pipe` for `gotmpl`: it fetches the action's recorded value, and keeps any calls of `html`
/// and `urlquery`. `gotmpl` merges such a call with its own escapers if it comes last, and rejects it otherwise.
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

/// Feeds the events that were recorded from a template's execution to `gotmpl` one by one, while `gotmpl` writes the
/// escaped HTML.
struct Replay {
    events: Arc<Vec<Event>>,
    next: usize,
    /// The indices of the recorded events that print a value as a JavaScript expression, and so need JSON.
    in_script: BTreeSet<usize>,
    probing: bool,
    /// The index of the recorded event whose placeholder is written next. It is set only in the trial rendering that
    /// finds out which values are printed inside JavaScript.
    awaited: Option<usize>,
}

/// The number that stands in for lists, structs and similar values in a trial rendering. If the escaper changes it, the
/// value is printed inside JavaScript.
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

/// Whether `event` prints a value that must be converted to JSON inside JavaScript, such as a list, map, time or float.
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

/// The size-limited buffer that `gotmpl` writes HTML to. In a trial rendering it discards the text, and only notes
/// which values are printed inside JavaScript.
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
