//! Strings and lists that are too long.

use crate::common::DevServer;

#[test]
fn a_queryid_does_not_multiply_the_answer_of_an_archive() {
    let server = DevServer::start();
    let (mut owner, mut reader) = (server.bind("user2", "desk"), server.bind("user", "phone"));
    owner.create_room("echo", "Desk");
    (0..60).for_each(|number| owner.say("echo", &format!("line {number}")));
    for (quotes, end) in [(46_000, "a queryid may have at most 1024 bytes"), (1024, "<fin xmlns='urn:xmpp:mam:2'>")] {
        reader.send(&format!(
            "<iq type='set' id='q' to='echo@conference.localhost'><query xmlns='urn:xmpp:mam:2' queryid=\"{}\"/></iq>",
            "'".repeat(quotes)
        ));
        let answer = reader.until("</iq>");
        let (page, result) = answer.rsplit_once("<iq ").unwrap();
        assert!(page.len() <= 256 * 1024 && result.contains(end), "{} bytes, then {result}", page.len());
    }
}
