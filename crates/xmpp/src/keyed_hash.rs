//! HMAC-SHA-256, for ids that cannot be reversed or forged.

use hmac::{Hmac, KeyInit, Mac};
use sha2::Sha256;

/// A secret key that is prepared for hashing. That is half the work of a short text, so several hashes should share it.
#[derive(Debug)]
pub struct HashKey(Hmac<Sha256>);

impl HashKey {
    /// Prepares `key`.
    pub fn new(key: &[u8; 32]) -> HashKey {
        // HMAC takes a key of any length, so this cannot fail.
        HashKey(KeyInit::new_from_slice(key).expect("HMAC takes any key"))
    }

    /// The HMAC of the joined `parts`.
    pub fn hash(&self, parts: &[&str]) -> [u8; 32] {
        let mut mac = self.0.clone();
        parts.iter().for_each(|part| mac.update(part.as_bytes()));
        mac.finalize().into_bytes().into()
    }
}

/// The HMAC of a string under a secret key.
pub fn keyed_hash(key: &[u8; 32], text: &str) -> [u8; 32] {
    HashKey::new(key).hash(&[text])
}

#[cfg(test)]
mod tests {
    use super::*;

    /// RFC 4231 §4.3 has a shorter key; HMAC pads keys with zeros, so the padded key gives the same hash.
    #[test]
    fn it_is_the_hmac_of_the_standard() {
        let mut key = [0; 32];
        key[..4].copy_from_slice(b"Jefe");
        let hash = keyed_hash(&key, "what do ya want for nothing?");
        let hex = hex::encode(hash);
        assert_eq!(hex, "5bdcc146bf60754e6a042426089575c75a003f089d2739839dec58b964ec3843");
    }
}
