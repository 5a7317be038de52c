//! Regular expressions in the syntax of Go's RE2, run by the `regex` crate.
//!
//! [`parse`] follows RE2's rules, so invalid patterns get Alertmanager's errors. [`ast`] prints the result for the
//! crate with Go's semantics: ASCII classes and word boundaries, `\Q…\E`, octal escapes, literal braces, plain brackets
//! in classes. In matchers a dot also matches line breaks, so that an expression means the same as in Prometheus 3.
//!
//! A common simple pattern, such as `a|b` or `web-.*`, is a *shape*, and is matched without compiling it ([`shape`]).
//! Any other pattern is a *program*, which is compiled to an NFA for the crate's engines ([`program`]).

mod ast;
mod budget;
mod distinct;
mod example;
mod parse;
mod program;
mod shape;
mod shared;
mod trigram_filter;

use std::sync::Arc;

use regex::{Regex, RegexBuilder};

pub use self::{budget::PatternBudget, distinct::distinguishing, example::examples};
use self::{program::Program, shape::Shape};
use crate::base::blocking;

/// The error for a pattern that Go's RE2 rejects too, or that is too large to run.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("error parsing regexp: {problem}: {detail}")]
pub struct RegexError {
    problem: &'static str,
    detail: Box<str>,
}

impl RegexError {
    fn new(problem: &'static str, fragment: &str) -> Self {
        RegexError { problem, detail: format!("`{fragment}`").into() }
    }

    fn check_size(size: u64, limit: u64, unit: &str) -> Result<(), Self> {
        if size <= limit {
            return Ok(());
        }

        Err(RegexError { problem: TOO_LARGE, detail: format!("{size} {unit} (limit: {limit} {unit})").into() })
    }

    #[must_use]
    pub fn is_too_large(&self) -> bool {
        self.problem == TOO_LARGE
    }

    /// Returns the missing `)` or `]` if the error is an unclosed bracket, and otherwise `None`.
    #[must_use]
    pub fn unclosed_bracket(&self) -> Option<char> {
        match self.problem {
            UNCLOSED_GROUP => Some(')'),
            UNCLOSED_CLASS => Some(']'),
            _ => None,
        }
    }
}

/// Compiles `pattern` for an unanchored search with capture groups, as the template functions need it.
pub fn compile(pattern: &str) -> Result<Regex, RegexError> {
    let node = parse::parse(pattern)?;
    RegexError::check_size(node.instructions(), INSTRUCTIONS_MAX, "instructions")?;
    RegexError::check_size(
        node.instructions().saturating_mul(node.captures()),
        CAPTURE_SLOTS_MAX,
        "positions of groups",
    )?;

    let mut builder = RegexBuilder::new(&ast::print(&node));
    builder.nest_limit(NEST_MAX).size_limit(PROGRAM_BYTES_MAX).dfa_size_limit(CACHE_BYTES_MAX);

    blocking::run_metered(node.instructions() * COMPILE_COST, || builder.build())
        .map_err(|_| RegexError::new(TOO_LARGE, pattern))
}

/// Returns the syntax error of `pattern` as it is written, without anchors around it, or `None` if it parses.
#[must_use]
pub fn syntax_error(pattern: &str) -> Option<RegexError> {
    parse::parse(pattern).err()
}

const TOO_LARGE: &str = "expression too large";
const UNCLOSED_GROUP: &str = "missing closing )";
const UNCLOSED_CLASS: &str = "missing closing ]";
/// The limit for the product of a pattern's compiled size, in instructions, and its number of capture groups. Matching
/// may store positions for every group at every instruction, which takes 64 MB at the limit.
const CAPTURE_SLOTS_MAX: u64 = 4 << 20;

/// The nesting limit that is passed to the `regex` crate. It exceeds the limit of Carillon's RE2 parser, because
/// translating a pattern for the crate adds groups.
const NEST_MAX: u32 = 1_000;
/// The maximum memory of one regular expression that [`compile`] builds. RE2 allows about as much.
const PROGRAM_BYTES_MAX: usize = 128 << 20;
/// The maximum size of the DFA states that each thread caches while it matches.
const CACHE_BYTES_MAX: usize = 256 << 10;

/// The maximum size of a compiled regular expression, in estimated instructions. Larger ones take seconds to compile.
const INSTRUCTIONS_MAX: u64 = 2_000_000;
/// How many times more work it is to compile one instruction of a regular expression than to run it. It serves to
/// estimate whether compiling would block the async runtime.
const COMPILE_COST: u64 = 30;

/// A regular expression that must match a whole value, as in a matcher. It has no captures and is cheap to clone.
///
/// Simple patterns are never compiled. Others are compiled when a match first needs it, and equal patterns share the
/// result.
#[derive(Clone, Debug)]
pub struct Anchored(Repr);

#[derive(Clone, Debug)]
enum Repr {
    Shape(Arc<Shape>),
    Program(Arc<Program>),
}

impl Anchored {
    /// Parses `pattern` for matching whole values. Fails if it is invalid, or exceeds the size limits for patterns in
    /// API requests ([`PatternBudget`]).
    pub fn new(pattern: &str) -> Result<Self, RegexError> {
        let mut budget = PatternBudget::default();
        budget.take_text(pattern)?;

        let anchored = Self::without_budget(pattern)?;
        budget.take_program(&anchored)?;
        Ok(anchored)
    }

    /// Parses `pattern` without the size limits for API requests ([`PatternBudget`]). Use it for a pattern that is
    /// configured or already stored, or if the caller checks those limits itself.
    pub fn without_budget(pattern: &str) -> Result<Self, RegexError> {
        let source = format!("^(?:{pattern})$");
        let node = parse::parse(&source)?;
        if let Some(shape) = shape::of(&node) {
            return Ok(Anchored(Repr::Shape(Arc::new(shape))));
        }

        Ok(Anchored(Repr::Program(Program::shared(&source, &node)?)))
    }

    #[must_use]
    pub fn is_match(&self, text: &str) -> bool {
        match &self.0 {
            Repr::Shape(shape) => shape.is_match(text),
            Repr::Program(program) => program.is_match(text),
        }
    }

    /// Frees the memory of the compiled regular expression, also for equal patterns that share it. The next match
    /// compiles it again.
    pub fn release(&self) {
        if let Repr::Program(program) = &self.0 {
            program.release();
        }
    }

    #[must_use]
    pub fn is_compiled(&self) -> bool {
        matches!(&self.0, Repr::Program(program) if program.is_compiled())
    }

    fn states(&self) -> u64 {
        match &self.0 {
            Repr::Shape(shape) => shape.states(),
            Repr::Program(program) => program.states(),
        }
    }

    /// Returns all texts that match, sorted and deduplicated, if the pattern is a short list such as `a|b|c` or
    /// `x[12]`. Otherwise returns `None`.
    #[must_use]
    pub fn literals(&self) -> Option<&[Box<str>]> {
        match &self.0 {
            Repr::Shape(shape) => shape.literals(),
            Repr::Program(..) => None,
        }
    }

    /// Returns the literal prefix of all matching texts, such as `web-` for `web-[0-9]+`. Empty if none is known.
    #[must_use]
    pub fn start(&self) -> &str {
        match &self.0 {
            Repr::Shape(shape) => shape.start(),
            Repr::Program(program) => program.start(),
        }
    }
}

#[cfg(test)]
mod tests;
