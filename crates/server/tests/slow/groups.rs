//! A group on three nodes, from an invitation to a restored backup.

use conclave_testkit::{Execute, Serving, within};
use rustix::process::Signal;

use crate::account_data::{add_node, restore};
use crate::common::account::{CHOSEN, chooser, request};
use crate::common::{CONCLAVE, DevServer, LIMIT, RawClient, Reach, between, join};

const NAME: &str = "<b>R&D";
const ROSTER: &str = "<query xmlns='jabber:iq:roster'/>";
const BOOKMARKS: &str = "<pubsub xmlns='http://jabber.org/protocol/pubsub'><items node='urn:xmpp:bookmarks:1'/></pubsub>";

/// Registers `ann` at the second node, and logs her in at the third.
fn follow_invitation(server: &DevServer, link: &str) -> RawClient {
    let token = between(link, "preauth=", "\"");
    let mut client = RawClient::after(server.dev.address(1, "c2s"), 1, "ann", "unbound");
    request(&mut client, "set", &format!("<preauth xmlns='urn:xmpp:pars:0' token='{token}'/>"));
    request(
        &mut client,
        "set",
        &format!("<query xmlns='jabber:iq:register'><username>ann</username><password>{CHOSEN}</password></query>"),
    );
    chooser(server.dev.address(2, "c2s"), "ann")
}

/// Asks only once for each thing, as a client does at its login.
fn check_member(client: &mut RawClient, nick: &str, colleague: &str) {
    let roster = request(client, "get", ROSTER);
    for part in [colleague, "subscription='both'", "<group>&lt;b&gt;R&amp;D</group>"] {
        assert!(roster.contains(part), "{part}: {roster}");
    }

    let bookmarks = request(client, "get", BOOKMARKS);
    assert!(bookmarks.contains("id='lab@conference.localhost'") && bookmarks.contains("autojoin="), "{bookmarks}");
    client.enter("lab", nick);
}

fn check_removed(mut client: RawClient) {
    for query in [ROSTER, BOOKMARKS] {
        let said = request(&mut client, "get", query);
        assert!(!said.contains("<item "), "{said}");
    }
    client.ask(&join("lab", "Again"), "<registration-required");
}

fn group(node: &Serving, words: &[&str]) -> String {
    CONCLAVE.run(&node.dir, &[&["group"], words].concat()).success()
}

#[test]
fn a_group_gives_and_takes_contacts_and_rooms_and_survives_a_restore_a_snapshot_and_a_salvage() {
    let dirs = [(); 3].map(|()| tempfile::tempdir().unwrap());
    let [backup, salvaged, export] = ["backup", "salvaged", "export"].map(|name| dirs[0].path().join(name).display().to_string());
    let server = DevServer::start_in(tempfile::tempdir().unwrap(), 3, &[]);

    server.dev.on(1, &["group", "create", NAME, "--room", "lab", "--member", "user", "--member", "user2"]);
    let link = server.dev.on(2, &["user", "invite", "--group", NAME, "--json"]);
    let invitations = server.dev.on(2, &["user", "invitations"]);
    assert!(invitations.ends_with("; groups: 1\n"), "{invitations}");
    check_member(&mut follow_invitation(&server, &link), "Ann", "user2@localhost");

    let mut leaver = server.bind("user2", "desk");
    check_member(&mut leaver, "Bob", "ann@localhost");
    let info = "<query xmlns='http://jabber.org/protocol/disco#info'/>";
    leaver.ask(&format!("<iq type='get' id='info' to='lab@conference.localhost'>{info}</iq>"), "name='Lab'");
    server.dev.on(3, &["group", "remove", "1", "user2"]);
    leaver.until("code='321'");
    check_removed(server.bind("user2", "later"));

    let report = server.dev.on(1, &["export", "--accept-loss", &export]);
    assert!(report.contains("loss: groups") && report.contains(NAME), "{report}");

    server.dev.on(2, &["backup", "create", &backup]);
    drop(server);
    let shown = "<b>R&D (id 1): 2 members, contacts; rooms: lab@conference.localhost\n  ann@localhost\n  user@localhost\n";
    let mut node = restore(&backup, dirs[0].path());
    assert_eq!(group(&node, &["show", NAME]), shown);
    check_member(&mut node.bind("user", "restored"), "Cy", "ann@localhost");
    check_removed(node.bind("user2", "restored"));

    // The second node gets meta as a snapshot, and the salvage reads only that node.
    let mut second = add_node(&node, dirs[1].path());
    second.end(Signal::KILL);
    CONCLAVE.command(&["backup", "salvage", "--accept-loss", &salvaged]).arg(&second.dir).execute().success();
    node = restore(&salvaged, dirs[2].path());
    assert_eq!(group(&node, &["show", NAME]), shown);

    CONCLAVE.run(&node.dir, &["room", "destroy", "lab"]).success();
    within(LIMIT, "a detached room", || group(&node, &["list"]).contains("rooms: none").then_some(()));

    group(&node, &["create", "1"]);
    let refusal = CONCLAVE.run(&node.dir, &["group", "del", "1"]).failure();
    assert!(refusal.contains("both a name and an id"), "{refusal}");
}
