//! `conclave demo`, as a person sees it who has just built the program.

use conclave_testkit::Execute;

use crate::common::CONCLAVE;

#[test]
fn a_killed_home_is_a_pause_and_no_departure() {
    let said = CONCLAVE.command(&["demo"]).execute().success();
    for words in [
        "the home of the room, with kill -9",
        "rejoined through another node",
        "seen leaving the room: nobody",
        "lost: 0; duplicated: 0",
        "all: yes",
    ] {
        assert!(said.contains(words), "no \"{words}\" in: {said}");
    }
}
