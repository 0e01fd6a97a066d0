//! Commands about rooms, against a node with clients.

use conclave_testkit::within;

use crate::common::commands::typed;
use crate::common::{DevServer, LIMIT};

/// A client that got such a character would end its stream.
#[test]
fn text_that_xml_does_not_allow_reaches_no_client() {
    let server = DevServer::start();
    let mut owner = server.bind("user", "spade");
    owner.create_room("pit", "Ada");
    let (done, _, error) = typed(&server, 1, "room say pit a\u{1}b");
    assert!(!done && error.contains("a character that XML does not allow"), "{error}");
    let (done, _, error) = typed(&server, 1, "room kick pit Ada --reason a\u{1}b");
    assert!(!done && error.contains("a character that XML does not allow"), "{error}");
    owner.say("pit", "still here");
}

/// Nothing happens in the room meanwhile, so no entry tells its shard the time.
#[test]
fn a_room_that_has_opened_by_itself_is_not_shown_as_locked() {
    let server = DevServer::start_with(&[("CONCLAVE_ROOM_LOCK_SECONDS_MAX", "1")]);
    let mut owner = server.bind("user", "spade");
    owner.enter("shed", "Ada");
    for words in ["room show shed", "room list"] {
        within(LIMIT, "the room is shown as open", || typed(&server, 1, words).1.contains("temporary, hidden").then_some(()));
    }
}

#[test]
fn a_client_that_sends_no_form_gets_the_room_that_the_operator_chose() {
    let server = DevServer::start_with(&[("CONCLAVE_ROOM_LOCK_SECONDS_MAX", "0")]);
    let (done, _, error) = typed(&server, 1, "settings set room_defaults maxusers=1001");
    assert!(!done && error.contains("maxusers must be an integer from 0 to 1000"), "{error}");
    assert!(typed(&server, 1, "settings set room_defaults persistentroom=1 publicroom=1").0);
    // The homes learn of the setting a moment after the cluster has committed it.
    let mut probes = (0..).map(|number| format!("probe{number}"));
    within(LIMIT, "the defaults are in force", || {
        let probe = probes.next()?;
        typed(&server, 1, &format!("room create {probe}"));
        typed(&server, 1, &format!("room show {probe}")).1.contains("persistent\n").then_some(())
    });
    let (mut owner, mut guest) = (server.bind("user", "spade"), server.bind("user2", "rake"));
    owner.enter("shed", "Ada");
    guest.enter("shed", "Bob");
    guest.send("<iq type='get' id='l' to='conference.localhost'><query xmlns='http://jabber.org/protocol/disco#items'/></iq>");
    guest.until("jid='shed@conference.localhost'");
    for client in [&mut guest, &mut owner] {
        client.send("<presence type='unavailable'/>");
    }
    within(LIMIT, "the room is empty", || {
        typed(&server, 1, "room show shed").1.contains("0 occupants; persistent\n").then_some(())
    });
}

#[test]
fn a_post_can_have_a_nick_and_an_invitation_an_inviter() {
    let server = DevServer::start();
    let (mut owner, mut guest) = (server.bind("user", "spade"), server.bind("user2", "rake"));
    owner.create_room("shed", "Ada");
    guest.ask("<presence/>", "<presence");
    guest.ask("<iq type='set' id='b'><block xmlns='urn:xmpp:blocking'><item jid='user3@localhost'/></block></iq>", "id='b'");

    for (words, refusal) in [
        ("room say shed hi --nick Ada", "a user has or has reserved the nick \"Ada\""),
        ("room invite shed user2 --from nobody", "there is no account nobody@localhost"),
        ("room invite shed user2 --from user3", "was not delivered"),
    ] {
        let (done, _, error) = typed(&server, 1, words);
        assert!(!done && error.contains(refusal), "{words}: {error}");
    }

    assert!(typed(&server, 1, "room say shed hi --nick Gardener").0);
    assert!(owner.until("<body>hi</body>").contains("from='shed@conference.localhost/Gardener'"));

    assert!(typed(&server, 1, "room invite shed user2 --from user --reason tea").0);
    let invitation = guest.until("</message>");
    assert!(invitation.contains("<invite from='user@localhost'><reason>tea</reason>"), "{invitation}");
    assert!(invitation.contains("jabber:x:conference") && !invitation.contains("<inviter"), "{invitation}");
}
