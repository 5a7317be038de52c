//! What Why says about the lives of the mirror is what the receivers got.

use carillon::alert::Labels;
use serde_json::Value;

use super::{
    life::{ALERTS, GROUP_INTERVAL, Life, Setting, Step},
    play::{self, Course, TURNS},
    stage::{BEAT, Player, Stage},
};
use crate::{alertmanager::Differences, child, process::wall_of, scenario::Ms, twin::destinations::Delivery};

#[test]
fn why_gives_each_firing_its_real_time_or_a_true_reason() {
    let seeds = crate::number("CARILLON_SEEDS").unwrap_or(crate::width(60));
    let counts = child::on_all_processors((0..seeds).collect(), check);
    let [times, reasons, forecasts] = [0, 1, 2].map(|kind| counts.iter().map(|one| one[kind]).sum::<usize>());
    println!("{seeds} lives: {times} times, {reasons} reasons and {forecasts} forecasts");
    assert!(times > 0 && reasons > 0 && forecasts > 0);
}

fn moment(text: &str) -> Ms {
    wall_of(text.parse().unwrap()).max(0).cast_unsigned()
}

/// Returns how many times, reasons and forecasts were compared.
fn check(seed: u64) -> [usize; 3] {
    let mut life = Life::calm(seed);
    life.settings.extend([Setting::Decisions]);
    let (timeline, models) = play::lead(&life, Differences::ALL);
    let mut stage = Stage::new(&life, Player::Carillon);
    for (at, step) in &timeline.steps {
        stage.wait(at - stage.now);
        stage.take(*step);
    }
    // The last step has had all its effects then, so nothing else happens after the forecasts.
    stage.wait(if matches!(timeline.steps.last(), Some((_, Step::Expire(_) | Step::Answer(..)))) {
        play::RETRIES
    } else {
        BEAT
    });
    let paths: [String; ALERTS.len()] = std::array::from_fn(|alert| {
        let labels = stage.around.life.problems[alert].labels(0);
        format!("/why/{}", labels.iter().collect::<Labels>().fingerprint())
    });
    let (asked_at, pages) = (stage.now, stage.pages(paths.clone()));
    stage.wait(3 * GROUP_INTERVAL);
    let deliveries = stage.around.destinations.deliveries.lock().clone();
    let (end, answers) = (stage.now, stage.pages(paths.map(|path| path + "?format=json")));

    let mut counts = [0; 3];
    for (alert, (page, answer)) in pages.iter().zip(answers).enumerate() {
        let got: Vec<&Delivery> =
            deliveries.iter().filter(|one| one.alerts.iter().any(|said| said.alert.0 == alert && said.fires)).collect();
        let answer: Value = serde_json::from_str(&answer).unwrap_or_default();
        let about = format!("seed {seed}, {}: {answer:#}\n{:?}\n{got:?}", ALERTS[alert], timeline.steps);
        let fates = answer["firings"].as_array().cloned().unwrap_or_default();
        let start = |fate: &Value| moment(fate["startsAt"].as_str().unwrap());
        for index in ['0', '1'] {
            let fates: Vec<&Value> =
                fates.iter().filter(|fate| fate["integration"] == format!("webhook[{index}]")).collect();
            let sent: Vec<Ms> = got.iter().filter(|one| one.url.ends_with(index)).map(|one| one.sent).collect();
            assert!(
                sent.first().is_none_or(|at| fates.first().is_some_and(|first| start(first) <= at + BEAT)),
                "a firing is missing; {about}"
            );
            for (place, fate) in fates.iter().enumerate() {
                let span = start(fate)..fates.get(place + 1).map_or(end, |next| start(next));
                let real = sent.iter().find(|at| span.contains(at));
                if let Some(said) = fate["notifiedAt"].as_str().map(moment) {
                    assert!(
                        said >= end || real.is_some_and(|real| real.abs_diff(said) < BEAT),
                        "{fate} is the wrong time; {about}"
                    );
                    counts[0] += 1;
                } else {
                    let had_it = sent.first().is_some_and(|at| *at < span.start);
                    assert!(
                        real.is_none()
                            && is_true(fate["reason"].as_str().unwrap(), &life, &models[0], alert, span, had_it),
                        "{fate} is the wrong reason; {about}"
                    );
                    counts[1] += 1;
                }
            }
        }
        let forecast = page.split_once("If nothing else changes").and_then(|(_, rest)| rest.split("</p>").next());
        let forecast =
            forecast.filter(|text| !text.contains("currently fails")).and_then(|text| text.split('"').nth(1));
        if let Some(said) = forecast.map(moment).filter(|said| said + TURNS < end) {
            assert!(
                got.iter().any(|one| (said - BEAT..said + TURNS).contains(&one.sent)),
                "at {asked_at}, the forecast was {said}; {about}"
            );
            counts[2] += 1;
        }
    }
    counts
}

/// Whether the model's flushes during the firing bear the reason out.
fn is_true(reason: &str, life: &Life, model: &Course, alert: usize, span: std::ops::Range<Ms>, had_it: bool) -> bool {
    let views = model.views.range(span.start + BEAT..span.end.max(span.start + BEAT)).map(|(_, views)| views[alert]);
    let mut flushes = views
        .skip_while(|view| view.fires != Some(true))
        .take_while(|view| view.fires == Some(true))
        .filter(|view| view.is_flushed);
    let says = |words: &[&str]| words.iter().any(|word| reason.contains(word));
    if says(&["silenced by", "inhibited by"]) {
        flushes.any(|view| view.is_muted)
    } else if says(&["muted by"]) {
        life.has(Setting::QuietHours)
    } else if says(&["delivery failed", "back-off"]) {
        life.steps.iter().any(|step| matches!(step, Step::Answer(..)))
    } else if says(&["checked"]) {
        flushes.next().is_none()
    } else {
        says(&["still had it"]) && had_it
    }
}
