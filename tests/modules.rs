//! The shape of `src`: `docs/developing/architecture.md` lists its folders, and each imports only from those above it. So do the
//! parts of the folders that gather several.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::{Path, PathBuf},
};

const ROOT: &str = env!("CARGO_MANIFEST_DIR");

const FILES_MAX: usize = 21;

/// The parts of a folder, each importing only from those before it.
const PARTS: [(&str, &str); 6] = [
    (
        "base",
        "durations clock tasks pauses random host_port sockets blocking shrink time_zones metrics logging storage",
    ),
    ("go", "text json url re2 yaml"),
    ("net", "settings trace tls http_client otlp web_file"),
    ("state", "alert_store outbox nflog silence replication"),
    (
        "pipeline",
        "inhibit notify parts routing grouping stages delivery views report dispatch intake coordination on_call",
    ),
    ("web", "access api ui server"),
];

/// The files on an alert's way through `pipeline`, each importing only from those before it.
const FILES: [(&str, &str); 5] = [
    ("routing", "tree plan"),
    ("grouping", "schedule members group timers finished groups target logs observer placement follow sweep"),
    ("stages", "mute content"),
    ("delivery", "attempt state episodes refusals queue pending permit wait send"),
    ("dispatch", "catch_up flush attempt runner"),
];

/// Folder and its place in the table.
fn layers() -> BTreeMap<String, usize> {
    let page = fs::read_to_string(Path::new(ROOT).join("docs/developing/architecture.md")).unwrap();
    let table = page.split("<!-- layers -->").nth(1).expect("the table of layers stands between two marks");
    let rows = table.lines().filter(|line| line.starts_with("| `"));
    let names = |(layer, row): (usize, &str)| {
        let cell = row.split('|').nth(1).unwrap();
        cell.split('`').skip(1).step_by(2).map(|name| (name.to_owned(), layer)).collect::<Vec<_>>()
    };
    rows.enumerate().flat_map(names).collect()
}

fn files(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    entries.flat_map(|path| if path.is_dir() { files(&path) } else { vec![path] }).collect()
}

/// The source without comments, and without what is only compiled for tests.
fn product_code(source: &str) -> String {
    let lines: Vec<&str> = source.lines().map(|line| line.split("//").next().unwrap()).collect();
    let mut code = String::new();
    let mut rest = lines.into_iter();
    while let Some(line) = rest.next() {
        if line.trim() != "#[cfg(test)]" {
            code.push_str(line);
            code.push('\n');
            continue;
        }
        // One item follows: up to a semicolon, or to the brace that closes it.
        let mut depth = 0_i32;
        for line in rest.by_ref() {
            depth +=
                i32::try_from(line.matches('{').count()).unwrap() - i32::try_from(line.matches('}').count()).unwrap();
            if depth == 0 && line.trim_end().ends_with([';', '}', ',']) {
                break;
            }
        }
    }
    code
}

/// The first two names of each path after `crate::`, also in lists of imports.
fn imports(code: &str) -> BTreeSet<(String, String)> {
    let mut found = BTreeSet::new();
    for (at, _) in code.match_indices("crate::") {
        for (folder, rest) in branches(&code[at + "crate::".len()..]) {
            let parts = rest.strip_prefix("::").map_or_else(|| vec![("", "")], branches);
            found.extend(parts.into_iter().map(|(part, _)| (folder.to_owned(), part.to_owned())));
        }
    }
    found
}

/// The name that a path begins with, or each name of a list in braces, with what follows it.
fn branches(text: &str) -> Vec<(&str, &str)> {
    fn name(text: &str) -> (&str, &str) {
        let text = text.trim_start();
        text.split_at(text.find(|c: char| !c.is_alphanumeric() && c != '_').unwrap_or(text.len()))
    }
    let Some(list) = text.strip_prefix('{') else { return vec![name(text)] };
    let (mut found, mut depth) = (vec![name(list)], 0);
    for (at, c) in list.char_indices() {
        match c {
            '{' => depth += 1,
            '}' if depth == 0 => break,
            '}' => depth -= 1,
            ',' if depth == 0 => found.push(name(&list[at + 1..])),
            _ => {}
        }
    }
    found.retain(|(name, _)| !name.is_empty());
    found
}

/// `None` if the folder's parts have no order.
fn place(folder: &str, part: &str) -> Option<usize> {
    let (_, parts) = PARTS.iter().find(|(name, _)| *name == folder)?;
    Some(parts.split(' ').position(|name| name == part).unwrap_or_else(|| panic!("PARTS lacks `{folder}::{part}`")))
}

#[test]
fn folders_import_only_from_those_above_them() {
    let layers = layers();
    let source = Path::new(ROOT).join("src");
    let (mut wrong, mut seen) = (Vec::new(), BTreeSet::new());
    for path in files(&source).iter().filter(|path| path.extension().is_some_and(|end| end == "rs")) {
        let inside = path.strip_prefix(&source).unwrap();
        let names: Vec<&str> = inside.iter().map(|name| name.to_str().unwrap().trim_end_matches(".rs")).collect();
        let is_test = names.iter().any(|name| matches!(*name, "tests" | "testing" | "goldens"));
        let (folder, part) = match names[..] {
            [folder, part, ..] if !is_test && folder != "bin" => (folder, part),
            _ => continue,
        };
        let own =
            *layers.get(folder).unwrap_or_else(|| panic!("docs/developing/architecture.md has no row for `{folder}`"));
        seen.insert(folder.to_owned());
        for (to_folder, to_part) in imports(&product_code(&fs::read_to_string(path).unwrap())) {
            let is_allowed = match to_folder == folder {
                true => part == "mod" || place(folder, &to_part) <= place(folder, part),
                false => layers.get(&to_folder).is_some_and(|layer| *layer < own),
            };
            if !is_allowed {
                wrong.push(format!("{} imports `{to_folder}::{to_part}`", inside.display()));
            }
        }
    }
    assert!(wrong.is_empty(), "against the order:\n{}", wrong.join("\n"));
    assert_eq!(seen, layers.into_keys().collect(), "the table names exactly the folders that exist");
}

#[test]
fn the_files_on_the_way_of_an_alert_import_in_one_direction() {
    for (folder, order) in FILES {
        let order: Vec<&str> = order.split(' ').collect();
        for entry in fs::read_dir(Path::new(ROOT).join("src/pipeline").join(folder)).unwrap() {
            let path = entry.unwrap().path();
            let name = path.file_stem().unwrap().to_str().unwrap();
            if matches!(name, "mod" | "tests") {
                continue;
            }
            let own = order
                .iter()
                .position(|known| *known == name)
                .unwrap_or_else(|| panic!("FILES lacks `{folder}::{name}`"));
            let code = product_code(&fs::read_to_string(&path).unwrap()).replace(&format!("{folder}::"), "super::");
            for (sibling, _) in code.match_indices("super::").flat_map(|(at, path)| branches(&code[at + path.len()..]))
            {
                assert!(order[..own].contains(&sibling), "`{folder}::{name}` imports `{sibling}`");
            }
        }
    }
}

#[test]
fn no_two_types_of_the_core_have_one_name() {
    let definition = regex::Regex::new(r"(?m)^(?:pub\S* )?(?:struct|enum|type|trait) (\w+)").unwrap();
    let (source, mut places) = (Path::new(ROOT).join("src"), BTreeMap::<String, Vec<PathBuf>>::new());
    let core =
        ["alert", "state/alert_store", "state/nflog", "pipeline"].map(|folder| files(&source.join(folder))).concat();
    for path in core.iter().filter(|path| !path.strip_prefix(&source).unwrap().to_string_lossy().contains("tests")) {
        for found in definition.captures_iter(&product_code(&fs::read_to_string(path).unwrap())) {
            places.entry(found[1].to_owned()).or_default().push(path.clone());
        }
    }
    assert!(places.contains_key("Phase"));
    places.retain(|_, paths| paths.len() > 1);
    assert_eq!(places, BTreeMap::new());
}

#[test]
fn no_folder_has_more_than_about_twenty_files() {
    let mut counts = BTreeMap::<PathBuf, usize>::new();
    for file in files(&Path::new(ROOT).join("src")) {
        *counts.entry(file.parent().unwrap().to_owned()).or_default() += 1;
    }
    counts.retain(|_, count| *count > FILES_MAX);
    assert_eq!(counts, BTreeMap::new());
}

#[test]
fn imports_are_found_in_every_form() {
    let code = "use crate::{\n    a::{b, c::d},\n    e,\n};\nuse crate::f::g;\n#[cfg(test)]\nmod tests {\n    use crate::h;\n}\nfn x() { crate::i::j() }";
    let found: Vec<_> =
        imports(&product_code(code)).into_iter().map(|(folder, part)| format!("{folder}:{part}")).collect();
    assert_eq!(found, ["a:b", "a:c", "e:", "f:g", "i:j"]);
}
