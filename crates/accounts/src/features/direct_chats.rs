//! Lists an account's direct chats with their unread counts, from one scan of its archive.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use conclave_xmpp::archive::unread::{PREVIEW_CHARS, ScanLimit, ScannedMessage, UnreadCount, scan_back};
use conclave_xmpp::archive::{AccountMessage, MessageSource, Retention, Wanted};
use conclave_xmpp::{BareJid, Element, Encoded, Feature, Iq, StanzaError, ns, stanza_text};

use super::conversations::PAGE_BYTES_MAX;
use super::{AccountFeature, bad_request, bookmarks, check_name, conversations, unavailable};
use crate::query::AccountQuery;
use crate::{AccountData, QueryOutcome};

pub(super) const FEATURE: AccountFeature = AccountFeature { get: Some(get), ..AccountFeature::new(ns::UNREAD) };

/// Weeks of a busy person's chats, and some tens of milliseconds.
const SCAN: ScanLimit = ScanLimit { records: 10_000, bytes: 16 * 1024 * 1024 };

/// The most bytes of a `<chat/>` without its JID: the markup, and a preview in which each character is escaped.
const CHAT_BYTES: usize = 160 + 6 * PREVIEW_CHARS;

/// An account's request for one page of its direct chats.
#[derive(Clone, PartialEq, Debug)]
pub struct DirectChats {
    iq: Iq,
    /// The read markers and the blocklist at the time of the request.
    data: AccountData,
    /// The cursor: the page has the records before this log index.
    before: Option<u64>,
}

fn get(query: &AccountQuery) -> Result<QueryOutcome, StanzaError> {
    if !Feature::UnreadCounts.exists_at(query.feature_level) {
        return Err(unavailable());
    }
    if query.payload.name() == conversations::POSITIONS {
        return conversations::positions(query);
    }
    check_name(query.payload, "conversations")?;

    let before = query.payload.attribute("after").map(str::parse::<u64>).transpose();
    let before = before.map_err(|_| bad_request("the cursor must be the `next` of a page of direct chats"))?;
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
        let range = Wanted { after: source.extent(retention)?.after, before: self.before, ..Wanted::default() };
        let mut page = Page { asked: self, chats: BTreeMap::new(), bytes: 0, next: None };
        let stop = scan_back(source, range, SCAN, |record| {
            page.add(record);
            ControlFlow::Continue(())
        })?;

        let next = page.next.or(stop).map(|index| index.to_string());
        let mut list = Element::new("conversations", ns::UNREAD).with_some("next", next.as_deref());
        for (peer, count) in page.chats.into_iter().filter(|(_, count)| count.has_message()) {
            list.push(count.fill(Element::new("chat", ns::UNREAD).with("jid", peer.as_str()), stop.is_none()));
        }
        Ok(self.iq.result(Some(&list)))
    }
}

/// A page under construction. Once it is full, the scan goes on for the chats that it has.
struct Page<'a> {
    asked: &'a DirectChats,
    chats: BTreeMap<BareJid, UnreadCount>,
    bytes: usize,
    /// The cursor that leads to the first chat which did not fit.
    next: Option<u64>,
}

impl Page<'_> {
    fn add(&mut self, record: &AccountMessage) {
        let peer = if is_sent(record) { &record.to } else { &record.from };
        if self.asked.data.blocks(&record.account, peer) {
            return;
        }
        let Some(count) = self.chat_with(peer.to_bare(), record.index).filter(|count| !count.is_done()) else { return };

        // The private messages of all occupants would form one chat with their room.
        let message = scanned(record);
        if !message.payloads.iter().any(|payload| payload.is("x", ns::MUC_USER)) {
            count.add(record, &message);
        }
    }

    /// `None` if the chat is new, and the page is full.
    fn chat_with(&mut self, peer: BareJid, index: u64) -> Option<&mut UnreadCount> {
        let listed = peer.spellings().find(|spelling| self.chats.contains_key(spelling));
        if let Some(listed) = listed {
            return self.chats.get_mut(&listed);
        }

        self.bytes += CHAT_BYTES + peer.as_str().len();
        if self.bytes > PAGE_BYTES_MAX {
            self.next = self.next.or(Some(index + 1));
            return None;
        }

        let count = UnreadCount::new(self.asked.data.read_marker(&peer), self.asked.before.is_some());
        Some(self.chats.entry(peer).or_insert(count))
    }
}

fn is_sent(record: &AccountMessage) -> bool {
    record.from.to_bare() == record.account
}

pub(super) fn scanned(record: &AccountMessage) -> ScannedMessage<'static> {
    let stanza = stanza_text::element(&record.stanza.for_receiver(record.to.as_str())).ok();
    let is_own = is_sent(record);

    ScannedMessage {
        sender: if is_own { "account" } else { "peer" },
        nick: None,
        is_own,
        is_groupchat: false,
        client_id: stanza.as_ref().and_then(|stanza| stanza.attribute("id")).map(str::to_owned),
        payloads: stanza.into_iter().flat_map(Element::into_children).collect(),
    }
}
