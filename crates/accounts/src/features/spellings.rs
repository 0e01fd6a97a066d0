//! A roster has one item for both spellings of a contact's domain.
//!
//! Clients match presences to items by their text, and the contact's server may accept only its own spelling. So the item takes
//! the spelling in which that server sends presences.

use conclave_xmpp::{BareJid, Jid, PresenceKind, Stanza};

use super::roster::{self, Contact};
use crate::{AccountData, DataChange, Decision};

impl AccountData {
    /// The roster item of `jid`, in any spelling.
    pub(crate) fn contact(&self, jid: &BareJid) -> Option<&Contact> {
        jid.spellings().find_map(|spelling| self.contacts.get(&spelling))
    }
}

/// `contact` as the account's roster or an open request spells it, if they have it.
pub(crate) fn as_listed(decision: &Decision, account: &BareJid, contact: &BareJid) -> BareJid {
    if !contact.is_internationalised() {
        return contact.clone();
    }

    let data = decision.data(account);
    let is_listed = |spelling: &BareJid| data.contacts.get(spelling).is_some() || data.requests.get(spelling).is_some();
    contact.spellings().find(is_listed).unwrap_or_else(|| contact.spelt_like([account.domain()]).to_bare())
}

/// The address for the account's subscription stanza to `written`. Until the contact has answered, the user may try either spelling.
pub(crate) fn recipient(decision: &mut Decision, account: &BareJid, written: BareJid) -> BareJid {
    let listed = as_listed(decision, account, &written);
    if listed == written {
        return written;
    }

    let data = decision.data(account);
    let subscription = data.subscription(&listed);
    if subscription.to || subscription.from || data.requests.get(&listed).is_some() {
        return listed;
    }

    rename(decision, account, &listed, &written);
    written
}

/// Gives the item of a presence's sender the sender's spelling. An error does not count, because it echoes ours.
pub(crate) fn follow_sender(decision: &mut Decision, account: &BareJid, from: &Jid, stanza: &Stanza) {
    let is_presence = matches!(stanza, Stanza::Presence(sent) if sent.kind != PresenceKind::Error);
    if !is_presence || !from.is_internationalised() || decision.state.blocks(account, from) {
        return;
    }

    let sender = from.to_bare();
    let listed = as_listed(decision, account, &sender);
    if listed != sender {
        rename(decision, account, &listed, &sender);
    }
}

fn rename(decision: &mut Decision, account: &BareJid, old: &BareJid, new: &BareJid) {
    let data = decision.data(account);
    debug_assert!(old.is_same(new) && data.contacts.get(new).is_none());

    if let Some(contact) = data.contacts.get(old) {
        roster::store(decision, account, new, Some(contact.clone()));
        roster::store(decision, account, old, None);
    }
    if let Some(request) = data.requests.get(old) {
        decision.change(account, DataChange::Request(new.clone(), Some(request.clone())));
        decision.change(account, DataChange::Request(old.clone(), None));
    }
}
