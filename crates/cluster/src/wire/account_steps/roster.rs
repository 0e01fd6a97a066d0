//! A whole roster as one record.

use conclave_accounts::features::roster::Contact;
use conclave_meta::Undecodable;
use conclave_xmpp::BareJid;
use prost::Message;

use super::proto;
use super::records::{decode_contact, encode_contact};
use crate::wire::{Decoded, packed};

pub(crate) struct StoredRoster {
    pub account: BareJid,
    pub contacts: Vec<(BareJid, Contact)>,
}

/// `None` if the roster is empty or too long.
pub(crate) fn pack(account: &BareJid, contacts: &[(BareJid, Contact)]) -> Option<Vec<u8>> {
    if contacts.is_empty() {
        return None;
    }

    let owner = proto::Roster { account: account.to_string(), items: Vec::new() };
    let items = contacts.iter().map(|(jid, contact)| {
        let item = proto::RosterItem { jid: jid.to_string(), contact: Some(encode_contact(contact)) };
        proto::Roster { account: String::new(), items: vec![item] }
    });
    packed::encode(std::iter::once(owner).chain(items))
}

pub(crate) fn unpack(bytes: &[u8]) -> Decoded<StoredRoster> {
    let roster = proto::Roster::decode(bytes).map_err(Undecodable::garbled)?;
    let read = |item: proto::RosterItem| (BareJid::from_stored(&item.jid), decode_contact(item.contact.unwrap_or_default()));
    Ok(StoredRoster { account: BareJid::from_stored(&roster.account), contacts: roster.items.into_iter().map(read).collect() })
}
