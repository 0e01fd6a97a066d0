//! IQs that the server answers on behalf of an account. A query changes nothing, and is answered from the committed state.

use std::cell::RefCell;

use conclave_xmpp::archive::ArchiveRequest;
use conclave_xmpp::{BareJid, Condition, Element, Encoded, Fragment, FullJid, Iq, IqKind, StanzaError, Timestamp, ns};

use crate::features::direct_chats::DirectChats;
use crate::features::pep::{Item, Payload};
use crate::{AccountData, AccountDirectory, BoundSessions, Serial, features};

/// An IQ request that the server answers on behalf of an account (RFC 6120 §10.5.3).
#[derive(Clone, PartialEq, Debug)]
pub struct AccountIq {
    /// The account that the IQ is for. It need not exist.
    pub account: BareJid,
    /// The authenticated sender.
    pub sender: FullJid,
    /// The IQ, with the `to` that the sender gave it. `to` can be the account's JID, the account's occupant JID in a room, or
    /// absent.
    pub iq: Iq,
}

impl AccountIq {
    /// The request in `iq`, if it is addressed to an account and not to a session.
    pub fn of(sender: &FullJid, iq: &Iq) -> Option<AccountIq> {
        let to = iq.head.to.as_ref();
        let is_for_account = iq.is_request() && to.is_none_or(|to| to.resource().is_none());
        is_for_account.then(|| AccountIq { account: to.unwrap_or(sender).to_bare(), sender: sender.clone(), iq: iq.clone() })
    }

    /// Whether the IQ only reads. An archive query does, although its type is `set`.
    pub fn is_query(&self) -> bool {
        self.iq.kind == IqKind::Get || self.iq.payload().is_some_and(|payload| payload.is("query", ns::MAM))
    }

    /// Whether the IQ was sent to an occupant JID (`room@service/nick`). If so, the reply must not reveal the account's JID.
    pub fn is_through_room(&self) -> bool {
        self.iq.head.to.as_ref().is_some_and(|to| to.resource().is_some())
    }

    pub(crate) fn is_from_owner(&self) -> bool {
        self.sender.to_bare() == self.account && !self.is_through_room()
    }
}

/// Gives a query the payloads of items. The large ones may be on disk. If any is missing, the caller discards the answer, reads
/// the missing ones, and runs the query again.
pub struct Payloads<'a> {
    find: &'a dyn Fn(Serial) -> Option<Fragment>,
    missing: RefCell<Vec<Serial>>,
}

impl<'a> Payloads<'a> {
    /// `find` returns a large payload if it is in memory.
    pub fn new(find: &'a dyn Fn(Serial) -> Option<Fragment>) -> Payloads<'a> {
        Payloads { find, missing: RefCell::default() }
    }

    /// The payload of `item`; empty if it is missing.
    pub fn of(&self, item: &Item) -> Fragment {
        match &item.payload {
            Payload::Inline(payload) => payload.clone(),
            Payload::Value { .. } => self.value(item.serial).unwrap_or_default(),
        }
    }

    /// A value of the state store; `None` if it is missing.
    pub(crate) fn value(&self, serial: Serial) -> Option<Fragment> {
        let found = (self.find)(serial);
        if found.is_none() {
            self.missing.borrow_mut().push(serial);
        }
        found
    }

    /// The serials of the payloads that were needed but not found.
    pub fn into_missing(self) -> Vec<Serial> {
        self.missing.into_inner()
    }
}

/// The outcome of a valid query.
#[derive(Clone, PartialEq, Debug)]
pub enum QueryOutcome {
    /// Send this IQ result.
    Reply(Encoded),
    /// Read the account's archive.
    Archive(ArchiveRequest),
    /// List the direct chats in the account's archive.
    DirectChats(Box<DirectChats>),
}

/// A query, with everything that is needed to answer it.
pub(crate) struct AccountQuery<'a> {
    pub request: &'a AccountIq,
    pub payload: &'a Element,
    pub data: AccountData,
    pub is_online: bool,
    pub payloads: &'a Payloads<'a>,
    pub now: Timestamp,
}

impl AccountQuery<'_> {
    pub fn result(&self, payload: &Element) -> Result<QueryOutcome, StanzaError> {
        Ok(QueryOutcome::Reply(self.request.iq.result(Some(payload))))
    }

    pub fn result_of(&self, xml: &str) -> Result<QueryOutcome, StanzaError> {
        Ok(QueryOutcome::Reply(self.request.iq.result_of(&Fragment::from_stored(xml))))
    }

    /// Whether the requester is the account itself, or is subscribed to its presence.
    pub fn sees_presence(&self) -> bool {
        self.request.is_from_owner() || self.data.subscription(&self.request.sender.to_bare()).from
    }
}

impl BoundSessions {
    /// Answers a query. To a blocked requester, the account does not exist.
    pub fn query(
        &self,
        request: &AccountIq,
        directory: &dyn AccountDirectory,
        payloads: &Payloads,
        now: Timestamp,
    ) -> Result<QueryOutcome, StanzaError> {
        let (feature, payload) = features::handling(request)?;
        let account = &request.account;
        let is_visible = |data: &AccountData| self.exists(account, directory) && !data.blocks(account, &request.sender);
        let data = match self.data(account) {
            data if request.is_from_owner() || is_visible(&data) => data,
            // XEP-0030 §8 and XEP-0054 §3.3: these answers are the same as for an account without data.
            _ if matches!(feature.namespace, ns::DISCO_ITEMS | ns::VCARD) => AccountData::default(),
            _ => return Err(features::unavailable()),
        };
        let is_online = self.of(account).any(|bound| bound.is_available());
        let get = feature.get.ok_or_else(|| StanzaError::new(Condition::BadRequest).text("this request must be an IQ set"))?;
        get(&AccountQuery { request, payload, data, is_online, payloads, now })
    }
}
