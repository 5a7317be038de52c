//! A small Thompson automaton that matches whole texts in linear time.
//!
//! It takes eight bytes a step and keeps nothing between matches. A program of the `regex` crate is faster, but takes
//! about 8 kB, and as much again for each thread that has used it.

mod parallel;

use std::cell::RefCell;

pub(super) use self::parallel::Parallel;
use super::{
    ast::{Class, ClassItem, Flags, GroupKind, Look, Node},
    set::{Set, folded},
};

/// Larger patterns, and longer lists of alternatives, would be too slow here.
const STEPS_MAX: u16 = 2048;
const ALTERNATIVES_MAX: usize = 64;
const SETS_MAX: usize = 64;

#[derive(Debug)]
pub(super) struct Automaton {
    /// A text matches if it leads to just behind the last.
    steps: Box<[Step]>,
    sets: Box<[Set]>,
}

/// A step without a target leads to the next.
#[derive(Clone, Copy, Debug)]
enum Step {
    Char(char),
    /// This small letter of ASCII in any case.
    Letter(char),
    Set(u16),
    /// Any number of characters of this set.
    Many(u16),
    /// `Begin` and `End` are those of a line.
    Look(Look),
    /// Leads to the next step too.
    Fork(u16),
    Jump(u16),
}

#[derive(Default)]
struct Scratch {
    /// The steps to take before the current character, and before the next.
    now: Vec<usize>,
    next: Vec<usize>,
    /// For each step, the last round in which it was taken. Rounds count on from match to match.
    taken: Vec<u64>,
    round: u64,
}

thread_local! {
    static SCRATCH: RefCell<Scratch> = RefCell::default();
}

impl Automaton {
    /// `None` if the pattern is too large.
    pub fn of(node: &Node) -> Option<Self> {
        let mut compiler = Compiler::default();
        compiler.node(node)?;
        Some(Automaton { steps: compiler.steps.as_slice().into(), sets: compiler.sets.into() })
    }

    pub fn is_match(&self, text: &str) -> bool {
        SCRATCH.with_borrow_mut(|scratch| {
            if scratch.taken.len() <= self.steps.len() {
                scratch.taken.resize(self.steps.len() + 1, 0);
            }
            scratch.now.push(0);

            let mut before = None;
            for c in text.chars() {
                self.advance(scratch, before, Some(c));
                if scratch.next.is_empty() {
                    return false;
                }
                std::mem::swap(&mut scratch.now, &mut scratch.next);
                before = Some(c);
            }

            self.advance(scratch, before, None);
            scratch.taken[self.steps.len()] == scratch.round
        })
    }

    /// Takes all steps that are possible between two characters, and notes where the second one leads.
    #[inline]
    fn advance(&self, scratch: &mut Scratch, before: Option<char>, after: Option<char>) {
        let Scratch { now, next, taken, round } = scratch;
        let is_in = |set: u16| after.is_some_and(|c| self.sets[usize::from(set)].contains(c));
        *round += 1;

        while let Some(mut at) = now.pop() {
            while std::mem::replace(&mut taken[at], *round) != *round {
                match self.steps.get(at).copied() {
                    Some(Step::Char(c)) if after == Some(c) => next.push(at + 1),
                    Some(Step::Letter(c)) if after.map(folded) == Some(c) => next.push(at + 1),
                    Some(Step::Set(set)) if is_in(set) => next.push(at + 1),
                    Some(Step::Many(set)) => {
                        if is_in(set) {
                            next.push(at);
                        }
                        at += 1;
                    }
                    Some(Step::Look(look)) if holds(look, before, after) => at += 1,
                    Some(Step::Fork(to)) => {
                        now.push(to.into());
                        at += 1;
                    }
                    Some(Step::Jump(to)) => at = to.into(),
                    _ => break,
                }
            }
        }
    }
}

fn holds(look: Look, before: Option<char>, after: Option<char>) -> bool {
    let is_word = |c: Option<char>| c.is_some_and(|c| c.is_ascii_alphanumeric() || c == '_');

    match look {
        Look::Begin => matches!(before, None | Some('\n')),
        Look::End => matches!(after, None | Some('\n')),
        Look::TextBegin => before.is_none(),
        Look::TextEnd => after.is_none(),
        Look::WordBoundary => is_word(before) != is_word(after),
        Look::NotWordBoundary => is_word(before) == is_word(after),
    }
}

/// The flags in force.
#[derive(Clone, Copy, Default)]
struct Mode {
    ignores_case: bool,
    has_lines: bool,
    dot_stops_at_line: bool,
}

impl Mode {
    fn apply(&mut self, flags: &Flags) {
        let is_on = |flag: char, was_on: bool| (was_on || flags.on.contains(flag)) && !flags.off.contains(flag);
        self.ignores_case = is_on('i', self.ignores_case);
        self.has_lines = is_on('m', self.has_lines);
        self.dot_stops_at_line = !is_on('s', !self.dot_stops_at_line);
    }
}

/// Its methods return `None` at a limit.
#[derive(Default)]
struct Compiler {
    steps: Vec<Step>,
    sets: Vec<Set>,
    mode: Mode,
}

impl Compiler {
    fn node(&mut self, node: &Node) -> Option<()> {
        match node {
            Node::Literal(c) => self.literal(*c),
            Node::Dot => {
                let items = if self.mode.dot_stops_at_line { vec![ClassItem::Range('\n', '\n')] } else { Vec::new() };
                self.class(&Class { negated: true, items })
            }
            Node::Class(class) => self.class(class),
            Node::Look(Look::Begin) if !self.mode.has_lines => self.push(Step::Look(Look::TextBegin)),
            Node::Look(Look::End) if !self.mode.has_lines => self.push(Step::Look(Look::TextEnd)),
            Node::Look(look) => self.push(Step::Look(*look)),
            Node::Flags(flags) => {
                self.mode.apply(flags);
                Some(())
            }
            Node::Group { kind, node } => self.group(kind, node),
            Node::Repeat { node, min, max, .. } => self.repeat(node, *min, *max),
            Node::Concat(nodes) => nodes.iter().try_for_each(|node| self.node(node)),
            Node::Alternate(nodes) => self.alternate(nodes),
        }
    }

    fn literal(&mut self, c: char) -> Option<()> {
        let has_cases = || c.to_lowercase().ne([c]) || c.to_uppercase().ne([c]);

        if !self.mode.ignores_case || !has_cases() {
            self.push(Step::Char(c))
        } else if c.is_ascii() {
            self.push(Step::Letter(folded(c)))
        } else {
            self.class(&Class { negated: false, items: vec![ClassItem::Range(c, c)] })
        }
    }

    fn class(&mut self, class: &Class) -> Option<()> {
        let set = Set::of(class, self.mode.ignores_case)?;
        let index = self.sets.iter().position(|known| *known == set).unwrap_or_else(|| {
            self.sets.push(set);
            self.sets.len() - 1
        });

        if index >= SETS_MAX {
            return None;
        }
        self.push(Step::Set(index.try_into().ok()?))
    }

    fn group(&mut self, kind: &GroupKind, node: &Node) -> Option<()> {
        let outside = self.mode;
        if let GroupKind::Plain(flags) = kind {
            self.mode.apply(flags);
        }

        self.node(node)?;
        self.mode = outside;
        Some(())
    }

    fn repeat(&mut self, node: &Node, min: u32, max: Option<u32>) -> Option<()> {
        for _ in 0..min {
            self.node(node)?;
        }
        let Some(max) = max else { return self.any_number_of(node) };

        let mut exits = Vec::new();
        for _ in min..max {
            exits.push(self.reserve()?);
            self.node(node)?;
        }
        self.lead_here(&exits, Step::Fork)
    }

    fn any_number_of(&mut self, node: &Node) -> Option<()> {
        let head = self.reserve()?;
        self.node(node)?;

        if let [_, Step::Set(set)] = self.steps[usize::from(head)..] {
            self.steps.truncate(head.into());
            return self.push(Step::Many(set));
        }

        self.push(Step::Jump(head))?;
        self.lead_here(&[head], Step::Fork)
    }

    fn alternate(&mut self, nodes: &[Node]) -> Option<()> {
        if nodes.len() > ALTERNATIVES_MAX {
            return None;
        }

        let (last, others) = nodes.split_last()?;
        let mut exits = Vec::new();
        for node in others {
            let head = self.reserve()?;
            self.node(node)?;
            exits.push(self.reserve()?);
            self.lead_here(&[head], Step::Fork)?;
        }

        self.node(last)?;
        self.lead_here(&exits, Step::Jump)
    }

    /// The place of the next step.
    fn here(&self) -> Option<u16> {
        u16::try_from(self.steps.len()).ok().filter(|place| *place < STEPS_MAX)
    }

    fn push(&mut self, step: Step) -> Option<()> {
        self.here()?;
        self.steps.push(step);
        Some(())
    }

    /// Adds a step that [`Self::lead_here`] will fill in.
    fn reserve(&mut self) -> Option<u16> {
        let place = self.here()?;
        self.steps.push(Step::Jump(place));
        Some(place)
    }

    fn lead_here(&mut self, places: &[u16], step: fn(u16) -> Step) -> Option<()> {
        let here = self.here()?;
        for place in places {
            self.steps[usize::from(*place)] = step(here);
        }
        Some(())
    }
}
