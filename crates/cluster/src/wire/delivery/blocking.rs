//! Encodes and decodes blocklists, and the addresses that they judge.

use conclave_accounts::Blocklist;
use conclave_xmpp::Jid;

use super::proto;

pub(super) fn encode_addresses<'a>(jids: impl IntoIterator<Item = &'a Jid>) -> proto::Addresses {
    proto::Addresses { jids: jids.into_iter().map(Jid::to_string).collect() }
}

pub(super) fn decode_addresses<T: FromIterator<Jid>>(addresses: &proto::Addresses) -> T {
    addresses.jids.iter().map(|jid| Jid::from_stored(jid)).collect()
}

/// The blocklist of a frame's previous profile. A list can have 128 KiB, so a frame has it once for all sessions of the account.
#[derive(Default)]
pub(super) struct PreviousBlocklist(Blocklist);

impl PreviousBlocklist {
    pub fn encode(&mut self, list: &Blocklist) -> Option<proto::Addresses> {
        let previous = std::mem::replace(&mut self.0, list.clone());
        (previous != *list).then(|| encode_addresses(list.entries().iter().map(|(jid, ())| jid)))
    }

    pub fn decode(&mut self, list: Option<&proto::Addresses>) -> Blocklist {
        if let Some(list) = list {
            self.0 = decode_addresses(list);
        }
        self.0.clone()
    }
}
