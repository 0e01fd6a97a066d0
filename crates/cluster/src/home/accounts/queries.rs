//! Queries to accounts. The home answers each after its barrier, from the committed state at that moment. A result that was made
//! earlier could follow a newer push, and set the client's roster or bookmarks back.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use conclave_accounts::features::archive::OwnArchiveQuery;
use conclave_accounts::features::export::{ExportCursor, ExportPage};
use conclave_accounts::{AccountIq, Payloads, QueryOutcome, Serial};
use conclave_xmpp::archive::{self, AccountMessage, ArchiveRequest, InMemory, MessageSource, Retention};
use conclave_xmpp::{Attachment, BareJid, Encoded, Fragment, Jid, Session, Stanza, StanzaError};

use super::barrier::Unlogged;
use super::requests::{Asking, direct};
use super::{Home, HomeOutput};
use crate::delivery::answer::{Answer, Verdict};
use crate::shard::Shard;

/// While this many reads wait for the disk, further ones get `wait`. A session whose query has timed out may send the next, so
/// a stalled disk would collect them without end.
const DISK_READS_MAX: usize = 4096;

/// What a requester wants to know, and how it gets the answer.
#[derive(Clone, PartialEq, Debug)]
pub(super) enum Query {
    /// The edge sends the reply to the session, in the order of the frames.
    OfSession(AccountIq),
    /// The requester's node gets the reply as [`Verdict::AccountReply`].
    OfNode(AccountIq),
    /// The requester's node gets the vCard that a stranger may see, as [`Verdict::VCard`].
    VCard(BareJid),
    /// The requester's node gets the page as [`Verdict::Exported`].
    Export(BareJid, ExportCursor),
}

/// A query in progress.
#[derive(Clone, PartialEq, Debug)]
pub(super) struct OpenQuery {
    query: Query,
    session: Session,
    /// The address of the reply.
    sender: Jid,
    number: u64,
    at: Attachment,
    /// The values that have been read for the query so far.
    values: BTreeMap<Serial, Option<Fragment>>,
}

/// Work that waits for a barrier, and then perhaps for the disk.
#[derive(Clone, PartialEq, Debug)]
pub(super) enum Reader {
    Query(Box<OpenQuery>),
    Offline(BareJid),
}

/// Something that the home's node must read from its disk.
#[derive(Clone, PartialEq, Debug)]
pub struct AccountRead {
    /// What to read.
    pub job: ReadJob,
    reader: Reader,
    epoch: Option<u64>,
}

/// The things that a home reads for an account.
#[derive(Clone, PartialEq, Debug)]
pub enum ReadJob {
    /// Run this on the archive files.
    Archive(ArchiveJob),
    /// Read these values from the state store, and return [`ReadResult::Values`].
    Values(Vec<Serial>),
}

/// A read of an account's archive.
#[derive(Clone, PartialEq, Debug)]
pub struct ArchiveJob {
    /// The account.
    pub account: BareJid,
    /// The id of its archive.
    pub archive: u64,
    pub(super) wanted: ArchiveWanted,
}

#[derive(Clone, PartialEq, Debug)]
pub(super) enum ArchiveWanted {
    Page(Box<AccountIq>, ArchiveRequest),
    Indexes(Vec<u64>),
    ExportAfter(u64),
}

/// What the node has read.
#[derive(Clone, PartialEq, Debug)]
pub enum ReadResult {
    /// The reply to an archive query.
    Page(Vec<Encoded>),
    /// A page of an export.
    Exported(ExportPage),
    /// Each wanted index, with its message if the archive still has it.
    Messages(Vec<(u64, Option<AccountMessage>)>),
    /// Each wanted serial, with its value if the store still has it.
    Values(Vec<(Serial, Option<Fragment>)>),
}

impl ArchiveJob {
    /// Reads from `source`, which has the messages of the job's archive.
    pub fn run<S: MessageSource<Record = AccountMessage>>(
        &self,
        source: &S,
        retention: Retention,
    ) -> Result<ReadResult, S::Damage> {
        match &self.wanted {
            ArchiveWanted::Page(request, asked) => {
                archive::answer(&OwnArchiveQuery { request, archive: self.archive }, asked, retention, source)
                    .map(ReadResult::Page)
            }
            ArchiveWanted::ExportAfter(after) => ExportPage::archive(source, *after, retention).map(ReadResult::Exported),
            ArchiveWanted::Indexes(indexes) => {
                let read = |index: &u64| Ok((*index, source.at(*index)?.filter(|message| Some(message.time) >= retention.since)));
                indexes.iter().map(read).collect::<Result<_, _>>().map(ReadResult::Messages)
            }
        }
    }
}

impl Home {
    /// Queues a query behind the entries in flight, and behind a barrier. The caller must call `begin_barrier`.
    pub(super) fn query(&mut self, query: Query, Asking { request, at }: Asking<'_>) {
        let (session, number) = (request.session.clone(), request.number);
        self.reading.insert((session.id, number));
        self.queue_reader(Reader::Query(Box::new(OpenQuery {
            query,
            session,
            sender: request.sender().clone(),
            number,
            at,
            values: BTreeMap::new(),
        })));
    }

    pub(super) fn queue_reader(&mut self, reader: Reader) {
        self.barrier.push(Unlogged { reader: Some(reader), ..Unlogged::default() }, self.ahead.proposed());
    }

    pub(super) fn start_reader(&mut self, shard: &Shard, reader: Reader, out: &mut Vec<HomeOutput>) {
        match reader {
            Reader::Query(open) => self.run_query(shard, open, out),
            Reader::Offline(account) => self.read_offline(shard, account, out),
        }
    }

    pub(super) fn read_for(&mut self, reader: Reader, job: ReadJob) -> HomeOutput {
        self.disk_reads += 1;
        HomeOutput::ReadAccount(Box::new(AccountRead { job, reader, epoch: self.epoch }))
    }

    fn read_for_query(&mut self, shard: &Shard, open: Box<OpenQuery>, job: ReadJob, out: &mut Vec<HomeOutput>) {
        if self.disk_reads >= DISK_READS_MAX {
            return self.finish_query(shard, &open, Err(unreadable()), out);
        }
        out.push(self.read_for(Reader::Query(open), job));
    }

    /// Continues the work that waited for `read`.
    pub fn account_was_read(
        &mut self,
        shard: &Shard,
        read: AccountRead,
        result: Result<ReadResult, StanzaError>,
        out: &mut Vec<HomeOutput>,
    ) {
        // The read began in an earlier activation. The edge retries its query, and this home has begun its own fetches.
        if read.epoch != self.epoch {
            return;
        }
        debug_assert!(self.disk_reads > 0, "a read has ended that never began");
        self.disk_reads = self.disk_reads.saturating_sub(1);
        match (read.reader, result) {
            (Reader::Offline(account), Ok(ReadResult::Messages(messages))) => {
                self.deliver_offline(shard, account, &messages, out)
            }
            (Reader::Offline(account), _) => self.end_fetch(shard, &account, out),
            (Reader::Query(mut open), Ok(ReadResult::Values(values))) => {
                open.values.extend(values);
                self.run_query(shard, open, out);
            }
            (Reader::Query(open), Ok(ReadResult::Page(stanzas))) => {
                self.finish_query(shard, &open, Ok((stanzas, Verdict::Done)), out)
            }
            (Reader::Query(open), Ok(ReadResult::Exported(page))) => {
                self.finish_query(shard, &open, Ok((Vec::new(), Verdict::Exported(page))), out)
            }
            (Reader::Query(open), other) => self.finish_query(shard, &open, Err(other.err().unwrap_or_else(unreadable)), out),
        }
    }

    fn run_query(&mut self, shard: &Shard, open: Box<OpenQuery>, out: &mut Vec<HomeOutput>) {
        let find = |serial| shard.values.get(serial).or_else(|| open.values.get(&serial)?.clone());
        let payloads = Payloads::new(&find);
        let reply = match &open.query {
            Query::Export(account, page) => match export(shard, account, *page, &payloads) {
                ControlFlow::Break(page) => Ok((Vec::new(), Verdict::Exported(page))),
                ControlFlow::Continue(job) => return self.read_for_query(shard, open.clone(), ReadJob::Archive(job), out),
            },
            Query::VCard(account) => Ok((Vec::new(), Verdict::VCard(shard.sessions.data(account).vcard_for(None, &payloads)))),
            Query::OfSession(request) | Query::OfNode(request) => {
                match shard.sessions.query(request, &*self.directory, &payloads, self.time) {
                    Ok(QueryOutcome::Reply(result)) => Ok((vec![result], Verdict::Done)),
                    Ok(QueryOutcome::Archive(asked)) => {
                        return self.read_page(shard, (request.clone(), asked), open.clone(), out);
                    }
                    Err(error) => Err(error),
                }
            }
        };
        match payloads.into_missing() {
            missing if missing.is_empty() => self.finish_query(shard, &open, reply, out),
            missing if missing.iter().any(|serial| open.values.contains_key(serial)) => {
                self.finish_query(shard, &open, Err(unreadable()), out)
            }
            missing => self.read_for_query(shard, open, ReadJob::Values(missing), out),
        }
    }

    fn read_page(
        &mut self,
        shard: &Shard,
        (request, asked): (AccountIq, ArchiveRequest),
        open: Box<OpenQuery>,
        out: &mut Vec<HomeOutput>,
    ) {
        let account = request.account.clone();
        let Some(archive) = shard.sessions.data(&account).archive else {
            let query = OwnArchiveQuery { request: &request, archive: 0 };
            let Ok(stanzas) = archive::answer(&query, &asked, Retention::default(), &InMemory(&[]));
            return self.finish_query(shard, &open, Ok((stanzas, Verdict::Done)), out);
        };
        let job = ArchiveJob { account, archive, wanted: ArchiveWanted::Page(Box::new(request), asked) };
        self.read_for_query(shard, open, ReadJob::Archive(job), out);
    }

    fn finish_query(
        &mut self,
        shard: &Shard,
        open: &OpenQuery,
        reply: Result<(Vec<Encoded>, Verdict), StanzaError>,
        out: &mut Vec<HomeOutput>,
    ) {
        let OpenQuery { query, session, sender, number, at, .. } = open;
        // If the session has moved to another node, its client sends the query again.
        if !self.reading.remove(&(session.id, *number)) {
            return;
        }
        let (mut stanzas, mut verdict) = reply.unwrap_or_else(|error| match query {
            Query::OfSession(request) | Query::OfNode(request) => {
                (Vec::from_iter(Stanza::Iq(request.iq.clone()).error_reply(&error)), Verdict::Done)
            }
            Query::VCard(_) | Query::Export(..) => (Vec::new(), Verdict::Declined),
        });
        if let Query::OfNode(_) = query {
            verdict = stanzas.drain(..).next_back().map_or(Verdict::Unreadable, Verdict::AccountReply);
        }
        let direct =
            stanzas.iter().map(|stanza| (direct(session.clone(), *at, stanza.for_receiver(sender.as_str())), *at)).collect();
        let answers = vec![(Answer { session: session.id, number: *number, verdict }, *at)];
        self.send_now(shard, Unlogged { direct, answers, ..Unlogged::default() }, out);
    }
}

/// A page of an export, or the job that reads it from the archive.
fn export(shard: &Shard, account: &BareJid, page: ExportCursor, payloads: &Payloads) -> ControlFlow<ExportPage, ArchiveJob> {
    let data = shard.sessions.data(account);
    match (page, data.archive) {
        (ExportCursor::Contacts, _) => ControlFlow::Break(ExportPage::contacts(account, &data)),
        (ExportCursor::Storage, _) => ControlFlow::Break(ExportPage::storage(&data, payloads)),
        (ExportCursor::Archive(_), None) => ControlFlow::Break(ExportPage::last(String::new())),
        (ExportCursor::Archive(after), Some(archive)) => {
            ControlFlow::Continue(ArchiveJob { account: account.clone(), archive, wanted: ArchiveWanted::ExportAfter(after) })
        }
    }
}

fn unreadable() -> StanzaError {
    StanzaError::wait("the account's data cannot be read at the moment; try again")
}
