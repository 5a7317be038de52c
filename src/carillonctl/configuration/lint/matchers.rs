//! Warnings about a single matcher.

use super::findings::Lint;
use crate::{
    alert::matcher::{MatchOp, Matcher, Slip},
    carillonctl::configuration::note::Kind,
};

impl Lint<'_> {
    /// `key` is the list of the route or rule in which a matcher is written with its operator.
    pub(super) fn matchers(&mut self, matchers: &[Matcher], path: &str, key: &str) {
        let at = self.at(path, "matchers");
        for matcher in matchers {
            self.slip(matcher, &at, key);
            self.wide_expression(matcher, &at);
        }
    }

    fn slip(&mut self, matcher: &Matcher, at: &str, key: &str) {
        let Some((slip, meant)) = matcher.slip() else { return };
        let what = match slip {
            Slip::Operator => "has a part of the operator in its value",
            Slip::Quotes => "has quotes in its value",
            Slip::PatternAsText => "compares the whole text: it is no regular expression",
            Slip::Star => "has a * that only repeats the character before it",
        };

        let advice = format!("unless that is meant, write {meant} in {key} instead");
        self.add(Kind::Matcher, at, format!("{matcher} {what}"), &advice);
    }

    fn wide_expression(&mut self, matcher: &Matcher, at: &str) {
        if !matches_everything(matcher) {
            return;
        }

        if matcher.op() == MatchOp::NotRegex {
            self.add(Kind::Matcher, at, format!("{matcher} matches nothing"), "remove it, or narrow the expression");
        } else {
            let what = format!("{matcher} matches everything, also alerts without this label");
            self.add(Kind::Matcher, at, what, "use .+ if the label must be there");
        }
    }
}

/// Whether a regular expression matches all of some very different samples. For `!~` it means that the matcher matches
/// nothing.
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

    /// Writes what the advice says. That must bring no warning, and tell the two values apart.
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
            (list(r#"a=~"Disk*""#), "DiskFull", "Dis"),
            (list("a=critical,a=page"), "page", "info"),
            (list("a=1.5,a=c++"), "c++", "125"),
            (list("a=~db.+,a=~web.+"), "web1", "dns"),
            ("match: {a: '*'}".to_owned(), "x", ""),
            ("match_re: {a: Disk*}".to_owned(), "DiskFull", "Dis"),
        ] {
            let text = file(&route);
            let [note] = &notes(&text)[..] else { panic!("{route}: {:?}", warnings(&text)) };
            let (_, advice) = note.allowed.split_once("write ").unwrap();
            follow(advice.strip_suffix(" in matchers instead").unwrap(), wanted, unwanted);

            for logged in &load(&text).warnings {
                follow(logged.split_once("write it as ").unwrap().1, wanted, unwanted);
            }
        }
    }

    #[test]
    fn values_that_only_resemble_a_slip_pass() {
        for value in ["*.example.org", "/api/*", "*/5 * * * *", "==", "~1.2", "it's", "'a' or 'b'", "c++"] {
            assert_eq!(warnings(&file(&list(&format!("a=\"{value}\"")))), [""; 0], "{value}");
        }
        for expression in ["Disk.*", "db[0-9]*", "(ab)*c", "10*", "[*]"] {
            assert_eq!(warnings(&file(&list(&format!("a=~\"{expression}\"")))), [""; 0], "{expression}");
        }
    }
}
