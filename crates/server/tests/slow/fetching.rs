//! The timeout of `conclave import fetch`. It also limits the login, so a stall of the machine would fail this test.

use conclave_xmpp::ns;

use crate::common::fetching::{ROOM, assert_fails, fetch, files, ids, messages, page, scripted};

#[test]
fn a_room_that_times_out_keeps_its_file_and_the_next_run_continues() {
    let dir = tempfile::tempdir().unwrap();
    let run = |rules, flags: &[&str]| fetch(dir.path(), scripted(rules), ROOM, flags);
    run(vec![], &[]).success();
    let before = files(dir.path());

    let timed_out = run(vec![(ns::MAM, messages("d"))], &["--timeout", "2"]);
    assert_fails(timed_out, &["no answer within 2 s", ROOM]);
    assert_eq!(files(dir.path()), before);

    run(vec![("<after>c", page("de", true))], &[]).success();
    assert_eq!(ids(dir.path()), "abcde");
}
