//! Tests of the rules for silences, and comparisons with a naive model.

use std::collections::BTreeMap;

use chrono::TimeDelta;
use proptest::{prelude::*, test_runner::RngSeed};

use super::{wire::MeshSilence, *};
use crate::{
    alert::matcher::{MatchOp, parse_matchers},
    base::storage::{MemoryDisk, WriterMode, testing},
};

const RETENTION: Duration = Duration::from_secs(3600);

fn at(seconds: i64) -> Time {
    Time::UNIX_EPOCH + TimeDelta::seconds(seconds)
}

static ANYBODY: User = User { name: None, is_author: false, rights: Rights::All };

fn labels(pairs: &[(&str, &str)]) -> Labels {
    pairs.iter().copied().collect()
}

fn matchers(text: &str) -> Box<[Matcher]> {
    parse_matchers(ParseMode::Fallback, text).unwrap().into()
}

fn silence(id: &str, text: &str, starts_at: i64, ends_at: i64, updated_at: i64) -> Silence {
    Silence {
        id: id.into(),
        matcher_sets: Arc::from([matchers(text)]),
        starts_at: at(starts_at),
        ends_at: at(ends_at),
        updated_at: at(updated_at),
        expires_at: model::end_of_life(at(ends_at), RETENTION),
        created_by: "me".into(),
        comment: "why".into(),
        annotations: BTreeMap::from([("k".to_owned(), "v".to_owned())]),
        update: None,
        preserved: None,
        may_acknowledge: true,
    }
}

fn draft(texts: &[(&str, MatchOp, &str)], starts_at: Option<Time>, ends_at: Option<Time>) -> Draft {
    let text = |(name, op, value): &(&str, MatchOp, &str)| MatcherText {
        op: *op,
        name: (*name).to_owned(),
        value: (*value).to_owned(),
    };

    Draft {
        id: None,
        matchers: texts.iter().map(text).collect(),
        starts_at,
        ends_at,
        created_by: "me".to_owned(),
        comment: "why".to_owned(),
        annotations: BTreeMap::new(),
    }
}

fn plain(ends_in: i64) -> Draft {
    draft(&[("a", MatchOp::Equal, "b")], None, Some(at(1000 + ends_in)))
}

fn config() -> SilencesConfig {
    SilencesConfig {
        retention: RETENTION,
        count_max: 0,
        size_bytes_max: 0,
        acknowledgements: true,
        send_resolved: false,
        log_changes: false,
        mode: ParseMode::Fallback,
    }
}

fn open_with(disk: &MemoryDisk, config: SilencesConfig) -> Result<Arc<Silences>, LoadError> {
    let metrics = testing::metrics();
    let store = Store::on(Arc::new(disk.clone()), Arc::clone(&metrics), WriterMode::Task)?;
    let clock = Clock::simulated(at(1000));
    let random = Random::seeded(1);
    Silences::open(config, Dependencies { store, outbox: Outbox::none(), clock, random, metrics })
}

fn open(disk: &MemoryDisk) -> Arc<Silences> {
    open_with(disk, config()).unwrap()
}

async fn refused(draft: Draft) -> String {
    open(&MemoryDisk::new()).set(draft, &ANYBODY).await.unwrap_err().to_string()
}

#[tokio::test(start_paused = true)]
async fn invalid_silences_get_alertmanagers_errors() {
    use MatchOp::{Equal, Regex};
    let until = Some(at(2000));

    assert_eq!(
        refused(draft(&[("a", Equal, "b")], Some(at(3000)), until)).await,
        "Failed to create silence: start time must be before end time"
    );
    assert_eq!(
        refused(draft(&[("a", Equal, "b")], until, until)).await,
        "Failed to create silence: start time must be before end time"
    );
    assert_eq!(
        refused(draft(&[("a", Equal, "b")], Some(at(1)), Some(at(2)))).await,
        "Failed to create silence: end time can't be in the past"
    );

    assert_eq!(
        refused(draft(&[("", Equal, "b")], None, until)).await,
        r#"invalid silence: invalid label matcher 0 in set 0: invalid label name """#
    );
    assert_eq!(
        refused(draft(&[("x", Equal, "y"), ("a", Regex, "(b")], None, until)).await,
        "invalid silence: invalid label matcher 1 in set 0: invalid regular expression \"(b\": \
         error parsing regexp: missing closing ): `(b`"
    );
    for (op, value) in [(Equal, ""), (Regex, ".*")] {
        assert_eq!(
            refused(draft(&[("a", op, value)], None, until)).await,
            "invalid silence: matcher set 0: at least one matcher must not match the empty string"
        );
    }

    let unknown = Draft { id: Some("nobody".to_owned()), ..plain(100) };
    assert_eq!(refused(unknown).await, "silence not found");
}

#[tokio::test(start_paused = true)]
async fn a_negation_of_the_empty_string_is_accepted() {
    let silences = open(&MemoryDisk::new());
    silences.set(draft(&[("a", MatchOp::NotEqual, "")], None, Some(at(2000))), &ANYBODY).await.unwrap();
    assert_eq!(silences.counts(at(1000)), Counts { active: 1, pending: 0, expired: 0 });
}

#[tokio::test(start_paused = true)]
async fn a_silence_beyond_a_limit_is_refused_and_changes_nothing() {
    let silences =
        open_with(&MemoryDisk::new(), SilencesConfig { count_max: 2, size_bytes_max: 300, ..config() }).unwrap();
    let first = silences.set(plain(100), &ANYBODY).await.unwrap();

    let large = Draft { comment: "x".repeat(1000), ..plain(100) };
    let error = silences.set(large, &ANYBODY).await.unwrap_err().to_string();
    assert!(
        error.starts_with("silence exceeded maximum size: 1") && error.ends_with(" bytes (limit: 300 bytes)"),
        "{error}"
    );

    silences.set(plain(200), &ANYBODY).await.unwrap();
    let text = "exceeded maximum number of silences: 2 (limit: 2)";
    assert_eq!(silences.set(plain(300), &ANYBODY).await.unwrap_err().to_string(), text);

    // A replacement counts against the limit, and its refusal leaves the old silence active. An edit in place does not
    // count.
    let id = Some(first.to_string());
    let moved = Draft { id: id.clone(), starts_at: Some(at(1050)), ..plain(300) };
    assert_eq!(silences.set(moved, &ANYBODY).await.unwrap_err().to_string(), text);
    assert_eq!(silences.get(first.as_str()).unwrap().1, State::Active);
    assert_eq!(silences.set(Draft { id, ..plain(300) }, &ANYBODY).await.unwrap(), first);
}

fn with_expression(pattern: &str) -> Draft {
    draft(&[("a", MatchOp::Regex, pattern)], None, Some(at(2000)))
}

#[tokio::test(start_paused = true)]
async fn the_size_of_a_silence_counts_its_matchers_once() {
    let silences = open_with(&MemoryDisk::new(), SilencesConfig { size_bytes_max: 1024, ..config() }).unwrap();
    silences.set(with_expression(&"x".repeat(900)), &ANYBODY).await.unwrap();

    let error = silences.set(with_expression(&"x".repeat(1000)), &ANYBODY).await.unwrap_err();
    assert!(matches!(error, SetError::TooLarge { size: 1025..1124, limit: 1024 }), "{error}");
}

#[tokio::test(start_paused = true)]
async fn the_expressions_of_a_silence_share_their_limits() {
    for (pattern, limit) in [("x".repeat(140_000), "262144 bytes)"), (".{1000}".repeat(30), "600000 states)")] {
        let two = [("a", MatchOp::Regex, &*pattern), ("b", MatchOp::NotRegex, &*pattern)];
        let error = refused(draft(&two, None, Some(at(2000)))).await;
        assert!(error.starts_with("invalid silence: invalid label matcher 1 in set 0"), "{error}");
        assert!(error.ends_with(limit) && error.len() < 200, "{error}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_peers_silence_beyond_the_limits_is_extended_loaded_and_matched() {
    for pattern in [format!("b|{}", "x".repeat(270_000)), format!("b|{}", ".{1000}".repeat(60))] {
        let disk = MemoryDisk::new();
        let silences = open(&disk);
        silences.merge(&wire::encode(&silence("large", &format!("a=~\"{pattern}\""), 1000, 1500, 1000))).unwrap();

        let edit = |pattern: &str| Draft { id: Some("large".to_owned()), ..with_expression(pattern) };
        assert!(silences.set(edit(&format!("{pattern}y")), &ANYBODY).await.is_err());
        let id = silences.set(edit(&pattern), &ANYBODY).await.unwrap();
        silences.maintain(at(1000)).unwrap();

        let other_disk = MemoryDisk::new();
        let snapshot = silences.store.disk().read(SNAPSHOT).unwrap().unwrap();
        let loaded = open(&other_disk);
        loaded.store.disk().replace(SNAPSHOT, &mut |out| out.write_all(&snapshot)).unwrap();
        loaded.load_snapshot(&Stored::default()).unwrap();
        assert_eq!(loaded.silenced_by(Fingerprint(1), &labels(&[("a", "b")]), at(1800)), [id]);
    }
}

#[tokio::test(start_paused = true)]
async fn an_expired_silence_keeps_no_compiled_expression_and_still_matches() {
    let silences = open(&MemoryDisk::new());
    let id = silences.set(with_expression("patched1.org|patched2.org"), &ANYBODY).await.unwrap();
    let made = silences.find(id.as_str()).unwrap();
    let is_compiled = |silence: &Silence| silence.matcher_sets[0][0].is_compiled();
    let host = labels(&[("a", "patched2.org")]);

    assert_eq!(silences.silenced_by(Fingerprint(1), &host, at(1000)).len(), 1);
    assert!(made.matches_once(&host));
    silences.maintain(at(1500)).unwrap();
    assert!(is_compiled(&made), "an active silence is compiled only once");

    assert_eq!(silences.counts(at(2001)).expired, 1);
    assert!(made.matches_once(&host));
    assert!(!is_compiled(&made));
    assert!(!is_compiled(&wire::decode(&wire::encode(&made)).unwrap()));

    assert_eq!(silences.lifted(&host, at(900), Duration::ZERO, at(2002)), Some(id));
    silences.maintain(at(2003)).unwrap();
    assert!(!is_compiled(&made));
}

#[tokio::test(start_paused = true)]
async fn an_active_silence_keeps_its_id_while_matchers_and_start_stay() {
    let silences = open(&MemoryDisk::new());
    let two = [("a", MatchOp::Equal, "b"), ("c", MatchOp::Regex, "d.*")];
    let id = silences.set(draft(&two, None, Some(at(2000))), &ANYBODY).await.unwrap();
    let edit = |draft: Draft| Draft { id: Some(id.to_string()), ..draft };
    let start = Some(at(1000) + TimeDelta::milliseconds(900));

    let edited = silences.set(edit(draft(&two, start, Some(at(1500)))), &ANYBODY).await.unwrap();
    assert_eq!(edited, id);
    assert_eq!(silences.get(id.as_str()).unwrap().0.ends_at, at(1500));

    // The same matchers in another order count as a change.
    let turned = silences.set(edit(draft(&[two[1], two[0]], start, Some(at(1500)))), &ANYBODY).await.unwrap();
    assert_ne!(turned, id);
    let (old, state) = silences.get(id.as_str()).unwrap();
    assert_eq!((state, old.ends_at, old.expires_at), (State::Expired, at(1000), at(1000) + TimeDelta::hours(1)));

    // Editing an expired silence creates a new one, and leaves the old one alone.
    let again = silences.set(edit(draft(&two, start, Some(at(1500)))), &ANYBODY).await.unwrap();
    assert!(again != id && again != turned);
    assert_eq!(silences.get(id.as_str()).unwrap().0, old);
}

#[tokio::test(start_paused = true)]
async fn a_pending_silence_keeps_its_id_while_it_stays_in_the_future() {
    let silences = open(&MemoryDisk::new());
    let id = silences.set(Draft { starts_at: Some(at(1500)), ..plain(1000) }, &ANYBODY).await.unwrap();
    let edit = |start| Draft { id: Some(id.to_string()), starts_at: Some(at(start)), ..plain(1000) };
    assert_eq!(silences.set(edit(1600), &ANYBODY).await.unwrap(), id);

    let new = silences.set(edit(900), &ANYBODY).await.unwrap();
    assert_ne!(new, id);
    assert_eq!(silences.get(new.as_str()).unwrap().0.starts_at, at(1000));
    let old = silences.get(id.as_str()).unwrap().0;
    assert_eq!((old.starts_at, old.ends_at), (at(1000), at(1000)));
}

#[tokio::test(start_paused = true)]
async fn expiring_ends_a_silence_now_and_a_second_time_changes_nothing() {
    let silences = open(&MemoryDisk::new());
    let id = silences.set(plain(500), &ANYBODY).await.unwrap();
    tokio::time::sleep(Duration::from_secs(10)).await;

    silences.expire(id.as_str(), &ANYBODY).await.unwrap();
    let (ended, state) = silences.get(id.as_str()).unwrap();
    assert_eq!((ended.ends_at, ended.updated_at, state), (at(1010), at(1010), State::Expired));

    silences.expire(id.as_str(), &ANYBODY).await.unwrap();
    assert_eq!(silences.get(id.as_str()).unwrap().0, ended);
    assert!(matches!(silences.expire("nobody", &ANYBODY).await, Err(ExpireError::NotFound)));
}

#[tokio::test(start_paused = true)]
async fn a_list_shows_active_pending_and_expired_ones_in_order() {
    let silences = open(&MemoryDisk::new());
    {
        let mut table = silences.table();
        for (id, start, end) in
            [("p2", 3000, 9000), ("p1", 2000, 9500), ("a2", 0, 8000), ("a1", 0, 7000), ("x1", 0, 100), ("x2", 0, 200)]
        {
            table.put(Arc::new(silence(id, "a=b,c=~d", start, end, 0)), at(1000));
        }
    }

    let ids = |query: &Query| silences.query(query).iter().map(|(s, _)| s.id.to_string()).collect::<Vec<_>>().join(" ");
    assert_eq!(ids(&Query::default()), "a1 a2 p1 p2 x2 x1");
    assert_eq!(ids(&Query { expired: false, active: false, ..Query::default() }), "p1 p2");

    let filtered = |text| Query { filters: matchers(text).into(), pending: false, expired: false, active: true };
    assert_eq!(ids(&filtered("a=b")), "a1 a2");
    assert_eq!(ids(&filtered("a=b,c=~d")), "a1 a2");
    assert_eq!(ids(&filtered("c=d")), "");
    assert_eq!(silences.counts(at(1000)), Counts { active: 2, pending: 2, expired: 2 });
}

/// The table must not go back in time for such a query, because that would rebuild the index for each alert of a long
/// list.
#[tokio::test(start_paused = true)]
async fn a_reordered_query_is_answered_for_the_latest_time() {
    let silences = open(&MemoryDisk::new());
    silences.set(plain(500), &ANYBODY).await.unwrap();
    let alert = labels(&[("a", "b")]);
    assert_eq!(silences.silenced_by(Fingerprint(1), &alert, at(1000)).len(), 1);

    for earlier in [at(1000) - TimeDelta::milliseconds(1), at(990)] {
        assert_eq!(silences.silenced_by(Fingerprint(1), &alert, earlier).len(), 1);
    }
    assert_eq!(silences.counts(at(990)), Counts { active: 1, pending: 0, expired: 0 });
}

#[tokio::test(start_paused = true)]
async fn an_acknowledged_silence_survives_a_loss_of_power() {
    let disk = MemoryDisk::new();
    let silences = open(&disk);
    let id = silences.set(plain(500), &ANYBODY).await.unwrap();
    let ended = silences.set(plain(600), &ANYBODY).await.unwrap();
    silences.expire(ended.as_str(), &ANYBODY).await.unwrap();
    let before = silences.query(&Query::default());

    disk.lose_power(|| false);
    drop(silences);

    let silences = open(&disk);
    assert_eq!(silences.query(&Query::default()), before);
    let alert = labels(&[("a", "b")]);
    assert_eq!(silences.silenced_by(alert.fingerprint(), &alert, at(1001)), [id]);
}

#[tokio::test(start_paused = true)]
async fn a_silence_that_cannot_be_written_takes_effect_and_returns_an_error() {
    let disk = MemoryDisk::new();
    let silences = open(&disk);
    disk.fail(Some(io::ErrorKind::StorageFull), 0);
    let Err(SetError::NotDurable(error)) = silences.set(plain(500), &ANYBODY).await else {
        panic!("should have failed")
    };
    assert!(error.to_string().contains("is in effect, but could not be written to disk yet"), "{error}");

    let alert = labels(&[("a", "b")]);
    assert_eq!(silences.silenced_by(alert.fingerprint(), &alert, at(1001)), [error.id]);

    disk.fail(None, 0);
    tokio::time::sleep(Duration::from_secs(5)).await;
    disk.lose_power(|| false);
    drop(silences);
    assert_eq!(open(&disk).counts(at(1001)).active, 1);
}

#[tokio::test(start_paused = true)]
async fn the_newer_record_wins_between_store_and_snapshot() {
    let disk = MemoryDisk::new();
    let silences = open(&disk);
    for (id, updated_at) in [("older", 1), ("newer", 9)] {
        assert!(silences.merge(&wire::encode(&silence(id, "a=b", 0, 5000, updated_at))).unwrap());
    }
    silences.store.flush().await.unwrap();
    drop(silences);

    let mut file = Vec::new();
    for id in ["older", "newer", "unknown"] {
        snapshot::encode(&wire::message(&silence(id, "a=b", 0, 900, 5)), &mut Vec::new(), &mut file).unwrap();
    }
    disk.set_file(SNAPSHOT, file);

    let silences = open(&disk);
    let states = |id| silences.get(id).unwrap().1;
    assert_eq!([states("older"), states("newer"), states("unknown")], [State::Expired, State::Active, State::Expired]);
}

#[tokio::test(start_paused = true)]
async fn maintenance_removes_old_silences_and_writes_a_readable_snapshot() {
    let disk = MemoryDisk::new();
    let silences = open(&disk);
    let gone = silences.set(plain(10), &ANYBODY).await.unwrap();
    let kept = silences.set(plain(100_000), &ANYBODY).await.unwrap();

    silences.maintain(at(1000 + 3600)).unwrap();
    assert!(silences.get(gone.as_str()).is_some());
    silences.maintain(at(1010 + 3600)).unwrap();
    assert!(silences.get(gone.as_str()).is_none());

    silences.store.close().await.unwrap();
    drop(silences);
    disk.set_database(Vec::new());
    let silences = open(&disk);
    assert_eq!(silences.query(&Query::default()).iter().map(|(s, _)| s.id.clone()).collect::<Vec<_>>(), [kept]);
}

#[tokio::test(start_paused = true)]
async fn a_truncated_snapshot_is_copied_and_keeps_its_whole_records() {
    let disk = MemoryDisk::new();
    let mut file = Vec::new();
    snapshot::encode(&wire::message(&silence("x", "a=b", 0, 1, 1)), &mut Vec::new(), &mut file).unwrap();
    file.extend_from_within(..9);
    disk.set_file(SNAPSHOT, file.clone());

    let silences = open_with(&disk, config()).unwrap();
    assert_eq!(silences.all().len(), 1);
    assert_eq!(silences.store.disk().read("silences.damaged").unwrap(), Some(file));
}

#[tokio::test(start_paused = true)]
async fn a_damaged_record_is_reported() {
    let disk = MemoryDisk::new();
    let store = Store::on(Arc::new(disk.clone()), testing::metrics(), WriterMode::Task).unwrap();
    store.put(Table::Silences, *b"x", b"not protobuf".to_vec()).await.unwrap();
    store.close().await.unwrap();
    drop(store);

    let silences = open_with(&disk, config()).unwrap();
    assert!(silences.store.damage()[0].1.starts_with("a silence"));
}

#[test]
fn a_silence_survives_encoding_and_decoding() {
    let mut original = silence("id", "a=b,c!=d,e=~\"f.*\",g!~h", 10, 20, 15);
    original.matcher_sets = Arc::from([matchers("a=b"), matchers("c=~\"d|e\"")]);
    assert_eq!(wire::decode(&wire::encode(&original)).unwrap(), original);
}

#[test]
fn matchers_that_do_not_compile_are_kept_but_silence_nothing() {
    use prost::Message;
    // MeshSilence { silence { id: "x", matchers: [{ type: REGEXP, name: "a", pattern: "(" }], comments: [{…}] } }
    let bytes = [
        &b"\x0a\x17\x0a\x01x\x12\x08\x08\x01\x12\x01a\x1a\x01(\x3a\x08\x0a\x02me\x12\x02ok"[..],
        &b"\x12\x02\x08\x05"[..],
    ]
    .concat();

    let read = wire::decode(&bytes).unwrap();
    assert!(!read.is_usable() && !read.matches(&labels(&[("a", "(")])));
    assert_eq!((&*read.created_by, &*read.comment, read.expires_at), ("me", "ok", at(5)));

    let again = MeshSilence::decode(&*wire::encode(&read)).unwrap();
    assert_eq!(wire::read(again).unwrap(), read);
}

#[test]
fn an_edit_is_newer_than_what_it_edits_even_if_the_clock_went_back() {
    let old = silence("x", "a=b", 0, 2000, 1500);
    assert!(is_newer(&old.expired(at(1000), RETENTION), &old));
}

#[test]
fn a_silence_created_active_is_active_where_the_clock_is_behind() {
    let mut table = SilenceTable::default();
    // Created at 100 by a correct clock, and received when the local clock shows 30.
    for made in [silence("now", "a=b", 100, 200, 100), silence("later", "a=b", 150, 200, 100)] {
        table.put(Arc::new(made), at(30));
    }

    let active = table.silenced_by(Fingerprint(1), &labels(&[("a", "b")]), at(30), &mut QueryCost::default());
    assert_eq!(active.iter().map(|silence| silence.id.as_str()).collect::<Vec<_>>(), ["now"]);
    let counts = table.counts(at(30));
    assert_eq!((counts.active, counts.pending), (1, 1));
}

#[test]
fn an_end_counts_if_it_came_after_the_notification_and_within_the_hour() {
    let mut table = SilenceTable::default();
    table.put(Arc::new(silence("x", "a=b", 1000, 2000, 0)), at(0));
    let mut lifted = |value, notified, least, now| {
        table.lifted(&labels(&[("a", value)]), at(notified), TimeDelta::seconds(least), at(now)).is_some()
    };

    for (now, expected) in [(1999, false), (2000, true), (2001, true), (5600, true), (5601, false), (2000, true)] {
        assert_eq!(lifted("b", 900, 1000, now), expected, "asked at {now}");
    }
    for (notified, least, expected) in [(900, 1001, false), (1999, 1000, true), (1999, 1001, false), (2000, 0, false)] {
        assert_eq!(lifted("b", notified, least, 2100), expected, "told at {notified}, at least {least} s");
    }
    assert!(!lifted("c", 900, 1000, 2100));
}

#[tokio::test(start_paused = true)]
async fn the_end_of_a_silence_is_known_whatever_ended_it_and_after_a_restart() {
    let disk = MemoryDisk::new();
    let silences = open(&disk);
    let made =
        |name, starts_at| silences.set(draft(&[(name, MatchOp::Equal, "x")], starts_at, Some(at(1200))), &ANYBODY);
    let expired = made("expired", None).await.unwrap();
    let replaced = made("replaced", None).await.unwrap();
    let ran_out = made("ran_out", None).await.unwrap();
    let never_began = made("never_began", Some(at(1150))).await.unwrap();

    let lifted = |silences: &Silences, name, now| {
        silences.lifted(&labels(&[(name, "x")]), at(900), Duration::from_secs(50), at(now))
    };
    assert_eq!(lifted(&silences, "expired", 1000), None);

    tokio::time::sleep(Duration::from_secs(100)).await;
    silences.expire(expired.as_str(), &ANYBODY).await.unwrap();
    silences.expire(never_began.as_str(), &ANYBODY).await.unwrap();
    let edit = draft(&[("replaced", MatchOp::Equal, "y")], None, Some(at(9000)));
    silences.set(Draft { id: Some(replaced.to_string()), ..edit }, &ANYBODY).await.unwrap();

    let check = |silences: &Silences| {
        for (name, id) in [("expired", &expired), ("replaced", &replaced), ("ran_out", &ran_out)] {
            assert_eq!(lifted(silences, name, 1201).as_ref(), Some(id), "{name}");
            let alert = labels(&[(name, "x")]);
            assert!(silences.silenced_by(alert.fingerprint(), &alert, at(1201)).is_empty());
        }
        assert_eq!(lifted(silences, "never_began", 1201), None);
        assert_eq!(silences.table().indexed(), 1);
    };
    check(&silences);

    silences.store.close().await.unwrap();
    drop(silences);
    check(&open(&disk));
}

// Compares the silence table with a naive model that matches every silence with every alert.

const NAMES: [&str; 3] = ["a", "b", "c"];

fn a_matcher() -> impl Strategy<Value = String> {
    let value = prop_oneof![Just("x"), Just("xy"), Just("x|xy"), Just("x.*"), Just("xy.*"), Just("x.+y|x"), Just("")];
    (0..3usize, prop_oneof![Just("="), Just("!="), Just("=~"), Just("!~")], value)
        .prop_map(|(name, op, value)| format!("{}{op}\"{value}\"", NAMES[name]))
}

fn some_matchers() -> impl Strategy<Value = String> {
    proptest::collection::vec(a_matcher(), 1..4).prop_map(|matchers| matchers.join(","))
}

#[derive(Clone, Debug)]
enum Step {
    Put { id: u8, text: String, starts_at: i64, ends_at: i64 },
    Move(i64),
    Collect,
    Forget(usize),
    Ask(usize),
}

fn a_step() -> impl Strategy<Value = Step> {
    prop_oneof![
        4 => (0..6u8, some_matchers(), 0..40i64, 0..40i64)
            .prop_map(|(id, text, starts_at, length)| Step::Put { id, text, starts_at, ends_at: starts_at + length }),
        2 => (-3..9i64).prop_map(Step::Move),
        1 => Just(Step::Collect),
        1 => (0..9usize).prop_map(Step::Forget),
        4 => (0..9usize).prop_map(Step::Ask),
    ]
}

fn an_alert(number: usize) -> Labels {
    let value = |index: usize| ["", "x", "xy"][number / 3usize.pow(u32::try_from(index).unwrap()) % 3];
    NAMES.iter().enumerate().map(|(index, name)| (*name, value(index))).filter(|(_, value)| !value.is_empty()).collect()
}

proptest! {
    #[test]
    fn an_alert_is_silenced_by_exactly_the_active_matching_silences(
        steps in proptest::collection::vec(a_step(), 1..60), scanned in any::<bool>(),
    ) {
        let mut table = SilenceTable::default();
        let mut plain: BTreeMap<SilenceId, Silence> = BTreeMap::new();
        let mut now = 10;

        // Fillers make the table use its index rather than a scan.
        if !scanned {
            for n in 0..20 {
                table.put(Arc::new(silence(&format!("f{n}"), "z=z", -1000, 1000, 0)), at(now));
            }
        }
        let fillers = if scanned { 0 } else { 20 };

        for step in steps {
            match step {
                Step::Put { id, text, starts_at, ends_at } => {
                    let new = silence(&id.to_string(), &text, starts_at, ends_at, 0);
                    let new = Silence { expires_at: at(ends_at + 5), ..new };
                    plain.insert(new.id.clone(), new.clone());
                    table.put(Arc::new(new), at(now));
                }
                Step::Move(seconds) => now += seconds,
                Step::Collect => {
                    plain.retain(|_, silence| silence.expires_at > at(now));
                    table.collect_garbage(at(now));
                }
                Step::Forget(alert) => table.forget(an_alert(alert).fingerprint()),
                Step::Ask(alert) => {
                    let labels = an_alert(alert);
                    let found = table.silenced_by(labels.fingerprint(), &labels, at(now), &mut QueryCost::default());
                    let mut found: Vec<_> = found.iter().map(|silence| silence.id.clone()).collect();
                    found.sort();
                    let fitting = plain.values().filter(|s| s.silences_at(at(now)) && s.matches(&labels));
                    prop_assert_eq!(found, fitting.map(|s| s.id.clone()).collect::<Vec<_>>());
                }
            }

            let states = |state| plain.values().filter(|s| s.state(at(now)) == state).count();
            let counts = table.counts(at(now));
            let want = (states(State::Active) + fillers, states(State::Pending), states(State::Expired));
            prop_assert_eq!((counts.active, counts.pending, counts.expired), want);
        }
    }

    #[test]
    fn merging_two_records_gives_the_same_result_on_both_nodes(
        a in (some_matchers(), 0..3i64), b in (some_matchers(), 0..3i64),
    ) {
        let a = silence("x", &a.0, 0, 10, a.1);
        let b = silence("x", &b.0, 0, 10, b.1);
        let first = if is_newer(&b, &a) { &b } else { &a };
        let second = if is_newer(&a, &b) { &a } else { &b };
        prop_assert_eq!(first, second);
    }

    #[test]
    fn garbage_is_refused_without_a_panic(bytes in proptest::collection::vec(any::<u8>(), 0..200)) {
        let _ = wire::decode(&bytes);
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), cases: 512, ..ProptestConfig::default() })]

    /// All generated times are in minutes.
    #[test]
    #[ignore = "long tier"]
    fn lifted_returns_the_matching_silence_that_ended_last(
        rounds in proptest::collection::vec((
            proptest::option::of((0..8u8, some_matchers(), -90..30i64, 0..90i64)),
            -20..50i64,
            any::<bool>(),
            (0..9usize, 0..120i64, 0..40i64),
        ), 1..40),
    ) {
        let minutes = TimeDelta::minutes;
        let mut table = SilenceTable::default();
        let mut plain: BTreeMap<SilenceId, Silence> = BTreeMap::new();
        let mut now = at(1_000_000);

        for (put, passed, collects, (alert, notified_before, least)) in rounds {
            if let Some((id, text, starts_in, length)) = put {
                let starts_at = (now + minutes(starts_in)).timestamp();
                let new = silence(&id.to_string(), &text, starts_at, starts_at + length * 60, 0);
                plain.insert(new.id.clone(), new.clone());
                table.put(Arc::new(new), now);
            }
            now += minutes(passed);
            if collects {
                plain.retain(|_, silence| silence.expires_at > now);
                table.collect_garbage(now);
            }

            let labels = an_alert(alert);
            let notified = now - minutes(notified_before);
            let least = minutes(least);
            let ended = plain.values().filter(|s| s.ends_at <= now && now - s.ends_at <= minutes(60));
            let counting = ended.filter(|s| {
                s.starts_at < s.ends_at && s.ends_at > notified && s.ends_at - s.starts_at >= least
            });
            let last = counting.filter(|s| s.matches(&labels)).max_by_key(|s| (s.ends_at, &s.id)).map(|s| &s.id);

            // A flush calls this first.
            let _ = table.silenced_by(labels.fingerprint(), &labels, now, &mut QueryCost::default());
            let calm = now.timestamp_millis() < table.none_ends_until().load(Ordering::Relaxed);
            prop_assert!(!calm || last.is_none());
            prop_assert_eq!(table.lifted(&labels, notified, least, now).map(|s| &s.id), last);
        }
    }
}

#[test]
fn a_silence_is_over_exactly_at_its_end() {
    let start = crate::base::clock::Time::UNIX_EPOCH;
    let end = start + TimeDelta::minutes(1);
    let silence = Silence::with_matchers("id", Vec::new(), start, end, start);
    assert!(silence.silences_at(end - TimeDelta::nanoseconds(1)) && !silence.silences_at(end));
}

#[tokio::test(start_paused = true)]
async fn nodes_that_sweep_at_different_times_write_the_same_acknowledgement_for_24_hours() {
    let ack = Silence { comment: "ACK!".into(), ..silence("id", "a=b", 1000, 1420, 1000) };
    let versions = |offset: i64| {
        let silences = open(&MemoryDisk::new());
        silences.merge(&wire::encode(&ack)).unwrap();
        let mut versions = Vec::new();
        for now in (1000 + offset..90_000).step_by(15) {
            silences.renew(at(now), || vec![labels(&[("a", "b")])]);
            versions.push(silences.find("id").unwrap());
        }
        versions.dedup();
        versions
    };

    let first = versions(0);
    assert_eq!(first, versions(11));
    assert_eq!((first.len(), first.last().unwrap().ends_at), (288, at(1000) + ACK_MAX));
}

#[tokio::test(start_paused = true)]
async fn renewing_reads_no_alerts_unless_an_acknowledgement_ends_soon() {
    let silences = open(&MemoryDisk::new());
    silences.set(plain(60), &ANYBODY).await.unwrap();
    silences.set(Draft::acknowledgement(plain(0).matchers, "me".to_owned(), " ", at(1000)), &ANYBODY).await.unwrap();
    let before = silences.all();

    silences.renew(at(1010), || panic!("the alerts were read"));
    assert_eq!(silences.all(), before);
    assert_eq!(before[1].acknowledgement(), Some("acknowledged"));
}

#[tokio::test(start_paused = true)]
async fn the_limit_on_silences_does_not_end_a_series() {
    let silences = open_with(&MemoryDisk::new(), SilencesConfig { count_max: 1, ..config() }).unwrap();
    silences.set(Draft { comment: "EVERY! day 01:00-02:00 UTC".to_owned(), ..plain(60) }, &ANYBODY).await.unwrap();
    silences.renew(at(3600), Vec::new);
    // The id is fixed, because nodes of different releases have to agree on it.
    assert_eq!(silences.find("ebfabacf-f8e5-43e4-8381-aeb69a47a2e1").unwrap().starts_at, at(25 * 3600));
}

#[test]
fn a_name_counts_only_for_the_change_that_it_was_stored_with() {
    let signed = silence("id", "a=b", 1000, 2000, 1000).signed(Some("a"), Act::Extended);
    let read = wire::decode(&wire::encode(&signed)).unwrap();
    assert_eq!(read.last_update().map(|update| (&*update.by, update.act)), Some(("a", Act::Extended)));

    let renewed = read.touched(read.updated_at, RETENTION, |_| ());
    assert_eq!(renewed.last_update(), read.last_update());
    assert_eq!(read.expired(at(1001), RETENTION).last_update(), None);

    let passed_on = Silence { update: None, ..read.clone() };
    assert!(is_newer(&read, &passed_on) && !is_newer(&passed_on, &read));
}

#[tokio::test(start_paused = true)]
async fn with_acknowledgements_off_they_are_ordinary_silences_wherever_they_come_from() {
    let disk = MemoryDisk::new();
    let alert = labels(&[("a", "b")]);
    let ack = Draft { comment: "ACK!".to_owned(), ..plain(60) };
    let earlier = open(&disk);
    earlier
        .merge(&wire::encode(&Silence { comment: "ACK!".into(), ..silence("disk", "a=b", 1000, 1060, 1000) }))
        .unwrap();
    assert_eq!(earlier.silencing(alert.fingerprint(), &alert, at(1000)).1, Some(at(1000)));
    earlier.store.close().await.unwrap();
    drop(earlier);

    let silences = open_with(&disk, SilencesConfig { acknowledgements: false, ..config() }).unwrap();
    silences.set(ack, &ANYBODY).await.unwrap();
    let record = wire::encode(&Silence { comment: "ACK!".into(), ..silence("peer", "a=b", 1000, 1060, 1000) });
    assert!(silences.merge(&record).unwrap());
    assert!(!silences.merge(&record).unwrap());

    silences.renew(at(1010), || vec![alert.clone()]);
    assert!(silences.all().iter().all(|each| each.acknowledgement().is_none() && each.ends_at == at(1060)));
    let (ids, acknowledged_at) = silences.silencing(alert.fingerprint(), &alert, at(1010));
    assert_eq!((ids.len(), acknowledged_at), (3, None));
}

#[test]
fn only_a_silence_that_names_the_fallbacks_alert_mutes_it() {
    let namesake = labels(&[("alertname", "NotificationUndelivered"), ("receiver", "pager")]);
    let alarm = labels(&[("alertname", "NotificationUndelivered"), ("receiver", "pager"), ("undelivered_id", "1")]);

    for (text, mutes_alarm) in [
        ("env!=prod", false),
        (r#"env!~"prod|live",team="",alertname=~".*""#, false),
        ("env!=prod,receiver=pager", false),
        (r#"alertname=~".+",severity!=critical"#, false),
        (r#"alertname=~"Notif.+""#, false),
        ("alertname=NotificationUndelivered,env!=prod", true),
        (r#"alertname=~"Disk|NotificationUndelivered""#, true),
    ] {
        let silence = silence("1", text, 0, 10, 0);
        assert_eq!((silence.matches(&alarm), silence.matches_once(&alarm)), (mutes_alarm, mutes_alarm), "{text}");
        assert!(silence.matches(&namesake), "{text}");
    }
}
