//! Helpers that walk clap's tree of commands: full names, subcommands and global flags.

use clap::{Arg, Command};

/// Returns the full name of `command`, such as `silence add`. Empty for the root command.
pub fn path(command: &Command) -> &str {
    command.get_bin_name().and_then(|name| name.split_once(' ')).map_or("", |(_, path)| path)
}

/// Returns all commands below `group` except `help`, each followed by its subcommands.
pub fn below(group: &Command) -> Vec<&Command> {
    let mut found = Vec::new();
    for command in group.get_subcommands().filter(|command| command.get_name() != "help") {
        found.push(command);
        found.extend(below(command));
    }
    found
}

/// Returns the commands below `group` that have no subcommands.
pub fn leaves(group: &Command) -> impl Iterator<Item = &Command> {
    below(group).into_iter().filter(|command| !command.has_subcommands())
}

/// Whether `flag` is a global flag, which all commands have.
pub fn is_global(tree: &Command, flag: &Arg) -> bool {
    flag.get_long().is_some_and(|name| tree.get_arguments().any(|global| global.get_long() == Some(name)))
}
