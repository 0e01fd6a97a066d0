//! Finds the messages that the marks of one account name, in its archive and among its unarchived offline messages.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{ControlFlow, RangeInclusive};

use conclave_xmpp::archive::joined::LIVE;
use conclave_xmpp::archive::unread::{ScanLimit, scan_back};
use conclave_xmpp::archive::{AccountMessage, Joined, MessageSource, Wanted};
use conclave_xmpp::{BareJid, Fragment, Jid, Message, Timestamp};

use super::revision::{Revision, conversation};
use super::tombstone::{is_tombstone, tombstone};
use super::{DueWipe, Undelivered, WipeKey, WipeTarget};
use crate::features::messages::{parse, stored_message};
use crate::features::pending::Fallback;
use crate::files::{FileId, FileLink, LinkChange, MessageKey};
use crate::{AccountData, Serial};

/// How far back a search goes: as far as a client's query for one chat.
const THOROUGH: ScanLimit = ScanLimit { records: 100_000, bytes: usize::MAX };

/// The same for a retraction that is not thorough, in records.
const SHALLOW_RECORDS: usize = 1000;

/// How many messages one search finds for a mark. Their tombstones take about half a megabyte. The next search goes on.
const FOUND_MAX: usize = 1000;

/// How many records one read of undelivered messages returns. This bounds its memory.
const READ_RECORDS: usize = 100;

/// A search for all marks of an account.
#[derive(Clone, PartialEq, Debug)]
pub struct WipeSearch {
    /// The account.
    pub account: BareJid,
    /// Its committed data, because only that has the true indexes.
    data: AccountData,
    values: BTreeMap<Serial, Fragment>,
}

/// The result of a [`WipeSearch`].
#[derive(Clone, PartialEq, Debug)]
pub struct WipesFound {
    /// The account.
    pub account: BareJid,
    /// What to wipe.
    pub messages: Vec<FoundMessage>,
    /// How many records the search has read.
    pub records: usize,
    /// Whether a part of the archive was unreadable. The marks then stay.
    pub has_failed: bool,
    pub(super) settled: Vec<Settled>,
}

/// A message to wipe.
#[derive(Clone, PartialEq, Debug)]
pub struct FoundMessage {
    pub(super) index: u64,
    /// `None` if the archive does not have the message.
    pub(super) tombstone: Option<AccountMessage>,
    pub(super) linking: Option<Linking>,
}

/// The files that a message to wipe links.
#[derive(Clone, PartialEq, Debug)]
pub(super) struct Linking {
    pub sender: Jid,
    pub links: Vec<FileLink>,
}

/// A mark that a search has served.
#[derive(Clone, PartialEq, Debug)]
pub(super) struct Settled {
    pub key: WipeKey,
    pub searched: DueWipe,
    /// What is left for the next search.
    pub rest: Option<DueWipe>,
}

/// A message of the archive or of the state store.
struct Filed {
    index: u64,
    time: Timestamp,
    from: Jid,
    to: Jid,
    message: Message,
}

impl Filed {
    fn of(record: &AccountMessage) -> Option<Filed> {
        let message = parse(&record.stanza, &record.to)?;
        Some(Filed { index: record.index, time: record.time, from: record.from.clone(), to: record.to.clone(), message })
    }

    /// `None` if the message links no file.
    fn linking(&self, due: &DueWipe) -> Option<Linking> {
        let change = match due.target {
            WipeTarget::Retracted { .. } | WipeTarget::Imported(_) => LinkChange::Retracted,
            WipeTarget::Undelivered(_) => LinkChange::Moderated,
        };

        let message = MessageKey::direct(&self.from, &self.to, &self.message);
        let files = FileId::linked_in(Fragment::of(&self.message.payloads).as_str().as_bytes());
        let links = Vec::from_iter(files.into_iter().map(|file| FileLink { file, message, change }));
        (!links.is_empty()).then(|| Linking { sender: self.from.clone(), links })
    }
}

/// What a search has seen so far.
#[derive(Default)]
struct Progress<'a> {
    /// The mark of each message to wipe, by log index.
    found: BTreeMap<u64, &'a DueWipe>,
    records: usize,
    /// For each mark that has more messages than one search finds, what is left of it.
    rests: BTreeMap<WipeKey, DueWipe>,
}

impl WipesFound {
    /// Whether the search has left undelivered messages to the next one.
    pub fn has_more(&self) -> bool {
        self.settled.iter().any(|settled| settled.rest.is_some())
    }
}

impl WipeSearch {
    /// `data` must be committed.
    pub fn of(account: &BareJid, data: AccountData) -> WipeSearch {
        WipeSearch { account: account.clone(), data, values: BTreeMap::new() }
    }

    /// The id of the account's archive.
    pub fn archive(&self) -> Option<u64> {
        self.data.archive
    }

    /// The unarchived messages that the search still lacks.
    pub fn unread_values(&self) -> Vec<Serial> {
        let all = self.data.pending.entries().iter().filter_map(|(_, pending)| pending.tracking.value());
        all.filter(|serial| !self.values.contains_key(serial)).collect()
    }

    /// Adds the values that were found. A client may have taken the others meanwhile.
    pub fn fill_in(&mut self, values: impl IntoIterator<Item = (Serial, Option<Fragment>)>) {
        self.values.extend(values.into_iter().filter_map(|(serial, xml)| Some((serial, xml?))));
    }

    /// Searches. Damage in an old part of the archive does not keep the newer messages from being wiped.
    pub fn run(&self, source: &impl MessageSource<Record = AccountMessage>) -> WipesFound {
        let unarchived = self.unarchived();
        let mut progress = Progress::default();
        let older = source.older();
        let joined = Joined::whole(source, older.as_ref());
        let mut has_failed = self.find_retracted(&joined, &unarchived, &mut progress).is_err();
        has_failed |= self.find_imported(&joined, &mut progress).is_err();

        for (key, due) in self.data.wipes.entries() {
            if let WipeTarget::Undelivered(purged) = &due.target {
                let of_purged = unarchived.iter().filter(|filed| purged.covers(&filed.from, filed.time));
                progress.found.extend(of_purged.map(|filed| (filed.index, due)));
                has_failed |= self.find_undelivered(source, *key, due, purged, &mut progress).is_err();
            }
        }

        let mut messages = Vec::new();
        for (index, due) in progress.found {
            let record = [source].into_iter().chain(&older).find_map(|part| part.at(index).transpose()).transpose();
            let record = record.inspect_err(|_| has_failed = true).unwrap_or_default();
            let record = record.filter(|record| !is_tombstone(record));

            let linking = match &record {
                Some(record) => Filed::of(record).and_then(|filed| filed.linking(due)),
                None => unarchived.iter().find(|filed| filed.index == index).and_then(|filed| filed.linking(due)),
            };
            messages.push(FoundMessage { index, tombstone: record.and_then(|record| tombstone(record, due)), linking });
        }

        let settle =
            |(key, due): &(WipeKey, DueWipe)| Settled { key: *key, searched: due.clone(), rest: progress.rests.remove(key) };
        let settled = self.data.wipes.entries().iter().filter(|_| !has_failed).map(settle).collect();
        WipesFound { account: self.account.clone(), messages, records: progress.records, has_failed, settled }
    }

    /// The oldest first.
    fn unarchived(&self) -> Vec<Filed> {
        let filed = self.data.pending.entries().iter().filter_map(|(index, pending)| {
            let Fallback::Wait { serial, to, time } = &pending.tracking.unarchived.as_deref()?.fallback else { return None };
            let message = parse(&stored_message(self.values.get(serial)?), to)?;
            Some(Filed { index: *index, time: *time, from: message.head.from.clone()?, to: to.clone(), message })
        });
        filed.collect()
    }

    fn find_retracted<'a, S: MessageSource<Record = AccountMessage>>(
        &'a self,
        source: &Joined<S>,
        unarchived: &[Filed],
        progress: &mut Progress<'a>,
    ) -> Result<(), S::Damage> {
        let mut retracted = Retracted::of(&self.account, &self.data);
        if retracted.sought.is_empty() {
            return Ok(());
        }

        let mut unarchived = unarchived.iter().rev().peekable();
        let read = |wanted: &Wanted| source.page(wanted);
        let scanned = scan_back(read, Wanted::default(), THOROUGH, |placed| {
            while let Some(newer) = unarchived.next_if(|filed| LIVE + filed.index > placed.position) {
                retracted.visit(newer);
            }
            retracted.visit_record(&placed.record);

            progress.records += 1;
            if retracted.goes_on(progress.records) { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        });

        unarchived.for_each(|older| retracted.visit(older));
        progress.found.extend(retracted.finish());
        scanned.map(drop)
    }

    fn find_imported<'a, S: MessageSource>(&'a self, source: &Joined<S>, progress: &mut Progress<'a>) -> Result<(), S::Damage> {
        let mut marks = BTreeMap::new();
        for (_, due) in self.data.wipes.entries() {
            if let WipeTarget::Imported(id) = &due.target {
                marks.insert(&**id, due);
            }
        }

        for (id, position) in source.positions(&Vec::from_iter(marks.keys().copied()))? {
            progress.found.extend(marks.get(id.as_str()).map(|due| (position % LIVE, *due)));
        }
        Ok(())
    }

    fn find_undelivered<'a, S: MessageSource<Record = AccountMessage>>(
        &self,
        source: &S,
        key: WipeKey,
        due: &'a DueWipe,
        purged: &Undelivered,
        progress: &mut Progress<'a>,
    ) -> Result<(), S::Damage> {
        let mut count = 0;
        for range in self.undelivered_ranges() {
            let mut wanted = Wanted {
                after: range.start().checked_sub(1),
                before: Some(range.end() + 1),
                since: Some(purged.since),
                until: Some(purged.until),
                newest: false,
                max: READ_RECORDS,
            };

            loop {
                let page = source.page(&wanted)?;
                progress.records += page.messages.len();

                let is_meant = |record: &&AccountMessage| purged.covers(&record.from, record.time) && !record.is_sent();
                for record in page.messages.iter().filter(is_meant).filter(|record| !is_tombstone(record)) {
                    if count == FOUND_MAX {
                        let target = WipeTarget::Undelivered(Undelivered { since: record.time, ..purged.clone() });
                        progress.rests.insert(key, DueWipe { time: due.time, target });
                        return Ok(());
                    }
                    progress.found.insert(record.index, due);
                    count += 1;
                }

                let Some(last) = page.messages.last().filter(|_| !page.complete) else { break };
                wanted.after = Some(last.index);
            }
        }
        Ok(())
    }

    fn undelivered_ranges(&self) -> impl Iterator<Item = RangeInclusive<u64>> {
        let listed = self.data.offline.entries().iter().map(|(index, _)| *index..=*index);
        let pending = self.data.pending.entries().iter().filter(|(_, pending)| pending.tracking.unarchived.is_none());
        listed.chain(pending.map(|(first, pending)| *first..=pending.last))
    }
}

/// Follows retractions to their messages, and those to their corrections. It takes the messages newest first.
struct Retracted<'a> {
    account: &'a BareJid,
    /// The messages that are still to come. If a sender has reused an id, it means the latest such message.
    sought: BTreeMap<WipeKey, &'a DueWipe>,
    conversations: BTreeSet<u64>,
    /// The corrections so far, by the message that they correct.
    corrections: BTreeMap<WipeKey, Vec<Correction>>,
    found: BTreeMap<u64, &'a DueWipe>,
}

struct Correction {
    index: u64,
    keys: Vec<WipeKey>,
}

impl<'a> Retracted<'a> {
    fn of(account: &'a BareJid, data: &'a AccountData) -> Retracted<'a> {
        let marks = data.wipes.entries().iter().filter(|(_, due)| matches!(due.target, WipeTarget::Retracted { .. }));
        let sought: BTreeMap<_, _> = marks.map(|(key, due)| (*key, due)).collect();
        let conversations = sought.keys().map(|key| key.conversation).collect();
        Retracted { account, sought, conversations, corrections: BTreeMap::new(), found: BTreeMap::new() }
    }

    /// Whether the search needs more than `records` records.
    fn goes_on(&self, records: usize) -> bool {
        let is_thorough = |due: &&DueWipe| matches!(due.target, WipeTarget::Retracted { is_thorough: true, .. });
        if records < SHALLOW_RECORDS { !self.sought.is_empty() } else { self.sought.values().any(is_thorough) }
    }

    fn visit_record(&mut self, record: &AccountMessage) {
        if self.conversations.contains(&conversation(&record.from, &record.to))
            && let Some(filed) = Filed::of(record)
        {
            self.visit(&filed);
        }
    }

    fn visit(&mut self, filed: &Filed) {
        let Some(Revision { keys, corrects }) = Revision::of(self.account, &filed.from, &filed.to, &filed.message) else {
            return;
        };

        let mut mark = None;
        for key in &keys {
            if self.sought.get(key).is_some_and(|due| filed.time <= due.time) {
                mark = self.sought.remove(key);
            }
        }

        if let Some(corrected) = corrects {
            self.sought.extend(mark.map(|due| (corrected, due)));
            self.corrections.entry(corrected).or_default().push(Correction { index: filed.index, keys });
        } else if let Some(due) = mark {
            self.found.insert(filed.index, due);
            self.add_corrections(keys, due);
        }
    }

    /// A correction may name an earlier correction instead of the original.
    fn add_corrections(&mut self, mut keys: Vec<WipeKey>, due: &'a DueWipe) {
        while let Some(key) = keys.pop() {
            for correction in self.corrections.remove(&key).unwrap_or_default() {
                self.found.insert(correction.index, due);
                keys.extend(correction.keys);
            }
        }
    }

    /// The corrections of a message go even if the message itself has expired.
    fn finish(mut self) -> BTreeMap<u64, &'a DueWipe> {
        for (key, due) in std::mem::take(&mut self.sought) {
            self.add_corrections(vec![key], due);
        }
        self.found
    }
}
