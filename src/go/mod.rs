//! Reimplements the parts of Go's libraries whose behaviour users can see: JSON, URLs, YAML, quoting, times and
//! durations ([`text`]), and the syntax of regular expressions ([`re2`]). docs/developing/dependencies.md says why no
//! existing crate is used.

pub mod json;
pub mod re2;
pub mod text;
pub mod url;
pub mod yaml;
