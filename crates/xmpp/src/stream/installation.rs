//! The installation of a client, which names itself by the id of its user agent (XEP-0388 §2.3).

use crate::jid::BareJid;
use crate::keyed_hash;

/// Bytes of the hash: too many for two installations of an account to get the same by chance.
const HASH_BYTES: usize = 9;

/// One installation of one account. All its resources end alike, whatever their tags, and nobody can tell its id from them
/// (XEP-0386 §3.2.1).
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Installation(String);

impl Installation {
    pub(super) fn of(secret: &[u8; 32], account: &BareJid, agent: &str) -> Installation {
        let hash = keyed_hash(secret, &format!("resource {account} {agent}"));
        Installation(hash[..HASH_BYTES].iter().map(|byte| format!("{byte:02x}")).collect())
    }

    /// Its resource without a tag.
    pub(super) fn into_resource(self) -> String {
        self.0
    }

    /// Whether a resource of the account was made for this installation.
    pub fn owns(&self, resource: &str) -> bool {
        resource.rsplit('/').next() == Some(self.0.as_str())
    }
}
