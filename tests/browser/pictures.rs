//! The manual's pictures: a made-up week on a cluster of three. `docs/pictures/make` keeps them.

use super::{driver::Window, week::Week, *};

/// Takes the page from its top to `margin` pixels below the element `last`.
fn take(window: &Window<'_>, name: &str, last: &str, margin: u64) {
    window.see_text("header", "3 nodes");

    let script = "return Math.ceil(arguments[0].getBoundingClientRect().bottom + scrollY)";
    let bottom = window.run(script, &[window.see(last).argument()]).as_u64().unwrap();
    window.set_size(DESKTOP.width, (bottom + margin).try_into().unwrap());

    window.run("scrollTo(0, 0)", &[]);
    window.screenshot(&format!("picture-{name}"));
}

#[test]
#[ignore = "run by docs/pictures/make"]
fn take_the_manuals_pictures() {
    let Some(driver) = Driver::shared() else { return };
    let hook = Hook::start();
    let week = Week::until_now(0);

    let cluster = LocalCluster::new(3, &week::config(&hook.url()), &[]);
    week.write_as_member(&cluster.nodes[0].dir.join("data"), "n0");
    cluster.start();
    for node in &cluster.nodes {
        assert!(node.post_alerts(&week.alerts()));
    }

    let window = driver.open(DESKTOP);
    window.set_zone("UTC");
    window.set_colour_scheme("light");
    let go = |path: &str| window.go(&format!("http://{}{path}", cluster.nodes[0].web));

    go("/alerts");
    window.see_text(".g.one", "flapping");
    take(&window, "alerts", "footer", 0);

    go("/report");
    take(&window, "report", "section:has(> .head > #most)", 12);

    let flapping = cluster.nodes[0].get("/api/v2/alerts?filter=alertname%3DReplicaLag").unwrap();
    go(&format!("/why/{}", flapping[0]["fingerprint"].as_str().unwrap()));
    window.see(".strip");
    window.see_text("main", "sent by n0");
    take(&window, "why", "section:has(> #steps)", 12);
}
