//! What the fallback's message says.

use super::world::{Answer, Setup, World};

#[tokio::test(start_paused = true)]
async fn an_alarm_counts_the_alerts_whose_request_fails_after_it_was_raised() {
    let w = World::new(Setup { group_by: vec!["rack"], has_fallback: true, ..Setup::new(1.0, 300.0, 3600.0) });
    let fire = |rack: &str, count: usize| {
        for host in 0..count {
            w.put(&[w.posted(&[("alertname", "Down"), ("rack", rack), ("host", &host.to_string())], None, None)]);
        }
    };

    w.hook(0).script([Answer::FailAfter(20.0)].into_iter().chain(vec![Answer::Status(503); 99]));
    fire("slow", 3);
    w.at(0.5).await;
    fire("refused", 12);

    w.at(100.0).await;
    let alarms = w.hook_of("fallback", 0).requests();
    assert_eq!(alarms.len(), 1);
    let description = alarms[0].alerts[0].annotations.get("description").unwrap();
    assert_eq!(description.lines().last(), Some("and at least 5 more"));
}
