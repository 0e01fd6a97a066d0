//! Lists an account's direct chats with their unread counts, from a scan of its archive. Each page scans from the newest record,
//! so that it knows the later markers and retractions.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::ControlFlow;

use conclave_xmpp::archive::joined::{cursor_of, position_at};
use conclave_xmpp::archive::unread::{ScanLimit, UnreadCount, scan_back};
use conclave_xmpp::archive::{AccountMessage, ArchiveRecord, Joined, MessageSource, Placed, Retention, Wanted};
use conclave_xmpp::{BareJid, Element, Encoded, Iq, StanzaError, ns};

use super::conversations::PAGE_BYTES_MAX;
use super::{AccountFeature, bad_request, bookmarks, check_name, conversations};
use crate::query::AccountQuery;
use crate::{AccountData, QueryOutcome};

pub(super) const FEATURE: AccountFeature = AccountFeature { get: Some(get), ..AccountFeature::new(ns::UNREAD) };

/// Weeks of a busy person's chats, and some tens of milliseconds.
const SCAN: ScanLimit = ScanLimit { records: 10_000, bytes: 16 * 1024 * 1024 };

/// An account's request for one page of its direct chats.
#[derive(Clone, PartialEq, Debug)]
pub struct DirectChats {
    iq: Iq,
    /// The read markers and the blocklist at the time of the request.
    data: AccountData,
    /// The cursor: the page has the chats whose last message precedes this position.
    before: Option<u64>,
}

fn get(query: &AccountQuery) -> Result<QueryOutcome, StanzaError> {
    if query.payload.name() == conversations::POSITIONS {
        return conversations::positions(query);
    }
    check_name(query.payload, "conversations")?;

    let before = query.payload.attribute("after").map(str::parse::<i64>).transpose();
    let before = before.map_err(|_| bad_request("the cursor must be the `next` of a page of direct chats"))?.map(position_at);
    Ok(QueryOutcome::DirectChats(Box::new(DirectChats { iq: query.request.iq.clone(), data: query.data.clone(), before })))
}

impl AccountData {
    /// The stanza id up to which the user has read a conversation (XEP-0490); `None` without a valid marker.
    pub(super) fn read_marker(&self, conversation: &BareJid) -> Option<String> {
        let item = conversation.spellings().find_map(|jid| self.item(ns::MDS, jid.as_str()))?;
        let marker = bookmarks::parsed(item).filter(|marker| marker.is("displayed", ns::MDS))?;
        marker.child("stanza-id", ns::STANZA_ID)?.attribute("id").filter(|id| !id.is_empty()).map(str::to_owned)
    }
}

impl DirectChats {
    /// The IQ result.
    ///
    /// # Errors
    /// Fails if the source cannot be read.
    pub fn answer<S: MessageSource<Record = AccountMessage>>(
        &self,
        source: &S,
        retention: Retention,
    ) -> Result<Encoded, S::Damage> {
        let older = source.older();
        let source = &Joined::of(source, older.as_ref(), retention)?;
        let mut scan = ChatScan { asked: self, chats: BTreeMap::new(), has_gap: false };
        let mut stop = scan.read(source, Wanted::default())?;

        // The cursor may lead beyond the reach of one scan. The second goes on from there, and the third jumps to the cursor.
        for may_jump in [false, true] {
            let Some((reached, cursor)) = stop.zip(self.before).filter(|(reached, cursor)| cursor <= reached) else { break };
            let before = if may_jump { cursor } else { reached };
            if before < reached {
                scan.note_gap();
            }
            stop = scan.read(source, Wanted { before: Some(before), ..Wanted::default() })?;
        }
        Ok(self.iq.result(Some(&scan.into_page(stop))))
    }
}

struct ChatScan<'a> {
    asked: &'a DirectChats,
    chats: BTreeMap<BareJid, UnreadCount>,
    /// Whether it has skipped records.
    has_gap: bool,
}

struct Row {
    /// The position of the chat's last message.
    position: u64,
    peer: BareJid,
    count: UnreadCount,
}

impl ChatScan<'_> {
    /// Returns the position at which it has stopped, if older records are left.
    fn read<S: MessageSource<Record = AccountMessage>>(
        &mut self,
        source: &Joined<S>,
        range: Wanted,
    ) -> Result<Option<u64>, S::Damage> {
        let read = |wanted: &Wanted| source.page(wanted);
        scan_back(read, range, SCAN, |record| {
            self.add(record);
            ControlFlow::Continue(())
        })
    }

    fn note_gap(&mut self) {
        self.has_gap = true;
        self.chats.values_mut().for_each(UnreadCount::note_gap);
    }

    fn add(&mut self, placed: &Placed<AccountMessage>) {
        let record = &placed.record;

        // The private messages of all occupants would form one chat with their room.
        if self.asked.data.blocks(&record.account, record.peer()) || record.is_of_room() {
            return;
        }

        let count = self.chat_with(record.peer().to_bare());
        if !count.is_done() {
            count.add(placed, &record.scanned());
        }
    }

    fn chat_with(&mut self, peer: BareJid) -> &mut UnreadCount {
        let listed = peer.spellings().find(|spelling| self.chats.contains_key(spelling));
        self.chats.entry(listed.unwrap_or(peer)).or_insert_with_key(|peer| {
            let mut count = UnreadCount::new(AccountMessage::OWN_SENDER, self.asked.data.read_marker(peer));
            if self.has_gap {
                count.note_gap();
            }
            count
        })
    }

    /// The newest chats after the cursor, as many as fit, sorted by address.
    fn into_page(self, stop: Option<u64>) -> Element {
        let rows = self.chats.into_iter().filter_map(|(peer, count)| Some(Row { position: count.last_position()?, peer, count }));
        let mut rows: Vec<Row> = rows.filter(|row| self.asked.before.is_none_or(|before| row.position < before)).collect();
        rows.sort_unstable_by_key(|row| Reverse(row.position));

        let mut page = BTreeMap::new();
        let mut written = String::new();
        let mut next = stop;
        for Row { position, peer, count } in rows {
            let chat = count.fill(Element::new("chat", ns::UNREAD).with("jid", peer.as_str()), stop.is_none());
            chat.write(&mut written, ns::UNREAD);
            if written.len() > PAGE_BYTES_MAX {
                next = Some(position + 1);
                break;
            }
            page.insert(peer, chat);
        }

        let next = next.map(|position| cursor_of(position).to_string());
        Element::new("conversations", ns::UNREAD).with_some("next", next.as_deref()).with_children(page.into_values())
    }
}
