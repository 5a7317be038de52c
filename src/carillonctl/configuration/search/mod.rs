//! Searches for example alerts that satisfy some matchers and not others, for `diff` and `config join`.

pub mod expressions;
pub mod inhibitions;
pub mod space;
