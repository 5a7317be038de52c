//! Makes random main files, and lets random teams rewrite their files. The server's own router, inhibitor and templates
//! then judge whether an accepted change has touched an alert that the main file does not give to that team.

use std::collections::BTreeMap;

use rand::{
    RngExt as _, SeedableRng as _,
    rngs::StdRng,
    seq::{IndexedRandom as _, SliceRandom as _},
};

use super::*;
use crate::{
    alert::matcher::{Matchers, ParseMode, parse_matchers},
    integrations::trial::Trial,
    template::Templates,
};

const TEAMS: [&str; 3] = ["a", "b", "c"];
const MAIN_TEMPLATES: &str = r#"{{ define "footer" }}{{ end }}{{ define "shared" }}main{{ end }}"#;

/// What a place may give to the team `@`.
const OWNED: [&str; 6] = ["ns=@", "ns=~@(-.*)?", "ns=~@|x", "ns=@,severity=high", "team=@", "team=\"\",ns!=x"];
/// What any file may match on.
const MATCHERS: [&str; 12] = [
    "severity=high",
    "severity!=high",
    "severity=~low|",
    "ns=@",
    "ns=~@(-.*)?",
    "ns=a",
    "ns=~.*",
    "ns!~a|b",
    "team=\"\"",
    "team!=a",
    "team=~[ab].*",
    "team=@",
];
const NAMES: [&str; 9] = ["@", "@", "@", "@", "@", "title", "shared", "footer", "__subject"];

/// A main file, and the matchers of each team's places.
struct Main {
    text: String,
    places: BTreeMap<&'static str, Vec<String>>,
}

/// What becomes of an alert: the receiver, route key and text of each message, and which alerts would inhibit it.
#[derive(Debug, PartialEq)]
struct Outcome {
    messages: Vec<(Arc<str>, Arc<str>, String)>,
    inhibited_by: Vec<bool>,
}

fn pick(choices: &[&str], team: &str, rng: &mut StdRng) -> String {
    choices.choose(rng).unwrap().replace('@', team)
}

fn main_file(rng: &mut StdRng) -> Main {
    let mut places = BTreeMap::new();
    let mut routes = Vec::from_iter(rng.random_bool(0.7).then(|| "include: '*'".to_owned()));
    for team in TEAMS {
        let owned = Vec::from_iter((0..rng.random_range(0..=2)).map(|_| pick(&OWNED, team, rng)));
        for matchers in &owned {
            routes
                .push(format!("{{include: {team}.yml, matchers: ['{matchers}'], continue: {}}}", rng.random_bool(0.2)));
        }
        places.insert(team, owned);
    }
    for _ in 0..2 {
        let matcher = pick(&MATCHERS[..3], "", rng);
        routes
            .push(format!("{{matchers: ['{matcher}', ns=~x|a], receiver: pager, continue: {}}}", rng.random_bool(0.5)));
    }
    routes.shuffle(rng);

    let wildcard = pick(&["", "'t/*', "], "", rng);
    let text = main_with(&Vec::from_iter(routes.iter().map(String::as_str)))
        + &format!("templates: [{wildcard}t/main]\n")
        + "inhibit_rules: [{source_matchers: [severity=high, ns=x], target_matchers: [severity=low], equal: [team]}]";
    Main { text, places }
}

/// Writes matchers under the keys that begin with `prefix`, some of them in the deprecated form or in a merge key.
fn matchers(prefix: &str, first: Option<String>, team: &str, rng: &mut StdRng) -> String {
    let mut all = Vec::from_iter(first);
    all.extend((0..rng.random_range(0..=1)).map(|_| pick(&MATCHERS, team, rng)));

    let mut text = String::new();
    if let Some((name, value)) = all.first().and_then(|first| first.split_once('='))
        && !name.contains('!')
        && rng.random_bool(0.3)
    {
        let (key, value) = value.strip_prefix('~').map_or(("match", value), |value| ("match_re", value));
        text = format!("{prefix}{key}: {{{name}: '{}'}}, ", value.trim_matches('"'));
        all.remove(0);
    }

    let list = format!("{prefix}matchers: [{}]", Vec::from_iter(all.iter().map(|one| format!("'{one}'"))).join(", "));
    text + &pick(&["@", "@", "<<: {@}", &format!("{prefix}matchers: [], <<: {{@}}")], &list, rng)
}

/// Returns a team's file and its template file. If it `is_plain`, `join` has no reason to refuse them.
fn files_of(team: &str, is_plain: bool, rng: &mut StdRng) -> [String; 2] {
    let label =
        if is_plain { format!("team={team}") } else { pick(&["team=@", "team=@", "team=a", "ns!=@"], team, rng) };
    let own = (is_plain || rng.random_bool(0.7)).then_some(label);
    let mut file = format!(
        "receivers: [{{name: &name {team}}}, {{name: {team}-pager}}]\ntemplates: ['t/{team}*']\n\
         route: {{{}, receiver: *name, continue: {}, routes: [{{{}, receiver: {team}-pager, continue: {}}}]}}\n",
        matchers("", own, team, rng),
        rng.random_bool(0.3),
        matchers("", None, team, rng),
        rng.random_bool(0.5),
    );
    if !is_plain && rng.random_bool(0.6) {
        let sides = [matchers("source_", None, team, rng), matchers("target_", None, team, rng)].join(", ");
        let equal = pick(&["", "team", "ns", "team, severity"], team, rng);
        file = format!("{file}inhibit_rules: [{{{sides}, equal: [{equal}]}}]\n");
    }

    let name = if is_plain { team.to_owned() } else { pick(&NAMES, team, rng) };
    let body = pick(&["@", "@ {{ .Status }}", "main", ""], team, rng);
    let templates = format!(
        "{{{{ define `{name}` }}}}{body}{{{{ end }}}}{{{{ define `{team}.text` }}}}{{{{ template `{name}` . }}}}{{{{ end }}}}"
    );
    [file, templates]
        .map(|text| if rng.random_bool(0.2) { format!("\u{feff}{}", text.replace('\n', "\r\n")) } else { text })
}

fn all_alerts() -> Vec<Arc<Entry>> {
    let mut all = Vec::new();
    for team in ["", "a", "b", "c"] {
        for ns in ["", "a", "a-1", "b", "c", "x"] {
            for severity in ["high", "low"] {
                all.push(firing(labels(&format!("alertname=A team={team} ns={ns} severity={severity}"))));
            }
        }
    }
    all
}

fn outcomes(config: &Config, alerts: &[Arc<Entry>]) -> Vec<Outcome> {
    let now = DateTime::UNIX_EPOCH;
    let router = Router::new(&config.route);
    let templates = Templates::load(&config.templates).unwrap();

    let message = |route: &Arc<config::Route>, labels: &Labels| {
        let trial = Trial {
            receiver: &route.receiver,
            labels: labels.clone(),
            annotations: Labels::default(),
            generator_url: "".into(),
            external_url: "".into(),
            is_resolved: false,
        };
        let own = TEAMS.iter().filter(|team| route.receiver.starts_with(**team)).map(|team| format!("{team}.text"));
        let names = own.chain(["shared", "footer", "__subject"].map(str::to_owned));
        let calls = String::from_iter(names.map(|name| format!("{{{{ template `{name}` . }}}} ")));
        let text = templates.text(&calls, &trial.notification(now).template_data()).unwrap();
        (Arc::clone(&route.receiver), Arc::clone(&route.key), text)
    };
    let messages = |labels: &Labels| router.routes_of(labels).map(|route| message(route, labels)).collect();
    let outcome = |alert: &Arc<Entry>| Outcome { messages: messages(alert.labels()), inhibited_by: Vec::new() };
    let mut outcomes = Vec::from_iter(alerts.iter().map(outcome));

    let inhibitor = Inhibitor::new(&config.inhibit_rules);
    for source in alerts {
        inhibitor.observe(source);
        for (target, outcome) in alerts.iter().zip(&mut outcomes) {
            outcome.inhibited_by.push(inhibitor.inhibited_by(target.labels(), now).is_some());
        }
        inhibitor.forget(source.fingerprint());
    }
    outcomes
}

/// Returns the matchers of what `team` may change: those of its places, or else the value of `team` in its route.
fn owned(team: &str, main: &Main, config: &Config) -> Vec<Matchers> {
    let parse = |text: &String| Matchers::new(parse_matchers(ParseMode::Fallback, text).unwrap());
    if !main.places[team].is_empty() {
        return main.places[team].iter().map(parse).collect();
    }

    let route = config.route.routes.iter().find(|route| &*route.receiver == team).unwrap();
    let is_label = |text: &String| ["team=\"a\"", "team=\"b\"", "team=\"c\""].contains(&&**text);
    vec![parse(&route.matchers.iter().map(ToString::to_string).find(is_label).unwrap())]
}

#[test]
#[ignore = "long tier"]
fn whatever_a_team_writes_all_alerts_outside_its_matchers_stay_as_they_were() {
    let seeds = std::env::var("CARILLON_SEEDS").map_or(12, |number| number.parse().unwrap());
    let alerts = all_alerts();
    let mut refused = 0;
    let mut effective = 0;

    for seed in 0..seeds {
        let rng = &mut StdRng::seed_from_u64(seed);
        let main = main_file(rng);
        let folder = Folder::of(&main.text, &["", "", ""]);
        let save = |team: &str, [file, templates]: &[String; 2]| {
            folder.put(&format!("{team}.yml"), file);
            folder.put(&format!("t/{team}"), templates);
        };

        folder.put("t/main", MAIN_TEMPLATES);
        let mut teams = BTreeMap::from(TEAMS.map(|team| (team, files_of(team, true, rng))));
        for (team, files) in &teams {
            save(team, files);
        }
        let mut config = folder.config();
        let mut before = outcomes(&config, &alerts);

        for _ in 0..15 {
            let team = *TEAMS.choose(rng).unwrap();
            let files = files_of(team, false, rng);
            save(team, &files);
            let Ok(text) = folder.join(&CONTEXT).0 else {
                refused += 1;
                save(team, &teams[team]);
                continue;
            };

            let changed = folder.parse(&text);
            let after = outcomes(&changed, &alerts);
            let owned = [owned(team, &main, &config), owned(team, &main, &changed)].concat();
            for ((alert, was), is) in alerts.iter().zip(&before).zip(&after) {
                let labels = alert.labels();
                let is_owned = owned.iter().any(|matchers| matchers.matches(labels));
                assert!(is_owned || was == is, "seed {seed}: {team} has changed {labels:?}: {teams:#?}\n{text}");
            }

            effective += u64::from(before != after);
            teams.insert(team, files);
            (config, before) = (changed, after);
        }
    }

    assert!(
        refused > 3 * seeds && effective > 3 * seeds,
        "{refused} changes were refused, and {effective} had an effect"
    );
}
