//! Derives the `NotificationUndelivered` alerts that Carillon can raise, so that a lost fallback shows as an alert that
//! reaches nobody.

use std::{collections::BTreeSet, mem};

use super::derived::Derived;
use crate::{
    alert::{
        Labels,
        own::{UNDELIVERED_ALERT, UNDELIVERED_ID},
    },
    carillonctl::rehearsing::{destinations::Destinations, effects::with_label},
    pipeline::on_call::Watched,
};

const ID: &str = "example";

/// Adds such an alert for each integration that has a fallback in either file. Of those that were derived from the
/// matchers, it keeps only the ones that name a receiver of the new file.
pub fn make_real(derived: &mut Derived, destinations: &Destinations<'_>) {
    let possible = Watched::possible(destinations.configs[1], &destinations.routers[1]);
    let receivers: BTreeSet<&str> = possible.iter().map(|one| &*one.receiver).collect();
    let has_fallback = |alarm: &Labels| (0..2).any(|side| !destinations.routes(side, alarm).is_empty());

    let as_raised = |alert: Labels| {
        if alert.get("alertname") != Some(UNDELIVERED_ALERT) {
            return Some(alert);
        }

        let receiver = alert.get("receiver").or(receivers.first().copied()).filter(|name| receivers.contains(name))?;
        Some(with_label(&with_label(&alert, "receiver", receiver), UNDELIVERED_ID, ID))
    };
    derived.alerts = mem::take(&mut derived.alerts).into_iter().filter_map(as_raised).collect();

    let pairs = mem::take(&mut derived.pairs).into_iter();
    derived.pairs = pairs.filter_map(|(target, source)| Some((as_raised(target)?, source))).collect();

    let alarms = possible.iter().map(|one| one.alarm_labels(&[(UNDELIVERED_ID, ID)]));
    derived.alerts.extend(alarms.filter(has_fallback));
}

#[cfg(test)]
mod tests {
    use crate::carillonctl::testing::ctl;

    const ROUTE: &str = "{matchers: [alertname=NotificationUndelivered, receiver=on-call], receiver: sms}, ";
    const FILE: &str = "
route: {receiver: on-call, routes: [ROUTE {matchers: [severity=info], receiver: team}]}
receivers:
- {name: on-call, pagerduty_configs: [{routing_key: k}]}
- {name: team, webhook_configs: [{url: 'http://x/team'}]}
- {name: sms, webhook_configs: [{url: 'http://x/sms'}]}
";

    fn gate(old: &str, new: &str) -> (String, bool) {
        ctl("diff --fail-on=nobody,pager DIR/old DIR/new", &[("old", old), ("new", new)])
    }

    #[test]
    fn a_commit_that_loses_the_fallback_fails() {
        let old = FILE.replace("ROUTE", ROUTE);
        for new in [
            FILE.replace("ROUTE", ""),
            FILE.replace("ROUTE", "").replace("on-call", "pager"),
            old.replace("receiver=on-call", "receiver=team"),
            old.replace(": on-call", ": pager"),
            old.replace("routes: [", "routes: [{matchers: [alertname=~N.+]}, "),
            old.replace(", webhook_configs: [{url: 'http://x/sms'}]", ""),
        ] {
            let (text, passes) = gate(&old, &new);
            assert!(!passes && text.contains("! reaches nobody; it went to sms"), "{new}\n{text}");
            assert!(!text.contains("now sent to on-call"), "{new}\n{text}");
        }
    }

    #[test]
    fn a_commit_that_adds_or_keeps_the_fallback_passes() {
        let with = FILE.replace("ROUTE", ROUTE);
        let for_all = with.replace(", receiver=on-call", "");
        let rule = "inhibit_rules: [{source_matchers: [a=b], target_matchers: [receiver=on-call, severity=info]}]";

        for (old, new) in [
            (&FILE.replace("ROUTE", ""), &with),
            (&with, &with.replace("on-call", "pager")),
            (&with, &for_all),
            (&for_all, &with.replace("receiver=on-call", "receiver=~on-call|team")),
            (&with, &format!("{with}{rule}")),
        ] {
            let (text, passes) = gate(old, new);
            assert!(passes, "{new}\n{text}");
        }
    }
}
