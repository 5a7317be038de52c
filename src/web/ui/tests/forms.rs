//! Tests of forms that arrive twice or late, and of the times that are typed into the editor.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering},
};

use chrono::TimeDelta;
use http_body_util::BodyExt as _;

use super::{buttons::press, *};
use crate::{
    base::clock::Time,
    state::silence::{Query, Silence, Silences},
    web::{
        api::{ReceiverTests, TestAttempt, TestOutcome, TestReceiver, TestReport, testing::simulated_api},
        ui::testing::{CONFIG, Reply},
    },
};

const NEW: &str = "/silences/new?filter=alertname%3DA&comment=patching";

/// The path and the fields of a form, ready to be sent.
pub(super) struct Filled(String, Vec<(String, String)>);

impl Filled {
    pub fn with(mut self, changes: &[(&str, &str)]) -> Self {
        for (name, value) in changes {
            set(&mut self.1, name, value);
        }
        self
    }

    pub async fn send(&self, browser: &Browser) -> Reply {
        browser.post(&self.0, &self.1).await
    }

    /// Sends the form twice, and returns the page that both answers lead to.
    pub async fn send_twice(&self, browser: &Browser) -> String {
        let first = self.send(browser).await;
        let second = self.send(browser).await;
        assert_eq!((second.status, &second.location), (303, &first.location), "{}", second.text);
        browser.page(&resolved(&self.0, &second.location.unwrap())).await
    }
}

pub(super) fn form_of(page: &str, mark: &str) -> Filled {
    let (action, fields) = fields(page, mark);
    Filled(resolved("/", &action), fields)
}

async fn editor(browser: &Browser, path: &str) -> Filled {
    form_of(&browser.page(path).await, "id=\"ed\"").with(&[("author", "mira")])
}

pub(super) async fn editor_of(browser: &Browser, silence: &Silence) -> Filled {
    editor(browser, &format!("/silences/{}/edit", silence.id)).await
}

/// Returns what the first button with `text` on the page at `path` sends.
pub(super) async fn button(browser: &Browser, path: &str, text: &str) -> Filled {
    let page = browser.page(path).await;
    let tag = page.split_once(&format!(">{text}</button>")).unwrap().0.rsplit('<').next().unwrap();
    let token = attribute(page.split("id=\"act\"").nth(1).unwrap(), "value").unwrap();

    let own = attribute(tag, "name").zip(attribute(tag, "value"));
    let fields = [("token".to_owned(), token)].into_iter().chain(own).collect();
    Filled(resolved(path, &attribute(tag, "formaction").unwrap()), fields)
}

pub(super) fn undo(page: &str) -> Filled {
    form_of(page, "method=\"post\" action")
}

pub(super) fn unexpired(browser: &Browser) -> Vec<Arc<Silence>> {
    let all = browser.api.silences.query(&Query { expired: false, ..Query::default() });
    all.into_iter().map(|(silence, _)| silence).collect()
}

#[track_caller]
pub(super) fn only(browser: &Browser) -> Arc<Silence> {
    let [silence] = <[_; 1]>::try_from(unexpired(browser)).unwrap();
    silence
}

pub(super) async fn create(browser: &Browser, changes: &[(&str, &str)]) {
    let reply = editor(browser, NEW).await.with(changes).send(browser).await;
    assert_eq!(reply.status, 303, "{}", reply.text);
}

pub(super) fn field(at: Time) -> String {
    at.format("%Y-%m-%dT%H:%M").to_string()
}

/// Returns 22:00 UTC of the day that is `days` after today.
pub(super) fn evening(browser: &Browser, days: i64) -> Time {
    (browser.api.clock.now() + TimeDelta::days(days)).date_naive().and_hms_opt(22, 0, 0).unwrap().and_utc()
}

/// Returns another node, at which the cookies of `browser` are valid.
fn other_node(browser: &Browser) -> Browser {
    Browser { cookies: browser.cookies.clone(), ..Browser::new() }
}

fn replicate(from: &Browser, to: &Browser) {
    for silence in from.api.silences.all() {
        to.api.silences.merge(&Silences::encode(&silence)).unwrap();
    }
}

#[tokio::test]
async fn create_extend_end_and_each_undo_act_once_and_answer_the_same_twice() {
    let browser = Browser::new();
    browser.post_labels(&[&[("alertname", "A")]]).await;
    let created = editor(&browser, NEW).await.send_twice(&browser).await;
    let end = || only(&browser).ends_at.timestamp();
    let planned = end();

    let why = format!("/why/{}", browser.api.alerts.snapshot()[0].fingerprint());
    for path in ["/silences", "/alerts?state=silenced", &why] {
        let extended = button(&browser, path, "Extend 2 h").await.send_twice(&browser).await;
        assert_eq!(end(), planned + 7_200, "{path}");
        undo(&extended).send_twice(&browser).await;
        assert_eq!(end(), planned, "{path}");
    }

    let mut ended = undo(&created).send_twice(&browser).await;
    for path in ["/alerts?state=silenced", &why] {
        assert!(unexpired(&browser).is_empty());
        undo(&ended).send_twice(&browser).await;
        assert_eq!(end(), planned);
        ended = button(&browser, path, "End silence").await.send_twice(&browser).await;
    }
}

#[tokio::test]
async fn an_edit_that_arrives_twice_is_no_conflict_with_itself() {
    let browser = Browser::new();
    create(&browser, &[]).await;

    for change in [("comment", "other"), ("for", "5h"), ("v", "B")] {
        editor_of(&browser, &only(&browser)).await.with(&[change]).send_twice(&browser).await;
    }
    assert_eq!(browser.silences(State::Active), ["alertname=\"B\""]);
}

#[tokio::test]
async fn a_form_is_the_same_if_only_the_end_that_follows_from_its_duration_differs() {
    for (length, silences) in [("8h", 1), ("x", 2)] {
        let browser = Browser::new();
        let form = editor(&browser, NEW).await.with(&[("d", length), ("ea", "2096-01-01T00:00")]);
        form.send(&browser).await;
        form.with(&[("ea", "2096-01-02T00:00")]).send(&browser).await;
        assert_eq!(unexpired(&browser).len(), silences, "{length}");
    }
}

#[tokio::test]
async fn a_form_that_two_nodes_get_before_they_hear_of_each_other_acts_once() {
    let one = Browser::new();
    let form = editor(&one, NEW).await;
    let two = other_node(&one);
    let on_both = async |form: &Filled| {
        let reply = form.send(&one).await;
        assert_eq!((reply.status, form.send(&two).await.location), (303, reply.location));
        replicate(&one, &two);
        replicate(&two, &one);
    };

    on_both(&form).await;
    let planned = only(&two).ends_at.timestamp();
    on_both(&button(&one, "/silences", "Extend 2 h").await).await;
    assert_eq!(only(&two).ends_at.timestamp(), planned + 7_200);
}

#[tokio::test]
async fn a_form_creates_a_new_silence_once_its_first_has_ended() {
    let browser = Browser::new();
    let form = editor(&browser, NEW).await;
    undo(&form.send_twice(&browser).await).send(&browser).await;

    form.send_twice(&browser).await;
    assert_eq!([State::Active, State::Expired].map(|state| browser.silences(state).len()), [1, 1]);
}

#[tokio::test]
async fn an_old_button_does_not_take_back_a_later_change() {
    let browser = Browser::new();
    create(&browser, &[]).await;
    let extend = button(&browser, "/silences", "Extend 2 h").await;
    editor_of(&browser, &only(&browser)).await.with(&[("for", "3d")]).send(&browser).await;

    let before = only(&browser);
    assert_eq!((extend.send(&browser).await.status, only(&browser)), (409, before));
}

#[tokio::test(start_paused = true)]
async fn an_open_list_is_told_that_a_silence_was_extended() {
    let browser = Browser::new();
    browser.post_labels(&[&[("alertname", "A")]]).await;
    create(&browser, &[]).await;

    let request = browser.request("GET", "/ui/stream").body(Full::default()).unwrap();
    let mut stream = browser.server.answer(request).await.into_body();
    let mut event = async || stream.frame().await.unwrap().unwrap().into_data().unwrap();
    while event().await != "data: still\n\n" {}

    button(&browser, "/silences", "Extend 2 h").await.send(&browser).await;
    assert_eq!(event().await, "data: news\n\n");
}

#[tokio::test]
async fn an_open_editor_keeps_both_the_input_and_a_change_made_meanwhile() {
    let browser = Browser::new();
    create(&browser, &[]).await;
    let open = editor_of(&browser, &only(&browser)).await.with(&[("comment", "mine")]);
    let theirs = [("for", "3d"), ("an", "ticket"), ("av", "T-1")];
    editor_of(&browser, &only(&browser)).await.with(&theirs).send(&browser).await;
    let extended = only(&browser);

    let refused = open.send(&browser).await;
    assert!(refused.status == 409 && refused.text.contains("has changed meanwhile"), "{}", refused.text);
    assert_eq!(only(&browser), extended);

    assert_eq!(form_of(&refused.text, "id=\"ed\"").send(&browser).await.status, 303);
    let saved = only(&browser);
    assert_eq!((&*saved.comment, saved.ends_at, &saved.annotations), ("mine", extended.ends_at, &extended.annotations));
}

#[tokio::test]
async fn an_old_form_that_sets_a_value_back_is_not_confirmed_without_being_saved() {
    let browser = Browser::new();
    create(&browser, &[]).await;
    let open = editor_of(&browser, &only(&browser)).await.with(&[("comment", "wrong")]);
    open.send(&browser).await;

    assert_eq!(open.with(&[("comment", "patching")]).send(&browser).await.status, 409);
}

#[tokio::test(start_paused = true)]
async fn a_silence_that_begins_while_its_editor_is_open_has_not_changed() {
    let browser = Browser::of(simulated_api(CONFIG), &WebOptions::default(), "");
    create(&browser, &[("sa", &field(browser.api.clock.now() + TimeDelta::minutes(5)))]).await;
    let open = editor_of(&browser, &only(&browser)).await.with(&[("comment", "mine")]);

    tokio::time::sleep(std::time::Duration::from_secs(360)).await;
    assert_eq!(browser.silences(State::Active).len(), 1);
    assert_eq!((open.send(&browser).await.status, &*only(&browser).comment), (303, "mine"));
}

#[tokio::test]
async fn an_open_editor_does_not_bring_back_a_silence_that_was_ended() {
    let browser = Browser::new();
    create(&browser, &[]).await;
    let open = editor_of(&browser, &only(&browser)).await.with(&[("comment", "mine")]);
    browser.api.silences.expire(only(&browser).id.as_str(), &Default::default()).await.unwrap();

    let refused = open.send(&browser).await;
    assert!(refused.status == 409 && refused.text.contains("has ended") && unexpired(&browser).is_empty());

    form_of(&refused.text, "id=\"ed\"").send(&browser).await;
    assert_eq!(&*only(&browser).comment, "mine");
}

#[tokio::test]
async fn a_form_that_is_loaded_and_saved_again_makes_no_twin() {
    let planned = field(evening(&Browser::new(), 2));
    let begun = field(Browser::new().api.clock.now() - TimeDelta::minutes(30));
    for changes in [
        &[][..],
        &[("sa", &*planned)],
        &[("sa", &*planned), ("repeat", "weekly")],
        &[("repeat", "daily")],
        &[("sa", &*begun), ("repeat", "weekly")],
    ] {
        let browser = Browser::new();
        create(&browser, changes).await;
        let before = unexpired(&browser);

        let page = editor(&browser, NEW).await.with(changes).send_twice(&browser).await;
        assert!(page.contains("exists already,</b> until") && !page.contains(">Undo<"), "{changes:?}: {page}");
        assert_eq!(unexpired(&browser), before);
    }
}

#[tokio::test(start_paused = true)]
async fn a_silence_that_differs_or_comes_later_is_no_twin() {
    let browser = Browser::of(simulated_api(CONFIG), &WebOptions::default(), "");
    create(&browser, &[]).await;
    let differences = [("author", "kofi"), ("comment", "other"), ("v", "B"), ("for", "121m"), ("repeat", "daily")];
    for change in differences {
        let before = unexpired(&browser).len();
        create(&browser, &[change]).await;
        assert!(unexpired(&browser).len() > before, "{change:?}");
    }

    let before = unexpired(&browser).len();
    for (seconds, added) in [(290, 0), (20, 1)] {
        tokio::time::sleep(std::time::Duration::from_secs(seconds)).await;
        create(&browser, &[]).await;
        assert_eq!(unexpired(&browser).len(), before + added);
    }
}

#[tokio::test]
async fn a_small_change_makes_another_silence() {
    let [at_ten, later] = [0, 3].map(|minutes| field(evening(&Browser::new(), 2) + TimeDelta::minutes(minutes)));
    for (same, name, values) in [
        (("an", "ticket"), "av", ["T-9", "T-10"]),
        (("repeat", "never"), "for", ["5m", "9m"]),
        (("repeat", "daily"), "for", ["5m", "9m"]),
        (("d", "x"), "ea", [&*at_ten, &*later]),
        (("repeat", "never"), "sa", [&*at_ten, &*later]),
        (("repeat", "weekly"), "sa", [&*at_ten, &*later]),
    ] {
        let browser = Browser::new();
        for value in values {
            let before = unexpired(&browser).len();
            create(&browser, &[same, (name, value)]).await;
            assert!(unexpired(&browser).len() > before, "{same:?} {name} {value}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn the_same_fixed_end_is_a_twin_however_late_it_is_saved() {
    let browser = Browser::of(simulated_api(CONFIG), &WebOptions::default(), "");
    let end = field(evening(&browser, 2));
    for _ in 0..2 {
        create(&browser, &[("d", "x"), ("ea", &end)]).await;
        tokio::time::sleep(std::time::Duration::from_secs(3_600)).await;
    }
    only(&browser);
}

#[tokio::test]
async fn starting_now_is_no_twin_of_a_silence_that_begins_in_minutes() {
    let browser = Browser::new();
    create(&browser, &[("sa", &*field(browser.api.clock.now() + TimeDelta::minutes(4)))]).await;
    create(&browser, &[]).await;
    assert_eq!(unexpired(&browser).len(), 2);
}

#[tokio::test]
async fn a_silence_for_a_colleague_leaves_the_remembered_name() {
    let browser = Browser::new();
    let name = || browser.cookies.borrow().iter().find(|(name, _)| name == "carillon_author").unwrap().1.clone();
    create(&browser, &[]).await;

    create(&browser, &[("author", "kofi")]).await;
    assert_eq!(name(), "mira");
    create(&browser, &[("author", "kofi"), ("me", "1")]).await;
    assert_eq!(name(), "kofi");
}

#[tokio::test]
async fn a_name_of_spaces_is_refused_and_the_note_is_kept() {
    let browser = Browser::new();
    browser.post_labels(&[&[("alertname", "A")]]).await;

    let fields = [("author", "  "), ("note", "on my way"), ("sure", "1")];
    let page = press(&browser, "/silences/acknowledge?filter=alertname%3DA", &fields).await.text;
    assert!(page.contains("Your name is missing") && page.contains("value=\"on my way\""), "{page}");
}

#[tokio::test]
async fn undo_restores_a_pending_silence_beside_another_with_its_author_and_start() {
    let browser = Browser::new();
    let start = ("sa", "2096-01-03T22:00");
    create(&browser, &[start]).await;
    let end = form_of(&browser.page(&format!("/silences/{}/expire", only(&browser).id)).await, "method=\"post\"");
    let ended = end.send_twice(&browser).await;

    create(&browser, &[start, ("v", "B"), ("comment", "other")]).await;
    undo(&ended).send(&browser).await;
    assert_eq!(unexpired(&browser).len(), 2);
}

#[tokio::test]
async fn end_finds_a_pending_silence_that_was_replaced_and_changed_again() {
    let browser = Browser::new();
    create(&browser, &[("sa", "2096-01-03T22:00")]).await;
    let end = form_of(&browser.page(&format!("/silences/{}/expire", only(&browser).id)).await, "method=\"post\"");

    for change in [("v", "B"), ("comment", "other")] {
        editor_of(&browser, &only(&browser)).await.with(&[change]).send(&browser).await;
    }
    assert_refused_for(&end.send(&browser).await, "was replaced meanwhile", &only(&browser));
}

#[tokio::test]
async fn a_later_page_of_silences_links_to_the_one_before() {
    let browser = Browser::new();
    for comment in ["first", "second"] {
        create(&browser, &[("comment", comment)]).await;
    }

    assert!(!browser.page("/silences").await.contains(">Previous<"));
    assert!(browser.page("/silences?skip=1").await.contains("skip=0\" rel=\"prev\">Previous<"));
}

#[tokio::test]
async fn selected_alerts_and_edits_make_no_twins_either() {
    let browser = Browser::new();
    browser.post_labels(&[&[("alertname", "A"), ("x", "1")], &[("alertname", "B"), ("y", "2")]]).await;
    let picks: Vec<_> = browser.api.alerts.snapshot().iter().map(|alert| alert.fingerprint().to_string()).collect();
    let path = format!("/silences/new?comment=c&pick={}", picks.join("&pick="));
    assert!(editor(&browser, &path).await.send_twice(&browser).await.contains("2 silences created"));
    assert!(editor(&browser, &path).await.send_twice(&browser).await.contains("exists already"));
    assert_eq!(unexpired(&browser).len(), 2);

    let browser = Browser::new();
    create(&browser, &[("v", "B")]).await;
    let edit = editor_of(&browser, &only(&browser)).await.with(&[("v", "A")]);
    create(&browser, &[]).await;
    assert!(edit.send(&browser).await.text.contains("an equal silence</a> exists already"));
}

#[tokio::test]
async fn only_the_preset_line_of_a_blank_form_is_dropped_if_it_stays_empty() {
    for (path, expected) in [
        ("/silences/new?comment=c", r#"instance="db-77",env="""#),
        (
            "/silences/new?comment=c&filter=alertname%3D%22%22&filter=a%3Db",
            r#"alertname="",a="b",instance="db-77",env="""#,
        ),
    ] {
        let browser = Browser::new();
        let mut form = editor(&browser, path).await;
        for (name, value) in [("instance", "db-77"), ("env", "")] {
            let index = form.1.iter().filter(|(field, _)| field == "n").count().to_string();
            let line = [("on", &*index), ("n", name), ("o", "="), ("v", value)];
            form.1.extend(line.map(|(field, text)| (field.to_owned(), text.to_owned())));
        }

        form.send_twice(&browser).await;
        assert_eq!(browser.silences(State::Active), [expected]);
    }
}

#[track_caller]
fn assert_refused_for(reply: &Reply, words: &str, successor: &Silence) {
    let is_linked = reply.text.contains(&format!("silences/{}\"", successor.id));
    assert!(reply.status == 409 && reply.text.contains(words) && is_linked, "{} {}", reply.status, reply.text);
}

#[tokio::test]
async fn buttons_of_a_replaced_silence_change_nothing_and_link_to_its_successor() {
    for (start, names) in [("", &["B", "C"][..]), ("2096-01-03T22:00", &["B"][..])] {
        let browser = Browser::new();
        let created = editor(&browser, NEW).await.with(&[("sa", start)]).send_twice(&browser).await;
        let confirmation = format!("/silences/{}/expire", only(&browser).id);
        let mut buttons = vec![undo(&created), form_of(&browser.page(&confirmation).await, "method=\"post\"")];
        if start.is_empty() {
            buttons.push(button(&browser, "/silences", "Extend 2 h").await);
        }

        for &name in names {
            editor_of(&browser, &only(&browser)).await.with(&[("v", name)]).send_twice(&browser).await;
            let successor = only(&browser);
            assert_refused_for(&browser.get(&confirmation).await, "was replaced meanwhile", &successor);
            for button in &buttons {
                assert_refused_for(&button.send(&browser).await, "was replaced meanwhile", &successor);
            }
            assert_eq!(only(&browser), successor);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn an_old_button_does_not_claim_to_have_ended_what_a_colleague_has() {
    let browser = Browser::of(simulated_api(CONFIG), &WebOptions::default(), "");
    let end = undo(&editor(&browser, NEW).await.send_twice(&browser).await);
    browser.api.silences.expire(only(&browser).id.as_str(), &Default::default()).await.unwrap();

    tokio::time::sleep(std::time::Duration::from_secs(90)).await;
    assert!(end.send_twice(&browser).await.contains("had already ended"));
}

#[tokio::test]
async fn hand_back_and_its_undo_change_nothing_after_a_colleague_has_taken_over() {
    const PATH: &str = "/silences/acknowledge?filter=alertname%3DA";

    for is_handed_back in [false, true] {
        let browser = Browser::new();
        browser.post_labels(&[&[("alertname", "A")]]).await;
        press(&browser, PATH, &[("author", "mira")]).await;
        let mut old = button(&browser, "/silences", "Hand back").await;
        if is_handed_back {
            old = undo(&old.send_twice(&browser).await);
        }

        press(&browser, PATH, &[("author", "kofi"), ("take", "1"), ("sure", "1")]).await;
        let successor = only(&browser);
        assert_refused_for(&old.send(&browser).await, "kofi</bdi> has taken over", &successor);
        assert_eq!(only(&browser), successor);
    }
}

#[tokio::test]
async fn an_old_editor_follows_its_silence_to_a_new_id() {
    let browser = Browser::new();
    create(&browser, &[]).await;
    let open = editor_of(&browser, &only(&browser)).await.with(&[("v", "db-33")]);
    open.send(&browser).await;

    let refused = open.with(&[("v", "db-3")]).send(&browser).await;
    assert_refused_for(&refused, "has changed meanwhile", &only(&browser));
    form_of(&refused.text, "id=\"ed\"").send(&browser).await;
    assert_eq!(browser.silences(State::Active), ["alertname=\"db-3\""]);
}

#[tokio::test]
async fn a_copy_has_no_author_in_a_browser_that_remembers_none() {
    let browser = Browser::new();
    create(&browser, &[]).await;
    let old = only(&browser);
    browser.api.silences.expire(old.id.as_str(), &Default::default()).await.unwrap();
    browser.cookies.borrow_mut().clear();

    let form = form_of(&browser.page(&format!("/silences/{}/edit", old.id)).await, "id=\"ed\"");
    assert!(form.1.contains(&("author".to_owned(), String::new())), "{:?}", form.1);
}

#[tokio::test]
async fn a_time_that_cannot_be_used_is_refused() {
    let browser = Browser::new();
    for (changes, complaint) in [
        (&[("sa", "2020-01-01T22:00")][..], "The start has passed"),
        (&[("sa", "2020-01-01T22:00"), ("comment", "EVERY! day 01:00-02:00 UTC")], "The start has passed"),
        (&[("tz", "Europe/Berlin"), ("sa", "2036-03-30T02:30")], "There is no 2036-03-30 02:30"),
    ] {
        let refused = editor(&browser, NEW).await.with(changes).send(&browser).await;
        assert!(refused.status == 422 && refused.text.contains(complaint), "{}", refused.text);
    }
}

#[tokio::test]
async fn the_morning_follows_the_start_and_an_end_typed_without_the_script_counts() {
    // The start is on a Tuesday.
    for (changes, end) in [
        (&[("d", "morning")][..], "2096-01-04T08:00"),
        (&[("d", "monday")], "2096-01-09T08:00"),
        (&[("shown_end", "2030-01-01T00:00"), ("ea", "2096-02-01T00:00")], "2096-02-01T00:00"),
    ] {
        let browser = Browser::new();
        create(&browser, &[&[("sa", "2096-01-03T22:00")], changes].concat()).await;
        assert_eq!(field(only(&browser).ends_at), end);
    }
}

#[tokio::test]
async fn the_copy_of_a_silence_that_was_ended_early_lasts_two_hours() {
    for start in ["", "2096-01-03T22:00"] {
        let browser = Browser::new();
        create(&browser, &[("sa", start), ("d", "8h")]).await;
        let old = only(&browser);
        browser.api.silences.expire(old.id.as_str(), &Default::default()).await.unwrap();

        editor_of(&browser, &old).await.send(&browser).await;
        let copy = only(&browser);
        assert_eq!(((copy.ends_at - copy.starts_at).num_seconds() + 30) / 60, 120);
    }
}

#[tokio::test]
async fn without_the_script_lines_that_match_other_alerts_are_previewed_before_they_are_saved() {
    let browser = Browser::new();
    let alert = |name, host| [("alertname", name), ("host", host)];
    browser.post_labels(&[&alert("A", "1"), &alert("A", "2"), &alert("B", "1")]).await;
    let without_script = |page: &str| {
        let previewed = attribute(page.split("name=\"previewed\"").nth(1).unwrap(), "value").unwrap();
        form_of(page, "id=\"ed\"").with(&[("author", "mira"), ("previewed", &previewed), ("on", "0")])
    };

    let shown = without_script(&browser.page(&format!("{NEW}&filter=host%3D1")).await).send(&browser).await;
    assert!(shown.text.contains("Silences 2 alerts now") && unexpired(&browser).is_empty());
    assert_eq!(without_script(&shown.text).send(&browser).await.status, 303);
}

#[tokio::test]
async fn the_preview_shows_an_outer_blank_and_does_not_call_a_negation_everything() {
    let browser = Browser::new();
    browser.post_labels(&[&[("alertname", "A"), ("host", "a")], &[("alertname", "B"), ("host", "b")]]).await;

    let blank = browser.page("/silences/new?on=0&n=host&o=%3D&v=a+").await;
    assert!(blank.contains("&quot;a &quot;") && blank.contains("ends with a blank. Did you mean"), "{blank}");

    let negation = [("n", "host"), ("o", "!="), ("v", "a")];
    let refused = editor(&browser, NEW).await.with(&negation).send(&browser).await.text;
    assert!(refused.contains("very wide") && !refused.contains("every alert") && !refused.contains("everything"));
}

#[tokio::test]
async fn a_search_reads_annotations_and_links_to_expired_silences() {
    let browser = Browser::new();
    create(&browser, &[("an", "ticket"), ("av", "OPS-17")]).await;
    assert!(browser.page("/silences?filter=ops-17").await.contains("1 of 1 active silence"));

    browser.api.silences.expire(only(&browser).id.as_str(), &Default::default()).await.unwrap();
    let page = browser.page("/silences?filter=mira").await;
    assert!(page.contains("filter=mira\">Show 1 expired silence</a>"), "{page}");
}

#[tokio::test(start_paused = true)]
async fn a_second_tap_on_a_hanging_test_sends_nothing_and_any_node_shows_the_result() {
    let browser = Browser::new();
    let sent = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&sent);
    let run: TestReceiver = Arc::new(move |receiver, _| {
        counter.fetch_add(1, Ordering::SeqCst);
        Box::pin(async move {
            tokio::time::sleep(std::time::Duration::from_secs(10)).await;
            let message = "no answer in time".to_owned();
            let outcome = TestOutcome::Failed;
            let attempt = TestAttempt { integration: "webhook", index: 0, attempt: 1, outcome, message, seconds: 10.0 };
            Ok(TestReport { receiver, attempts: vec![attempt] })
        })
    });
    browser.api.enable_receiver_tests(ReceiverTests { open: true, run });

    let tap = button(&browser, "/status/test?receiver=default", "Send a test").await;
    assert!(tokio::time::timeout(std::time::Duration::from_secs(3), tap.send(&browser)).await.is_err());
    let result = resolved(&tap.0, &tap.send(&browser).await.location.unwrap());
    assert!(browser.page(&result).await.contains("Resolve the test"));
    assert!(other_node(&browser).page(&result).await.contains("no answer in time"));
    assert_eq!(sent.load(Ordering::SeqCst), 1);

    let forged = result.replace("receiver=default", "receiver=team-web");
    assert!(!browser.page(&forged).await.contains("no answer in time"));

    press(&browser, "/status/test", &[("receiver", "default")]).await;
    assert_eq!(sent.load(Ordering::SeqCst), 2, "a new page sends a new test");
}

#[tokio::test]
async fn an_annotation_that_would_be_lost_is_an_error() {
    for (pairs, error) in [
        (&[("", "T-1")][..], Some("The annotation “T-1” has no name")),
        (&[("a", "1"), (" a ", "2")], Some("Two annotations have the name “a”")),
        (&[("a", "1"), (" ", " "), ("b", "")], None),
    ] {
        let browser = Browser::new();
        let mut form = editor(&browser, NEW).await;
        let typed = pairs.iter().flat_map(|(name, value)| [("an", *name), ("av", *value)]);
        form.1.extend(typed.map(|(field, text)| (field.to_owned(), text.to_owned())));

        let reply = form.send(&browser).await;
        let Some(error) = error else {
            assert_eq!(Vec::from_iter(only(&browser).annotations.keys()), ["a", "b"]);
            continue;
        };
        assert!(reply.text.contains(error) && unexpired(&browser).is_empty(), "{}", reply.text);
        assert!(pairs.iter().all(|(_, value)| reply.text.contains(&format!("name=\"av\" value=\"{value}\""))));
    }
}

#[tokio::test]
async fn the_list_shortens_a_long_expression_and_quotes_an_empty_value() {
    let browser = Browser::new();
    let hosts = Vec::from_iter((0..40).map(|n| format!("host-{n}"))).join("|");
    let path = format!("/silences/new?comment=c&filter=host%3D~%22{}%22&filter=env!%3D%22%22", escaped(&hosts));
    assert_eq!(editor(&browser, &path).await.send(&browser).await.status, 303);

    let list = browser.page("/silences").await;
    assert!(list.contains("<bdi>host-0|host-1 or 38 more</bdi>") && list.contains("env!=</i><bdi>&quot;&quot;<"));
    assert!(browser.page(&format!("/silences/{}", only(&browser).id)).await.contains(&format!("<bdi>{hosts}<")));
}

#[tokio::test]
async fn status_shows_a_failed_test_until_one_is_delivered() {
    let config = "{route: {receiver: r}, receivers: [{name: r, webhook_configs: [{url: 'http://127.0.0.1:1/'}]}]}";
    let browser = Browser::of(crate::web::api::testing::api(config), &WebOptions::default(), "");
    let tests = AtomicUsize::new(0);
    let run: TestReceiver = Arc::new(move |receiver, _| {
        let (outcome, message) = match tests.fetch_add(1, Ordering::SeqCst) {
            0 => (TestOutcome::Failed, "unexpected status code 403".to_owned()),
            _ => (TestOutcome::Sent, String::new()),
        };
        let attempt = TestAttempt { integration: "webhook", index: 0, attempt: 1, outcome, message, seconds: 0.0 };
        Box::pin(async move { Ok(TestReport { receiver, attempts: vec![attempt] }) })
    });
    browser.api.enable_receiver_tests(ReceiverTests { open: true, run });

    for texts in [["test failed", "test: answered 403"], ["1 failed before", "test: delivered"]] {
        press(&browser, "/status/test", &[("receiver", "r")]).await;
        let page = browser.page("/status").await;
        assert!(texts.iter().all(|text| page.contains(text)), "{page}");
    }
}
