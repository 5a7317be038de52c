//! Which templates `join` refuses.

use super::*;

/// Joins `main.yml`, `a.yml` and `b.yml`, of which each names one template file with one of `texts`.
fn with_templates(texts: [&str; 3], dir: &str, flags: &str) -> (String, bool) {
    let list = |name: &str| format!("templates: ['{dir}{name}.tmpl']\n");
    let parts = [MAIN.to_owned() + &list("main"), list("a*"), list("b*")];
    let files = [
        ("main.yml", &*parts[0]),
        ("a.yml", &*parts[1]),
        ("b.yml", &*parts[2]),
        ("main.tmpl", texts[0]),
        ("a.tmpl", texts[1]),
        ("b.tmpl", texts[2]),
    ];
    ctl(&format!("config join DIR/main.yml DIR/a.yml DIR/b.yml{flags}"), &files)
}

const ONE: &str = "{{ define \"key\" }}one\n{{ end }}";
const TWO: &str = "\n{{ define \"key\" }}two\n{{ end }}";
const SHIPPED: &str = "{{ define \"slack.default.title\" }}ours{{ end }}";

#[test]
fn a_template_that_would_replace_another_is_refused() {
    for (texts, expected) in [
        (
            ["", ONE, TWO],
            "b.yml:1: templates: b.tmpl:2 defines the template \"key\" otherwise than a.tmpl:1, which a.yml:1",
        ),
        ([ONE, "", TWO], "otherwise than main.tmpl:1, which main.yml:4 names"),
        (["{{ block \"key\" . }}{{ end }}", ONE, ""], "otherwise than main.tmpl:1"),
        (["", ONE, "{{ define \"key\" }}{{ end }}"], "otherwise than a.tmpl:1"),
        (["", ONE, &*format!("\u{feff}{}", ONE.replace('\n', "\r\n"))], "differ only in their line ends"),
        (["", "{{ define \"b.tmpl\" }}one{{ end }}", "two"], "rename the file"),
        (["", SHIPPED, ""], "a.yml:1: templates: a.tmpl:1 redefines the shipped template \"slack.default.title\""),
    ] {
        let (text, is_joined) = with_templates(texts, "", "");
        assert!(!is_joined && text.contains(expected), "{texts:?}: {text}");
    }
}

#[test]
fn equal_templates_and_overrides_in_the_main_file_are_joined() {
    let respelled = "{{/* a copy */}}{{define `key` -}} one\n{{end}}\n";
    for texts in [[ONE, ONE, respelled], [SHIPPED, ONE, ""], [SHIPPED, SHIPPED, ""], ["", ONE, "{{ nonsense"]] {
        let (text, is_joined) = with_templates(texts, "", "");
        assert!(is_joined, "{texts:?}: {text}");
    }
}

#[test]
fn templates_with_the_servers_paths_are_checked_if_their_directory_is_given() {
    assert!(with_templates(["", ONE, TWO], "/absent/", "").1);
    assert!(!with_templates(["", ONE, TWO], "/absent/", " --template.dir=DIR").1);

    let notes = Folder::of(MAIN, &["templates: [/absent/a.tmpl]"]).notes();
    assert!(notes[0].starts_with("a.yml:1: templates: /absent/a.tmpl matches no file"), "{notes:?}");
}

/// Returns the errors and notes about a main file and two teams with these `lists` of patterns for `files`.
fn of_patterns(lists: [&str; 3], files: &[(&str, &str)]) -> (Vec<String>, Vec<String>) {
    let [main, a, b] = lists.map(|list| {
        let patterns = list.split_whitespace().map(|pattern| format!("'t/{pattern}'"));
        format!("templates: [{}]", Vec::from_iter(patterns).join(", "))
    });
    let folder = Folder::of(&format!("{MAIN}{main}"), &[&a, &b]);
    for (name, text) in files {
        folder.put(&format!("t/{name}"), text);
    }

    let (text, notes) = folder.join(&context());
    let errors = text.err().unwrap_or_default();
    (errors.lines().filter(|line| !line.starts_with(' ')).map(str::to_owned).collect(), notes)
}

#[test]
fn a_wildcard_that_finds_a_teams_templates_does_not_hide_them() {
    for (lists, texts, expected) in [
        (["*", "web", ""], ["", SHIPPED], "redefines the shipped template"),
        (["*", "w*", ""], [ONE, TWO], "web:2 defines the template \"key\" otherwise than"),
        (["*", "*", ""], [ONE, TWO], "otherwise than"),
        (["*", "", ""], [ONE, TWO], "otherwise than"),
        (["*", "", ""], ["", &*format!("{SHIPPED}{}", SHIPPED.replace("title", "text"))], "redefines the shipped"),
        (["*", "*", "*"], [SHIPPED, ONE], "redefines the shipped template"),
        (["* common", "", ""], [ONE, TWO], "otherwise than"),
        (["*", "common web", ""], [ONE, TWO], "otherwise than"),
        (["common web", "common", ""], [ONE, TWO], "otherwise than"),
        (["", "*", "*"], [ONE, TWO], "otherwise than"),
        (["", "common web", "common web"], [ONE, TWO], "otherwise than"),
    ] {
        let errors = of_patterns(lists, &[("common", texts[0]), ("web", texts[1])]).0;
        assert!(errors.len() == 1 && errors[0].contains(expected), "{lists:?}: {errors:?}");
    }
}

#[test]
fn a_part_may_override_its_own_templates_and_share_those_of_the_main_file() {
    for (lists, texts) in [
        (["* web", "web", ""], ["", SHIPPED]),
        (["common", "*", "*"], [SHIPPED, ONE]),
        (["* common", "*", "*"], [SHIPPED, ONE]),
        (["* common web", "", ""], [ONE, TWO]),
        (["*", "", ""], [ONE, ONE]),
        (["", "common web", ""], [ONE, TWO]),
        (["common web", "web", ""], [ONE, TWO]),
    ] {
        let (errors, notes) = of_patterns(lists, &[("common", texts[0]), ("web", texts[1])]);
        assert!(errors.is_empty() && notes.is_empty(), "{lists:?}: {errors:?} {notes:?}");
    }
}

#[test]
fn a_teams_empty_template_replaces_neither_a_shipped_one_nor_that_of_the_main_file() {
    for texts in
        [["", "{{ define \"slack.default.title\" }}{{ end }}", ""], [ONE, "{{ define \"key\" }} {{ end }}", ""]]
    {
        let (text, is_joined) = with_templates(texts, "", "");
        assert!(is_joined, "{texts:?}: {text}");
    }
}

#[test]
fn remarks_in_two_files_of_one_name_are_only_a_note() {
    let (errors, notes) = of_patterns(["", "a/t", "b/t"], &[("a/t", "# Of a"), ("b/t", "# Of b")]);
    assert!(errors.is_empty() && notes.len() == 1 && notes[0].contains("outside of a define"), "{errors:?} {notes:?}");
}

#[test]
fn two_files_of_one_name_are_refused_if_that_name_is_called() {
    let files = [
        ("a/template", "Of a"),
        ("a/call", "{{ define `a` }}{{template `template`}}{{ end }}"),
        ("b/template", "Of b"),
    ];
    assert_eq!(of_patterns(["", "a/*", "b/*"], &files).0.len(), 1);

    let caller = "receivers: [{name: a, slack_configs: [{text: '{{ template \"t\" . }}'}]}]\ntemplates: [a/t]";
    let folder = Folder::of(MAIN, &[caller, "templates: [b/t]"]);
    folder.put("a/t", "Of a");
    folder.put("b/t", "Of b");
    assert!(folder.error().contains("rename the file"));
}

#[test]
fn two_teams_whose_directories_are_led_to_the_same_files_get_a_note() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("t.tmpl"), ONE).unwrap();
    let mut context = context();
    context.globals.template_dirs = vec![folder.path().display().to_string()];

    let notes = Folder::of(MAIN, &["templates: [/absent/a/*]", "templates: [/absent/b/*]"]).join(&context).1;
    assert!(notes.len() == 1 && notes[0].contains("--template.dir=FROM=DIR"), "{notes:?}");
}
