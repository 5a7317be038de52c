//! Chooses how a pattern without a simple shape is matched. The result is the same either way.
//!
//! A pattern starts with its clues and a small automaton, which gets a faster form once it has run a few times. The few
//! that run often, such as those of routes, are then compiled by the `regex` crate. So is from the start a pattern that
//! is too large for an automaton.

use std::sync::{
    Arc, LazyLock, OnceLock,
    atomic::{AtomicUsize, Ordering::Relaxed},
};

use regex::Regex;
use tokio::sync::{Semaphore, SemaphorePermit};

use super::{
    RegexError,
    ast::{self, Look, Node},
    automaton::{Automaton, Parallel},
    build,
    clues::Clues,
    parse,
    shared::Shared,
};
use crate::base::blocking;

/// The crate accepts every pattern of up to so many instructions, so it need not be asked.
const SURE_STEPS_MAX: u64 = 200_000;
/// After so many bytes, the parallel form is worth its memory.
const USED_BYTES: usize = 128;
/// The automaton takes longer for so many bytes than compiling does.
const BUSY_BYTES: usize = 16 << 10;
/// Limit of the patterns that are compiled because they are busy.
pub(super) const BUSY_MAX: usize = 64;

static PROGRAMS: LazyLock<Shared<Program>> = LazyLock::new(Shared::new);
static BUSY: Semaphore = Semaphore::const_new(BUSY_MAX);

#[derive(Debug)]
pub(super) struct Program {
    clues: Clues,
    /// See [`Node::steps`].
    steps: u64,
    engine: Engine,
}

#[derive(Debug)]
enum Engine {
    Small(Small),
    Large(Regex),
}

#[derive(Debug)]
struct Small {
    source: Arc<str>,
    automaton: Automaton,
    bytes_matched: AtomicUsize,
    parallel: OnceLock<Option<Box<Parallel>>>,
    compiled: OnceLock<Box<(Regex, SemaphorePermit<'static>)>>,
}

impl Program {
    /// `node` is `source`, parsed.
    pub fn shared(source: &str, node: &Node) -> Result<Arc<Self>, RegexError> {
        PROGRAMS.get_or_make(source, |source| Self::new(source, node))
    }

    fn new(source: &Arc<str>, node: &Node) -> Result<Self, RegexError> {
        let steps = node.steps();
        if steps <= SURE_STEPS_MAX
            && let Some(inner) = between_anchors(node)
            && let Some(automaton) = Automaton::of(inner)
        {
            let source = Arc::clone(source);
            let small = Small {
                source,
                automaton,
                bytes_matched: AtomicUsize::new(0),
                parallel: OnceLock::new(),
                compiled: OnceLock::new(),
            };
            return Ok(Program { clues: Clues::of(inner), steps, engine: Engine::Small(small) });
        }

        Ok(Program { clues: Clues::default(), steps, engine: Engine::Large(compile(source, node)?) })
    }

    pub fn is_match(&self, text: &str) -> bool {
        // At worst every instruction runs for every byte.
        blocking::run_metered(self.steps * text.len() as u64, || match &self.engine {
            Engine::Large(regex) => regex.is_match(text),
            Engine::Small(small) => match small.compiled.get() {
                Some(compiled) => compiled.0.is_match(text),
                None => self.clues.may_match(text) && small.is_match(text),
            },
        })
    }

    pub fn start(&self) -> &str {
        self.clues.start()
    }

    #[cfg(test)]
    pub fn is_compiled(&self) -> bool {
        !matches!(&self.engine, Engine::Small(small) if small.compiled.get().is_none())
    }
}

impl Small {
    fn is_match(&self, text: &str) -> bool {
        let bytes_matched = self.bytes_matched.fetch_add(text.len(), Relaxed);
        let room = if bytes_matched >= BUSY_BYTES { BUSY.try_acquire().ok() } else { None };

        let is_worth_compiling = room.is_some() || text.len() >= BUSY_BYTES;
        if is_worth_compiling
            && let Ok(regex) = parse::parse(&self.source).and_then(|node| compile(&self.source, &node))
        {
            let is_match = regex.is_match(text);
            if let Some(room) = room {
                // Another thread may have been faster.
                let _ = self.compiled.set(Box::new((regex, room)));
            }
            return is_match;
        }

        if bytes_matched >= USED_BYTES
            && let Some(parallel) = self.parallel.get_or_init(|| Parallel::of(&self.automaton).map(Box::new))
            && let Some(is_match) = parallel.is_match(text)
        {
            return is_match;
        }

        self.automaton.is_match(text)
    }
}

fn compile(source: &str, node: &Node) -> Result<Regex, RegexError> {
    build(source, node, ast::print_without_captures, true)
}

/// `None` for a pattern like `a)|(b`, which breaks out of its anchors.
fn between_anchors(node: &Node) -> Option<&Node> {
    let Node::Concat(nodes) = node else { return None };
    let [Node::Look(Look::Begin), inner @ Node::Group { .. }, Node::Look(Look::End)] = nodes.as_slice() else {
        return None;
    };
    Some(inner)
}
