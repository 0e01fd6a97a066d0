//! Compares what a source has with the model, and reports each violation once.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use super::model::{Expected, Fate, Source};
use crate::arena::operator::console::POLL_PAUSE;
use crate::arena::operator::ledger::ItemId;
use crate::arena::operator::oracle::OUTAGE_MAX;
use crate::arena::operator::site::Site;
use crate::arena::operator::{Finding, Violation};

/// The time that a decision gets to reach all readers.
const EFFECT_MAX: Duration = Duration::from_secs(10);

/// After a start, a replica first expires its archive at the first tick after ten seconds. An idle one ticks every ten seconds.
const EXPIRY_MAX: Duration = Duration::from_secs(25);

/// An item that a source has although it must not, or the reverse.
pub struct Breach {
    violation: Violation,
    /// The source, as a finding words it.
    place: String,
    expected: Expected,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Reported {
    source: Source,
    id: ItemId,
}

pub fn breaches(source: Source, place: &str, expected: &[Expected], found: &BTreeSet<ItemId>) -> Vec<Breach> {
    let breach = |expected: &Expected| {
        let violation = match (expected.fate, found.contains(&expected.id)) {
            (Fate::Kept, false) if source == Source::Reader => Violation::Loss,
            (Fate::Kept, false) => Violation::Omission,
            (Fate::Waiting(_), true) => Violation::Exposure,
            (Fate::Erased(_), true) => Violation::Remnant,
            _ => return None,
        };
        Some(Breach { violation, place: place.to_owned(), expected: *expected })
    };
    expected.iter().filter_map(breach).collect()
}

impl Breach {
    pub fn is_loss(&self) -> bool {
        self.violation == Violation::Loss
    }

    pub fn is_omission(&self) -> bool {
        self.violation == Violation::Omission
    }

    fn text(&self) -> String {
        let Breach { place, expected: Expected { id, fate, what }, .. } = self;
        match fate {
            Fate::Waiting(cause) => format!("{place} has {what} {}, which waits after {cause}", id.number),
            Fate::Erased(cause) => format!("{place} has {what} {}, which is erased after {cause}", id.number),
            Fate::Kept | Fate::Unknown => format!("{place} lacks {what} {}, which no decision has erased", id.number),
        }
    }
}

impl Site {
    /// Repeats `look` until it finds no new breach, and reports those that last. An error of `look` is a failed read.
    pub(super) fn judge(
        &mut self,
        source: Source,
        mut look: impl FnMut(&mut Site) -> Result<Vec<Breach>, String>,
    ) -> Result<(), Finding> {
        let start = Instant::now();
        let patience = if source == Source::Disk { EXPIRY_MAX } else { EFFECT_MAX };
        let mut first_read = None;
        loop {
            self.check_lives()?;
            let began = Instant::now();

            match look(self).map(|found| self.unreported(source, found)) {
                Err(why) if start.elapsed() > OUTAGE_MAX => return Err(Violation::Outage.found(why)),
                Err(why) => self.note(&why),
                Ok(found) => {
                    // The copy that lacks an item has claimed success, so a better one does not excuse it.
                    let is_late = began - *first_read.get_or_insert(began) > patience;
                    let is_final = |breach: &Breach| is_late || breach.is_omission();
                    let (lasting, pending): (Vec<Breach>, Vec<Breach>) = found.into_iter().partition(is_final);

                    self.report_breaches(source, &lasting);
                    if pending.is_empty() {
                        return Ok(());
                    }
                }
            }
            std::thread::sleep(POLL_PAUSE);
        }
    }

    /// What a reader has got wrong is wrong in every copy too, and is not reported again.
    pub(super) fn unreported(&self, source: Source, mut found: Vec<Breach>) -> Vec<Breach> {
        let is_known = |source, id| self.fates.reported.contains(&Reported { source, id });
        found.retain(|Breach { expected, .. }| !is_known(source, expected.id) && !is_known(Source::Reader, expected.id));
        found
    }

    /// Items of one kind and one fate share a finding.
    pub(super) fn report_breaches(&mut self, source: Source, found: &[Breach]) {
        let mut alike: BTreeMap<_, Vec<&Breach>> = BTreeMap::new();
        for breach in found {
            alike.entry((breach.expected.what, breach.expected.fate)).or_default().push(breach);
            self.fates.reported.insert(Reported { source, id: breach.expected.id });
        }

        for (first, others) in alike.values().filter_map(|breaches| breaches.split_first()) {
            let more = if others.is_empty() { String::new() } else { format!(" ({} more alike)", others.len()) };
            self.report(first.violation.found(first.text() + &more));
        }
    }
}
