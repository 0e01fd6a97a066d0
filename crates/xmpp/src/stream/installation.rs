//! A client installation, identified by its user agent id (XEP-0388 §2.3).

use crate::jid::BareJid;
use crate::keyed_hash;

/// The length of the hash: long enough that two installations of an account do not collide by chance.
const HASH_BYTES: usize = 9;

/// One client installation of one account. All its resources end in the same hash, whatever their tags. The hash does not reveal
/// the user agent id (XEP-0386 §3.2.1).
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Installation(String);

impl Installation {
    pub(super) fn of(secret: &[u8; 32], account: &BareJid, agent: &str) -> Installation {
        let hash = keyed_hash(secret, &format!("resource {account} {agent}"));
        Installation(hash[..HASH_BYTES].iter().map(|byte| format!("{byte:02x}")).collect())
    }

    /// The installation's resource, without a tag.
    pub(super) fn into_resource(self) -> String {
        self.0
    }

    /// Whether a resource of the account was made for this installation.
    pub fn owns(&self, resource: &str) -> bool {
        resource.rsplit('/').next() == Some(self.0.as_str())
    }
}
