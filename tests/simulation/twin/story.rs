//! A life (generated test case) and its outcome, in words.

use std::collections::BTreeSet;

use super::{
    destinations::Delivery,
    judge::Finding,
    life::{
        Advertised, DAY, Disk, Ends, Event, HOUR, Host, Life, MINUTE, NEVER, Problem, Resolves, Sender, Starts, Target,
        Trouble, What,
    },
    play::Heard,
    senders::Reports,
};
use crate::{
    routing::{Config, Matcher, Route},
    scenario::{Ms, SECOND},
};

/// Of a storm, only so many messages and findings are listed.
const LINES_MAX: usize = 30;

fn clock(at: Ms) -> String {
    let days = if at >= DAY { format!("{}d", at / DAY) } else { String::new() };
    format!("{days}{}:{:02}:{:02}.{}", at % DAY / HOUR, at % HOUR / MINUTE, at % MINUTE / SECOND, at % SECOND / 100)
}

fn length(time: Ms) -> String {
    match time {
        ..10_000 => format!("{}.{} s", time / SECOND, time % SECOND / 100),
        10_000..600_000 => format!("{} s", time / SECOND),
        600_000..7_200_000 => format!("{} min", time / MINUTE),
        _ => format!("{} h", time / HOUR),
    }
}

pub fn tell(life: &Life, reports: &[Reports], [ours, theirs]: [&Heard; 2], findings: &[Finding]) -> String {
    let mut lines: Vec<String> = life.hosts.iter().enumerate().map(|(index, found)| host(index, found)).collect();
    let reloaded = life
        .events
        .iter()
        .filter_map(|event| if let What::Reload { file, .. } = event.what { Some(file) } else { None });
    let used: BTreeSet<usize> = life.hosts.iter().map(|host| host.file).chain(reloaded).collect();
    lines.extend(used.into_iter().map(|index| file(index, &life.files[index])));
    lines.extend(life.problems.iter().map(problem));
    let mut course: Vec<(Ms, String)> = Vec::new();
    for (problem, reports) in life.problems.iter().zip(reports) {
        for (number, firing) in reports.firings.iter().enumerate().filter(|(_, firing)| firing.from < firing.to) {
            course.push((firing.from, format!("{}#{number} fires", problem.name)));
            let said = if firing.said_over > firing.to + 5 * SECOND {
                format!("; its sender says so at {}", clock(firing.said_over))
            } else {
                String::new()
            };
            course.extend(
                (firing.to < life.calm() + HOUR)
                    .then(|| (firing.to, format!("{}#{number} is over{said}", problem.name))),
            );
        }
    }
    course.extend(life.events.iter().map(|found| (found.at, event(found))));
    for (program, heard) in [("Carillon", ours), ("Alertmanager", theirs)] {
        // With a finding, the messages about its alert.
        let matters = |delivery: &&Delivery| {
            let about = |finding: &Finding| delivery.alerts.iter().any(|said| said.alert == finding.alert);
            heard.deliveries.len() <= LINES_MAX || findings.first().is_none_or(about)
        };
        let messages = heard.deliveries.iter().filter(matters).take(LINES_MAX);
        course.extend(messages.map(|delivery| (delivery.at, format!("    {program:>12} {}", message(life, delivery)))));
    }
    course.sort_by_key(|(at, _)| *at);
    lines.extend(course.into_iter().map(|(at, text)| format!("{:>13} {text}", clock(at))));
    for finding in findings.iter().take(LINES_MAX / 6) {
        let (name, instance) = (&life.problems[finding.alert.0].name, finding.alert.1);
        let verdict = if finding.trade.is_some() { "accepted" } else { "WORSE" };
        let Finding { harm, url, about, at, .. } = finding;
        lines.push(format!("{verdict}: {}: {name}/{instance}, {about}, at {url}, {}", harm.text(), clock(*at)));
    }
    lines.join("\n")
}

fn host(index: usize, host: &Host) -> String {
    let cluster = host.peers.as_ref().map_or("no cluster".to_owned(), |peers| format!("peers at {peers:?}"));
    let name = if host.is_named || host.peers.is_none() { "" } else { ", a generated name" };
    let advertises = match host.advertises {
        Advertised::Own => "",
        Advertised::Loopback => ", advertises 127.0.0.1",
        Advertised::Nowhere => ", advertises an address that nobody has",
    };
    let senders = host.serves.map_or("nobody posts to it".to_owned(), |site| format!("site {site} posts to it"));
    format!("n{index} has address {}, file {}, {cluster}{name}{advertises}; {senders}", host.address, host.file)
}

fn file(index: usize, config: &Config) -> String {
    let route = |route: &Route| {
        let matchers: Vec<String> = route.matchers.iter().map(Matcher::text).collect();
        let times = [route.group_wait, route.group_interval, route.repeat_interval].map(length).join(", ");
        let webhook = |webhook: &crate::routing::Webhook| {
            let timeout = webhook.timeout.map(|time| format!(", timeout {}", length(time))).unwrap_or_default();
            let most =
                if webhook.max_alerts > 0 { format!(", max_alerts {}", webhook.max_alerts) } else { String::new() };
            format!("{}{timeout}{most}", if webhook.send_resolved { "with ends" } else { "without ends" })
        };
        let webhooks: Vec<String> = config.receivers[&route.receiver].iter().map(webhook).collect();
        let spans = |word, spans: &[(i64, i64)]| -> String {
            spans
                .iter()
                .map(|(from, to)| format!("; {word} {} to {}", clock(from.cast_unsigned()), clock(to.cast_unsigned())))
                .collect()
        };
        let intervals = spans("muted", &route.mute) + &spans("active", route.active.as_deref().unwrap_or_default());
        let continues = if route.continues { "; continues" } else { "" };
        let (matchers, receiver, by) = (matchers.join(","), &route.receiver, route.group_by.join(","));
        format!("\n    {{{matchers}}} to {receiver} ({}) by {by}; {times}{intervals}{continues}", webhooks.join("; "))
    };
    let routes: String = config.route.routes[1..].iter().chain([&config.route]).map(route).collect();
    let inhibits = if config.inhibit.is_empty() { "" } else { "; critical inhibits warning within a team" };
    format!("file {index}: site {}, resolve_timeout {}{inhibits}{routes}", config.site, length(config.resolve_timeout))
}

fn problem(problem: &Problem) -> String {
    let sender = match problem.sender {
        Sender::Prometheus { resends, pending, replicas, .. } => {
            format!("{replicas} Prometheus, every {}, for: {}", length(resends), length(pending))
        }
        Sender::Script { repeats, starts, ends, resolves } => {
            let repeats = repeats.map_or("once".to_owned(), |every| format!("every {}", length(every)));
            let starts = match starts {
                Starts::Unsaid if ends == Ends::Unsaid => "no start",
                Starts::Truly => "the true start",
                Starts::Unsaid | Starts::AtEachPost => "the present time as start",
                Starts::LongAgo => "an old date as start",
            };
            let ends = match ends {
                Ends::Unsaid => "no end".to_owned(),
                Ends::After(time) => format!("valid for {}", length(time)),
                Ends::Extended(time) => format!("valid for {}, then for a day", length(time)),
            };
            let resolves = match resolves {
                Resolves::Never => "lets it run out",
                Resolves::Now => "resolves it",
                Resolves::Soon => "resolves it 2 s ahead",
                Resolves::LongAgo => "resolves it with an old date",
                Resolves::Backdated => "resolves it with an end before its last post",
            };
            format!("a script, {repeats}, with {starts}, {ends}; it {resolves}")
        }
    };
    let target = match problem.target {
        Target::All => "all nodes",
        Target::Any => "any one node",
        Target::First => "the first node that listens",
    };
    let Problem { name, team, severity, instances, site, .. } = problem;
    format!("{name} ({instances} alerts, {severity}, team {team}) is posted to {target} of site {site} by {sender}")
}

fn event(event: &Event) -> String {
    let ended = |is_kill: bool| if is_kill { "killed" } else { "stopped" };
    let text = match &event.what {
        What::Restart { host, is_kill, disk } => match disk {
            Disk::Kept => format!("n{host} is {} and down", ended(*is_kill)),
            Disk::Empty => format!("n{host} is {}, gets an empty disk, and is down", ended(*is_kill)),
            Disk::Restored(made) => {
                format!("n{host} is {}, gets its backup of {}, and is down", ended(*is_kill), clock(*made))
            }
        },
        What::Remove { host, is_kill } => return format!("n{host} is {} for good", ended(*is_kill)),
        What::Add { host, copy_of: None } => return format!("n{host} is added"),
        What::Add { host, copy_of: Some(other) } => return format!("n{host} is added, with a copy of n{other}'s disk"),
        What::Reboot { is_kill, with_senders } => {
            format!("all nodes{} are {} and down", if *with_senders { " and senders" } else { "" }, ended(*is_kill))
        }
        What::RestartLoop { host, up } => format!("n{host} is killed each time it has run {}", length(*up)),
        What::Pause { host } => format!("n{host} is paused"),
        What::Starve { stands, runs } => {
            format!("all nodes stand {} and run {} in turns", length(*stands), length(*runs))
        }
        What::Cut { host, from, is_one_way } => {
            let others = from.map_or("all".to_owned(), |from| format!("n{from}"));
            format!("n{host} {} {others}", if *is_one_way { "cannot send to" } else { "is cut off from" })
        }
        What::Loss => "a fifth of all packets is lost".to_owned(),
        What::Lag => "the network is slow".to_owned(),
        What::UdpBlocked => "UDP is blocked".to_owned(),
        What::Clock { host, by, with_senders } => {
            let (whose, way) =
                (if *with_senders { " and the senders" } else { "" }, if *by > 0 { "ahead" } else { "behind" });
            format!("the clock of n{host}{whose} is {} {way}", length(by.unsigned_abs()))
        }
        What::Reload { host, file } => return format!("n{host} gets file {file}"),
        What::Silence { host, matcher, is_expired_by_hand } => {
            format!(
                "{} is silenced at n{host}{}",
                matcher.text(),
                if *is_expired_by_hand { ", until it is expired by hand," } else { "" }
            )
        }
        What::Outage { receiver, how, team, host } => {
            let how = match how {
                Trouble::NoConnection => "takes no connection".to_owned(),
                Trouble::Status(status) => format!("answers {status}"),
                Trouble::Maintenance => "answers 503 with Retry-After: 600".to_owned(),
                Trouble::Slow(takes) => format!("takes {}", length(*takes)),
                Trouble::TakesOnly(count) => format!("answers 413 to more than {count} alerts"),
                Trouble::ChokesOn(number) => format!("answers 400 to P{number}"),
                Trouble::DeliversAnd(status) => format!("delivers and answers {status}"),
                Trouble::Hangs => "hangs".to_owned(),
                Trouble::Swallows => "swallows requests".to_owned(),
            };
            let only =
                team.iter().map(|team| format!(" for team {team}")).chain(host.map(|host| format!(" for n{host}")));
            format!("{receiver} {how}{}", only.collect::<String>())
        }
        What::PrometheusDown { replica } => {
            format!("Prometheus{} is down", replica.map(|replica| format!(" {}", replica + 1)).unwrap_or_default())
        }
    };
    format!("{text} until {}", clock(event.end().min(NEVER)))
}

fn message(life: &Life, delivery: &Delivery) -> String {
    let said = delivery.alerts.iter().take(4).map(|said| {
        let status = if said.fires { "firing" } else { "resolved" };
        format!("{}/{}#{} {status}", life.problems[said.alert.0].name, said.alert.1, said.firing)
    });
    let more = if delivery.alerts.len() > 4 { ", …" } else { "" };
    let sent =
        if delivery.at > delivery.sent + SECOND { format!(" (sent {})", clock(delivery.sent)) } else { String::new() };
    format!("n{} to {}: {}{more}{sent}", delivery.host, delivery.url, said.collect::<Vec<_>>().join(", "))
}

/// What is unusual in a life, in a few words. Of a shrunk life, that is what its fault needs.
pub fn ingredients(life: &Life) -> String {
    let mut words = BTreeSet::new();
    for event in &life.events {
        words.insert(match &event.what {
            What::Restart { disk: Disk::Kept, .. } | What::Reboot { with_senders: false, .. } => "restart",
            What::Restart { disk: Disk::Empty, .. } => "empty disk",
            What::Restart { disk: Disk::Restored(_), .. } => "backup",
            What::Reboot { .. } if event.lasts >= HOUR => "long downtime",
            What::Reboot { .. } => "restart with the senders",
            What::Remove { .. } => "node gone",
            What::Add { copy_of: Some(_), .. } => "copied disk",
            What::Add { .. } => "node added",
            What::RestartLoop { .. } => "restart loop",
            What::Pause { .. } => "pause",
            What::Starve { .. } => "starvation",
            What::Cut { .. } | What::Loss | What::Lag | What::UdpBlocked => "network",
            What::Clock { .. } => "wrong clock",
            What::Reload { .. } => "reload",
            What::Silence { .. } => "silence",
            What::Outage { how: Trouble::Slow(_), .. } => "slow receiver",
            What::Outage { how: Trouble::TakesOnly(_) | Trouble::ChokesOn(_), .. } => "refused content",
            What::Outage { how: Trouble::DeliversAnd(_), .. } => "error after the delivery",
            What::Outage { host: Some(_), .. } => "outage for one node",
            What::Outage { team: Some(_), .. } => "outage for one team",
            What::Outage { .. } => "outage",
            What::PrometheusDown { .. } => "Prometheus down",
        });
    }
    let any = |is: &dyn Fn(&Problem) -> bool| life.problems.iter().any(is);
    let resolves = |how| any(&|problem| matches!(problem.sender, Sender::Script { resolves, .. } if resolves == how));
    let others = [
        (life.hosts.iter().any(|host| host.advertises != Advertised::Own), "wrong address"),
        (life.hosts.iter().any(|host| host.file != life.hosts[0].file), "files differ"),
        (!life.files[0].inhibit.is_empty(), "inhibition"),
        (life.files[0].receivers.values().flatten().any(|webhook| webhook.max_alerts > 0), "max_alerts"),
        (any(&|problem| problem.instances > 3), "storm"),
        (any(&|problem| problem.target != Target::All), "posts to one node"),
        (any(&|problem| matches!(problem.sender, Sender::Prometheus { replicas: 2, .. })), "two Prometheus"),
        (resolves(Resolves::Soon), "end ahead"),
        (resolves(Resolves::LongAgo), "end with an old date"),
        (resolves(Resolves::Backdated), "end before the last post"),
    ];
    words.extend(others.into_iter().filter_map(|(is, word)| is.then_some(word)));
    words.into_iter().collect::<Vec<_>>().join(", ")
}
