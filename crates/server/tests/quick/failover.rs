//! The only test of this tier with several nodes. It waits for each step, and judges no time.

use conclave_testkit::{STEP_LIMIT, send_signal, within};
use rustix::process::Signal;

use crate::common::{CONCLAVE, RawClient};

#[test]
fn a_room_keeps_its_occupants_and_messages_when_its_home_is_killed() {
    let dev = CONCLAVE.unbalanced_dev_in(tempfile::tempdir().unwrap(), &["--nodes", "3"], &[("CONCLAVE_SHARDS", "1")]);
    // The first group is meta.
    let home = within(STEP_LIMIT, "a home", || dev.status(1)?["groups"][1]["leader"].as_u64());
    let index = home as usize - 1;

    let mut ann = RawClient::after(dev.address((index + 1) % 3, "c2s"), 4, "user", "desk");
    let mut bob = RawClient::after(dev.address((index + 2) % 3, "c2s"), 4, "user2", "desk");
    ann.create_room("hall", "Ann");
    bob.enter("hall", "Bob");
    ann.say("hall", "before");

    send_signal(dev.process_of(index), Signal::KILL);
    ann.say("hall", "after");

    let heard = bob.until("<body>after</body>");
    assert_eq!(heard.matches("<body>before</body>").count(), 1, "{heard}");
    assert!(!heard.contains("type='unavailable'"), "{heard}");
}
