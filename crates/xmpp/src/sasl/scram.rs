//! SCRAM (RFC 5802, RFC 7677), with and without channel binding.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use subtle::{Choice, ConstantTimeEq};

use super::channel_binding::ChannelBinding;
use super::credentials::{Credentials, Decoy, ScramKeys};
use super::failure::{Failure, FailureCondition};
use super::hash::Hash;
use super::scram_message::{BindingFlag, ClientFinal, ClientFirst};
use super::{SaslStep, account_named, check_authzid};
use crate::jid::BareJid;

/// One SCRAM exchange.
pub(crate) struct Scram {
    hash: Hash,
    /// Whether the client chose the -PLUS mechanism.
    plus: bool,
    /// The connection's channel bindings. If there are none, the server offered no -PLUS mechanism.
    binding: ChannelBinding,
    /// The server's part of the nonce: printable, no comma.
    nonce: String,
    state: State,
}

enum State {
    /// Waits for client-first-message.
    First,
    /// Waits for the account's credentials.
    LookUp { account: BareJid, opening: Opening },
    /// Waits for client-final-message.
    Final { account: BareJid, opening: Opening, server_first: String, keys: ScramKeys, known: Choice },
    /// The exchange has ended.
    Over,
}

/// The parts of client-first-message that later steps need.
struct Opening {
    /// The gs2-header followed by the channel binding data. The `c=` attribute of client-final-message must match these bytes.
    binding_input: Vec<u8>,
    bare: String,
    /// The client's nonce, followed by the server's.
    nonce: String,
}

impl Scram {
    pub(crate) fn new(hash: Hash, plus: bool, binding: ChannelBinding, nonce: String) -> Scram {
        Scram { hash, plus, binding, nonce, state: State::First }
    }

    pub(crate) fn respond(&mut self, data: &[u8], domain: &str) -> Result<SaslStep, Failure> {
        match std::mem::replace(&mut self.state, State::Over) {
            State::First => self.first(data, domain),
            State::Final { account, opening, server_first, keys, known } => {
                let signature = self.prove(data, &opening, &server_first, &keys, known)?;
                let additional = format!("v={}", STANDARD.encode(signature)).into_bytes();
                Ok(SaslStep::Success { account, additional: Some(additional) })
            }
            State::LookUp { .. } | State::Over => Err(Failure::malformed("unexpected SASL response")),
        }
    }

    pub(crate) fn credentials(&mut self, found: Option<&Credentials>, decoy: &Decoy) -> Result<SaslStep, Failure> {
        let State::LookUp { account, opening } = std::mem::replace(&mut self.state, State::Over) else {
            return Err(Failure::REJECTED);
        };
        // An unknown account gets fake credentials. Compute them for known accounts too, so that timing does not reveal whether
        // an account exists.
        let decoy = decoy.credentials(&account);
        let found = found.filter(|found| found.keys(self.hash).is_some());
        let credentials = found.unwrap_or(&decoy);
        let salt = STANDARD.encode(&credentials.salt);
        let server_first = format!("r={},s={salt},i={}", opening.nonce, credentials.iterations);
        let challenge = SaslStep::Challenge(server_first.clone().into_bytes());
        let keys = credentials.keys(self.hash).ok_or(Failure::REJECTED)?.clone();
        let known = Choice::from(u8::from(found.is_some()));
        self.state = State::Final { account, opening, server_first, keys, known };
        Ok(challenge)
    }

    fn first(&mut self, data: &[u8], domain: &str) -> Result<SaslStep, Failure> {
        let first = ClientFirst::parse(data)?;
        let bound_to = self.binding_data(first.flag)?;
        let account = account_named(&first.name, domain)?;
        check_authzid(&account, &first.authzid)?;
        let binding_input = [first.header.as_bytes(), bound_to].concat();
        let nonce = format!("{}{}", first.nonce, self.nonce);
        let opening = Opening { binding_input, bare: first.bare.to_owned(), nonce };
        let look_up = SaslStep::LookUp { account: account.clone() };
        self.state = State::LookUp { account, opening };
        Ok(look_up)
    }

    /// Checks the client's channel binding flag (RFC 5802 §6). Returns the binding data, which is empty without -PLUS.
    fn binding_data(&self, flag: BindingFlag<'_>) -> Result<&[u8], Failure> {
        match flag {
            BindingFlag::Used(name) if self.plus => self
                .binding
                .data(name)
                .ok_or(Failure::malformed("the channel binding type is not offered in the stream features")),
            BindingFlag::Used(_) => Err(Failure::malformed("channel binding needs a mechanism whose name ends in -PLUS")),
            _ if self.plus => Err(Failure::malformed("a mechanism whose name ends in -PLUS needs channel binding")),
            // The server offered -PLUS mechanisms, but the client saw none. A downgrade attack has removed them from the list.
            BindingFlag::NotOffered if self.binding.is_offered() => Err(Failure::new(
                FailureCondition::NotAuthorized,
                "the server offered channel binding, but the client did not see the offer",
            )),
            BindingFlag::NotOffered | BindingFlag::Unsupported => Ok(&[]),
        }
    }

    /// Verifies the client's proof, and returns the server's signature (RFC 5802 §3).
    fn prove(
        &self,
        data: &[u8],
        opening: &Opening,
        server_first: &str,
        keys: &ScramKeys,
        known: Choice,
    ) -> Result<Vec<u8>, Failure> {
        let last = ClientFinal::parse(data)?;
        if !bool::from(last.nonce.as_bytes().ct_eq(opening.nonce.as_bytes())) {
            return Err(Failure::malformed("the nonce does not match"));
        }
        if !bool::from(last.binding.ct_eq(&opening.binding_input)) {
            return Err(Failure::new(FailureCondition::NotAuthorized, "the channel binding does not match this connection"));
        }
        let message = format!("{},{server_first},{}", opening.bare, last.without_proof);
        let signature = self.hash.hmac(&keys.stored_key, message.as_bytes());
        let client_key: Vec<u8> = last.proof.iter().zip(&signature).map(|(proof, signature)| proof ^ signature).collect();
        let whole = last.proof.len().ct_eq(&signature.len());
        let fits = self.hash.digest(&client_key).ct_eq(&keys.stored_key);
        if bool::from(whole & fits & known) {
            Ok(self.hash.hmac(&keys.server_key, message.as_bytes()))
        } else {
            Err(Failure::REJECTED)
        }
    }
}
