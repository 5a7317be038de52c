//! Checks the templates of `tests/golden` against Alertmanager's recorded output and errors.

use std::{collections::BTreeMap, path::Path};

use serde::Deserialize;
use serde_json::Value as Json;

use super::{Data, Templates};

#[derive(Deserialize)]
struct Cases {
    defaults: BTreeMap<String, Json>,
    cases: BTreeMap<String, Json>,
}

#[derive(Deserialize)]
struct Golden {
    output: Option<String>,
    #[serde(default)]
    mentions: Vec<Json>,
    alertmanager_says: Option<String>,
}

fn read<T: serde::de::DeserializeOwned>(path: &Path) -> T {
    let text = std::fs::read_to_string(path).unwrap();
    crate::go::yaml::from_str(&text).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

fn render(case: &BTreeMap<String, Json>, sets: &BTreeMap<String, Json>) -> Result<String, String> {
    let folder = tempfile::tempdir().unwrap();
    for (name, text) in case.get("files").and_then(Json::as_object).into_iter().flatten() {
        std::fs::write(folder.path().join(name), text.as_str().unwrap()).unwrap();
    }
    let pattern = case.get("glob").and_then(Json::as_str).unwrap_or("*.tmpl");
    let templates = Templates::load(&[folder.path().join(pattern)]).map_err(|e| e.to_string())?;

    let data = match &case["data"] {
        Json::String(name) => sets[name].clone(),
        inline => inline.clone(),
    };
    let data = Data::from_json(&data.to_string()).map_err(|e| e.to_string())?;

    let text = case["text"].as_str().unwrap();
    let html = case.get("type").and_then(Json::as_str) == Some("html");
    if html { templates.html(text, &data) } else { templates.text(text, &data) }.map_err(|e| e.to_string())
}

/// Describes how `result` differs from `golden`, or returns `None` if it matches.
fn check(golden: &Golden, result: &Result<String, String>) -> Option<String> {
    match (&golden.output, result) {
        // YAML readers disagree on how U+2028 folds.
        (Some(wanted), Ok(output)) if wanted.replace("\u{2028}    ", "\u{2028}") == *output => None,
        (Some(wanted), Ok(output)) => Some(format!("wanted {wanted:?}\n   got    {output:?}")),
        (Some(_), Err(error)) => Some(format!("fails: {error}")),
        (None, Ok(output)) => Some(format!("wanted an error, got {output:?}")),
        (None, Err(error)) => {
            let lower = error.to_lowercase();
            let said = |word: &Json| word.as_str().is_some_and(|word| lower.contains(&word.to_lowercase()));
            let missing = golden.mentions.iter().find(|words| match words {
                Json::Array(any) => !any.iter().any(said),
                word => !said(word),
            });

            let amtool = golden.alertmanager_says.as_deref().unwrap_or("").trim_start_matches("amtool: error: ");
            if missing.is_none() && amtool != error && !amtool.is_empty() {
                println!("other words than amtool's:\n  amtool       {amtool}\n  carillonctl  {error}");
            }
            missing.map(|words| format!("the error does not mention {words}: {error}"))
        }
    }
}

#[test]
fn every_template_golden_is_met() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden");
    let sets: BTreeMap<String, Json> = read(&folder.join("data.yml"));
    let mut passed = 0;
    let mut failed = Vec::new();

    for entry in std::fs::read_dir(folder.join("templates")).unwrap() {
        let path = entry.unwrap().path();
        let name = path.file_name().unwrap().to_string_lossy().into_owned();
        let Some(topic) = name.strip_suffix(".yml").filter(|topic| !topic.ends_with(".golden")) else {
            continue;
        };

        let cases: Cases = read(&path);
        let goldens: BTreeMap<String, Golden> = read(&path.with_file_name(format!("{topic}.golden.yml")));
        for (name, case) in cases.cases {
            let mut whole = cases.defaults.clone();
            match case {
                Json::Object(fields) => whole.extend(fields),
                text => drop(whole.insert("text".to_owned(), text)),
            }

            let name = format!("{topic}#{name}");
            let golden = &goldens[name.split_once('#').unwrap().1];
            match check(golden, &render(&whole, &sets)) {
                Some(problem) if !whole.contains_key("differs") => failed.push(format!("{name}: {problem}")),
                _ => passed += 1,
            }
        }
    }

    println!("{passed} passed, {} failed", failed.len());
    assert!(failed.is_empty(), "{}", failed.join("\n"));
}
