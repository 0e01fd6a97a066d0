//! The server's side of SASL (RFC 6120 §6). An exchange takes the client's messages and the account's stored credentials, and
//! returns the next step.
//!
//! A client cannot distinguish an unknown account from a wrong password. Both cause the same messages and the same work, and both
//! fail only at the last step.

mod bearer;
mod brake;
mod buckets;
mod channel_binding;
mod claim;
mod credentials;
mod failure;
mod hash;
mod hashed_token;
mod mechanism;
mod plain;
mod portable;
mod scram;
mod scram_message;
mod source;

use stringprep::saslprep;

pub use brake::{Attempt, Brake};
pub use buckets::Buckets;
pub use channel_binding::ChannelBinding;
pub use claim::{Claim, Denial, Hidden};
pub use credentials::{
    Credentials, CredentialsError, Decoy, ITERATIONS_DEFAULT, ITERATIONS_MAX, ITERATIONS_MIN, SALT_BYTES, ScramKeys,
};
pub use failure::{Failure, FailureCondition};
pub use hashed_token::{TokenBinding, TokenProof};
pub use mechanism::Mechanism;
pub use source::LoginSource;

use crate::jid::{BareJid, Jid};
pub(crate) use hash::Hash;
use plain::Plain;
use scram::Scram;

/// What the caller must do next in a SASL exchange.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum SaslStep {
    /// Send this challenge, and pass the client's response to [`Exchange::respond`].
    Challenge(Vec<u8>),
    /// Look up the account's credentials, and pass them to [`Exchange::credentials`].
    LookUp {
        /// The normalised JID with which the client tries to log in. There may be no such account.
        account: BareJid,
    },
    /// Verify this claim, which stored credentials cannot decide. Pass a denial to [`Exchange::denied`].
    Verify(Box<Claim>),
    /// The client is authenticated.
    Success {
        /// The authenticated account.
        account: BareJid,
        /// The additional data for `<success/>`.
        additional: Option<Vec<u8>>,
    },
}

/// One login attempt. It must not be used after a failure or a success.
pub struct Exchange {
    domain: String,
    mechanism: Running,
    /// The account that the client has named.
    account: Option<BareJid>,
    /// Where a client of OAUTHBEARER learns how to get a token.
    discovery_url: Option<String>,
}

enum Running {
    Plain(Plain),
    Scram(Box<Scram>),
    /// PLAIN, whose password the caller verifies.
    OutsidePlain,
    Bearer,
    /// The server has sent the error challenge of OAUTHBEARER, and fails whatever the client responds (RFC 7628 §3.2.3).
    BearerRefused,
    /// Has the channel binding data.
    HashedToken(TokenBinding, Vec<u8>),
    Anonymous(BareJid),
}

impl Exchange {
    /// Starts an exchange. `domain` must be normalised. `nonce` must be unpredictable printable ASCII without a comma.
    /// Pass the connection's `binding` even if the mechanism does not use channel binding.
    pub fn new(mechanism: Mechanism, domain: &str, binding: ChannelBinding, nonce: String) -> Exchange {
        let scram = |hash: Hash| Running::Scram(Box::new(Scram::new(hash, mechanism.is_plus(), binding.clone(), nonce.clone())));
        let running = match mechanism {
            Mechanism::ScramSha256Plus | Mechanism::ScramSha256 => scram(Hash::Sha256),
            Mechanism::ScramSha1Plus | Mechanism::ScramSha1 => scram(Hash::Sha1),
            Mechanism::Plain => Running::Plain(Plain::Start),
            Mechanism::OauthBearer => Running::Bearer,
            Mechanism::HashedToken(kind) => Running::HashedToken(kind, kind.data(&binding).unwrap_or_default().to_vec()),
            Mechanism::Anonymous => Running::Anonymous(BareJid::of_guest(&Hash::Sha256.digest(nonce.as_bytes()), domain)),
        };
        Exchange { domain: domain.to_owned(), mechanism: running, account: None, discovery_url: None }
    }

    /// For a server with outside accounts: PLAIN leads to [`SaslStep::Verify`], and OAUTHBEARER names `discovery_url`.
    pub(crate) fn verify_outside(&mut self, discovery_url: Option<String>) {
        self.discovery_url = discovery_url;
        if let Running::Plain(_) = self.mechanism {
            self.mechanism = Running::OutsidePlain;
        }
    }

    /// Handles the client's initial or next response, already decoded from base64.
    pub fn respond(&mut self, data: &[u8]) -> Result<SaslStep, Failure> {
        let verify = |claim| SaslStep::Verify(Box::new(claim));
        let step = match &mut self.mechanism {
            Running::Plain(plain) => plain.respond(data, &self.domain),
            Running::Scram(scram) => scram.respond(data, &self.domain),
            Running::OutsidePlain => {
                plain::parse(data, &self.domain).map(|(account, password)| verify(Claim::Password(account, Hidden(password))))
            }
            Running::Bearer => bearer::parse(data, &self.domain)?.map(verify).map_or_else(|| self.denied(Denial::Refused), Ok),
            Running::BearerRefused => Err(Failure::new(FailureCondition::NotAuthorized, "the token is not valid here")),
            Running::HashedToken(kind, bound_to) => hashed_token::parse(data, &self.domain, *kind, bound_to).map(verify),
            // XEP-0175 §3: the client's trace data must not be used.
            Running::Anonymous(guest) => Ok(SaslStep::Success { account: guest.clone(), additional: None }),
        };
        if let Ok(SaslStep::LookUp { account }) = &step {
            self.account = Some(account.clone());
        }
        step
    }

    /// Continues the exchange after [`SaslStep::LookUp`]. `found` is `None` if the account does not exist.
    pub fn credentials(&mut self, found: Option<&Credentials>, decoy: &Decoy) -> Result<SaslStep, Failure> {
        match &mut self.mechanism {
            Running::Plain(plain) => plain.credentials(found, decoy),
            Running::Scram(scram) => scram.credentials(found, decoy),
            _ => Err(Failure::REJECTED),
        }
    }

    /// Continues the exchange after the claim of [`SaslStep::Verify`] was denied.
    pub fn denied(&mut self, denial: Denial) -> Result<SaslStep, Failure> {
        match (denial, &self.mechanism) {
            (Denial::Suspended, _) => Err(Failure::SUSPENDED),
            (Denial::Throttled, _) => Err(Failure::THROTTLED),
            (Denial::TryLater, _) => {
                Err(Failure::new(FailureCondition::TemporaryAuthFailure, "the login cannot be checked at the moment; try again"))
            }
            (Denial::Refused, Running::Bearer) => {
                self.mechanism = Running::BearerRefused;
                Ok(SaslStep::Challenge(bearer::error(self.discovery_url.as_deref())))
            }
            // XEP-0484 §4.2: this condition makes the client try its password.
            (Denial::Refused, Running::HashedToken(..)) => {
                Err(Failure::new(FailureCondition::CredentialsExpired, "the token is not valid; log in without it"))
            }
            (Denial::Refused, _) => Err(Failure::REJECTED),
        }
    }

    pub(crate) fn is_plain(&self) -> bool {
        matches!(self.mechanism, Running::Plain(_))
    }

    pub(crate) fn is_anonymous(&self) -> bool {
        matches!(self.mechanism, Running::Anonymous(_))
    }

    pub(crate) fn is_fast(&self) -> bool {
        matches!(self.mechanism, Running::HashedToken(..))
    }

    /// The attempt to report to the login rate limiter (`Brake`). `None` if `result` does not reveal whether the name and
    /// password were right.
    pub(crate) fn attempt(&self, result: &Result<SaslStep, Failure>) -> Option<Attempt> {
        // Anybody can be a guest, so that must not make an address familiar.
        let is_right = matches!(result, Ok(SaslStep::Success { .. })) && !self.is_anonymous();
        (is_right || *result == Err(Failure::REJECTED)).then(|| Attempt { account: self.account.clone(), is_right })
    }
}

/// Maps a SASL user name to the account with that localpart (RFC 6120 §6.3.7). An invalid name fails at once. This leaks
/// nothing, because no account can have such a name.
fn account_named(name: &str, domain: &str) -> Result<BareJid, Failure> {
    let name = saslprep(name).map_err(|_| Failure::REJECTED)?;
    let account = BareJid::parse(&format!("{name}@{domain}")).map_err(|_| Failure::REJECTED)?;
    // An `@` or `/` in the name could have changed the parsed domain.
    if account.domain() == domain && account.local().is_some() { Ok(account) } else { Err(Failure::REJECTED) }
}

/// Refuses an authorization identity that names another user, because impersonation is not supported. RFC 6120 §6.3.8 asks for
/// the bare JID, but libraries also send the user name, the full JID or the domain.
fn check_authzid(account: &BareJid, authzid: &str) -> Result<(), Failure> {
    let domain = account.domain();
    let is_own_jid = Jid::parse(authzid).is_ok_and(|jid| jid.to_bare().is_same(account));
    let is_own_name = account_named(authzid, domain).is_ok_and(|named| named == *account);

    if authzid.is_empty() || authzid == domain || is_own_jid || is_own_name {
        return Ok(());
    }
    Err(Failure::new(FailureCondition::InvalidAuthzid, "the authorization identity is not the bare JID of the user"))
}

#[cfg(test)]
mod tests;
