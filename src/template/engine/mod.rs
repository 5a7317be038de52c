//! Implements Go's template language. Alertmanager's own functions and built-in templates are in the parent module.
//!
//! `lex` and `parse` build the syntax tree, which `ast` defines. `exec` and `expression` execute it. `value` defines
//! the values, `members` their fields and methods, `builtins` Go's functions, and `format` Go's `fmt`. `html` has the
//! crate `gotmpl` escape each printed value for its context.

pub(super) mod ast;
pub(super) mod builtins;
pub(super) mod compare;
pub(super) mod exec;
pub(super) mod expression;
pub(super) mod floats;
pub(super) mod format;
pub(super) mod html;
pub(super) mod lex;
pub(super) mod limits;
pub(super) mod members;
pub(super) mod numbers;
pub(super) mod params;
pub(super) mod parse;
pub(super) mod reach;
pub(super) mod value;
pub(super) mod verbs;
