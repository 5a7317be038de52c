//! Says what suppresses an alert: an acknowledgement, a silence, another alert or a time interval.

use super::{
    naming::inhibition_source,
    silence_text::{note_of, silence_summary},
    waits::next_change,
};
use crate::{
    alert::timeinterval::TimeInterval,
    pipeline::notify::mute::Suppression,
    state::silence::Silence,
    web::ui::{
        address::escaped,
        context::Context,
        html::{Html, Piece, Shown, cut, html, join, push_html},
        snapshot::{Group, ShownAlert},
    },
};

/// A phrase that says what suppresses an alert, with one link in it.
pub struct Cause {
    before: Html,
    href: String,
    name: Html,
    after: Html,
}

impl Cause {
    /// Returns the cause that suppresses `alert` in `group`, worded as `by …` or `during …`. Returns `None` if nothing
    /// suppresses it.
    pub fn of(cx: &Context<'_>, alert: &ShownAlert, group: &Group) -> Option<Self> {
        Self::silence(cx, alert).or_else(|| Self::inhibition(cx, alert)).or_else(|| Self::interval(cx, group))
    }

    pub fn acknowledgement(cx: &Context<'_>, silence: &Silence) -> Self {
        let author = if silence.created_by.is_empty() { "somebody" } else { &*silence.created_by };
        let note = note_of(silence).map(|note| html!(" · {}", Shown(&cut(note, 80))));

        Cause {
            before: Html::default(),
            href: cx.request.to(&format!("silences/{}", escaped(silence.id.as_str()))).build(),
            name: html!("<b><bdi>{}</bdi> is on it</b>", Shown(&cut(author, 40))),
            after: html!(" since {}{}", cx.request.time.short(silence.starts_at), note),
        }
    }

    /// Names the silence of `alert` that ends last, and counts the others.
    fn silence(cx: &Context<'_>, alert: &ShownAlert) -> Option<Self> {
        let last = cx.snapshot.silences_of(alert).max_by_key(|silence| silence.ends_at);
        let id = last.map(|silence| &silence.id).or(alert.silenced_by.first())?;

        let mut after = Html::default();
        if let Some(silence) = last {
            push_html!(after, ", until {}", cx.request.time.short(silence.ends_at));
        }
        if alert.silenced_by.len() > 1 {
            push_html!(after, " and {} more", alert.silenced_by.len() - 1);
        }

        Some(Cause {
            before: html!("by "),
            href: cx.request.to(&format!("silences/{}", escaped(id.as_str()))).build(),
            name: last.map_or_else(|| html!("a silence"), silence_summary),
            after,
        })
    }

    /// Names the inhibiting alert by its distinguishing labels, and the rule by its name or else its number.
    fn inhibition(cx: &Context<'_>, alert: &ShownAlert) -> Option<Self> {
        let (source, rule_index) = alert.inhibited_by?;
        let rule = cx.config.inhibit_rules.get(rule_index);

        let name = match cx.snapshot.find(source) {
            Some(source) => Html::of(Shown(&inhibition_source(source.labels(), alert.labels(), rule))),
            None => html!("an alert"),
        };
        let after = match rule {
            Some(rule) if !rule.name.is_empty() => html!(", rule “{}”", Shown(&cut(&rule.name, 60))),
            _ => html!(", rule {}", rule_index + 1),
        };

        Some(Cause { before: html!("by "), href: cx.request.to(&format!("why/{source}")).build(), name, after })
    }

    fn interval(cx: &Context<'_>, group: &Group) -> Option<Self> {
        let (suppression, names) = group.info.muted_by.as_ref()?;
        let outside = *suppression == Suppression::ActiveTimeInterval;

        let intervals: Vec<&TimeInterval> =
            names.iter().filter_map(|name| cx.config.time_intervals.get(&**name)).map(|i| &**i).collect();
        let end = next_change(&intervals, cx.snapshot.now, outside);

        Some(Cause {
            before: if outside { html!("outside ") } else { html!("during ") },
            href: cx.request.to("routes#intervals").build(),
            name: join(names.iter().map(|name| Shown(name)), ", "),
            after: end.map(|end| html!(", until {}", cx.request.time.short(end))).unwrap_or_default(),
        })
    }

    /// Puts `lead` and a space before the phrase.
    pub fn led_by(self, lead: impl Piece) -> Self {
        Cause { before: html!("{} {}", lead, self.before), ..self }
    }

    /// Returns the phrase without its link, for use inside a clickable element.
    pub fn without_link(&self) -> Html {
        html!("{}{}{}", self.before, self.name, self.after)
    }
}

impl Piece for Cause {
    fn add_to(&self, html: &mut Html) {
        push_html!(html, "{}<a href=\"{}\">{}</a>{}", self.before, self.href, self.name, self.after);
    }
}
