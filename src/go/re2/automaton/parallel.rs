//! An automaton in the form that takes all its steps at once, for texts of ASCII: each step that reads a character is
//! a bit (Glushkov's construction).

use super::{Automaton, Look, Step, folded};

type Bits = u128;

#[derive(Debug)]
pub(in super::super) struct Parallel {
    /// For each character, its index in `readers`.
    kinds: [u8; 128],
    /// The steps that read a kind of character.
    readers: Vec<Bits>,
    first: Bits,
    last: Bits,
    /// The steps that lead to the next bit, and those that lead to themselves.
    onward: Bits,
    looping: Bits,
    /// All other ways: from any of the first to all of the second.
    leaps: Vec<(Bits, Bits)>,
}

impl Parallel {
    /// `None` if it has too many steps, or looks for lines or words.
    pub fn of(automaton: &Automaton) -> Option<Self> {
        let steps = &*automaton.steps;
        let is_reading = |at: &usize| !matches!(steps[*at], Step::Look(_) | Step::Fork(_) | Step::Jump(_));
        let reading: Vec<usize> = (0..steps.len()).filter(is_reading).collect();
        let looks_around =
            |step: &Step| matches!(step, Step::Look(look) if !matches!(look, Look::TextBegin | Look::TextEnd));
        if reading.len() > Bits::BITS as usize || steps.iter().any(looks_around) {
            return None;
        }

        let bits =
            |has: &dyn Fn(usize) -> bool| reading.iter().rfold(0, |bits: Bits, at| bits << 1 | Bits::from(has(*at)));
        let reached_bits = |from: usize, holding: Option<Look>| {
            let reached = reached(steps, from, holding);
            bits(&|at| reached[at])
        };
        let behind = |at: usize| if matches!(steps[at], Step::Many(_)) { at } else { at + 1 };

        let mut parallel = Parallel {
            kinds: [0; 128],
            readers: Vec::new(),
            first: reached_bits(0, Some(Look::TextBegin)),
            last: bits(&|at| reached(steps, behind(at), Some(Look::TextEnd))[steps.len()]),
            onward: 0,
            looping: 0,
            leaps: Vec::new(),
        };
        for (bit, at) in reading.iter().enumerate() {
            parallel.add_ways(1 << bit, reached_bits(behind(*at), None));
        }
        for byte in 0..128u8 {
            parallel.kinds[usize::from(byte)] = parallel.kind_of(bits(&|at| reads(automaton, at, byte.into())))?;
        }

        parallel.readers.shrink_to_fit();
        parallel.leaps.shrink_to_fit();
        Some(parallel)
    }

    fn add_ways(&mut self, from: Bits, to: Bits) {
        self.looping |= from & to;
        self.onward |= from & (to >> 1);

        let others = to & !(from | from << 1);
        if let Some((sources, _)) = self.leaps.iter_mut().find(|(_, known)| *known == others) {
            *sources |= from;
        } else if others != 0 {
            self.leaps.push((from, others));
        }
    }

    fn kind_of(&mut self, readers: Bits) -> Option<u8> {
        let index = self.readers.iter().position(|known| *known == readers).unwrap_or_else(|| {
            self.readers.push(readers);
            self.readers.len() - 1
        });
        index.try_into().ok()
    }

    /// `None` if the text is empty, or the answer depends on a character beyond ASCII.
    pub fn is_match(&self, text: &str) -> Option<bool> {
        let mut open = self.first;
        let mut taken = 0;
        for byte in text.bytes() {
            let kind = *self.kinds.get(usize::from(byte))?;
            taken = open & self.readers[usize::from(kind)];
            if taken == 0 {
                return Some(false);
            }

            open = (taken & self.onward) << 1 | (taken & self.looping);
            for (from, to) in &self.leaps {
                if taken & from != 0 {
                    open |= to;
                }
            }
        }

        (!text.is_empty()).then_some(taken & self.last != 0)
    }
}

fn reads(automaton: &Automaton, at: usize, c: char) -> bool {
    match automaton.steps[at] {
        Step::Char(wanted) => c == wanted,
        Step::Letter(wanted) => folded(c) == wanted,
        Step::Set(set) | Step::Many(set) => automaton.sets[usize::from(set)].contains(c),
        Step::Look(_) | Step::Fork(_) | Step::Jump(_) => false,
    }
}

/// For each step, and for the end: whether `from` leads there without reading.
fn reached(steps: &[Step], from: usize, holding: Option<Look>) -> Vec<bool> {
    let mut reached = vec![false; steps.len() + 1];
    let mut open = vec![from];
    while let Some(at) = open.pop() {
        if std::mem::replace(&mut reached[at], true) {
            continue;
        }

        match steps.get(at).copied() {
            Some(Step::Many(_)) => open.push(at + 1),
            Some(Step::Look(look)) if holding == Some(look) => open.push(at + 1),
            Some(Step::Fork(to)) => open.extend([at + 1, to.into()]),
            Some(Step::Jump(to)) => open.push(to.into()),
            _ => {}
        }
    }
    reached
}
