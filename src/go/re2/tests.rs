//! Compares the dialect with what Alertmanager accepts, rejects and matches.

use proptest::prelude::*;
use regex_automata::nfa::thompson::backtrack::BoundedBacktracker;

use super::*;

fn anchored(pattern: &str) -> String {
    format!("^(?:{pattern})$")
}

fn compile_anchored(pattern: &str) -> Result<Regex, RegexError> {
    compile(&anchored(pattern))
}

/// Compiles `pattern` as matchers interpret it: anchored, and with a dot that matches line breaks.
fn matcher_program(pattern: &str) -> Result<Regex, RegexError> {
    compile(&format!("(?s){}", anchored(pattern)))
}

/// Patterns that Alertmanager accepts.
const ACCEPTED: &[&str] = &[
    r"a{,2}",
    r"a{",
    r"a{b}",
    r"{",
    r"x{2,",
    r"[]a]",
    r"[\d-z]",
    r"[--a]",
    r"[a&&b]",
    r"(?P<n>a)(?P<n>b)",
    r"(?P<1a>x)",
    r"(?<n>a)",
    r"(?i)",
    r"(?i:a)",
    r"(?-i)",
    r"(?ii)",
    r"(?imsU-imsU)",
    r"(?)",
    r"(?:)",
    r"(?i-s:a)",
    r"\Qa\Eb",
    r"\Q*\E+",
    r"\pN",
    r"\p{Greek}",
    r"\p{^Greek}",
    r"\P{^Greek}",
    r"\p{Any}",
    r"\x{10ffff}",
    r"\07",
    r"\0",
    r"\08",
    r"\101",
    r"\400",
    r"\777",
    r"\a\f\n\r\t\v",
    r"\A",
    r"\z",
    r"\b",
    r"\B",
    r"\<",
    r"\_",
    r"\-",
    r"\ ",
    r"x{1000}",
    r"x{1000,}",
    r"((x{10}){10}){10}",
    r"(x{1000})*",
    r"[[:alpha:]]",
    r"[[:^alpha:]]",
    r"[[:alpha:]-z]",
    r"[:alpha:]",
    r"[[.a.]]",
    r"[[=a=]]",
    r"[[:alpha]",
    r"[\pL]",
    r"[\x41-\x43]",
    r"[\101]",
    r"(?s).",
    r"(?m)^a$",
    r"(?U)a+?",
    r"()",
    r"(|)",
    r"|",
    r"^*",
    r"$*",
    r"\b*",
    r"(?:^)*",
    r"\b+",
    r"^+",
    r"(^)*",
    r"a??",
    r"(?i)ſ",
    r"\p{L}",
    r"\p{Letter}",
    r"\p{Lu}",
    r"\pl",
    r"\p{greek}",
    r"\p{Latin}",
    r"\p{Zs}",
    r"\p{Co}",
    r"\p{Cs}",
    r"\p{Nko}",
    r"\p{Han}",
    r"\pC",
    r"\p{C}",
    r"\p{Cn}",
    r"\p{LC}",
    r"\p{Assigned}",
    r"\p{ASCII}",
    r"x{00002}",
    r"x{2,3}?",
    r"[a-b-c]",
    r"[a-]",
    r"[-a]",
    r"[^-a]",
    r"[a\-z]",
    r"[\w-a]",
    r"[!--]",
    r"[+--]",
    r"(?i)(?-i:a)",
    r"\d{2}",
    r"\Qab\E*",
    r"a\Q\E*",
    r"\Q\Q\E",
    r"(?:(?:(?:x{100}){10}){1})",
];

/// Patterns that Alertmanager rejects, with its errors.
const REFUSED: &[(&str, &str)] = &[
    (r"(", r"missing closing ): `^(?:()$`"),
    (r"a**", r"invalid nested repetition operator: `**`"),
    (r"a++", r"invalid nested repetition operator: `++`"),
    (r"a{1001}", r"invalid repeat count: `{1001}`"),
    (r"(?x)a", r"invalid or unsupported Perl syntax: `(?x`"),
    (r"(?R)a", r"invalid or unsupported Perl syntax: `(?R`"),
    (r"[[:foo:]]", r"invalid character class range: `[:foo:]`"),
    (r"\u0041", r"invalid escape sequence: `\u`"),
    (r"\8", r"invalid escape sequence: `\8`"),
    (r"\1", r"invalid escape sequence: `\1`"),
    (r"a{2,1}", r"invalid repeat count: `{2,1}`"),
    (r"(a{100}){100}", r"invalid repeat count: `{100}`"),
    (r"*a", r"missing argument to repetition operator: `*`"),
    (r"a|*", r"missing argument to repetition operator: `*`"),
    (r"(*)", r"missing argument to repetition operator: `*`"),
    (r"+", r"missing argument to repetition operator: `+`"),
    (r"?", r"missing argument to repetition operator: `?`"),
    (r"a{2}{3}", r"invalid nested repetition operator: `{2}{3}`"),
    (r"a*{2}", r"invalid nested repetition operator: `*{2}`"),
    (r"a{2}*", r"invalid nested repetition operator: `{2}*`"),
    (r"{2}", r"missing argument to repetition operator: `{2}`"),
    (r"[", r"missing closing ]: `[)$`"),
    (r"[a", r"missing closing ]: `[a)$`"),
    (r"[]", r"missing closing ]: `[])$`"),
    (r"[^]", r"missing closing ]: `[^])$`"),
    (r"[z-a]", r"invalid character class range: `z-a`"),
    (r"[a-\d]", r"invalid escape sequence: `\d`"),
    (r"[a--b]", r"invalid character class range: `a--`"),
    (r"(?P<>x)", r"invalid named capture: `(?P<>`"),
    (r"(?P<n", r"invalid named capture: `(?P<n)$`"),
    (r"(?P=n)", r"invalid or unsupported Perl syntax: `(?P`"),
    (r"(?=a)", r"invalid or unsupported Perl syntax: `(?=`"),
    (r"(?!a)", r"invalid or unsupported Perl syntax: `(?!`"),
    (r"(?<=a)", r"invalid named capture: `(?<=a))$`"),
    (r"(?i", r"missing closing ): `^(?:(?i)$`"),
    (r"(?i-)", r"invalid or unsupported Perl syntax: `(?i-)`"),
    (r"(?--i)", r"invalid or unsupported Perl syntax: `(?--`"),
    (r"(?-)", r"invalid or unsupported Perl syntax: `(?-)`"),
    (r"\", r"missing closing ): `^(?:\)$`"),
    (r"\Qab", r"missing closing ): `^(?:\Qab)$`"),
    (r"\E", r"invalid escape sequence: `\E`"),
    (r"\pX", r"invalid character class range: `\pX`"),
    (r"\p{Foo}", r"invalid character class range: `\p{Foo}`"),
    (r"\p{", r"invalid character class range: `\p{)$`"),
    (r"\p", r"invalid character class range: `\p)`"),
    (r"\x4", r"invalid escape sequence: `\x4)`"),
    (r"\x", r"invalid escape sequence: `\x)$`"),
    (r"\x{", r"invalid escape sequence: `\x{)`"),
    (r"\x{110000}", r"invalid escape sequence: `\x{110000`"),
    (r"\x{}", r"invalid escape sequence: `\x{}`"),
    (r"\xfg", r"invalid escape sequence: `\xfg`"),
    (r"\Z", r"invalid escape sequence: `\Z`"),
    (r"\C", r"invalid escape sequence: `\C`"),
    (r"\G", r"invalid escape sequence: `\G`"),
    (r"\é", r"invalid escape sequence: `\é`"),
    (r"\y", r"invalid escape sequence: `\y`"),
    (r"\i", r"invalid escape sequence: `\i`"),
    (r"x{0,1001}", r"invalid repeat count: `{0,1001}`"),
    (r"(x{10}){101}", r"invalid repeat count: `{101}`"),
    (r"((x{10}){10}){11}", r"invalid repeat count: `{11}`"),
    (r"[a-[:alpha:]]", r"invalid character class range: `a-[`"),
    (r"[\Qa]", r"invalid escape sequence: `\Q`"),
    (r"[\b]", r"invalid escape sequence: `\b`"),
    (r"[\B]", r"invalid escape sequence: `\B`"),
    (r"[\8]", r"invalid escape sequence: `\8`"),
    (r"[\pX]", r"invalid character class range: `\pX`"),
    (r"[a\", r"missing closing ]: `[a\)$`"),
    (r"[\", r"missing closing ]: `[\)$`"),
    (r")", r"unexpected ): `^(?:))$`"),
    (r"a)", r"unexpected ): `^(?:a))$`"),
    (r"a???", r"invalid nested repetition operator: `???`"),
    (r"a?+", r"invalid nested repetition operator: `?+`"),
    (r"\p{Uppercase}", r"invalid character class range: `\p{Uppercase}`"),
    (r"\p{Script=Greek}", r"invalid character class range: `\p{Script=Greek}`"),
    (r"x{2}??", r"invalid nested repetition operator: `{2}??`"),
    (r"x{99999999999}", r"invalid repeat count: `{99999999999}`"),
    (r"x{1,99999999999}", r"invalid repeat count: `{1,99999999999}`"),
    (r"(?P<ñ>x)", r"invalid named capture: `(?P<ñ>`"),
    (r"(?P<a-b>x)", r"invalid named capture: `(?P<a-b>`"),
    (r"a{1}{1}", r"invalid nested repetition operator: `{1}{1}`"),
    (r"\Q\E*", r"missing argument to repetition operator: `*`"),
];

#[test]
fn patterns_that_alertmanager_accepts_are_accepted() {
    for pattern in ACCEPTED {
        assert!(is_runnable(&Anchored::new(pattern).unwrap()), "{pattern}");
        assert!(
            compile_anchored(pattern).is_ok(),
            "{pattern}: {}",
            ast::print(&parse::parse(&anchored(pattern)).unwrap())
        );
    }
}

#[test]
fn invalid_patterns_get_alertmanagers_errors() {
    for (pattern, words) in REFUSED {
        let error = Anchored::new(pattern).map_or_else(|e| e.to_string(), |_| "accepted".to_owned());
        assert_eq!(error, format!("error parsing regexp: {words}"), "{pattern}");
    }
}

/// A pattern, the texts that it matches, and the texts that it does not.
type Case = (&'static str, &'static [&'static str], &'static [&'static str]);

const MATCHING: &[Case] = &[
    ("", &[""], &["x"]),
    (".*", &["", "x", "é🙂", "a\nb", "\n"], &[]),
    (".+", &["x", "ab", "a\nb"], &[""]),
    ("(?-s).+", &["ab"], &["a\nb"]),
    ("(?-s:a.b).", &["a.bc", "a-b\n"], &["a\nbc"]),
    ("x.*", &["x", "xy", "x\n"], &["ax", "\nx"]),
    ("a|bc", &["a", "bc"], &["abc", "ab", ""]),
    ("^a$", &["a"], &["a\n", "aa"]),
    ("a)|(?:b", &["a", "b", "ab)"], &["c"]),
    ("(?i)A", &["a", "A"], &["b"]),
    ("(?i)k", &["K", "k", "\u{212a}"], &["x"]),
    (r"\d+", &["123"], &["٣"]),
    (r"\D", &["٣", "a"], &["3"]),
    (r"\w+", &["aZ_9"], &["é", "-"]),
    (r"\W", &["é", "-"], &["a"]),
    (r"(?i)\w", &["ſ", "a"], &["é"]),
    (r"\s", &["\t", "\n", "\x0c", "\r", " "], &["\x0b", "\u{a0}"]),
    (r"[[:space:]]", &["\x0b", " "], &["\u{a0}"]),
    (r"\S", &["\x0b", "\u{a0}"], &[" "]),
    (r".\b.", &["a-", "éa"], &["ab", "é-"]),
    (r"é\ba", &["éa"], &[]),
    (r"a\Bé", &[], &["aé"]),
    (r"aé\Bü", &["aéü"], &[]),
    ("a{b}", &["a{b}"], &["abb"]),
    ("a{,2}", &["a{,2}"], &["aa"]),
    ("a{2", &["a{2"], &["aa"]),
    ("a{2}", &["aa"], &["a", "aaa"]),
    ("{", &["{"], &[""]),
    ("[a&&b]", &["a", "&", "b"], &["", "a&"]),
    ("[a~~b]", &["a", "~", "b"], &["c"]),
    ("[[a]b]", &["ab]", "[b]"], &["a", "b"]),
    (r"[\d-z]", &["5", "-", "z"], &["a", "d"]),
    (r"[^\d-z]", &["a"], &["5", "-", "z"]),
    (r"\Qa.b*\E+", &["a.b*", "a.b**"], &["axb"]),
    (r"\<x\>", &["<x>"], &["x"]),
    (r"\b{start}", &[], &["", "{start}"]),
    (r"x\b{start}", &["x{start}"], &["x"]),
    (r"\101\x41\x{41}\07", &["AAA\x07"], &[]),
    (r"\pL+", &["éa"], &["1"]),
    (r"\p{Greek}", &["α"], &["a"]),
    (r"\p{^Greek}", &["a"], &["α"]),
    (r"\P{^Greek}", &["α"], &["a"]),
    (r"[\p{Cs}a]", &["a"], &["b"]),
    (r"\p{Cs}", &[], &["a", ""]),
    (r"\P{Cs}", &["a"], &[""]),
    (r"(?m)^a$\n^b$", &["a\nb"], &["ab"]),
    ("(?U)a+?b", &["aab"], &["b"]),
    ("a(?i)b|c", &["aB", "C"], &["AB"]),
    ("(?i:a)b", &["Ab"], &["AB"]),
    ("(?i)a(?-i)b", &["Ab"], &["aB"]),
    ("(?imsU-imsU)a", &["a"], &["A"]),
    ("(?)a(?:)", &["a"], &["A"]),
    ("(a*)+b??", &["aa", "aab", ""], &["ba"]),
    ("^*a$*", &["a"], &[""]),
    ("host-[123](a|b)?", &["host-1", "host-2a"], &["host-4", "host-1c"]),
    ("a.+b.*c", &["axbc", "axxbyyc", "abbc"], &["abc", "axb", "axbcd"]),
    (".*a.*", &["a", "bab", "a\n"], &["b"]),
    (".*.+", &["a"], &[""]),
    (".+.+", &["ab", "éé"], &["", "a", "é"]),
    ("a\n.*", &["a\n", "a\nb", "a\nb\n"], &["a"]),
    ("[a-c]|d", &["a", "b", "c", "d"], &["e"]),
    ("<>#&~-", &["<>#&~-"], &[""]),
];

#[test]
fn patterns_match_what_they_match_in_go() {
    for (pattern, yes, no) in MATCHING {
        let quick = Anchored::new(pattern).unwrap();
        let program = matcher_program(pattern).unwrap();

        for (texts, wanted) in [(yes, true), (no, false)] {
            for text in *texts {
                assert_eq!(quick.is_match(text), wanted, "{pattern:?} on {text:?}");
                assert_eq!(program.is_match(text), wanted, "{program:?} for {pattern:?} on {text:?}");
            }
        }
    }
}

#[test]
fn the_texts_of_plain_alternatives_are_known() {
    let literals = |pattern: &str| {
        Anchored::new(pattern).unwrap().literals().map(|texts| texts.iter().map(|t| t.to_string()).collect::<Vec<_>>())
    };

    assert_eq!(literals("b|a|b"), Some(vec!["a".to_owned(), "b".to_owned()]));
    assert_eq!(literals("^(?:warning|info)$"), Some(vec!["info".to_owned(), "warning".to_owned()]));
    assert_eq!(literals("x(1|2)?"), Some(vec!["x".to_owned(), "x1".to_owned(), "x2".to_owned()]));
    assert_eq!(literals(""), Some(vec![String::new()]));

    for other in ["a.*", "(?i)a", "a+", "[^a]", r"\d", "a^b", "(?i:a)|b", "[a-z]"] {
        assert_eq!(literals(other), None, "{other}");
    }
}

#[test]
fn equal_patterns_share_one_program() {
    let a = Anchored::new("shared-[0-9]+").unwrap();
    let b = Anchored::new("shared-[0-9]+").unwrap();

    let Repr::Program(a) = a.0 else { panic!("the first needs a program") };
    let Repr::Program(b) = b.0 else { panic!("the second needs a program") };
    assert!(Arc::ptr_eq(&a, &b));
}

#[test]
fn deep_nesting_is_rejected_without_a_stack_overflow() {
    let deep = |n: usize| format!("{}a{}", "(".repeat(n), ")".repeat(n));
    assert!(compile(&deep(80)).is_ok());
    assert!(compile(&deep(100_000)).unwrap_err().to_string().contains("nests too deeply"));
    assert!(compile(&format!("{}a", "(?:".repeat(100_000))).is_err());
}

#[test]
fn a_search_is_not_anchored_and_keeps_groups() {
    let regex = compile("(?P<key>[a-z]+)=(?P<key>[0-9]+)").unwrap();
    assert_eq!(regex.replace_all("x a=1 b=22", "$key:$2"), "x a:1 b:22");
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(512))]

    #[test]
    fn translation_never_panics(text in any::<String>()) {
        let _ = Anchored::new(&text);
    }

    #[test]
    fn accepted_patterns_compile(pattern in r"([a-c.^$|()*+?\[\]\\{}0-9:imsUPpdwbQE<>,-]|\[\[:alpha:\]|\\x41|\{2,3\}|\(\?){0,12}") {
        if parse::parse(&pattern).is_ok() {
            prop_assert!(compile(&pattern).is_ok(), "{}", ast::print(&parse::parse(&pattern).unwrap()));
        }
        if let Ok(quick) = Anchored::new(&pattern) {
            prop_assert!(is_runnable(&quick));
        }
    }

    #[test]
    fn a_shape_agrees_with_the_program(
        pattern in r"([ab|.n]|\.\*|\.\+|\(a\|b\)|\[ab\]|\(|\)|a\?|\^|\$){0,8}",
        text in r"[abn\n]{0,6}",
    ) {
        if let (Ok(quick), Ok(program)) = (Anchored::new(&pattern), matcher_program(&pattern)) {
            prop_assert_eq!(quick.is_match(&text), program.is_match(&text));
        }
    }
}

#[test]
fn a_pattern_whose_groups_would_fill_the_memory_is_refused_where_groups_matter() {
    let pattern = "(a?){680}".repeat(150);
    assert_eq!(compile(&pattern).unwrap_err().problem, "expression too large");
    assert!(Anchored::new(&pattern).unwrap().is_match("aaa"));
    assert!(compile(&"(a|b)".repeat(100)).is_ok());
}

#[test]
fn a_pattern_that_would_take_many_seconds_to_build_is_refused_at_once() {
    let pattern = "\\pL".repeat(5_000);
    for error in [compile(&pattern).map(drop), Anchored::new(&pattern).map(drop)] {
        assert_eq!(error.unwrap_err().problem, "expression too large");
    }
    assert!(Anchored::new(&"\\pL".repeat(20)).is_ok());
}

fn is_runnable(pattern: &Anchored) -> bool {
    matches!(pattern.0, Repr::Shape(_)) || backtracker(pattern).is_some()
}

fn backtracker(pattern: &Anchored) -> Option<BoundedBacktracker> {
    match &pattern.0 {
        Repr::Program(program) => program.backtracker(),
        Repr::Shape(_) => None,
    }
}

#[test]
fn patterns_of_usual_kinds_take_little_memory_and_know_their_start() {
    for (pattern, text, start) in [
        (r"^app1-[a-z0-9]+-[a-z0-9]{5}$", "app1-7d9f-abcde", "app1-"),
        (r"[a-z]+-\d+\.zone1", "db-7.zone1", ""),
        (r".*\b(svc1|job1)\b.*", "é job1", ""),
        (r"(?i)küche1-.*", "KÜCHE1-a", ""),
        (r"web(?i)x\d", "webX1", "web"),
        (r"web\d|db\d", "db1", ""),
        (r"web\d)|(db", "a-db", ""),
        (r"webs?\d", "web1", "web"),
        (r"(web)?\d{1,3}", "17", ""),
        (r"|web\d", "", ""),
    ] {
        let quick = Anchored::new(pattern).unwrap();
        assert!(quick.is_match(text) && !quick.is_match("other"), "{pattern}");
        assert!(backtracker(&quick).unwrap().get_nfa().memory_usage() < 2_500, "{pattern}");
        assert_eq!(quick.start(), start, "{pattern}");
    }
}

#[test]
fn a_repeated_group_takes_different_alternatives_whatever_was_matched_before() {
    let hosts = Anchored::new("([a-z]+-|db[0-9]+)+").unwrap();
    let other = Anchored::new(r".*-\pL+\d{1,4}").unwrap();

    for round in 0..4_000 {
        assert!(hosts.is_match("eu-db1"), "round {round}");
        assert!(!hosts.is_match("eu-db"), "round {round}");
        assert!(other.is_match(&format!("eu-küche{round}")), "round {round}");
    }
}

#[test]
fn texts_that_are_too_long_for_the_backtracker_get_the_same_answers() {
    for pattern in ["([a-z]+-|db[0-9]+)+", r"(.*\bdb\d)?", r"x)|(db\d"] {
        let quick = Anchored::new(pattern).unwrap();
        let limit = backtracker(&quick).unwrap().max_haystack_len();

        for length in [limit, limit + 1, 3 * limit] {
            let region = "a".repeat(length - "-db1".len());
            assert!(quick.is_match(&format!("{region}-db1")), "{pattern} on {length} bytes");
            assert!(!quick.is_match(&format!("{region}-dbx")), "{pattern} on {length} bytes");
        }
    }
}

#[test]
fn a_list_of_hosts_takes_little_memory_and_the_faster_engine() {
    for count in [10, 50, 500, 2_000] {
        let hosts: Vec<_> = (0..count).map(|number| format!("web-{number:04}.fra1.example.org:9100")).collect();
        let list = Anchored::new(&hosts.join("|")).unwrap();
        assert!(!list.is_compiled());
        assert!(hosts.iter().take(500).all(|host| list.is_match(host) && !list.is_match(&format!("{host}1"))));

        let engine = backtracker(&list).unwrap();
        assert!(engine.get_nfa().memory_usage() < 1_000 * count, "{count} hosts");
        assert!(engine.max_haystack_len() > 60, "{count} hosts");
    }
}

#[test]
fn a_list_is_not_compiled_for_other_hosts() {
    let hosts: Vec<_> = (0..100).map(|number| format!("kafka-{number:05}.ams3.example.org")).collect();
    let hosts = hosts.join("|");

    for pattern in [format!("({hosts}):9100"), format!("(?i)({hosts}):(9100|9200)"), format!(".*({hosts}).*")] {
        let list = Anchored::new(&pattern).unwrap();
        for text in ["", "web-1", "münchen-1", "kafka-73519.ams3.example.org:9100"] {
            assert!(!list.is_match(text) && !list.is_compiled(), "{text}");
        }
        assert!(list.is_match("kafka-00042üams3.example.org:9100"));
    }
}

#[test]
fn the_trigram_filter_knows_every_character_that_folds_into_ascii() {
    let others: String = ('\u{80}'..=char::MAX).collect();
    let ascii = compile(r"(?i)[\x00-\x7f]").unwrap();
    let found: String = ascii.find_iter(&others).map(|found| found.as_str()).collect();

    assert_eq!(found, "ſ\u{212a}");
    assert!(Anchored::new("(?i)disk").unwrap().is_match(&format!("DI{found}")));
    assert!(Anchored::new(&format!("(?i)DI{found}")).unwrap().is_match("disk"));
}

#[test]
fn names_of_unicode_letters_are_accepted_and_counted_by_their_memory() {
    for pattern in [r"[\pL\pN._-]{1,253}", r"([\pL\d-]{1,63}\.){1,5}com", r"[\p{Ll}\p{Lo}\pP]{1,20}"] {
        let name = Anchored::new(pattern).unwrap();
        assert!(name.is_match("küche.com"), "{pattern}");

        let bytes = backtracker(&name).unwrap().get_nfa().memory_usage() as u64;
        assert!(bytes < 32 * name.states(), "{pattern}: {bytes} bytes");
    }
}

#[test]
fn large_patterns_match_before_and_after_a_release() {
    let hosts: Vec<_> = (0..300).map(|number| format!("host{number}.example")).collect();

    for (pattern, text) in [(&*hosts.join("|"), "host299\nexample"), (r"(web1-)+\pL{1,63}", "web1-web1-αβ")] {
        let quick = Anchored::new(pattern).unwrap();
        for _ in 0..2 {
            assert!(quick.is_match(text));
            assert!(!quick.is_match(&format!("{text}1")));
            quick.release();
            assert!(!quick.is_compiled());
        }
    }
}

#[test]
fn a_dot_is_one_character_whatever_was_matched_before() {
    let quick = Anchored::new("one.x|two..x").unwrap();
    for _ in 0..2 {
        for (text, wanted) in [("one-x", true), ("two-x", false), ("oneéx", true), ("twoéx", false)] {
            assert_eq!(quick.is_match(text), wanted, "{text}");
        }
    }
}

#[test]
fn a_pattern_beyond_a_limit_is_refused_with_that_limit() {
    for (pattern, limit) in [
        ("(".repeat(900_000), "900000 bytes (limit: 262144 bytes)"),
        (".{1000}".repeat(60), "(limit: 600000 states)"),
        ("(?i:k{1000})".repeat(90), "(limit: 600000 states)"),
        ("[^a]{1000}".repeat(60), "(limit: 600000 states)"),
        (r"(?i)[a-\x{10ffff}]".repeat(300), "(limit: 600000 states)"),
        (r"\pL{800}".to_owned(), "(limit: 600000 states)"),
        (format!("[{}]", r"\pL".repeat(5_000)), "(limit: 2000000 instructions)"),
        (".{1000}".repeat(900), "(limit: 5000000 states)"),
    ] {
        let error = Anchored::new(&pattern).unwrap_err().to_string();
        assert!(error.ends_with(limit) && error.len() < 100, "{error}");
    }
}

#[test]
fn deep_and_wide_patterns_are_accepted() {
    let deep = format!("{}[^\\W]{}", "(".repeat(120), ")*".repeat(120));
    for (pattern, length) in [(r"(?i)\pL{99}", 99), (r"\PC{99}", 99), (r"[^b]{1000}\D{1000}", 2_000), (&deep, 3)] {
        assert!(Anchored::new(pattern).unwrap().is_match(&"a".repeat(length)), "{pattern}");
    }
}

/// A pattern and a text that are built from the same parts, so that the text is known to match without any engine.
fn pattern_and_match() -> impl Strategy<Value = (String, String)> {
    const PARTS: &[(&str, &str)] = &[
        ("db", "db"),
        ("[a-z]+-", "eu-"),
        ("db[0-9]+", "db1"),
        (r"\d+\.x", "17.x"),
        ("é.*", "é\nü"),
        (".+_", "a_"),
        ("webs?", "web"),
        ("(?i:k)", "K"),
    ];

    let part = prop::sample::select(PARTS).prop_map(|(pattern, text)| (pattern.to_owned(), text.to_owned()));
    part.prop_recursive(3, 12, 3, |inner| {
        let parts =
            prop::collection::vec(inner, 2..4).prop_map(|parts| parts.into_iter().unzip::<_, _, Vec<_>, Vec<_>>());
        let count = prop::sample::select(vec!["+", "*", "+?", "{2,}", "{1,3}"]);
        prop_oneof![
            parts.clone().prop_map(|(patterns, texts)| (patterns.concat(), texts.concat())),
            parts.clone().prop_map(|(patterns, texts)| (format!("({})", patterns.join("|")), texts[1].clone())),
            // Each repetition takes another alternative.
            (parts, count)
                .prop_map(|((patterns, texts), count)| (format!("({}){count}", patterns.join("|")), texts.concat())),
        ]
    })
}

fn any_pattern() -> impl Strategy<Value = String> {
    const ATOMS: &str = r"a a k K ak ka - é É ſ \n . ^ $ \A \z \b \B \w \W \d \S [a-k] [^k] [^\W1] [\Da] [é-ü] [^É]
        [[:^upper:]] \p{Ogham} \P{Cs} (?i) (?-i) (?m) (?-s) (?U) ()";

    pattern_of(ATOMS)
}

fn pattern_of(atoms: &'static str) -> impl Strategy<Value = String> {
    let atom = prop::sample::select(atoms.split_whitespace().collect::<Vec<_>>()).prop_map(str::to_owned);
    atom.prop_recursive(4, 12, 3, |inner| {
        let flags = prop::sample::select(vec!["", "", "?i:", "?m-si:"]);
        let count = prop::sample::select(vec!["", "*", "+", "?", "*?", "{0}", "{2}", "{0,2}", "{2,}"]);
        prop_oneof![
            prop::collection::vec(inner.clone(), 2..4).prop_map(|parts| parts.concat()),
            prop::collection::vec(inner.clone(), 2..4).prop_map(|parts| parts.join("|")),
            (flags, inner, count).prop_map(|(flags, inner, count)| format!("({flags}{inner}){count}")),
        ]
    })
}

/// Returns all texts of up to `length` characters from `characters`.
fn all_texts(characters: &str, length: usize) -> Vec<String> {
    let mut texts = vec![String::new()];
    if length > 0 {
        for rest in all_texts(characters, length - 1) {
            texts.extend(characters.chars().map(|c| format!("{c}{rest}")));
        }
    }
    texts
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: prop::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn a_text_that_is_built_from_a_pattern_matches_it((pattern, text) in pattern_and_match()) {
        let quick = Anchored::new(&pattern).unwrap();
        prop_assert!(quick.is_match(&text));
        prop_assert!(text.starts_with(quick.start()));
    }

    #[test]
    fn the_trigram_filter_passes_every_text_that_the_crate_matches(
        pattern in pattern_of(r"a k ak aka kak kka AKK aak? akk* ka+k aÉk a\x{212a}a . .* [ak] \B (?i) ()"),
    ) {
        let filter = trigram_filter::TrigramFilter::of(&parse::parse(&anchored(&pattern)).unwrap());
        let program = matcher_program(&pattern).unwrap();

        for text in [all_texts("ak", 8), all_texts("aAkKéÉ\u{212a}", 3)].concat() {
            prop_assert!(!program.is_match(&text) || filter.may_match(&text), "{:?}", text);
        }
    }

    #[test]
    fn a_matcher_agrees_with_the_crate(pattern in any_pattern()) {
        let quick = Anchored::new(&pattern).unwrap();
        let program = matcher_program(&pattern).unwrap();

        // ASCII texts come first, because they have a program of their own until another text is matched.
        for text in [all_texts("akK\n", 4), all_texts("ak", 6), all_texts("akKsS1-éÉſ\u{212a}\n", 2)].concat() {
            let is_match = program.is_match(&text);
            prop_assert_eq!(quick.is_match(&text), is_match, "{:?}", text);
            prop_assert!(!is_match || text.starts_with(quick.start()));
        }
    }
}
