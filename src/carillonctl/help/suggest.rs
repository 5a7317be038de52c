//! Hints for an unknown command, an unknown flag, and an invalid duration.

use clap::{
    Arg, Command,
    error::{ContextKind, ErrorKind},
};

use super::tree::{below, leaves, path};
use crate::{base::spelling::nearest, config::server_flags::duration_hint};

/// The names of commands, each with the synonyms that other tools use for it. They serve for "did you mean" hints.
const OTHER_NAMES: [(&str, &[&str]); 7] = [
    ("query", &["list", "ls", "get", "show", "view", "search"]),
    ("show", &["list", "ls", "get", "view", "status"]),
    ("add", &["create", "new", "post", "send"]),
    ("expire", &["delete", "del", "remove", "rm", "end", "cancel"]),
    ("update", &["edit", "extend", "change"]),
    ("check-config", &["validate", "lint"]),
    ("silence", &["mute", "ack"]),
];

/// Returns a "did you mean" hint if `word` is a synonym or a misspelling of a command below `group`.
pub fn command(group: &Command, word: &str) -> Option<String> {
    let is_matcher = word.contains(['=', '~']);
    if is_matcher {
        return None;
    }

    let all = below(group);
    let own = || group.get_subcommands();
    let is_called = |command: &&Command| is_called(command, word);

    let mut meant: Vec<&Command> = own().filter(is_called).collect();
    if meant.is_empty() {
        meant = all.iter().copied().filter(is_called).collect();
    }
    if meant.is_empty() {
        let name = nearest(word, own().chain(all.iter().copied()).map(Command::get_name))?;
        meant.extend(own().chain(all.iter().copied()).find(|command| command.get_name() == name));
    }

    Some(format!("did you mean {}?", listed(&meant)))
}

fn is_called(command: &Command, word: &str) -> bool {
    let name = command.get_name();
    name == word || OTHER_NAMES.iter().any(|(ours, others)| *ours == name && others.contains(&word))
}

/// Returns a hint for the flag `--name`, which `command` does not have: a similar flag, or the commands that do have
/// it.
pub fn long_flag(tree: &Command, command: &Command, name: &str) -> Option<String> {
    let similar = similar_flag(command, name).map(|meant| format!("did you mean `--{meant}`?"));
    let elsewhere = owners(tree, &format!("--{name}"), |flag| flag.get_long() == Some(name));

    match (similar, elsewhere) {
        (Some(similar), Some(elsewhere)) => Some(format!("{similar} {elsewhere}")),
        (similar, elsewhere) => similar.or(elsewhere),
    }
}

/// Returns a hint for the unknown short flag `short` in the argument `-word`, which may be a long flag typed with one
/// dash.
pub fn short_flag(tree: &Command, command: &Command, short: char, word: &str) -> Option<String> {
    let name = word.split_once('=').map_or(word, |(name, _)| name);
    if name.len() > 2
        && let Some(meant) = similar_flag(command, name)
    {
        return Some(format!("did you mean `--{meant}`?"));
    }

    owners(tree, &format!("-{short}"), |flag| flag.get_short() == Some(short))
}

fn similar_flag(command: &Command, name: &str) -> Option<String> {
    let names = || command.get_arguments().filter_map(Arg::get_long);
    let switches = command.get_arguments().filter(|flag| flag.is_require_equals_set()).filter_map(Arg::get_long);
    if let Some(switch) = name.strip_prefix("no-").and_then(|name| nearest(name, switches)) {
        return Some(format!("no-{switch}"));
    }

    let ends_with_it = |known: &&str| known.rsplit(['.', '-']).next() == Some(name);
    let meant = nearest(name, names()).or_else(|| names().find(ends_with_it))?;
    Some(meant.to_owned())
}

/// Returns a hint on which commands accept the flag that the user wrote as `typed`, or `None` if none does. `fits`
/// recognises that flag among a command's arguments.
fn owners(tree: &Command, typed: &str, fits: impl Fn(&Arg) -> bool) -> Option<String> {
    let owners: Vec<&Command> = leaves(tree).filter(|command| command.get_arguments().any(&fits)).collect();
    if owners.is_empty() {
        return None;
    }
    Some(format!("`{typed}` goes after {}.", listed(&owners)))
}

/// Returns a hint on the format of durations if `error` is about an invalid value of a duration flag.
pub fn duration(error: &clap::Error) -> Option<String> {
    let usage = error.get(ContextKind::InvalidArg)?.to_string();
    let name = usage.strip_circumfix("--", " <DURATION>")?;
    (error.kind() == ErrorKind::ValueValidation).then(|| duration_hint(name))
}

/// Returns the generic hint that points to the `--help` of `command`.
pub fn help(command: &Command) -> String {
    let line = format!("{} --help", path(command));
    format!("`{}` shows examples.", line.trim_start())
}

fn listed(commands: &[&Command]) -> String {
    let names: Vec<String> = commands.iter().map(|command| format!("`{}`", path(command))).collect();
    names.join(" or ")
}
