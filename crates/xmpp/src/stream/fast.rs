//! The elements of FAST (XEP-0484) in a SASL2 login. The caller keeps the tokens.

use super::{Action, Negotiation, Question, Stage, Stream, StreamSettings};
use crate::sasl::{Hidden, Mechanism, TokenBinding};
use crate::{BareJid, Element, Timestamp, ns};

/// What a login asks about the tokens of its client.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TokenWish {
    /// A short hash of the client's user agent id.
    pub agent: String,
    /// The mechanism for which the client wants a new token (§3.2).
    pub requested: Option<TokenBinding>,
    /// Whether the client gives up the token with which it logs in (§3.6).
    pub invalidates: bool,
}

/// A new token for the client.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct IssuedToken {
    /// The secret.
    pub token: Hidden,
    /// When the token expires.
    pub expiry: Timestamp,
}

/// The inline feature of SASL2 (§3.1).
pub(super) fn feature(settings: &StreamSettings, negotiation: &Negotiation) -> Option<Element> {
    let usable = TokenBinding::ALL.map(Mechanism::HashedToken).into_iter().filter(|one| negotiation.allows(*one, settings));
    let named = usable.map(|mechanism| Element::new("mechanism", ns::FAST).with_text(mechanism.as_str()));
    negotiation.offer.has_fast.then(|| Element::new("fast", ns::FAST).with_children(named))
}

impl Stream {
    /// The wish of the login in progress. `None` if it has no user agent id, without which no token exists (§4.1).
    pub fn token_wish(&self, account: &BareJid) -> Option<TokenWish> {
        let negotiation = self.negotiation.as_ref()?;
        let request = &negotiation.inline.as_ref()?.request;
        let said = |name, attribute| request.child(name, ns::FAST)?.attribute(attribute);
        let is_usable = |binding: &TokenBinding| negotiation.allows(Mechanism::HashedToken(*binding), &self.settings);
        Some(TokenWish {
            agent: self.installation_of(account)?.into_resource(),
            requested: said("request-token", "mechanism").and_then(TokenBinding::parse).filter(is_usable),
            invalidates: matches!(said("fast", "invalidate"), Some("true" | "1")),
        })
    }

    /// Answers [`Action::IssueToken`]. The login also succeeds without a token.
    pub fn issued(&mut self, token: Option<IssuedToken>, out: &mut Vec<Action>) {
        if self.stage == Stage::Waiting(Question::Token) {
            self.stage = Stage::Elements;
            self.add_token(token);
            let begun = self.begin_inline(out);
            self.go_on(begun, out);
        }
    }

    pub(super) fn add_token(&mut self, token: Option<IssuedToken>) {
        if let Some((inline, IssuedToken { token, expiry })) = self.inline().zip(token) {
            inline.outcomes.push(Element::new("token", ns::FAST).with("expiry", &expiry.to_string()).with("token", &token.0));
        }
    }
}
