//! Whatever leads to the editor's state, a saved silence equals what the editor showed.

use std::{collections::BTreeSet, time::Duration};

use carillon::base::random::Random;
use chrono::{TimeDelta, Utc};
use serde_json::{Value, json};

use crate::{
    driver::Driver,
    engines::in_each_engine,
    night::{Night, run_cases_in, time},
    support::{number_from, wait_for},
};

const LIMIT: Duration = Duration::from_secs(20);
const SAVE: &str = ".sendbar .btn.go";

/// Reads what a person sees, once the preview is current. `silences` has the matchers of each silence.
const SHOWN: &str = "
    const all = (css, el = document) => [...el.querySelectorAll(css)], {elements} = document.querySelector('#ed');
    if (window.isLeft || document.readyState !== 'complete' || document.querySelector('#preview[aria-busy]')) return null;

    const texts = (css, el) => all(css, el).map(label => label.textContent).sort();
    const ticked = all('.mrow').filter(line => line.querySelector('[name=on]').checked);
    const each = all('#matchers li').map(alert => [...texts('.l', alert), 'no further labels'].sort());
    const value = css => document.querySelector(css)?.value ?? '';
    return {
        silences: each.length ? each : [ticked.flatMap(line => texts('.lb .l', line)).sort()],
        headline: document.querySelector('#pn').textContent,
        rest: {
            comment: elements.comment.value, author: elements.author.value, start: elements.sa.value,
            length: elements.for.value || value('[name=d]:checked'), repeat: value('[name=repeat]:checked'),
            annotations: Object.fromEntries(all('[name=an]').map((name, at) => [name.value, all('[name=av]')[at].value]).filter(([name]) => name)),
        },
    }";

#[derive(Clone, Copy, Debug)]
enum Step {
    Comment,
    Annotate,
    Length,
    Plan,
    EditLine,
    AddEmptyLine,
    Scope,
    Reload,
    LeaveAndReturn,
    BackAndForward,
    Fail,
    SaveAndReturn,
}

/// Each round has these steps in a random order, and then saves.
const ROUND: [Step; 13] = [
    Step::Comment,
    Step::Annotate,
    Step::Length,
    Step::Plan,
    Step::EditLine,
    Step::AddEmptyLine,
    Step::Scope,
    Step::Scope,
    Step::Reload,
    Step::LeaveAndReturn,
    Step::BackAndForward,
    Step::Fail,
    Step::SaveAndReturn,
];

in_each_engine!(each_saved_silence_equals_what_the_editor_showed);

/// `CARILLON_SEED` plays other steps.
fn each_saved_silence_equals_what_the_editor_showed(driver: &Driver) {
    run_cases_in(
        driver,
        &[
            |night| play(night, 0, &format!("from={}", night.fingerprint("ledger-1"))),
            |night| {
                play(
                    night,
                    1,
                    &format!("pick={}&pick={}", night.fingerprint("cart-1"), night.fingerprint("postgres-1")),
                )
            },
            |night| {
                night.go("/alerts?filter=ledger");
                let link = night.window.run("return document.querySelector('.g-acts .actions a').search.slice(1)", &[]);
                play(night, 2, link.as_str().unwrap());
            },
        ],
    );
}

fn play(night: &Night<'_>, round: u64, query: &str) {
    let seed = number_from("CARILLON_SEED").unwrap_or(1);
    println!("seed {seed}, round {round}");
    let editor = Editor { night, random: Random::seeded(3 * seed + round) };
    night.sign_in();
    night.go(&format!("/silences/new?{query}"));
    night.window.type_into("#cm", "repair");

    let mut steps = ROUND;
    steps.sort_by_cached_key(|_| editor.random.next_u64());
    for step in steps.into_iter().chain([Step::Length, Step::SaveAndReturn]) {
        println!("{step:?}");
        editor.take(step);
    }
}

struct Editor<'n> {
    night: &'n Night<'n>,
    random: Random,
}

impl Editor<'_> {
    fn pick<'t, T>(&self, choices: &'t [T]) -> &'t T {
        &choices[self.random.next_u64() as usize % choices.len()]
    }

    fn shown(&self) -> Value {
        wait_for("the editor", LIMIT, || self.night.window.try_run(SHOWN, &[]).ok().filter(Value::is_object))
    }

    /// Runs `leave`, and waits until the editor is on another page.
    fn after(&self, leave: impl FnOnce()) -> Value {
        // A field that loses the focus is in the draft at once.
        self.night.window.run("document.activeElement.blur(); window.isLeft = true", &[]);
        leave();
        self.shown()
    }

    fn take(&self, step: Step) {
        let w = self.night.window;
        let before = self.shown();
        let assert_kept = |leave: &dyn Fn()| assert_eq!(self.after(leave), before, "{step:?}");

        match step {
            Step::Comment => w.type_into("#cm", self.pick(&[", part 2", " <b>&", " again"])),
            Step::Annotate => {
                w.run("document.querySelector('#an').closest('details').open = true", &[]);
                w.type_into("#an", "ticket");
                w.type_into("#av", self.pick(&["T-9", "T-10"]));
            }
            Step::Length => self.choose_length(),
            Step::Plan => {
                let start = (Utc::now() + TimeDelta::days(2)).format("%Y-%m-%dT22:00").to_string();
                let script = "const field = Object.assign(document.querySelector('#sa'), {value: arguments[0]});
                    for (const type of ['input', 'change']) field.dispatchEvent(new Event(type, {bubbles: true}))";
                w.run(script, &[json!(start)]);
            }
            Step::EditLine => self.edit_line(),
            Step::AddEmptyLine => self.add_empty_line(),
            Step::Scope => self.choose_scope(&before),
            Step::Reload => assert_kept(&|| w.reload()),
            Step::LeaveAndReturn => assert_kept(&|| {
                w.click_on(".brand");
                w.see("#alert-list");
                w.back();
            }),
            Step::BackAndForward => assert_kept(&|| {
                w.back();
                w.wait_until("!window.isLeft && document.readyState === 'complete'");
                w.run("window.isLeft = true", &[]);
                w.forward();
            }),
            Step::Fail => self.fail(),
            Step::SaveAndReturn => assert_kept(&|| {
                self.save(&before);
                w.back();
            }),
        }
    }

    fn choose_length(&self) {
        let w = self.night.window;
        match *self.pick(&["30m", "8h", "5m", "9m"]) {
            typed @ ("5m" | "9m") => {
                w.clear("#for");
                w.type_into("#for", typed);
            }
            preset => w.click_on(&format!(".durs label:has([value='{preset}'])")),
        }
    }

    /// Does nothing while each alert gets a silence of its own.
    fn edit_line(&self) {
        const LINE: &str = ".mrow:has([name=n][value=namespace])";
        let w = self.night.window;
        if w.all(LINE).is_empty() {
            return;
        }

        w.run("document.querySelector(arguments[0] + ' details').open = true", &[json!(LINE)]);
        w.clear(&format!("{LINE} [name=v]"));
        w.type_into(&format!("{LINE} [name=v]"), self.pick(&["shop", "search"]));
        w.wait_until("document.querySelector('#source').matches('.outdated, :empty')");
    }

    fn add_empty_line(&self) {
        if !self.night.window.all("[data-addrow]").is_empty() {
            self.night.window.click_on("[data-addrow]");
        }
    }

    /// Does nothing on a page of errors, which has no scopes.
    fn choose_scope(&self, before: &Value) {
        let w = self.night.window;
        let others = w.all(".scopes [aria-current=false]");
        if others.is_empty() {
            return;
        }

        let scope = self.pick(&others);
        w.click(scope);
        let now = self.shown();
        assert_eq!(now["rest"], before["rest"]);
        assert_eq!(w.run("return arguments[0].getAttribute('aria-current')", &[scope.argument()]), "true");

        let text = w.text(scope);
        let count = text.rsplit_once('(').unwrap().1.trim_end_matches(')');
        assert!(now["headline"].as_str().unwrap().ends_with(&format!(" {count} now")), "{now} for {text}");
    }

    /// Saves with a duration that is none, and corrects it on the page of errors or on the one before.
    fn fail(&self) {
        let w = self.night.window;
        w.clear("#for");
        w.type_into("#for", "soon");
        let typed = self.shown();

        let refused = self.after(|| w.click_on(SAVE));
        w.see_text("#errors", "is no duration");
        assert_eq!((matchers(&refused), &refused["rest"]), (matchers(&typed), &typed["rest"]));
        if *self.pick(&[true, false]) {
            assert_eq!(self.after(|| w.back()), typed);
        }
        self.choose_length();
    }

    fn save(&self, shown: &Value) {
        let all = || self.night.server.get("/api/v2/silences").as_array().unwrap().clone();
        let before = all();
        self.night.window.click_on(SAVE);
        self.night.window.see("#done");

        let (after, wanted) = (all(), matchers(shown));
        let is_shown = |silence: &&Value| wanted.contains(&lines_of(silence)) && has_rest(silence, &shown["rest"]);
        let saved: BTreeSet<_> = after.iter().filter(is_shown).map(lines_of).collect();
        assert_eq!(saved, wanted, "{shown} in {after:#?}");

        let is_old = |silence: &Value| before.iter().any(|old| old["id"] == silence["id"]);
        assert!(after.iter().all(|silence| is_old(silence) || is_shown(&silence)), "{shown} in {after:#?}");
    }
}

/// The lines of each silence that the editor shows, without an empty one.
fn matchers(shown: &Value) -> BTreeSet<BTreeSet<String>> {
    let silences: Vec<Vec<String>> = serde_json::from_value(shown["silences"].clone()).unwrap();
    silences.into_iter().map(|lines| lines.into_iter().filter(|line| line != "new line").collect()).collect()
}

fn lines_of(silence: &Value) -> BTreeSet<String> {
    let line = |matcher: &Value| {
        let [name, value] = ["name", "value"].map(|key| matcher[key].as_str().unwrap());
        let operator = if matcher["isRegex"] == true { "=~" } else { "=" };
        if name == "__label_names__" { "no further labels".to_owned() } else { format!("{name}{operator}{value}") }
    };
    silence["matchers"].as_array().unwrap().iter().map(line).collect()
}

/// Whether `silence` has the texts and times of `rest`.
fn has_rest(silence: &Value, rest: &Value) -> bool {
    let (start, end) = (time(&silence["startsAt"]), time(&silence["endsAt"]));
    let minutes = ((end - start).num_seconds() + 30) / 60;
    let length = if minutes % 60 == 0 { format!("{}h", minutes / 60) } else { format!("{minutes}m") };
    let planned = if start > Utc::now() { start.format("%Y-%m-%dT%H:%M").to_string() } else { String::new() };

    let annotations = silence.get("annotations").filter(|all| all.is_object()).cloned().unwrap_or(json!({}));
    let stored = json!({"comment": silence["comment"], "author": silence["createdBy"], "start": planned,
        "length": length, "repeat": "never", "annotations": annotations});
    stored == *rest
}
