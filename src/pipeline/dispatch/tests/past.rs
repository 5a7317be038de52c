//! The cost of a notification does not grow with the number of earlier notifications.

use std::time::Duration;

use super::world::{Setup, World};
use crate::state::nflog::Nflog;

/// The size of the encoded log entry matters, because each notification writes it to disk and sends it to every peer.
#[tokio::test(start_paused = true)]
#[ignore = "long tier"]
async fn the_log_entry_does_not_grow_over_thirty_days_of_new_alerts() {
    for send_resolved in [true, false] {
        let setup = Setup { hooks: vec![send_resolved], resolve_timeout: 7200.0, ..Setup::new(1.0, 1.0, 86_400.0) };
        let w = World::new(Setup { group_by: Vec::new(), ..setup });

        let mut sizes = Vec::new();
        for hour in 0..30 * 24 {
            let names: Vec<String> = (0..5).map(|number| format!("a{hour}-{number}")).collect();
            let names: Vec<&str> = names.iter().map(String::as_str).collect();
            w.fire(&[&["standing"], &names[..]].concat());
            tokio::time::sleep(Duration::from_secs(2)).await;
            sizes.extend(w.nflog.all().iter().map(|(key, entry)| Nflog::encode(key, entry).len()));

            w.resolve(&names);
            w.hop(1).await;
            // Posts right after a pause would be treated as having queued up during it.
            tokio::time::sleep(Duration::from_secs(5)).await;
        }

        let firing = w.hook(0).requests().iter().filter(|request| request.firing.len() == 6).count();
        assert_eq!((sizes.len(), firing), (720, 720));

        let first = *sizes[..24].iter().max().unwrap();
        let all = *sizes.iter().max().unwrap();
        println!("send_resolved {send_resolved}: at most {first} bytes on the first day, {all} on any");
        assert!(all <= first + first / 50 && all < 8000, "{first} bytes on the first day, {all} later");
    }
}
