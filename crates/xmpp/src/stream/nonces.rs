//! Derives unguessable strings from a seed, so that the stream needs no random number generator.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;

use crate::sasl::Hash;

/// The size of a nonce. 18 bytes (144 bits) cannot be guessed, and encode to 24 base64 characters.
const NONCE_BYTES: usize = 18;

pub(super) struct Nonces {
    seed: [u8; 32],
    made: u64,
}

impl Nonces {
    pub(super) fn new(seed: [u8; 32]) -> Nonces {
        Nonces { seed, made: 0 }
    }

    /// A unique nonce in URL-safe base64. It reveals nothing about other nonces.
    pub(super) fn make(&mut self, purpose: &str) -> String {
        self.made += 1;
        let made = Hash::Sha256.hmac(&self.seed, format!("{purpose} {}", self.made).as_bytes());
        URL_SAFE_NO_PAD.encode(&made[..NONCE_BYTES])
    }
}
