//! Traces the lines of a joined configuration to the files that they came from, by the comments that `config join` has
//! written there.

use std::{cell::LazyCell, collections::HashMap};

use super::note::Note;
use crate::{
    alert::matcher::{ParseMode, parse_with_notice},
    config::places::places,
};

/// The first line of a joined configuration.
pub const HEADING: &str = "# Made by `carillonctl config join`. Change its parts, and not this file.";

/// Adds the name of its part to each of `notes` about `text`, if that is a joined configuration.
pub fn name_parts<'n>(text: &str, notes: impl Iterator<Item = &'n mut Note>, mode: ParseMode) {
    if !text.lines().any(|line| line == HEADING) {
        return;
    }

    let parts = parts_by_line(text);
    let of_matchers = LazyCell::new(|| lines_by_notice(text, mode));
    for note in notes {
        // The loader's warnings are plain texts, of which only some begin with their line.
        let in_text = || note.what.strip_prefix("line ")?.split_once(':')?.0.parse().ok();
        let line = note.line.or_else(in_text).or_else(|| of_matchers.get(&note.what).copied());

        if let Some(Some(part)) = line.and_then(|line| parts.get((line as usize).checked_sub(1)?)) {
            note.what = format!("{} (from {part})", note.what);
        }
    }
}

/// Returns the part of each line. A comment names the part of the items that follow it in a list.
fn parts_by_line(text: &str) -> Vec<Option<&str>> {
    let mut parts = Vec::new();
    // The part whose items are being read, and the indentation of their dashes.
    let mut current: Option<(&str, usize)> = None;
    let mut lines = text.lines().peekable();
    while let Some(line) = lines.next() {
        let content = line.trim_start_matches(' ');
        let indent = line.len() - content.len();

        let is_within_item = content.is_empty() || current.is_some_and(|(_, own)| indent > own);
        if !is_within_item && !content.starts_with('-') {
            let heads_items = lines.peek().is_some_and(|next| next.get(indent..).is_some_and(|it| it.starts_with('-')));
            current = content.strip_prefix("# ").filter(|_| heads_items).map(|part| (part, indent));
        }
        parts.push(current.map(|(part, _)| part));
    }
    parts
}

/// Returns the line of each matcher that the two parsers read differently, by the warning about it.
fn lines_by_notice(text: &str, mode: ParseMode) -> HashMap<String, u32> {
    let matchers = places(text).into_iter().filter(|place| place.path.contains("matchers["));
    matchers
        .filter_map(|place| Some((parse_with_notice(mode, &place.value).ok()?.notice?.to_string(), place.line)))
        .collect()
}

#[cfg(test)]
mod tests {
    use crate::carillonctl::testing::ctl;

    /// Joins `team` as `pay.yml` between two other teams, and returns what `check-config` says of the result.
    fn checked(main: &str, team: &str) -> String {
        let other = |name: &str| {
            format!("route:\n  match: {{team: {name}}}\n  labels:\n    text: |\n      # other.yml\n      - a\n")
        };
        let main = format!("route: {{receiver: rest}}\nreceivers: [{{name: rest}}]\n{main}");
        let files = [("main.yml", &*main), ("db.yml", &*other("db")), ("pay.yml", team), ("web.yml", &*other("web"))];

        let (joined, is_joined) = ctl("config join DIR/main.yml DIR/db.yml DIR/pay.yml DIR/web.yml", &files);
        assert!(is_joined, "{joined}");
        ctl("check-config -o json DIR/joined", &[("joined", &joined.replace('\n', "\r\n"))]).0
    }

    #[test]
    fn an_error_or_a_warning_in_a_joined_file_names_the_teams_file() {
        for team in [
            "receivers: [{name: pay, webhook_configs: [{url: 'http://x/', send_resolve: true}]}]",
            "receivers:\n- name: pay\n  labels:\n    text: |\n      # other.yml\n      - a\n\n      b\n  nonsense: 1",
            "receivers: [{name: unused}]",
            "route: {matchers: [team=pay], receiver: absent}",
            "route: {matchers: [team=pay], routes: [{group_wait: soon}]}",
            "route: {matchers: [team=pay, 'a=b c']}",
            "route: {matchers: [team=pay]}\ninhibit_rules: [{source_matchers: [a=1, a=2], target_matchers: [b=1]}]",
            "time_intervals: [{name: t, time_intervals: [{weekdays: [noday]}]}]",
            "templates: [absent/*.tmpl]",
        ] {
            let text = checked("", team);
            assert!(text.contains("(from pay.yml)"), "{team}: {text}");
            assert_eq!(text.matches("(from ").count(), text.matches("(from pay.yml)").count(), "{team}: {text}");
        }
    }

    #[test]
    fn a_template_that_does_not_parse_is_named_with_its_directory_and_its_team() {
        let parts = [
            ("main.yml", "route: {receiver: rest}\nreceivers: [{name: rest}]"),
            ("a.yml", "templates: [a/t.tmpl]"),
            ("b.yml", "templates: [b/*.tmpl]"),
        ];
        let (joined, _) = ctl("config join DIR/main.yml DIR/a.yml DIR/b.yml", &parts);

        let files = [("joined", &*joined), ("a/t.tmpl", ""), ("b/t.tmpl", "{{ define `b` }}")];
        let (text, passes) = ctl("check-config -o json DIR/joined", &files);
        assert!(!passes && text.contains("b/t.tmpl cannot be loaded") && text.contains("(from b.yml)"), "{text}");
        assert!(!text.contains("a.yml"), "{text}");
    }

    #[test]
    fn a_key_of_the_main_file_is_not_blamed_on_the_team_before_it() {
        let text = checked("global: {resolve_timeout: soon}", "receivers: [{name: pay}]");
        assert!(text.contains("resolve_timeout") && !text.contains("(from "), "{text}");
    }
}
