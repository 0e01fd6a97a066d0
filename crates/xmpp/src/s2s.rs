//! Streams between servers (RFC 6120). Each carries stanzas in one direction. TLS is required; the initiator then proves its
//! domain by SASL EXTERNAL (XEP-0178) or by dialback (XEP-0220).

mod incoming;
mod management;
mod outgoing;

use crate::sasl::Hash;
use crate::{BareJid, Element, ns};

pub use incoming::{DomainCheck, FromServer};
pub use outgoing::{Errand, Fallback, ToServer};

/// A dialback key with which a peer claims a domain.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Claim {
    /// Our domain, to which the peer wants to send.
    pub local: BareJid,
    /// The claimed domain.
    pub remote: BareJid,
    /// The id of the stream on which the key came.
    pub id: String,
    /// The key, which only the server of `remote` can verify.
    pub key: String,
}

/// The dialback key of XEP-0185. Every node with the cluster's secret can verify it.
pub fn dialback_key(secret: &[u8], receiving: &BareJid, originating: &BareJid, stream_id: &str) -> String {
    let key = hex::encode(Hash::Sha256.digest(secret));
    hex::encode(Hash::Sha256.hmac(key.as_bytes(), format!("{receiving} {originating} {stream_id}").as_bytes()))
}

/// An element of dialback, for writing only. Some servers know it only by the prefix `db`, which our headers declare.
fn dialback(name: &str, from: &BareJid, to: &BareJid) -> Element {
    Element::new(&format!("db:{name}"), ns::CLIENT).with("from", from.as_str()).with("to", to.as_str())
}
