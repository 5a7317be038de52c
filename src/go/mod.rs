//! What Go's library does, where users can see the difference: JSON, URLs, YAML, quoting, times and durations
//! ([`text`]), and the syntax of regular expressions ([`re2`]). docs/developing/dependencies.md says why no crate does
//! it.

pub mod json;
pub mod re2;
pub mod text;
pub mod url;
pub mod yaml;
