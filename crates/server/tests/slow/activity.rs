//! Activity notices reach the members of a room who have not joined it.

use conclave_xmpp::ns;

use crate::common::resumption::{enable, resume, resumed};
use crate::common::{DevServer, RawClient, between};

/// The account's home answers it, after all that it has sent before.
const ROSTER: &str = "<iq type='get' id='roster'><query xmlns='jabber:iq:roster'/></iq>";

fn start(nodes: u16) -> DevServer {
    DevServer::start_in(tempfile::tempdir().unwrap(), nodes, &[("CONCLAVE_ACTIVITY_NOTICES", "true")])
}

/// A session that has opted in.
fn app(server: &DevServer, node: usize, name: &str) -> RawClient {
    let mut client = RawClient::after(server.dev.address(node, "c2s"), 4, name, "app");
    let query = client.ask(&format!("<presence><c xmlns='{}' node='app' ver='1'/></presence>", ns::CAPS), "app#1");
    let features = format!("<query xmlns='{}'><feature var='{}+notify'/></query>", ns::DISCO_INFO, ns::ROOM_ACTIVITY);
    client.send(&format!("<iq type='result' id='caps-{}'>{features}</iq>", between(&query, "id='caps-", "'")));
    client.ask(ROSTER, "id='roster'");
    client
}

/// The session of the owner of a new room, whose members are `user2` and `user3`.
fn private_group(server: &DevServer, room: &str) -> RawClient {
    let mut owner = server.bind("user", room);
    owner.create_room(room, "Owner");
    server.dev.on(1, &["room", "set", room, "membersonly=1"]);
    for member in ["user2@localhost", "user3@localhost"] {
        server.dev.on(1, &["room", "affiliate", room, member, "member"]);
    }
    owner
}

fn next_notice(app: &mut RawClient) -> String {
    app.until("<activity>");
    app.until("@").replace('@', "")
}

#[test]
fn a_member_hears_of_a_first_line_and_again_after_a_list_but_a_removed_one_does_not() {
    let server = start(3);
    let mut member = app(&server, 1, "user2");
    let mut removed = app(&server, 2, "user3");
    let mut owner = private_group(&server, "plans");
    server.dev.on(1, &["room", "affiliate", "plans", "user3@localhost", "none"]);

    owner.say("plans", "first");
    assert_eq!(next_notice(&mut member), "plans");

    let list = format!("<conversations xmlns='{}'><room jid='plans@conference.localhost'/></conversations>", ns::UNREAD);
    member.ask(&format!("<iq type='get' id='list'>{list}</iq>"), "count='1'");
    owner.say("plans", "second");
    assert_eq!(next_notice(&mut member), "plans");

    private_group(&server, "lunch").say("lunch", "now");
    assert_eq!(next_notice(&mut removed), "lunch");
}

#[test]
fn a_parked_session_gets_one_notice_of_ten_thousand_lines() {
    let server = start(1);
    let mut owner = private_group(&server, "busy");
    let parked = enable(&mut app(&server, 0, "user2"));

    let lines = "<message type='groupchat' to='busy@conference.localhost'><body>line</body></message>".repeat(99);
    for hundred in 0..100 {
        owner.send(&lines);
        owner.say("busy", &format!("hundred {hundred}"));
    }

    let mut phone = resume(&server, "user2", &parked, 0);
    resumed(&mut phone);
    assert_eq!(phone.ask(ROSTER, "id='roster'").matches("<activity>busy@").count(), 1);
}
