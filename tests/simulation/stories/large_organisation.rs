//! The pages of an organisation with more receivers and routes than one page shows.

use serde_json::{Value, json};

use super::site::{Failure, HOUR, MINUTE, Site, time};

const TEAMS: usize = 450;

/// Every team has been notified, but the last one's receiver fails.
fn site() -> Site {
    let each = |make: fn(String) -> Value| Value::from_iter((0..TEAMS).map(|team| make(format!("team-{team:03}"))));
    let routes = each(|team| json!({"receiver": team, "matchers": [format!("instance={team}")]}));
    let receivers = each(|team| json!({"name": team, "webhook_configs": [{"url": "http://127.0.0.1/"}]}));
    let config = json!({"route": {"receiver": "team-000", "routes": routes}, "receivers": receivers});

    let mut site = Site::new(1, &config.to_string());
    site.fail("team-449", Failure::Status500);
    site.post_alerts(&each(|team| json!({"labels": {"alertname": "Disk", "instance": team}, "endsAt": time(HOUR)})));
    site.until(2 * MINUTE);
    site
}

#[test]
fn long_lists_come_in_parts_with_failing_receivers_first() {
    let mut site = site();
    let tags = regex::Regex::new("<[^>]*>").unwrap();

    for (uri, shown, left_out) in [
        ("/status", "team-449 webhook", "team-448 webhook"),
        ("/status", "1 to 200 of 450 integrations", "not among these rows"),
        ("/status", "Show all as plain text", "name: team-449"),
        ("/status?config", "name: team-449", "127.0.0.1"),
        ("/status?receivers=0", "1 to 200 of 450", "Previous"),
        ("/status?receivers=18446744073709551615", "401 to 450 of 450", "Next"),
        ("/status?at=team-448", "team-448 webhook", "team-001 webhook"),
        ("/status?find=AM-448", "team-448 webhook", "team-447 webhook"),
        ("/status?find=team-448", "1 failing integration is not among these rows", "Next"),
        ("/status?find=other", "No receiver with an integration has this", "nobody is notified"),
        ("/routes", "1 to 200 of 451 routes", "team-199"),
        ("/routes?tree=2", "team-199", "team-198"),
        ("/routes?find=448", "team-448", "team-447"),
        ("/routes?labels=instance%3Dteam-448", "notifies team-448", "team-001"),
        ("/report", "team-449 webhook", "team-448 webhook"),
        ("/report?who=3", "401 to 450 of 450 integrations", "team-449 webhook"),
    ] {
        let page = tags.replace_all(&site.page(0, uri), "").into_owned();
        assert!(page.contains(shown) && !page.contains(left_out), "{uri}, {shown}: {page}");
    }

    let page = site.page(0, "/status?find=team&receivers=2");
    assert!(page.contains("status?find=team&#38;receivers=3#receivers"), "{page}");
}
