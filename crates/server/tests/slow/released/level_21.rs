//! What the recordings have from feature level 21 on.

use std::fs;
use std::net::SocketAddr;
use std::path::Path;

use conclave_testkit::Execute;
use conclave_testkit::fixtures::files_in;

use crate::common::account::request;
use crate::common::{CONCLAVE, RawClient};

pub fn check(c2s: SocketAddr, node: &Path) {
    check_commands(node);
    check_direct_messages(c2s);
    check_wish_for_copies(node);
}

fn check_commands(node: &Path) {
    let admin = CONCLAVE.admin(node);
    for (command, expected) in [
        ("room show canteen", "site-only"),
        ("settings list", "branch.example"),
        ("room messages shed", "A rake"),
        ("trash list", "cellar@conference.localhost"),
        ("trash undo cellar", "cellar@conference.localhost"),
        ("room messages cellar", "Old wine"),
        ("reports --all", "mercutio@example.net"),
    ] {
        admin.succeeds(command, expected);
    }

    let open = admin.run("reports").success();
    assert!(!open.contains("mercutio"), "{open}");
}

fn check_direct_messages(c2s: SocketAddr) {
    let mut dario = RawClient::after(c2s, 4, "dario", "desk");
    let archive = request(&mut dario, "set", "<query xmlns='urn:xmpp:mam:2'/>");
    assert!(archive.contains("id='old-letter'") && archive.contains("A letter"), "{archive}");

    dario.ask("<presence/>", "A parcel waits");
}

fn check_wish_for_copies(node: &Path) {
    let dir = tempfile::tempdir().unwrap();
    CONCLAVE.at(node, &["export", "--accept-loss"]).arg(dir.path()).execute().success();

    let mut rooms = files_in(&dir.path().join("rooms")).into_iter().map(|file| fs::read_to_string(file).unwrap());
    let room = rooms.find(|room| room.contains("study@conference.localhost")).unwrap();
    assert!(room.contains("<offline-copies"), "{room}");
}
