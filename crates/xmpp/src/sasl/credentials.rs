//! The stored form of a password: SCRAM keys (RFC 5802 §3), from which the password cannot be recovered.

use std::fmt;

use stringprep::saslprep;
use subtle::ConstantTimeEq;

use super::hash::Hash;
use super::mechanism::Mechanism;
use crate::jid::BareJid;

/// The minimum PBKDF2 iteration count of stored credentials (RFC 7677 §4).
pub const ITERATIONS_MIN: u32 = 4096;

/// The maximum PBKDF2 iteration count. With it, a PLAIN login takes seconds of CPU time.
pub const ITERATIONS_MAX: u32 = 10_000_000;

/// The iterations that new accounts get.
///
/// Above the minimum of RFC 7677, but low enough that a phone derives its keys in well under a second. With SCRAM the client does
/// the derivation; with PLAIN the server does.
pub const ITERATIONS_DEFAULT: u32 = 10_000;

/// The salt length for new accounts. RFC 5802 §5.1 asks for a unique salt, and 128 random bits do not collide.
pub const SALT_BYTES: usize = 16;

/// An account's stored credentials: one salt, and the keys derived from it for SHA-1 and SHA-256. An imported account may lack
/// the keys of one hash.
///
/// Sharing the salt is safe, because the two hashes are unrelated. A client that switches between them can keep its cached salt.
#[derive(Clone, PartialEq, Eq)]
pub struct Credentials {
    /// Random but public: SCRAM sends it to any client that names the account. Usually [`SALT_BYTES`] long.
    pub salt: Vec<u8>,
    /// The PBKDF2 iteration count.
    pub iterations: u32,
    /// The keys for SCRAM-SHA-1. Each is 20 bytes long.
    pub sha1: Option<ScramKeys>,
    /// The keys for SCRAM-SHA-256. Each key has 32 bytes.
    pub sha256: Option<ScramKeys>,
}

/// SCRAM's `StoredKey` and `ServerKey` (RFC 5802 §3).
#[derive(Clone, PartialEq, Eq)]
pub struct ScramKeys {
    /// `H(ClientKey)`. It can verify a client's proof, but cannot create one.
    pub stored_key: Vec<u8>,
    /// The key with which the server signs its final SCRAM message.
    pub server_key: Vec<u8>,
}

/// Why a password cannot be stored.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum CredentialsError {
    /// SASLprep (RFC 4013) rejects the password. Without that normalization, clients might encode the password in different ways.
    #[error("the password cannot be used with every client: {0}")]
    Unpreparable(String),
    /// The password is empty, before or after SASLprep.
    #[error("the password is empty")]
    EmptyPassword,
    /// The salt is empty.
    #[error("the salt is empty")]
    EmptySalt,
    /// The PBKDF2 iteration count is below [`ITERATIONS_MIN`].
    #[error("{0} iterations are too few; the minimum is {ITERATIONS_MIN}")]
    TooFewIterations(u32),
}

impl Credentials {
    /// Derives the SCRAM keys for SHA-1 and SHA-256. The running time is proportional to `iterations`.
    pub fn derive(password: &str, salt: &[u8], iterations: u32) -> Result<Credentials, CredentialsError> {
        saslprep(password).map_err(|e| CredentialsError::Unpreparable(e.to_string()))?;
        Credentials::derive_lenient(password, salt, iterations)
    }

    /// Like [`Credentials::derive`], for a password that another server has accepted. It may have characters newer than Unicode 3.2.
    pub fn derive_lenient(password: &str, salt: &[u8], iterations: u32) -> Result<Credentials, CredentialsError> {
        if salt.is_empty() {
            return Err(CredentialsError::EmptySalt);
        }
        if iterations < ITERATIONS_MIN {
            return Err(CredentialsError::TooFewIterations(iterations));
        }
        let password = prepared(password).map_err(|e| CredentialsError::Unpreparable(e.to_string()))?;
        if password.is_empty() {
            return Err(CredentialsError::EmptyPassword);
        }
        let keys = |hash: Hash| Some(ScramKeys::of(hash, &hash.salted_password(password.as_bytes(), salt, iterations)));
        Ok(Credentials { salt: salt.to_vec(), iterations, sha1: keys(Hash::Sha1), sha256: keys(Hash::Sha256) })
    }

    /// Whether the password is correct (RFC 4616 §4). The comparison takes constant time.
    pub fn verify_plain(&self, password: &str) -> bool {
        // Failing early leaks nothing: a password that SASLprep rejects is wrong for every account.
        let Ok(password) = prepared(password) else { return false };
        if password.is_empty() {
            return false;
        }
        let hash = if self.sha256.is_some() { Hash::Sha256 } else { Hash::Sha1 };
        let salted = hash.salted_password(password.as_bytes(), &self.salt, self.iterations);
        self.keys(hash).is_some_and(|keys| ScramKeys::of(hash, &salted).stored_key.ct_eq(&keys.stored_key).into())
    }

    /// False if `mechanism` is SCRAM with a hash whose keys are missing.
    pub fn has_keys_for(&self, mechanism: Mechanism) -> bool {
        match mechanism {
            Mechanism::ScramSha1 | Mechanism::ScramSha1Plus => self.sha1.is_some(),
            Mechanism::ScramSha256 | Mechanism::ScramSha256Plus => self.sha256.is_some(),
            _ => true,
        }
    }

    pub(crate) fn keys(&self, hash: Hash) -> Option<&ScramKeys> {
        match hash {
            Hash::Sha1 => self.sha1.as_ref(),
            Hash::Sha256 => self.sha256.as_ref(),
        }
    }
}

impl ScramKeys {
    fn of(hash: Hash, salted_password: &[u8]) -> ScramKeys {
        let client_key = hash.hmac(salted_password, b"Client Key");
        ScramKeys { stored_key: hash.digest(&client_key), server_key: hash.hmac(salted_password, b"Server Key") }
    }
}

/// Generates fake credentials for unknown accounts, so that their logins look like those of real accounts.
#[derive(Clone, Copy)]
pub struct Decoy {
    /// The key from which fake salts are derived. It must survive restarts: a changed salt would reveal that an account is fake.
    pub secret: [u8; 32],
    /// The PBKDF2 iterations that new accounts get.
    pub iterations: u32,
}

impl Decoy {
    /// Fake credentials for an unknown account: stable per name, and no password matches them.
    pub fn credentials(&self, account: &BareJid) -> Credentials {
        let derive = |label: &str| Hash::Sha256.hmac(&self.secret, format!("{label}\0{account}").as_bytes());
        let keys = |hash: Hash, label: &str| Some(ScramKeys::of(hash, &derive(label)));
        let mut salt = derive("salt");
        salt.truncate(SALT_BYTES);
        Credentials { salt, iterations: self.iterations, sha1: keys(Hash::Sha1, "sha1"), sha256: keys(Hash::Sha256, "sha256") }
    }
}

/// Omits the keys, because they would let a reader impersonate the server.
impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Credentials").field("iterations", &self.iterations).finish_non_exhaustive()
    }
}

impl fmt::Debug for ScramKeys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ScramKeys").finish_non_exhaustive()
    }
}

impl fmt::Debug for Decoy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Decoy").field("iterations", &self.iterations).finish_non_exhaustive()
    }
}

/// RFC 4616 §2: a presented password is a query string.
fn prepared(password: &str) -> Result<String, stringprep::Error> {
    crate::unassigned::prepare_query(password, |text| saslprep(text).map(String::from))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn derive(password: &str) -> Result<Credentials, CredentialsError> {
        Credentials::derive(password, b"0123456789abcdef", ITERATIONS_MIN)
    }

    #[test]
    fn only_the_password_itself_fits() {
        let credentials = derive("pass word").unwrap();
        for (password, fits) in
            [("pass word", true), ("pass\u{a0}wo\u{ad}rd", true), ("Pass word", false), ("", false), ("\u{7}", false)]
        {
            assert_eq!(credentials.verify_plain(password), fits, "{password:?}");
        }
    }

    #[test]
    fn what_cannot_be_stored_is_refused() {
        assert_eq!(derive("").unwrap_err(), CredentialsError::EmptyPassword);
        assert_eq!(derive("\u{ad}").unwrap_err(), CredentialsError::EmptyPassword);
        assert!(matches!(derive("a\u{7}\u{e9}"), Err(CredentialsError::Unpreparable(_))));
        assert_eq!(Credentials::derive("x", b"", 4096).unwrap_err(), CredentialsError::EmptySalt);
        assert_eq!(Credentials::derive("x", b"s", 4095).unwrap_err(), CredentialsError::TooFewIterations(4095));
    }

    #[test]
    fn a_decoy_stays_the_same_and_fits_nothing() {
        let decoy = Decoy { secret: [7; 32], iterations: ITERATIONS_MIN };
        let [a, b] = ["a@localhost", "b@localhost"].map(|jid| BareJid::parse(jid).unwrap());
        assert_eq!(decoy.credentials(&a), decoy.credentials(&a));
        assert_ne!(decoy.credentials(&a).salt, decoy.credentials(&b).salt);
        assert_eq!(decoy.credentials(&a).salt.len(), SALT_BYTES);
        assert!(!decoy.credentials(&a).verify_plain("password"));
    }

    #[test]
    fn damaged_keys_fit_nothing() {
        let mut credentials = derive("password").unwrap();
        credentials.sha256.as_mut().unwrap().stored_key.truncate(5);
        assert!(!credentials.verify_plain("password"));
    }

    #[test]
    fn keys_are_never_printed() {
        let credentials = derive("password").unwrap();
        assert_eq!(
            format!("{credentials:?} {:?}", credentials.sha1.as_ref().unwrap()),
            "Credentials { iterations: 4096, .. } ScramKeys { .. }"
        );
    }
}
