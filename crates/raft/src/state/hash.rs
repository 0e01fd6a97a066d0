//! The hash of a group's whole state, updated incrementally as key-value pairs change.

use std::fmt;

use sha2::{Digest, Sha256};

/// The hash of a state. It depends only on the set of key-value pairs, not on their order or on the state's history.
///
/// It is the sum of each pair's SHA-256, modulo 2^256. It detects accidental corruption. It does not resist an attacker who can
/// choose millions of pairs, because collisions are easier to find for a sum of digests.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StateHash([u64; 4]);

impl StateHash {
    /// The size of the encoded hash in bytes.
    pub const BYTES: usize = 32;

    /// The hash of a state that contains only this key-value pair.
    pub(super) fn of_pair(key: &[u8], value: &[u8]) -> StateHash {
        let mut digest = Sha256::new();
        for part in [key, value] {
            digest.update((part.len() as u64).to_be_bytes());
            digest.update(part);
        }
        StateHash::from_bytes(digest.finalize().into())
    }

    /// Updates the hash after an insertion. `other` is the hash of the inserted key-value pairs.
    pub(super) fn add(&mut self, other: StateHash) {
        let mut carry = false;
        for (limb, other) in self.0.iter_mut().zip(other.0) {
            let (sum, over) = limb.overflowing_add(other);
            let (sum, over_by_carry) = sum.overflowing_add(u64::from(carry));
            (*limb, carry) = (sum, over || over_by_carry);
        }
    }

    /// Updates the hash after a removal. `other` is the hash of the removed key-value pairs.
    pub(super) fn subtract(&mut self, other: StateHash) {
        let mut borrow = false;
        for (limb, other) in self.0.iter_mut().zip(other.0) {
            let (rest, under) = limb.overflowing_sub(other);
            let (rest, under_by_borrow) = rest.overflowing_sub(u64::from(borrow));
            (*limb, borrow) = (rest, under || under_by_borrow);
        }
    }

    /// Encodes the hash as a little-endian integer, for storage and transfer.
    pub fn to_bytes(self) -> [u8; StateHash::BYTES] {
        let mut bytes = [0; StateHash::BYTES];
        for (place, limb) in bytes.as_chunks_mut().0.iter_mut().zip(self.0) {
            *place = limb.to_le_bytes();
        }
        bytes
    }

    /// The reverse of [`StateHash::to_bytes`].
    pub fn from_bytes(bytes: [u8; StateHash::BYTES]) -> StateHash {
        let (limbs, _) = bytes.as_chunks();
        StateHash(std::array::from_fn(|at| u64::from_le_bytes(limbs[at])))
    }
}

impl fmt::Display for StateHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&hex::encode(self.to_bytes()))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn what_is_added_can_be_taken_out(a: [u8; 32], b: [u8; 32], c: [u8; 32]) {
            let [a, b, c] = [a, b, c].map(StateHash::from_bytes);
            let mut sum = a;
            sum.add(b);
            sum.add(c);
            let mut other = c;
            other.add(a);
            other.add(b);
            prop_assert_eq!(sum, other);
            sum.subtract(b);
            sum.subtract(a);
            prop_assert_eq!(sum, c);
            prop_assert_eq!(StateHash::from_bytes(sum.to_bytes()), c);
        }
    }

    #[test]
    fn carries_go_through_all_limbs() {
        let mut hash = StateHash([u64::MAX; 4]);
        hash.add(StateHash([1, 0, 0, 0]));
        assert_eq!(hash, StateHash::default());
        hash.subtract(StateHash([1, 0, 0, 0]));
        assert_eq!(hash, StateHash([u64::MAX; 4]));
    }

    #[test]
    fn where_a_key_ends_matters() {
        assert_ne!(StateHash::of_pair(b"ab", b"c"), StateHash::of_pair(b"a", b"bc"));
        assert_eq!(StateHash::default().to_string(), "0".repeat(64));
    }
}
