//! Regular expressions as Go's RE2 reads them, run by the `regex` crate.
//!
//! [`parse`] follows RE2's rules, so invalid patterns get Alertmanager's errors. [`ast`] prints the result for the
//! crate with Go's semantics: ASCII classes and word boundaries, `\Q…\E`, octal escapes, literal braces, plain brackets
//! in classes. In matchers a dot also matches line breaks, so that an expression means the same as in Prometheus 3.
//! Common simple patterns are matched without compiling them ([`shape`]).

mod ast;
mod distinct;
mod example;
mod parse;
mod shape;

use std::{
    collections::HashMap,
    sync::{Arc, LazyLock, Weak},
};

use parking_lot::Mutex;
use regex::{Regex, RegexBuilder};

use self::shape::Shape;
pub use self::{distinct::distinguishing, example::examples};
use crate::base::blocking;

/// A pattern that Go's RE2 refuses too, or that is too large to run.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("error parsing regexp: {problem}: `{fragment}`")]
pub struct RegexError {
    problem: &'static str,
    fragment: Box<str>,
}

impl RegexError {
    fn new(problem: &'static str, fragment: &str) -> Self {
        RegexError { problem, fragment: fragment.into() }
    }

    /// The `)` or `]` that the pattern lacks, if that is what is wrong.
    #[must_use]
    pub fn unclosed_bracket(&self) -> Option<char> {
        match self.problem {
            UNCLOSED_GROUP => Some(')'),
            UNCLOSED_CLASS => Some(']'),
            _ => None,
        }
    }
}

/// Compiles for a search anywhere in the text (template functions).
pub fn compile(pattern: &str) -> Result<Regex, RegexError> {
    let node = parse::parse(pattern)?;
    if node.steps().saturating_mul(node.captures()) > PLACES_MAX {
        return Err(RegexError::new(TOO_LARGE, pattern));
    }

    build(pattern, &node, ast::print, false)
}

const TOO_LARGE: &str = "expression too large";
const UNCLOSED_GROUP: &str = "missing closing )";
const UNCLOSED_CLASS: &str = "missing closing ]";
/// Matching may store a position for each instruction and capture group. This many take 64 MB.
const PLACES_MAX: u64 = 4 << 20;

/// More than the parser allows in depth, with room for the groups that printing adds.
const NEST_MAX: u32 = 1_000;
/// Bytes of a compiled program. RE2 allows about as much.
const PROGRAM_BYTES_MAX: usize = 128 << 20;
/// Bytes of the states that a thread caches while it matches. Thousands of programs can be alive.
const CACHE_BYTES_MAX: usize = 256 << 10;

/// Limit of a program's instructions. Larger programs take seconds to compile.
const STEPS_MAX: u64 = 2_000_000;
/// Compiling an instruction takes about as long as running it this often.
const COMPILE_COST: u64 = 30;

fn build(
    pattern: &str,
    node: &ast::Node,
    print: fn(&ast::Node) -> String,
    dot_is_any: bool,
) -> Result<Regex, RegexError> {
    if node.steps() > STEPS_MAX {
        return Err(RegexError::new(TOO_LARGE, pattern));
    }

    let mut builder = RegexBuilder::new(&print(node));
    builder
        .dot_matches_new_line(dot_is_any)
        .nest_limit(NEST_MAX)
        .size_limit(PROGRAM_BYTES_MAX)
        .dfa_size_limit(CACHE_BYTES_MAX);

    blocking::run_metered(node.steps() * COMPILE_COST, || builder.build())
        .map_err(|_| RegexError::new(TOO_LARGE, pattern))
}

/// A pattern that is matched against whole values, without captures. Cheap to clone.
///
/// Simple forms need no program, and equal patterns share one, so that ten thousand silences with
/// regexes cost neither the time nor the memory of ten thousand programs.
#[derive(Clone, Debug)]
pub struct Anchored(Test);

#[derive(Clone, Debug)]
enum Test {
    Shape(Arc<Shape>),
    /// With the number of its instructions.
    Program(Arc<Regex>, u32),
}

impl Anchored {
    pub fn new(pattern: &str) -> Result<Self, RegexError> {
        let source = format!("^(?:{pattern})$");
        let node = parse::parse(&source)?;
        if let Some(shape) = shape::of(&node) {
            return Ok(Anchored(Test::Shape(Arc::new(shape))));
        }

        let program = program(&source, &node)?;
        let steps = node.steps().try_into().unwrap_or(u32::MAX);
        Ok(Anchored(Test::Program(program, steps)))
    }

    #[must_use]
    pub fn is_match(&self, text: &str) -> bool {
        match &self.0 {
            Test::Shape(shape) => shape.is_match(text),
            // At worst every instruction runs for every byte.
            Test::Program(program, steps) => {
                blocking::run_metered(u64::from(*steps) * text.len() as u64, || program.is_match(text))
            }
        }
    }

    /// All texts that match, sorted and without repetition, where the pattern names them: `a|b|c`, `x[12]`.
    #[must_use]
    pub fn literals(&self) -> Option<&[Box<str>]> {
        match &self.0 {
            Test::Shape(shape) => shape.literals(),
            Test::Program(..) => None,
        }
    }

    /// The prefix of all matching texts, for simple patterns like `web-.*`; empty if unknown.
    #[must_use]
    pub fn start(&self) -> &str {
        match &self.0 {
            Test::Shape(shape) => shape.start(),
            Test::Program(..) => "",
        }
    }
}

/// Weak references to the programs in use, by source.
static PROGRAMS: LazyLock<Mutex<Programs>> = LazyLock::new(Mutex::default);

#[derive(Default)]
struct Programs {
    by_source: HashMap<Box<str>, Weak<Regex>>,
    /// The size at which unused entries are removed.
    sweep_at: usize,
}

const SWEEP_AT_LEAST: usize = 64;

fn program(source: &str, node: &ast::Node) -> Result<Arc<Regex>, RegexError> {
    if let Some(program) = PROGRAMS.lock().by_source.get(source).and_then(Weak::upgrade) {
        return Ok(program);
    }

    let program = Arc::new(build(source, node, ast::print_without_captures, true)?);

    let mut programs = PROGRAMS.lock();
    if programs.by_source.len() >= programs.sweep_at {
        programs.by_source.retain(|_, program| program.strong_count() > 0);
        programs.sweep_at = SWEEP_AT_LEAST.max(2 * programs.by_source.len());
    }

    programs.by_source.insert(source.into(), Arc::downgrade(&program));
    Ok(program)
}

#[cfg(test)]
mod tests;
