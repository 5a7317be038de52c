//! The durations that decide which notifications are sent, and when. Each comes with its reason, and the compiler
//! checks the relations between them.
//!
//! A *sender* is a program that posts alerts, such as Prometheus or a script. A *pause* is a time in which this process
//! did not run. Before it notifies, a node asks its peers (a *question*), and tells them that it is asking or sending
//! (a *claim*). The *send deadline* is the time at which it stops waiting for them.
//!
//! Durations that only batch, cache or log stay beside their code, and so do those of membership and of single
//! integrations.

use std::time::Duration;

use chrono::TimeDelta;

// Clocks and the network

/// The maximum difference between two clocks that count as the same. It covers synchronized machines, and cluster nodes
/// after their clock correction.
pub const CLOCK_ERROR: TimeDelta = TimeDelta::milliseconds(250);
/// The maximum difference between the times that two nodes give to one event, due to network latency and clock error.
/// Events that are closer together have no certain order.
pub const NETWORK_DELAY: TimeDelta = TimeDelta::seconds(1);
/// The maximum difference between the times at which different nodes receive the same post. Prometheus posts to all
/// nodes at once.
pub const ONE_POST: TimeDelta = TimeDelta::milliseconds(500);
/// The time after this node's last post of an alert from which a post that a peer got is certainly a different one. The
/// margin over [`ONE_POST`] keeps a slow node from being mistaken for a sign of a load balancer, which sends each post
/// to only one node.
pub const LATER_POST: TimeDelta = TimeDelta::milliseconds(750);
/// The largest jump of the wall clock against the monotonic clock that does not count as the clock having been set.
pub const CLOCK_STEP: TimeDelta = TimeDelta::seconds(1);
/// How far the wall clock, which times the flushes, may drift from the monotonic clock within one `group_interval`.
pub const CLOCK_DRIFT: Duration = Duration::from_millis(100);
/// How far this node's clock must be ahead of a peer's before the lead is taken into account. A smaller lead cannot
/// make a firing alert look expired.
pub const CLOCK_LEAD_MIN: TimeDelta = TimeDelta::seconds(10);
/// The difference from which one of two clocks is plainly wrong. A timestamp that is further in the future is not
/// trusted.
pub const CLOCK_WRONG: TimeDelta = TimeDelta::minutes(3);

// Senders

/// How far the clock of a script that posts alerts may be ahead. A posted `endsAt` that is at most this far in the
/// future can still resolve an alert that would otherwise fire for long.
pub const SENDER_LEAD_MAX: TimeDelta = TimeDelta::seconds(5);
/// The age up to which a posted `endsAt` resolves everything that was posted before it. An older resolution may have
/// been overtaken by the next firing. That is ruled out only if the sender is known to change `startsAt` between posts,
/// or posts a more distant `endsAt` than Prometheus does.
pub const BACKDATED_MAX: TimeDelta = TimeDelta::seconds(10);
/// How long Prometheus repeats the post of a resolved alert, plus the time that the last repetition may take.
pub const END_REPEATED_FOR: TimeDelta = TimeDelta::minutes(17);
/// How long after its resolution an alert counts as recently ended. Senders repeat a resolution for this long, so a log
/// entry remembers more of the alerts that left its group within this time.
pub const RECENT_END: TimeDelta = TimeDelta::minutes(15);
/// The longest lifetime (from a post to its `endsAt`) for which an alert's frequent refreshes stay in memory and are
/// not written. That is safe, because after a restart or the loss of a peer, a stale `endsAt` resolves nothing for the
/// longer time [`HOLD`].
pub const SHORT_LIFETIME: TimeDelta = TimeDelta::minutes(10);
/// The lifetime (from a post to its `endsAt`) above which an alert still counts as firing after a restart without a new
/// post. The sender of an alert that ends "in an hour" may not post it again before then.
pub const LONG_LIFETIME: TimeDelta = TimeDelta::minutes(59);
/// The amount by which a refresh must extend an alert's `endsAt` to be worth a write.
pub const EXTENSION_MIN: TimeDelta = TimeDelta::seconds(5);
/// How long before its copy of an alert expires a node asks its peers for a later post, at the latest.
pub const FETCH_BEFORE_END: Duration = Duration::from_secs(5);

// Restarts and pauses

/// The shortest grace period, which is the time that senders get to post an alert again after this node was down or
/// paused. It lets a sender retry a post that found the port closed.
pub const GRACE_MIN: TimeDelta = TimeDelta::seconds(10);
/// The longest grace period, which is the time that senders get to post an alert again after this node was down or
/// paused. It covers two posts of a Prometheus with default settings.
pub const GRACE_MAX: TimeDelta = TimeDelta::seconds(120);
/// How long the "resolved" of an expired alert is held back if this node may have missed a post. The sender may be
/// restarting, or may reach only a peer that is unreachable from here. After a restart, Prometheus waits up to ten
/// minutes before it fires again.
pub const HOLD: Duration = Duration::from_secs(15 * 60);
/// The maximum time between two heartbeats, by which the process detects that it was paused.
pub const HEARTBEAT: Duration = Duration::from_millis(750);
/// The gap between two heartbeats above which the process counts as having been paused.
pub const PAUSE_MIN: Duration = Duration::from_secs(1);
/// The length of a process pause above which a flush that was due during the pause counts as late.
pub const PAUSE_MISSES_FLUSHES: Duration = Duration::from_secs(4);
/// The length of a process pause above which posts of alerts may have been lost. It is Prometheus's default timeout for
/// a post.
pub const PAUSE_LOSES_POSTS: Duration = Duration::from_secs(10);
/// How long after a process pause the node may still be reading requests that queued up during the pause.
pub const PAUSE_BACKLOG: Duration = Duration::from_secs(5);
/// How long flushes wait after a process pause, so that the posts that have queued up are read first.
pub const POSTS_FIRST: Duration = Duration::from_millis(50);
/// How long notifications wait after a process pause, so that the cluster's task can notice the pause too and begin to
/// catch up with the peers.
pub const AFTER_PAUSE: Duration = Duration::from_millis(500);
/// The maximum time that flushes wait for the peers' alerts after a start or pause, before the node asks the peers for
/// their groups' flush times.
pub const CATCH_UP_SETTLE_MAX: Duration = Duration::from_secs(2);
/// How long flushes wait for the peers to report their groups' flush times. The times of a peer whose clock differs by
/// more than this are ignored too.
pub const GROUPS_LIMIT: Duration = Duration::from_secs(1);
/// The maximum time after a start in which a node searches for peers that stale DNS answers may hide. Kubernetes caches
/// an answer for 30 s, and the rest is for the next lookup and the state exchange.
pub const SEARCH_MAX: Duration = Duration::from_secs(35);
/// The interval at which a notification that waits for the search for peers checks whether the search is over.
pub const SEARCH_CHECK: Duration = Duration::from_secs(1);

// Flushes

/// The difference below which two flush times count as the same flush.
pub const SAME_FLUSH: TimeDelta = TimeDelta::seconds(1);
/// The time after its flush within which a notification counts as sent on time. It covers the wait for this node's
/// position, and asking the peers.
pub const ON_TIME: Duration = Duration::from_secs(5);
/// How long a resolved alert is kept while its resolution cannot be delivered. It is then dropped, so that a dead
/// receiver cannot fill the memory.
pub const END_DUE_MAX: TimeDelta = TimeDelta::hours(120);

/// The equivalent of [`END_DUE_MAX`] for the test alerts of `carillonctl drill`. No drill waits longer for
/// notifications, and the silence that a drill leaves behind outlasts this time.
pub const DRILL_END_DUE_MAX: TimeDelta = TimeDelta::hours(2);
/// The maximum time for which a resolved alert is stored and replicated because an outdated copy of it, on an absent
/// node or in a backup, would still fire.
pub const END_KEPT_MAX: TimeDelta = TimeDelta::days(30);

// Which node sends

/// The maximum wait per position in the cluster before a node may notify. It can be short, because duplicates are
/// prevented by asking the peers and not by the wait.
pub const POSITION_STEP_MAX: Duration = Duration::from_secs(2);
/// How long a node waits for its peers' answers when it asks them before notifying. A dead peer delays a notification
/// by no more than this.
pub const QUESTION_LIMIT: Duration = Duration::from_secs(1);
/// The timeout for a question that a node forwards to a third node. It is half of [`QUESTION_LIMIT`], so that the
/// answer still reaches the asking node in time.
pub const FORWARD_LIMIT: Duration = Duration::from_millis(500);
/// How long a node waits after a peer has won the right to send a notification several times in a row. The wait keeps
/// two nodes from asking in lockstep for ever.
pub const ROUNDS_PAUSE: Duration = Duration::from_secs(1);
/// How long a node waits before it asks again, after a peer has answered "no" although no node is known to be sending.
pub const WAIT_AFTER_NO: Duration = Duration::from_secs(1);
/// The difference in start time below which two claims of a peer (its statements that it is asking or sending) belong
/// to the same attempt.
pub const SAME_ATTEMPT: Duration = Duration::from_secs(1);
/// The interval at which a node repeats its claims (its statements that it is asking or sending), to show that it is
/// still alive.
pub const CLAIM_RENEWAL: Duration = Duration::from_secs(1);
/// The time after which a peer's claim (its statement that it is asking or sending) expires unless it is renewed.
pub const CLAIM_AGE_MAX: Duration = Duration::from_secs(4);
/// How long a claim to send a notification stays valid beyond the request's time limit, so that the sending node can
/// report how the request ended.
pub const CLAIM_OVERDUE: Duration = Duration::from_secs(10);
/// How long after a peer was declared down it is still asked before a notification.
pub const RECENTLY_LOST: Duration = Duration::from_secs(2);
/// How long after its last claim (its statement that it is asking or sending) an unreachable peer is still asked before
/// a notification.
pub const ASK_UNREACHABLE_FOR: Duration = Duration::from_secs(60);
/// How long after its start the request of a node that has died may still be accepted by the receiver, by assumption.
pub const ORPHANED_REQUEST_AGE_MAX: Duration = Duration::from_secs(60);
/// The age below which a change of a silence may not have reached all peers yet.
pub const RECENT_SILENCE: Duration = Duration::from_secs(60);
/// How long after the time at which an Alertmanager would send this node stops waiting for its peers and sends. That is
/// enough to ask the peers, even if one of them is dead or has just asked too.
pub const SEND_DEADLINE_SLACK: Duration = Duration::from_secs(6);
/// The shorter [`SEND_DEADLINE_SLACK`] for a process that is paused again and again. It leaves time to ask the peers
/// only once.
pub const SEND_DEADLINE_SLACK_STARVED: Duration = Duration::from_secs(1);

// Requests and retries

/// The maximum time that an attempt waits for one of its integration's slots for concurrent attempts, so that groups
/// whose requests hang do not delay the others.
pub const SLOT_WAIT_MAX: Duration = Duration::from_secs(2);
/// The initial timeout for setting up a connection: DNS lookup, TCP, proxy and TLS together. Nothing has been sent when
/// it expires, so a retry is safe.
pub const CONNECT_FIRST: Duration = Duration::from_secs(5);
/// The timeout for setting up a connection if the node lets a peer try to send in the meantime. If it gave up after
/// [`CONNECT_FIRST`], nodes that all connect slowly would fail one after the other.
pub const CONNECT_PATIENT: Duration = Duration::from_secs(30);
/// The interval at which a running notification request is checked. A notification that has waited longer than this for
/// memory is also built again from current data.
pub const SLOW_REQUEST: Duration = Duration::from_secs(1);
/// The time after which the first request for a notification is cancelled. It is long, because cancelling and retrying
/// would send a slow receiver a duplicate.
pub const ATTEMPT_LIMIT: Duration = Duration::from_secs(60);
/// The minimum time between an integration's own timeout and the cancellation of its request. The integration's timeout
/// should fire first, because its error is more informative.
pub const TIMEOUT_MARGIN: Duration = Duration::from_secs(1);
/// The upper bound of an attempt's time limit, which doubles after each timeout. It applies at once when the whole
/// message has been written to the receiver.
pub const ATTEMPT_LIMIT_MAX: Duration = Duration::from_secs(600);
/// The minimum age of a request before it is cancelled in order to send newer alerts, however short `group_interval`
/// is.
pub const CUT_OFF_AFTER_MIN: Duration = Duration::from_secs(10);
/// The minimum wait between two attempts, because the receiver may still be handling the previous request.
pub const RETRY_PAUSE: Duration = Duration::from_millis(100);
/// The backoff after the first failed attempt, as in Alertmanager.
pub const FIRST_BACK_OFF: Duration = Duration::from_millis(500);
/// The maximum of the exponential backoff, as in Alertmanager. [`LONGEST_WAIT`] then caps the wait further.
pub const BACK_OFF_MAX: Duration = Duration::from_secs(60);
/// The bounds of the longest wait between two attempts. Within them, that wait is a fraction of `group_interval`, so
/// that a recovered receiver is notified no later than with a backoff that restarts at each flush.
pub const LONGEST_WAIT: std::ops::Range<Duration> = Duration::from_secs(8)..Duration::from_secs(30);
/// The longest `Retry-After` that is honoured for a rate limit. For other errors it is honoured only up to the lower
/// bound of [`LONGEST_WAIT`], because maintenance is often over sooner than announced.
pub const RETRY_AFTER_MAX: Duration = Duration::from_secs(60);
/// The wait before a refused SMTP login is tried again. The next node of a cluster would try after the same time.
pub const LOGIN_PAUSE: Duration = Duration::from_secs(15);

/// How long a mail is retried for a recipient whom the SMTP server defers, before it is sent to the other recipients
/// only.
pub const RECIPIENT_WAIT: Duration = Duration::from_secs(60);
/// Replaces [`RECIPIENT_WAIT`] if the SMTP server says that the deferral will pass. Greylisting often lasts for five
/// minutes.
pub const THROTTLED_RECIPIENT_WAIT: Duration = Duration::from_secs(600);
/// The interval at which a pending notification whose alerts were muted after their flush checks whether they are still
/// muted.
pub const MUTE_CHECK: Duration = Duration::from_secs(1);
/// The time between two retries to a failing integration, for notifications that can wait and so take turns in probing
/// it. A receiver that is down for days thus gets few requests.
pub const PROBE_GAP: Duration = Duration::from_millis(500);
/// The minimum time for which the notification of one flush is retried, however short `group_interval` is. Alertmanager
/// has the same minimum.
pub const EPISODE_MIN: Duration = Duration::from_secs(10);
/// How long after a peer's announced retry time that peer is still assumed to be retrying. It covers the longest
/// `Retry-After` and the turns of the other nodes.
pub const RETRIES_WITHIN: Duration = Duration::from_secs(75);
/// How long a node's failure to send a notification is remembered after its announced retry time.
pub const FAILURE_KEPT: Duration = Duration::from_secs(120);

// Beside Alertmanagers

/// How long an Alertmanager in a cluster waits after its start before it sends anything.
pub const ALERTMANAGER_SETTLES: Duration = Duration::from_secs(10);
/// The longest time that an Alertmanager is assumed to wait for its position. Its notification shows the alerts as they
/// were before that wait.
pub const ALERTMANAGER_WAIT_MAX: TimeDelta = TimeDelta::seconds(120);
/// How long after the Alertmanagers' flush this node's flush may run and still count as the same one.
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
    assert!(wall(SHORT_LIFETIME) < ms(HOLD), "the hold has to cover the refreshes that were not written");
    assert!(ms(HOLD) <= wall(END_REPEATED_FOR) && wall(RECENT_END) <= wall(END_REPEATED_FOR));
    assert!(ms(HEARTBEAT) < ms(PAUSE_MIN), "an idle process must not look paused");
    assert!(ms(PAUSE_MIN) < ms(PAUSE_MISSES_FLUSHES) && ms(PAUSE_MISSES_FLUSHES) < ms(PAUSE_LOSES_POSTS));
    assert!(2 * ms(FORWARD_LIMIT) <= ms(QUESTION_LIMIT), "a forwarded answer has to arrive in time");
    assert!(ms(QUESTION_LIMIT) < ms(POSITION_STEP_MAX), "a node has asked before the next one's turn");
    assert!(2 * ms(POSITION_STEP_MAX) + ms(QUESTION_LIMIT) <= ms(ON_TIME), "the third node is on time");
    assert!(3 * ms(CLAIM_RENEWAL) < ms(CLAIM_AGE_MAX), "a claim has to survive two lost packets");
    assert!(
        ms(CLAIM_AGE_MAX) + ms(QUESTION_LIMIT) < ms(SEND_DEADLINE_SLACK),
        "a dead node's claim ends before the send deadline"
    );
    assert!(ms(QUESTION_LIMIT) <= ms(SEND_DEADLINE_SLACK_STARVED));
    assert!(2 * ms(SLOT_WAIT_MAX) < ms(SEND_DEADLINE_SLACK), "a slot is free before the send deadline");
    assert!(ms(CONNECT_FIRST) < ms(CONNECT_PATIENT));
    assert!(ms(CONNECT_PATIENT) < ms(ATTEMPT_LIMIT) && ms(ATTEMPT_LIMIT) <= ms(ATTEMPT_LIMIT_MAX));
    assert!(ms(LONGEST_WAIT.start) < ms(EPISODE_MIN), "each flush gets a retry");
    assert!(ms(RETRY_AFTER_MAX) < ms(RETRIES_WITHIN) && ms(RETRIES_WITHIN) <= ms(FAILURE_KEPT));
};
