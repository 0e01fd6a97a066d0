//! SASL on the stream, by the profile of RFC 6120 §6.4 or by that of XEP-0388.

use base64::engine::general_purpose::{GeneralPurpose, NO_PAD, STANDARD};
use base64::{Engine, alphabet};

use super::inline::{self, Inline};
use super::{Action, Done, IssuedToken, Question, SASL_TRIES_MAX, Stage, Stream, TlsPolicy, error, send};
use crate::element::Element;
use crate::jid::BareJid;
use crate::ns;
use crate::sasl::{Credentials, Decoy, Denial, Exchange, Failure, FailureCondition, Mechanism, SaslStep};
use crate::stream_error::{StreamCondition, StreamError};

/// Decodes base64 whose padding is removed, whatever its unused last bits are.
const LENIENT_BASE64: GeneralPurpose = GeneralPurpose::new(&alphabet::STANDARD, NO_PAD.with_decode_allow_trailing_bits(true));

/// A claim that the caller has found true.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Accepted {
    /// The authenticated account.
    pub account: BareJid,
    /// After a FAST login: the server's proof.
    pub additional: Option<Vec<u8>>,
    /// After a FAST login: the client's next token.
    pub token: Option<IssuedToken>,
}

impl Stream {
    /// Makes the stream emit [`Action::Admit`] after each password check. The client learns the result only if the [login rate
    /// limiter](crate::sasl::Brake) allows it.
    #[must_use]
    pub fn with_brake(mut self) -> Stream {
        self.negotiation.iter_mut().for_each(|negotiation| negotiation.has_brake = true);
        self
    }

    /// Takes the server's answer to [`Action::Admit`]. Unless `is_admitted`, the client must try later, whatever its password.
    pub fn admitted(&mut self, is_admitted: bool, out: &mut Vec<Action>) {
        if self.stage == Stage::Waiting(Question::Admit)
            && let Some(result) = self.negotiation.as_mut().and_then(|negotiation| negotiation.withheld.take())
        {
            self.stage = Stage::Elements;
            let told = self.take_step(if is_admitted { result } else { Err(Failure::THROTTLED) }, out);
            self.go_on(told, out);
        }
    }

    /// Call this before [`Stream::admitted`] if the account is suspended. Only a client with the right password learns of that.
    pub fn note_suspension(&mut self) {
        if let Some(result @ Ok(_)) = self.negotiation.as_mut().and_then(|negotiation| negotiation.withheld.as_mut()) {
            *result = Err(Failure::SUSPENDED);
        }
    }

    /// Answers [`Action::Verify`].
    pub fn verified(&mut self, result: Result<Accepted, Denial>, out: &mut Vec<Action>) {
        let exchange = self.negotiation.as_mut().and_then(|negotiation| negotiation.exchange.as_mut());
        let (Stage::Waiting(Question::Verify), Some(exchange)) = (self.stage, exchange) else { return };
        let step = match result {
            Ok(Accepted { account, additional, token }) => {
                self.add_token(token);
                Ok(SaslStep::Success { account, additional })
            }
            Err(denial) => exchange.denied(denial),
        };
        self.stage = Stage::Elements;
        let told = self.take_step(step, out);
        self.go_on(told, out);
    }

    /// Handles an element from an unauthenticated client.
    pub(super) fn of_stranger(&mut self, element: Element, out: &mut Vec<Action>) -> Done {
        match element.namespace() {
            ns::SASL => self.sasl(&element, out),
            ns::SASL2 if self.negotiation.as_ref().is_some_and(|negotiation| negotiation.tls.is_some()) => {
                self.sasl(&element, out)
            }
            ns::CLIENT => self.stanza_of_stranger(element, out),
            _ => Err(unknown(&element)),
        }
    }

    /// Continues the SASL exchange with the account's stored credentials. `found` is `None` for an unknown account.
    pub(super) fn looked_up(&mut self, found: Option<&Credentials>, out: &mut Vec<Action>) -> Done {
        let decoy = Decoy { secret: self.settings.decoy_secret, iterations: self.settings.iterations };
        self.with_exchange(|exchange| exchange.credentials(found, &decoy), out)
    }

    /// Whether [`Stream::credentials`] will run a slow key derivation. It does not depend on whether the account exists.
    pub fn derives_keys(&self) -> bool {
        self.exchange().is_some_and(Exchange::is_plain)
    }

    fn exchange(&self) -> Option<&Exchange> {
        self.negotiation.as_ref()?.exchange.as_ref()
    }

    fn sasl(&mut self, element: &Element, out: &mut Vec<Action>) -> Done {
        let running = self.exchange().is_some();
        let is_inline = element.namespace() == ns::SASL2;
        let begins = if is_inline { "authenticate" } else { "auth" };
        if let Some(negotiation) = self.negotiation.as_mut().filter(|_| is_inline && !running) {
            negotiation.inline = Some(Inline::of(element));
        }
        match element.name() {
            _ if is_inline != self.is_inline() => Err(unknown(element)),
            // RFC 6120 §6.4.2: a new `<auth/>` replaces the exchange in progress.
            "auth" if running && !is_inline => {
                self.count_failed_login()?;
                self.auth(element, out)
            }
            name if name == begins && running => self.failed(Failure::malformed("authentication is already in progress"), out),
            name if name == begins => self.auth(element, out),
            "response" if running => match decode(element) {
                Ok(data) => self.with_exchange(|exchange| exchange.respond(&data), out),
                Err(failure) => self.failed(failure, out),
            },
            "response" => self.failed(Failure::malformed("no authentication is in progress"), out),
            "abort" => self.failed(Failure { condition: FailureCondition::Aborted, text: None }, out),
            _ => Err(unknown(element)),
        }
    }

    fn auth(&mut self, element: &Element, out: &mut Vec<Action>) -> Done {
        let mechanism = match self.chosen(element.attribute("mechanism")) {
            Ok(mechanism) => mechanism,
            Err(failure) => return self.failed(failure, out),
        };
        // In the SASL profile of RFC 6120, an empty `<auth/>` means that there is no initial response.
        let initial = match self.is_inline() {
            true => element.child("initial-response", ns::SASL2),
            false => Some(element).filter(|element| !element.nodes().is_empty()),
        };
        let initial = match initial.map(decode).transpose() {
            Ok(data) => data,
            Err(failure) => return self.failed(failure, out),
        };
        let Some(negotiation) = &mut self.negotiation else { return Ok(()) };
        let binding = if mechanism.is_scram() { negotiation.scram_binding(&self.settings) } else { negotiation.tls.as_ref() };
        let (binding, nonce) = (binding.cloned().unwrap_or_default(), negotiation.nonces.make("scram"));
        let exchange = negotiation.exchange.insert(Exchange::new(mechanism, &self.settings.domain, binding, nonce));
        if negotiation.offer.has_directory || negotiation.offer.has_issuer {
            exchange.verify_outside(negotiation.offer.discovery_url.clone());
        }
        // XEP-0175 §4: an empty `<auth/>` of a guest succeeds at once.
        let initial = initial.or_else(|| exchange.is_anonymous().then(Vec::new));
        let Some(initial) = initial else {
            // RFC 6120 §6.4.2: the client sends first in all our mechanisms, so ask for the initial response with an empty
            // challenge.
            out.push(send(&Element::new("challenge", self.profile())));
            return Ok(());
        };
        self.with_exchange(|exchange| exchange.respond(&initial), out)
    }

    fn chosen(&self, name: Option<&str>) -> Result<Mechanism, Failure> {
        let negotiation = self.negotiation.as_ref().ok_or(NOT_OFFERED)?;
        let fits_profile = |mechanism: &Mechanism| self.is_inline() || !matches!(mechanism, Mechanism::HashedToken(_));
        let mechanism = name.and_then(Mechanism::parse).filter(fits_profile);
        let mechanism = mechanism.filter(|mechanism| negotiation.offer.has(*mechanism)).ok_or(NOT_OFFERED)?;
        if negotiation.allows(mechanism, &self.settings) {
            return Ok(mechanism);
        }
        if negotiation.tls.is_none() && self.settings.tls != TlsPolicy::Unavailable {
            return Err(Failure { condition: FailureCondition::EncryptionRequired, text: Some("use STARTTLS first") });
        }
        Err(NOT_OFFERED)
    }

    fn with_exchange(&mut self, run: impl FnOnce(&mut Exchange) -> Result<SaslStep, Failure>, out: &mut Vec<Action>) -> Done {
        let Some(negotiation) = self.negotiation.as_deref_mut() else { return Ok(()) };
        let Some(exchange) = &mut negotiation.exchange else { return Ok(()) };
        let result = run(exchange);
        let Some(attempt) = exchange.attempt(&result).filter(|_| negotiation.has_brake) else {
            return self.take_step(result, out);
        };
        negotiation.withheld = Some(result);
        self.ask(Question::Admit, Action::Admit(attempt), out)
    }

    fn take_step(&mut self, result: Result<SaslStep, Failure>, out: &mut Vec<Action>) -> Done {
        match result {
            Ok(SaslStep::Challenge(data)) => {
                out.push(send(&Element::new("challenge", self.profile()).with_text(&STANDARD.encode(data))));
                Ok(())
            }
            Ok(SaslStep::LookUp { account }) => self.ask(Question::Credentials, Action::LookUp { account }, out),
            Ok(SaslStep::Verify(claim)) => self.ask(Question::Verify, Action::Verify(claim), out),
            Ok(SaslStep::Success { account, additional }) => {
                self.logged_in(account, additional.map(|data| STANDARD.encode(data)), out)
            }
            Err(failure) => self.failed(failure, out),
        }
    }

    fn logged_in(&mut self, account: BareJid, additional: Option<String>, out: &mut Vec<Action>) -> Done {
        let Some(negotiation) = &mut self.negotiation else { return Ok(()) };
        let is_inline = negotiation.inline.is_some();
        negotiation.is_guest = negotiation.exchange.as_ref().is_some_and(Exchange::is_anonymous);
        // A login with a token has had its wish answered by `verified`.
        let may_get_token = !negotiation.is_guest && !negotiation.exchange.as_ref().is_some_and(Exchange::is_fast);
        // XEP-0388 §2.3: with SASL2, the stream header's `from` must match the account. Classic SASL (RFC 6120) restarts the
        // stream, so this header no longer counts.
        if is_inline && !negotiation.is_guest && negotiation.from.as_ref().is_some_and(|from| !from.is_same(&account)) {
            return self.failed(
                Failure::new(FailureCondition::InvalidAuthzid, "the account does not match the from attribute of the stream"),
                out,
            );
        }
        (negotiation.exchange, negotiation.account) = (None, Some(account.clone()));
        self.refusal = None;
        self.parser.set_limits(self.settings.authenticated);
        if let Some(inline) = self.inline() {
            inline.outcomes.extend(additional.map(|data| Element::new("additional-data", ns::SASL2).with_text(&data)));
            let wish = self.token_wish(&account).filter(|wish| may_get_token && wish.requested.is_some());
            out.push(Action::Authenticated { account });
            let Some(wish) = wish else { return self.begin_inline(out) };
            return self.ask(Question::Token, Action::IssueToken(wish), out);
        }
        out.push(send(&Element::new("success", ns::SASL).with_text(&additional.unwrap_or_default())));
        if self.frames.is_none() {
            self.parser.restart();
        }
        self.expect_header();
        out.push(Action::Authenticated { account });
        Ok(())
    }

    /// The namespace of the authentication exchange in progress.
    fn profile(&self) -> &'static str {
        if self.is_inline() { ns::SASL2 } else { ns::SASL }
    }

    /// RFC 6120 §6.4.5: the client may retry on the same stream a limited number of times.
    pub(super) fn failed(&mut self, failure: Failure, out: &mut Vec<Action>) -> Done {
        if failure == Failure::REJECTED {
            self.refusal = None;
        } else {
            self.note_refusal(failure.condition.as_str(), failure.text);
        }

        out.push(send(&if self.is_inline() { inline::failure(failure) } else { failure.to_element() }));
        self.count_failed_login()
    }

    pub(super) fn count_failed_login(&mut self) -> Done {
        let Some(negotiation) = &mut self.negotiation else { return Ok(()) };
        (negotiation.exchange, negotiation.inline) = (None, None);
        negotiation.failed_logins += 1;
        if negotiation.failed_logins < SASL_TRIES_MAX {
            return Ok(());
        }
        Err(error(StreamCondition::PolicyViolation, format!("{SASL_TRIES_MAX} login attempts have failed")))
    }
}

const NOT_OFFERED: Failure =
    Failure { condition: FailureCondition::InvalidMechanism, text: Some("the mechanism is not offered in the stream features") };

/// The error for an unsupported child of the stream (RFC 6120 §4.9.3.24).
pub(super) fn unknown(element: &Element) -> StreamError {
    let text = format!("<{} xmlns='{}'/> is not supported here", element.name(), element.namespace());
    error(StreamCondition::UnsupportedStanzaType, text)
}

/// Decodes SASL data. Many encoders of base64 add line breaks. A lone `=` means empty data (RFC 6120 §6.4.2).
fn decode(element: &Element) -> Result<Vec<u8>, Failure> {
    if element.children().next().is_some() {
        return Err(Failure::malformed("SASL data must be text, not elements"));
    }

    let text: String = element.text().split_ascii_whitespace().collect();
    let not_base64 = Failure { condition: FailureCondition::IncorrectEncoding, text: Some("the data is not base64") };
    LENIENT_BASE64.decode(text.trim_end_matches('=')).map_err(|_| not_base64)
}
