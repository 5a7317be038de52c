//! Tests the edge cases of Sprig's functions. Another test checks the examples in docs/reference/templates.md.

use crate::template::tests::{html, text};

fn assert_results(cases: &[(&str, &str)]) {
    for (action, result) in cases {
        assert_eq!(text(&format!("{{{{ {action} }}}}")).as_deref(), Ok(*result), "{action}");
    }
}

#[test]
fn default_replaces_what_is_missing_empty_zero_or_false() {
    for empty in ["", ".CommonLabels.none", "(dict).none", "nil", "0", "0.0", "false", "list", "dict", "(first list)"] {
        assert_results(&[(&format!("default `d` {empty}"), "d")]);
    }
    assert_results(&[
        ("(dict).none | default `d`", "d"),
        ("default `d` `0`", "0"),
        ("default `d` `` `third`", "d"),
        ("(default now (first .Alerts).EndsAt).Year", "1"),
    ]);
}

#[test]
fn texts_are_searched_literally() {
    assert_results(&[
        ("contains `.` `db`", "false"),
        ("contains `` ``", "true"),
        ("hasPrefix `db-1` `db`", "false"),
        ("hasSuffix `d` `db`", "false"),
        ("trimPrefix `a` `aaba`", "aba"),
        ("trimSuffix `a` `abaa`", "aba"),
        ("trimSuffix `x` `ab`", "ab"),
        ("replace `.` `$0` `a.b.`", "a$0b$0"),
        ("replace `` `-` `äb`", "-ä-b-"),
        ("splitList `,` `,a,` | toJson", r#"["","a",""]"#),
        ("splitList `,` `` | toJson", r#"[""]"#),
        ("splitList `` `äb` | toJson", r#"["ä","b"]"#),
        ("splitList `` `` | toJson", "[]"),
    ]);
}

#[test]
fn trunc_counts_bytes_and_never_splits_a_character() {
    assert_results(&[
        ("trunc 0 `ab`", ""),
        ("trunc 4 `a🔥b`", "a"),
        ("trunc 5 `a🔥b`", "a🔥"),
        ("trunc -4 `a🔥b`", "b"),
        ("trunc -5 `a🔥b`", "🔥b"),
        ("trunc 9223372036854775807 `ab`", "ab"),
        ("trunc -9223372036854775808 `ab`", "ab"),
    ]);
}

#[test]
fn list_functions_take_every_kind_of_list() {
    assert_results(&[
        ("(last .Alerts).Status", "resolved"),
        ("(first .CommonLabels.SortedPairs).Name", "alertname"),
        ("last list", "<no value>"),
        ("list 1 `1` 1.0 1 nil nil | uniq | toJson", r#"[1,"1",1,null]"#),
        ("list (list `a b`) (list `a` `b`) (list `a b`) | uniq | len", "2"),
        ("list (first .Alerts) (last .Alerts) (first .Alerts.Firing) | uniq | len", "2"),
        ("append (uniq .CommonLabels.Values) 1", "[A j 1]"),
        ("list 9 `a` nil 10 `B` | sortAlpha | toJson", r#"["10","9","B","a"]"#),
        ("sortAlpha 5 | toJson", r#"["5"]"#),
        (".CommonLabels.Remove (splitList `,` `job,x`)", "alertname=A"),
    ]);
}

#[test]
fn any_value_is_read_as_a_number_or_as_zero() {
    for other in ["``", "`many`", "` 1`", "`0-5`", "`+-5`", "`1.2.3`", "nil", ".Alerts"] {
        assert_results(&[(&format!("int {other}"), "0"), (&format!("float64 {other}"), "0")]);
    }
    assert_results(&[
        ("int `-7.9`", "-7"),
        ("int -7.9", "-7"),
        ("int `010`", "8"),
        ("int `0x10`", "16"),
        ("int true", "1"),
        ("int `9223372036854775808`", "0"),
        ("int `1.5e+06`", "0"),
        ("float64 `1.5e+06` | int", "1500000"),
        ("int (first .Alerts).StartsAt.Month", "5"),
        ("printf `%T %T %T %T` (int 1) (float64 1) (add 1) (round 1 0)", "int float64 int64 float64"),
    ]);
}

#[test]
fn arithmetic_is_that_of_gos_whole_numbers() {
    assert_results(&[
        ("add", "0"),
        ("add 1.9 `2` 3", "6"),
        ("1 | sub 5", "4"),
        ("mul 2 3 4", "24"),
        ("div -7 2", "-3"),
        ("add 9223372036854775807 1", "-9223372036854775808"),
        ("sub -9223372036854775808 1", "9223372036854775807"),
        ("mul 9223372036854775807 2", "-2"),
        ("div -9223372036854775808 -1", "-9223372036854775808"),
        ("(index .Alerts (sub (len .Alerts) 1)).Status", "resolved"),
    ]);
}

#[test]
fn round_takes_places_and_a_threshold() {
    assert_results(&[
        ("round 2.5 0", "3"),
        ("round 1260 -2", "1300"),
        ("round 2.25 0 0.2", "3"),
        ("round 2.9 0 1", "2"),
        ("round 2.25 0 (float64 `0.2`)", "3"),
        ("round -2.1 0", "-3"),
        ("round 1 9223372036854775807", "NaN"),
    ]);
}

#[test]
fn a_wrong_argument_is_a_template_error() {
    for (action, reason) in [
        ("div 1 .CommonLabels.none", "error calling div: integer divide by zero"),
        ("first `ab`", "error calling first: expected a list; got string"),
        ("last nil", "expected a list; got nil"),
        ("uniq .CommonLabels", "expected a list; got template.KV"),
        ("trunc `ab` 1", "expected integer; found `ab`"),
        ("contains `a` .Alerts", "expected string; got template.Alerts"),
        ("round 1 0 `a`", "expected float; found `a`"),
        ("round 1.5", "want at least 2 got 1"),
        ("sub 3 2 1", "want 2 got 3"),
    ] {
        let error = text(&format!("{{{{ {action} }}}}")).unwrap_err();
        assert!(error.starts_with("template: :1:") && error.ends_with(reason), "{error}");
    }
}

#[test]
fn results_are_escaped_in_html() {
    let source = "{{ default `<` `` }} {{ replace `a` `<` `a` }} {{ safeHtml `<` | sortAlpha | first }} \
                  {{ default (safeHtml `<br>`) `` }} <a href='/?q={{ trunc 3 `a&b&c` }}'>{{ add 1 2 }}</a>";
    assert_eq!(html(source).unwrap(), "&lt; &lt; &lt; <br> <a href='/?q=a%26b'>3</a>");
}

#[test]
#[ignore = "long tier"]
fn sprig_functions_fail_at_the_resource_limits() {
    let values = "{{ $long := printf `%200000s` `` }}{{ $wide := list $long }}\
                  {{ range 60 }}{{ $wide = list $wide $wide }}{{ end }}";
    for (source, limit) in [
        ("{{ replace `` $long $long }}", "text longer than"),
        ("{{ splitList `` $long }}", "pieces"),
        ("{{ range 1000 }}{{ $_ := splitList $long $long }}{{ end }}", "steps"),
        ("{{ range 1000 }}{{ $_ := hasPrefix $long $long }}{{ end }}", "steps"),
        ("{{ range 1000 }}{{ $_ := sortAlpha (list $long) }}{{ end }}", "bytes of text"),
        ("{{ uniq $wide }}", "text longer than"),
        ("{{ sortAlpha $wide }}", "text longer than"),
    ] {
        let error = text(&format!("{values}{source}")).unwrap_err();
        assert!(error.contains(limit), "{source}: {error}");
    }
}
