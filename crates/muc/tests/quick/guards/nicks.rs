use conclave_muc::consent::{Assignment, Verdict};
use expect_test::expect;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use crate::stage::Transcript;

fn assigned(name: &str) -> String {
    match Verdict::allow(Some(name), None) {
        Ok(Verdict::Allow(Assignment { nick: Some(nick), .. })) => nick.to_string(),
        other => panic!("{name:?} gives {other:?}"),
    }
}

#[test]
fn an_invalid_nick_keeps_its_valid_characters_and_gets_a_suffix() {
    let long = "n".repeat(129);
    let names = [
        "Juliet",
        "Juliet 🌹",
        "Juliet 🌷",
        "a\nb\u{0}",
        "عطيل 7",
        "7 عطيل",
        "ג'סיקה K",
        "K ג",
        "ഡങ്കൻ",
        "🌹",
        "",
        " ",
        "..",
        &long,
    ];

    names.map(assigned).join("\n").assert_is(expect![[r#"
        Juliet
        Juliet #578052
        Juliet #258783
        a b #447517
        عطيل 7 #113648ـ
        ـ7 عطيل #933818ـ
        ג'סיקה #479959ـ
        K #103713
        ഡങ്ക #687086
        #084817
        #725018
        #026619
        .. #730694
        nnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnn #643039"#]]);
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn every_name_becomes_a_valid_nick(name in "(.|[a7 .אع\u{301}\u{200d}\u{fdfa}]){0,40}") {
        let nick = assigned(&name);
        prop_assert_eq!(assigned(&nick), nick);
    }
}
