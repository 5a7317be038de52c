//! Follows what `join` advises, and checks who is paged afterwards.

use super::*;

/// Returns `main` with the places of `error` where that says.
fn following(main: &str, error: &str) -> String {
    let places = error.rsplit_once("\n\n").unwrap().1;
    let next_line = match error.split_once("directly before the include: \"*\" in main.yml:") {
        Some((_, rest)) => main.lines().nth(rest.split('.').next().unwrap().parse::<usize>().unwrap() - 1).unwrap(),
        None => main.lines().last().unwrap(),
    };
    main.replace(next_line, &format!("{places}\n{next_line}"))
}

/// Joins teams with these `routes` by the printed places. Checks that the result has the routes and the group keys of
/// one file with the routes `before`, those of the teams, and those `after`.
fn joined_as_advised(before: &[&str], routes: &[(&str, &str)], after: &[&str]) -> Arc<Config> {
    let others: &[&str] = if after.is_empty() { &[] } else { &["include: '*'"] };
    let main = main_with(&[before, others, after].concat());
    let mut folder = Folder::of(&main, &[]);
    folder.arguments =
        routes.iter().map(|(name, keys)| folder.put(&format!("teams/{name}.yml"), &team(name, keys))).collect();

    folder.put("main.yml", &following(&main, &folder.error()));
    let config = folder.config();
    assert_eq!(folder.notes(), [""; 0]);

    let inline = Vec::from_iter(routes.iter().map(|(name, keys)| format!("{{receiver: {name}, {keys}}}")));
    let inline = Vec::from_iter(inline.iter().map(String::as_str));
    let names = String::from_iter(routes.iter().map(|(name, _)| format!("{{name: {name}}}, ")));
    let whole = main_with(&[before, &inline, after].concat()).replace("receivers: [", &format!("receivers: [{names}"));
    let whole = folder.parse(&whole);

    let continuing = |config: &Config| Vec::from_iter(config.route.routes.iter().map(|route| route.continue_));
    assert_eq!((keys(&config), continuing(&config)), (keys(&whole), continuing(&whole)));
    config
}

#[test]
fn a_last_route_for_the_rest_takes_no_teams_pages() {
    let routes = [("db", "matchers: [team=db]"), ("platform", "matchers: [severity=critical]")];
    let config = joined_as_advised(&[], &routes, &[]);
    let receivers = ["team=db severity=critical", "severity=critical", "a=b"].map(|alert| paged(&config, alert));
    assert_eq!(receivers, ["db", "platform", "rest"]);
}

#[test]
fn eight_teams_by_namespace_keep_their_group_keys() {
    let routes = [
        ("audit", "matchers: [severity=critical], continue: true"),
        ("ads-ml", "matchers: ['namespace=\"ads-ml\"']"),
        ("ads", "matchers: ['namespace=~\"ads(-.*)?\"'], routes: [{matchers: [severity=critical], receiver: pager}]"),
        ("db", "match: {namespace: db}"),
        ("edge", "match_re: {namespace: 'edge-\\d+|cdn'}"),
        ("pay", "matchers: ['{namespace=\"pay\", env!=\"dev\"}']"),
        ("search", "<<: {matchers: [namespace = search]}, match: {env: prod}"),
        ("shop", "matchers: ['namespace=~shop|cart'], continue: true"),
        ("web", "matchers: [team=web, env=prod]"),
        ("others", "routes: [{matchers: [severity=critical], receiver: pager}]"),
    ];
    let config = joined_as_advised(&["{matchers: [alertname=Watchdog]}"], &routes, &[]);

    assert_eq!(keys(&config)[7], r#"edge {}/{namespace=~"^(?:edge-\\d+|cdn)$"}"#);
    let alerts = ["namespace=ads-ml severity=critical", "namespace=ads-1", "namespace=cart", "severity=critical"];
    assert_eq!(alerts.map(|alert| paged(&config, alert)), ["audit,ads-ml", "ads", "shop,others", "audit,pager"]);
}

#[test]
fn the_places_go_where_the_files_were() {
    let routes = [("prod", "matchers: [team=db, env=prod]"), ("db", "matchers: [team=db]")];
    let config = joined_as_advised(&["matchers: [a=1]"], &routes, &["{matchers: [severity=high], receiver: pager}"]);
    assert_eq!(paged(&config, "team=db severity=high"), "db");
}

#[test]
fn the_places_have_any_value_as_it_was() {
    let values = ["\"it's\"", r#""a\\b\"c""#, r#""two\nlines\t""#, "'{a}, [b] # 🔥 '", "''", "$(ENV)"];
    for keys in values.map(|value| format!("match: {{a: {value}}}")) {
        joined_as_advised(&[], &[("a b", &keys)], &[]);
    }
}

#[test]
fn the_places_name_a_file_outside_the_main_files_directory() {
    let main = main_with(&[]);
    let mut folder = Folder::of(&main, &[]);
    let elsewhere = Folder::of("", &[&team("a", "matchers: [ns=a]")]);
    folder.arguments.clone_from(&elsewhere.arguments);

    let error = folder.error();
    assert!(error.contains("- include: ../"), "{error}");
    folder.put("main.yml", &following(&main, &error));
    assert_eq!(paged(&folder.config(), "ns=a"), "a");
}

#[test]
fn a_team_that_gets_copies_cannot_keep_the_alerts_later() {
    let main = main_with(&[]);
    let folder = Folder::of(&main, &[&team("a", "continue: true"), &team("b", "matchers: [team=b]")]);
    folder.put("main.yml", &following(&main, &folder.error()));

    folder.put("a.yml", &team("a", "continue: false"));
    assert_eq!(paged(&folder.config(), "team=b"), "a,b");
}

#[test]
fn a_team_that_continues_keeps_its_rules() {
    let main = main_with(&[]);
    let rule = "inhibit_rules: [{source_matchers: [a=1], target_matchers: [ns=a]}]";
    let folder = Folder::of(&main, &[&(team("a", "matchers: [ns=a], continue: true") + rule)]);
    let error = folder.error();
    assert!(error.contains("Its inhibit_rules mute the originals too"), "{error}");

    folder.put("main.yml", &following(&main, &error));
    let config = folder.config();
    assert!(config.route.routes[0].continue_ && mutes(&config, "a=1", "ns=a"));
}

#[test]
fn no_places_are_offered_while_a_route_cannot_be_read() {
    let error = Folder::of(MAIN, &[&team("a", "matchers: [team=a, 'a=~(']"), &team("b", "")]).error();
    assert!(error.starts_with("a.yml:1: route: ") && !error.contains("include"), "{error}");
}

#[test]
fn a_place_without_matchers_is_told_which_to_get() {
    let folder = Folder::of(&main_with(&["include: a.yml"]), &[&team("a", "match_re: {ns: a.*}")]);
    let error = folder.error();
    let matchers = error.split_once("give its place in main.yml:4 ").unwrap().1;

    folder.put("main.yml", &main_with(&[&format!("{{include: a.yml, {matchers}}}")]));
    assert_eq!(keys(&folder.config())[1], r#"a {}/{ns=~"^(?:a.*)$"}"#);
}

#[test]
fn a_fallback_that_moves_to_the_main_file_takes_nothing_from_the_one_there() {
    let general = "{matchers: [alertname=NotificationUndelivered], receiver: pager}";
    let own = "matchers: [team=a], routes: [{matchers: [alertname=NotificationUndelivered], receiver: sms}]";
    let folder = Folder::of(&main_with(&[general]), &[&team("a", own)]);
    let error = folder.error();
    let matchers = error.split_once("only the matchers ").unwrap().1.split(',').next().unwrap();
    assert!(error.contains("make it the first route in main.yml, with its receiver and continue: true"), "{error}");

    let matchers = matchers.replace(" and", ",").replace("NAME", "a");
    folder
        .put("main.yml", &main_with(&[&format!("{{matchers: [{matchers}], receiver: sms, continue: true}}"), general]));
    folder.put("a.yml", &team("a", "matchers: [team=a]").replace("[{name", "[{name: sms}, {name"));
    let config = folder.config();
    let told =
        |failed| paged(&config, &format!("alertname=NotificationUndelivered undelivered_id=1 receiver={failed}"));
    assert_eq!([told("a"), told("rest")], ["sms,pager", "pager"]);
}
