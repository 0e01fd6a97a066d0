//! Logs the changes of the records of files. The rules are in `conclave_accounts::files`.

use conclave_accounts::files::{FileAction, FileId};
use conclave_muc::{Context, Service};
use conclave_xmpp::{BareJid, Iq, Jid, Stanza, upload};

use super::requests::Asking;
use super::{Home, HomeOutput};
use crate::delivery::answer::Verdict;
use crate::shard::Shard;

/// How many files one entry ends. With the longest JIDs, they still fit.
const ENDS_PER_ENTRY: usize = 100;
/// How many expired files one tick ends, so that a shorter `files_days` does not hold up the rooms.
const ENDS_PER_TICK: usize = 1000;

/// The IQ in `stanza`, if it is for the upload service. While uploads are off, a component may have that address.
pub(super) fn slot_request<'a>(sender: &Jid, stanza: &'a Stanza, service: &Service) -> Option<&'a Iq> {
    let Stanza::Iq(iq) = stanza else { return None };
    let is_ours = service.uploads.url.is_some() || !service.has_gateway();
    (is_ours && upload::is_service_of(sender, iq.head.to.as_ref()?)).then_some(iq)
}

impl Home {
    pub(super) fn ask_slot(&mut self, shard: &Shard, iq: &Iq, asking: Asking<'_>, context: &Context, out: &mut Vec<HomeOutput>) {
        self.time = self.time.max(context.now);
        let mut decision = self.decision(shard, context.disk_full);
        let decided = decision.give_slot(&asking.request.session, iq, &context.service.uploads, self.file_room);
        self.conclude(shard, decided.map(|()| decision), &Stanza::Iq(iq.clone()), asking, out);
    }

    /// The answer waits for the entries in flight and for a barrier, so the record in it is committed.
    pub(super) fn ask_file(
        &mut self,
        shard: &Shard,
        id: FileId,
        action: FileAction,
        asking: Asking<'_>,
        out: &mut Vec<HomeOutput>,
    ) {
        self.decide(shard, out, |decision| decision.change_file(id, action));
        let record = self.ahead.sessions(shard).files.get(&id).cloned();
        self.tell(asking, Verdict::File(record.map(Box::new)), out);
    }

    /// Ends unused slots, and the files that are older than `days`.
    pub(crate) fn expire_files(&mut self, shard: &Shard, days: u32, out: &mut Vec<HomeOutput>) {
        if self.epoch.is_some() {
            let expired = self.ahead.sessions(shard).files.expired(self.clock.0, days).take(ENDS_PER_TICK).collect();
            self.end_files(shard, expired, out);
        }
    }

    /// Ends the files of a deleted account. Returns false if the log ran out of capacity.
    pub(super) fn clear_files(&mut self, shard: &Shard, deleted: &BareJid, out: &mut Vec<HomeOutput>) -> bool {
        let owned = self.ahead.sessions(shard).files.owned_by(deleted).collect();
        self.end_files(shard, owned, out)
    }

    fn end_files(&mut self, shard: &Shard, ids: Vec<FileId>, out: &mut Vec<HomeOutput>) -> bool {
        for ids in ids.chunks(ENDS_PER_ENTRY) {
            if !self.has_capacity() {
                return false;
            }
            self.decide(shard, out, |decision| ids.iter().for_each(|id| decision.change_file(*id, FileAction::End)));
        }
        true
    }
}
