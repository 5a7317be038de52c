//! Decides which rows of an open group are visible: all critical ones and a few others. The rest are folded.

use std::collections::HashSet;

use super::{
    grouping::{ListGroup, Member, ROWS_MAX},
    list_query::ListQuery,
};
use crate::web::ui::snapshot::AlertState;

/// The number of non-critical rows that a group shows. It shows fewer if critical alerts below it need the space.
pub const FEW: usize = 4;
/// The number of list lines that fit on a laptop's screen below a headline, without scrolling.
const SCREEN_LINES: usize = 19;

/// The first [`ROWS_MAX`] members of a group, split into visible and folded rows. Each part keeps its order.
#[derive(Default)]
pub struct Folding<'s> {
    pub shown: Vec<Member<'s>>,
    pub rest: Vec<Member<'s>>,
    /// The suppressed rows, which get a fold of their own if the group also has firing alerts.
    pub suppressed: Vec<Member<'s>>,
}

impl<'s> Folding<'s> {
    pub fn of(query: &ListQuery, group: &ListGroup<'s>, few: usize) -> Self {
        let is_pinned = |member: &Member<'_>| member.is_just_acknowledged(query) || query.show == Some(member.id());
        let all = || group.members.iter().copied();
        let rows = all().filter(is_pinned).chain(all().filter(|member| !is_pinned(member))).take(ROWS_MAX);

        let separates = group.members.first().is_some_and(Member::is_firing) && query.filter.states.is_empty();
        let (main, mut suppressed): (Vec<_>, Vec<_>) = rows.partition(|member| !separates || member.is_firing());
        let (mut shown, rest) = split(main, few, |member| is_pinned(member) || member.alert.severity.is_critical());

        // Folding a single silenced row would save no line, and hide its buttons.
        let is_lone_silence = suppressed.iter().map(Member::state).eq([AlertState::Silenced]);
        let confirms_silence = query.created.is_some();
        if is_lone_silence || confirms_silence {
            shown.append(&mut suppressed);
        }
        Folding { shown, rest, suppressed }
    }

    fn lines(&self) -> usize {
        self.shown.len() + usize::from(!self.rest.is_empty()) + usize::from(!self.suppressed.is_empty())
    }
}

/// Splits a group's `rows` into visible and collapsed ones. A row is always visible if `stays` returns true for it.
/// `few` is the number of further visible rows, which preferably have different alert names.
fn split<'s>(
    rows: Vec<Member<'s>>,
    few: usize,
    stays: impl Fn(&Member<'s>) -> bool,
) -> (Vec<Member<'s>>, Vec<Member<'s>>) {
    let mut names = HashSet::new();
    let others = rows.iter().filter(|member| !stays(member));
    let mut others: Vec<_> = others.map(|member| (!names.insert(member.alert.name()), *member)).collect();
    // The fold takes a line too.
    if others.len() <= few + 1 {
        return (rows, Vec::new());
    }

    others.sort_by_key(|(is_repeat, member)| (member.state(), member.alert.severity.rank(), *is_repeat));
    others.truncate(few);
    rows.into_iter().partition(|member| stays(member) || others.iter().any(|(_, other)| other.id() == member.id()))
}

/// Returns the number of non-critical rows to show for each of `groups`. It is reduced so that the last active critical
/// alert is visible without scrolling.
pub fn plan(query: &ListQuery, groups: &[ListGroup<'_>], are_open: &[bool]) -> Vec<usize> {
    let urgent =
        |group: &ListGroup<'_>| group.members.iter().take(ROWS_MAX).filter(|member| member.is_urgent()).count();
    let mut plan = vec![FEW; groups.len()];
    let Some(last) = groups.iter().rposition(|group| urgent(group) > 0) else { return plan };

    let fits = |few: &usize| {
        let open_above = groups.iter().zip(are_open).take(last).filter(|(_, is_open)| **is_open);
        let rows_above: usize = open_above.map(|(group, _)| Folding::of(query, group, *few).lines()).sum();
        let heads = last + 1;
        heads + rows_above + urgent(&groups[last]) <= SCREEN_LINES
    };
    plan[..last].fill((1..FEW).rfind(fits).unwrap_or(0));
    plan
}
