//! Accounts with several sessions, of which one loses its connection.

use std::net::Shutdown;
use std::time::Instant;

use conclave_testkit::{Dev, send_signal, within};
use rustix::process::Signal;

use crate::common::{CONCLAVE, DevServer, FEW_SHARDS, LIMIT, RawClient};

const ROOM: &str = "pier@conference.localhost";

/// Returns the token.
fn enable(client: &mut RawClient, seconds: u32) -> String {
    client.ask(&format!("<enable xmlns='urn:xmpp:sm:3' resume='true' max='{seconds}'/>"), "<enabled");
    client.until(" id='");
    let token = client.until("'").replace('\'', "");
    client.until("/>");
    token
}

fn resume(mut client: RawClient, token: &str) -> RawClient {
    client.send(&format!("<resume xmlns='urn:xmpp:sm:3' previd='{token}' h='0'/>"));
    client
}

/// Breaks the connection, and returns when the server has noticed.
fn lose(mut client: RawClient) {
    client.tcp.shutdown(Shutdown::Write).unwrap();
    client.rest();
}

/// Returns when all presences of the login have come.
fn available(mut client: RawClient) -> RawClient {
    client.ask("<presence><status>here</status></presence>", "here</status></presence>");
    client
}

fn host(server: &DevServer) -> RawClient {
    let mut host = server.bind("user", "host");
    host.create_room("pier", "Host");
    host
}

/// A session of `user2` under the nick `Guest`.
fn guest(server: &DevServer, resource: &str) -> RawClient {
    let mut guest = server.bind("user2", resource);
    guest.enter("pier", "Guest");
    guest
}

fn whisper(id: &str) -> String {
    format!("<message type='chat' id='{id}' to='{ROOM}/Guest'><body>{id}</body></message>")
}

/// All that a client gets until the room has answered its ping. The room sends answers and relayed errors in one order.
fn until_pong(client: &mut RawClient) -> String {
    client.ask(&format!("<iq type='get' id='pong' to='{ROOM}'><ping xmlns='urn:xmpp:ping'/></iq>"), "id='pong'")
}

fn three_nodes(settings: &[(&str, &str)]) -> Dev {
    CONCLAVE.dev_in(tempfile::tempdir().unwrap(), &["--nodes", "3"], &[FEW_SHARDS, settings].concat())
}

/// A client at a node, counted from 0, after so many steps of its login.
fn at(dev: &Dev, node: usize, steps: usize, resource: &str) -> RawClient {
    RawClient::after(dev.address(node, "c2s"), steps, "user", resource)
}

#[test]
fn the_other_sessions_learn_of_each_end_of_an_available_session() {
    let dev = three_nodes(&[("CONCLAVE_DETACH_GRACE_MS", "500")]);
    let mut desk = available(at(&dev, 0, 4, "desk"));
    let [mut closed, broken, _replaced, mut late, _dead] =
        ["closed", "broken", "replaced", "late", "dead"].map(|resource| available(at(&dev, 2, 4, resource)));
    let mut is_gone = |resource| drop(desk.until(&format!("from='user@localhost/{resource}' type='unavailable'/>")));
    closed.send("</stream:stream>");
    is_gone("closed");
    lose(broken);
    is_gone("broken");
    let _successor = at(&dev, 1, 4, "replaced");
    is_gone("replaced");
    enable(&mut late, 1);
    lose(late);
    is_gone("late");
    send_signal(dev.process_of(2), Signal::KILL);
    is_gone("dead");
}

#[test]
fn every_node_tells_a_client_that_comes_too_late_how_many_stanzas_were_handled() {
    let dev = three_nodes(&[]);
    let (mut desk, mut phone) = (available(at(&dev, 0, 4, "desk")), at(&dev, 1, 4, "phone"));
    let token = enable(&mut phone, 1);
    lose(available(phone));
    desk.until("type='unavailable'");
    for node in 0..3 {
        resume(at(&dev, node, 3, "again"), &token).until("<failed xmlns='urn:xmpp:sm:3' h='1'>");
    }
    send_signal(dev.process_of(1), Signal::KILL);
    // Without a home of the account, the node closes the connection, and the client tries again.
    within(LIMIT, "a refusal without the node that knows the count", || {
        let mut again = resume(at(&dev, 0, 3, "again"), &token);
        again.send("</stream:stream>");
        again.rest().contains("<failed xmlns='urn:xmpp:sm:3'><item-not-found").then_some(())
    });
}

#[test]
fn a_private_message_goes_back_only_if_no_session_of_the_nick_has_read_it() {
    let server = DevServer::start();
    let (mut host, mut watch) = (host(&server), available(server.bind("user2", "watch")));
    let mut phone = available(guest(&server, "phone"));
    enable(&mut phone, 1);
    let mut send = |id, readers: &mut [&mut RawClient]| {
        host.send(&whisper(id));
        readers.iter_mut().for_each(|reader| drop(reader.until(&format!("{id}</body>"))));
    };
    send("before-the-others", &mut [&mut phone]);
    let mut tablet = available(guest(&server, "tablet"));
    enable(&mut tablet, 1);
    send("to-both-lost", &mut [&mut phone, &mut tablet]);
    let [mut laptop, mut desk] = ["laptop", "desk"].map(|resource| guest(&server, resource));
    send("read-by-two", &mut [&mut phone, &mut tablet, &mut laptop, &mut desk]);
    // The message stays read when its readers leave.
    for mut reader in [laptop, desk] {
        reader.send("</stream:stream>");
        reader.rest();
    }
    for (lost, resource) in [(phone, "phone"), (tablet, "tablet")] {
        lose(lost);
        watch.until(&format!("/{resource}' type='unavailable'"));
    }
    let heard = until_pong(&mut host);
    let errors =
        ["before-the-others", "to-both-lost", "read-by-two"].map(|id| heard.matches(&format!("id='{id}' type='error'")).count());
    assert_eq!(errors, [1, 1, 0], "{heard}");
}

#[test]
fn an_unarchived_invitation_that_its_only_session_never_took_waits_for_the_next() {
    let server = DevServer::start();
    let mut host = host(&server);
    for (whois, invitee) in [("moderators", "user2"), ("anyone", "user3")] {
        host.send(&format!(
            "<iq type='set' id='whois' to='{ROOM}'><query xmlns='http://jabber.org/protocol/muc#owner'>\
             <x xmlns='jabber:x:data' type='submit'><field var='muc#roomconfig_whois'><value>{whois}</value></field></x></query></iq>"
        ));
        host.until("id='whois' type='result'");
        let mut phone = available(server.bind(invitee, "phone"));
        phone.ask("<iq type='set' id='prefs'><prefs xmlns='urn:xmpp:mam:2' default='never'/></iq>", "</prefs>");
        enable(&mut phone, 1);
        // The session that the inviter names is gone, so the room invites the account.
        let invite = format!("<x xmlns='http://jabber.org/protocol/muc#user'><invite to='{invitee}@localhost/former'/></x>");
        host.send(&format!("<message id='{whois}' to='{ROOM}'>{invite}</message>"));
        let invitation = phone.until("</message>");
        assert_eq!(invitation.contains("user@localhost"), whois == "anyone", "{invitation}");
        lose(phone);

        let again = server.bind(invitee, "next").ask("<presence/>", "</message>");
        assert!(again.contains("<invite ") && !again.contains("<stanza-id"), "{again}");
        assert_eq!(again.contains("user@localhost"), whois == "anyone", "{again}");
    }
}

#[test]
fn the_letters_of_a_room_reach_an_account_in_order() {
    let server = DevServer::start();
    let mut host = host(&server);
    let mut phone = available(server.bind("user2", "phone"));

    let invite = |number| format!("<invite to='user2@localhost'><reason>{number}</reason></invite>");
    let message =
        |number| format!("<message to='{ROOM}'><x xmlns='http://jabber.org/protocol/muc#user'>{}</x></message>", invite(number));
    host.send(&(0..8).map(message).collect::<String>());

    for number in 0..8 {
        let invitation = phone.until("</message>");
        assert!(invitation.contains(&format!("<reason>{number}<")), "{invitation}");
    }
}

/// Asks the nick until this session gets a request, because a home learns of a parking a moment after the client. Returns the
/// id that the asker has used, and the one that the session sees.
fn ask_until_asked(host: &mut RawClient, asked: &mut RawClient, name: &str) -> (String, String) {
    let start = Instant::now();
    for attempt in 0.. {
        let id = format!("{name}-{attempt}.");
        host.send(&format!("<iq type='set' id='{id}' to='{ROOM}/Guest'><ring xmlns='urn:example:bell'/></iq>"));
        until_pong(host);
        if let Some((before, _)) = until_pong(asked).split_once(&id) {
            return (id.clone(), format!("{}{id}", before.rsplit_once('\'').unwrap().1));
        }
        assert!(start.elapsed() < LIMIT, "the {name} is not asked");
    }
    unreachable!("there are always more numbers")
}

#[test]
fn a_request_to_a_nick_goes_to_one_session_that_has_a_connection() {
    let server = DevServer::start();
    let (mut host, mut desk, mut phone) = (host(&server), guest(&server, "desk"), guest(&server, "phone"));
    let token = enable(&mut phone, 300);
    lose(phone);
    let (id, marked) = ask_until_asked(&mut host, &mut desk, "desk");
    desk.send(&format!("<iq type='result' id='{marked}' to='{ROOM}/Host'/>"));
    host.until(&format!("id='{id}' type='result'"));

    let mut phone = resume(server.log_in("user2"), &token);
    let waited = until_pong(&mut phone);
    assert!(!waited.contains(&id), "{waited}");
    ask_until_asked(&mut host, &mut phone, "phone");
}
