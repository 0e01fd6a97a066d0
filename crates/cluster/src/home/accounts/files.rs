//! Logs the changes of the records of files. The rules are in `conclave_accounts::files`.

use conclave_accounts::files::{FileAction, FileId, FileRecord, FileStage, expired_until};
use conclave_accounts::{Decision, RemoteStanza};
use conclave_muc::{ClockTime, Context, Service};
use conclave_xmpp::{BareJid, Iq, Jid, Stanza, upload};

use super::Accounts;
use crate::delivery::answer::HomeReply;
use crate::delivery::trash::{FILE_LINES_MAX, TrashedFileRow, WantedFiles};
use crate::erasure::Cutoffs;
use crate::home::answers::Asking;
use crate::home::context::HomeContext;
use crate::home::proposals::too_large;
use crate::planted::{self, Bug};

/// How many files one entry ends or disowns. With the longest JIDs and names, they still fit.
const ENDS_PER_ENTRY: usize = 100;
/// How many expired files one tick ends, so that a shorter `files_days` does not hold up the rooms.
const ENDS_PER_TICK: usize = 1000;

/// The IQ in `stanza`, if it is for the upload service. While uploads are off, a component may have that address.
pub(in crate::home) fn slot_request<'a>(sender: &Jid, stanza: &'a Stanza, service: &Service) -> Option<&'a Iq> {
    let Stanza::Iq(iq) = stanza else { return None };
    let is_ours = service.uploads.url.is_some() || !service.has_gateway();
    (is_ours && upload::is_service_of(sender, iq.head.to.as_ref()?)).then_some(iq)
}

/// The IQ in `remote`, if it is for the upload service. The gateway passes on only those of components.
pub(in crate::home) fn component_slot_request<'a>(remote: &'a RemoteStanza, service: &Service) -> Option<&'a Iq> {
    let Stanza::Iq(iq) = &remote.stanza else { return None };
    (iq.is_request() && upload::is_service_of(&service.domains.accounts, &remote.to)).then_some(iq)
}

impl Accounts {
    pub fn ask_slot(&mut self, home: &mut HomeContext, iq: &Iq, asking: Asking<'_>, context: &Context) {
        home.advance_time(context.now);
        let mut decision = self.decision(home, context.disk_full);
        decision.login_version = asking.request.login_version;
        let decided = decision.give_slot(&asking.request.session, iq, &context.service.uploads, self.file_room);
        self.conclude(home, decided.map(|()| decision), &Stanza::Iq(iq.clone()), asking);
    }

    /// The component's domain owns the file, because a component makes addresses for free.
    ///
    /// A domain session need not be bound, so no entry can carry its result. The result waits for the commit instead. The entry
    /// has no origin, so a retry at the next home gets another slot, and the first one expires.
    pub fn ask_component_slot(&mut self, home: &mut HomeContext, iq: &Iq, asking: Asking<'_>, context: &Context) {
        let owner = asking.request.session.jid.to_bare();
        debug_assert!(owner.local().is_none(), "{owner} has no domain session");

        home.advance_time(context.now);
        let terms = context.service.uploads.scaled(context.service.remote_domain_factor);
        let mut decision = self.decision(home, context.disk_full);
        let made = decision.make_slot(owner, home.shared.directory.shard, iq, &terms, self.file_room);
        let logged = made.and_then(|result| self.log_decision(home, decision, None).then_some(result).ok_or_else(too_large));

        match logged {
            Ok(result) => home.answer_user(Some(result), asking),
            Err(error) => self.conclude(home, Err(error), &Stanza::Iq(iq.clone()), asking),
        }
    }

    /// The answer waits for the entries in flight and for a barrier, so the record in it is committed.
    pub fn ask_file(&mut self, home: &mut HomeContext, id: FileId, action: FileAction, asking: Asking<'_>, context: &Context) {
        self.decide(home, |decision| decision.change_file(id, action));

        let hidden_until = expired_until(home.shared.clock.0, context.service.uploads.days);
        let is_hidden = |record: &FileRecord| matches!(record.stage, FileStage::Stored(_)) && Some(record.since) <= hidden_until;
        let record = home.speculative_accounts().files.get(&id).filter(|record| !is_hidden(record)).cloned();
        home.tell(asking, HomeReply::File(record.map(Box::new)));
    }

    /// Lists the files in the trash. The answer waits for the entries in flight.
    pub fn list_trashed_files(home: &mut HomeContext, wanted: &WantedFiles, asking: Asking<'_>) {
        let files = home.speculative_accounts().files.trashed_from(wanted.first);
        let part = wanted.name.as_deref().map(str::to_lowercase);
        let named = files.filter(|(_, record)| part.as_ref().is_none_or(|part| record.name.to_lowercase().contains(part)));

        let line = |(id, record): (FileId, &FileRecord)| {
            let left_ms = home.shared.cutoffs.left_ms(ClockTime(record.trashed?.since), home.shared.clock);
            Some(TrashedFileRow { id, record: FileRecord { links: None, ..record.clone() }, left_ms })
        };
        let lines = named.filter_map(line).take(FILE_LINES_MAX).collect();
        home.tell(asking, HomeReply::TrashedFiles(lines));
    }

    /// Ends unused slots, the files that are older than `days` and may be erased, and those whose time in the trash is over.
    pub fn expire_files(&mut self, home: &mut HomeContext, days: u32) {
        if home.serves() {
            let clock = home.shared.clock.0;
            let cutoffs = if planted::is(Bug::HiddenFilesEnded) { Cutoffs::IMMEDIATE } else { home.shared.cutoffs };
            let until = cutoffs.files(expired_until(clock, days).map(ClockTime)).map(|until| until.0);

            let files = &home.speculative_accounts().files;
            let due = files.trashed_by_age().take_while(|(since, _)| cutoffs.is_due(ClockTime(*since), ClockTime(clock)));
            let expired = files.expired(clock, until).chain(due.map(|(_, id)| id)).take(ENDS_PER_TICK).collect();
            self.end_files(home, expired);
        }
    }

    /// Takes its files from a deleted account, and ends them unless it `keeps` them. Returns false if the log ran out of capacity.
    pub(super) fn clear_files(&mut self, home: &mut HomeContext, deleted: &BareJid, keeps: bool) -> bool {
        let owned = home.speculative_accounts().files.owned_by(deleted).collect();
        if keeps { self.change_files(home, owned, Decision::disown_file) } else { self.end_files(home, owned) }
    }

    fn end_files(&mut self, home: &mut HomeContext, ids: Vec<FileId>) -> bool {
        self.change_files(home, ids, |decision, id| decision.change_file(id, FileAction::End))
    }

    fn change_files(&mut self, home: &mut HomeContext, ids: Vec<FileId>, change: fn(&mut Decision, FileId)) -> bool {
        for ids in ids.chunks(ENDS_PER_ENTRY) {
            if !home.has_capacity() {
                return false;
            }
            self.decide(home, |decision| ids.iter().for_each(|id| change(decision, *id)));
        }
        true
    }
}
