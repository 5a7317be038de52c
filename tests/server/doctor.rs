//! What `cluster doctor` and the Cluster page say of nodes that run, but do not get all alerts or lack a safeguard.

use std::{fs, path::Path, process::Command, time::Duration};

use serde_json::json;

use crate::support::{Server, cluster::free_ports, dir_with, wait_for};

const LIMIT: Duration = Duration::from_secs(60);
const PLAIN: &str = "route: {receiver: r}\nreceivers: [{name: r}]";

/// Runs `cluster doctor`. Returns whether it succeeded, and its output in one line.
fn doctor(urls: &[&str]) -> (bool, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_carillonctl"));
    let output = command.env_clear().args(["cluster", "doctor"]).args(urls).output().unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    (output.status.success(), text.split_whitespace().collect::<Vec<_>>().join(" "))
}

fn wait_for_doctor(urls: &[&str], succeeds: bool, words: &str) -> String {
    wait_for(words, LIMIT, || {
        let (has_succeeded, text) = doctor(urls);
        (has_succeeded == succeeds && text.contains(words)).then_some(text)
    })
}

/// Writes a web configuration file with a login, and returns its flag.
fn login_flag(dir: &Path) -> String {
    let file = dir.join("web.yml");
    fs::write(&file, format!("basic_auth_users: {{ana: '{}'}}", bcrypt::hash("secret", 4).unwrap())).unwrap();
    format!("--web.config.file={}", file.display())
}

fn url(server: &Server) -> String {
    format!("http://ana:secret@{}", server.address)
}

/// Starts a node that listens on the cluster port `own`, and names the cluster port `peer`.
fn start(dir: &Path, name: &str, [own, peer]: [u16; 2], flag: &str) -> Server {
    let name = format!("--cluster.peer-name={name}");
    let listen = format!("--cluster.listen-address=127.0.0.1:{own}");
    let peer = format!("--cluster.peer=127.0.0.1:{peer}");
    Server::try_start_with_env(dir, &[&name, &listen, &peer, flag], &[("DIR", dir.to_str().unwrap())]).unwrap()
}

#[test]
fn differing_destination_files_are_a_remark_although_no_alert_was_posted() {
    let config = "
route: {receiver: chat, routes: [{receiver: pager}]}
receivers:
- {name: chat, webhook_configs: [{url_file: '$(DIR)/chat'}]}
- {name: pager, webhook_configs: [{url_file: '$(DIR)/pager'}]}";
    let dirs = [(); 2].map(|()| dir_with(config));
    let write = |node: usize, name: &str, path: &str| {
        fs::write(dirs[node].path().join(name), format!("http://127.0.0.1:1/{path}")).unwrap();
    };
    for (node, name, path) in [(0, "chat", "c"), (1, "chat", "c"), (0, "pager", "old"), (1, "pager", "new")] {
        write(node, name, path);
    }

    let ports = free_ports(2);
    let a = start(dirs[0].path(), "a", [ports[0], ports[1]], "--config.expand-env");
    let b = start(dirs[1].path(), "b", [ports[1], ports[0]], "--config.expand-env");

    let text = wait_for_doctor(&[&url(&a)], true, "Remark: The destination files of pager differ between a and b.");
    assert!(text.contains("the same URL or key file") && !text.contains("No problem found"), "{text}");
    wait_for("the page has the remark", LIMIT, || {
        let page = b.text("/cluster");
        let remark = "The destination files of <bdi>pager</bdi> differ from those on <bdi>a</bdi>.";
        (page.contains(remark) && page.contains("not all alerts are shared")).then_some(())
    });

    write(0, "pager", "new");
    a.signal("HUP");
    wait_for_doctor(&[&url(&a)], true, "No problem found");
    assert!(!b.text("/cluster").contains("The destination files of"));
}

#[test]
fn a_peer_that_gets_no_alerts_is_a_problem_on_both_sides_until_it_is_named() {
    let dirs = [(); 2].map(|()| dir_with(PLAIN));
    let ports = free_ports(2);
    let login = login_flag(dirs[0].path());
    let seed = start(dirs[0].path(), "seed", [ports[0], ports[0]], &login);
    let added = start(dirs[1].path(), "added", [ports[1], ports[0]], "--log.level=info");

    for node in [&seed, &added] {
        let text = wait_for_doctor(&[&url(node)], false, "added gets no alerts from seed, whose --cluster.peer");
        assert!(text.contains("Add added to the --cluster.peer of seed"), "{text}");
    }
    let why = Command::new(env!("CARGO_BIN_EXE_carillonctl"))
        .env_clear()
        .args([&format!("--alertmanager.url={}", url(&added)), "why", "Absent"])
        .output();
    let errors = String::from_utf8(why.unwrap().stderr).unwrap();
    assert!(errors.contains("no alert matches") && errors.contains("Incomplete: seed did not answer"), "{errors}");

    wait_for("the page has the warning", LIMIT, || {
        let page = added.text("/cluster");
        (page.contains("<bdi>added</bdi> gets no alerts from <bdi>seed</bdi>") && page.contains("verdict w"))
            .then_some(())
    });

    seed.stop();
    let seed = start(dirs[0].path(), "seed", [ports[0], ports[1]], &login);
    wait_for_doctor(&[&url(&seed), &url(&added)], true, "No problem found.");
}

#[test]
fn a_node_that_reaches_none_of_its_peers_is_a_problem_until_one_answers() {
    let dirs = [(); 2].map(|()| dir_with(PLAIN));
    let ports = free_ports(2);
    let a = start(dirs[0].path(), "a", [ports[0], ports[1]], "--cluster.settle-timeout=1s");

    let text = wait_for_doctor(&[&url(&a)], false, &format!("a reaches none of its peers: 127.0.0.1:{}", ports[1]));
    assert!(text.contains("firewall"), "{text}");

    let b = start(dirs[1].path(), "b", [ports[1], ports[0]], "--log.level=info");
    wait_for_doctor(&[&url(&a), &url(&b)], true, "No problem found.");
}

#[test]
fn a_post_without_a_login_is_a_warning_and_another_request_is_not() {
    let dir = dir_with(PLAIN);
    let server = Server::start(dir.path(), &[&login_flag(dir.path())]);
    let url = url(&server);

    assert_eq!(server.post("/api/v2/silences", &json!({})).unwrap().0, 401);
    assert!(!doctor(&[&url]).1.contains("with 401"));

    assert_eq!(server.post("/api/v2/alerts", &json!([{"labels": {"alertname": "Lost"}}])).unwrap().0, 401);
    let (has_succeeded, text) = doctor(&[&url]);
    assert!(
        has_succeeded && text.contains("has refused posts of alerts with 401. Give their sender a login"),
        "{text}"
    );

    // The file applies without a restart, so the page can now be read without a login.
    fs::write(dir.path().join("web.yml"), "{}").unwrap();
    wait_for("the page has the warning", LIMIT, || server.text("/cluster").contains("this node get 401").then_some(()));
}

#[test]
fn missing_safeguards_come_before_the_verdict_and_are_no_failure() {
    let dir = dir_with(PLAIN);
    let secret = dir.path().join("secret");
    let flag = format!("--cluster.secret-file={}", secret.display());
    let port = free_ports(1)[0];

    for (lines, is_open) in [("0123456789abcdef\nnone", true), ("0123456789abcdef", false)] {
        fs::write(&secret, lines).unwrap();
        let server = start(dir.path(), "a", [port, port], &flag);

        let text = wait_for_doctor(&[&format!("http://{}", server.address)], true, "no receiver has a fallback");
        assert!(text.contains("no login was demanded by a") && text.ends_with("No problem found."), "{text}");
        assert_eq!(text.contains("no cluster secret is demanded by a"), is_open, "{text}");
        server.stop();
    }
}
