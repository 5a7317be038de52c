//! Warns of matchers with a probable typo, and of regular expressions that match every value.

use super::findings::Lint;
use crate::{
    alert::matcher::{MatchOp, Matcher, MatcherTypo},
    carillonctl::configuration::note::{Kind, Note},
};

impl Lint<'_> {
    /// Warns of probable typos in `matchers`, and of regular expressions that match everything. `key` is the YAML key
    /// of the matcher list, such as `source_matchers`, for use in the advice.
    pub(super) fn matchers(&mut self, matchers: &[Matcher], path: &str, key: &str) {
        let at = self.at(path, "matchers");
        for note in matchers.iter().flat_map(|matcher| notes_of(matcher, key)) {
            self.add(Kind::Matcher, &at, note.what, &note.allowed);
        }
    }
}

/// Returns the warnings about `matcher` by itself, without their place. `key` names its list in the advice.
pub fn notes_of(matcher: &Matcher, key: &str) -> impl Iterator<Item = Note> {
    typo(matcher, key).into_iter().chain(wide_expression(matcher))
}

fn typo(matcher: &Matcher, key: &str) -> Option<Note> {
    let (typo, meant) = matcher.typo()?;
    let what = match typo {
        MatcherTypo::Operator => "has a part of the operator in its value",
        MatcherTypo::Quotes => "has quotes in its value",
        MatcherTypo::PatternAsText => "compares the whole text: it is no regular expression",
        MatcherTypo::Star => "has a * that only repeats the character before it",
    };

    let otherwise = matcher.deliberate().map(|same| format!(". If it is meant, write {same}")).unwrap_or_default();
    let allowed = format!("unless that is meant, write {meant} in {key} instead{otherwise}");
    Some(Note { what: format!("{} {what}", matcher.as_written()), allowed, ..Note::default() })
}

fn wide_expression(matcher: &Matcher) -> Option<Note> {
    if !matches_everything(matcher) {
        return None;
    }

    let (what, advice) = if matcher.op() == MatchOp::NotRegex {
        ("matches nothing", "remove it, or narrow the expression")
    } else {
        ("matches everything, also alerts without this label", "use .+ if the label must be there, or else remove it")
    };
    Some(Note { what: format!("{} {what}", matcher.as_written()), allowed: advice.to_owned(), ..Note::default() })
}

/// Whether every alert passes `matcher`.
pub fn is_trivial(matcher: &Matcher) -> bool {
    matcher.op() == MatchOp::Regex && matches_everything(matcher)
}

/// Whether the regular expression of `matcher` seems to match every value, judged by a few very different samples. With
/// `!~`, the matcher then matches nothing.
pub fn matches_everything(matcher: &Matcher) -> bool {
    const SAMPLES: [&str; 5] = ["", "a", "0", "zq-7/ü x", "\u{1F514}=\"{}\\"];
    let wanted = matcher.op() == MatchOp::Regex;
    matcher.op().is_regex() && SAMPLES.iter().all(|sample| matcher.matches_value(sample) == wanted)
}

#[cfg(test)]
mod tests {
    use super::super::tests::{END, load, notes, warnings};

    fn file(route: &str) -> String {
        format!("route:\n  receiver: r\n  routes:\n  - {route}\n{END}")
    }

    fn list(matchers: &str) -> String {
        format!("matchers:\n    - {matchers}")
    }

    /// Asserts that the advised matcher causes no warning, matches `wanted`, and does not match `unwanted`.
    fn follow(advice: &str, wanted: &str, unwanted: &str) {
        let text = file(&list(advice));
        let loaded = load(&text);
        assert!(warnings(&text).is_empty() && loaded.warnings.is_empty(), "{advice}");

        let [matcher] = &*loaded.config.route.routes[0].matchers else { panic!("{advice} is not one matcher") };
        assert!(matcher.matches_value(wanted) && !matcher.matches_value(unwanted), "{advice}");
    }

    #[test]
    fn following_the_advice_gives_a_matcher_that_works() {
        for (route, wanted, unwanted) in [
            (list("a='critical'"), "critical", "info"),
            (list("a=`critical`"), "critical", "info"),
            (list("a=“critical”"), "critical", "info"),
            (list(r#"a="'critical'""#), "critical", "info"),
            (list("a!='info'"), "critical", "info"),
            (list("a=''"), "", "info"),
            (list("a==critical"), "critical", "info"),
            (list("a == 'critical'"), "critical", "info"),
            (list("a!==info"), "critical", "info"),
            (list("a= ~db.+"), "db1", "web1"),
            (list("a=~'db|web'"), "db", "dns"),
            (list("a='db|web'"), "web", "dns"),
            (list("a=db | web"), "web", "dns"),
            (list(r#"a="*""#), "x", ""),
            (list(r#"a!="*""#), "", "x"),
            (list(r#"a=".*""#), "x", ""),
            (list(r#"a=".+""#), "x", ""),
            (list(r#"a="^db$""#), "db", "db1"),
            (list(r#"a="Disk*""#), "DiskFull", "Dis"),
            (list(r#"a="*Down|*Full""#), "DiskFull", "Slow"),
            (list(r#"a="db[0-9]*|web""#), "db12", "dbx"),
            (list(r#"a="f(|g""#), "f(", "f"),
            (list(r#"a="db.prod-*""#), "db.prod-1", "db-prod-1"),
            (list(r#"a="*.b.org|*.c.org""#), "x.c.org", "xc.org"),
            (list(r#"a="1.5|2.5""#), "2.5", "215"),
            (list(r#"a="4..|5..""#), "503", "200"),
            (list(r#"a=~"Disk*""#), "DiskFull", "Discord"),
            (list(r#"a=~"Prometheus*""#), "PrometheusDown", "Prom"),
            (list(r#"a=~"mysqld*""#), "mysql", "mysqlx"),
            (list(r#"a=~"db.prod-*|web""#), "db-prod", "db-production"),
            (list(r#"a!~"mysqld*""#), "web", "mysql"),
            (list("a=critical,a=page"), "page", "info"),
            (list("a=1.5,a=c++"), "c++", "125"),
            (list("a=~db.+,a=~web.+"), "web1", "dns"),
            ("match: {a: '*'}".to_owned(), "x", ""),
            ("match_re: {a: Disk*}".to_owned(), "DiskFull", "Discord"),
        ] {
            let text = file(&route);
            let [note] = &notes(&text)[..] else { panic!("{route}: {:?}", warnings(&text)) };
            let (_, advice) = note.allowed.split_once("write ").unwrap();
            follow(advice.split_once(" in matchers instead").unwrap().0, wanted, unwanted);

            for logged in &load(&text).warnings {
                follow(logged.split_once("write it as ").unwrap().1, wanted, unwanted);
            }
        }
    }

    #[test]
    fn the_advice_says_how_to_keep_the_meaning_without_a_warning() {
        for (route, wanted, unwanted) in [
            (list(r#"verb="*""#), "*", "get"),
            (list(r#"verb!="*""#), "get", "*"),
            (list(r#"a="db|web""#), "db|web", "db"),
            (list(r#"a="db.prod-*""#), "db.prod-*", "db.prod-"),
            (list(r#"a="^(?:db)$""#), "^(?:db)$", "db"),
            (list(r#"a="'db'""#), "'db'", "db"),
            (list(r#"a="\"db\"""#), "\"db\"", "db"),
            (list(r#"a="=db""#), "=db", "db"),
            (list(r#"a=~"'db|web'""#), "'db", "db"),
            (list(r#"a=~"mysqld*""#), "mysql", "mysqld1"),
            ("match_re: {a: Disk*}".to_owned(), "Diskk", "DiskFull"),
        ] {
            let [note] = &notes(&file(&route))[..] else { panic!("{route}") };
            follow(note.allowed.split_once("If it is meant, write ").unwrap().1, wanted, unwanted);
        }
    }

    #[test]
    fn an_expression_of_match_re_is_quoted_as_it_was_written() {
        let rule = "inhibit_rules: [{source_match_re: {a: x|y}}]";
        for (text, quoted) in [
            (file("match_re: {a: Disk*}"), r#"a=~"Disk*" has"#),
            (file("match_re: {a: .*}"), r#"a=~".*" matches"#),
            (file("{match: {a: x}, match_re: {a: y|z}}"), r#"a=~"y|z""#),
            (file("match: {a: x}") + rule, r#"while {a=~"x|y"} fires"#),
        ] {
            let [warning] = &warnings(&text)[..] else { panic!("{text}") };
            assert!(warning.contains(quoted), "{warning}");
        }
    }

    #[test]
    fn matchers_that_only_look_like_typos_get_no_warning() {
        for value in ["*.example.org", "/api/*", "*/5 * * * *", "==", "~1.2", "it's", "'a' or 'b'", "c++"] {
            assert_eq!(warnings(&file(&list(&format!("a=\"{value}\"")))), [""; 0], "{value}");
        }
        for expression in ["Disk.*", "db[0-9]*", "(ab)*c", "10*", "100*", "[*]", "https*", "HTTPS*", "errors*|fatal"] {
            assert_eq!(warnings(&file(&list(&format!("a=~\"{expression}\"")))), [""; 0], "{expression}");
        }
    }
}
