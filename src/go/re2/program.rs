//! Compiles and runs the regular expressions that are too complex for plain string comparisons, with the backtracker
//! and the Pike VM of `regex-automata`. Both take linear time.
//!
//! A [`regex::Regex`] with its caches takes ten times the memory of an NFA, which is too much for thousands of
//! silences. So a pattern keeps only its NFA, from its first match until it is released.

use std::{
    cell::RefCell,
    sync::{Arc, LazyLock},
};

use parking_lot::Mutex;
use regex_automata::{
    nfa::thompson::{
        Compiler, NFA, WhichCaptures,
        backtrack::{BoundedBacktracker, Cache},
        pikevm::PikeVM,
    },
    util::syntax,
};

use super::{
    COMPILE_COST, INSTRUCTIONS_MAX, NEST_MAX, RegexError,
    ast::{self, Node},
    parse, shape,
    shared::Shared,
    trigram_filter::TrigramFilter,
};
use crate::base::blocking;

/// The maximum number of NFA states of any pattern, including configured and stored ones. An NFA of that size takes
/// over 128 MiB.
const STATES_MAX: u64 = 5_000_000;
/// The maximum number of NFA states of a pattern that is compiled with the global, reused compiler. A larger pattern
/// gets a temporary one, because a compiler holds on to the memory that its largest pattern needed.
const SHARED_COMPILER_STATES_MAX: u64 = 50_000;

/// The bytes per NFA state in the set with which the regex backtracker tracks what it has visited. The set needs one
/// bit for each state and text position, so this is enough for a text of 127 bytes.
const VISITED_BYTES_PER_STATE: usize = 16;
/// The minimum size of the regex backtracker's set of visited states, which limits the text length that it accepts.
/// Small patterns get only this much, because longer texts would make the backtracker's stack grow.
const VISITED_BYTES_MIN: usize = 128 << 10;
/// The maximum size of the regex backtracker's set of visited states, which each thread may keep allocated. It is
/// enough to match a host name against an alternation of 3,000 hosts.
const VISITED_BYTES_MAX: usize = 512 << 10;

static PROGRAMS: LazyLock<Shared<Program>> = LazyLock::new(Shared::new);

/// The shared NFA compiler. It is reused because setting up its Unicode tables takes longer than compiling a small
/// pattern.
static COMPILER: LazyLock<Mutex<Compiler>> = LazyLock::new(|| Mutex::new(compiler()));

/// Held while a large pattern is compiled, so that the peaks of memory do not add up.
static COMPILING_LARGE: Mutex<()> = Mutex::new(());

thread_local! {
    /// The regex backtracker's scratch space on this thread. All patterns share it, so it is reset before each match.
    static CACHE: RefCell<Option<Cache>> = const { RefCell::new(None) };
}

#[derive(Debug)]
pub(super) struct Program {
    source: Arc<str>,
    /// The literal prefix of all matching texts. See [`shape::leading_text`].
    start: Box<str>,
    filter: TrigramFilter,
    /// The estimated number of NFA states, including those for case folding. See [`Node::states`].
    states: u64,
    engines: Mutex<Option<Arc<Engines>>>,
}

/// The two regex engines that run a pattern's NFA. The backtracker is faster but refuses long texts, which the Pike VM
/// then matches.
#[derive(Debug)]
struct Engines {
    alphabet: Alphabet,
    backtracker: BoundedBacktracker,
    pike_vm: PikeVM,
}

/// Whether an NFA is compiled for ASCII texts only or for all of Unicode. ASCII is used until another text has to be
/// matched, because a Unicode `.` makes a list of host names take two to four times the memory.
#[derive(Clone, Copy, Debug, PartialEq, PartialOrd)]
enum Alphabet {
    Ascii,
    Unicode,
}

impl Program {
    /// Returns the lazily compiled form of the pattern `source`, whose syntax tree is `node`. Equal patterns share one
    /// instance.
    pub fn shared(source: &str, node: &Node) -> Result<Arc<Self>, RegexError> {
        PROGRAMS.get_or_make(source, |source| Self::new(source, node))
    }

    fn new(source: Arc<str>, node: &Node) -> Result<Self, RegexError> {
        let states = node.states();
        RegexError::check_size(node.instructions(), INSTRUCTIONS_MAX, "instructions")?;
        RegexError::check_size(states, STATES_MAX, "states")?;

        // Case folding is added only after the checks, because its estimate is too coarse to reject a stored pattern
        // by.
        let states = states + node.states_of_folding();
        let start = shape::leading_text(node).into();
        Ok(Program { source, start, filter: TrigramFilter::of(node), states, engines: Mutex::new(None) })
    }

    pub fn is_match(&self, text: &str) -> bool {
        if !text.starts_with(&*self.start) {
            return false;
        }

        if !blocking::run_metered(self.filter.cost(), || self.filter.may_match(text)) {
            return false;
        }

        let alphabet = if text.is_ascii() { Alphabet::Ascii } else { Alphabet::Unicode };
        let Some(engines) = self.engines(alphabet) else {
            // The crate takes all that the parser accepts, so this would be a fault in the translation.
            tracing::error!(expression = %self.source, "an expression cannot be compiled, and matches nothing");
            return false;
        };

        // At worst every state is visited for every byte.
        blocking::run_metered(self.states * text.len() as u64, || engines.is_match(text))
    }

    fn engines(&self, alphabet: Alphabet) -> Option<Arc<Engines>> {
        let mut engines = blocking::lock(&self.engines);
        if engines.as_ref().is_none_or(|engines| engines.alphabet < alphabet) {
            let nfa = blocking::run_metered(self.states * COMPILE_COST, || self.compile(alphabet))?;
            *engines = Engines::new(nfa, alphabet).map(Arc::new);
        }
        engines.clone()
    }

    fn compile(&self, alphabet: Alphabet) -> Option<NFA> {
        let is_large = self.states > SHARED_COMPILER_STATES_MAX;
        let _turn = is_large.then(|| blocking::lock(&COMPILING_LARGE));

        let print = match alphabet {
            Alphabet::Ascii => ast::print_for_ascii,
            Alphabet::Unicode => ast::print_without_captures,
        };
        let translated = print(&parse::parse(&self.source).ok()?);
        let dialect = syntax::Config::new().dot_matches_new_line(true).utf8(false).nest_limit(NEST_MAX);
        let parsed = syntax::parse_with(&translated, &dialect).ok()?;

        if is_large {
            compiler().build_from_hir(&parsed).ok()
        } else {
            blocking::lock(&COMPILER).build_from_hir(&parsed).ok()
        }
    }

    pub fn release(&self) {
        *blocking::lock(&self.engines) = None;
    }

    pub fn is_compiled(&self) -> bool {
        blocking::lock(&self.engines).is_some()
    }

    pub fn start(&self) -> &str {
        &self.start
    }

    pub fn states(&self) -> u64 {
        self.states
    }

    /// Returns the backtracker that would run on an ASCII text.
    #[cfg(test)]
    pub fn backtracker(&self) -> Option<BoundedBacktracker> {
        Some(self.engines(Alphabet::Ascii)?.backtracker.clone())
    }
}

fn compiler() -> Compiler {
    let mut compiler = Compiler::new();
    compiler.configure(NFA::config().which_captures(WhichCaptures::None));
    compiler
}

impl Engines {
    fn new(nfa: NFA, alphabet: Alphabet) -> Option<Self> {
        let bytes = (nfa.states().len() * VISITED_BYTES_PER_STATE).clamp(VISITED_BYTES_MIN, VISITED_BYTES_MAX);
        let limit = BoundedBacktracker::config().visited_capacity(bytes);
        let backtracker = BoundedBacktracker::builder().configure(limit).build_from_nfa(nfa.clone()).ok()?;
        let pike_vm = PikeVM::new_from_nfa(nfa).ok()?;
        Some(Engines { alphabet, backtracker, pike_vm })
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
