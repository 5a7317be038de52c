//! The title of a group, and the labels that distinguish its alerts in their rows.
//!
//! The title is the alert name, even if the route does not group by it. If there are several names, each row begins
//! with its own.

use super::{
    html::{Html, Shown, cut, label, shown_text},
    rows::Members,
    snapshot::Group,
};
use crate::alert::Labels;

/// Labels in the title of a row.
const LABELS: usize = 4;
/// Members compared to find the common labels.
const COMPARED_MAX: usize = 200;

/// A group's alert names and common labels.
pub struct Title {
    /// Names of labels that are not shown.
    common: Vec<String>,
    /// Different names of alerts, that of the first row first.
    names: Vec<String>,
}

impl Title {
    /// `members` in their order.
    pub fn of(members: &Members<'_>, group: &Group) -> Self {
        let compared = members.alerts.get(..COMPARED_MAX).unwrap_or(&members.alerts);
        let mut common: Vec<String> = group.info.labels.iter().map(|(name, _)| name.to_owned()).collect();
        common.push("severity".to_owned());
        if let [first, others @ ..] = compared
            && !others.is_empty()
        {
            let is_shared =
                |name: &str, value: &str| others.iter().all(|alert| alert.labels().get(name) == Some(value));
            let shared = first.labels().iter().filter(|(name, value)| is_shared(name, value));
            common.extend(shared.map(|(name, _)| name.to_owned()));
        }
        let mut names: Vec<String> = Vec::new();
        for name in compared.iter().map(|alert| alert.name()) {
            if !names.iter().any(|known| known == name) {
                names.push(name.to_owned());
            }
        }
        if names.len() <= 1 {
            common.push("alertname".to_owned());
        }
        Title { common, names }
    }

    /// Shows all labels except `names`.
    pub fn without(names: &[&str]) -> Self {
        Title { common: names.iter().map(|name| (*name).to_owned()).collect(), names: Vec::new() }
    }

    /// The group's title.
    pub fn name(&self) -> Html {
        match self.names.as_slice() {
            [first, others @ ..] if !first.is_empty() => {
                let more = if others.is_empty() {
                    String::new()
                } else {
                    format!(" <span class=\"dim\">and {} more</span>", others.len())
                };
                Html(format!("<bdi>{}</bdi>{more}", Shown(first)))
            }
            _ => Html("<span class=\"dim\">no alertname</span>".to_owned()),
        }
    }

    /// The same without tags.
    pub fn plain_name(&self) -> String {
        match self.names.as_slice() {
            [one] if !one.is_empty() => shown_text(one),
            [first, others @ ..] if !first.is_empty() => format!("{} and {} more", shown_text(first), others.len()),
            _ => "without alertname".to_owned(),
        }
    }

    /// The distinguishing labels, `alertname` and `instance` first.
    pub fn labels<'l>(&'l self, labels: &'l Labels) -> impl Iterator<Item = (&'l str, &'l str)> {
        const FIRST: [&str; 2] = ["alertname", "instance"];
        let first = FIRST.into_iter().filter_map(|name| Some((name, labels.get(name)?)));
        let others = labels.iter().filter(|(name, _)| !FIRST.contains(name));
        first.chain(others).filter(|(name, _)| !self.common.iter().any(|common| common == name))
    }

    /// The labels to show, and how many more there are. Something is always shown.
    pub fn shown<'l>(&'l self, labels: &'l Labels) -> (Vec<(&'l str, &'l str)>, usize) {
        let mut pairs: Vec<_> = self.labels(labels).collect();
        if pairs.is_empty() {
            pairs = labels.iter().filter(|(name, _)| !matches!(*name, "alertname" | "severity")).collect();
        }
        if pairs.is_empty() {
            pairs = labels.iter().collect();
        }
        let more = pairs.len().saturating_sub(LABELS);
        pairs.truncate(LABELS);
        (pairs, more)
    }
}

/// One label of a row. The alert name is shown without `alertname=`.
pub fn word(name: &str, value: &str) -> Html {
    let value = cut(value, 120);
    if name == "alertname" {
        Html(format!("<b><bdi>{}</bdi></b>", Shown(&value)))
    } else {
        Html::of(label(name, &value))
    }
}
