//! Checks docs/reference/configuration.md against the declared keys, their types and their defaults.

use super::schema::top::File;
use crate::go::yaml::{
    decode::{Blocks, Dump as _},
    emit::{Doc, to_text},
};

fn type_in_words(rust: &str) -> String {
    let inside = |outer: &str| rust.strip_circumfix(outer, '>').map(type_in_words);
    let list = || inside("Vec<").or_else(|| inside("Ranges<")).map(|item| format!("list of {item}"));
    let map = || inside("BTreeMap<String,").map(|value| format!("map of {value}"));

    let plain = match rust {
        "String" | "TlsVersion" | "Zone" | "Weekdays" | "DaysOfMonth" | "Months" | "Years" => "string",
        "bool" => "boolean",
        "i64" | "u64" | "f64" => "number",
        "PromDuration" | "GoDuration" | "PushoverDuration" => "duration",
        "SecretText" | "SecretUrl" => "secret",
        "HttpUrl" | "ProxyUrl" | "UrlText" => "URL",
        "HostPort" => "host:port",
        "MatcherList" => "list of matcher",
        "GroupBy" => "list of string",
        "Patterns" | "Parameters" => "map of string",
        "Headers" => "map of block",
        "JiraField" => "string or block",
        "Doc" => "any",
        _ => "block",
    };

    ["Option<", "Box<", "Arc<"]
        .into_iter()
        .find_map(inside)
        .or_else(list)
        .or_else(map)
        .unwrap_or_else(|| plain.to_owned())
}

fn default_in_words(rust: &str, default: &Doc) -> String {
    match default {
        Doc::Null if rust == "bool" => "`false`".to_owned(),
        Doc::Map(entries) if rust == "JiraField" => default_in_words(rust, &entries[0].1),
        Doc::Null | Doc::Map(_) => String::new(),
        Doc::Text(text) => format!("`{}`", text.replace('|', "\\|")),
        other => format!("`{}`", to_text(other).trim()),
    }
}

#[test]
fn the_reference_has_every_key_with_its_type_and_default() {
    let page =
        std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/docs/reference/configuration.md")).unwrap();
    let mut blocks = Blocks::new();
    File::describe(&mut blocks);

    let mut wrong = String::new();
    for (label, keys) in &blocks {
        let section =
            page.split("\n#").find(|section| section.trim_start_matches('#').starts_with(&format!(" {label}\n")));
        let rows: Vec<&str> = section.unwrap_or_default().lines().filter(|line| line.starts_with("| `")).collect();

        let row = |(key, rust, default): &(&str, &str, Doc)| {
            format!("| `{key}` | {} | {} |", type_in_words(&rust.replace(' ', "")), default_in_words(rust, default))
        };
        let expected: Vec<String> = keys.iter().map(row).collect();
        if rows.len() != expected.len() || !expected.iter().all(|start| rows.iter().any(|row| row.starts_with(start))) {
            wrong += &format!("## {label}\n{}\n", expected.join("\n"));
        }
    }

    assert!(wrong.is_empty() && blocks.len() > 50, "the rows of these sections should begin so:\n{wrong}");
}
