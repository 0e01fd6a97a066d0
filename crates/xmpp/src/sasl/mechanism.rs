//! The SASL mechanisms and their names.

use super::TokenBinding;

/// A supported SASL mechanism.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Mechanism {
    /// SCRAM-SHA-256-PLUS (RFC 7677), with channel binding to the TLS connection.
    ScramSha256Plus,
    /// SCRAM-SHA-1-PLUS (RFC 5802), with channel binding to the TLS connection.
    ScramSha1Plus,
    /// SCRAM-SHA-256 (RFC 7677).
    ScramSha256,
    /// SCRAM-SHA-1 (RFC 5802).
    ScramSha1,
    /// PLAIN (RFC 4616).
    Plain,
    /// OAUTHBEARER (RFC 7628), with a token of an outside issuer.
    OauthBearer,
    /// ANONYMOUS (RFC 4505), for guests.
    Anonymous,
    /// One of the family HT-SHA-256, with a FAST token (XEP-0484).
    HashedToken(TokenBinding),
}

impl Mechanism {
    /// The mechanisms that prove a password, the strongest first.
    pub const OF_PASSWORDS: [Mechanism; 5] =
        [Mechanism::ScramSha256Plus, Mechanism::ScramSha1Plus, Mechanism::ScramSha256, Mechanism::ScramSha1, Mechanism::Plain];

    /// The mechanisms among which an operator chooses, in the order of the offer.
    pub fn selectable() -> impl Iterator<Item = Mechanism> {
        Mechanism::OF_PASSWORDS.into_iter().chain([Mechanism::OauthBearer])
    }

    /// The mechanism's registered name.
    pub fn as_str(self) -> &'static str {
        match self {
            Mechanism::ScramSha256Plus => "SCRAM-SHA-256-PLUS",
            Mechanism::ScramSha1Plus => "SCRAM-SHA-1-PLUS",
            Mechanism::ScramSha256 => "SCRAM-SHA-256",
            Mechanism::ScramSha1 => "SCRAM-SHA-1",
            Mechanism::Plain => "PLAIN",
            Mechanism::OauthBearer => "OAUTHBEARER",
            Mechanism::Anonymous => "ANONYMOUS",
            Mechanism::HashedToken(binding) => binding.mechanism(),
        }
    }

    /// The mechanism called `name`; `None` if it is not supported.
    pub fn parse(name: &str) -> Option<Mechanism> {
        let others = TokenBinding::ALL.map(Mechanism::HashedToken).into_iter().chain([Mechanism::Anonymous]);
        Mechanism::selectable().chain(others).find(|mechanism| mechanism.as_str() == name)
    }

    /// Whether the mechanism is SCRAM. All others need TLS: an eavesdropper could replay them, or resume a guest's session.
    pub fn is_scram(self) -> bool {
        self.is_plus() || matches!(self, Mechanism::ScramSha256 | Mechanism::ScramSha1)
    }

    /// Whether the mechanism is SCRAM with channel binding.
    pub fn is_plus(self) -> bool {
        matches!(self, Mechanism::ScramSha256Plus | Mechanism::ScramSha1Plus)
    }
}
