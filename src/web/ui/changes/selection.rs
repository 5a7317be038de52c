//! The matchers for selected alerts. By default a silence matches those alerts and no others; the user can widen it.

use std::collections::{BTreeMap, BTreeSet};

use super::lines::{Line, Lines, alternatives};
use crate::{
    alert::{
        Fingerprint,
        matcher::{Matcher, PatternBudget},
    },
    state::silence::{self, Forbidden, LABEL_NAMES, User},
    web::ui::{
        context::Context,
        html::{count, cut, listing, shown_text},
        shared::naming::alert_summary,
        snapshot::{ShownAlert, Snapshot},
    },
};

/// The maximum number of selected alerts that are read from a URL or a form.
pub const SELECTED_MAX: usize = 200;
/// The labels that say on which pod or node an alert fires. Their matchers are usually dropped when the user widens a
/// silence.
pub const LOCATION_LABELS: [&str; 6] = ["pod", "pod_ip", "uid", "container_id", "instance", "node"];
/// The labels whose matchers are kept when the user widens a silence to all alerts with the same name.
const NAME_LABELS: [&str; 3] = ["alertname", "cluster", "namespace"];

/// A choice of how many alerts a silence covers, shown as a button in the editor.
pub struct Scope {
    /// The button's text, which includes the number of matching alerts.
    pub text: String,
    /// The URL of the editor with this scope chosen.
    pub href: String,
    pub is_chosen: bool,
    pub coverage: Coverage,
    /// A sentence on the further alerts that this choice silences, or empty.
    pub warning: String,
}

/// What a scope puts into the editor.
#[derive(Clone, Default)]
pub struct Coverage {
    pub lines: Lines,
    /// The alerts that get a silence each, if no common one matches only them. There are no `lines` then.
    pub each: Vec<Fingerprint>,
}

impl Coverage {
    /// The `lines`, narrowed to the user's rights. Without any, a silence for each of `alerts`.
    pub fn of(cx: &Context<'_>, lines: Option<Lines>, alerts: &[&ShownAlert]) -> Self {
        let Some(mut lines) = lines else {
            return Coverage {
                each: alerts.iter().map(|alert| alert.entry.fingerprint()).collect(),
                ..Self::default()
            };
        };
        limit_to_rights(cx, &mut lines);
        Coverage { lines, each: Vec::new() }
    }
}

/// The valid fingerprints among `texts`, each once.
pub fn fingerprints<'t>(texts: impl Iterator<Item = &'t str>) -> Vec<Fingerprint> {
    let all: BTreeSet<u64> = texts.take(SELECTED_MAX).filter_map(|text| u64::from_str_radix(text, 16).ok()).collect();
    all.into_iter().map(Fingerprint).collect()
}

/// Returns the values that `alerts` have for each label name. An alert without the label contributes an empty value.
fn values_by_name<'a>(alerts: &[&'a ShownAlert]) -> BTreeMap<&'a str, BTreeSet<&'a str>> {
    let names: BTreeSet<&str> = alerts.iter().flat_map(|alert| alert.labels().names()).collect();
    names.into_iter().map(|name| (name, alerts.iter().map(|alert| value(alert, name)).collect())).collect()
}

/// Returns the matchers of one silence that matches exactly the `selected` alerts, which must be distinct. Returns
/// `None` if no such silence can be built, as when it would also match an unselected combination of their label values.
pub fn exact_lines(snapshot: &Snapshot, selected: &[&ShownAlert]) -> Option<Lines> {
    let values = values_by_name(selected);
    let combinations = values.values().try_fold(1usize, |product, values| product.checked_mul(values.len()))?;
    // A silence needs a matcher that an alert without the label fails.
    if combinations != selected.len() || values.values().all(|values| values.contains("")) {
        return None;
    }

    let only_names = alternatives(true, LABEL_NAMES, &Vec::from_iter([""].into_iter().chain(values.keys().copied())));
    // Alertmanagers in the cluster ignore the line `only_names`. For them, also require the
    // absence of the further labels that similar alerts have now.
    let similar =
        snapshot.alerts.iter().filter(|alert| values.iter().all(|(name, values)| values.contains(value(alert, name))));
    let absent: BTreeSet<&str> =
        similar.filter_map(|alert| alert.labels().names().find(|name| !values.contains_key(name))).collect();

    let present = values.into_iter().map(|(name, values)| alternatives(true, name, &Vec::from_iter(values)));
    let absent = absent.into_iter().map(|name| alternatives(true, name, &[""]));
    Some(Lines(present.chain(absent).chain([only_names]).collect()))
}

/// Returns the matchers of one silence for exactly the `selected` alerts, including those that the user's access rule
/// requires. Returns `None` if [`exact_lines`] does, or if no single access rule of the user covers all these alerts.
pub fn allowed_exact_lines(cx: &Context<'_>, selected: &[&ShownAlert]) -> Option<Lines> {
    let mut lines = exact_lines(cx.snapshot, selected)?;
    add_lacking(cx, &mut lines, selected.first()?);

    let matchers = compiled(cx, lines.chosen());
    let matches = |alert: &&ShownAlert| silence::mutes(&matchers, alert.labels());
    (cx.request.user.rights.allow(&matchers) && selected.iter().all(matches)).then_some(lines)
}

/// Returns silence matchers for the `selected` alerts and for similar ones that fire later. They match on alert name,
/// severity, owner labels such as `team`, and all labels that the alerts share. For a single alert, the labels that
/// name its pod or node are dropped.
pub fn later_lines(cx: &Context<'_>, selected: &[&ShownAlert]) -> Lines {
    const KEPT: [&str; 7] = ["alertname", "severity", "team", "cluster", "namespace", "env", "environment"];
    let is_shared = |name: &str, values: &BTreeSet<&str>| {
        values.len() == 1 && (selected.len() > 1 || !LOCATION_LABELS.contains(&name))
    };

    let mut values = values_by_name(selected);
    values.retain(|name, values| KEPT.contains(name) || is_shared(name, values));
    values.entry("severity").or_insert_with(|| BTreeSet::from([""]));

    let mut lines =
        Lines(values.into_iter().map(|(name, values)| alternatives(true, name, &Vec::from_iter(values))).collect());
    limit_to_rights(cx, &mut lines);
    lines
}

/// Narrows the matchers in `lines` to what the user is allowed to silence. If they match an alert that one of the
/// user's access rules covers, that rule's matchers are added. A blank form gets those of the user's first rule.
pub fn limit_to_rights(cx: &Context<'_>, lines: &mut Lines) {
    if let Some(rule) = cx.request.user.rights.rules().first()
        && lines.is_blank()
    {
        lines.0.extend(Lines::of_matchers(rule).0);
        return;
    }

    let rights = &cx.request.user.rights;
    let matchers = compiled(cx, lines.chosen());
    if matchers.is_empty() || rights.allow(&matchers) {
        return;
    }

    let matches = |alert: &&ShownAlert| silence::mutes(&matchers, alert.labels());
    if let Some(alert) = cx.snapshot.alerts.iter().filter(matches).find(|alert| rights.cover(alert.labels())) {
        add_lacking(cx, lines, alert);
    }
}

fn add_lacking(cx: &Context<'_>, lines: &mut Lines, alert: &ShownAlert) {
    let lacking = cx.request.user.rights.lacking(&compiled(cx, lines.chosen()), alert.labels());
    let at = lines.folded_from();
    lines.0.splice(at..at, Lines::of_matchers(&lacking).0);
}

/// Checks that `user` may silence all `selected` alerts. A change that creates several silences calls this first, so
/// that it creates all or none.
pub fn check_rights(user: &User, selected: &[&ShownAlert]) -> Result<(), Forbidden> {
    let is_own = selected.iter().all(|alert| user.rights.cover(alert.labels()));
    if is_own { Ok(()) } else { Err(user.refusal("Choose only such alerts.")) }
}

fn compiled<'l>(cx: &Context<'_>, lines: impl Iterator<Item = &'l Line>) -> Vec<Matcher> {
    let mut budget = PatternBudget::default();
    lines.filter_map(|line| line.compile(cx.mode, &mut budget).ok()).collect()
}

/// Returns the choices of how widely to silence the `selected` alerts, narrowest first. The query parameter `scope`
/// names the chosen one.
pub fn scopes(cx: &Context<'_>, selected: &[&ShownAlert]) -> Vec<Scope> {
    let request = cx.request;
    let values = values_by_name(selected);
    let exact = exact_lines(cx.snapshot, selected);
    let all = exact.clone().unwrap_or_else(|| {
        Lines(values.iter().map(|(name, values)| alternatives(true, name, &Vec::from_iter(values.clone()))).collect())
    });

    let only = |keeps: fn(&str) -> bool| {
        let is_on = |line: &Line| {
            values.contains_key(&*line.name) && (keeps(&line.name) || request.user.rights.depend_on(&line.name))
        };
        Lines(all.0.iter().map(|line| Line { on: is_on(line), ..line.clone() }).collect())
    };
    // Lists the values of the label `name`, if all alerts have that label.
    let listed = |name: &str| {
        let values = values.get(name).filter(|values| !values.contains(""))?;
        Some(listing(values.iter().map(|value| cut(value, 40))).text().to_owned())
    };

    let (alone, subject) = match selected {
        [alert] => (format!("Only this alert: {}", alert_summary(alert.labels())), "This alert"),
        _ => ("Only these alerts".to_owned(), "These alerts"),
    };
    let named = listed("alertname").map(|name| {
        let location = |word, label| listed(label).map(|values| format!(" {word} {values}")).unwrap_or_default();
        let text = format!("Everything named {name}{}{}", location("in", "namespace"), location("on", "cluster"));
        (text, only(|name| NAME_LABELS.contains(&name)))
    });
    let anywhere = only(|name| !LOCATION_LABELS.contains(&name));
    let is_narrower = anywhere.chosen().next().is_some() && named.as_ref().is_none_or(|(_, lines)| *lines != anywhere);

    let mut choices = vec![("alert", alone, exact)];
    if let Some(dropped) = on_any(&anywhere, selected)
        && is_narrower
        && !mixes_values(selected)
    {
        choices.push(("anywhere", format!("{subject} {dropped}"), Some(anywhere)));
    }
    choices.extend(named.map(|(text, lines)| ("name", text, Some(lines))));

    let chosen = choices.iter().position(|(id, ..)| request.query.text("scope") == Some(id)).unwrap_or(0);
    let ids = selected.iter().map(|alert| alert.entry.fingerprint().to_string());
    let editor =
        ids.fold(request.to("silences/new"), |to, id| to.with("from", &id)).with("back", &request.back_field());

    let scopes = choices.into_iter().enumerate().map(|(index, (id, text, lines))| {
        let matching = lines.as_ref().map_or(selected.len(), |lines| matched(cx, lines.chosen()));
        Scope {
            text: format!("{} ({})", shown_text(&text), count(matching, "alert", "alerts")),
            href: editor.clone().with("scope", id).build(),
            is_chosen: index == chosen,
            coverage: Coverage::of(cx, lines, selected),
            warning: String::new(),
        }
    });
    scopes.collect()
}

/// Returns a phrase such as `on any node or pod`, which names the labels of `alerts` that no ticked matcher in `lines`
/// restricts. Returns `None` if there are no such labels.
pub fn on_any(lines: &Lines, alerts: &[&ShownAlert]) -> Option<String> {
    let mut dropped = BTreeSet::new();
    for alert in alerts {
        dropped.extend(alert.labels().names());
    }
    for line in lines.chosen() {
        dropped.remove(line.name.as_str());
    }

    let mut names = Vec::from_iter(dropped);
    let last = names.pop()?;
    Some(if names.is_empty() { format!("on any {last}") } else { format!("on any {} or {last}", names.join(", ")) })
}

/// Whether one silence for all `selected` alerts would match a combination of label values that none of them has.
/// Labels that name a pod or node are ignored.
fn mixes_values(selected: &[&ShownAlert]) -> bool {
    let mut values = values_by_name(selected);
    values.retain(|name, _| !LOCATION_LABELS.contains(name));

    let kinds: BTreeSet<Vec<&str>> =
        selected.iter().map(|alert| values.keys().map(|name| value(alert, name)).collect()).collect();
    values.values().map(BTreeSet::len).try_fold(1, usize::checked_mul) != Some(kinds.len())
}

/// Returns the number of current alerts that match all the editor's matchers in `lines`.
pub fn matched<'l>(cx: &Context<'_>, lines: impl Iterator<Item = &'l Line>) -> usize {
    let matchers = compiled(cx, lines);
    let matches = |alert: &&ShownAlert| silence::mutes(&matchers, alert.labels());
    cx.snapshot.alerts.iter().filter(matches).count()
}

/// Returns the value of the label `name`. An absent label is empty, as matchers treat it.
pub fn value<'a>(alert: &'a ShownAlert, name: &str) -> &'a str {
    alert.labels().get(name).unwrap_or_default()
}
