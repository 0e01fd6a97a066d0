//! The roster (RFC 6121 §2), with versions.

use std::sync::Arc;

use conclave_xmpp::element::escaped_len;
use conclave_xmpp::{BareJid, Condition, Element, Limit, StanzaError, ns};

use super::subscription::{self, Subscription};
use super::teams::TeamMark;
use super::{AccountFeature, bad_request, check_name, jid_of, pep, spellings};
use crate::query::AccountQuery;
use crate::{AccountData, AccountIq, DataChange, Decision, FullName, QueryOutcome};

pub(super) const FEATURE: AccountFeature = AccountFeature {
    subscribe: Some(|state| state.has_roster = true),
    get: Some(get),
    set: Some(set),
    ..AccountFeature::new(ns::ROSTER)
};

/// Each login sends a presence and a probe to every contact.
pub(super) const CONTACTS: Limit = Limit::items("a roster", 2000, "contacts");
/// A client gets its roster in one stanza.
pub(super) const ROSTER: Limit = Limit::xml_bytes("a roster", 512 * 1024);
/// Far more than clients show in a list of contacts.
const NAME: Limit = Limit::chars("the name of a contact or group", 256);
const GROUPS: Limit = Limit::items("a contact", 32, "groups");
/// The most bytes that the tags and fixed attributes of an `<item/>` and of a `<group/>` take.
const ITEM_BYTES: usize = 80;
const GROUP_BYTES: usize = 15;
/// The version of a roster that has never had a contact.
pub(crate) const FIRST_VERSION: &str = "0";

/// An item of a roster.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Contact {
    /// The name that the user gave the contact.
    pub name: Option<Arc<str>>,
    /// The groups that the user put the contact in.
    pub groups: Arc<[Box<str>]>,
    /// Who sees whose presence, by the two users' own choice. See [`Contact::effective_subscription`].
    pub subscription: Subscription,
    /// `None` unless the user shares a team with the contact.
    pub team: Option<Arc<TeamMark>>,
    /// The name that a shared team gives the contact. It is not in the mark, which many contacts share.
    pub full_name: Option<FullName>,
}

impl Contact {
    /// The `<item/>` element.
    pub fn to_element(&self, jid: &BareJid) -> Element {
        let subscription = self.effective_subscription();
        item(jid, subscription.as_str())
            .with_some("name", self.shown_name())
            .with_some("ask", subscription.is_asked.then_some("subscribe"))
            .with_some("approved", subscription.is_approved.then_some("true"))
            .with_children(self.shown_groups().map(|group| Element::new("group", ns::ROSTER).with_text(group)))
    }

    pub(super) fn bytes(&self, jid: &BareJid) -> usize {
        let groups: usize = self.shown_groups().map(|group| GROUP_BYTES + escaped_len(group)).sum();
        ITEM_BYTES + jid.as_str().len() + self.shown_name().map_or(0, escaped_len) + groups
    }

    fn shown_name(&self) -> Option<&str> {
        self.name.as_deref().or(self.full_name.as_ref().map(FullName::as_str))
    }

    fn shown_groups(&self) -> impl Iterator<Item = &str> {
        self.groups.iter().map(|group| &**group).chain(self.team_groups())
    }
}

/// What a roster counts towards its limits.
#[derive(Clone, Copy)]
pub(super) struct RosterSize {
    contacts: usize,
    pub bytes: usize,
}

impl RosterSize {
    pub fn of(data: &AccountData) -> RosterSize {
        let contacts = data.contacts.entries();
        RosterSize { contacts: contacts.len(), bytes: contacts.iter().map(|(jid, contact)| contact.bytes(jid)).sum() }
    }

    pub fn replacing(self, jid: &BareJid, old: Option<&Contact>, new: Option<&Contact>) -> RosterSize {
        let bytes = |contact: Option<&Contact>| contact.map_or(0, |contact| contact.bytes(jid));
        RosterSize {
            contacts: self.contacts + usize::from(new.is_some()) - usize::from(old.is_some()),
            bytes: self.bytes + bytes(new) - bytes(old),
        }
    }

    pub fn free_bytes(self) -> usize {
        ROSTER.max().saturating_sub(self.bytes)
    }

    pub fn check(self) -> Result<(), StanzaError> {
        CONTACTS.check_len(self.contacts)?;
        Ok(ROSTER.check_len(self.bytes)?)
    }
}

fn item(jid: &BareJid, subscription: &str) -> Element {
    Element::new("item", ns::ROSTER).with("jid", jid.as_str()).with("subscription", subscription)
}

impl AccountData {
    /// Most contacts of a roster are in the same few groups. A list for each would take a quarter of the account's memory.
    pub(crate) fn sharing_groups(&self, contact: Contact) -> Contact {
        let others = || self.contacts.entries().iter().map(|(_, other)| other);
        let groups = others().map(|other| &other.groups).find(|groups| **groups == contact.groups);
        let team =
            contact.team.as_ref().and_then(|mark| others().filter_map(|other| other.team.as_ref()).find(|other| *other == mark));

        Contact { groups: groups.cloned().unwrap_or(contact.groups), team: team.cloned().or(contact.team), ..contact }
    }

    /// The subscription that is in force.
    pub(crate) fn subscription(&self, contact: &BareJid) -> Subscription {
        self.contacts.get(contact).map(Contact::effective_subscription).unwrap_or_default()
    }

    /// The subscription without teams. A rule that stores a subscription must read this one.
    pub(crate) fn own_subscription(&self, contact: &BareJid) -> Subscription {
        self.contacts.get(contact).map(|contact| contact.subscription).unwrap_or_default()
    }

    /// The contacts of `account` that have such a subscription, and are not blocked.
    pub(crate) fn contacts_with<'a>(
        &'a self,
        account: &'a BareJid,
        has: fn(Subscription) -> bool,
    ) -> impl Iterator<Item = &'a BareJid> {
        let contacts = self.contacts.entries().iter().filter(move |(_, contact)| has(contact.effective_subscription()));
        contacts.map(|(jid, _)| jid).filter(move |jid| *jid != account && !self.blocks(account, jid))
    }
}

/// §2.6.3: a client that has the current version gets an empty result. Any other gets the whole roster.
fn get(query: &AccountQuery) -> Result<QueryOutcome, StanzaError> {
    check_name(query.payload, "query")?;
    let version = query.data.roster_version.as_deref().unwrap_or(FIRST_VERSION);
    if query.payload.attribute("ver") == Some(version) {
        return query.result_of("");
    }
    let items = query.data.contacts.entries().iter().map(|(jid, contact)| contact.to_element(jid));
    query.result(&Element::new("query", ns::ROSTER).with("ver", version).with_children(items))
}

fn set(decision: &mut Decision, request: &AccountIq, query: &Element) -> Result<Option<Element>, StanzaError> {
    check_name(query, "query")?;
    let mut items = query.children().filter(|item| item.is("item", ns::ROSTER));
    let (Some(item), None) = (items.next(), items.next()) else {
        return Err(bad_request("a roster set must have exactly one item"));
    };
    let (account, jid) = (&request.account, jid_of(item)?);
    if jid.resource().is_some() {
        return Err(bad_request(format!("a contact must be a bare JID, but {jid} has a resource")));
    }
    let (jid, data) = (spellings::as_listed(decision, account, &jid.to_bare()), decision.data(account));
    if item.attribute("subscription") == Some("remove") {
        check_removal(&data, &jid)?;
        subscription::cancel_all(decision, account, &jid);
        store(decision, account, &jid, None);
        return Ok(None);
    }

    let before = data.contacts.get(&jid).cloned().unwrap_or_default();
    let mut contact = Contact { name: own_name(item, &before)?, groups: own_groups(item, &before)?, ..before.clone() };
    if contact != before {
        contact = contact.edited();
    }

    check_room(decision, &data, &jid, &contact)?;
    store(decision, account, &jid, Some(contact));
    Ok(None)
}

fn check_removal(data: &AccountData, jid: &BareJid) -> Result<(), StanzaError> {
    let Some(contact) = data.contacts.get(jid) else {
        return Err(StanzaError::new(Condition::ItemNotFound).text(format!("{jid} is not in the roster")));
    };
    let Some(mark) = &contact.team else { return Ok(()) };

    let team = mark.names.first().map_or_else(|| "a group".to_owned(), |name| format!("the group {name:?}"));
    let text = format!("{jid} stays in the roster while you share {team}; you can block the contact");
    Err(StanzaError::new(Condition::NotAllowed).text(text))
}

/// The name of a roster set, unless the client only echoes the full name. As an edit, that would outlive the team.
fn own_name(item: &Element, before: &Contact) -> Result<Option<Arc<str>>, StanzaError> {
    let name = item.attribute("name").filter(|name| !name.is_empty());
    NAME.check(name.unwrap_or_default())?;

    let is_echo = name == before.full_name.as_ref().map(FullName::as_str) && name != before.name.as_deref();
    Ok(name.filter(|_| !is_echo).map(Arc::from))
}

/// The groups of a roster set, without the names of teams that the client only echoes. §2.3.3 prescribes the errors.
fn own_groups(item: &Element, before: &Contact) -> Result<Arc<[Box<str>]>, StanzaError> {
    let mut groups: Vec<Box<str>> =
        item.children().filter(|group| group.is("group", ns::ROSTER)).map(|group| group.text().into()).collect();
    groups.retain(|group| !before.team_groups().any(|name| *name == **group));

    GROUPS.check_len(groups.len())?;
    for (at, group) in groups.iter().enumerate() {
        NAME.check(group)?;
        if group.is_empty() {
            return Err(StanzaError::new(Condition::NotAcceptable).text("a group must have a name"));
        }
        if groups[..at].contains(group) {
            return Err(bad_request(format!("the group {group:?} appears twice")));
        }
    }
    Ok(groups.into())
}

/// Checks that the roster and the disk have room for `contact`.
pub(super) fn check_room(decision: &Decision, data: &AccountData, jid: &BareJid, contact: &Contact) -> Result<(), StanzaError> {
    RosterSize::of(data).replacing(jid, data.contacts.get(jid), Some(contact)).check()?;
    decision.check_disk()
}

/// Replaces or removes a contact, and pushes the change (§2.1.6).
pub(super) fn store(decision: &mut Decision, account: &BareJid, jid: &BareJid, contact: Option<Contact>) {
    store_all(decision, account, &[(jid.clone(), contact)]);
}

/// Like [`store`], for several contacts under one new version.
pub(super) fn store_all(decision: &mut Decision, account: &BareJid, changes: &[(BareJid, Option<Contact>)]) {
    // A counter would repeat its values after a restore, or for the next account of this name.
    let version = format!("{:016x}", decision.random());
    for (jid, contact) in changes {
        decision.change(account, DataChange::Contact(jid.clone(), contact.clone()));
    }
    decision.change(account, DataChange::RosterVersion(Some(version.as_str().into())));
    pep::subscribers::cancel_unauthorized(decision, account);

    if !decision.state.of(account).any(|bound| bound.is(|state| state.has_roster)) {
        return;
    }
    for (at, (jid, contact)) in changes.iter().enumerate() {
        // Only the last push has the stored version. A client that misses it fetches the whole roster.
        let shown = if at + 1 == changes.len() { version.clone() } else { format!("{version}-{at}") };
        let item = contact.as_ref().map_or_else(|| item(jid, "remove"), |contact| contact.to_element(jid));
        let query = Element::new("query", ns::ROSTER).with("ver", &shown).with_child(item);
        decision.send_push(account, |state| state.has_roster, &query);
    }
}
