//! Sends an archive what its plan says, in batches.

use conclave_accounts::features::import::archive;
use conclave_accounts::features::import::messages::BATCH_RETRACTIONS_MAX;
use conclave_muc::import_export::BATCH_MESSAGES_MAX;
use conclave_xmpp::{Element, ns};

use super::{ArchivePlan, Part};
use crate::cli::import_export::Failure;

/// A batch is sent when it has this size. The nodes parse a batch as a whole, into several times its size.
const BATCH_BYTES: usize = 48 * 1024;

const _: () = assert!(BATCH_MESSAGES_MAX <= archive::BATCH_MESSAGES_MAX, "rooms and accounts get the same batches");

/// A room or an account. It counts what it has taken.
pub(in crate::cli::import_export) trait Destination {
    fn append(&mut self, batch: Batch) -> Result<(), Failure>;
    fn retract(&mut self, ids: Vec<String>) -> Result<(), Failure>;
}

/// Consecutive messages for one part.
#[derive(Default)]
pub(in crate::cli::import_export) struct Batch {
    pub is_older: bool,
    /// The stanza id of the part's last message.
    pub after: String,
    pub results: String,
    pub count: usize,
}

pub(in crate::cli::import_export) struct ArchiveSender<'a, D> {
    plan: &'a ArchivePlan,
    destination: D,
    /// The number of the file's next result.
    number: usize,
    batch: Batch,
    /// The part and the stanza id of the last message that was put into a batch.
    last: Option<(Part, String)>,
}

impl<'a, D: Destination> ArchiveSender<'a, D> {
    pub fn new(plan: &'a ArchivePlan, destination: D) -> Self {
        ArchiveSender { plan, destination, number: 0, batch: Batch::default(), last: None }
    }

    /// Takes the file's next result.
    pub fn add(&mut self, result: Element) -> Result<(), Failure> {
        let number = self.number;
        self.number += 1;

        let Some(part) = self.plan.parts.get(number).copied().flatten() else { return Ok(()) };
        let tombstone = self.plan.wiped.get(&number).map(|retraction| retraction.wipe(&result));
        self.append(part, tombstone.as_ref().unwrap_or(&result))
    }

    pub fn finish(mut self) -> Result<(), Failure> {
        if self.number != self.plan.parts.len() {
            return Err("the file has changed during the import".to_owned().into());
        }

        self.send_batch()?;
        self.plan.retracted.chunks(BATCH_RETRACTIONS_MAX).try_for_each(|ids| self.destination.retract(ids.to_vec()))
    }

    fn append(&mut self, part: Part, result: &Element) -> Result<(), Failure> {
        let id = result.attribute("id").unwrap_or_default().to_owned();
        let previous = self.last.replace((part, id)).filter(|(its, _)| *its == part).map(|(_, id)| id);

        let is_full = self.batch.count == BATCH_MESSAGES_MAX || self.batch.results.len() >= BATCH_BYTES;
        if is_full || previous.is_none() {
            self.send_batch()?;

            // The file's older messages all precede its live ones, so each part begins once.
            let is_older = part == Part::Older;
            let end = if is_older { &self.plan.older_after } else { &self.plan.live_after };
            self.batch = Batch { is_older, after: previous.unwrap_or_else(|| end.clone()), ..Batch::default() };
        }

        result.write(&mut self.batch.results, ns::CLIENT);
        self.batch.count += 1;
        Ok(())
    }

    fn send_batch(&mut self) -> Result<(), Failure> {
        if self.batch.count == 0 { Ok(()) } else { self.destination.append(std::mem::take(&mut self.batch)) }
    }
}
