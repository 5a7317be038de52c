//! Adds and edits random teams' files. The server's own router, inhibitor and templates then judge whether an accepted
//! change has cost another team anything.

use std::{collections::BTreeMap, fs, path::Path, sync::Arc};

use chrono::{DateTime, TimeDelta};
use rand::{RngExt as _, SeedableRng as _, rngs::StdRng, seq::IndexedRandom as _};

use super::super::run;
use crate::{
    alert::{Alert, Entry, Labels},
    carillonctl::{args::JoinArgs, context::Context, testing::context},
    config::{self, LoadOptions},
    integrations::trial::Trial,
    pipeline::{Router, inhibit::Inhibitor},
    template::Templates,
};

const TEAMS: [&str; 4] = ["a", "b", "c", "d"];
const MAIN: &str = "route: {receiver: rest, routes: [{matchers: [env=dev, severity=high], continue: true}]}\n\
                    receivers: [{name: rest}]\ntemplates: [main.tmpl]\n";
const MAIN_TEMPLATES: &str = r#"{{ define "footer" }}{{ end }}{{ define "shared" }}main{{ end }}"#;

/// Ways to name the team `@`, and ways to get that wrong.
const OWN: [&str; 6] = ["team=@", "team=@", "team=~@(-.*)?", "team=~(?i)@", "team=~@|@-1", "team=~.*@"];
const OTHERS: [&str; 12] = [
    "severity=high",
    "severity!=high",
    "severity=~low|",
    "env=prod",
    "env!~prod|dev",
    "env=~.+",
    "team=\"\"",
    "team!=a",
    "team!~[ab].*",
    "team=~a.*",
    "team=~.*-1",
    "team=b",
];
const NAMES: [&str; 7] = ["@", "@", "@", "title", "shared", "footer", "__subject"];

/// What an alert causes: its message for a route of a team, and the alerts that would inhibit it.
type Outcomes = BTreeMap<(usize, Arc<str>), (String, Vec<bool>)>;

fn pick(choices: &[&str], team: &str, rng: &mut StdRng) -> String {
    choices.choose(rng).unwrap().replace('@', team)
}

/// Writes matchers under the keys that begin with `prefix`, some of them in the deprecated form.
fn matchers(prefix: &str, own: Option<&str>, rng: &mut StdRng) -> String {
    let mut all = Vec::from_iter(own.map(str::to_owned));
    all.extend((0..rng.random_range(0..=1 + usize::from(own.is_none()))).map(|_| pick(&OTHERS, "", rng)));

    let mut text = String::new();
    if let Some((name, value)) = all.first().and_then(|first| first.split_once('='))
        && !name.contains('!')
        && rng.random_bool(0.3)
    {
        let (key, value) = value.strip_prefix('~').map_or(("match", value), |value| ("match_re", value));
        text = format!("{prefix}{key}: {{{name}: '{}'}}, ", value.trim_matches('"'));
        all.remove(0);
    }
    format!("{text}{prefix}matchers: [{}]", Vec::from_iter(all.iter().map(|one| format!("'{one}'"))).join(", "))
}

/// Returns a team's file, and its template file.
fn files_of(team: &str, rng: &mut StdRng) -> [String; 2] {
    let own = pick(&OWN, team, rng);
    let perhaps_own = |prefix: &str, odds: f64, rng: &mut StdRng| {
        let own = rng.random_bool(odds).then_some(&*own);
        matchers(prefix, own, rng)
    };

    let mut file = format!(
        "receivers: [{{name: &name {team}}}, {{name: {team}-pager}}]\ntemplates: ['{team}*.tmpl']\n\
         route: {{<<: {{{}}}, receiver: *name, continue: {}, \
         routes: [{{{}, receiver: {team}-pager, continue: {}}}]}}\n",
        perhaps_own("", 0.7, rng),
        rng.random_bool(0.3),
        perhaps_own("", 0.0, rng),
        rng.random_bool(0.5),
    );
    if rng.random_bool(0.4) {
        let sides = [perhaps_own("source_", 0.5, rng), perhaps_own("target_", 0.6, rng)].join(", ");
        let equal = pick(&["", "team", "env", "team, env"], team, rng);
        file = format!("{file}inhibit_rules: [{{{sides}, equal: [{equal}]}}]\n");
    }

    let name = pick(&NAMES, team, rng);
    let body = pick(&["@", "@ {{ .Status }}", "main", ""], team, rng);
    let templates = format!(
        "{{{{ define `{name}` }}}}{body}{{{{ end }}}}{{{{ define `{team}.text` }}}}{{{{ template `{name}` . }}}} \
         {{{{ template `shared` . }}}} {{{{ template `footer` . }}}} {{{{ template `__subject` . }}}}{{{{ end }}}}"
    );
    [file, templates]
        .map(|text| if rng.random_bool(0.2) { format!("\u{feff}{}", text.replace('\n', "\r\n")) } else { text })
}

fn all_alerts() -> Vec<Arc<Entry>> {
    let mut all = Vec::new();
    for team in ["", "a", "A", "a-1", "a-b", "b", "b-1", "c", "c-1", "d", "d-c", "x"] {
        for severity in ["", "high", "low"] {
            for env in ["", "prod", "dev"] {
                let pairs = [("alertname", "A"), ("env", env), ("severity", severity), ("team", team)];
                all.push(Arc::new(Entry::new(Alert {
                    labels: pairs.into_iter().filter(|(_, value)| !value.is_empty()).collect(),
                    annotations: Labels::default(),
                    generator_url: "".into(),
                    starts_at: DateTime::UNIX_EPOCH,
                    ends_at: Some(DateTime::UNIX_EPOCH + TimeDelta::hours(1)),
                    updated_at: DateTime::UNIX_EPOCH,
                    timeout: false,
                    firing_number: 1,
                    accepted_at: DateTime::UNIX_EPOCH,
                    explicit: false,
                    zones: Default::default(),
                    bounds: None,
                })));
            }
        }
    }
    all
}

/// Joins the files of `teams` in `dir`. Returns `None` if they are refused.
fn outcomes(
    dir: &Path,
    teams: &BTreeMap<&str, [String; 2]>,
    alerts: &[Arc<Entry>],
    context: &Context,
) -> Option<Outcomes> {
    for (team, [file, templates]) in teams {
        fs::write(dir.join(team), file).unwrap();
        fs::write(dir.join(format!("{team}.tmpl")), templates).unwrap();
    }
    let args = JoinArgs { main: Some(dir.join("main")), teams: teams.keys().map(|team| dir.join(team)).collect() };
    let mut joined = Vec::new();
    run(&args, context, &mut joined).ok()?;

    let config = config::parse(str::from_utf8(&joined).unwrap(), dir, &LoadOptions::default()).unwrap().config;
    let now = DateTime::UNIX_EPOCH;

    let inhibitor = Inhibitor::new(&config.inhibit_rules);
    let mut inhibited_by = vec![Vec::new(); alerts.len()];
    for source in alerts {
        inhibitor.observe(source);
        for (target, sources) in alerts.iter().zip(&mut inhibited_by) {
            sources.push(inhibitor.inhibited_by(target.labels(), now).is_some());
        }
        inhibitor.forget(source.fingerprint());
    }

    let router = Router::new(&config.route);
    let templates = Templates::load(&config.templates).unwrap();
    let mut outcomes = Outcomes::new();
    for (number, alert) in alerts.iter().enumerate() {
        for route in router.routes_of(alert.labels()).filter(|route| &*route.receiver != "rest") {
            let trial = Trial {
                receiver: &route.receiver,
                labels: alert.labels().clone(),
                annotations: Labels::default(),
                generator_url: "".into(),
                external_url: "".into(),
                is_resolved: false,
            };
            let call = format!("{{{{ template `{}.text` . }}}}", &route.receiver[..1]);
            let text = templates.text(&call, &trial.notification(now).template_data()).unwrap();
            outcomes.insert((number, Arc::clone(&route.receiver)), (text, inhibited_by[number].clone()));
        }
    }
    Some(outcomes)
}

#[test]
fn an_accepted_change_of_one_team_costs_no_other_team_an_alert_or_its_text() {
    let seeds = std::env::var("CARILLON_SEEDS").map_or(12, |number| number.parse().unwrap());
    let context = context();
    let alerts = all_alerts();
    let mut refused = 0;
    let mut compared = 0;

    for seed in 0..seeds {
        let rng = &mut StdRng::seed_from_u64(seed);
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("main"), MAIN).unwrap();
        fs::write(folder.path().join("main.tmpl"), MAIN_TEMPLATES).unwrap();

        let mut teams = BTreeMap::new();
        let mut before = Outcomes::new();
        for _ in 0..20 {
            let team = *TEAMS.choose(rng).unwrap();
            let mut changed = teams.clone();
            changed.insert(team, files_of(team, rng));
            let Some(after) = outcomes(folder.path(), &changed, &alerts, &context) else {
                refused += 1;
                continue;
            };

            let of_others = Vec::from_iter(before.iter().filter(|((_, receiver), _)| !receiver.starts_with(team)));
            compared += u64::from(!of_others.is_empty());
            for (key, (text, was_inhibited)) in of_others {
                let is_kept = after.get(key).is_some_and(|(new_text, is_inhibited)| {
                    new_text == text && is_inhibited.iter().zip(was_inhibited).all(|(is, was)| is <= was)
                });
                let alert = alerts[key.0].labels();
                assert!(is_kept, "seed {seed}: {team} has harmed {alert:?} for {}: {teams:#?} {changed:#?}", key.1);
            }
            teams = changed;
            before = after;
        }
    }

    assert!(refused > 3 * seeds && compared > 3 * seeds, "{refused} changes were refused, and {compared} compared");
}
