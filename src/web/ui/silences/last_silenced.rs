//! Describes when a silence last suppressed a notification: the newest flush, on any node that answers, that left out
//! firing alerts because of the silence. A silence can match alerts and have no such flush yet.

use std::sync::Arc;

use crate::{
    history::decision_log::{Activity, Reader, SilenceActivity},
    state::silence::{Silence, State},
    web::ui::{
        html::{Html, bdi, count, html, join, push_html},
        times::LocalTime,
    },
};

/// For each silence that was looked up, when it last kept an alert out of a notification. The default value is empty.
#[derive(Default)]
pub struct LastSilenced(SilenceActivity);

impl LastSilenced {
    /// Looks up `silences` in the decision logs of all nodes.
    pub async fn query<'s>(decisions: &Reader, silences: impl Iterator<Item = &'s Silence>) -> LastSilenced {
        let ids: Vec<Arc<str>> = silences.map(|silence| silence.id.as_str().into()).collect();
        LastSilenced(decisions.silence_activity(&ids).await)
    }

    /// Returns a short remark on when `silence` last kept alerts out of a notification, for appending to the text on
    /// what it matches now. Empty if the silence is pending or nothing is known.
    pub fn remark(&self, time: &LocalTime, silence: &Silence, state: State) -> Html {
        let last = self.0.get(silence.id.as_str());
        match (state, last, self.0.since) {
            (State::Pending, ..) | (_, None, None) => Html::default(),
            (State::Active, Some(last), _) => html!(", last {} ago: {}", time.ago(last.at), alerts(last)),
            (State::Expired, Some(last), _) => {
                html!("last held back {} ago: {}", time.ago(last.at), alerts(last))
            }
            (State::Active, None, Some(since)) if since <= silence.starts_at => {
                html!(" and has held back nothing yet")
            }
            (State::Expired, None, Some(since)) if since <= silence.starts_at => html!("held back nothing"),
            (State::Active, None, Some(since)) => html!(" and has held back nothing since {}", time.short(since)),
            (State::Expired, None, Some(since)) => html!("held back nothing since {}", time.short(since)),
        }
    }

    /// Describes in full when `silence` last kept alerts out of a notification, for the silence's own page. Returns
    /// `None` for a pending silence.
    pub fn description(&self, time: &LocalTime, silence: &Silence, state: State) -> Option<Html> {
        if state == State::Pending {
            return None;
        }

        let mut words = match (self.0.get(silence.id.as_str()), self.0.since) {
            (Some(last), _) => {
                let meaning =
                    "The latest flush of a group, on any node, that left firing alerts out because of this silence.";
                let when = html!("{}, {} ago", time.clock(last.at), time.ago(last.at));
                html!("{}: {} of one group. <span class=\"two\">{}</span>", when, alerts(last), meaning)
            }
            (None, Some(since)) if since <= silence.starts_at && state == State::Expired => {
                html!("Did not hold back a notification.")
            }
            (None, Some(since)) if since <= silence.starts_at => html!("Has not held back a notification yet."),
            (None, Some(since)) => {
                html!("not since {}; what was before is not in the decision log any more.", time.clock(since))
            }
            (None, None) => html!("not known: no decision log is kept."),
        };

        if !self.0.unanswered.is_empty() {
            let names = join(self.0.unanswered.iter().map(|name| bdi(name)), ", ");
            push_html!(words, " Without {}, which did not answer.", names);
        }
        Some(words)
    }
}

fn alerts(last: Activity) -> String {
    let words = count(usize::try_from(last.alerts).unwrap_or(usize::MAX), "alert", "alerts");
    if last.or_more { format!("{words} or more") } else { words }
}

#[cfg(test)]
mod tests {
    use chrono::TimeDelta;

    use super::*;
    use crate::{base::clock::Time, history::decision_log::NodeActivity};

    #[test]
    fn the_last_activity_has_its_time_and_count() {
        let now = Time::from_timestamp(1_800_000_000, 0).unwrap();
        let time = LocalTime::new(now, None);
        let silence = Silence::with_matchers("s", vec![], now - TimeDelta::days(10), now + TimeDelta::days(1), now);
        let history = |since: i64, last: Option<(i64, u32, bool)>| {
            let last =
                last.map(|(days, alerts, or_more)| Activity { at: now - TimeDelta::days(days), alerts, or_more });
            let known = NodeActivity { last: vec![last], since: now - TimeDelta::days(since) };
            LastSilenced(SilenceActivity::of(Some(known), &["s".into()]))
        };

        let remark = |history: LastSilenced, state| history.remark(&time, &silence, state).to_string();
        assert_eq!(remark(history(20, Some((6, 3, false))), State::Active), ", last 6 d ago: 3 alerts");
        assert_eq!(remark(history(5, Some((3, 1, true))), State::Expired), "last held back 3 d ago: 1 alert or more");
        assert_eq!(remark(history(20, None), State::Active), " and has held back nothing yet");
        assert_eq!(remark(history(20, None), State::Expired), "held back nothing");
        assert!(remark(history(5, None), State::Active).starts_with(" and has held back nothing since <time"));
        assert!(remark(history(5, None), State::Expired).starts_with("held back nothing since <time"));
        assert_eq!(remark(history(5, None), State::Pending) + &remark(LastSilenced::default(), State::Active), "");

        let description =
            |history: LastSilenced| history.description(&time, &silence, State::Active).unwrap().to_string();
        assert!(description(history(20, Some((6, 3, false)))).contains(", 6 d ago: 3 alerts of one group."));
        assert!(
            description(history(20, None)).starts_with("Has not held back")
                && description(history(5, None)).starts_with("not since <time")
        );

        let mut unanswered = SilenceActivity::default();
        unanswered.add(&"<n2>".into(), None, &[]);
        assert_eq!(
            description(LastSilenced(unanswered)),
            "not known: no decision log is kept. Without <bdi>&lt;n2&gt;</bdi>, which did not answer."
        );
    }
}
