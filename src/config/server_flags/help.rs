//! The help, the manual page and the shell completion, all made from the table of flags.
//!
//! Tools search `--help` for a flag, so each flag's line has the form and the indent that it has in Alertmanager.

use std::fmt::Write;

use super::flags::{
    FLAGS, Flag,
    Kind::{Bool, Duration, Repeated, Text},
};

#[derive(Clone, Copy, PartialEq, Eq)]
enum Section {
    General,
    Configuration,
    Storage,
    Alerts,
    Web,
    Access,
    Cluster,
    ClusterTimers,
    Shadow,
    Log,
    WithoutEffect,
}

/// The sections of `--help`, with their titles. The first title is the same as in Alertmanager's `--help`, because
/// scripts may search for it.
const SECTIONS: [(Section, &str); 11] = [
    (Section::General, "Flags"),
    (Section::Configuration, "Configuration"),
    (Section::Storage, "Storage"),
    (Section::Alerts, "Alerts and silences"),
    (Section::Web, "Web UI and API"),
    (Section::Access, "Users and rights"),
    (Section::Cluster, "Cluster"),
    (Section::ClusterTimers, "Cluster timers"),
    (Section::Shadow, "Shadow of an Alertmanager"),
    (Section::Log, "Log"),
    (Section::WithoutEffect, "Without effect"),
];

impl Section {
    fn of(flag: &Flag) -> Self {
        match flag.name.split_once('.').unwrap_or((flag.name, "")) {
            ("api" | "auto-gomemlimit", _) | ("web", "ui-path") => Section::WithoutEffect,
            ("config", _) => Section::Configuration,
            ("storage" | "data" | "decisions", _) => Section::Storage,
            ("alerts" | "dispatch" | "silences", _) => Section::Alerts,
            ("web", "trusted-proxy" | "user-header" | "groups-header" | "may-silence" | "enable-receiver-test") => {
                Section::Access
            }
            ("web", _) => Section::Web,
            ("cluster", _) if flag.kind == Duration => Section::ClusterTimers,
            ("cluster", _) => Section::Cluster,
            ("shadow", _) => Section::Shadow,
            ("log", _) => Section::Log,
            _ => Section::General,
        }
    }

    fn flags(self) -> impl Iterator<Item = &'static Flag> {
        FLAGS.iter().filter(move |flag| Section::of(flag) == self)
    }
}

/// The examples in `--help`, each as its purpose and its arguments.
const EXAMPLES: [(&str, &str); 4] = [
    (
        "Run one node, with the web UI at http://localhost:9093",
        "--config.file=alertmanager.yml --cluster.listen-address=",
    ),
    ("Run one of three nodes; the others are on the hosts b and c", "--cluster.peer=b:9094 --cluster.peer=c:9094"),
    ("Compare with a running Alertmanager, and send no notification", "--shadow.of=http://alertmanager:9093"),
    ("Try a cluster of three with sample alerts on this machine", "demo"),
];

const WIDTH: usize = 80;
const COLUMN: usize = 33;

/// Returns the text of `--help`. `program` is the name by which the program was called.
pub(super) fn of_server(program: &str) -> String {
    let mut text = format!("usage: {program} [<flags>]\n       {program} demo\n\nExamples:");
    for (purpose, line) in EXAMPLES {
        // Writing to a String cannot fail.
        let _ = write!(text, "\n  # {purpose}\n  {program} {line}\n");
    }

    for (section, title) in SECTIONS {
        let _ = write!(text, "\n{title}:\n");
        if section == Section::General {
            entry(&mut text, "  -h, --[no-]help", "Show this help.");
            entry(&mut text, "      --[no-]version", "Show the version.");
        }
        for flag in section.flags() {
            entry(&mut text, &format!("      {}", form(flag)), flag.help);
        }
    }
    text
}

const DEMO: &str = "\
Runs a cluster of three nodes on this machine, with a receiver that prints its
notifications. It needs no configuration, and takes no flags.

  1. An alert is posted to all three nodes, and is notified once.
  2. The node whose turn it is gets killed, and another one notifies.
  3. That node comes back, and nothing is repeated.

Then sample alerts fire until Ctrl-C. The demo prints links to the web UI, and
the commands with which you can post an alert or break the cluster yourself.

The nodes listen on free ports of 127.0.0.1. Their files are in
$TMPDIR/carillon-demo-PID (by default below /tmp). They are removed at the end,
unless the demo has failed.
";

/// Returns the text of `demo --help`.
pub(super) fn of_demo(program: &str) -> String {
    format!("usage: {program} demo\n\n{DEMO}\n`{program} --help` shows the flags of the server.\n")
}

fn form(flag: &Flag) -> String {
    match flag.kind {
        Bool(_) => format!("--[no-]{}", flag.name),
        Repeated if flag.default.is_empty() => format!("--{}={} ...", flag.name, flag.name.to_uppercase()),
        Repeated => format!("--{}={} ...", flag.name, flag.default),
        Text if !matches!(flag.name, "log.level" | "log.format" | "auto-gomemlimit.ratio") => {
            format!("--{}={:?}", flag.name, flag.default)
        }
        _ => format!("--{}={}", flag.name, flag.default),
    }
}

fn entry(text: &mut String, left: &str, help: &str) {
    text.push_str(left);
    let mut column = left.len();
    if column + 2 > COLUMN {
        text.push('\n');
        column = 0;
    }
    text.push_str(&" ".repeat(COLUMN - column));
    column = COLUMN;

    for (i, word) in help.split(' ').enumerate() {
        if i > 0 && column + 1 + word.len() > WIDTH {
            text.push('\n');
            text.push_str(&" ".repeat(COLUMN));
            column = COLUMN;
        } else if i > 0 {
            text.push(' ');
            column += 1;
        }
        text.push_str(word);
        column += word.len();
    }

    text.push('\n');
}

const MAN_PAGE_HEAD: &str = r".TH carillon 1
.SH NAME
carillon \- highly available replacement for Prometheus Alertmanager
.SH SYNOPSIS
\fBcarillon\fR [<flags>]
.br
\fBcarillon demo\fR
.SH DESCRIPTION
Groups, routes and silences alerts, and notifies receivers.
SIGHUP reloads the configuration, and SIGTERM stops the server.
\fBcarillon demo\fR runs a cluster of three nodes on this machine.
.SH OPTIONS
";

const MAN_PAGE_END: &str = r#".SH "EXIT STATUS"
.TP
0
The server was asked to stop.
.TP
1
The server could not start, or could not go on. The last line of its log says why.
.SH EXAMPLES
Run one node:
.IP
carillon \-\-config.file=alertmanager.yml \-\-cluster.listen\-address=
.PP
Run one of three nodes:
.IP
carillon \-\-config.file=alertmanager.yml \-\-cluster.peer=b:9094 \-\-cluster.peer=c:9094
.SH "SEE ALSO"
\fBcarillonctl\fR(1). Packages install the manual in /usr/share/doc/carillon.
"#;

/// Returns the manual page in troff format, for `--help-man`.
pub(super) fn man_page() -> String {
    let mut text = String::from(MAN_PAGE_HEAD);
    for (section, title) in SECTIONS {
        // Writing to a String cannot fail.
        if section != Section::General {
            let _ = writeln!(text, ".SS \"{title}\"");
        }
        for flag in section.flags() {
            let _ = write!(text, ".TP\n\\fB{}\\fR\n{}\n", form(flag).replace('-', "\\-"), flag.help);
        }
    }
    text + MAN_PAGE_END
}

/// Returns all long flags, one per line, for `--completion-bash`.
pub(super) fn names_for_completion() -> String {
    let mut text = String::from("--help\n--version\n");
    for flag in FLAGS {
        let _ = writeln!(text, "--{}", flag.name);
    }
    text
}

pub(super) const COMPLETION_BASH: &str = r#"_alertmanager_flags() {
    COMPREPLY=( $(compgen -W "$("${COMP_WORDS[0]}" --completion-bash)" -- "${COMP_WORDS[COMP_CWORD]}") )
    return 0
}
complete -F _alertmanager_flags -o default alertmanager carillon
"#;

pub(super) const COMPLETION_ZSH: &str = r#"#compdef alertmanager carillon
_carillon() {
    if compset -P '--*='; then
        _files
    else
        compadd -- $("${words[1]}" --completion-bash) || _files
    fi
}
if [[ $funcstack[1] == _carillon ]]; then
    _carillon "$@"
else
    compdef _carillon alertmanager carillon
fi
"#;

pub(super) const COMPLETION_FISH: &str = include_str!("completion.fish");

#[cfg(test)]
mod tests {
    use super::{
        super::{Command, Options, parse_as},
        *,
    };

    fn printed(program: &str, line: &str) -> String {
        match parse_as(program, line.split(' ').map(str::to_owned), "the version") {
            Ok(Command::Print(text)) => text,
            other => panic!("{line}: {other:?}"),
        }
    }

    #[test]
    fn the_help_begins_with_valid_examples_under_the_name_that_was_called() {
        for program in ["carillon", "alertmanager"] {
            let help = printed(program, "--help");
            let (head, _) = help.split_once("\nFlags:\n").unwrap();
            assert!(head.starts_with(&format!("usage: {program} [<flags>]\n")), "{head}");
            assert!(help.lines().all(|line| line.len() <= WIDTH), "{help}");

            let lines: Vec<&str> =
                head.lines().filter_map(|line| line.strip_prefix(&format!("  {program} "))).collect();
            assert_eq!(lines.len(), EXAMPLES.len(), "{head}");
            for line in lines.into_iter().filter(|line| *line != "demo") {
                assert!(Options::of_line(line).is_ok(), "{line}");
            }
        }
    }

    #[test]
    fn each_flag_is_in_one_section_of_the_help_and_of_the_man_page() {
        let help = printed("carillon", "-h");
        let man_page = man_page();
        for flag in FLAGS {
            let is_its_line = |line: &&str| format!("{line} ").starts_with(&format!("      {} ", form(flag)));
            assert_eq!(help.lines().filter(is_its_line).count(), 1, "{}", flag.name);
            assert_eq!(man_page.matches(&format!("\\fB{}\\fR", form(flag).replace('-', "\\-"))).count(), 1);
        }

        let section = |title: &str| help.split("\n\n").find(|section| section.starts_with(title)).unwrap();
        assert!(section("Cluster:").contains("--cluster.peer="));
        assert!(section("Cluster timers:").contains("--cluster.peer-timeout="));
        assert!(section("Without effect:").contains("--web.ui-path="));

        // A flag with a new prefix needs a section.
        assert_eq!(Vec::from_iter(Section::General.flags().map(|flag| flag.name)), ["enable-feature"]);
    }

    #[test]
    fn the_demo_has_its_own_help() {
        for line in ["demo --help", "demo -h", "demo --nope --help"] {
            let help = printed("am", line);
            assert!(help.starts_with("usage: am demo\n") && !help.contains("--config.file"), "{help}");
        }

        assert_eq!(printed("am", "demo --version"), "the version");
        assert_eq!(printed("am", "--cluster.label demo --help"), printed("am", "--help"));
    }
}
