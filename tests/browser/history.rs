//! The questions that people ask of a week's history.

use super::{week::Week, *};

#[test]
fn questions_about_a_week_of_history_take_two_clicks() {
    let Some(driver) = Driver::shared() else { return };
    let (hook, week) = (Hook::start(), Week::until_now(0));
    let dir = dir_with(&week::config(&hook.url()));
    week.write(&dir.path().join("data"));
    let server = Server::start(dir.path(), &[]);
    server.post_alerts(&week.alerts());
    for device in [DESKTOP, PHONE] {
        let window = driver.open(device);
        window.set_zone("UTC");
        let look = |name: &str| {
            for scheme in ["dark", "light"] {
                window.set_colour_scheme(scheme);
                window.screenshot(&format!("week-{name}-{scheme}"));
            }
            assert_eq!(checker().map(|checker| window.violations(checker)).unwrap_or_default(), [""; 0], "{name}");
            assert_eq!(window.overflow(), 0, "{name}");
        };
        window.go(&format!("http://{}/alerts?wall=1", server.address));
        look("wall");
        window.go(&format!("http://{}/", server.address));
        window.see_text(".g.one", "flapping");
        let above = "return [...document.querySelectorAll('.g.one, li.a')].filter(row => row.getBoundingClientRect().bottom <= innerHeight).length";
        assert!(window.run(above, &[]).as_u64() >= Some(4), "fewer than four alerts are on the first screen");
        window.see_text(".one > .g-acts", "Acknowledge");
        let columns = "return new Set([...document.querySelectorAll('.g summary > .t:not(:empty)')].map(cell => cell.getBoundingClientRect().left)).size";
        assert_eq!(window.run(columns, &[]), 1, "the labels of all rows begin in one column");
        look("alerts");

        window.click(&window.see_text("header a", "Report"));
        assert!(window.text(&window.see(".tally tbody tr")).starts_with("ReplicaLag"));
        window.see_text("#shift", "CheckoutErrors");
        window.see_text("button", "Copy as text");
        look("report");

        window.click(&window.see_text("#report .ev a", "BackupFailed"));
        window.see_text("main", &week.night_page.format("%H:%M").to_string());
        window.see_text("main", "pager");
        window.back();
        window.click(&window.see_text("#report .ev a", "ReplicaLag"));
        window.see(".strip");
        look("why");
    }
}

#[test]
#[ignore = "writes the directory CARILLON_WEEK, for tests/bench/results.md"]
fn write_a_week_of_50_000_notifications() {
    let directory =
        std::path::PathBuf::from(std::env::var_os("CARILLON_WEEK").expect("CARILLON_WEEK names a directory"));
    Week::until_now(75).write(&directory);
}
