//! Tests of the whole engine: overriding, limits, errors, route labels and malformed input.

use std::time::Instant;

use proptest::prelude::*;

use super::{Data, Templates, check_builtin_syntax};
use crate::{
    alert::{Alert, Labels},
    base::clock::{Clock, Time},
    integrations::{Notification, Reason},
};

fn time(text: &str) -> Time {
    text.parse().unwrap()
}

fn alert(labels: &[(&str, &str)], annotations: &[(&str, &str)], ends_at: Option<&str>) -> Alert {
    Alert {
        labels: Labels::from_pairs(labels.iter().copied()),
        annotations: Labels::from_pairs(annotations.iter().copied()),
        generator_url: "http://prom/g".into(),
        starts_at: time("2024-05-06T07:08:09.123Z"),
        ends_at: ends_at.map(time),
        updated_at: time("2024-05-06T07:08:09Z"),
        timeout: false,
        firing_number: 1,
        accepted_at: time("2024-05-06T07:08:09Z"),
        explicit: false,
        zones: Default::default(),
        bounds: None,
    }
}

fn notification() -> Notification {
    Notification {
        group_key: r#"{}:{alertname="A"}"#.into(),
        receiver: "all.it".into(),
        group_labels: Labels::from_pairs([("alertname", "A")]),
        route_labels: Labels::from_pairs([("team", "x")]),
        alerts: vec![
            alert(&[("alertname", "A"), ("job", "j"), ("instance", "1")], &[("summary", "s"), ("n", "1")], None),
            alert(
                &[("alertname", "A"), ("job", "j"), ("instance", "2")],
                &[("summary", "s")],
                Some("2024-05-06T08:00:00Z"),
            ),
        ],
        fingerprints: Vec::new(),
        known: Vec::new(),
        reason: Reason::NewAlertsAdded,
        now: time("2024-05-06T09:00:00Z"),
        external_url: "http://am".into(),
        receiver_data: Default::default(),
        log_count: 0,
        logged_at: None,
        form: Default::default(),
        has_tried_forms: false,
        is_new_incident: false,
        body_sent: Default::default(),
        memory_budget: usize::MAX,
        degradations: Default::default(),
    }
}

fn data() -> Data {
    notification().template_data()
}

fn shipped() -> Templates {
    Templates::load(&[]).unwrap()
}

pub(super) fn text(source: &str) -> Result<String, String> {
    shipped().text(source, &data()).map_err(|error| error.to_string())
}

pub(super) fn html(source: &str) -> Result<String, String> {
    shipped().html(source, &data()).map_err(|error| error.to_string())
}

#[test]
fn a_notification_becomes_the_data_of_its_templates() {
    let source = "{{ .Receiver }} {{ .Status }} {{ .NotificationReason }} {{ .CommonLabels }} {{ .CommonAnnotations }} \
                  {{ .RouteLabels }} {{ routeLabels \"team\" }} {{ range .Alerts }}{{ .Status }} {{ .EndsAt }};{{ end }}";
    assert_eq!(
        text(source).unwrap(),
        r"all\.it firing new alerts added alertname=A, job=j summary=s team=x x firing 0001-01-01 00:00:00 +0000 UTC;resolved 2024-05-06 08:00:00 +0000 UTC;"
    );
    assert!(
        data()
            .to_json()
            .unwrap()
            .starts_with(r#"{"receiver":"all\\.it","status":"firing","alerts":[{"status":"firing""#)
    );
}

#[test]
fn an_empty_annotation_of_the_first_alert_is_common_with_a_missing_one() {
    let common = |first: &[(&str, &str)], second: &[(&str, &str)]| {
        let alerts = vec![alert(&[("a", "1")], first, None), alert(&[("a", "2")], second, None)];
        let data = Notification { alerts, ..notification() }.template_data();
        shipped().text("{{ .CommonAnnotations.Names }}", &data).unwrap()
    };

    assert_eq!(common(&[("runbook", "")], &[]), "[runbook]");
    assert_eq!(common(&[("runbook", "")], &[("runbook", "r")]), "[]");
    assert_eq!(common(&[], &[("runbook", "")]), "[]");
}

#[test]
fn a_later_definition_replaces_a_shipped_one_in_both_engines_unless_it_is_empty() {
    let templates = Templates::from_texts([
        ("a.tmpl", r#"{{ define "__subject" }}own <b>{{ end }}{{ define "slack.default.color" }} {{ end }}"#),
        ("b.tmpl", r#"{{ define "__subject" }}{{ end }}"#),
    ])
    .unwrap();

    assert_eq!(templates.text(r#"{{ template "slack.default.title" . }}"#, &data()).unwrap(), "own <b>");
    assert_eq!(templates.html(r#"{{ template "slack.default.title" . }}"#, &data()).unwrap(), "own <b>");
    assert_eq!(templates.text(r#"{{ template "slack.default.color" . }}"#, &data()).unwrap(), "danger");
    assert!(templates.text(r#"{{ template "slack.default.color" }}"#, &data()).is_ok());
}

#[test]
fn a_definition_inside_a_configured_string_is_local_to_it() {
    let templates = shipped();
    let own = r#"{{ define "__subject" }}mine{{ end }}{{ template "slack.default.title" . }}"#;
    assert_eq!(templates.text(own, &data()).unwrap(), "mine");
    assert_eq!(templates.text(r#"{{ template "slack.default.title" . }}"#, &data()).unwrap(), "[FIRING:1] A (j)");
}

#[test]
fn files_that_do_not_parse_fail_the_load_with_their_name_and_line() {
    for (file, message) in [
        ("\n{{ nofunc 1 }}", r#"template: bad.tmpl:2: function "nofunc" not defined"#),
        ("{{ if true }}", "template: bad.tmpl:1: unexpected EOF"),
        ("{{ end }}", "template: bad.tmpl:1: unexpected {{end}}"),
        (
            r#"{{ define "a" }}x{{ end }}{{ define "a" }}y{{ end }}"#,
            r#"template: bad.tmpl:1: template: multiple definition of template "a""#,
        ),
    ] {
        assert_eq!(Templates::from_texts([("bad.tmpl", file)]).unwrap_err().to_string(), message);
    }
}

#[test]
fn only_gos_own_functions_pass_the_syntax_check_of_urls() {
    assert!(check_builtin_syntax("http://x/{{ .Status | urlquery | printf \"%s\" }}").is_ok());
    let error = check_builtin_syntax("http://x/{{ toUpper .Status }}").unwrap_err();
    assert_eq!(error.message(), r#"template: :1: function "toUpper" not defined"#);
}

#[test]
fn the_functions_added_in_0_34_give_the_expected_results() {
    for (source, output) in [
        (r#"{{ .GroupLabels.Names.Join "," }}|{{ .CommonLabels.Values.Join "-" }}"#, "alertname|A-j"),
        (r#"{{ base64encode "a>?" }} {{ base64decode "YT4_" }}"#, "YT4_ a>?"),
        (r#"{{ (toDate "2006-01-02" "2024-05-06").Unix }} {{ (toDate "2006" "x").IsZero }}"#, "1714953600 true"),
        (r#"{{ mustToDate "2006-01-02 -07:00" "2024-05-06 +02:00" }}"#, "2024-05-06 00:00:00 +0200 +0200"),
        (r#"{{ routeLabels "none" }}|"#, "|"),
    ] {
        assert_eq!(text(source).as_deref(), Ok(output), "{source}");
    }

    assert!(text(r#"{{ mustToDate "2006" "x" }}"#).unwrap_err().contains("error calling mustToDate: parsing time"));
    assert!(text(r#"{{ base64decode "*" }}"#).unwrap_err().contains("illegal base64 data at input byte 0"));
}

#[test]
fn a_route_label_reads_the_configured_text_of_another() {
    let configured = [("a", "{{ .RouteLabels.team }} {{ .RouteLabels.b }}"), ("b", "{{ 1 }}"), ("team", "ops")];
    let (labels, _) = shipped().route_labels(&configured, &data());
    assert_eq!(labels.get("a"), Some("ops {{ 1 }}"));
}

#[test]
fn route_labels_are_rendered_once_and_cycles_are_left_out() {
    let templates = shipped();
    let (labels, failed) = templates.route_labels(
        &[
            ("a", r#"{{ routeLabels "b" }}!"#),
            ("b", "{{ .GroupLabels.alertname }}/{{ .NotificationReason }}"),
            ("x", r#"{{ routeLabels "y" }}"#),
            ("y", r#"{{ routeLabels "x" }}"#),
            ("z", r#"{{ routeLabels "nope" }}"#),
        ],
        &data(),
    );

    assert_eq!(labels.iter().collect::<Vec<_>>(), [("a", "A/unknown!"), ("b", "A/unknown"), ("z", "")]);
    assert_eq!(failed.iter().map(|(name, _)| name.as_str()).collect::<Vec<_>>(), ["x", "y"]);
    assert!(failed.iter().all(|(_, error)| error.message().contains("route label cycle detected: x -> y -> x")));
}

#[test]
fn templates_that_call_themselves_end_in_an_error() {
    let endless = r#"{{ define "a" }}{{ template "a" . }}{{ end }}{{ template "a" . }}"#;
    assert!(text(endless).unwrap_err().ends_with("exceeded maximum template depth (10000)"));
    assert!(html(endless).unwrap_err().contains("exceeded maximum template depth"));

    let deep = r#"{{ define "r" }}{{ if . }}{{ template "r" (slice . 1) }}{{ end }}x{{ end }}{{ template "r" (printf "%1000d" 1) }}"#;
    assert_eq!(text(deep).map(|output| output.len()), Ok(1001));
    let shallow = deep.replace("1000", "60");
    assert_eq!(html(&shallow).map(|output| output.len()), Ok(61));
}

#[test]
fn nesting_is_bounded_before_it_can_overflow_the_stack() {
    let parens = format!("{{{{ {}1{} }}}}", "(".repeat(5000), ")".repeat(5000));
    let blocks = format!("{}x{}", "{{ if true }}".repeat(5000), "{{ end }}".repeat(5000));
    let elses = format!("{}{{{{ end }}}}", "{{ if false }}".to_owned() + &"{{ else if false }}".repeat(5000));
    for source in [parens, blocks, elses] {
        assert!(text(&source).unwrap_err().contains("nested deeper than 100 levels"));
        assert!(html(&source).is_err());
    }

    let lists = "{{ $l := list }}{{ range 1000 }}{{ $l = list $l }}{{ end }}{{ $l }}";
    assert!(text(lists).unwrap_err().contains("lists and maps nested deeper than 100 levels"));
}

#[test]
#[ignore = "long tier"]
fn work_and_text_are_bounded() {
    for (source, problem) in [
        ("{{ range 100000 }}{{ range 100000 }}{{ end }}{{ end }}", "steps"),
        (r#"{{ $x := "0123456789" }}{{ range 40 }}{{ $x = printf "%s%s" $x $x }}{{ end }}"#, "bytes"),
        (r#"{{ range 1000 }}{{ printf "%1000000d" 1 }}{{ end }}"#, "bytes"),
        ("{{ $l := list 1 2 3 }}{{ range 60 }}{{ $l = list $l $l }}{{ end }}{{ $l }}", "bytes"),
        ("{{ $l := list 1 2 3 }}{{ range 60 }}{{ $l = list $l $l }}{{ end }}{{ toJson $l }}", "bytes"),
        ("{{ $l := list }}{{ range 1000000 }}{{ $l = append $l 1 }}{{ end }}", "steps"),
    ] {
        let error = text(source).unwrap_err();
        assert!(error.contains(problem), "{source}: {error}");
    }

    assert_eq!(text(r#"{{ printf "%1000000000d" 1 }}"#).as_deref(), Ok("%!(NOVERB)%!(EXTRA int=1)"));
    assert_eq!(text(r#"{{ printf "%.9223372036854775808f" 1.5 }}"#).as_deref(), Ok("%!(NOVERB)%!(EXTRA float64=1.5)"));
    assert_eq!(text(r#"{{ printf "%*d" -9223372036854775808 1 }}"#).as_deref(), Ok("%!(BADWIDTH)1"));
    assert_eq!(text(r#"{{ len (printf "%1000000d" 1) }}"#).as_deref(), Ok("1000000"));

    let lengths = [
        ("%.100000f", "1.5", 100_002),
        ("%.100000e", "1.5", 100_006),
        ("%.100000g", "1.5", 3),
        ("%.100000U", "1", 100_002),
    ];
    for (format, value, length) in lengths {
        let found = text(&format!(r#"{{{{ len (printf "{format}" {value}) }}}}"#));
        assert_eq!(found, Ok(length.to_string()), "{format}");
    }
}

#[test]
fn html_analysis_stays_small_however_ranges_nest() {
    let chain: String = (0..40)
        .map(|i| format!(r#"{{{{ define "t{i}" }}}}<i>{{{{ range .Alerts }}}}{{{{ template "t{}" $ }}}}{{{{ end }}}}</i>{{{{ end }}}}"#, i + 1))
        .collect();
    let source = format!(
        r#"{chain}{{{{ define "t40" }}}}x{{{{ end }}}}{{{{ if false }}}}{{{{ template "t0" . }}}}{{{{ end }}}}y"#
    );
    assert_eq!(html(&source).as_deref(), Ok("y"));

    let nested = format!("{}x{}", "{{ range list }}".repeat(20), "{{ end }}".repeat(20));
    assert!(html(&nested).unwrap_err().contains("ranges inside each other"));
    assert_eq!(text(&nested).as_deref(), Ok(""));
}

#[test]
fn html_analysis_cannot_overflow_the_stack() {
    let chain = |length: usize| {
        let links: String = (0..length)
            .map(|i| format!(r#"{{{{ define "t{i}" }}}}{{{{ if .Alerts }}}}{{{{ template "t{}" . }}}}{{{{ end }}}}{{{{ end }}}}"#, i + 1))
            .collect();
        format!(
            r#"{links}{{{{ define "t{length}" }}}}x{{{{ end }}}}{{{{ if false }}}}{{{{ template "t0" . }}}}{{{{ end }}}}y"#
        )
    };

    assert_eq!(html(&chain(140)).as_deref(), Ok("y"));
    assert!(html(&chain(5000)).unwrap_err().contains("levels deep"));

    let literals = r#"{{ define "a" }}`${ {{ template "a" }} {{ end }}<script>{{ template "a" }}"#;
    assert!(html(literals).unwrap_err().contains("backquotes"));

    let changing = r#"{{ define "a" }}<a title="{{ if false }}{{ template "a" }}{{ end }}{{ end }}{{ template "a" }}"#;
    assert!(html(changing).is_err());
}

#[test]
fn values_in_scripts_are_json_and_elsewhere_text() {
    assert_eq!(
        html(
            "<b>{{ .GroupLabels.Names }}</b><script>f({{ .GroupLabels.Names }}, {{ 1.5 }}, {{ list 1 \"<\" }})</script>"
        )
        .as_deref(),
        Ok("<b>[alertname]</b><script>f([\"alertname\"],  1.5 , [1,\"\\u003c\"])</script>")
    );
}

#[test]
fn html_errors_name_the_position_in_the_template() {
    assert_eq!(
        html("<a {{ if true }}href=\"{{ else }}title={{ end }}x\">").unwrap_err(),
        "html/template::1:9: {{if}} branches end in different contexts: {stateURL delimDoubleQuote urlPartNone jsCtxRegexp [] attrURL elementNone <nil>}, {stateBeforeValue delimNone urlPartNone jsCtxRegexp [] attrNone elementNone <nil>}"
    );
    assert_eq!(html(r#"{{ template "none" . }}"#).unwrap_err(), r#"html/template::1:12: no such template "none""#);
}

#[test]
fn the_cache_of_parsed_strings_is_bounded_and_keeps_what_is_used() {
    let templates = shipped();
    let data = data();
    let used = templates.program("{{ .Status }}").unwrap();

    for i in 0..super::engine::limits::PARSED_MAX + 10 {
        assert_eq!(templates.text(&format!("{{{{ {i} }}}}"), &data).unwrap(), i.to_string());
        assert!(std::sync::Arc::ptr_eq(&used, &templates.program("{{ .Status }}").unwrap()));
    }

    assert_eq!(templates.lock().by_source.len(), super::engine::limits::PARSED_MAX);
    assert!(!templates.lock().by_source.contains_key("{{ 0 }}"));
}

#[test]
fn the_strings_of_a_large_configuration_are_parsed_once() {
    let templates = shipped();
    let all = || (0..5_000).map(|i| templates.program(&format!("{{{{ {i} }}}}")).unwrap()).collect::<Vec<_>>();
    assert!(all().iter().zip(&all()).all(|(first, second)| std::sync::Arc::ptr_eq(first, second)));
}

#[test]
#[cfg(target_pointer_width = "64")]
fn an_analysis_that_got_no_thread_is_tried_again() {
    let templates = shipped();
    let source = "<b>{{ 1 }}</b>";
    let program = templates.program(source).unwrap();

    // No address space has room for such a stack.
    let error = super::engine::html::Plan::of(&templates.set, &program, 1 << 60).err().unwrap();
    assert!(error.message().contains("cannot start the analysis"), "{error}");
    assert_eq!(templates.html(source, &data()).unwrap(), "<b>1</b>");
}

/// Generates fragments of valid and invalid templates.
fn piece() -> impl Strategy<Value = String> {
    let words = [
        "{{",
        "}}",
        "{{-",
        "-}}",
        "{{ end }}",
        "{{ else }}",
        "{{ if .Alerts }}",
        "{{ range .Alerts }}",
        "{{ with .Status }}",
        "{{ range $i, $a := .Alerts }}",
        "{{ define \"q\" }}",
        "{{ template \"q\" . }}",
        "{{ block \"q\" . }}",
        "{{ break }}",
        "{{ continue }}",
        "(",
        ")",
        "|",
        ".",
        "$",
        "$x",
        " := ",
        "=",
        "\"",
        "`",
        "'",
        "/*",
        "*/",
        "<a href=\"",
        "<script>",
        "</script>",
        "<p ",
        ">",
        "<!--",
        "-->",
        "style=",
        "onclick='",
        "printf \"%5.2v\" ",
        "index ",
        "slice ",
        "eq ",
        "and ",
        "toJson ",
        "len ",
        "dict \"a\" ",
        "list ",
        "reReplaceAll \"(a*)\" \"$1\" ",
        "match ",
        "date \"2006\" ",
        "toDate \"2006\" ",
        "humanizeDuration ",
        "title ",
        ".Labels",
        ".Alerts",
        ".StartsAt",
        ".Add ",
        ".Round ",
        "1",
        "-1",
        "1e3",
        "0x",
        "'a'",
        "nil",
        "true",
        "\\",
        "é",
        "\u{0}",
        "\u{2028}",
        "\n",
        " ",
        ",",
        "9223372036854775807",
        "html",
        "urlquery",
        "call",
        "{{ $x := 1 }}",
    ];
    prop_oneof![8 => prop::sample::select(words.to_vec()).prop_map(str::to_owned), 1 => any::<String>()]
}

/// Valid templates, from which the mutated ones are generated.
const SEEDS: [&str; 6] = [
    r#"{{ define "__subject" }}[{{ .Status | toUpper }}]{{ end }}{{ template "slack.default.title" . }}"#,
    r#"{{ range $i, $a := .Alerts }}{{ if gt $i 0 }}, {{ else }}{{ continue }}{{ end }}{{ $a.Labels.SortedPairs.Values | toJson }}{{ end }}"#,
    r#"{{ with (index .Alerts 0).StartsAt }}{{ .Format "Jan 2 15:04:05.000 MST" }} {{ tz "Europe/Berlin" . }} {{ since . | humanizeDuration }}{{ end }}"#,
    r#"{{ printf "%-10.3s|%+d|%x|%q|%v|%[2]*[1]d" .Status 5 "x" "y" (dict "a" (list 1 2.5 nil)) }}{{ slice .Receiver 1 3 }}"#,
    r#"<a href="{{ .ExternalURL }}?{{ .Status }}" onclick="f({{ .GroupLabels }})">{{ .CommonAnnotations.summary | safeHtml }}</a><script>x = {{ .Alerts | len }};</script>"#,
    r#"{{ template "email.default.html" . }}"#,
];

fn mutated() -> impl Strategy<Value = String> {
    (
        prop::sample::select(SEEDS.to_vec()),
        prop::collection::vec((any::<prop::sample::Index>(), 0_usize..6, piece()), 0..5),
    )
        .prop_map(|(seed, edits)| {
            let mut chars: Vec<char> = seed.chars().collect();
            for (position, removed, inserted) in edits {
                let at = position.index(chars.len() + 1);
                let end = (at + removed).min(chars.len());
                chars.splice(at..end, inserted.chars());
            }
            chars.into_iter().collect()
        })
}

/// Renders `source` as text and as HTML, on the small stack of a test thread.
fn render_both(templates: &Templates, data: &Data, source: &str) {
    // Only a panic would be a failure.
    let _ = templates.text(source, data);
    let _ = templates.html(source, data);
    let _ = check_builtin_syntax(source);
    let _ = Templates::from_texts([("t", source)]);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 128, ..ProptestConfig::default() })]

    #[test]
    #[ignore = "long tier"]
    fn no_template_panics(pieces in prop::collection::vec(piece(), 0..30)) {
        render_both(&shipped(), &data(), &pieces.concat());
    }

    #[test]
    #[ignore = "long tier"]
    fn no_mutated_template_panics(source in mutated()) {
        render_both(&shipped(), &data(), &source);
    }
}

/// Fuzzes the engine for minutes, and prints its speed. Run it with `cargo test -- --ignored a_million`.
#[test]
#[ignore = "takes minutes"]
#[allow(clippy::disallowed_methods, reason = "measures real time")]
fn a_million_templates_do_not_panic() {
    use proptest::{
        strategy::ValueTree,
        test_runner::{Config, TestRunner},
    };

    let count = crate::base::random::count_from("CARILLON_FUZZ_INPUTS", 1_000_000) as usize;
    let templates = shipped();
    let data = data();
    let mut runner = TestRunner::new(Config::default());
    let wild = prop::collection::vec(piece(), 0..30).prop_map(|pieces| pieces.concat());

    let start = Instant::now();
    for i in 0..count {
        let source = if i % 2 == 0 {
            wild.new_tree(&mut runner).unwrap().current()
        } else {
            mutated().new_tree(&mut runner).unwrap().current()
        };
        let _ = templates.text(&source, &data);
        let _ = templates.html(&source, &data);
    }
    println!("{count} templates in both engines in {:?}", start.elapsed());
}

#[test]
fn join_takes_any_list() {
    assert_eq!(text(r#"{{ list "a" 1 2.5 true nil (list 1 2) | join "," }}"#).unwrap(), "a,1,2.5,true,<nil>,[1 2]");
    assert_eq!(text(r#"{{ join "," nil }}|{{ join "," list }}"#).unwrap(), "|");
    assert!(text(r#"{{ join "," "ab" }}"#).unwrap_err().ends_with("expected a list; got string"));
}

#[test]
fn add_duration_gives_unix_milliseconds_for_either_order_of_arguments() {
    let of_alert = |action: &str| text(&format!("{{{{ with index .Alerts 0 }}}}{{{{ {action} }}}}{{{{ end }}}}"));
    for action in
        [r#"addDuration "-30m" .StartsAt"#, r#"addDuration .StartsAt "-30m""#, r#".StartsAt | addDuration "-0.5h""#]
    {
        assert_eq!(of_alert(action).unwrap(), "1714977489123");
    }

    assert!(of_alert(r#"addDuration "1d" .StartsAt"#).unwrap_err().contains("unknown unit"));
    assert!(of_alert("addDuration 5 .StartsAt").unwrap_err().ends_with("got int and time.Time"));
}

#[test]
fn a_syntax_error_does_not_quote_a_secret_url() {
    let error = |action: &str| check_builtin_syntax(&format!("http://h/{{{{ {action} }}}}")).unwrap_err().to_string();
    assert_eq!(error("zq7"), "template: :1: function <secret> not defined");
    assert_eq!(error("toUpper .Status"), "template: :1: function \"toUpper\" not defined");

    for action in [
        "$zq7",
        "7zq",
        "'zq7'",
        "zq7-x",
        "\"zq7\".A",
        "template .zq7",
        "end zq7",
        "77777777777777777777777",
        "\"\\zq7\"",
    ] {
        assert!(!error(action).contains(['z', '7']), "{}", error(action));
    }
}

#[tokio::test(start_paused = true)]
async fn the_manual_has_every_function_with_a_true_example() {
    let templates = shipped().with_clock(Clock::simulated(notification().now));
    let page = include_str!("../../docs/reference/templates.md");
    let row = regex::Regex::new(r"(?m)^\| `(\w+)` \| .+ \| `(\{\{.+\}\})` \| `(.+)` \|$").unwrap();
    for (_, [name, example, result]) in row.captures_iter(page).map(|found| found.extract()) {
        assert!(super::functions::is_known(name) && example.contains(name), "{name}");
        let source = ["{{ $start := (index .Alerts 0).StartsAt }}", &example.replace(r"\|", "|")].concat();
        assert_eq!(templates.text(&source, &data()).unwrap(), result, "{name}");
    }

    // The names exist only as patterns of a `match`, so they are taken from the source.
    let source =
        concat!(include_str!("functions.rs"), include_str!("sprig/mod.rs"), include_str!("engine/builtins.rs"));
    let names: Vec<_> = source.split('"').filter(|word| super::functions::is_known(word)).collect();
    assert!(names.contains(&"toUpper") && names.contains(&"printf"));
    for name in names {
        let has_row = row.captures_iter(page).any(|found| &found[1] == name);
        assert!(has_row || super::engine::builtins::is_builtin(name) && page.contains(&format!("`{name}`")), "{name}");
    }
}

#[test]
fn only_calls_count_as_uses_of_our_own_functions() {
    let source = "first {{/* last */}}{{ .Labels.add | toUpper | trunc 3 }}{{ `div` }}\
                  {{ define `uniq` }}{{ if false }}{{ chatEscape `text` (trunc 1 .) }}{{ end }}{{ end }}";
    assert_eq!(super::own_functions(source), ["chatEscape", "trunc"]);
}

#[test]
fn json_passed_to_a_function_is_not_cut_to_the_output_limit() {
    let source = "{{ toJson .Alerts | trunc 2 }} {{ contains `resolved` (toJson .Alerts) }} end";
    let rendered = shipped().text_within(source, &data(), 50).unwrap();
    assert_eq!((rendered.text.as_str(), rendered.is_whole), ("[{ true end", true));

    let printed = shipped().text_within("{{ toJson .Alerts }}", &data(), 50).unwrap();
    assert!(printed.text.len() <= 50 && !printed.is_whole);
}

#[test]
fn only_a_member_of_the_alerts_counts_as_a_use_of_new() {
    for source in [
        "{{ define `a` }}{{ if 1 }}{{ else }}{{ print (len $.Alerts.New) }}{{ end }}{{ end }}",
        "{{ with .Alerts }}{{ range .New }}{{ end }}{{ end }}",
        "{{ $all := .Alerts }}{{ template `a` $all.New }}",
    ] {
        assert!(super::uses_new_alerts(source), "{source}");
    }
    assert!(!super::uses_new_alerts(".Alerts.New {{/* .Alerts.New */}}{{ `.Alerts.New` }}{{ .CommonLabels.New }}"));
}

#[test]
fn the_manuals_recipe_says_what_has_changed_and_lists_all_in_a_reminder() {
    let recipe = include_str!("../../config/changes.tmpl");
    let templates = Templates::from_texts([("changes.tmpl", recipe)]).unwrap();

    let a = r#"{"status": "firing", "labels": {"alertname": "Down", "instance": "a"}}"#;
    let b = r#"{"status": "firing", "labels": {"alertname": "Down", "instance": "b"}, "new": false}"#;
    let c = r#"{"status": "resolved", "labels": {"alertname": "Down", "instance": "c"}}"#;
    for (reason, alerts, wanted) in [
        (Reason::FirstNotification, vec![a], "1 new\nNew: Down a"),
        (Reason::NewAlertsAdded, vec![a, b, c], "1 new, 1 still firing, 1 resolved\nNew: Down a\nResolved: Down c"),
        (Reason::RepeatIntervalElapsed, vec![a, b], "2 still firing\nFiring: Down a\nFiring: Down b"),
        (Reason::SomeAlertsResolved, vec![a, c], "1 still firing, 1 resolved\nResolved: Down c"),
        (Reason::AllAlertsResolved, vec![c], "1 resolved\nResolved: Down c"),
    ] {
        let json = format!(r#"{{"notification_reason": "{}", "alerts": [{}]}}"#, reason.as_str(), alerts.join(","));
        let data = Data::from_json(&json).unwrap();
        assert_eq!(templates.text(r#"{{ template "changes" . }}"#, &data).unwrap(), wanted);
    }
}

#[test]
fn a_custom_list_is_detected_by_its_definition_and_not_by_its_name() {
    let call = |name: &str| format!("{{{{ if .Status }}}}{{{{ template `{name}` . }}}}{{{{ end }}}}");
    let has_custom_list = |name: &str, body: &str, source: &str| {
        let file = format!("{{{{ define `{name}` }}}}{body}{{{{ end }}}}");
        Templates::from_texts([("own.tmpl", &*file)]).unwrap().has_custom_list(source)
    };

    let list = "{{ range .Alerts }}{{ .Labels.instance }}{{ end }}";
    for name in ["team.hosts", "team.default.hosts", "discord.default.content"] {
        assert!(has_custom_list(name, list, &call(name)), "{name}");
        assert!(has_custom_list(name, &call("discord.default.message"), &call(name)), "{name}");
        assert!(!has_custom_list(name, &format!("ALARM{}", call(name)), &call(name)), "{name}");
        assert!(!has_custom_list(name, list, &call("discord.default.message")), "{name}");
    }
    assert!(has_custom_list("__subject", list, &call("slack.default.title")), "through a shipped one");
    assert!(!has_custom_list("__subject", "ALARM", &call("slack.default.title")));
}

#[test]
fn a_default_is_not_whole_once_the_user_redefines_a_template_that_it_calls() {
    let is_whole = |redefined: &str, name: &str| {
        let file = format!("{{{{ define `{redefined}` }}}}mine{{{{ end }}}}");
        Templates::from_texts([("own.tmpl", &*file)])
            .unwrap()
            .is_wholly_default(&format!("{{{{ template \"{name}\" . }}}}"))
    };

    assert!(!is_whole("slack.default.title", "slack.default.title"));
    assert!(!is_whole("__subject", "slack.default.fallback"), "two calls away");
    assert!(!is_whole("__text_alert_list", "discord.default.message"), "inside a branch");
    assert!(is_whole("__subject", "discord.default.message"));
    assert!(is_whole("team.title", "slack.default.title"));
}
