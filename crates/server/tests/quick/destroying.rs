//! `conclave room destroy` against a node that serves the room.

use conclave_testkit::Execute;

use crate::common::{CONCLAVE, DevServer};

/// Runs the command. Returns whether it succeeded, and its output.
fn destroy(server: &DevServer, words: &[&str]) -> (bool, String) {
    CONCLAVE.at(&server.dev.node_dir(1), &["room", "destroy"]).args(words).execute().outcome()
}

#[test]
fn an_operator_destroys_a_room_that_its_owner_will_not() {
    // The owner of the node's socket may destroy rooms, even if the service's admins have no rights in rooms.
    let server = DevServer::start_with(&[("CONCLAVE_ADMINS_IN_ROOMS", "anyone")]);
    let mut owner = server.bind("user", "spade");
    owner.enter("pit", "Ada");
    let locked = destroy(&server, &["pit", "--reason", "flood & mud", "--alternate", "hill"]);
    assert_eq!(locked, (true, "pit@conference.localhost destroyed\n".to_owned()));
    let told = owner.until("</presence>");
    assert!(told.contains("<destroy jid='hill@conference.localhost'><reason>flood &amp; mud</reason></destroy>"), "{told}");
    let (done, said) = destroy(&server, &["pit"]);
    assert!(!done && said.contains("there is no room pit@conference.localhost"), "{said}");
    owner.create_room("pit", "Ada");
    let (done, said) = destroy(&server, &["pit", "--reason", &"x".repeat(1001)]);
    assert!(!done && said.contains("at most 1000 characters"), "{said}");
    assert!(destroy(&server, &["pit"]).0);
}
