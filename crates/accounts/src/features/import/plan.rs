//! Builds the data of an account from its file. This file has the contacts and the blocklist.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use conclave_xmpp::access::Sanctions;
use conclave_xmpp::{BareJid, Element, Fragment, Head, Iq, IqKind, Jid, PresenceKind, Stanza, StanzaError, Timestamp, ns};

use super::pep_index::PepIndex;
use super::shelf::Shelf;
use super::{login, unread};
use crate::features::export::{ExportPage, PRIVACY};
use crate::features::roster::Contact;
use crate::features::subscription::{self, Subscription};
use crate::features::{bad_request, jid_of, spellings};
use crate::{AccountData, AccountDirectory, AccountIq, AccountStep, Circumstances, DataChange, Decision, Payloads, Serial};

/// The children of `<user/>` that an import reads.
const KNOWN: [(&str, &str); 12] = [
    ("scram-credentials", ns::PIE_SCRAM),
    ("login", login::NAMESPACE),
    ("extracted", login::NAMESPACE),
    ("query", ns::ROSTER),
    ("presence", ns::CLIENT),
    ("presence", ns::PIE),
    ("query", PRIVACY),
    ("prefs", ns::MAM),
    ("vCard", ns::VCARD),
    ("pubsub", ns::PUBSUB_OWNER),
    ("pubsub", ns::PUBSUB),
    ("query", ns::PRIVATE),
];

/// The data that an account has after its import.
pub struct AccountPlan {
    pub(super) account: BareJid,
    pub(super) decision: Decision,
    pub(super) shelf: Shelf,
    /// Once it is true, the plan skips the rest of the file.
    pub(super) is_cancelled: Box<dyn Fn() -> bool + Send + Sync>,
    /// The user's data that the file has and the account will lack, such as contacts, blocks, bookmarks and keys.
    pub losses: BTreeSet<String>,
    /// What else the account will lack, such as options without an equivalent.
    pub omissions: BTreeSet<String>,
}

/// The directory of a plan, whose stanzas go nowhere.
#[derive(Default)]
struct NoAccounts {
    sanctions: Sanctions,
}

impl AccountDirectory for NoAccounts {
    fn is_remote(&self, _: &Jid) -> bool {
        false
    }

    fn shard_of(&self, _: &BareJid) -> u16 {
        0
    }

    fn generation_of(&self, _: &BareJid) -> Option<u64> {
        None
    }

    fn is_in_trash(&self, _: &BareJid) -> bool {
        false
    }

    fn is_being_deleted(&self, _: &BareJid) -> bool {
        false
    }

    fn sanctions(&self) -> &Sanctions {
        &self.sanctions
    }

    fn secret(&self) -> [u8; 32] {
        [0; 32]
    }
}

/// The children of all children of `user` that have this name.
pub(super) fn inside<'a>(user: &'a Element, name: &'a str, namespace: &'a str) -> impl Iterator<Item = &'a Element> {
    user.children().filter(move |child| child.is(name, namespace)).flat_map(Element::children)
}

/// Why a rule has refused a part.
pub(super) fn reason(error: &StanzaError) -> &str {
    error.text.as_deref().unwrap_or(error.condition.as_str())
}

impl AccountPlan {
    /// Whether an import reads this child of `<user/>`.
    pub fn reads(child: &Element) -> bool {
        KNOWN.contains(&(child.name(), child.namespace()))
    }

    /// Reads a `<user/>`. A part that a rule refuses becomes a loss. If the account has no room for it, so does the rest of its list.
    pub fn of(account: BareJid, user: &Element, now: Timestamp, feature_level: u32) -> AccountPlan {
        let mut plan = AccountPlan::empty(account, now, feature_level);
        plan.add_all(user);
        plan
    }

    /// Like [`AccountPlan::of`], but asks `is_cancelled` before each part. That must stay true once it is.
    pub fn unless_cancelled(
        account: BareJid,
        user: &Element,
        now: Timestamp,
        feature_level: u32,
        is_cancelled: impl Fn() -> bool + Send + Sync + 'static,
    ) -> Option<AccountPlan> {
        let mut plan = AccountPlan { is_cancelled: Box::new(is_cancelled), ..AccountPlan::empty(account, now, feature_level) };
        plan.add_all(user);
        (!(plan.is_cancelled)()).then_some(plan)
    }

    fn empty(account: BareJid, now: Timestamp, feature_level: u32) -> AccountPlan {
        let (serial, directory) = (Serial::default(), Arc::new(NoAccounts::default()));
        let at = Circumstances { now, clock: 0, serial, index: 0, node: 0, disk_full: false, feature_level, directory };
        AccountPlan {
            account,
            decision: Decision::new(Default::default(), at),
            shelf: Shelf::default(),
            is_cancelled: Box::new(|| false),
            losses: BTreeSet::new(),
            omissions: BTreeSet::new(),
        }
    }

    fn add_all(&mut self, user: &Element) {
        self.take_each(
            inside(user, "query", ns::ROSTER),
            |item| format!("the contact {}", item.attribute("jid").unwrap_or_default()),
            AccountPlan::add_contact,
        );
        self.take_each(
            user.children().filter(|child| child.name() == "presence"),
            |request| format!("the subscription request of {}", request.attribute("from").unwrap_or_default()),
            AccountPlan::add_request,
        );
        self.add_blocks(user);

        let failures = self.attempt_each(
            user.children().filter(|child| child.is("prefs", ns::MAM)),
            |_| "the archive preferences".to_owned(),
            |plan, preferences| plan.set(preferences.clone()),
        );
        self.omissions.extend(failures);

        let index = PepIndex::of(user);
        self.add_storage(user, &index);
        self.omissions.extend(unread::omissions(user, &index));
    }

    /// The first two pages of the account's export. An account with these pages equals its file.
    pub fn pages(&self) -> [ExportPage; 2] {
        let (data, values) = (self.whole_data(), self.values());
        let find = |serial| values.get(&serial).cloned();
        [ExportPage::contacts(&self.account, &data), ExportPage::storage(&data, &Payloads::new(&find))]
    }

    /// The steps that build the data from nothing.
    pub fn steps(&self) -> Vec<AccountStep> {
        let changes = AccountData::default().changes_to(&self.whole_data()).into_iter();
        let values = self.values().into_iter().map(|(serial, xml)| AccountStep::Value(serial, xml));
        values.chain(changes.map(|change| AccountStep::Data(self.account.clone(), change))).collect()
    }

    fn values(&self) -> BTreeMap<Serial, Fragment> {
        let value =
            |step: &AccountStep| if let AccountStep::Value(serial, xml) = step { Some((*serial, xml.clone())) } else { None };
        self.decision.steps.iter().filter_map(value).collect()
    }

    /// The account as the rules see it, without the items of the shelf.
    pub(super) fn data(&self) -> AccountData {
        self.decision.data(&self.account)
    }

    /// Runs `rule`, and undoes it if it fails.
    pub(super) fn attempt(&mut self, rule: impl FnOnce(&mut AccountPlan) -> Result<(), StanzaError>) -> Result<(), StanzaError> {
        let (state, steps) = (self.decision.state.clone(), self.decision.steps.len());
        rule(self).and_then(|()| self.check_storage()).inspect_err(|_| {
            self.decision.state = state;
            self.decision.steps.truncate(steps);
        })
    }

    /// Decides an IQ set of the account itself.
    pub(super) fn set(&mut self, payload: Element) -> Result<(), StanzaError> {
        self.set_as(&self.account.clone(), payload)
    }

    pub(super) fn set_as(&mut self, sender: &BareJid, payload: Element) -> Result<(), StanzaError> {
        let sender = sender.with_resource("import").map_err(|cause| bad_request(cause.to_string()))?;
        let iq = Iq { head: Head::default(), kind: IqKind::Set, payloads: vec![payload] };
        self.decision.set(&AccountIq { account: self.account.clone(), sender, iq }).map(drop)
    }

    fn add_contact(&mut self, item: &Element) -> Result<(), StanzaError> {
        // Other servers store empty and repeated groups, which a roster set must not have.
        let mut seen = BTreeSet::from([String::new()]);
        let groups = item.children().filter(|group| group.is("group", ns::ROSTER) && seen.insert(group.text())).cloned();
        let (jid, state) = (jid_of(item)?, item.attribute("subscription"));
        let listed = spellings::as_listed(&self.decision, &self.account, &jid.to_bare());
        if jid.resource().is_none() && self.data().contacts.get(&listed).is_some() {
            self.omissions.insert(format!("all roster items of {listed} but the last"));
        }
        if let Some(state) = state.filter(|state| !matches!(*state, "none" | "to" | "from" | "both")) {
            self.omissions.insert(format!("the unknown subscription \"{state}\" of {listed}"));
        }

        let plain = Element::new("item", ns::ROSTER).with("jid", jid.as_str()).with_some("name", item.attribute("name"));
        self.set(Element::new("query", ns::ROSTER).with_child(plain.with_children(groups)))?;
        let (to, from) = (matches!(state, Some("to" | "both")), matches!(state, Some("from" | "both")));
        let is_asked = !to && item.attribute("ask") == Some("subscribe");
        let is_approved = !from && matches!(item.attribute("approved"), Some("true" | "1"));
        let subscription = Subscription { to, from, is_asked, is_approved };
        let contact = self.data().contacts.get(&listed).map(|contact| Contact { subscription, ..contact.clone() });
        self.decision.change(&self.account, DataChange::Contact(listed, contact));
        Ok(())
    }

    fn add_request(&mut self, presence: &Element) -> Result<(), StanzaError> {
        // Prosody omits `jabber:client`. Written without its namespace, the element gets that one.
        let mut text = String::new();
        presence.write(&mut text, presence.namespace());
        let invalid = || bad_request("it must have the type subscribe and a valid sender");
        let Ok(Stanza::Presence(sent)) = Stanza::from_text(text.as_bytes()) else { return Err(invalid()) };
        let from = sent.head.from.as_ref().filter(|_| sent.kind == PresenceKind::Subscribe).ok_or_else(invalid)?.to_bare();

        let from = spellings::as_listed(&self.decision, &self.account, &from);
        if !self.data().subscription(&from).from {
            subscription::check_request(&self.decision, &self.data())?;

            let stored = subscription::encoded(&from, &sent);
            if stored != Stanza::Presence(sent).relayed_from(from.as_str()) {
                self.omissions.insert(format!("the text of the subscription request of {from}: it is too long"));
            }
            self.decision.change(&self.account, DataChange::Request(from, Some(stored)));
        }
        Ok(())
    }

    /// XEP-0191 §5: the blocklist is the rules of the default privacy list that deny everything to a JID.
    fn add_blocks(&mut self, user: &Element) {
        let mut blocked = Vec::new();
        for query in user.children().filter(|child| child.is("query", PRIVACY)) {
            let default = query.child("default", PRIVACY).and_then(|default| default.attribute("name"));
            for list in query.children() {
                let is_default = list.attribute("name") == default;
                blocked.extend(list.children().map(|rule| blocked_by(rule).filter(|_| is_default)));
            }
        }

        if blocked.contains(&None) {
            self.omissions.insert("privacy rules other than blocks".to_owned());
        }
        self.take_each(blocked.into_iter().flatten(), |jid| format!("the block of {jid}"), AccountPlan::add_block);
    }

    fn add_block(&mut self, jid: &str) -> Result<(), StanzaError> {
        let item = Element::new("item", ns::BLOCKING).with("jid", jid);
        self.set(Element::new("block", ns::BLOCKING).with_child(item))
    }
}

/// The JID to which a privacy rule denies everything.
fn blocked_by(rule: &Element) -> Option<&str> {
    match ["type", "action", "value"].map(|name| rule.attribute(name)) {
        [Some("jid"), Some("deny"), jid] if rule.children().next().is_none() => jid,
        _ => None,
    }
}
