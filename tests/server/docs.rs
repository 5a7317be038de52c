//! Links in Markdown files resolve, and the repository paths that pages and comments cite exist.

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
};

const ROOT: &str = env!("CARGO_MANIFEST_DIR");

/// The directories that are checked. A word that starts with one of them and a slash is taken for a path.
const DIRECTORIES: [&str; 6] = [".ci", "config", "deploy", "docs", "src", "tests"];

fn entries(directory: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path())
}

fn files_below(directory: &Path) -> Vec<PathBuf> {
    entries(directory).flat_map(|path| if path.is_dir() { files_below(&path) } else { vec![path] }).collect()
}

/// The repository's text files, with their contents.
fn text_files() -> impl Iterator<Item = (PathBuf, String)> {
    let root = Path::new(ROOT);
    let paths = entries(root).chain(DIRECTORIES.iter().flat_map(|name| files_below(&root.join(name))));
    paths.filter_map(|path| fs::read_to_string(&path).ok().map(|text| (path, text)))
}

fn extension(path: &Path) -> &str {
    path.extension().and_then(|extension| extension.to_str()).unwrap_or("")
}

/// The lines of a page outside fenced code blocks, numbered from 1.
fn prose(page: &str) -> impl Iterator<Item = (usize, &str)> {
    let mut fenced = false;
    (1..).zip(page.lines()).filter(move |(_, line)| {
        fenced ^= line.trim_start().starts_with("```");
        !fenced
    })
}

/// The anchors that a page sets itself, and those that GitHub gives its headings.
fn anchors(page: &str) -> BTreeSet<String> {
    let explicit = prose(page).filter_map(|(_, line)| line.strip_circumfix("<a id=\"", "\"></a>"));
    let mut anchors: BTreeSet<String> = explicit.map(str::to_owned).collect();

    for (_, line) in prose(page).filter(|(_, line)| line.starts_with('#')) {
        let mut name = line.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
        name.retain(|c| c.is_alphanumeric() || "-_".contains(c));
        let mut anchor = name.clone();
        let mut repeats = 0;
        while !anchors.insert(anchor) {
            repeats += 1;
            anchor = format!("{name}-{repeats}");
        }
    }
    anchors
}

/// The targets of a line's relative links, except in code spans.
fn links(line: &str) -> Vec<&str> {
    let starts = line.split('`').step_by(2).flat_map(|text| text.split("](").skip(1));
    starts.filter_map(|rest| rest.split([')', ' ']).next()).filter(|target| !target.contains(':')).collect()
}

fn link_resolves(page: &Path, link: &str) -> bool {
    let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
    let target = if file.is_empty() { page.to_owned() } else { page.parent().unwrap().join(file) };
    if anchor.is_empty() {
        return target.exists();
    }
    fs::read_to_string(target).is_ok_and(|text| anchors(&text).contains(anchor))
}

/// The part of a line that may cite paths: all of it in a page, otherwise its comment.
fn commentary<'a>(file: &Path, line: &'a str) -> &'a str {
    let markers: &[&str] = match extension(file) {
        "md" => return line,
        "rs" | "js" | "css" => &["// ", "//! ", "/* "],
        "json" | "txt" => &[],
        _ => &["# ", "\"\"\""],
    };
    markers.iter().find_map(|marker| line.split_once(marker)).map_or("", |(_, comment)| comment)
}

/// The paths in a text. Of a pattern (with `*`, `{`, `<` or `NAME`), only the directory before it is returned.
fn cited_paths(text: &str) -> Vec<&str> {
    text.split(|c: char| !c.is_ascii_alphanumeric() && !"/-_.*{<".contains(c))
        .map(|word| word.trim_end_matches('.'))
        .filter_map(|word| match word.find(['*', '{', '<']).or_else(|| word.find("NAME")) {
            Some(pattern) => word[..pattern].rfind('/').map(|slash| &word[..=slash]),
            None => Some(word),
        })
        .filter(|word| !word.starts_with("//"))
        .filter(|word| {
            extension(Path::new(word)) == "md"
                || word.split_once('/').is_some_and(|(first, _)| DIRECTORIES.contains(&first))
        })
        .collect()
}

/// A cited path may be relative to any directory between the citing file and the root.
fn path_exists(file: &Path, cited: &str) -> bool {
    let mut bases = file.ancestors().skip(1).take_while(|base| base.starts_with(ROOT));
    !cited.starts_with('/') && bases.any(|base| base.join(cited).exists())
}

#[test]
fn no_link_is_dead_in_the_manual_of_a_package() {
    let script = fs::read_to_string(Path::new(ROOT).join("deploy/packages/build")).unwrap();
    let (_, function) = script.split_once("stage_manual() {").unwrap();
    let (steps, _) = function.split_once("\n}").unwrap();

    let root = tempfile::tempdir().unwrap();
    let mut stage = std::process::Command::new("bash");
    stage.args(["-ec", steps, "stage", "manual"]).env("root", root.path()).env("repo", ROOT);
    assert!(stage.env("here", Path::new(ROOT).join("deploy/packages")).status().unwrap().success());

    let mut checked = 0;
    for page in files_below(root.path()).iter().filter(|path| extension(path) == "md") {
        for link in prose(&fs::read_to_string(page).unwrap()).flat_map(|(_, line)| links(line)) {
            assert!(link_resolves(page, link), "{}: {link}", page.display());
            checked += 1;
        }
    }
    assert!(checked > 500, "only {checked} links are left");
}

#[test]
fn relative_links_and_anchors_resolve() {
    let (mut checked, mut broken) = (0, Vec::new());
    for (page, text) in text_files().filter(|(path, _)| extension(path) == "md") {
        for (number, line) in prose(&text) {
            for link in links(line) {
                checked += 1;
                if !link_resolves(&page, link) {
                    broken.push(format!("{}:{number}: {link}", page.display()));
                }
            }
        }
    }
    assert!(broken.is_empty(), "broken links:\n{}", broken.join("\n"));
    assert!(checked > 100, "only {checked} links were found");
}

#[test]
fn the_addresses_in_the_alert_rules_of_earlier_releases_resolve() {
    let page = Path::new(ROOT).join("docs/troubleshooting.md");
    assert!(link_resolves(&page, "#no-page-came"));
    assert!(link_resolves(&page, "#a-page-came-twice"));
}

#[test]
fn cited_paths_exist() {
    let (mut checked, mut missing) = (0, Vec::new());
    for (file, text) in text_files() {
        for (number, line) in (1..).zip(text.lines()) {
            for cited in cited_paths(commentary(&file, line)) {
                checked += 1;
                if !path_exists(&file, cited) {
                    missing.push(format!("{}:{number}: {cited}", file.display()));
                }
            }
        }
    }
    assert!(missing.is_empty(), "paths that do not exist:\n{}", missing.join("\n"));
    assert!(checked > 100, "only {checked} paths were found");
}

#[test]
fn missing_files_and_anchors_are_detected() {
    let readme = Path::new(ROOT).join("README.md");
    assert!(link_resolves(&readme, "#carillon"));
    assert!(!link_resolves(&readme, "#missing"));
    assert!(!link_resolves(&readme, "docs/missing.md"));
    assert!(path_exists(&readme, "src/lib.rs"));
    assert!(!path_exists(&readme, "src/missing.rs"));
}

#[test]
fn links_anchors_and_paths_are_extracted() {
    assert_eq!(links("[`a`](a.md#b), `[c](d)`, [e](https://example.org)"), ["a.md#b"]);
    assert_eq!(Vec::from_iter(anchors("# A `b.c`\n```\n# d\n```\n## A bc")), ["a-bc", "a-bc-1"]);
    let text = "`src/a.rs:3`, tests/b/NAME.rs, https://example.org/c.md, and/or d.md.";
    assert_eq!(cited_paths(text), ["src/a.rs", "tests/b/", "d.md"]);
}
