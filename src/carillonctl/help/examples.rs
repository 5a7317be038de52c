//! The usage examples of all commands. A test in `command_line` checks that each of them parses.

use clap::Command;

use super::tree::{leaves, path};

/// The commands whose first example is shown in the top-level help.
const EVERYDAY: [&str; 4] = ["alert query", "silence add", "why", "diff"];

/// An example: its description, and the command line without the program's name.
pub type Example = (&'static str, &'static str);

pub const ALL: &[Example] = &[
    ("List the alerts that fire and are not muted", "alert query --alertmanager.url=http://localhost:9093"),
    ("List the silenced and inhibited alerts of a team", "alert query --silenced --inhibited team=db"),
    ("Find alerts by name and labels, for a script", "alert query DiskFull 'instance=~db-.*' -o json"),
    (
        "Post an alert, which is notified like any other",
        r#"alert add DiskFull instance=db-1 --annotation='summary="/var is full"'"#,
    ),
    ("Silence an alert for two hours", "silence add DiskFull instance=db-1 -d 2h -c 'disk ordered'"),
    ("Show which alerts a silence would mute", "silence add 'instance=~db-.*' --dry-run"),
    (
        "Acknowledge it: Carillon extends the silence while the alert fires",
        "silence add DiskFull instance=db-1 -d 15m -c 'ACK! looking into it'",
    ),
    (
        "Have Carillon silence the same hours every week",
        "silence add 'host=~db.*' -c 'EVERY! tuesday 02:00-04:00 Europe/Berlin patch night'",
    ),
    ("List the silences that have not ended", "silence query"),
    ("List those of one author that end within eight hours", "silence query --created-by=ana --within=8h"),
    ("End a silence, by the id that `silence query` shows", "silence expire 6f1c0a52-8d3e-4b7a-9c41-2e5d7f90b318"),
    ("Let a silence last for three days from its start", "silence update 6f1c0a52-8d3e-4b7a-9c41-2e5d7f90b318 -d 3d"),
    ("Add the silences that `silence query -o json` has printed", "silence import silences.json"),
    ("Check a file and its templates", "check-config alertmanager.yml"),
    ("Fail for warnings too, except for one kind", "check-config --strict --ignore=unused-receiver alertmanager.yml"),
    ("Show the peers of a node", "cluster show -o extended"),
    ("Look for problems between three nodes", "cluster doctor http://am-1:9093 http://am-2:9093 http://am-3:9093"),
    (
        "Have each node send a real test notification",
        "cluster doctor --receiver=chat http://am-1:9093 http://am-2:9093",
    ),
    (
        "Test three nodes for five minutes, while you kill them",
        "cluster drill --listen=:9099 http://am-1:9093 http://am-2:9093 http://am-3:9093",
    ),
    (
        "Test the pods behind a headless Service through a rollout",
        "cluster drill --listen=:9099 --duration=10m dns+http://carillon-headless:9093",
    ),
    ("Print the running configuration", "config show"),
    ("Draw the routes of a file", "config routes show --config.file=alertmanager.yml"),
    ("Show the way of an alert through the running routes", "config routes test --tree team=db severity=critical"),
    (
        "Fail unless a file sends it to the pager alone",
        "config routes test --config.file=alertmanager.yml --verify.receivers=pager team=db",
    ),
    (
        "Write one configuration from the files of two teams",
        "config join --write=alertmanager.yml main.yml db.yml web.yml",
    ),
    (
        "Expand a template with the built-in example data",
        r#"template render --template.glob='*.tmpl' --template.text='{{ template "title" . }}'"#,
    ),
    ("Show what a receiver would be sent", "receiver test pager --dry-run"),
    ("Send it a test notification", "receiver test pager severity=critical"),
    ("Close the incident that this has opened", "receiver test pager severity=critical --resolved"),
    ("Run the tests of a file", "test routing.test.yml"),
    ("Run some of them, and write the results for CI", "test --run=night --junit=results.xml routing.test.yml"),
    ("Fail if a change loses, reroutes or delays a notification", "diff --exit-code old.yml alertmanager.yml"),
    ("Compare a file with the running configuration", "diff alertmanager.yml"),
    (
        "Show the notifications for an alert",
        "preview --config.file=alertmanager.yml DiskFull team=db severity=critical",
    ),
    (
        "Write a receiver's mails into a directory, as HTML",
        "preview --config.file=alertmanager.yml --receiver=mail --html=out DiskFull",
    ),
    ("Find out whether somebody was notified, and why", "why DiskFull instance=db-1"),
    ("Show all its events of the last two days", "why DiskFull instance=db-1 --since=2d"),
    ("Show what happened in a data centre in the last three hours", "timeline dc=fra --since=3h"),
    ("Count the last week's notifications by team", "report --by=team"),
    ("Print the last 12 hours as text to hand over", "report --shift"),
    (
        "Show what a file would have sent in the last week",
        "replay --prometheus.url=http://localhost:9090 alertmanager.yml",
    ),
    (
        "Show what a change would have done in the last day",
        "replay --prometheus.url=http://localhost:9090 --since=1d old.yml alertmanager.yml",
    ),
    (
        "Check an installation, with the flags that Alertmanager is started with",
        "migrate --config.file=alertmanager.yml --storage.path=/var/lib/alertmanager",
    ),
    ("Print the script for bash, which `source <(…)` loads", "completion bash"),
    ("Show Carillon's version, and that of the amtool that it corresponds to", "version"),
];

/// Returns the examples for the help page of `command`. A group of commands gets the first example of each subcommand.
pub fn of(command: &Command) -> Vec<Example> {
    if path(command).is_empty() {
        return EVERYDAY.iter().filter_map(|path| calling(path).next()).collect();
    }
    if command.has_subcommands() {
        return leaves(command).filter_map(|leaf| calling(path(leaf)).next()).collect();
    }
    calling(path(command)).collect()
}

fn calling(path: &str) -> impl Iterator<Item = Example> {
    let start = format!("{path} ");
    ALL.iter().copied().filter(move |(_, line)| *line == path || line.starts_with(&start))
}
