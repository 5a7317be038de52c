//! Shell completion, `--help-long` and `--help-man`, which are all generated from clap's tree of commands.

use std::fmt::Write as _;

use super::{
    arg_scanner::{ArgScanner, is_boolean},
    help::{
        examples,
        page::{self, about},
        tree::{leaves, path},
    },
};

/// The completion script for bash. It asks the program for candidates, so it stays valid when commands or flags change.
pub const BASH: &str = r#"_carillonctl_complete() {
    local word=${COMP_WORDS[COMP_CWORD]} rest=${COMP_LINE#*"${COMP_WORDS[0]}"} piece args=() last=-1 words
    # Bash splits words at = and :, so pieces without a space between them are joined again.
    for piece in "${COMP_WORDS[@]:1:COMP_CWORD}"; do
        if [[ $last -lt 0 || -z $piece || $rest != "$piece"* ]]; then
            last=$((last + 1))
        fi
        args[last]+=$piece
        rest=${rest#*"$piece"}
    done
    # Within --flag=value, only the value is completed.
    if [[ $last -ge 0 && ${args[last]} == --*=* && ${args[last]} != "$word" ]]; then
        word=${args[last]#*=}
        args=("${args[@]:0:last}" "${args[last]%%=*}" "$word")
    fi
    words=$("${COMP_WORDS[0]}" --completion-bash "${args[@]}" 2>/dev/null)
    COMPREPLY=( $(compgen -W "$words" -- "$word") )
    return 0
}
complete -F _carillonctl_complete -o default carillonctl
complete -F _carillonctl_complete -o default amtool
"#;

pub const ZSH: &str = r#"#compdef carillonctl amtool
_carillonctl() {
    local -a found
    found=(${(f)"$("${words[1]}" --completion-bash "${(@)words[2,$CURRENT]}" 2>/dev/null)"})
    compadd -a found
    if [[ $compstate[nmatches] -eq 0 && $words[$CURRENT] != -* ]]; then
        _files
    fi
}
if [[ $funcstack[1] == _carillonctl ]]; then
    _carillonctl "$@"
else
    compdef _carillonctl carillonctl amtool
fi
"#;

pub const FISH: &str = include_str!("completion.fish");

const MAN_PAGE_END: &str = r#".SH "EXIT STATUS"
.TP
0
The command succeeded, and what it checks holds.
.TP
1
A flag or a file is wrong, a server does not answer, or a check fails. Standard error says which.
.SH "SEE ALSO"
\fBcarillon\fR(1)
"#;

/// Returns the completions for the last of `args`, one per line. The shell filters them by what is typed already.
pub fn candidates(tree: &clap::Command, args: &[String]) -> String {
    let (last, before) = args.split_last().map_or(("", &[][..]), |(last, before)| (last.as_str(), before));
    let scanner = ArgScanner::scan(tree, before);

    let mut found = Vec::new();
    if let Some(flag) = scanner.open_flag {
        found.extend(values(flag));
    } else if last.starts_with('-') {
        let flags = scanner.command.get_arguments().filter(|arg| !arg.is_hide_set());
        for (name, switch) in flags.filter_map(|arg| Some((arg.get_long()?, is_boolean(arg)))) {
            found.push(format!("--{name}"));
            if switch && last.starts_with("--no") {
                found.push(format!("--no-{name}"));
            }
        }
    } else if scanner.positionals == 0 {
        found.extend(scanner.command.get_subcommands().map(|command| command.get_name().to_owned()));
        let choices = scanner.command.get_positionals().next().map(values);
        found.extend(choices.unwrap_or_default());
    }

    found.into_iter().fold(String::new(), |text, word| text + &word + "\n")
}

fn values(arg: &clap::Arg) -> Vec<String> {
    arg.get_possible_values().iter().map(|value| value.get_name().to_owned()).collect()
}

/// Returns the text of `--help-long`: the help pages of all commands.
pub fn long_help(tree: &clap::Command) -> String {
    let mut text = page::text(tree, tree);
    for command in leaves(tree) {
        // Writing to a String cannot fail.
        let _ = write!(text, "\n\n{}\n\n{}", path(command), page::text(tree, command));
    }
    text
}

/// Returns the text of `--help-man`: a man page in troff format.
pub fn man_page(tree: &clap::Command) -> String {
    let mut text = format!(
        ".TH carillonctl 1\n.SH \"NAME\"\ncarillonctl \\- command-line tool for Carillon and Alertmanager\n\
         .SH \"SYNOPSIS\"\n.TP\n\\fBcarillonctl [<flags>] <command> [<args> ...]\\fR\n\
         .SH \"DESCRIPTION\"\n{}\n.SH \"OPTIONS\"\n",
        troff(&about(tree))
    );
    flags(&mut text, tree, true);

    text.push_str(".SH \"COMMANDS\"\n");
    for command in leaves(tree) {
        let _ = write!(text, ".SS\n\\fB{}\\fR\n.PP\n{}\n", path(command), troff(&about(command)));
        example_lines(&mut text, command);
        flags(&mut text, command, false);
    }

    text.push_str(".SH \"EXAMPLES\"\n");
    example_lines(&mut text, tree);
    text + MAN_PAGE_END
}

fn example_lines(text: &mut String, command: &clap::Command) {
    for (purpose, line) in examples::of(command) {
        // troff would print a curly quote, which a shell does not accept.
        let line = troff(line).replace('\'', "\\(aq");
        let _ = write!(text, ".PP\n{}:\n.IP\n.nf\ncarillonctl {line}\n.fi\n", troff(purpose));
    }
}

fn flags(text: &mut String, command: &clap::Command, globals: bool) {
    let is_listed = |arg: &clap::Arg| !arg.is_hide_set() && arg.is_global_set() == globals && arg.get_id() != "help";

    for arg in command.get_arguments().filter(|arg| is_listed(arg)) {
        let Some(long) = arg.get_long() else { continue };
        let help = arg.get_help().map(ToString::to_string).unwrap_or_default();
        let _ = write!(text, ".TP\n\\fB--{}\\fR\n{}\n", troff(long), troff(&help));
    }
}

fn troff(text: &str) -> String {
    let escaped = text.replace('\\', "\\\\").replace('-', "\\-");
    escaped
        .lines()
        .map(|line| if line.starts_with(['.', '\'']) { format!("\\&{line}\n") } else { format!("{line}\n") })
        .collect::<String>()
        .trim_end()
        .to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::carillonctl::command_line::tree;

    fn after(args: &[&str]) -> Vec<String> {
        let args: Vec<String> = args.iter().map(|arg| (*arg).to_owned()).collect();
        candidates(&tree(), &args).lines().map(str::to_owned).collect()
    }

    #[test]
    fn commands_are_completed() {
        assert!(after(&[""]).contains(&"check-config".to_owned()));

        let silence = after(&["silence", ""]);
        assert!(
            ["add", "expire", "import", "query", "update"].iter().all(|name| silence.contains(&(*name).to_owned()))
        );
        assert!(after(&["silence", "add", "x=1", ""]).is_empty());
        assert_eq!(after(&["completion", ""]), ["bash", "zsh", "fish"]);
    }

    #[test]
    fn flags_and_their_values_are_completed() {
        let query = after(&["silence", "query", "--"]);
        assert!(query.contains(&"--within".to_owned()) && query.contains(&"--output".to_owned()));
        assert!(!query.contains(&"--comment".to_owned()));

        assert!(after(&["--no"]).contains(&"--no-version-check".to_owned()));
        assert_eq!(after(&["alert", "-o", ""]), ["simple", "extended", "json"]);
        assert_eq!(after(&["--output", ""]), ["simple", "extended", "json"]);
    }

    #[test]
    fn the_man_page_lists_subcommands_and_omits_the_help_flag() {
        let page = man_page(&tree());
        assert!(page.contains("\\fBsilence import\\fR") && !page.contains("\\-\\-help"));
    }
}
