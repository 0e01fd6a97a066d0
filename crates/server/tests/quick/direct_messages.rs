//! `direct_messages = false` at the real program.

use crate::common::DevServer;

const REFUSED: &str = "`direct_messages` is off";

#[test]
fn users_talk_only_in_rooms_and_invitations_carry_no_text() {
    let server = DevServer::start_with(&[("CONCLAVE_DIRECT_MESSAGES", "false"), ("CONCLAVE_ROOM_DEFAULTS", "allowpm=none")]);
    let mut seller = server.bind("user", "desk");
    let mut buyer = server.bind("user2", "desk");
    buyer.ask("<presence/>", "<presence");
    seller.ask("<message type='chat' to='user2@localhost'><body>call me</body></message>", REFUSED);

    seller.create_room("deal", "Seller");
    let invite = "<invite to='user2@localhost'><reason>call me</reason></invite>";
    seller.send(&format!(
        "<message to='deal@conference.localhost'><x xmlns='http://jabber.org/protocol/muc#user'>{invite}</x></message>"
    ));
    let invitation = buyer.until("</message>");
    assert!(invitation.contains("invited you") && !invitation.contains("call me"), "{invitation}");

    buyer
        .ask("<presence to='deal@conference.localhost/Buyer'><x xmlns='http://jabber.org/protocol/muc'/></presence>", "<subject");
    buyer.ask("<iq type='set' id='c' to='deal@conference.localhost/Seller'><jingle xmlns='urn:xmpp:jingle:1'/></iq>", REFUSED);
    seller.say("deal", "in the open");
    buyer.until("in the open");
}
