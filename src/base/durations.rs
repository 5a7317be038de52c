//! The durations that decide which messages are sent, and when. Each has its reason, and the compiler checks their
//! relations.
//!
//! Durations that only batch, cache or log stay beside their code, and so do those of membership and of single
//! integrations.

use std::time::Duration;

use chrono::TimeDelta;

// Clocks and the network

/// How far clocks may differ that count as the same: those of synchronized machines, and of nodes after their
/// correction.
pub const CLOCK_ERROR: TimeDelta = TimeDelta::milliseconds(250);
/// Two nodes may date one event so far apart, because it travels and both clocks err. Closer events have no certain
/// order.
pub const NETWORK_DELAY: TimeDelta = TimeDelta::seconds(1);
/// Prometheus posts to all nodes at once, and their times for that one post differ by no more.
pub const ONE_POST: TimeDelta = TimeDelta::milliseconds(500);
/// A post that a peer got so much after this node's last is surely another one. The margin over [`ONE_POST`] keeps a
/// slow node from being taken for a load balancer.
pub const LATER_POST: TimeDelta = TimeDelta::milliseconds(750);
/// A wall clock that gains or loses more against the monotonic one was set.
pub const CLOCK_STEP: TimeDelta = TimeDelta::seconds(1);
/// How far the wall clock, which times the flushes, may drift from the monotonic one within a `group_interval`.
pub const CLOCK_DRIFT: Duration = Duration::from_millis(100);
/// A clock that is less ahead takes no firing alert for expired.
pub const CLOCK_LEAD_MIN: TimeDelta = TimeDelta::seconds(10);
/// A difference from which one of two clocks is plainly wrong. A time that is further in the future is not believed.
pub const CLOCK_WRONG: TimeDelta = TimeDelta::minutes(3);

// Senders

/// A script whose clock is ahead by up to this can still resolve an alert with a distant end.
pub const SENDER_LEAD_MAX: TimeDelta = TimeDelta::seconds(5);
/// An older end may have been overtaken by the next firing, unless its sender is known to move its start, or gives a
/// longer life than Prometheus does.
pub const DATED_BACK_MAX: TimeDelta = TimeDelta::seconds(10);
/// How long Prometheus repeats a resolution, and the time that its last repetition may take.
pub const END_REPEATED_FOR: TimeDelta = TimeDelta::minutes(17);
/// Senders repeat an end for so long, so a log entry keeps more of the alerts that left its group within this time.
pub const RECENT_END: TimeDelta = TimeDelta::minutes(15);
/// Frequent refreshes of an alert that lives no longer than this stay in memory: after a restart or the loss of a peer,
/// its stale end is held for longer.
pub const SHORT_LIFE: TimeDelta = TimeDelta::minutes(10);
/// An alert whose end lies further ahead, such as "in an hour", may not be posted again before it. It is believed after
/// a restart.
pub const LONG_LIFE: TimeDelta = TimeDelta::minutes(59);
/// An end that moves by less is not worth a write.
pub const EXTENSION_MIN: TimeDelta = TimeDelta::seconds(5);
/// A node asks its peers for a later post at least so long before its copy of an alert expires.
pub const FETCH_BEFORE_END: Duration = Duration::from_secs(5);

// Restarts and pauses

/// The shortest grace period lets a sender retry a post that met the closed port.
pub const GRACE_MIN: TimeDelta = TimeDelta::seconds(10);
/// The longest grace period covers two posts of a Prometheus with default settings.
pub const GRACE_MAX: TimeDelta = TimeDelta::seconds(120);
/// How long an expired alert may yet be posted, by a sender that restarts or that reaches only an unreachable peer.
/// Prometheus waits up to ten minutes before it fires again after a restart.
pub const HOLD: Duration = Duration::from_secs(15 * 60);
/// The longest time between heartbeats.
pub const HEARTBEAT: Duration = Duration::from_millis(750);
/// A longer gap between heartbeats is a pause.
pub const PAUSE_MIN: Duration = Duration::from_secs(1);
/// After a longer pause, a flush that fell into it is no longer on time.
pub const PAUSE_MISSES_FLUSHES: Duration = Duration::from_secs(4);
/// Prometheus's default timeout for a post. A shorter pause loses no posts.
pub const PAUSE_LOSES_POSTS: Duration = Duration::from_secs(10);
/// How long after a pause requests may still come from its backlog.
pub const PAUSE_BACKLOG: Duration = Duration::from_secs(5);
/// After a pause, flushes wait so long for the posts that have queued up meanwhile.
pub const POSTS_FIRST: Duration = Duration::from_millis(50);
/// After a pause, the cluster's task gets so long to notice it too and become unsettled.
pub const AFTER_PAUSE: Duration = Duration::from_millis(500);
/// How long flushes wait for the peers' alerts, before the peers are asked for their times.
pub const CATCH_UP_SETTLE_MAX: Duration = Duration::from_secs(2);
/// How long flushes wait for a peer's groups. The times of a peer whose clock differs by more are of no use either.
pub const GROUPS_LIMIT: Duration = Duration::from_secs(1);
/// For so long after a start, DNS may hide the peers. Kubernetes caches an answer for 30 s, and the rest is for the
/// next lookup and the exchange.
pub const SEARCH_MAX: Duration = Duration::from_secs(35);
/// A message that waits for the search looks so often whether that is over.
pub const SEARCH_CHECK: Duration = Duration::from_secs(1);

// Flushes

/// Flush times that are closer than this are the same one.
pub const SAME_FLUSH: TimeDelta = TimeDelta::seconds(1);
/// A notification sent within this time after its flush is on time. It covers the wait for a turn, and the question.
pub const ON_TIME: Duration = Duration::from_secs(5);
/// A resolved alert that could not be notified for this long is dropped, so that a dead receiver cannot fill the
/// memory.
pub const END_DUE_MAX: TimeDelta = TimeDelta::hours(120);

/// [`END_DUE_MAX`] for a drill's alerts. No drill listens for longer, and the silence that it leaves outlasts this.
pub const DRILL_END_DUE_MAX: TimeDelta = TimeDelta::hours(2);
/// The longest time for which an end is kept because what it ended would still fire.
pub const END_KEPT_MAX: TimeDelta = TimeDelta::days(30);

// Which node sends

/// The longest wait per position. It can be short because the question, not the wait, prevents duplicates.
pub const POSITION_STEP_MAX: Duration = Duration::from_secs(2);
/// A peer's answer to a question is awaited for so long, so that a dead peer delays a page by no more.
pub const QUESTION_LIMIT: Duration = Duration::from_secs(1);
/// A forwarded question gets half of the asker's time, so that the answer still arrives in time.
pub const FORWARD_LIMIT: Duration = Duration::from_millis(500);
/// A node that has lost the claim several times in a row waits so long, so that two nodes do not ask in step for ever.
pub const ROUNDS_PAUSE: Duration = Duration::from_secs(1);
/// The wait before asking again after a "no" that no valid claim backs.
pub const WAIT_AFTER_NO: Duration = Duration::from_secs(1);
/// Claims whose start times differ by less belong to the same attempt.
pub const SAME_ATTEMPT: Duration = Duration::from_secs(1);
/// A node repeats its claims so often, to show that it lives.
pub const CLAIM_RENEWAL: Duration = Duration::from_secs(1);
/// A claim expires this long after it was last received.
pub const CLAIM_AGE_MAX: Duration = Duration::from_secs(4);
/// A claim stays valid for so long beyond its limit, so that its node can say how the request ended.
pub const CLAIM_OVERDUE: Duration = Duration::from_secs(10);
/// How long a peer is still asked after it was declared down.
pub const RECENTLY_LOST: Duration = Duration::from_secs(2);
/// An unreachable peer is still asked while its claim is younger than this.
pub const ASK_UNREACHABLE_FOR: Duration = Duration::from_secs(60);
/// The request of a node that has died is assumed not to be accepted later than this after it began.
pub const ORPHAN_LIFE_MAX: Duration = Duration::from_secs(60);
/// Silences changed within this time may not have reached all peers.
pub const RECENT_SILENCE: Duration = Duration::from_secs(60);
/// The floor lies so far behind Alertmanager's moment. That is enough to ask the peers, also if one is dead or has just
/// asked itself.
pub const FLOOR_SLACK: Duration = Duration::from_secs(6);
/// A process that is paused again and again gets only the time for one question.
pub const FLOOR_SLACK_STARVED: Duration = Duration::from_secs(1);

// Requests and retries

/// An attempt waits at most so long for a slot in its lane, so that groups which hang delay no other.
pub const LANE_WAIT_MAX: Duration = Duration::from_secs(2);
/// The first limit for lookup, TCP, proxy and TLS together. Nothing has been sent when it expires, so a retry is safe.
pub const CONNECT_FIRST: Duration = Duration::from_secs(5);
/// The same for a node that lends its turn to a peer meanwhile. If it gave up as early, nodes that all connect slowly
/// would fail one after the other.
pub const CONNECT_PATIENT: Duration = Duration::from_secs(30);
/// A request is looked at so often, and content that has waited for so long is built again.
pub const SLOW_REQUEST: Duration = Duration::from_secs(1);
/// A first request is cut off after this time. It is long, because a slow receiver must get one copy.
pub const ATTEMPT_LIMIT: Duration = Duration::from_secs(60);
/// A request is cut off no sooner than this after its integration's own timeout, whose error says more.
pub const TIMEOUT_MARGIN: Duration = Duration::from_secs(1);
/// The longest limit of an attempt. It applies at once when the receiver has the whole message.
pub const ATTEMPT_LIMIT_MAX: Duration = Duration::from_secs(600);
/// New alerts never cut off a request that is younger, however short `group_interval` is.
pub const CUT_OFF_AFTER_MIN: Duration = Duration::from_secs(10);
/// The shortest wait between two attempts: the receiver may still be handling the previous request.
pub const RETRY_PAUSE: Duration = Duration::from_millis(100);
/// The back-off begins as Alertmanager's does.
pub const FIRST_BACK_OFF: Duration = Duration::from_millis(500);
/// It grows as far as Alertmanager's, before [`LONGEST_WAIT`] applies.
pub const BACK_OFF_MAX: Duration = Duration::from_secs(60);
/// Bounds of the longest wait between attempts. It is a fraction of `group_interval`, so that a recovered receiver is
/// notified no later than with a back-off that restarts at each flush.
pub const LONGEST_WAIT: std::ops::Range<Duration> = Duration::from_secs(8)..Duration::from_secs(30);
/// A rate limit's `Retry-After` is honoured up to here, and any other up to the shortest of [`LONGEST_WAIT`]:
/// maintenance is often over sooner than announced.
pub const RETRY_AFTER_MAX: Duration = Duration::from_secs(60);
/// A refused mail login is tried again after this time, as it is by the next node of a cluster.
pub const LOGIN_PAUSE: Duration = Duration::from_secs(15);

/// A mail waits so long for an address that the server defers, and then goes to the others.
pub const RECIPIENT_WAIT: Duration = Duration::from_secs(60);
/// The same, if the server says that the deferral will pass. Greylisting often lasts for five minutes.
pub const THROTTLED_RECIPIENT_WAIT: Duration = Duration::from_secs(600);
/// A delivery whose alerts were muted since their flush looks so often whether the mute has ended.
pub const MUTE_CHECK: Duration = Duration::from_secs(1);
/// The time between the retries of jobs that share probes.
pub const PROBE_GAP: Duration = Duration::from_millis(500);
/// As in Alertmanager, the retries of one flush last at least this long, however short `group_interval` is.
pub const EPISODE_MIN: Duration = Duration::from_secs(10);
/// A node that retries is heard of again within this time: the longest `Retry-After`, and the turns of its peers.
pub const RETRIES_WITHIN: Duration = Duration::from_secs(75);
/// How long a failure is kept beyond its retry time.
pub const FAILURE_KEPT: Duration = Duration::from_secs(120);

// Beside Alertmanagers

/// An Alertmanager in a cluster sends nothing for so long after its start.
pub const ALERTMANAGER_SETTLES: Duration = Duration::from_secs(10);
/// An Alertmanager sends alerts as they were before it waited for its position, which takes less than this.
pub const ALERTMANAGER_WAIT_MAX: TimeDelta = TimeDelta::seconds(120);
/// A flush that runs this much after its time still counts as on time.
pub const FLUSH_LATENESS: TimeDelta = TimeDelta::seconds(1);

const _: () = {
    const fn ms(time: Duration) -> i64 {
        time.as_millis() as i64
    }
    const fn wall(time: TimeDelta) -> i64 {
        time.num_milliseconds()
    }

    assert!(2 * wall(CLOCK_ERROR) <= wall(ONE_POST), "two clocks may err in opposite directions");
    assert!(wall(ONE_POST) < wall(LATER_POST) && wall(LATER_POST) < wall(NETWORK_DELAY));
    assert!(wall(CLOCK_ERROR) < wall(SAME_FLUSH), "the nodes have to recognize each other's flushes");
    assert!(wall(GRACE_MIN) <= wall(GRACE_MAX));
    assert!(wall(GRACE_MAX) < wall(CLOCK_WRONG), "a grace period must not look like a clock that was set back");
    assert!(wall(SHORT_LIFE) < ms(HOLD), "the hold has to cover the refreshes that were not written");
    assert!(ms(HOLD) <= wall(END_REPEATED_FOR) && wall(RECENT_END) <= wall(END_REPEATED_FOR));
    assert!(ms(HEARTBEAT) < ms(PAUSE_MIN), "an idle process must not look paused");
    assert!(ms(PAUSE_MIN) < ms(PAUSE_MISSES_FLUSHES) && ms(PAUSE_MISSES_FLUSHES) < ms(PAUSE_LOSES_POSTS));
    assert!(2 * ms(FORWARD_LIMIT) <= ms(QUESTION_LIMIT), "a forwarded answer has to arrive in time");
    assert!(ms(QUESTION_LIMIT) < ms(POSITION_STEP_MAX), "a node has asked before the next one's turn");
    assert!(2 * ms(POSITION_STEP_MAX) + ms(QUESTION_LIMIT) <= ms(ON_TIME), "the third node is on time");
    assert!(3 * ms(CLAIM_RENEWAL) < ms(CLAIM_AGE_MAX), "a claim has to survive two lost packets");
    assert!(ms(CLAIM_AGE_MAX) + ms(QUESTION_LIMIT) < ms(FLOOR_SLACK), "a dead node's claim ends before the floor");
    assert!(ms(QUESTION_LIMIT) <= ms(FLOOR_SLACK_STARVED));
    assert!(2 * ms(LANE_WAIT_MAX) < ms(FLOOR_SLACK), "a lane moves before the floor");
    assert!(ms(CONNECT_FIRST) < ms(CONNECT_PATIENT));
    assert!(ms(CONNECT_PATIENT) < ms(ATTEMPT_LIMIT) && ms(ATTEMPT_LIMIT) <= ms(ATTEMPT_LIMIT_MAX));
    assert!(ms(LONGEST_WAIT.start) < ms(EPISODE_MIN), "each flush gets a retry");
    assert!(ms(RETRY_AFTER_MAX) < ms(RETRIES_WITHIN) && ms(RETRIES_WITHIN) <= ms(FAILURE_KEPT));
};
