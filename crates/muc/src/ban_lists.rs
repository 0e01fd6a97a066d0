//! Shared block lists, as hashes of bare JIDs and domains.

use std::sync::Arc;

use conclave_xmpp::BareJid;
use rpds::RedBlackTreeSetSync;
use sha2::{Digest, Sha256};

/// The SHA-256 of a bare JID or a domain.
pub type BanHash = [u8; 32];

/// The lists that the service follows. Clones share their hashes.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct BanLists(Vec<BanList>);

#[derive(Clone, PartialEq, Eq, Debug)]
struct BanList {
    name: Arc<str>,
    hashes: RedBlackTreeSetSync<BanHash>,
}

/// The hash under which a list has this bare JID or domain.
pub fn hash_of(address: &str) -> BanHash {
    Sha256::digest(address).into()
}

impl BanLists {
    /// Whether the service follows no list.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The names of the lists that have the address or its domain, in either spelling.
    pub fn matching(&self, jid: &BareJid) -> Vec<&str> {
        let hashes: Vec<BanHash> = jid.spellings().flat_map(|jid| [hash_of(jid.as_str()), hash_of(jid.domain())]).collect();
        let lists = self.0.iter().filter(|list| hashes.iter().any(|hash| list.hashes.contains(hash)));
        lists.map(|list| &*list.name).collect()
    }
}

impl FromIterator<(Arc<str>, RedBlackTreeSetSync<BanHash>)> for BanLists {
    fn from_iter<I: IntoIterator<Item = (Arc<str>, RedBlackTreeSetSync<BanHash>)>>(lists: I) -> BanLists {
        BanLists(lists.into_iter().map(|(name, hashes)| BanList { name, hashes }).collect())
    }
}
