//! The parties of a record, such as its sender and its recipient. The index has a hash of each, so that a query for one party
//! skips the records of the others without reading them.

/// Finds the names of the two parties in the body of a record of `owner`. With `None`, each query reads the record.
///
/// The index files store hashes of the results. So the names of a record must stay the same for ever.
pub type PartyNames = for<'a> fn(owner: u64, body: &'a [u8]) -> Option<[&'a [u8]; 2]>;

/// The hash of a party's name; never 0. A collision only makes a query return further records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Party {
    hash: u16,
    may_be_second: bool,
}

impl Party {
    /// Either party of a record.
    pub fn named(name: &[u8]) -> Self {
        Self { hash: (crc32fast::hash(name) % u32::from(u16::MAX)) as u16 + 1, may_be_second: true }
    }

    /// Only the first party. What such a query reads says nothing about the second one, which may be a secret.
    pub fn first_named(name: &[u8]) -> Self {
        Self { may_be_second: false, ..Self::named(name) }
    }
}

/// The hashes of a record's two parties, as an index file stores them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Parties(pub [u8; Parties::BYTES]);

impl Parties {
    pub const BYTES: usize = 4;

    /// For a wiped record, and for one without names. Each query reads such a record.
    pub const UNKNOWN: Self = Self([0; Self::BYTES]);

    pub fn named(names: [&[u8]; 2]) -> Self {
        let [one, other] = names.map(|name| Party::named(name).hash.to_le_bytes());
        Self([one[0], one[1], other[0], other[1]])
    }

    #[inline]
    pub fn may_have(self, party: Party) -> bool {
        let both = u32::from_le_bytes(self.0);
        both as u16 == party.hash || (party.may_be_second && (both >> 16) as u16 == party.hash) || self == Self::UNKNOWN
    }
}

/// The [`PartyNames`] of an archive that no query filters by party.
pub fn no_names(_owner: u64, _body: &[u8]) -> Option<[&[u8]; 2]> {
    None
}
