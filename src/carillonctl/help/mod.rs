//! What leads a user to the right line: the `page` of each command with its `examples`, and what to `suggest` after a
//! mistake. All of it is made from the `tree` of commands.

pub mod examples;
pub mod page;
pub mod suggest;
pub mod tree;
