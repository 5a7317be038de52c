//! Compiles and runs a pattern that has no simple shape, with the engines of `regex-automata`.
//!
//! A [`Regex`] takes about 8 kB, and as much again for each thread that has used it, which is too much for thousands of
//! silences. So a pattern of usual size keeps only its NFA. The engine depends on the sizes of the pattern and the text
//! alone, and all engines take linear time.

use std::{
    cell::RefCell,
    sync::{Arc, LazyLock},
};

use parking_lot::Mutex;
use regex::Regex;
use regex_automata::{
    nfa::thompson::{
        Compiler, NFA, WhichCaptures,
        backtrack::{BoundedBacktracker, Cache},
        pikevm::PikeVM,
    },
    util::syntax,
};

use super::{
    COMPILE_COST, NEST_MAX, RegexError, TOO_LARGE,
    ast::{self, Node},
    build, shape,
    shared::Shared,
};
use crate::base::blocking;

/// A pattern beyond either limit, such as a long list of hosts, would be slow without the lazy DFA of a [`Regex`].
const SMALL_SOURCE_BYTES_MAX: usize = 1_000;
const SMALL_STEPS_MAX: u64 = 10_000;

/// The backtracker needs a bit for each state at each byte of the text. This limit also bounds a thread's cache.
const VISITED_BYTES_MAX: usize = 32 << 10;

static PROGRAMS: LazyLock<Shared<Program>> = LazyLock::new(Shared::new);

/// Kept because setting up its tables for Unicode takes longer than compiling a small pattern.
static COMPILER: LazyLock<Mutex<Compiler>> = LazyLock::new(|| {
    let mut compiler = Compiler::new();
    compiler.configure(NFA::config().which_captures(WhichCaptures::None));
    Mutex::new(compiler)
});

thread_local! {
    /// Scratch space for all patterns, which is reset before each match.
    static CACHE: RefCell<Option<Cache>> = const { RefCell::new(None) };
}

#[derive(Debug)]
pub(super) struct Program {
    /// See [`shape::leading_text`].
    start: Box<str>,
    /// See [`Node::steps`].
    steps: u64,
    engine: Engine,
}

#[derive(Debug)]
enum Engine {
    Small(Small),
    Large(Regex),
}

/// Two engines that share one NFA. The backtracker is faster, but refuses long texts.
#[derive(Debug)]
struct Small {
    backtracker: BoundedBacktracker,
    pike_vm: PikeVM,
}

impl Program {
    /// `node` is `source`, parsed.
    pub fn shared(source: &str, node: &Node) -> Result<Arc<Self>, RegexError> {
        PROGRAMS.get_or_make(source, || Self::new(source, node))
    }

    fn new(source: &str, node: &Node) -> Result<Self, RegexError> {
        let steps = node.steps();
        let is_small = source.len() <= SMALL_SOURCE_BYTES_MAX && steps <= SMALL_STEPS_MAX;

        let engine = if is_small {
            let small = blocking::run_metered(steps * COMPILE_COST, || Small::new(node));
            Engine::Small(small.ok_or_else(|| RegexError::new(TOO_LARGE, source))?)
        } else {
            Engine::Large(build(source, node, ast::print_without_captures, true)?)
        };

        Ok(Program { start: shape::leading_text(node).into(), steps, engine })
    }

    pub fn is_match(&self, text: &str) -> bool {
        // At worst every instruction runs for every byte.
        blocking::run_metered(self.steps * text.len() as u64, || match &self.engine {
            Engine::Small(small) => small.is_match(text),
            Engine::Large(regex) => regex.is_match(text),
        })
    }

    pub fn start(&self) -> &str {
        &self.start
    }

    /// `None` for a large pattern.
    #[cfg(test)]
    pub fn backtracker(&self) -> Option<&BoundedBacktracker> {
        match &self.engine {
            Engine::Small(small) => Some(&small.backtracker),
            Engine::Large(_) => None,
        }
    }
}

impl Small {
    fn new(node: &Node) -> Option<Self> {
        let dialect = syntax::Config::new().dot_matches_new_line(true).nest_limit(NEST_MAX);
        let parsed = syntax::parse_with(&ast::print_without_captures(node), &dialect).ok()?;
        let nfa = blocking::lock(&COMPILER).build_from_hir(&parsed).ok()?;

        let limit = BoundedBacktracker::config().visited_capacity(VISITED_BYTES_MAX);
        let backtracker = BoundedBacktracker::builder().configure(limit).build_from_nfa(nfa.clone()).ok()?;
        let pike_vm = PikeVM::new_from_nfa(nfa).ok()?;
        Some(Small { backtracker, pike_vm })
    }

    fn is_match(&self, text: &str) -> bool {
        let answer = CACHE.with_borrow_mut(|cache| {
            let cache = cache.get_or_insert_with(|| self.backtracker.create_cache());
            cache.reset(&self.backtracker);
            self.backtracker.try_is_match(cache, text)
        });

        answer.unwrap_or_else(|_too_long| self.pike_vm.is_match(&mut self.pike_vm.create_cache(), text))
    }
}
