//! Cuts a life (generated test case) down for as long as it still shows the same harm.

use super::life::{Advertised, Disk, Ends, Life, MINUTE, NEVER, Resolves, Sender, Starts, Target, What};
use crate::{routing::Webhook, scenario::SECOND};

pub fn shrink<L: Clone + PartialEq>(mut life: L, cuts: fn(&L) -> Vec<L>, still_fails: impl Fn(&L) -> bool) -> L {
    loop {
        let before = life.clone();
        // The list of cuts changes with each one that is taken; going on at the same place tries each about once.
        let mut position = 0;
        while let Some(smaller) = cuts(&life).into_iter().nth(position) {
            if still_fails(&smaller) { life = smaller } else { position += 1 }
        }
        if life == before {
            return life;
        }
    }
}

/// Lives that are simpler by one step, the largest steps first.
pub fn cuts(life: &Life) -> Vec<Life> {
    let mut all = Vec::new();
    let mut cut = |change: &dyn Fn(&mut Life)| {
        let mut smaller = life.clone();
        change(&mut smaller);
        if smaller != *life {
            all.push(smaller);
        }
    };
    for problem in (0..life.problems.len()).filter(|_| life.problems.len() > 1) {
        cut(&|life| drop(life.problems.remove(problem)));
    }
    // Without its holidays a life would have to be played for days.
    let is_holiday = |event: usize| {
        matches!(life.events[event].what, What::Reboot { .. }) && life.events[event].lasts >= 60 * MINUTE
    };
    for event in (0..life.events.len()).filter(|event| !is_holiday(*event)) {
        cut(&|life| drop(life.events.remove(event)));
    }
    (0..life.events.len())
        .filter(|event| is_holiday(*event))
        .for_each(|event| cut(&|life| without_holiday(life, event)));
    (0..life.hosts.len()).rev().for_each(|host| cut(&|life| without_host(life, host)));
    for (index, problem) in life.problems.iter().enumerate() {
        for span in (0..problem.spans.len()).filter(|_| problem.spans.len() > 1) {
            cut(&|life| _ = life.problems[index].spans.remove(span));
        }
        cut(&|life| life.problems[index].instances = 1);
        cut(&|life| life.problems[index].instances = problem.instances.div_ceil(2));
        cut(&|life| life.problems[index].target = Target::All);
        simpler_senders(problem.sender)
            .into_iter()
            .for_each(|sender| cut(&|life| life.problems[index].sender = sender));
    }
    cut(&|life| life.hosts.iter_mut().for_each(|host| host.advertises = Advertised::Own));
    cut(&|life| life.hosts.iter_mut().for_each(|host| host.is_named = true));
    if life.hosts.len() == 1 {
        cut(&|life| life.hosts[0].peers = None);
    }
    cut(&|life| life.gc_interval = 30 * MINUTE);
    cut(&|life| life.files.iter_mut().for_each(|file| file.inhibit.clear()));
    for route in (1..life.files[0].route.routes.len()).rev() {
        cut(&|life| life.files.iter_mut().for_each(|file| drop(file.route.routes.remove(route))));
        cut(&|life| {
            life.files
                .iter_mut()
                .for_each(|file| (file.route.routes[route].mute, file.route.routes[route].active) = (Vec::new(), None))
        });
    }
    for receiver in ["pager", "mail"] {
        let mut change = |change: &dyn Fn(&mut Vec<Webhook>)| {
            cut(&|life| life.files.iter_mut().filter_map(|file| file.receivers.get_mut(receiver)).for_each(change));
        };
        change(&|webhooks| webhooks.truncate(1));
        change(&|webhooks| webhooks.iter_mut().for_each(|webhook| webhook.max_alerts = 0));
        change(&|webhooks| drop(webhooks.drain(..webhooks.len() - 1)));
        change(&|webhooks| {
            webhooks.iter_mut().for_each(|webhook| (webhook.is_by_team, webhook.timeout) = (false, None))
        });
        change(&|webhooks| webhooks.iter_mut().for_each(|webhook| webhook.send_resolved = true));
    }
    for (index, event) in life.events.iter().enumerate() {
        if let What::Restart { host, is_kill, .. } = event.what {
            cut(&|life| life.events[index].what = What::Restart { host, is_kill, disk: Disk::Kept });
        }
        if event.lasts > 10 * SECOND && !is_holiday(index) {
            cut(&|life| life.events[index].lasts /= 2);
        }
    }
    all
}

fn simpler_senders(sender: Sender) -> Vec<Sender> {
    match sender {
        Sender::Prometheus { evaluates, resends, pending, replicas } => vec![
            Sender::Prometheus { evaluates, resends, pending, replicas: 1 },
            Sender::Prometheus { evaluates, resends, pending: 0, replicas },
        ],
        Sender::Script { repeats, starts, ends, resolves } => vec![
            Sender::Script { repeats, starts: Starts::Truly, ends, resolves },
            Sender::Script { repeats: None, starts, ends, resolves },
            Sender::Script {
                repeats,
                starts,
                ends,
                resolves: if resolves == Resolves::Never { resolves } else { Resolves::Now },
            },
            Sender::Script {
                repeats,
                starts,
                ends: if let Ends::Extended(time) = ends { Ends::After(time) } else { ends },
                resolves,
            },
        ],
    }
}

fn without_holiday(life: &mut Life, index: usize) {
    let holiday = life.events.remove(index);
    let earlier = |time: u64| {
        if time > holiday.at && time < NEVER { holiday.at.max(time.saturating_sub(holiday.lasts)) } else { time }
    };
    for event in &mut life.events {
        (event.at, event.lasts) = (earlier(event.at), earlier(event.end()) - earlier(event.at));
    }
    life.problems
        .iter_mut()
        .flat_map(|problem| &mut problem.spans)
        .for_each(|span| *span = (earlier(span.0), earlier(span.1)));
}

/// Leaves the life as it is if an event or a sender needs the host.
fn without_host(life: &mut Life, gone: usize) {
    let mut smaller = life.clone();
    let address = smaller.hosts.remove(gone).address;
    for event in &mut smaller.events {
        let named: Vec<&mut usize> = match &mut event.what {
            What::Restart { host, .. }
            | What::Remove { host, .. }
            | What::RestartLoop { host, .. }
            | What::Pause { host }
            | What::Clock { host, .. }
            | What::Reload { host, .. }
            | What::Silence { host, .. } => vec![host],
            What::Add { host, copy_of: other } | What::Cut { host, from: other, .. } => {
                other.iter_mut().chain([host]).collect()
            }
            What::Outage { host, .. } => host.iter_mut().collect(),
            What::Reboot { .. }
            | What::Starve { .. }
            | What::Loss
            | What::Lag
            | What::UdpBlocked
            | What::PrometheusDown { .. } => Vec::new(),
        };
        for host in named {
            if *host == gone {
                return;
            }
            *host -= usize::from(*host > gone);
        }
    }
    if smaller.hosts.iter().all(|host| host.address != address) {
        smaller
            .hosts
            .iter_mut()
            .filter_map(|host| host.peers.as_mut())
            .for_each(|peers| peers.retain(|peer| *peer != address));
    }
    if smaller.problems.iter().all(|problem| smaller.hosts.iter().any(|host| host.serves == Some(problem.site))) {
        *life = smaller;
    }
}
