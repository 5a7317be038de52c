//! The shape of `src`: `docs/developing/architecture.md` lists its folders, and each imports only from those above it.
//! So do the parts of the folders that gather several, and the files of the pages and of `carillonctl`.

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
        "durations clock tasks pauses random host_port sockets blocking shrink spelling text time_zones files metrics \
         logging storage",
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
    ("routing", "tree mismatches watches plan"),
    (
        "grouping",
        "schedule account members group timers finished groups target logs observer joining placement follow sweep",
    ),
    ("stages", "mute content between_flushes"),
    (
        "delivery",
        "building_room attempt next_attempt state episodes refusals failed_first_attempts queue pending permit \
         wait send",
    ),
    ("dispatch", "catch_up undelivered flush attempt runner"),
];

/// The modules of a folder, each importing only from those before it. Names joined by `|` do not import each other.
/// `mod` is the folder's own file, and comes last unless it is named. A subfolder with several modules needs a row too.
const ORDERS: &[(&str, &str)] = &[
    (
        "web/ui",
        "times link_end html node_names paths address cookies csrf back request response form_body severities snapshot layout context \
         shared list changes alerts|silences|editor|why|report|cluster|routes|status|help",
    ),
    ("web/ui/snapshot", "shown peer_failures failing restored"),
    (
        "web/ui/shared",
        "naming distinct terms filter filter_field link_filter receivers search held annotation_text silence_text acknowledgements waits \
         cause forecast former strip paging",
    ),
    ("web/ui/shared/forecast", "flushes"),
    ("web/ui/list", "list_query grouping content folding texts title writer actions deliveries rows"),
    ("web/ui/changes", "heartbeats lines selection group_scopes done saving successor twins sight reschedule"),
    ("web/ui/alerts", "failing full doubt heartbeats overview empty_lists wall ticks live stream suggest"),
    ("web/ui/silences", "last_silenced search view expire linked acknowledge"),
    ("web/ui/editor", "untouched duration repeat subject preview editor_form conflict mod undo"),
    ("web/ui/why", "dropped decision_text checks outcomes story explanation incidents verdict ended steps why_search"),
    ("web/ui/report", "chart shift untold picture mod timeline"),
    ("web/ui/cluster", "reachability ready sharing"),
    ("web/ui/routes", "typed_labels"),
    ("web/ui/status", "receivers send_test"),
    (
        "carillonctl",
        "terminal table settings error model output parse args server nodes context configuration rehearsing past alert \
         silence receiver cluster doctor drill commands help arg_scanner complete command_line",
    ),
    (
        "carillonctl/configuration",
        "note explain heartbeats pagers lint loading origins own_functions template_check payload_quotes \
         unusable check_config config_show join migrate routes template",
    ),
    (
        "carillonctl/configuration/join",
        "findings part places files joined layout team_label fallback inhibition templates write",
    ),
    (
        "carillonctl/configuration/lint",
        "findings matchers bypassed contradiction earlier_routes fallback grouping missed_hours rules",
    ),
    ("carillonctl/rehearsing", "wording rendered settings destinations renames effects unsendable preview diff test"),
    (
        "carillonctl/rehearsing/diff",
        "space expressions inhibitions explanations hours pagers compare derived fallbacks sides",
    ),
    ("carillonctl/rehearsing/test", "file timeline results junit narrow judge"),
    ("carillonctl/past", "period near_matches why timeline report replay"),
    ("carillonctl/past/replay", "episodes relabel prometheus played comparison"),
    ("carillonctl/alert", "overview muted"),
    ("carillonctl/help", "tree examples page suggest"),
    ("carillonctl/silence", "query matched slips add update import"),
    ("carillonctl/doctor", "answers examine coverage next_steps show"),
    (
        "carillonctl/drill",
        "record run safety script verdict report show live webhook visit nodes signals leftovers conduct",
    ),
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

    let mut found = vec![name(list)];
    let mut depth = 0;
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

    let mut wrong = Vec::new();
    let mut seen = BTreeSet::new();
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
    let source = Path::new(ROOT).join("src");
    let mut places = BTreeMap::<String, Vec<PathBuf>>::new();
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

/// Each path that `text` begins with, with its lists in braces spread out.
fn spread(text: &str) -> Vec<Vec<&str>> {
    let mut paths = Vec::new();
    for (name, rest) in branches(text) {
        match rest.strip_prefix("::") {
            Some(rest) => paths.extend(spread(rest).into_iter().map(|tail| [vec![name], tail].concat())),
            None => paths.push(vec![name]),
        }
    }
    paths
}

/// The paths in the code of `module` that begin with `crate`, `super` or `self`, as seen from the crate's root.
fn absolute_paths<'a>(module: &[&'a str], code: &'a str) -> Vec<Vec<&'a str>> {
    let starts = ["crate::", "super::", "self::"].into_iter().flat_map(|word| code.match_indices(word));
    let continues_path = |before: &str| before.ends_with(|c: char| c.is_alphanumeric() || matches!(c, '_' | ':'));
    let whole = starts.filter(|(at, _)| !continues_path(&code[..*at]) && !code[..*at].ends_with("pub(in "));

    let mut paths = Vec::new();
    for relative in whole.flat_map(|(at, _)| spread(&code[at..])) {
        let mut path = module.to_vec();
        for name in relative {
            match name {
                "crate" => path.clear(),
                "super" => _ = path.pop(),
                "self" => {}
                name => path.push(name),
            }
        }
        paths.push(path);
    }
    paths
}

/// The place of a module in a row of [`ORDERS`].
fn rank(order: &str, name: &str) -> Option<usize> {
    order.split(' ').chain(["mod"]).position(|peers| peers.split('|').any(|peer| peer == name))
}

/// The modules of `folder` that the code of `module`, which lies within it, imports against `order`.
fn against_order<'a>(folder: &[&'a str], order: &str, module: &[&'a str], code: &'a str) -> BTreeSet<&'a str> {
    let own = module.get(folder.len()).copied().unwrap_or("mod");
    let own_rank = rank(order, own).unwrap_or_else(|| panic!("ORDERS lacks `{own}` in `{}`", folder.join("/")));

    let mut wrong = BTreeSet::new();
    for path in absolute_paths(module, code) {
        let Some(inside) = path.strip_prefix(folder) else { continue };
        // A name that is no module is an item of the folder's own file.
        let other = inside.first().copied().filter(|name| rank(order, name).is_some()).unwrap_or("mod");
        if other != own && rank(order, other) >= Some(own_rank) {
            wrong.insert(other);
        }
    }
    wrong
}

#[test]
fn the_pages_and_carillonctl_import_in_one_direction() {
    let source = Path::new(ROOT).join("src");
    let mut wrong = Vec::new();

    for path in ["web/ui", "carillonctl"].into_iter().flat_map(|top| files(&source.join(top))) {
        let Some(file) = path.strip_prefix(&source).unwrap().to_str().unwrap().strip_suffix(".rs") else { continue };
        let module: Vec<&str> = file.split('/').filter(|name| *name != "mod").collect();
        if module.iter().any(|name| matches!(*name, "tests" | "testing")) {
            continue;
        }

        let (parent, name) = file.rsplit_once('/').unwrap();
        assert!(name == "mod" || ORDERS.iter().any(|(folder, _)| *folder == parent), "ORDERS lacks `{parent}`");

        let code = product_code(&fs::read_to_string(&path).unwrap());
        for (folder, order) in ORDERS {
            let names: Vec<&str> = folder.split('/').collect();
            if module.starts_with(&names) {
                let others = against_order(&names, order, &module, &code);
                wrong.extend(others.iter().map(|other| format!("{file} imports {folder}/{other}")));
            }
        }
    }

    assert!(wrong.is_empty(), "against the order:\n{}", wrong.join("\n"));
}

#[test]
fn an_import_against_the_order_is_found_by_any_path() {
    for (code, expected) in [
        ("use super::{sibling, Item}; use crate::{other::high, top::low::{self, X}};", None),
        ("use crate::{other, top::{low, high::X}};", Some("high")),
        ("fn f() { super::super::peer::g() }", Some("peer")),
        ("use crate::top::Item;", Some("mod")),
        ("use super::super::*;", Some("mod")),
    ] {
        let wrong = against_order(&["top"], "low own|peer high", &["top", "own", "file"], code);
        assert_eq!(wrong, BTreeSet::from_iter(expected), "{code}");
    }
}

#[test]
fn no_template_turns_escaping_off() {
    let unescaped = regex::Regex::new(r#"(\||filter)\s*safe\b|escape\s*[=(]\s*"none""#).unwrap();
    for path in files(&Path::new(ROOT).join("src/web/ui")) {
        assert!(!unescaped.is_match(&fs::read_to_string(&path).unwrap()), "{}", path.display());
    }
}
