//! The server's side of SASL (RFC 6120 §6). An exchange takes the client's messages and the account's stored credentials, and
//! returns the next step.
//!
//! A client cannot distinguish an unknown account from a wrong password. Both cause the same messages and the same work, and both
//! fail only at the last step.

mod brake;
mod buckets;
mod channel_binding;
mod credentials;
mod failure;
mod hash;
mod plain;
mod scram;
mod scram_message;
mod source;

use stringprep::saslprep;

pub use brake::{Attempt, Brake};
pub use buckets::Buckets;
pub use channel_binding::ChannelBinding;
pub use credentials::{Credentials, CredentialsError, Decoy, ITERATIONS_DEFAULT, ITERATIONS_MIN, SALT_BYTES, ScramKeys};
pub use failure::{Failure, FailureCondition};
pub use source::LoginSource;

use crate::jid::BareJid;
pub(crate) use hash::Hash;
use plain::Plain;
use scram::Scram;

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
}

impl Mechanism {
    /// All mechanisms, the strongest first.
    pub const ALL: [Mechanism; 5] =
        [Mechanism::ScramSha256Plus, Mechanism::ScramSha1Plus, Mechanism::ScramSha256, Mechanism::ScramSha1, Mechanism::Plain];

    /// The mechanism's registered name.
    pub fn as_str(self) -> &'static str {
        match self {
            Mechanism::ScramSha256Plus => "SCRAM-SHA-256-PLUS",
            Mechanism::ScramSha1Plus => "SCRAM-SHA-1-PLUS",
            Mechanism::ScramSha256 => "SCRAM-SHA-256",
            Mechanism::ScramSha1 => "SCRAM-SHA-1",
            Mechanism::Plain => "PLAIN",
        }
    }

    /// The mechanism called `name`; `None` if it is not supported.
    pub fn parse(name: &str) -> Option<Mechanism> {
        Mechanism::ALL.into_iter().find(|mechanism| mechanism.as_str() == name)
    }

    /// Whether the mechanism requires channel binding.
    pub fn is_plus(self) -> bool {
        matches!(self, Mechanism::ScramSha256Plus | Mechanism::ScramSha1Plus)
    }
}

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
}

enum Running {
    Plain(Plain),
    Scram(Box<Scram>),
}

impl Exchange {
    /// Starts an exchange. `domain` must be normalised. `nonce` is for SCRAM, and must be unique printable ASCII without a comma.
    /// Pass the connection's `binding` even if the mechanism does not use channel binding.
    pub fn new(mechanism: Mechanism, domain: &str, binding: ChannelBinding, nonce: String) -> Exchange {
        let scram = |hash: Hash| Running::Scram(Box::new(Scram::new(hash, mechanism.is_plus(), binding, nonce)));
        let running = match mechanism {
            Mechanism::ScramSha256Plus | Mechanism::ScramSha256 => scram(Hash::Sha256),
            Mechanism::ScramSha1Plus | Mechanism::ScramSha1 => scram(Hash::Sha1),
            Mechanism::Plain => Running::Plain(Plain::Start),
        };
        Exchange { domain: domain.to_owned(), mechanism: running, account: None }
    }

    /// Handles the client's initial or next response, already decoded from base64.
    pub fn respond(&mut self, data: &[u8]) -> Result<SaslStep, Failure> {
        let step = match &mut self.mechanism {
            Running::Plain(plain) => plain.respond(data, &self.domain),
            Running::Scram(scram) => scram.respond(data, &self.domain),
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
        }
    }

    /// The attempt to report to the login rate limiter (`Brake`). `None` if `result` does not reveal whether the name and
    /// password were right.
    pub(crate) fn attempt(&self, result: &Result<SaslStep, Failure>) -> Option<Attempt> {
        let is_right = matches!(result, Ok(SaslStep::Success { .. }));
        (is_right || *result == Err(Failure::REJECTED)).then(|| Attempt { account: self.account.clone(), is_right })
    }
}

/// The account that a client claims, before it is authenticated.
pub(crate) struct Account(BareJid);

impl Account {
    /// Maps a SASL user name to the account with that localpart (RFC 6120 §6.3.7). An invalid name fails at once. This leaks
    /// nothing, because no account can have such a name.
    fn named(name: &str, domain: &str) -> Result<Account, Failure> {
        let name = saslprep(name).map_err(|_| Failure::REJECTED)?;
        let account = BareJid::parse(&format!("{name}@{domain}")).map_err(|_| Failure::REJECTED)?;
        // An `@` or `/` in the name could have changed the parsed domain.
        if account.domain() == domain && account.local().is_some() { Ok(Account(account)) } else { Err(Failure::REJECTED) }
    }

    /// Accepts only an empty authorization identity or the account itself (RFC 6120 §6.3.8). Impersonation is not supported.
    fn check_authzid(&self, authzid: &str) -> Result<(), Failure> {
        if authzid.is_empty() || BareJid::parse(authzid).is_ok_and(|jid| jid == self.0) {
            return Ok(());
        }
        Err(Failure::new(FailureCondition::InvalidAuthzid, "the authorization identity is not the bare JID of the user"))
    }

    fn jid(&self) -> &BareJid {
        &self.0
    }

    fn into_jid(self) -> BareJid {
        self.0
    }
}

#[cfg(test)]
mod tests;
