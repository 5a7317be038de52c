//! The editor's preview: the alerts that the form matches now, and the effect of each line.

use std::collections::BTreeSet;

use crate::{
    alert::{
        Labels,
        matcher::{MatchOp, Matcher, ParseMode, PatternBudget},
        own::spares,
    },
    base::clock::Time,
    pipeline::dispatch::Dispatcher,
    state::silence::{self, Schedule, SilenceId, Window},
    web::ui::{
        address::escaped,
        changes::{
            heartbeats,
            lines::{Line, Lines},
        },
        context::Context,
        html::{Breakable, Html, Shown, count, cut, html, join, label, number},
        request::PageRequest,
        severities::{SeverityCounts, level_icon},
        shared::{distinct::Names, forecast::Forecast, receivers, silence_text::silence_summary},
        snapshot::{ShownAlert, Snapshot},
        times::minutes,
    },
};

/// The maximum number of alerts that the preview lists openly.
const SHOWN: usize = 8;
/// The maximum number of matching alerts for which the others are in a fold. Beyond it, a link leads to them.
const FOLDED_MAX: usize = 200;

/// The preview of the editor's form, for `preview.html`.
#[derive(Default)]
pub struct Preview {
    /// A summary such as `Silences 3 alerts now`.
    pub headline: String,
    pub severities: Vec<(Html, String)>,
    pub already: Option<Html>,
    /// The listed alerts, each as severity icon, name and distinguishing labels.
    pub alerts: Vec<(Html, Html, Html)>,
    /// A text that counts the alerts after the first [`SHOWN`].
    pub more: Option<String>,
    /// Those further alerts, unless there are too many.
    pub folded: Vec<(Html, Html, Html)>,
    /// The URL of the list of all matching alerts. `None` if no filter selects exactly those.
    pub list: Option<String>,
    pub receivers: Html,
    pub end: Html,
    /// A short text on when the silence ends, which is shown beside the save button.
    pub end_short: Html,
    /// The silence's end in the format of a `datetime-local` input, for the page's script.
    pub end_field: String,
    pub warnings: Vec<Html>,
    /// Errors that prevent saving.
    pub blocks: Vec<Html>,
    /// If the form matches so much that it needs a confirmation, a sentence that says how much.
    pub too_wide: Option<&'static str>,
    /// A hash of the alerts that the form matches, or 0 for none.
    pub matched: u64,
    /// The effect of each matcher line as text, for the script.
    pub effects: Vec<String>,
}

/// The start and end of the form's silence, as far as they are valid, and its schedule.
#[derive(Clone, Copy, Default)]
pub struct Times {
    /// The start, or `None` for now.
    pub start: Option<Time>,
    pub end: Option<Time>,
    pub schedule: Option<Schedule>,
    /// Whether the comment makes the silence an acknowledgement, which is extended while its alerts fire.
    pub is_acknowledgement: bool,
}

/// The alerts that the form matches and the effect of each line, from one pass over all alerts.
struct Tally<'s> {
    matching: Vec<&'s ShownAlert>,
    /// For each matcher of the form, a number of alerts that shows its effect. A ticked matcher counts the alerts that
    /// only it excludes. An unticked one counts the alerts that the silence would still match if it were ticked.
    by_line: Vec<usize>,
}

impl Preview {
    /// Builds the preview of a silence with the matchers in `lines`, and notes on each matcher its effect or its error.
    /// `own` is the silence being edited, whose alerts do not count as already silenced.
    pub fn of(
        cx: &Context<'_>,
        dispatcher: &Dispatcher,
        lines: &mut Lines,
        times: Times,
        own: Option<&SilenceId>,
    ) -> Self {
        let Context { request, snapshot, mode, .. } = *cx;
        let compiled = compile(lines, mode);

        let mut preview = Preview::default();
        preview.describe_times(request, times);
        if lines.is_blank() {
            preview.headline = "No labels yet".to_owned();
            return preview;
        }

        let chosen = lines.chosen().count();
        if lines.errors().next().is_some() || chosen == 0 {
            preview.headline =
                if chosen == 0 { "No line is ticked".to_owned() } else { "A line cannot be read".to_owned() };
            preview.warnings.extend(lines.errors());
            if chosen == 0 {
                preview.blocks.push(html!("<b>No line is ticked.</b> Tick at least one."));
            }
            return preview;
        }

        let on: Vec<bool> = lines.0.iter().map(|line| line.on).collect();
        let tally = Tally::of(snapshot, &on, &compiled);
        tally.record_effects(request, lines);

        preview.effects = lines.0.iter().map(|line| line.effect.clone()).collect();
        preview.count(cx, &tally, own);
        preview.list = list_url(request, lines, &compiled);
        preview.predict(cx, dispatcher, &tally, times, own);
        preview.warn(snapshot, &tally, lines, &compiled);
        preview
    }

    /// Builds the preview for the case that each of `alerts` gets a silence of its own.
    pub fn of_each(cx: &Context<'_>, dispatcher: &Dispatcher, alerts: Vec<&ShownAlert>, times: Times) -> Self {
        let tally = Tally { matching: alerts, by_line: Vec::new() };
        let mut preview = Preview::default();
        preview.describe_times(cx.request, times);
        preview.count(cx, &tally, None);
        preview.predict(cx, dispatcher, &tally, times, None);
        preview
    }

    fn count(&mut self, cx: &Context<'_>, tally: &Tally<'_>, own: Option<&SilenceId>) {
        let Context { request, snapshot, .. } = *cx;
        let n = tally.matching.len();
        self.matched = tally.matching.iter().fold(0, |sum, alert| sum.wrapping_add(alert.entry.fingerprint().0));
        self.headline = if n == 0 {
            "Silences nothing now".to_owned()
        } else {
            format!("Silences {} now", count(n, "alert", "alerts"))
        };

        let counts: SeverityCounts = tally.matching.iter().map(|alert| &alert.severity).collect();
        let named = counts.named().map(|(severity, n)| {
            (Html::of(level_icon(severity.level())), format!("{} {}", number(n), severity.counted_word()))
        });
        self.severities = named.chain(counts.rest().map(|rest| (Html::default(), rest))).collect();

        let others = |alert: &&&ShownAlert| alert.silenced_by.iter().find(|id| Some(*id) != own).cloned();
        let already: Vec<SilenceId> = tally.matching.iter().filter_map(|alert| others(&alert)).collect();
        if let Some(first) = already.first() {
            let href = request.to(&format!("silences/{}", escaped(first.as_str()))).build();
            let words = snapshot.silences.get(first).map(|silence| silence_summary(silence)).unwrap_or_default();
            let are = if already.len() == 1 {
                "1 of these is".to_owned()
            } else {
                format!("{} of these are", number(already.len()))
            };
            self.already = Some(html!("{} already silenced, by <a href=\"{}\">{}</a>.", are, href, words));
        }

        let shown = tally.matching.iter().take(if n > FOLDED_MAX { SHOWN } else { n });
        let labels: Vec<&Labels> = shown.clone().map(|alert| alert.labels()).collect();
        let names = Names::among(&labels);
        self.alerts = shown.map(|alert| listed(alert, &names)).collect();
        self.folded = self.alerts.split_off(n.min(SHOWN));
        self.more = (n > SHOWN).then(|| format!("and {} more", number(n - SHOWN)));

        if let Some(names) = receivers::of_alerts(snapshot, &tally.matching) {
            self.receivers = html!("No longer notified: {}.", names);
        }

        if let Some(warning) = heartbeats::warning(cx, &tally.matching, "This silence") {
            self.warnings.push(warning);
            // On a phone the preview is below the form, and may not have been seen.
            self.end_short.push(html!("<br><a class=\"warn\" href=\"#preview\">Covers a heartbeat</a>"));
        }
    }

    /// Adds to the preview who will be notified after the silence ends. If the silence starts in the future, the
    /// headline becomes "Would silence …".
    fn predict(
        &mut self,
        cx: &Context<'_>,
        dispatcher: &Dispatcher,
        tally: &Tally<'_>,
        times: Times,
        own: Option<&SilenceId>,
    ) {
        let now = cx.request.time.now;
        if times.start.is_some_and(|start| start > now) {
            self.headline = format!("Would silence {} now", count(tally.matching.len(), "alert", "alerts"));
        }

        let Some(end) = times.end.filter(|end| *end > now && !times.is_acknowledgement) else { return };
        let first = Window { starts_at: times.start.unwrap_or(now), ends_at: end };
        let forecast = Forecast::new(cx, dispatcher).ending(own).with_draft(first, times.schedule);
        self.end = html!("{} {}", self.end, forecast.text(&tally.matching, end));
    }

    /// Describes the start and end in words, because the browser may format date fields differently from the page.
    fn describe_times(&mut self, request: &PageRequest, Times { start, end, schedule, is_acknowledgement }: Times) {
        let Some(end) = end else { return };
        let time = &request.time;
        let start = start.filter(|start| *start > time.now);

        let begins =
            start.map(|start| html!("Begins <b>{}</b>, in {}. ", time.short(start), minutes(start - time.now)));
        let long = minutes(end - start.unwrap_or(time.now));
        self.end_short = html!("{}, until {}", long, time.short(end));
        let ends = if schedule.is_some() { "This time it ends" } else { "Ends" };
        self.end = html!("{}{} <b>{}</b>, in {}.", begins, ends, time.short(end), minutes(end - time.now));

        if let Some(schedule) = schedule {
            self.end_short = Html::of(Shown(&schedule.describe()));
            self.end = html!("Repeats <b>{}</b>. {}", self.end_short, self.end);
        } else if is_acknowledgement {
            self.end.push(" As an acknowledgement it is extended while its alerts fire, for up to 24 h.");
        }

        if end <= time.now {
            self.end = html!("<b class=\"crit\">Ends in the past</b>, {}.", time.clock(end));
            self.end_short = html!("<b class=\"crit\">ends in the past</b>");
        }
    }

    fn warn(&mut self, snapshot: &Snapshot, tally: &Tally<'_>, lines: &Lines, compiled: &[Option<Matcher>]) {
        let chosen: Vec<&Matcher> = lines
            .0
            .iter()
            .zip(compiled)
            .filter(|(line, _)| line.on)
            .filter_map(|(_, matcher)| matcher.as_ref())
            .collect();

        if chosen.iter().all(|matcher| matcher.op().is_equal() && matcher.matches_empty()) {
            self.blocks.push(html!(
                "<b>Every ticked line matches an empty value:</b> the silence would match alerts without these \
                 labels. Tick a more specific line."
            ));
        }

        let all = snapshot.alerts.len();
        let any_name =
            chosen.iter().all(|matcher| ["x", "Zz-9", "🔔 any"].iter().all(|value| matcher.matches_value(value)));
        if any_name || (all > 1 && tally.matching.len() == all) {
            let fits_all = |matcher: &&Matcher| {
                matcher.op().is_equal() && (matcher.name() == "alertname" || matcher.matches_empty())
            };
            let (words, refusal) = if !any_name {
                ("This silences every alert that there is now.", "This silences every alert that there is now.")
            } else if chosen.iter().all(fits_all) {
                ("This matches every alert, also those to come.", "This silences everything.")
            } else {
                ("This matches almost any value, also in alerts to come.", "This silence is very wide.")
            };
            self.too_wide = Some(refusal);
            self.warnings.push(html!("<b>{}</b> Tick a more specific line, or confirm it below.", words));
        } else if tally.matching.is_empty() {
            let similar = chosen.iter().find_map(|matcher| similar(snapshot, matcher));
            let advice = if let Some(line) = lines.chosen().find(|line| line.has_outer_blank()) {
                html!("The value of {} begins or ends with a blank. {}", Shown(&line.name), similar)
            } else if let Some(similar) = similar {
                similar
            } else if chosen.iter().any(|matcher| matcher.value().contains('*')) {
                html!("A pattern needs the operator =~, and .* for any text.")
            } else {
                html!("That is fine for planned work. Otherwise check the labels.")
            };
            self.warnings.push(html!("<b>No alert matches now.</b> {}", advice));
        }
    }
}

impl<'s> Tally<'s> {
    fn of(snapshot: &'s Snapshot, on: &[bool], compiled: &[Option<Matcher>]) -> Self {
        let mut tally = Tally { matching: Vec::new(), by_line: vec![0; compiled.len()] };
        let lines = || compiled.iter().enumerate().filter_map(|(index, matcher)| Some((index, matcher.as_ref()?)));
        let is_on = |index: usize| on.get(index) == Some(&true);
        let chosen: Vec<Matcher> =
            lines().filter(|(index, _)| is_on(*index)).map(|(_, matcher)| matcher.clone()).collect();

        for alert in snapshot.alerts.iter().filter(|alert| !spares(&chosen, alert.labels())) {
            let mut failing = None;
            let mut failures = 0;
            for (index, matcher) in lines().filter(|(index, _)| is_on(*index)) {
                if !silence::matches(matcher, alert.labels()) {
                    failing = Some(index);
                    failures += 1;
                    if failures == 2 {
                        break;
                    }
                }
            }

            match (failures, failing) {
                (0, _) => {
                    tally.matching.push(alert);
                    for (index, matcher) in lines().filter(|(index, _)| !is_on(*index)) {
                        if silence::matches(matcher, alert.labels()) {
                            tally.by_line[index] += 1;
                        }
                    }
                }
                (1, Some(index)) => tally.by_line[index] += 1,
                _ => {}
            }
        }

        tally.matching.sort_by_key(|alert| (alert.severity.rank(), -alert.starts_at.timestamp_millis()));
        tally
    }

    /// Notes on each matcher in `lines` how ticking or unticking it would change the number of silenced alerts.
    fn record_effects(&self, request: &PageRequest, lines: &mut Lines) {
        let matching = self.matching.len();
        // A silence for selected alerts needs all its lines, to keep later alerts out.
        let is_exact = lines.chosen().any(Line::limits_label_names);
        let may_lose_a_line = matching > 0 && lines.chosen().count() > 1 && !is_exact;

        for (line, &own) in lines.0.iter_mut().zip(&self.by_line) {
            line.effect = match line.on {
                _ if line.error.is_some() => String::new(),
                true if request.user.rights.depend_on(&line.name) => "your rights need it".to_owned(),
                true if own == 0 && may_lose_a_line => "not needed now".to_owned(),
                true if own == 0 => String::new(),
                true => format!("would be {} without it", number(matching + own)),
                false if line.is_empty_name() => "left out".to_owned(),
                false if own == matching => "no difference".to_owned(),
                false => format!("narrows to {}", number(own)),
            };
        }
    }
}

/// Compiles each line into a matcher. An invalid line gives `None`, and its error is recorded in the line.
fn compile(lines: &mut Lines, mode: ParseMode) -> Vec<Option<Matcher>> {
    let mut budget = PatternBudget::default();
    let mut compiled = Vec::with_capacity(lines.0.len());
    for line in &mut lines.0 {
        match line.compile(mode, &mut budget) {
            Ok(matcher) => compiled.push(Some(matcher)),
            Err(error) => {
                line.error = Some(error);
                compiled.push(None);
            }
        }
    }
    compiled
}

/// Returns the URL of the list that the ticked `lines` filter. `None` if one limits the label names, as no filter can.
fn list_url(request: &PageRequest, lines: &Lines, compiled: &[Option<Matcher>]) -> Option<String> {
    if lines.chosen().any(Line::limits_label_names) {
        return None;
    }

    let chosen = lines.0.iter().zip(compiled).filter(|(line, _)| line.on).filter_map(|(_, matcher)| matcher.as_ref());
    Some(chosen.fold(request.to("alerts"), |to, matcher| to.with("filter", &matcher.to_string())).build())
}

fn listed<'l>(alert: &'l ShownAlert, names: &Names<'l>) -> (Html, Html, Html) {
    let name = if alert.name().is_empty() { "no name" } else { alert.name() };
    (alert.severity.mark(), html!("<bdi>{}</bdi>", Breakable(name)), names.html(alert.labels()))
}

/// Suggests completions for the value of an `=` matcher: label values of firing alerts that contain it, such as `db-1`
/// for `db`. Returns `None` if no label value contains it, or if an alert has exactly that value.
fn similar(snapshot: &Snapshot, matcher: &Matcher) -> Option<Html> {
    if matcher.op() != MatchOp::Equal || matcher.value().is_empty() {
        return None;
    }

    let wanted = matcher.value().trim().to_lowercase();
    let values: BTreeSet<&str> =
        snapshot.alerts.iter().filter_map(|alert| alert.labels().get(matcher.name())).collect();
    let like = values.iter().filter(|value| value.to_lowercase().contains(&wanted)).take(3);
    let like = join(like.map(|value| Html::of(label(matcher.name(), &cut(value, 80)))), " or ");

    (!like.is_empty() && !values.contains(matcher.value())).then(|| html!("Did you mean {}?", like))
}
