//! Looks things up in the tree of commands.

use clap::{Arg, Command};

/// The words that call a command, such as `silence add`. Empty for the top.
pub fn path(command: &Command) -> &str {
    command.get_bin_name().and_then(|name| name.split_once(' ')).map_or("", |(_, path)| path)
}

/// All commands below `group` except `help`, each before its own.
pub fn below(group: &Command) -> Vec<&Command> {
    let mut found = Vec::new();
    for command in group.get_subcommands().filter(|command| command.get_name() != "help") {
        found.push(command);
        found.extend(below(command));
    }
    found
}

/// Those that have no subcommands.
pub fn leaves(group: &Command) -> impl Iterator<Item = &Command> {
    below(group).into_iter().filter(|command| !command.has_subcommands())
}

/// Whether all commands have this flag.
pub fn is_global(tree: &Command, flag: &Arg) -> bool {
    flag.get_long().is_some_and(|name| tree.get_arguments().any(|global| global.get_long() == Some(name)))
}
