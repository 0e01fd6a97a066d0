//! The SASL mechanisms HT-SHA-256-* (draft-schmaus-kitten-sasl-ht), in which both sides prove that they know a FAST token.

use subtle::ConstantTimeEq;

use super::{ChannelBinding, Claim, Failure, Hash, Hidden, account_named};

/// The channel binding of a FAST mechanism. A token works only with the one for which it was issued (XEP-0484 §3.4).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum TokenBinding {
    /// `tls-exporter`.
    Exporter,
    /// `tls-server-end-point`.
    EndPoint,
    /// No channel binding, for browsers.
    Unbound,
}

impl TokenBinding {
    /// The strongest comes first.
    pub const ALL: [TokenBinding; 3] = [TokenBinding::Exporter, TokenBinding::EndPoint, TokenBinding::Unbound];

    /// The name of the mechanism.
    pub fn mechanism(self) -> &'static str {
        match self {
            TokenBinding::Exporter => "HT-SHA-256-EXPR",
            TokenBinding::EndPoint => "HT-SHA-256-ENDP",
            TokenBinding::Unbound => "HT-SHA-256-NONE",
        }
    }

    /// The binding of the mechanism with this name.
    pub fn parse(mechanism: &str) -> Option<TokenBinding> {
        TokenBinding::ALL.into_iter().find(|binding| binding.mechanism() == mechanism)
    }

    /// The data to bind to; `None` if the connection lacks it.
    pub(crate) fn data(self, connection: &ChannelBinding) -> Option<&[u8]> {
        match self {
            TokenBinding::Exporter => connection.exporter.as_deref(),
            TokenBinding::EndPoint => connection.server_end_point.as_deref(),
            TokenBinding::Unbound => Some(&[]),
        }
    }
}

/// A client's proof that it knows some token.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TokenProof {
    binding: TokenBinding,
    bound_to: Hidden<Vec<u8>>,
    hashed: Hidden<Vec<u8>>,
}

impl TokenProof {
    /// The server's own proof, if the client has proven `token` with this `binding`. The comparison takes constant time.
    pub fn answer(&self, token: &str, binding: TokenBinding) -> Option<Vec<u8>> {
        let hashed = |side: &[u8]| Hash::Sha256.hmac(token.as_bytes(), &[side, &self.bound_to.0].concat());
        (bool::from(hashed(b"Initiator").ct_eq(&self.hashed.0)) && binding == self.binding).then(|| hashed(b"Responder"))
    }
}

/// Parses the client's only message.
pub(super) fn parse(data: &[u8], domain: &str, binding: TokenBinding, bound_to: &[u8]) -> Result<Claim, Failure> {
    let mut parts = data.splitn(2, |byte| *byte == 0);
    let (Some(Ok(name)), Some(hashed)) = (parts.next().map(std::str::from_utf8), parts.next()) else {
        return Err(Failure::malformed("the message must have the form name NUL hashed-token"));
    };
    let proof = TokenProof { binding, bound_to: Hidden(bound_to.to_vec()), hashed: Hidden(hashed.to_vec()) };
    Ok(Claim::Fast(account_named(name, domain)?, proof))
}
