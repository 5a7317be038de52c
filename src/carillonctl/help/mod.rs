//! Help for the command line: the help `page` of each command, its `examples`, and the hints that `suggest` gives after
//! a mistake. `tree` has helpers to look up commands.

pub mod examples;
pub mod page;
pub mod suggest;
pub mod tree;
