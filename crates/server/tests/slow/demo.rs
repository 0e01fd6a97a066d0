//! `conclave demo`, as a person sees it who has just built the program.

use conclave_testkit::Execute;

use crate::common::CONCLAVE;

#[test]
fn a_killed_home_is_a_pause_and_no_departure() {
    let said = CONCLAVE.command(&["demo"]).execute().success();
    for words in [
        "the home of the room, with kill -9",
        "1 client lost the connection, and resumed",
        "seen leaving: nobody",
        "lost: 0; doubled: 0; reordered: 0",
    ] {
        assert!(said.contains(words), "no \"{words}\" in: {said}");
    }
}
