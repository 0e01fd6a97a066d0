//! A Bloom filter of the rooms and accounts in a closed segment. With it, a query opens only the index files that concern it.

/// With `PROBES`, about one lookup in 300 opens an index file in vain.
const BITS_PER_OWNER: usize = 12;

/// How many bits each owner sets. This is the optimum for `BITS_PER_OWNER`.
const PROBES: u64 = 8;

/// The default filter is for unknown owners, and excludes none.
#[derive(Debug, Clone, Default)]
pub struct OwnerFilter(Box<[u64]>);

impl OwnerFilter {
    pub fn of(owners: impl ExactSizeIterator<Item = u64>) -> Self {
        let length = (owners.len() * BITS_PER_OWNER).div_ceil(64);
        let mut words = vec![0_u64; length];
        for bit in owners.flat_map(|owner| bits_of(owner, length)) {
            words[bit / 64] |= 1 << (bit % 64);
        }
        Self(words.into())
    }

    pub fn may_have(&self, owner: u64) -> bool {
        self.0.is_empty() || bits_of(owner, self.0.len()).all(|bit| self.0[bit / 64] & (1 << (bit % 64)) != 0)
    }
}

/// The first outputs of SplitMix64, with the owner as its seed.
fn bits_of(owner: u64, words: usize) -> impl Iterator<Item = usize> {
    (1..=PROBES).map(move |probe| {
        let mut hash = owner.wrapping_add(probe.wrapping_mul(0x9e37_79b9_7f4a_7c15));
        hash = (hash ^ (hash >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        hash = (hash ^ (hash >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (hash ^ (hash >> 31)) as usize % (words * 64)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_filter_passes_all_its_owners_and_few_others() {
        let filter = OwnerFilter::of((0..1000_u32).map(u64::from));
        assert!((0..1000).all(|owner| filter.may_have(owner)));

        let false_positives = (1000..11_000).filter(|owner| filter.may_have(*owner)).count();
        assert!(false_positives < 60, "{false_positives} of 10,000");
    }
}
