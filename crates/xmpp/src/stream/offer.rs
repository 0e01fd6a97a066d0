//! The ways to log in that a server offers, and those that remain on one connection.

use super::{Negotiation, Stream, StreamSettings, TlsPolicy};
use crate::sasl::{ChannelBinding, Mechanism};

/// The ways to log in. The default has only the stored passwords.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Offer {
    /// The operator's choice out of [`Mechanism::selectable`].
    pub mechanisms: Vec<Mechanism>,
    /// Whether a directory checks passwords.
    pub has_directory: bool,
    /// Whether the tokens of an issuer are accepted.
    pub has_issuer: bool,
    /// The issuer's OIDC discovery document.
    pub discovery_url: Option<String>,
    /// Whether guests may log in.
    pub has_guests: bool,
    /// Whether the server issues FAST tokens.
    pub has_fast: bool,
    /// Whether a client with an invitation may create an account.
    pub has_invitations: bool,
}

impl Default for Offer {
    fn default() -> Offer {
        Offer {
            mechanisms: Mechanism::OF_PASSWORDS.to_vec(),
            has_directory: false,
            has_issuer: false,
            discovery_url: None,
            has_guests: false,
            has_fast: false,
            has_invitations: false,
        }
    }
}

impl Offer {
    pub(super) fn has(&self, mechanism: Mechanism) -> bool {
        match mechanism {
            Mechanism::Anonymous => self.has_guests,
            Mechanism::HashedToken(_) => self.has_fast,
            Mechanism::OauthBearer => self.has_issuer && self.mechanisms.contains(&mechanism),
            // A directory needs the password itself, and clients choose SCRAM before the server knows their names.
            _ if self.has_directory => mechanism == Mechanism::Plain,
            _ => self.mechanisms.contains(&mechanism),
        }
    }
}

impl Stream {
    /// Replaces the default offer.
    #[must_use]
    pub fn offering(mut self, offer: Offer) -> Stream {
        if let Some(negotiation) = &mut self.negotiation {
            negotiation.offer = offer;
        }
        self
    }
}

impl Negotiation {
    /// Whether the client may use `mechanism` on this connection.
    pub(super) fn allows(&self, mechanism: Mechanism, settings: &StreamSettings) -> bool {
        self.offer.has(mechanism)
            && match mechanism {
                Mechanism::HashedToken(binding) => self.tls.as_ref().is_some_and(|tls| binding.data(tls).is_some()),
                _ if mechanism.is_plus() => self.tls.as_ref().is_some_and(ChannelBinding::is_offered),
                _ if mechanism.is_scram() => self.tls.is_some() || settings.tls != TlsPolicy::Required,
                _ => self.carries_secrets(settings),
            }
    }

    /// The channel bindings for SCRAM; `None` without a -PLUS mechanism. Clients take bindings without such a mechanism for a
    /// downgrade attack (XEP-0440).
    pub(super) fn scram_binding(&self, settings: &StreamSettings) -> Option<&ChannelBinding> {
        self.tls.as_ref().filter(|_| Mechanism::selectable().any(|one| one.is_plus() && self.allows(one, settings)))
    }

    pub(super) fn takes_invitations(&self, settings: &StreamSettings) -> bool {
        self.offer.has_invitations && self.carries_secrets(settings)
    }

    fn carries_secrets(&self, settings: &StreamSettings) -> bool {
        self.tls.is_some() || (settings.plain_without_tls && settings.tls != TlsPolicy::Required)
    }
}
