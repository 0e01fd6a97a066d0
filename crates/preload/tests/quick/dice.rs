//! Regression tests keep seeds, so the throws of a seed may never change.

use conclave_preload::Dice;

/// The first throws of the reference code of SplitMix64 for this seed.
const THROWS: [u64; 4] =
    [6_457_827_717_110_365_317, 3_203_168_211_198_807_973, 9_817_491_932_198_370_423, 4_593_380_528_125_082_431];

#[test]
fn a_seed_has_its_throws() {
    let mut dice = Dice::new(1_234_567);
    assert_eq!(THROWS.map(|_| dice.throw()), THROWS);
}

#[test]
fn a_bound_takes_the_remainder_in_its_own_type() {
    let mut dice = Dice::new(1_234_567);
    assert_eq!(dice.below(100_u64), THROWS[0] % 100);
    assert_eq!(dice.below(100_usize), (THROWS[1] % 100) as usize);
    assert_eq!(dice.below(100_u8), (THROWS[2] % 100) as u8);
    assert_eq!(*dice.pick(&["a", "b", "c"]), ["a", "b", "c"][(THROWS[3] % 3) as usize]);
}
