//! The personal archive of an account's file (XEP-0227). Its messages keep their stanza ids and their times.
//!
//! Queries rely on times that never go back, so the live part takes imported messages only until its first live one. The older part
//! takes them at any time.

use std::sync::Arc;

use conclave_xmpp::archive::AccountMessage;
use conclave_xmpp::archive::joined::older_part;
use conclave_xmpp::{BareJid, Element, Feature, Limit, Timestamp, ns};

use super::messages::{MovedMessage, direct_message, stamp_of};
use crate::{AccountData, AccountStep, BoundSessions, Decision};

/// Each message becomes a log entry, and live accounts need the home too.
pub const BATCH_MESSAGES_MAX: usize = 200;

/// Every page of the archive repeats the ids. Real ones have some dozens of bytes.
const ID: Limit = Limit::bytes("the id of a message", 256);

/// A message for an archive, with the stanza id that another server gave it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ImportedMessage {
    /// The stanza id.
    pub id: Arc<str>,
    /// The message, without that id.
    pub message: MovedMessage,
    /// Whether it goes into the older part of the archive. Since feature level 22.
    pub is_older: bool,
}

/// Where the imported messages of a part of an archive end.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ArchiveMark {
    /// The stanza id of the last imported message; empty before the first.
    pub last: Arc<str>,
    /// The latest time that the file gave any of them.
    pub time: Timestamp,
    /// Whether a live message has followed.
    pub is_closed: bool,
}

impl ImportedMessage {
    /// Whether a `<result/>` has an error or a room's message. Some servers archive those, but Conclave does not.
    pub fn is_of_other_kind(result: &Element) -> bool {
        let stanzas = result.child("forwarded", ns::FORWARD).into_iter().flat_map(Element::children);
        stanzas.filter_map(|stanza| stanza.attribute("type")).any(|kind| matches!(kind, "error" | "groupchat"))
    }

    /// Reads a `<result/>` of XEP-0313.
    pub fn of_result(account: &BareJid, result: Element) -> Result<ImportedMessage, String> {
        let id = result.attribute("id").filter(|id| !id.is_empty() && result.is("result", ns::MAM));
        let id: Arc<str> = id.ok_or("an element of the archive is no <result/> with an id")?.into();
        ID.check(&id).map_err(|long| long.to_string())?;

        let forwarded = result.into_children().find(|child| child.is("forwarded", ns::FORWARD));
        let time = forwarded.as_ref().and_then(|forwarded| stamp_of(forwarded.child("delay", ns::DELAY)?));
        let time = time.ok_or("a message has no valid time")?;

        let stanza = forwarded.and_then(|forwarded| forwarded.into_children().find(|child| child.name() != "delay"));
        let mut message = direct_message(stanza.ok_or("a result has no message")?)?;
        let is_by_account = |id: &Element| id.attribute("by").is_some_and(|by| BareJid::from_stored(by).is_same(account));
        message.payloads.retain(|payload| !(payload.is("stanza-id", ns::STANZA_ID) && is_by_account(payload)));

        Ok(ImportedMessage { id, message: MovedMessage::of(account, message, time)?, is_older: false })
    }

    /// The record for the archive. `state` includes the entry at `index`, which was logged at `now`.
    pub fn record(&self, account: &BareJid, state: &BoundSessions, index: u64, now: Timestamp) -> Option<AccountMessage> {
        let MovedMessage { time, from, to, stanza } = self.message.clone();
        let archive = state.data(account).archive?;
        let archive = if self.is_older { older_part(archive) } else { archive };
        let stanza_id = self.id.to_string();
        Some(AccountMessage { account: account.clone(), archive, index, time: time.min(now), stanza_id, from, to, stanza })
    }
}

impl AccountData {
    pub(super) fn archive_mark(&self) -> ArchiveMark {
        let without_imports = || ArchiveMark { is_closed: self.archive.is_some(), ..ArchiveMark::default() };
        self.imported.as_deref().cloned().unwrap_or_else(without_imports)
    }

    pub(super) fn older_mark(&self) -> ArchiveMark {
        self.merged.as_deref().cloned().unwrap_or_default()
    }

    /// Applies the import of the entry at `index`.
    pub(crate) fn note_imported(&mut self, imported: &ImportedMessage, index: u64) {
        let mark = Some(Arc::new(ArchiveMark { last: imported.id.clone(), time: imported.message.time, is_closed: false }));
        if imported.is_older {
            // The live part stays as open or as closed as it was.
            self.imported = Some(Arc::new(self.archive_mark()));
            self.merged = mark;
        } else {
            debug_assert!(!self.archive_mark().is_closed, "an imported message follows a live one");
            self.imported = mark;
        }
        self.archive.get_or_insert(index);
    }

    /// Whether the last message of the archive is an imported one.
    pub(crate) fn is_importing(&self) -> bool {
        self.imported.as_ref().is_some_and(|mark| !mark.is_closed)
    }

    pub(crate) fn end_import(&mut self) {
        self.imported = Some(Arc::new(ArchiveMark { is_closed: true, ..self.archive_mark() }));
    }
}

impl Decision {
    /// Appends the messages that follow the last one of their part. A retry therefore adds just those that a failover has lost.
    pub(super) fn append_to_archive(
        &self,
        account: &BareJid,
        after: &str,
        batch: &[ImportedMessage],
    ) -> Option<Vec<AccountStep>> {
        let is_older = batch.first().is_some_and(|first| first.is_older);
        if batch.iter().any(|imported| imported.is_older != is_older) || (is_older && !self.has(Feature::OlderParts)) {
            return None;
        }

        let data = self.data(account);
        let mark = if is_older { data.older_mark() } else { data.archive_mark() };
        let mut ids = [after].into_iter().chain(batch.iter().map(|imported| &*imported.id));
        let new = &batch[ids.position(|id| id == &*mark.last)?..];
        if new.len() > BATCH_MESSAGES_MAX || (mark.is_closed && !new.is_empty()) {
            return None;
        }

        let mut time = mark.time;
        let step = |mut imported: ImportedMessage| {
            time = time.max(imported.message.time);
            imported.message.time = time;
            AccountStep::Import(account.clone(), Box::new(imported))
        };
        Some(new.iter().cloned().map(step).collect())
    }
}
