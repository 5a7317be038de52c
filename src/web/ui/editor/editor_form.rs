//! The fields of the silence editor: their defaults, and turning them into a draft. The matchers are in `lines`.

use chrono::{Datelike as _, NaiveDateTime, TimeDelta, Weekday};

use super::{
    duration,
    preview::{Preview, Times},
    repeat::{self, Repeat},
    subject::Subject,
    untouched,
};
use crate::{
    alert::Fingerprint,
    base::clock::{Time, delta},
    go::text::format_prometheus_duration,
    pipeline::dispatch::Dispatcher,
    state::silence::{ACK_PREFIX, Draft, Schedule, Silence},
    web::ui::{
        address::Pairs,
        changes::{
            group_scopes::GroupScopes,
            lines::Lines,
            selection::{self, Coverage, SELECTED_MAX, Scope},
            twins::Fixed,
        },
        context::Context,
        html::{self, Html, Shown, html},
        request::PageRequest,
        shared::naming::alert_summary,
        snapshot::{ShownAlert, Snapshot},
        times::LocalTime,
    },
};

/// The preset durations of the field `d`, each as value, label and number of minutes.
const LENGTHS: [(&str, &str, i64); 4] =
    [("30m", "30 min", 30), ("1h", "1 h", 60), ("2h", "2 h", 120), ("8h", "8 h", 480)];
/// The choices of the field `d` that end at the first 08:00 after the start, each as value, label and weekday.
const MORNINGS: [(&str, &str, Option<Weekday>); 2] =
    [("morning", "until 08:00", None), ("monday", "until Mon 08:00", Some(Weekday::Mon))];
const LENGTH: &str = "2h";
/// The maximum duration that the editor fills in, or accepts as typed text.
const SILENCE_MAX: TimeDelta = TimeDelta::days(3650);

/// The values of the editor's form.
pub struct Form {
    pub lines: Lines,
    /// The selected alerts, if each of them is to get a silence of its own. The form's matchers are then ignored.
    pub each: Vec<Fingerprint>,
    pub scopes: Vec<Scope>,
    /// The introductory sentence, which says where the defaults come from.
    pub lead: Html,
    /// The value of the selected radio button for the silence's duration: a preset from [`LENGTHS`] or
    /// [`MORNINGS`], or `x` for an exact end time.
    pub length: String,
    /// The silence's duration as the user typed it. Unless it is empty, it overrides the selected preset duration.
    pub typed: String,
    pub starts: String,
    pub ends: String,
    pub repeat: Repeat,
    /// The comment as the user edits it. The stored comment of a repeating silence also has its schedule in front.
    pub comment: String,
    pub author: String,
    /// Whether the user has said that `author` is their own name, in place of the one that the browser remembers.
    pub is_own_name: bool,
    pub annotations: Vec<(String, String)>,
    /// Whether the user has confirmed a silence that matches everything.
    pub sure: bool,
    /// The version of the edited silence that the form was filled in from (see `conflict`). Empty for a new silence.
    pub version: String,
}

/// A radio button of the duration.
pub struct Length {
    pub value: &'static str,
    pub text: String,
    /// The silence duration that this button selects, in minutes, for the page's script. It is 0 for a choice with a
    /// fixed end, such as the next morning.
    pub minutes: i64,
    /// When a silence with this duration would end if it started now, for the page's script. Empty for the button that
    /// lets the user enter an exact end.
    pub end: String,
}

impl Form {
    /// Parses a submitted form.
    pub fn read(pairs: &Pairs, request: &PageRequest) -> Self {
        let text = |name: &str| pairs.last(name).unwrap_or_default().to_owned();
        let is_length =
            |text: &str| MORNINGS.iter().any(|known| known.0 == text) || LENGTHS.iter().any(|known| known.0 == text);
        let annotations = pairs.all("an").zip(pairs.all("av")).map(|(name, value)| (name.to_owned(), value.to_owned()));

        // A form that shows a typed duration has no radio button selected. If one is selected now, it is the later
        // choice.
        let shown = pairs.text("shown_for");
        let is_replaced = pairs.has("d") && shown == pairs.text("for");
        let unselected = if shown.is_some() { "x" } else { LENGTH };

        let mut form = Form {
            lines: Lines::read(pairs),
            each: selection::fingerprints(pairs.all("each")),
            scopes: Vec::new(),
            lead: Html::default(),
            length: pairs.text("d").map_or(unselected, |text| if is_length(text) { text } else { "x" }).to_owned(),
            typed: if is_replaced { String::new() } else { text("for").trim().to_owned() },
            starts: text("sa"),
            ends: text("ea"),
            repeat: Repeat::parse(&text("repeat")),
            comment: text("comment"),
            author: request.user.name.clone().unwrap_or_else(|| text("author")),
            is_own_name: pairs.has("me"),
            annotations: annotations.filter(|(name, value)| !name.is_empty() || !value.is_empty()).collect(),
            sure: pairs.has("sure"),
            version: text("version"),
        };

        // Editing the end selects "exact". The script does that in the browser, and without it `shown_end` is sent.
        let is_end_edited = pairs.last("shown_end").is_some_and(|shown| shown != form.ends && !form.ends.is_empty());
        if is_end_edited && shown == pairs.text("for") {
            "x".clone_into(&mut form.length);
            form.typed.clear();
        }
        form
    }

    fn new(request: &PageRequest, lines: Lines) -> Self {
        let mut form = Form {
            lines,
            each: Vec::new(),
            scopes: Vec::new(),
            lead: Html::default(),
            length: LENGTH.to_owned(),
            typed: String::new(),
            starts: String::new(),
            ends: request.time.field(request.time.now + TimeDelta::minutes(120)),
            repeat: Repeat::Never,
            comment: request.query.text("comment").unwrap_or_default().to_owned(),
            author: request.user.name.clone().or_else(|| request.author.clone()).unwrap_or_default(),
            is_own_name: false,
            annotations: Vec::new(),
            sure: false,
            version: String::new(),
        };

        let wanted = request.query.text("for").unwrap_or_default().trim();
        if let Some(length) = duration::parse(wanted).map(delta) {
            form.set_length(&request.time, length, wanted);
        }
        form
    }

    /// A new form for the alerts, the group or the filter in the URL.
    pub fn from_query(cx: &Context<'_>) -> Self {
        let Context { request, snapshot, .. } = *cx;
        let mut form = Form::new(request, Lines::blank());
        if let Some(group) = GroupScopes::of(cx) {
            return Form { lead: group.lead, ..form }.with_scopes(group.scopes);
        }

        let ids = selection::fingerprints(request.query.all("from").chain(request.query.all("pick")));
        let selected: Vec<&ShownAlert> = ids.iter().filter_map(|id| snapshot.find(*id)).collect();
        let source = match *selected {
            [] => {
                (form.lines, form.lead) = Lines::from_query(cx);
                selection::limit_to_rights(cx, &mut form.lines);
                return form;
            }
            [alert] => html!("<b><bdi>{}</bdi></b>", Shown(&alert_summary(alert.labels()))),
            _ => html!("{} selected alerts", selected.len()),
        };

        let scopes = selection::scopes(cx, &selected);
        let have_lines = scopes.iter().all(|scope| scope.coverage.each.is_empty());
        form.lead = html!("From {}.{}", source, if have_lines { " Untick a line to silence more." } else { "" });

        if request.query.all("pick").count() > SELECTED_MAX {
            let text =
                format!("Only the first {SELECTED_MAX} selected alerts are silenced. For more, silence their group.");
            form.lead = html!("<b class=\"crit\">{}</b>", text);
        }
        form.with_scopes(scopes)
    }

    /// Returns the form with `scopes`, and with the matchers of the chosen one.
    fn with_scopes(mut self, scopes: Vec<Scope>) -> Self {
        if let Some(chosen) = scopes.iter().find(|scope| scope.is_chosen) {
            Coverage { lines: self.lines, each: self.each } = chosen.coverage.clone();
        }
        Form { scopes, ..self }
    }

    /// Whether the editor must first ask how widely to silence, because a group has too many alerts to silence one by
    /// one. The form is shown once the user has chosen.
    pub fn needs_scope(&self) -> bool {
        !self.scopes.is_empty() && self.scopes.iter().all(|scope| !scope.is_chosen)
    }

    /// Whether the field of the end counts, and not a duration.
    pub fn has_exact_end(&self) -> bool {
        self.length == "x" && self.typed.is_empty()
    }

    /// Whether the end follows from the start, by a preset or a typed duration.
    fn has_duration(&self) -> bool {
        !self.typed.is_empty() || LENGTHS.iter().any(|(value, ..)| *value == self.length)
    }

    /// Which of the silence's times would be the same if the form were saved later.
    pub fn fixed(&self, time: &LocalTime, subject: &Subject) -> Fixed {
        let start = self.start(time, subject.silence()).ok().flatten();
        let is_planned = start.is_some_and(|start| start > time.now || self.defines_series());
        let has_schedule =
            self.repeat == Repeat::Unchanged || !matches!(Schedule::parse(self.comment.trim()), Ok(None));

        if is_planned || has_schedule {
            Fixed::StartAndEnd
        } else if self.has_duration() {
            Fixed::Length
        } else {
            Fixed::End
        }
    }

    pub fn selected<'s>(&self, snapshot: &'s Snapshot) -> Vec<&'s ShownAlert> {
        self.each.iter().filter_map(|id| snapshot.find(*id)).collect()
    }

    /// Removes the selected alerts that no longer fire, and returns a message if it removed any.
    fn drop_resolved(&mut self, snapshot: &Snapshot) -> Option<Html> {
        let before = self.each.len();
        self.each.retain(|id| snapshot.find(*id).is_some());
        if self.each.len() == before {
            return None;
        }

        if self.each.is_empty() {
            self.lines = Lines::blank();
        }

        let resolved = html::count(before - self.each.len(), "selected alert has", "selected alerts have");
        Some(html!("<b>{} resolved</b> and will not be silenced. Check the form and send it again.", resolved))
    }

    /// Builds the preview of what the form would silence. Also notes on each matcher its error, or how it changes the
    /// number of matching alerts.
    pub fn preview(&mut self, cx: &Context<'_>, dispatcher: &Dispatcher, subject: &Subject) -> Preview {
        let (times, errors) = self.times(cx, subject);
        let mut preview = if self.each.is_empty() {
            Preview::of(cx, dispatcher, &mut self.lines, times, subject.silence().map(|old| &old.id))
        } else {
            Preview::of_each(cx, dispatcher, self.selected(cx.snapshot), times)
        };

        let time = &cx.request.time;
        let start = self.start(time, subject.silence()).ok().flatten();
        if let Ok(end) = self.end(time, start, subject.silence()) {
            let (_, end) = self.on_wall_clock(time, start.unwrap_or(time.now), end);
            preview.end_field = time.field(time.moment_of(end));
        }
        // On a phone the preview is off the screen, so the error is also shown below the times and beside the button.
        let says_so = times.end.is_some_and(|end| end <= time.now) && !self.defines_series();
        if let Some(error) = errors.first()
            && !says_so
        {
            preview.end = html!("<span class=\"crit\">{}</span>", error);
            preview.end_short.clone_from(&preview.end);
        }
        preview.blocks.extend(errors);
        preview
    }

    /// Validates the form, and turns it into a silence that is ready to be saved. On failure it returns all error
    /// messages at once, except that an invalid matcher's message is stored with that matcher.
    pub fn draft(&mut self, cx: &Context<'_>, dispatcher: &Dispatcher, subject: &Subject) -> Result<Draft, Vec<Html>> {
        let source = subject.source();
        let (times, _) = self.times(cx, subject);
        let comment = self.full_comment(subject, times.schedule);

        let mut errors = Vec::from_iter(self.drop_resolved(cx.snapshot));
        if self.comment.trim().is_empty() && self.repeat != Repeat::Unchanged {
            errors.push(html!("<b>A comment is missing.</b> Say why, and where to read more."));
        }
        if self.lines.is_blank() {
            errors.push(html!("<b>The labels are missing.</b> Say what to silence."));
        }
        if self.author.trim().is_empty() {
            errors.push(html!("<b>An author is missing.</b> Who is to be asked about this?"));
        }
        let annotations = untouched::annotations(&self.annotations, source.map(|old| &old.annotations));
        let annotations = annotations.map_err(|error| errors.push(error)).unwrap_or_default();

        let preview = self.preview(cx, dispatcher, subject);
        errors.extend(preview.blocks);
        if !errors.is_empty() || self.lines.errors().next().is_some() {
            return Err(errors);
        }
        if let Some(words) = preview.too_wide
            && !self.sure
        {
            return Err(vec![html!("<b>{}</b> If that is meant, say so below.", words)]);
        }

        Ok(Draft {
            id: subject.silence().map(|old| old.id.to_string()),
            matchers: self.lines.matchers(),
            starts_at: times.start,
            ends_at: times.end,
            created_by: untouched::line(&self.author, source.map(|old| &*old.created_by)),
            comment,
            annotations,
        })
    }

    /// Returns the comment to store in the silence: the user's text, preceded by `schedule` if the silence repeats.
    fn full_comment(&self, subject: &Subject, schedule: Option<Schedule>) -> String {
        let text = untouched::text(&self.comment, subject.comment());
        match (subject, schedule) {
            (Subject::Edit(old) | Subject::Running(old, _), _)
                if schedule == subject.schedule() && subject.comment() == Some(&*text) =>
            {
                old.comment.to_string()
            }
            // The schedule in front marks the silence as a window of its series.
            (Subject::Running(old, _), _) => {
                old.former_schedule().map(|schedule| format!("{schedule} {text}")).unwrap_or(text)
            }
            (_, Some(schedule)) if matches!(Schedule::parse(&text), Ok(None)) => schedule.comment(&text),
            _ => text,
        }
    }

    /// Returns the radio buttons of the duration.
    pub fn lengths(time: &LocalTime) -> Vec<Length> {
        let mut lengths = Vec::from(LENGTHS.map(|(value, text, minutes)| Length {
            value,
            text: text.to_owned(),
            minutes,
            end: time.field(time.now + TimeDelta::minutes(minutes)),
        }));

        lengths.extend(MORNINGS.map(|(value, text, day)| Length {
            value,
            text: text.to_owned(),
            minutes: 0,
            end: time.field(time.next(8, day)),
        }));

        lengths.push(Length { value: "x", text: "exact".to_owned(), minutes: 0, end: String::new() });
        lengths
    }

    /// Returns the form filled in from `silence`, the source of `subject`.
    pub fn of(request: &PageRequest, subject: &Subject, silence: &Silence) -> Self {
        let time = &request.time;
        let mut form = Form {
            repeat: if subject.schedule().is_some() { Repeat::Unchanged } else { Repeat::Never },
            comment: subject.comment().unwrap_or_default().to_owned(),
            author: request.user.name.clone().unwrap_or_else(|| silence.created_by.to_string()),
            annotations: silence.annotations.iter().map(|(name, value)| (name.clone(), value.clone())).collect(),
            ..Form::new(request, Lines::of_matchers(silence.matchers().unwrap_or_default()))
        };

        if subject.silence().is_some() {
            form.set_end(time, silence.ends_at);
            form.starts = time.field(silence.starts_at);
            return form;
        }

        if let Some(schedule) = subject.schedule() {
            form.set_next_window(time, schedule);
        } else if !silence.was_ended() {
            // Ending a silence overwrites its planned length, so the copy of such a one keeps the default.
            let minutes = (((silence.ends_at - silence.starts_at).num_seconds() + 30) / 60).max(1);
            let text = format_prometheus_duration(std::time::Duration::from_secs(60 * minutes.unsigned_abs()));
            form.set_length(time, TimeDelta::minutes(minutes), &text);
        }
        if request.user.name.is_none() {
            form.author = request.author.clone().unwrap_or_default();
        }
        form
    }

    /// Moves the end of `silence` by the query parameter `extend`, if there is one.
    pub fn extend(&mut self, request: &PageRequest, silence: &Silence) {
        if let Some(by) = request.query.text("extend").and_then(duration::parse) {
            self.set_end(&request.time, silence.ends_at + delta(by).min(SILENCE_MAX));
        }
    }

    /// Selects the preset for `length`, or else types it in as `text`.
    fn set_length(&mut self, time: &LocalTime, length: TimeDelta, text: &str) {
        self.set_end(time, time.now + length.min(SILENCE_MAX));
        match LENGTHS.iter().find(|(.., minutes)| length == TimeDelta::minutes(*minutes)) {
            Some((value, ..)) => self.length = (*value).to_owned(),
            None if length <= SILENCE_MAX => self.typed = text.to_owned(),
            None => {}
        }
    }

    /// Fills in the next window of `schedule`. If a choice of Repeat gives that schedule, it is selected, so that other
    /// times give another schedule.
    fn set_next_window(&mut self, time: &LocalTime, schedule: Schedule) {
        let Some(window) = schedule.window_at(time.now) else { return };
        // Only an unchanged series may lack a comment.
        if !self.comment.trim().is_empty() {
            self.repeat = Repeat::giving(schedule, time, window);
        }
        self.set_end(time, window.ends_at);
        if self.repeat.uses_times() || window.starts_at > time.now {
            self.starts = time.field(window.starts_at);
        }
    }

    fn set_end(&mut self, time: &LocalTime, at: Time) {
        self.length = "x".to_owned();
        self.typed.clear();
        self.ends = time.field(at);
    }

    /// Whether the start and end give a series its weekday and times. They may then have passed.
    fn defines_series(&self) -> bool {
        self.repeat.uses_times() && matches!(Schedule::parse(self.comment.trim()), Ok(None))
    }

    /// Returns `start` and `end` in the user's zone. The duration of a series counts on the wall clock, or a change of
    /// the clocks in its first window would go into all the others.
    fn on_wall_clock(&self, time: &LocalTime, start: Time, end: Time) -> (NaiveDateTime, NaiveDateTime) {
        let from = time.local(start);
        if self.defines_series() && self.has_duration() {
            return (from, from.checked_add_signed(end - start).unwrap_or(from));
        }
        (from, time.local(end))
    }

    /// Returns the start of the silence, or `None` for now. `subject` is the edited silence, whose start cannot change
    /// once it has begun.
    fn start(&self, time: &LocalTime, subject: Option<&Silence>) -> Result<Option<Time>, Html> {
        let is_empty = self.starts.trim().is_empty();
        if let Some(old) = subject {
            let has_begun = old.starts_at <= time.now;
            if self.starts == time.field(old.starts_at) || (has_begun && is_empty) {
                return Ok(Some(old.starts_at));
            }
            if has_begun {
                return Err(html!("<b>The start cannot change:</b> the silence began {}.", time.short(old.starts_at)));
            }
        }
        if is_empty {
            return Ok(None);
        }

        let at = read_time(time, &self.starts, "The start is no time; leave it empty for now.")?;
        if at > time.now || self.defines_series() {
            Ok(Some(at))
        } else if time.field(at) == time.field(time.now) {
            // The field has no seconds, so the present minute means now.
            Ok(None)
        } else {
            Err(html!("<b>The start has passed</b>, {}. Leave it empty to begin now.", time.short(at)))
        }
    }

    fn end(&self, time: &LocalTime, start: Option<Time>, subject: Option<&Silence>) -> Result<Time, Html> {
        // The duration of a silence that has begun counts from now.
        let has_begun = subject.is_some_and(|old| old.starts_at <= time.now);
        let from = if has_begun { time.now } else { start.unwrap_or(time.now) };
        if !self.typed.is_empty() {
            return self.typed_end(from);
        }
        if let Some((.., minutes)) = LENGTHS.iter().find(|(value, ..)| *value == self.length) {
            return Ok(from + TimeDelta::minutes(*minutes));
        }
        if let Some((.., day)) = MORNINGS.iter().find(|(value, ..)| *value == self.length) {
            return Ok(LocalTime { now: from, ..*time }.next(8, *day));
        }

        // The field has no seconds, so keep the stored end if the field was not edited.
        if let Some(old) = subject.filter(|old| self.ends == time.field(old.ends_at)) {
            return Ok(old.ends_at);
        }
        read_time(time, &self.ends, "The end is no time. It is written like 2026-11-22 05:58.")
    }

    fn typed_end(&self, from: Time) -> Result<Time, Html> {
        let Some(length) = duration::parse(&self.typed).map(delta) else {
            let typed = html::cut(&self.typed, 40);
            return Err(html!("<b>“{}” is no duration.</b> It is written like 45m, 4h, 3d or 2w.", Shown(&typed)));
        };

        match from.checked_add_signed(length) {
            Some(end) if length <= SILENCE_MAX && end.year() <= 9999 => Ok(end),
            _ => Err(html!("<b>The duration is too long.</b> For more than ten years, give an exact end.")),
        }
    }

    /// Computes the silence's start, end and repeat schedule from the form. Returns the valid ones, and error messages
    /// for the others.
    fn times(&self, cx: &Context<'_>, subject: &Subject) -> (Times, Vec<Html>) {
        let time = &cx.request.time;
        let old = subject.silence();
        let mut errors = Vec::new();
        let start = self.start(time, old).map_err(|error| errors.push(error)).unwrap_or_default();
        let end = self.end(time, start, old).map_err(|error| errors.push(error)).ok();

        let comment = self.comment.trim();
        let is_acknowledgement = cx.snapshot.may_acknowledge && comment.starts_with(ACK_PREFIX);
        let mut times = Times { start, end, schedule: None, is_acknowledgement };
        let Some(end) = end else { return (times, errors) };

        let is_past = end <= time.now && !self.defines_series();
        let schedule = match Schedule::parse(comment) {
            _ if is_past => Err(html!("<b>It would end in the past</b>, {}.", time.clock(end))),
            _ if start.is_some_and(|start| start >= end) => Err(html!("<b>It would end before it begins.</b>")),
            // A schedule that is typed into the comment takes precedence.
            Ok(Some((typed, _))) => Ok(Some(typed)),
            // A new series has only the windows of its schedule, so other times would be lost.
            Ok(None) if self.repeat == Repeat::Unchanged && old.is_none() => {
                subject.schedule().map(|schedule| repeat::with_window(schedule, time, start, end)).transpose()
            }
            Ok(None) => {
                let window = self.on_wall_clock(time, start.unwrap_or(time.now), end);
                self.repeat.schedule(time, window, subject.schedule())
            }
            Err(error) => Err(repeat::invalid(&error)),
        };
        match schedule {
            Ok(Some(_)) if matches!(subject, Subject::Running(..)) => {
                errors.push(html!("<b>This is a window of a series.</b> To change how it repeats, edit the series."));
            }
            Ok(schedule) => times.schedule = schedule,
            Err(error) => errors.push(error),
        }

        // A new series begins with its first window from the start on. With an unchanged schedule, the fields move the
        // next window.
        let from = start.map_or(time.now, |start| start.max(time.now));
        let has_passed = start.is_some_and(|start| start <= time.now);
        let new =
            times.schedule.filter(|schedule| old.is_none() || has_passed || Some(*schedule) != subject.schedule());
        if let Some(window) = new.and_then(|schedule| schedule.window_at(from)) {
            times.start = Some(window.starts_at.max(from)).filter(|start| *start > time.now);
            times.end = Some(window.ends_at);
        }
        (times, errors)
    }
}

/// Parses the field `text`. `unreadable` is the message for a text that is no time.
fn read_time(time: &LocalTime, text: &str, unreadable: &str) -> Result<Time, Html> {
    if time.is_skipped(text) {
        let text = text.replace('T', " ");
        return Err(html!("<b>There is no {}:</b> the clocks are put forward then.", Shown(&text)));
    }
    time.read_field(text).ok_or_else(|| Html::of(unreadable))
}
