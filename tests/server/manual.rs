//! The manual's commands are valid and its examples work. `tests/packages/run` runs those that need root.

use std::{
    collections::BTreeMap,
    fs,
    path::Path,
    process::{Child, Command, Stdio},
    time::Duration,
};

use carillon::{carillonctl::read_command_line, config::server_flags};
use serde_json::{Value, json};

use crate::support::{
    Server,
    cluster::free_ports,
    dir_with,
    hook::Hook,
    http,
    smtp::{Offer, Smtp},
    wait_for,
};

const ROOT: &str = env!("CARGO_MANIFEST_DIR");
const ON_CALL: &str = "docs/on-call.md";
const RECEIVERS: &str = "docs/receivers.md";
const TESTING: &str = "docs/test-a-configuration.md";
/// The flag of the recipe for CI that a configuration without a fallback leaves out.
const WATCH_FALLBACK: &str = " --add-pager=fallback";
const TIMEOUT: Duration = Duration::from_secs(60);

fn read(path: &str) -> String {
    fs::read_to_string(Path::new(ROOT).join(path)).unwrap()
}

/// The paths of the manual's pages.
fn pages() -> impl Iterator<Item = String> {
    ["docs", "docs/reference", "docs/developing"].into_iter().flat_map(|folder| {
        let entries = fs::read_dir(Path::new(ROOT).join(folder)).unwrap().map(Result::unwrap);
        entries
            .filter(|entry| entry.path().is_file())
            .map(move |entry| format!("{folder}/{}", entry.file_name().display()))
    })
}

/// The code blocks of a page that are indented or fenced as `sh`.
fn blocks(page: &str) -> Vec<String> {
    let mut blocks = Vec::new();
    for (index, part) in read(page).split("```").enumerate() {
        if index % 2 == 1 {
            blocks.extend(part.strip_prefix("sh\n").map(str::to_owned));
        } else {
            blocks.extend(part.split("\n\n").filter(|text| text.starts_with("    ")).map(str::to_owned));
        }
    }
    blocks
}

fn block_with(page: &str, text: &str) -> String {
    let block = blocks(page).into_iter().find(|block| block.contains(text));
    block.unwrap_or_else(|| panic!("{page} has no command with {text}")).trim().to_owned()
}

fn binaries() -> &'static Path {
    Path::new(env!("CARGO_BIN_EXE_carillon")).parent().unwrap()
}

/// A shell in `dir` that finds the programs under test.
fn shell(dir: &Path, script: &str) -> Command {
    let mut command = Command::new("bash");
    command.args(["-e", "-c", script]).current_dir(dir).stdin(Stdio::null());
    command.env("PATH", format!("{}:{}", binaries().display(), std::env::var("PATH").unwrap()));
    command
}

/// The standard output of a script, which must succeed.
fn run(dir: &Path, script: &str) -> String {
    let output = shell(dir, script).output().unwrap();
    assert!(output.status.success(), "{script}\n{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

fn is_installed(program: &str) -> bool {
    let found = Command::new(program).arg("--version").output().is_ok();
    if !found {
        crate::support::skip(&format!("`{program}` is not installed"));
    }
    found
}

/// A process that is killed when dropped.
struct Background(Child);

impl Drop for Background {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[test]
#[ignore = "long tier"]
fn a_first_node_notifies_and_explains_it() {
    if !is_installed("python3") || !is_installed("curl") {
        return;
    }
    let home = tempfile::tempdir().unwrap();
    let dir = home.path();
    let ports = free_ports(2);
    let (receiver_port, address) = (ports[0].to_string(), format!("127.0.0.1:{}", ports[1]));
    let localize = |text: String| text.replace("5001", &receiver_port).replace("localhost:9093", &address);
    let step = |text| localize(block_with("docs/getting-started.md", text));
    let start = |command: String| Background(shell(dir, &format!("exec {command}")).spawn().unwrap());
    run(dir, "mkdir config target");
    std::os::unix::fs::symlink(binaries(), dir.join("target/debug")).unwrap();
    fs::write(dir.join("config/first-steps.yml"), localize(read("config/first-steps.yml"))).unwrap();

    let _node = start(format!("{} --web.listen-address={address} 2> log", step("first-steps.yml")));
    let _receiver = start(format!("env PYTHONUNBUFFERED=1 {} > received 2>&1", step("python3")));
    wait_for("the node serves", TIMEOUT, || http::request(&address, "GET", "/-/ready", None).ok());
    run(dir, &step("Hello"));
    wait_for("the receiver prints the alert", TIMEOUT, || {
        fs::read_to_string(dir.join("received")).ok().filter(|text| text.contains(r#""alertname":"Hello""#))
    });
    let query = localize(block_with("docs/reference/api.md", "decisions"));
    wait_for("the decision is listed", TIMEOUT, || run(dir, &query).contains(r#""result":"notified""#).then_some(()));

    let Some(prometheus) = crate::support::peer("prometheus") else { return };
    files("docs/getting-started.md")
        .into_iter()
        .for_each(|(name, text)| fs::write(dir.join(name), localize(text)).unwrap());
    let _prometheus = start(format!(
        "{}/{} --web.listen-address=127.0.0.1:0 2> prometheus.log",
        prometheus.parent().unwrap().display(),
        step("prometheus --")
    ));
    wait_for("the receiver prints the alert of Prometheus", TIMEOUT * 2, || {
        fs::read_to_string(dir.join("received")).ok().filter(|text| text.contains("TargetDown"))
    });
}

/// The files that a page shows. A fenced block names its file in a comment on its first line, and continues it if that was shown before.
fn files(page: &str) -> BTreeMap<String, String> {
    let (named, mut files) =
        (regex::Regex::new(r"^\w*\n(?:#|\{\{/\*) ([\w.]+)").unwrap(), BTreeMap::<_, String>::new());
    for block in read(page).split("```").skip(1).step_by(2) {
        if let Some(found) = named.captures(block) {
            *files.entry(found[1].to_owned()).or_default() += block.split_once('\n').unwrap().1;
        }
    }
    files
}

#[test]
fn the_configuration_of_the_routing_page_passes_its_tests() {
    let dir = tempfile::tempdir().unwrap();
    files("docs/routing.md").into_iter().for_each(|(name, text)| fs::write(dir.path().join(name), text).unwrap());
    let output = run(dir.path(), &block_with("docs/routing.md", "carillonctl test"));
    assert!(output.contains("4 of 4 tests passed.") && output.contains("firing db-1 db: /var is full"), "{output}");
}

#[test]
fn the_examples_of_carillonctl_work() {
    let dir = dir_with(&read("config/minimal.yml"));
    let server = Server::start(dir.path(), &[]);
    let examples =
        block_with("docs/reference/carillonctl.md", "alert query").replace("localhost:9093", &server.address);
    assert!(run(dir.path(), &examples).contains("operators"));
    assert!(fs::read_to_string(dir.path().join("s.json")).unwrap().contains("new disks"));
}

#[test]
fn a_configuration_is_checked_and_reloaded() {
    if !is_installed("curl") {
        return;
    }
    let dir = dir_with(&read("config/minimal.yml"));
    let server = Server::start(dir.path(), &[]);
    fs::write(dir.path().join("alertmanager.yml"), read("config/first-steps.yml")).unwrap();
    run(dir.path(), &block_with("docs/reference/server.md", "/-/reload").replace("localhost:9093", &server.address));
    assert_eq!(server.get("/api/v2/receivers")[0]["name"], "try-out");
}

/// Many examples name hosts and files that do not exist here, so they are only parsed.
#[test]
fn all_command_lines_are_valid() {
    let dir = tempfile::tempdir().unwrap();
    let yaml_path = regex::Regex::new(r"[\w./*-]+\.yml").unwrap();
    let mut checked = 0;
    for page in pages() {
        for line in blocks(&page).join("\n").replace("\\\n", "").lines() {
            let Some((program @ ("carillon" | "carillonctl"), rest)) = line.trim().split_once(' ') else { continue };
            let rest = [" |", " > ", " &&"].iter().fold(rest, |rest, end| rest.split(end).next().unwrap());
            // The caller's environment must not fill in an example's variables.
            let words = run(dir.path(), &format!("unset $(compgen -e -X PATH); printf '%s\\n' {rest}"));
            // The parser checks that a configuration file exists.
            let words = yaml_path.replace_all(&words, "config/minimal.yml");
            let args: Vec<String> = words.lines().map(str::to_owned).collect();
            let error = match (program, args[0].as_str()) {
                ("carillon", "demo") => None,
                ("carillon", _) => server_flags::parse(args, "").err().map(|error| error.to_string()),
                (_, "migrate") => {
                    server_flags::parse(args.into_iter().skip(1), "").err().map(|error| error.to_string())
                }
                _ => read_command_line(args, || Ok(BTreeMap::new())).err().map(|error| format!("{error:?}")),
            };
            assert_eq!(error, None, "{page}: {line}");
            checked += 1;
        }
    }
    assert!(checked >= 10, "only {checked} commands were found");
}

#[test]
fn the_reference_lists_every_flag() {
    let page = read("docs/reference/server.md");
    for flag in run(Path::new(ROOT), "carillon --completion-bash").lines() {
        assert!(page.contains(&format!("`{flag}`")), "{flag}");
    }
}

#[test]
fn the_index_links_every_page() {
    assert!(read("README.md").contains("](docs/README.md)"));

    for page in pages().filter(|page| page != "docs/README.md") {
        let has_own_index = page.starts_with("docs/developing/") && page != "docs/developing/README.md";
        let folder = if has_own_index { "docs/developing/" } else { "docs/" };
        let link = page.strip_prefix(folder).unwrap();
        assert!(read(&format!("{folder}README.md")).contains(&format!("]({link})")), "{page}");
    }
}

/// The first YAML block of a page that has this text, indented as it is there.
fn yaml_with(page: &str, text: &str) -> String {
    let content = read(page);
    let block = content.split("```").filter_map(|part| part.strip_prefix("yaml\n")).find(|part| part.contains(text));
    format!("{}\n", block.unwrap_or_else(|| panic!("{page} has no YAML with {text}")).trim_end())
}

#[test]
fn the_receivers_to_copy_are_valid() {
    let (receivers, proxy) = (yaml_with(RECEIVERS, "telegram_configs"), yaml_with(RECEIVERS, "proxy_url"));
    let names = receivers.lines().filter_map(|line| line.strip_prefix("  - name: "));
    let routes = Vec::from_iter(names.map(|name| json!({"matchers": [format!("to={name}")], "receiver": name})));
    let route = json!({"receiver": "email", "routes": routes});

    let dir = dir_with(&format!("{proxy}{receivers}route: {route}\n"));
    run(dir.path(), "carillonctl check-config --strict alertmanager.yml");
}

#[test]
fn the_guide_to_testing_works_on_one_configuration() {
    let config = read("config/routing.yml");
    let home = dir_with(&config);
    let dir = home.path();
    fs::write(dir.join("alertmanager.test.yml"), yaml_with(TESTING, "config_file")).unwrap();

    let recipe = block_with(TESTING, "--junit").replace("git show origin/main:", "cat ").replace(WATCH_FALLBACK, "");
    assert!(run(dir, &recipe).contains("2 of 2 tests passed."));
    run(dir, &block_with(TESTING, "--html=mails"));
    assert!(fs::read_dir(dir.join("mails")).unwrap().next().is_some());

    fs::write(dir.join("alertmanager.yml"), config.replacen("critical", "critcal", 1)).unwrap();
    let output = run(dir, &format!("! {}", block_with(TESTING, "--exit-code")));
    assert!(output.starts_with("! loses its pager") && read(TESTING).contains(&output), "{output}");
}

#[test]
fn the_recipe_for_ci_guards_the_escalation() {
    let (old, dir) = (read("config/escalation.yml"), tempfile::tempdir().unwrap());
    fs::write(dir.path().join("old.yml"), &old).unwrap();
    let commands = blocks(TESTING).join("\n").replace(WATCH_FALLBACK, "");
    let recipe = Vec::from_iter(commands.lines().filter(|line| line.contains("diff --fail-on"))).join("\n");

    for (from, to, passes) in [
        ("15m", "12m", true),
        ("15m", "15h", false),
        ("critical\", ", "critcal\", ", false),
        ("critical\"]", "critcal\"]", false),
    ] {
        fs::write(dir.path().join("alertmanager.yml"), old.replace(from, to)).unwrap();
        let output = shell(dir.path(), &recipe).output().unwrap();
        assert_eq!(output.status.success(), passes, "{to}: {output:?}");
    }
}

#[test]
fn the_recipe_for_ci_guards_the_fallback() {
    let with = read("config/fallback.yml").replace(": pager\n", ": on-call\n").replace("\"pager\"", "\"on-call\"");
    let (start, end) = (with.find("    # The fallback").unwrap(), with.find("    # Carillon's own").unwrap());
    let without = format!("{}{}", &with[..start], &with[end..]);
    let delayed = with.replace("group_wait: 45s", "group_wait: 30m");
    let muted = with.replace("group_wait: 45s", "group_wait: 45s\n      mute_time_intervals: [nights]")
        + "time_intervals: [{name: nights, time_intervals: [{times: [{start_time: '00:00', end_time: '07:00'}]}]}]";
    let recipe = block_with(TESTING, "--junit");

    for (old, new, passes) in [
        (&without, &with, true),
        (&with, &without, false),
        (&with, &delayed, false),
        (&with, &muted, false),
        (&muted, &with, true),
    ] {
        let dir = dir_with(new);
        fs::write(dir.path().join("old.yml"), old).unwrap();
        let output = shell(dir.path(), recipe.lines().last().unwrap()).output().unwrap();
        assert_eq!(output.status.success(), passes, "{output:?}");
    }
}

#[test]
fn the_trial_of_the_fallback_calls_no_pager_and_needs_a_watched_receiver() {
    for (pager, watched, passes) in
        [("pager", "pager", true), ("on-call", "on-call", false), ("shop/paging/pager", "pager", false)]
    {
        let hook = Hook::start();
        let receiver = |name| json!({"name": name, "webhook_configs": [{"url": format!("{}?{name}", hook.url())}]});
        let matchers = ["alertname=NotificationUndelivered".to_owned(), format!("receiver={watched}")];
        let routes = json!([{"continue": true}, {"matchers": matchers, "receiver": "fallback"}]);
        let config = json!({
            "route": {"receiver": pager, "group_wait": "0s", "routes": routes},
            "receivers": [receiver(pager), receiver("fallback")],
        });
        let dir = dir_with(&config.to_string());
        let server = Server::start(dir.path(), &[]);

        let trial = block_with("docs/operate.md", "alert add NotificationUndelivered");
        let output = shell(dir.path(), &trial.replace("am-1:9093", &server.address)).output().unwrap();
        assert_eq!(output.status.success(), passes, "{output:?}");

        let alerts = server.get("/api/v2/alerts");
        if passes {
            assert_eq!(alerts[0]["receivers"], json!([{"name": "fallback"}]));
            assert_eq!(hook.wait("the fallback is called", |all| all.first().cloned()).path, "/hook?fallback");
        } else {
            assert_eq!(alerts, json!([]));
        }
    }
}

#[test]
fn the_mail_of_the_fallback_is_short_plain_text() {
    let (pager, smtp) = (Hook::start(), Smtp::start(Offer::default()));
    pager.answer(401);

    let sample = read("config/fallback.yml");
    let global = json!({"smtp_smarthost": smtp.address, "smtp_from": "a@example.org", "smtp_require_tls": false});
    let rest = sample[sample.find("\nroute:").unwrap()..]
        .replacen("route:", "route:\n  group_wait: 0s", 1)
        .replace("group_wait: 45s", "group_wait: 0s")
        .replace(
            "routing_key_file: /etc/alertmanager/pagerduty-key",
            &format!("{{routing_key: k, url: '{}'}}", pager.url()),
        );
    let dir = dir_with(&format!("global: {global}{rest}"));
    let server = Server::start(dir.path(), &[]);
    server.post_alerts(&json!([{"labels": {"alertname": "ShopDown"}}]));

    let mail = wait_for("the mail", TIMEOUT, || smtp.mails().first().cloned()).text;
    assert!(mail.contains("Subject: ShopDown could not be delivered to pager"), "{mail}");
    assert!(mail.contains("status code 401") && !mail.contains("text/html") && mail.len() < 1500, "{mail}");
}

#[test]
fn the_files_of_teams_are_joined() {
    let home = tempfile::tempdir().unwrap();
    let (dir, example) = (home.path(), yaml_with(TESTING, "teams/web.yml"));
    let (main, teams) = example.split_once("# teams/ads.yml").unwrap();
    let (ads, web) = teams.split_once("# teams/web.yml").unwrap();
    fs::create_dir(dir.join("teams")).unwrap();
    fs::write(dir.join("main.yml"), main).unwrap();
    fs::write(dir.join("teams/web.yml"), web).unwrap();
    fs::write(dir.join("teams/ads.yml"), ads).unwrap();

    run(dir, &block_with(TESTING, "config join"));
    run(dir, "carillonctl check-config --strict alertmanager.yml");
    for (labels, receiver) in [("team=web", "web"), ("namespace=ads-ml", "ads"), ("team=db", "platform-pager")] {
        let query = format!("carillonctl config routes test --config.file=alertmanager.yml severity=critical {labels}");
        assert_eq!(run(dir, &query).trim(), receiver);
    }

    let joined = fs::read(dir.join("alertmanager.yml")).unwrap();
    fs::write(dir.join("teams/db.yml"), "route: {matchers: [severity=critical]}").unwrap();
    assert!(!shell(dir, &block_with(TESTING, "config join")).output().unwrap().status.success());
    assert_eq!(fs::read(dir.join("alertmanager.yml")).unwrap(), joined);
}

/// A configuration that groups each alert by itself, with the routes of the on-call guide that have this text.
fn with_on_call_routes(text: &str, receivers: &Value) -> String {
    let routes = yaml_with(ON_CALL, text);
    let (_, list) = routes.split_once("routes:").unwrap();
    format!("route:\n receiver: rest\n group_by: ['...']\n group_wait: 0s\n routes:{list}receivers: {receivers}\n")
}

#[test]
fn an_escalation_has_its_own_alias_in_opsgenie() {
    let hook = Hook::start();
    let opsgenie = json!([{"api_key": "key", "api_url": hook.url()}]);
    let receivers =
        ["rest", "on-call", "second-on-call"].map(|name| json!({"name": name, "opsgenie_configs": opsgenie}));
    let dir = dir_with(&with_on_call_routes("second-on-call", &json!(receivers)).replace("15m", "0s"));
    let server = Server::start(dir.path(), &[]);

    server.post_alerts(&json!([{"labels": {"alertname": "DiskFull", "severity": "critical"}}]));
    let both = hook.wait("both receivers are notified", |all| all.get(..2).map(<[_]>::to_vec));
    assert_ne!(both[0].json["alias"], both[1].json["alias"]);
}

/// Creates a silence, and returns its id.
fn add_silence(server: &Server, duration: &str, comment: &str) -> String {
    let tool = format!("carillonctl --alertmanager.url=http://{}", server.address);
    run(Path::new(ROOT), &format!("{tool} silence add Other -a minh -d {duration} -c '{comment}'")).trim().to_owned()
}

#[test]
fn a_silence_that_ends_soon_raises_one_alert() {
    if !is_installed("jq") {
        return;
    }
    let hook = Hook::start();
    let receivers = json!([{"name": "rest"}, {"name": "team", "webhook_configs": [{"url": hook.url()}]}]);
    let dir = dir_with(&with_on_call_routes("SilenceEndsSoon", &receivers));
    let server = Server::start(dir.path(), &[]);
    let job = block_with(ON_CALL, "warn-of-ending-silences").replace("localhost:9093", &server.address);
    std::os::unix::fs::symlink(Path::new(ROOT).join("deploy"), dir.path().join("deploy")).unwrap();

    run(dir.path(), &job);
    let id = add_silence(&server, "30m", "new disks");
    add_silence(&server, "30m", "ACK! on it");
    add_silence(&server, "2h", "ends later");
    run(dir.path(), &job);
    run(dir.path(), &job);

    let alerts = server.get("/api/v2/alerts");
    assert_eq!(alerts.as_array().unwrap().len(), 1, "{alerts}");
    assert_eq!(alerts[0]["labels"]["matchers"], "alertname=Other");
    assert_eq!(alerts[0]["endsAt"], server.get(&format!("/api/v2/silence/{id}"))["endsAt"]);
    assert_eq!(hook.wait("the team is warned", |all| all.first().cloned()).alerts("silence"), [id]);
}

#[test]
fn the_warning_of_an_ending_silence_takes_a_login_and_reaches_all_living_nodes() {
    if !is_installed("jq") {
        return;
    }
    let dirs = [(); 2].map(|()| dir_with("route: {receiver: r}\nreceivers: [{name: r}]"));
    let dir = dirs[0].path();
    let web = dir.join("web.yml");
    fs::write(&web, format!("basic_auth_users: {{ana: '{}'}}", bcrypt::hash("secret", 4).unwrap())).unwrap();
    fs::write(dir.join("login.yml"), "basic_auth: {username: ana, password: secret}").unwrap();
    let flag = format!("--web.config.file={}", web.display());
    let servers = dirs.each_ref().map(|dir| Server::start(dir.path(), &[&flag]));
    let urls = servers.each_ref().map(|server| format!("http://{}", server.address));
    let ctl = |url: &str, line: &str| {
        run(dir, &format!("carillonctl --http.config.file=login.yml --alertmanager.url={url} {line}"))
    };

    let comment = "a \"b\", C:\\new\n\t$(ö) {x}";
    ctl(&urls[0], &format!(r"silence add 'host=~db\d+' -a minh -d 30m -c '{comment}'"));
    let down = free_ports(1)[0];
    let script = format!("{ROOT}/deploy/monitoring/warn-of-ending-silences");
    run(dir, &format!("bash {script} http://127.0.0.1:{down} {} --http.config.file=login.yml", urls.join(" ")));

    for url in &urls {
        let alerts: Value = serde_json::from_str(&ctl(url, "alert query -o json")).unwrap();
        assert_eq!(alerts[0]["labels"]["matchers"], r"host=~db\d+", "{alerts}");
        assert!(alerts[0]["annotations"]["summary"].as_str().unwrap().ends_with(comment), "{alerts}");
    }
}

#[test]
fn a_restore_keeps_silences_and_swallows_no_new_firing() {
    let hook = Hook::start();
    let config = json!({
        "route": {"receiver": "team", "group_wait": "0s"},
        "receivers": [{"name": "team", "webhook_configs": [{"url": hook.url()}]}],
    });
    let dir = dir_with(&config.to_string());
    let step = |text| {
        let script = block_with("docs/operate.md", text)
            .replace("/var/lib/alertmanager", "data")
            .replace("/var/backups/carillon", "backup")
            .replace("-o alertmanager -g alertmanager", "");
        run(dir.path(), &script);
    };
    let alerts = json!([{"labels": {"alertname": "DiskFull"}}]);

    let server = Server::start(dir.path(), &[]);
    let id = add_silence(&server, "1h", "new disks");
    server.post_alerts(&alerts);
    hook.wait("the first firing is notified", |all| all.first().cloned());
    assert_eq!(server.stop(), Some(0));
    step("cp -p");

    // Whatever happens after the backup, such as the alert's resolution, is lost with the directory.
    fs::remove_dir_all(dir.path().join("data")).unwrap();
    step("install -o");
    let server = Server::start(dir.path(), &[]);
    assert_eq!(server.get("/api/v2/silences")[0]["id"], id);
    server.post_alerts(&alerts);
    assert_eq!(hook.wait("the new firing is notified", |all| all.get(1).cloned()).status(), "firing");
}
