//! Compares the messages of a long life (soak test case) with the specification's, in the same way as the mirror (the
//! differential test).

use std::collections::BTreeSet;

use super::{Harm, life::Life, site::Cast};
use crate::{
    mirror::compare::{Message, Unequal, unequal},
    twin::destinations::Delivery,
};

/// So many of the messages that only one side has are printed.
const SHOWN_MAX: usize = 6;

pub fn harm(life: &Life, cast: Cast, specified: &[Delivery], ours: &[Delivery]) -> Option<Harm> {
    assert!(!specified.is_empty(), "a life without messages shows nothing");

    let message = |delivery| Message::named(delivery, |problem| &life.problems[problem].name);
    let all = [specified, ours].map(|list| list.iter().map(message).collect());
    let found = unequal(&all, cast == Cast::Three, &[])?;

    Some(Harm { kind: found.kind.to_owned(), story: story(life, cast, &found) })
}

fn story(life: &Life, cast: Cast, found: &Unequal) -> String {
    let mut lines = Vec::new();
    let mut names = BTreeSet::new();

    for (who, messages) in [("ONLY THE MODEL", &found.missing), ("ONLY CARILLON", &found.extra)] {
        lines.push(format!("  {who}: {} messages", messages.len()));
        for Message { at, to, firing, resolved } in messages.iter().take(SHOWN_MAX) {
            let round = life.scale.rounds(at - life.scale.start_of(0));
            lines.push(format!("    round {round}, {at} ms: firing {firing:?}, resolved {resolved:?} to {to}"));
        }
        names.extend(messages.iter().take(1).flat_map(|first| first.firing.union(&first.resolved)));
    }

    for (what, spans) in [("fires", &life.firings), ("is silenced", &life.silences)] {
        for span in spans {
            let name = &life.problems[span.problem].name;
            if names.contains(name) || name.starts_with("Outage") {
                lines.push(format!("  {name} {what} in rounds {:?}", span.rounds));
            }
        }
    }

    lines.push(format!("  reloads in rounds {:?}", life.reloads));
    if cast == Cast::Three {
        lines.extend(life.restarts.iter().map(|(round, restart)| format!("  round {round}: {restart:?}")));
    }
    lines.join("\n")
}
