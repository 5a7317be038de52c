//! Live updates, selection and settings on the list of alerts.

use chrono::{TimeDelta, Utc};
use serde_json::{Value, json};

use crate::{
    support::{Server, wait_for},
    tasks::{DOWN, ENTER, User},
};

impl User<'_> {
    pub fn sees_a_new_alert_announced(&self, server: &Server, alert: &Value) {
        let w = self.window;
        self.go("/alerts");
        w.see_text("h1", "firing");
        let before = self.number(".g");
        server.post_alerts(&Value::from(vec![alert.clone()]));
        let is_critical = alert["labels"]["severity"] == "critical";
        w.see_text(".pill", if is_critical { "1 new critical: BrandNew" } else { "1 new group" });
        assert_eq!(self.number(".g"), before, "nothing moved");
        w.screenshot("news");
        w.click_on(".pill");
        w.see_text(".g h2", "BrandNew");
    }

    /// Rows keep their position and stay open while their state changes.
    pub fn sees_alerts_resolved_and_silenced_in_place(&self, server: &Server, alert: &Value) {
        let w = self.window;
        let of = |instance: &str, ends: TimeDelta| {
            let mut alert = alert.clone();
            alert["labels"]["instance"] = instance.into();
            alert["labels"]["severity"] = "warning".into();
            alert["endsAt"] = (Utc::now() + ends).to_rfc3339().into();
            alert
        };
        let hour = TimeDelta::hours(1);
        server.post_alerts(&json!([of("one", hour), of("two", hour), of("three", hour)]));
        self.go("/alerts?filter=alertname%3D%22Comes%22");
        w.see_text("h1", "3 firing");
        let row = w.see_text(".a summary", "one");
        w.click(&row);
        let silence = json!({"matchers": [{"name": "instance", "value": "two", "isRegex": false}], "createdBy": "jonas",
            "comment": "mine", "startsAt": Utc::now().to_rfc3339(), "endsAt": (Utc::now() + hour).to_rfc3339()});
        assert_eq!(server.post("/api/v2/silences", &silence).unwrap().0, 200);
        server.post_alerts(&json!([of("three", -TimeDelta::minutes(1)), of("four", hour)]));
        w.see_text(".a", "silenced by “mine” (jonas)");
        w.see_text(".a[data-gone]", "not here any more");
        w.see_text(".pill", "1 new alert, 1 gone");
        w.see_text("h1", "2 firing");
        assert_eq!(self.number(".a"), 3);
        assert_eq!(self.number(".a details[open]"), 1);
        assert_eq!(self.number(".a-acts [formaction*=extend]"), 1, "the buttons follow the state");
        w.screenshot("changed");
    }

    pub fn excludes_a_label_and_selects_over_pages(&self) {
        let w = self.window;
        self.go("/alerts?view=flat&filter=severity%3D%22warning%22&filter=dc%3D%22ams1%22");
        let label = w.see_text(".flat a.l", "instance=host-0.");
        w.run(
            "arguments[0].dispatchEvent(new MouseEvent('click', {bubbles: true, cancelable: true, altKey: true}))",
            &[label.argument()],
        );
        w.see_text(".chip", "instance!=\"host-0.ams1.example.net:9100\"");
        assert!(w.find(".flat a.l", "instance=host-0.").is_none());
        // Two pages of the table.
        self.go("/alerts?view=flat");
        w.click_on(".flat .c-pick input");
        w.see_text("#nsel", "1 selected");
        w.click_on("a[rel=next]");
        self.wait_for_url("after=");
        w.see_text("#nsel", "1 selected");
        w.click_on(".flat .c-pick input");
        let silence = w.see_text(".selbar .btn", "Silence them");
        w.click(&silence);
        self.wait_for_url("pick=");
        w.see_text("h1", "New silence");
        assert_eq!(w.url().matches("pick=").count(), 2, "{}", w.url());
    }

    pub fn chooses_the_zone(&self) {
        let w = self.window;
        self.go("/alerts");
        w.see_text(".foot", "Times in Europe/Berlin");
        let utc = w.see_text("[data-zone]", "Show UTC");
        w.click(&utc);
        w.see_text(".foot", "Times in UTC");
        self.go("/silences");
        w.see_text(".foot", "Times in UTC");
        let local = w.see_text("[data-zone]", "Show local times");
        w.click(&local);
        w.see_text(".foot", "Times in Europe/Berlin");
    }

    pub fn finds_a_receiver(&self, checker: Option<&str>) {
        let w = self.window;
        self.go("/alerts");
        w.open_options();
        w.type_into("#rcv", "oncall");
        w.see_text("#rsugg li", "oncall-db");
        w.screenshot("receivers");
        assert_eq!(checker.map_or(Vec::new(), |checker| w.violations(checker)), Vec::<String>::new());
        assert_eq!(w.overflow(), 0);
        w.type_into("#rcv", DOWN);
        w.type_into("#rcv", ENTER);
        self.wait_for_url("receiver=oncall-db");
        w.see_text("h1", "1 firing");
        // Special characters in a name are escaped.
        w.open_options();
        w.clear("#rcv");
        w.type_into("#rcv", "team 7 ");
        // The answers to earlier letters list it too, in another place.
        wait_for("only one is offered", std::time::Duration::from_secs(15), || {
            (w.all("#rsugg li").len() == 1).then_some(())
        });
        let team = w.see_text("#rsugg li", "team 7 (on call)");
        w.click(&team);
        self.wait_for_url("receiver=team");
        wait_for("the field has what was chosen", std::time::Duration::from_secs(5), || {
            w.all("#rcv").first().filter(|field| w.value(field) == "team 7 \\(on call\\)").map(|_| ())
        });
        w.see_text(".note", "No alert matches");
    }
}
