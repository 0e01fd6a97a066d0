//! How long a node takes to stop.

use std::time::{Duration, Instant};

use conclave_testkit::{Execute, WITHOUT_TLS};
use rustix::process::Signal;

use crate::common::{CONCLAVE, RawClient, Reach, SHUTDOWN};

/// The guarantee is one second, which another test checks with a node that has no clients. A node that waits for a client would
/// take at least five.
const STOP_MAX: Duration = Duration::from_secs(4);

/// Ten megabytes. That is more than the system buffers for a client that does not read, and fewer stanzas than a session may send
/// at once.
const DROPS: usize = 40;
const DROP_BYTES: usize = 250_000;

#[test]
fn clients_that_neither_read_nor_close_do_not_delay_a_stop() {
    let dir = tempfile::tempdir().unwrap();
    // The queue keeps everything for the client that does not read.
    let mut node = CONCLAVE.serve(dir.path(), &format!("{WITHOUT_TLS}[limits]\noutbound_queue_bytes_max = 100_000_000\n"));
    for name in ["romeo", "juliet"] {
        CONCLAVE.at(&node.dir, &["user", "add", name]).env("CONCLAVE_PASSWORD", "password").execute().success();
    }

    let _deaf = node.bind("juliet", "r");
    let mut talker = node.bind("romeo", "r");
    let message = format!("<message type='chat' to='juliet@localhost/r'><body>{}</body></message>", "x".repeat(DROP_BYTES));
    for _ in 0..DROPS {
        talker.send(&message);
        // This IQ follows the message through the outbox. Waiting for its error keeps the outbox from filling up.
        talker.ask("<iq type='get' id='next' to='juliet@localhost/none'><ping xmlns='urn:xmpp:ping'/></iq>", "</iq>");
    }

    let c2s = node.status().addresses.c2s[0];
    let _silent = RawClient::connect(c2s);
    let _unauthenticated = RawClient::after(c2s, 1, "romeo", "unbound");
    let mut occupant = node.bind("romeo", "occupant");
    occupant.enter("hall", "Nick");

    let signalled = Instant::now();
    assert_eq!(node.end(Signal::TERM).code(), Some(0));
    let took = signalled.elapsed();
    assert_eq!(talker.rest(), SHUTDOWN);
    assert!(took < STOP_MAX, "it took {took:?}");
}
