//! The archive of an account (XEP-0313), and its preferences (XEP-0441). Only the account itself may read it.

use std::sync::Arc;

use conclave_xmpp::archive::{self, AccountMessage, ArchiveQuery, ArchiveRequest, Selection};
use conclave_xmpp::{BareJid, Element, Iq, Jid, Limit, Message, StanzaError, ns};

use super::{AccountFeature, bad_request, check_name, messages, parse_jid};
use crate::query::AccountQuery;
use crate::{AccountData, AccountIq, DataChange, Decision, QueryOutcome};

pub(super) const FEATURE: AccountFeature = AccountFeature {
    of_domain: &["msgoffline"],
    of_account: &[ns::MAM, "urn:xmpp:mam:2#extended", ns::STANZA_ID],
    get: Some(get),
    set: Some(set),
    ..AccountFeature::new(ns::MAM)
};

/// The home searches both lists for each message.
const EXCEPTIONS: Limit = Limit::items("a list in the archive preferences", 100, "addresses");

/// Which messages an account's archive takes.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Preferences {
    /// The rule for addresses that are in neither list.
    pub default: Archiving,
    /// The addresses whose messages are archived.
    pub always: Vec<Jid>,
    /// The addresses whose messages are not archived.
    pub never: Vec<Jid>,
}

/// The values of `default` (XEP-0441 §2.1).
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[allow(missing_docs)]
pub enum Archiving {
    #[default]
    Always,
    Never,
    Roster,
}

impl Archiving {
    /// The value of the attribute.
    pub fn as_str(self) -> &'static str {
        match self {
            Archiving::Always => "always",
            Archiving::Never => "never",
            Archiving::Roster => "roster",
        }
    }

    /// The reverse of `as_str`.
    pub fn parse(text: &str) -> Option<Archiving> {
        [Archiving::Always, Archiving::Never, Archiving::Roster].into_iter().find(|rule| rule.as_str() == text)
    }
}

/// Whether the type and the hints of a message allow archiving it (XEP-0334 §4.1).
pub(super) fn is_storable(message: &Message) -> bool {
    may_wait(message) && !message.payloads.iter().any(|hint| hint.is("no-permanent-store", ns::HINTS))
}

/// Whether the type and the hints of a message allow keeping it for an offline user (XEP-0334 §4.2).
pub(super) fn may_wait(message: &Message) -> bool {
    messages::must_arrive(message) && !message.payloads.iter().any(|hint| hint.is("no-store", ns::HINTS))
}

/// A bare `pattern` matches all its resources.
fn covers(pattern: &Jid, jid: &Jid) -> bool {
    jid.is_same(pattern) || jid.to_bare().is_same(pattern)
}

impl AccountData {
    /// Whether the account archives the messages that it exchanges with `peer`.
    pub(super) fn archives(&self, peer: &Jid) -> bool {
        let Some(preferences) = &self.preferences else { return true };
        let is_in = |list: &[Jid]| list.iter().any(|pattern| covers(pattern, peer));
        let by_default = match preferences.default {
            Archiving::Always => true,
            Archiving::Never => false,
            Archiving::Roster => self.contact(&peer.to_bare()).is_some(),
        };
        !is_in(&preferences.never) && (by_default || is_in(&preferences.always))
    }
}

fn get(query: &AccountQuery) -> Result<QueryOutcome, StanzaError> {
    if query.payload.name() == "prefs" {
        return query.result(&query.data.preferences.clone().unwrap_or_default().to_element());
    }
    match ArchiveRequest::parse(query.request.iq.kind, query.payload, |_| false)? {
        Some(request) => Ok(QueryOutcome::Archive(request)),
        None => query.result(&archive::form()),
    }
}

fn set(decision: &mut Decision, request: &AccountIq, prefs: &Element) -> Result<Option<Element>, StanzaError> {
    check_name(prefs, "prefs")?;
    let list = |name| {
        let jids = || prefs.child(name, ns::MAM).into_iter().flat_map(Element::children);
        EXCEPTIONS.check_len(jids().count())?;
        jids().map(|jid| parse_jid(jid.text().trim())).collect::<Result<Vec<Jid>, StanzaError>>()
    };
    let default = prefs
        .attribute("default")
        .and_then(Archiving::parse)
        .ok_or_else(|| bad_request("default must be always, never or roster"))?;
    let preferences = Preferences { default, always: list("always")?, never: list("never")? };
    let result = preferences.to_element();
    let stored = (preferences != Preferences::default()).then(|| Arc::new(preferences));
    if stored != decision.data(&request.account).preferences {
        stored.iter().try_for_each(|_| decision.check_disk())?;
        decision.change(&request.account, DataChange::Preferences(stored));
    }
    Ok(Some(result))
}

impl Preferences {
    /// The `<prefs/>` element.
    pub fn to_element(&self) -> Element {
        let jid = |jid: &Jid| Element::new("jid", ns::MAM).with_text(jid.as_str());
        let list = |name, jids: &[Jid]| Element::new(name, ns::MAM).with_children(jids.iter().map(jid));
        Element::new("prefs", ns::MAM)
            .with("default", self.default.as_str())
            .with_children([list("always", &self.always), list("never", &self.never)])
    }
}

/// A query of an account to its own archive.
#[derive(Clone, PartialEq, Debug)]
pub struct OwnArchiveQuery<'a> {
    /// The request.
    pub request: &'a AccountIq,
    /// The id of the account's archive.
    pub archive: u64,
}

impl OwnArchiveQuery<'_> {
    /// XEP-0313 §4.1.1: the account's own bare JID matches only its messages to itself.
    fn is_with(&self, with: &Jid, message: &AccountMessage) -> bool {
        let (from, to) = (covers(with, &message.from), covers(with, &message.to));
        if self.request.account == *with { from && to } else { from || to }
    }
}

impl ArchiveQuery for OwnArchiveQuery<'_> {
    type Record = AccountMessage;
    /// Clients ask for the messages of each chat that they open, and few follow the cursor of an empty page. So this limit is ten
    /// times that of rooms.
    const SCANNED_MAX: usize = 100_000;

    fn archive(&self) -> (&BareJid, u64) {
        (&self.request.account, self.archive)
    }

    fn iq(&self) -> &Iq {
        &self.request.iq
    }

    fn filters(&self, selection: &Selection) -> bool {
        selection.with.is_some() || !selection.words.is_empty()
    }

    fn matches(&self, selection: &Selection, message: &AccountMessage) -> bool {
        selection.with.as_ref().is_none_or(|with| self.is_with(with, message)) && message.has_words(&selection.words)
    }

    fn own_sender(&self) -> &str {
        AccountMessage::OWN_SENDER
    }

    fn write(&self, message: &AccountMessage, out: &mut String) {
        message.stanza.write_nested(out, message.to.as_str());
    }
}
