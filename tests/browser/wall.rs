//! The wall screen and the Cluster view fit their screens, with the long names of Kubernetes.

use serde_json::json;

use crate::{
    DESKTOP,
    driver::{Driver, checker},
    support::{
        Server,
        cluster::LocalCluster,
        dir_with,
        hook::Hook,
        sample::{self, KUBERNETES, Sample},
    },
};

const SCREENS: [(u32, u32); 4] = [(900, 900), (1024, 768), (1440, 900), (1920, 1080)];

#[test]
fn the_wall_fills_its_screen_and_keeps_names_whole() {
    sample::ALL.iter().for_each(check_wall);
}

fn check_wall(sample: &Sample) {
    let Some(driver) = Driver::shared() else { return };
    let hook = Hook::start();
    let dir = dir_with(&sample.config(&hook));
    let server = Server::start(dir.path(), &[]);
    server.post_alerts(&sample.alerts());
    let window = driver.open(DESKTOP);

    let measures = "const names = [...document.querySelectorAll('.tile bdi')].filter(name => name.checkVisibility());
        const isWhole = name => name.scrollWidth <= name.clientWidth
            && name.offsetHeight < 2 * parseFloat(getComputedStyle(name).fontSize);
        const area = el => el.offsetWidth * el.offsetHeight;
        const covered = [...document.querySelectorAll('.tile')].reduce((sum, tile) => sum + area(tile), 0);
        return {
            broken: names.filter(name => !isWhole(name)).map(name => name.textContent),
            isFilled: covered > 0.6 * innerWidth * innerHeight,
            height: document.documentElement.scrollHeight,
        }";
    for (width, height) in SCREENS {
        window.set_size(width, height);
        for grouping in ["", "&view=custom&group=alertname,namespace"] {
            window.go(&format!("http://{}/alerts?wall=1{grouping}", server.address));
            let expected = json!({"broken": [], "isFilled": true, "height": height});
            assert_eq!(window.run(measures, &[]), expected, "{width} px{grouping}");
        }

        // The exporters have nine tiles.
        if sample.name == sample::EXPORTERS.name {
            continue;
        }
        window.go(&format!("http://{}/alerts?wall=1", server.address));
        let scale =
            window.run("return Number(document.querySelector('.tiles').style.getPropertyValue('--scale'))", &[]);
        assert!(scale.as_f64() > Some(1.0), "six tiles leave room to grow at {width} px: {scale}");
    }
    assert_eq!(checker().map(|checker| window.violations(checker)).unwrap_or_default(), [""; 0]);
}

#[test]
fn the_cluster_page_does_not_overflow_with_long_pod_names() {
    let Some(driver) = Driver::shared() else { return };
    let hook = Hook::start();
    let cluster =
        LocalCluster::named("alertmanager-kube-prometheus-stack-alertmanager-", 3, &KUBERNETES.config(&hook), &[]);
    cluster.start();
    let window = driver.open(DESKTOP);
    window.go(&format!("http://{}/cluster", cluster.nodes[0].web));
    window.see_text(".matrix", "stack-alertmanager-2");

    let hidden =
        "const box = document.querySelector('.matrix').parentElement; return box.scrollWidth - box.clientWidth";
    for (width, height) in SCREENS {
        window.set_size(width, height);
        assert_eq!((window.overflow(), window.run(hidden, &[])), (0, json!(0)), "{width} px");
    }
}
