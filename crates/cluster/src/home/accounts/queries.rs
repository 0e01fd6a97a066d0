//! Queries to accounts. The home answers each after its barrier, from the committed state at that moment. A result that was made
//! earlier could follow a newer push, and set the client's roster or bookmarks back.

use std::collections::BTreeMap;

use conclave_accounts::AccountData;
use conclave_accounts::features::archive::OwnArchiveQuery;
use conclave_accounts::features::direct_chats::DirectChats;
use conclave_accounts::features::export::{ExportCursor, ExportPage};
use conclave_accounts::features::pending::OfflinePage;
use conclave_accounts::features::reports::listing::ReportCursor;
use conclave_accounts::features::wipes::{WipeSearch, WipesFound, is_tombstone};
use conclave_accounts::{AccountIq, Payloads, QueryOutcome, Serial};
use conclave_xmpp::archive::{self, AccountMessage, ArchiveRequest, InMemory, Joined, MessageSource, Retention};
use conclave_xmpp::{Attachment, BareJid, Encoded, Fragment, Jid, Session, Stanza, StanzaError, Timestamp};

use super::Accounts;
use super::rescues::{LEAD_MS, Rescue};
use crate::delivery::answer::{Answer, HomeReply};
use crate::home::Job;
use crate::home::answers::{Asking, direct};
use crate::home::barrier::Unlogged;
use crate::home::context::HomeContext;

/// While this many reads wait for the disk, further ones get `wait`. A session whose query has timed out may send the next, so
/// a stalled disk would collect them without end.
const DISK_READS_MAX: usize = 4096;

/// What a requester wants to know, and how it gets the answer.
#[derive(Clone, PartialEq, Debug)]
pub(in crate::home) enum Query {
    /// The edge sends the reply to the session, in the order of the frames.
    OfSession(AccountIq),
    /// The requester's node gets the reply as [`HomeReply::AccountReply`].
    OfNode(AccountIq),
    /// The requester's node gets the vCard that a stranger may see, as [`HomeReply::VCard`].
    VCard(BareJid),
    /// The requester's node gets the page as [`HomeReply::Exported`].
    Export(BareJid, ExportCursor),
}

/// A query in progress.
#[derive(Clone, PartialEq, Debug)]
pub(in crate::home) struct OpenQuery {
    query: Query,
    session: Session,
    /// The address of the reply.
    sender: Jid,
    number: u64,
    at: Attachment,
    /// The values that have been read for the query so far.
    values: BTreeMap<Serial, Option<Fragment>>,
}

/// The outcome of a query: stanzas for the session, and a verdict for its node.
struct QueryReply {
    stanzas: Vec<Encoded>,
    verdict: HomeReply,
}

impl QueryReply {
    fn of_stanzas(stanzas: Vec<Encoded>) -> QueryReply {
        QueryReply { stanzas, verdict: HomeReply::Done }
    }

    fn of_verdict(verdict: HomeReply) -> QueryReply {
        QueryReply { stanzas: Vec::new(), verdict }
    }
}

/// Work that waits for a barrier, and then perhaps for the disk.
#[derive(Clone, PartialEq, Debug)]
pub(in crate::home) enum Reader {
    Query(Box<OpenQuery>),
    Offline(BareJid),
    OfflineValues(Box<OfflinePage>),
    Wipes(BareJid),
    WipeValues(Box<WipeSearch>),
    Rescue(Rescue),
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
    /// Whether a merge has given the archive an older part.
    pub is_merged: bool,
    pub(super) wanted: ArchiveWanted,
}

#[derive(Clone, PartialEq, Debug)]
pub(super) enum ArchiveWanted {
    Page(Box<AccountIq>, ArchiveRequest),
    DirectChats(Box<DirectChats>),
    /// The offline messages from before feature level 15.
    Indexes(Vec<u64>),
    Offline(OfflinePage),
    /// The offline messages that are about to expire.
    Expiring(OfflinePage),
    Wipes(Box<WipeSearch>),
    ExportAfter(i64),
    Reports(ReportCursor),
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
    /// The archived messages of a page of offline messages.
    Offline(OfflinePage),
    /// The messages to wipe.
    Wipes(WipesFound),
    /// Each wanted serial, with its value if the store still has it.
    Values(Vec<(Serial, Option<Fragment>)>),
}

impl ArchiveJob {
    pub(super) fn new(account: &BareJid, data: &AccountData, wanted: ArchiveWanted) -> ArchiveJob {
        ArchiveJob { account: account.clone(), archive: data.archive.unwrap_or(0), is_merged: data.merged.is_some(), wanted }
    }

    /// Whether it counts unread messages.
    pub fn is_count(&self) -> bool {
        matches!(self.wanted, ArchiveWanted::DirectChats(_))
    }

    /// Whether the account searches for words.
    pub fn is_search(&self) -> bool {
        matches!(&self.wanted, ArchiveWanted::Page(_, asked) if asked.is_search())
    }

    /// Reads from `source`, which has the messages of the job's archive.
    pub fn run<S: MessageSource<Record = AccountMessage>>(
        &self,
        source: &S,
        retention: Retention,
    ) -> Result<ReadResult, S::Damage> {
        match &self.wanted {
            ArchiveWanted::Page(request, asked) => {
                let older = source.older();
                let joined = Joined::of(source, older.as_ref(), retention)?;
                archive::answer(&OwnArchiveQuery { request, archive: self.archive }, asked, &joined).map(ReadResult::Page)
            }
            ArchiveWanted::DirectChats(asked) => asked.answer(source, retention).map(|list| ReadResult::Page(vec![list])),
            ArchiveWanted::ExportAfter(after) => ExportPage::archive(source, *after, retention).map(ReadResult::Exported),
            ArchiveWanted::Reports(cursor) => cursor.read(source, retention).map(ReadResult::Exported),
            ArchiveWanted::Offline(page) => page.clone().read(source, Timestamp(u64::MAX)).map(ReadResult::Offline),
            ArchiveWanted::Expiring(page) => {
                let until = retention.since.map(|since| since.plus(LEAD_MS)).unwrap_or_default();
                page.clone().read(source, until).map(ReadResult::Offline)
            }
            ArchiveWanted::Wipes(search) => Ok(ReadResult::Wipes(search.run(source))),
            ArchiveWanted::Indexes(indexes) => {
                let read = |index: &u64| Ok((*index, source.at(*index)?.filter(|record| !is_tombstone(record))));
                indexes.iter().map(read).collect::<Result<_, _>>().map(ReadResult::Messages)
            }
        }
    }
}

impl Accounts {
    pub fn query(&mut self, home: &mut HomeContext, query: Query, Asking { request, at }: Asking<'_>) {
        let session = request.session.clone();
        let number = request.number;
        home.shared.reading.insert((session.id, number));

        let open = OpenQuery { query, session, sender: request.sender().clone(), number, at, values: BTreeMap::new() };
        self.queue_reader(home, Reader::Query(Box::new(open)));
    }

    /// Queues a reader behind the entries in flight, and behind a barrier.
    pub(super) fn queue_reader(&mut self, home: &mut HomeContext, reader: Reader) {
        home.queue(Unlogged { reader: Some(reader), ..Unlogged::default() });
        home.begin_barrier();
    }

    pub fn start_reader(&mut self, home: &mut HomeContext, reader: Reader) {
        match reader {
            Reader::Query(open) => self.run_query(home, open),
            Reader::Offline(account) => self.read_offline(home, account),
            Reader::OfflineValues(page) => self.complete_page(home, *page),
            Reader::Wipes(account) => self.read_for_wipes(home, &account),
            Reader::WipeValues(search) => self.search_archive(home, *search),
            Reader::Rescue(rescue) => self.read_for_rescue(home, rescue),
        }
    }

    pub(super) fn read_for(&mut self, home: &mut HomeContext, reader: Reader, job: ReadJob) {
        self.disk_reads += 1;
        let read = AccountRead { job, reader, epoch: home.shared.epoch };
        home.start_job(Job::ReadAccount(Box::new(read)));
    }

    fn read_for_query(&mut self, home: &mut HomeContext, open: Box<OpenQuery>, job: ReadJob) {
        if self.disk_reads >= DISK_READS_MAX {
            return self.finish_query(home, &open, Err(unreadable()));
        }
        self.read_for(home, Reader::Query(open), job);
    }

    /// Continues the work that waited for `read`.
    pub fn account_was_read(&mut self, home: &mut HomeContext, read: AccountRead, result: Result<ReadResult, StanzaError>) {
        // The read began in an earlier activation. The edge retries its query, and this home has begun its own fetches.
        if read.epoch != home.shared.epoch {
            return;
        }

        debug_assert!(self.disk_reads > 0, "a read has ended that never began");
        self.disk_reads = self.disk_reads.saturating_sub(1);
        match (read.reader, result) {
            (Reader::Offline(account), Ok(ReadResult::Messages(messages))) => self.deliver_offline(home, account, &messages),
            (Reader::Offline(_), Ok(ReadResult::Offline(page))) => self.complete_page(home, page),
            (Reader::Offline(account), _) => self.end_fetch(home, &account),
            (Reader::OfflineValues(mut page), Ok(ReadResult::Values(values))) => {
                page.fill_in(values);
                self.deliver_page(home, *page);
            }
            (Reader::OfflineValues(page), _) => self.end_fetch(home, &page.account),
            (Reader::Wipes(_), Ok(ReadResult::Wipes(found))) => self.log_wipes(home, &found),
            (Reader::Wipes(account), _) => self.fail_search(home, &account),
            (Reader::WipeValues(mut search), Ok(ReadResult::Values(values))) => {
                search.fill_in(values);
                self.search_archive(home, *search);
            }
            (Reader::WipeValues(search), _) => self.fail_search(home, &search.account),
            (Reader::Rescue(_), Ok(ReadResult::Offline(page))) => self.log_rescue(home, &page),
            (Reader::Rescue(_), _) => self.end_rescue(home),
            (Reader::Query(open), result) => self.continue_query(home, open, result),
        }
    }

    fn continue_query(&mut self, home: &mut HomeContext, mut open: Box<OpenQuery>, result: Result<ReadResult, StanzaError>) {
        let reply = match result {
            Ok(ReadResult::Values(values)) => {
                open.values.extend(values);
                return self.run_query(home, open);
            }
            Ok(ReadResult::Page(stanzas)) => Ok(QueryReply::of_stanzas(stanzas)),
            Ok(ReadResult::Exported(page)) => Ok(QueryReply::of_verdict(HomeReply::Exported(page))),
            other => Err(other.err().unwrap_or_else(unreadable)),
        };
        self.finish_query(home, &open, reply);
    }

    fn run_query(&mut self, home: &mut HomeContext, open: Box<OpenQuery>) {
        let find = |serial| home.shard.values.get(serial).or_else(|| open.values.get(&serial)?.clone());
        let payloads = Payloads::new(&find);
        let reply = match &open.query {
            Query::Export(account, cursor) => {
                let data = home.shard.sessions.data(account);
                let page = match *cursor {
                    ExportCursor::Contacts => ExportPage::contacts(account, &data),
                    ExportCursor::Storage => ExportPage::storage(&data, &payloads),
                    ExportCursor::Offline => ExportPage::offline(&data, &payloads),
                    ExportCursor::Archive(at) => return self.read_archive(home, &open, account, ArchiveWanted::ExportAfter(at)),
                    ExportCursor::Reports(at) => return self.read_archive(home, &open, account, ArchiveWanted::Reports(at)),
                };
                Ok(QueryReply::of_verdict(HomeReply::Exported(page)))
            }
            Query::VCard(account) => {
                Ok(QueryReply::of_verdict(HomeReply::VCard(home.shard.sessions.data(account).vcard_for(None, &payloads))))
            }
            Query::OfSession(request) | Query::OfNode(request) => {
                match home.shard.sessions.query(request, &*home.shared.directory, &payloads, home.shared.time) {
                    Ok(QueryOutcome::Reply(result)) => Ok(QueryReply::of_stanzas(vec![result])),
                    Ok(QueryOutcome::Archive(asked)) => {
                        let wanted = ArchiveWanted::Page(Box::new(request.clone()), asked);
                        return self.read_archive(home, &open, &request.account, wanted);
                    }
                    Ok(QueryOutcome::DirectChats(asked)) => {
                        return self.read_archive(home, &open, &request.account, ArchiveWanted::DirectChats(asked));
                    }
                    Err(error) => Err(error),
                }
            }
        };

        match payloads.into_missing() {
            missing if missing.is_empty() => self.finish_query(home, &open, reply),
            missing if missing.iter().any(|serial| open.values.contains_key(serial)) => {
                self.finish_query(home, &open, Err(unreadable()))
            }
            missing => self.read_for_query(home, open, ReadJob::Values(missing)),
        }
    }

    /// An account without an archive gets the answer of an empty one, which needs no disk.
    fn read_archive(&mut self, home: &mut HomeContext, open: &OpenQuery, account: &BareJid, wanted: ArchiveWanted) {
        let open = Box::new(open.clone());
        let data = home.shard.sessions.data(account);
        let job = ArchiveJob::new(account, &data, wanted);
        if data.archive.is_some() {
            return self.read_for_query(home, open, ReadJob::Archive(job));
        }

        let Ok(result) = job.run(&InMemory(&[]), Retention::default());
        self.continue_query(home, open, Ok(result));
    }

    fn finish_query(&mut self, home: &mut HomeContext, open: &OpenQuery, reply: Result<QueryReply, StanzaError>) {
        let OpenQuery { query, session, sender, number, at, .. } = open;
        // If the session has moved to another node, its client sends the query again.
        if !home.shared.reading.remove(&(session.id, *number)) {
            return;
        }

        let QueryReply { mut stanzas, mut verdict } = reply.unwrap_or_else(|error| match query {
            Query::OfSession(request) | Query::OfNode(request) => {
                QueryReply::of_stanzas(Vec::from_iter(Stanza::Iq(request.iq.clone()).error_reply(&error)))
            }
            Query::VCard(_) | Query::Export(..) => QueryReply::of_verdict(HomeReply::Declined),
        });

        if let Query::OfNode(_) = query {
            verdict = stanzas.drain(..).next_back().map_or(HomeReply::Unreadable, HomeReply::AccountReply);
        }

        let direct =
            stanzas.iter().map(|stanza| (direct(session.clone(), *at, stanza.for_receiver(sender.as_str())), *at)).collect();
        let answers = vec![(Answer { session: session.id, number: *number, verdict }, *at)];
        home.send_now(Unlogged { direct, answers, ..Unlogged::default() });
    }
}

fn unreadable() -> StanzaError {
    StanzaError::wait("the account's data cannot be read at the moment; try again")
}
