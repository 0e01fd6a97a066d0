//! The console's page Moderation, with a component as the spammer's server.

use super::{MARKUP, Person};
use crate::chromium::Chromium;
use crate::common::RawClient;
use crate::common::components::{bridge_at, start};
use crate::common::peer::MUC;

const SPAMMER: &str = "spam@bridge.localhost";
const TOTAL: &str = "4 messages in 2 rooms";

fn join(room: &str) -> String {
    format!("<presence from='{SPAMMER}/r' to='{room}@conference.localhost/Deals'>{MUC}</presence>")
}

fn post(bridge: &mut RawClient, reader: &mut RawClient, room: &str, text: &str) {
    let body = format!("<body>{text}</body>");
    bridge.send(&format!("<message from='{SPAMMER}/r' to='{room}@conference.localhost' type='groupchat'>{body}</message>"));
    reader.until(&body);
}

/// The reporter knows only the nick.
fn report(reporter: &mut RawClient, text: &str) {
    let (id, _) = reporter.archive("hall").pop().unwrap();
    let block = format!(
        "<iq type='set' id='report'><block xmlns='urn:xmpp:blocking'><item jid='hall@conference.localhost/Deals'>\
         <report xmlns='urn:xmpp:reporting:1' reason='urn:xmpp:reporting:spam'>\
         <stanza-id xmlns='urn:xmpp:sid:0' by='hall@conference.localhost' id='{id}'/><text>{text}</text></report></item></block></iq>"
    );
    reporter.ask(&block, "id='report' type='result'");
}

#[test]
fn an_admin_goes_from_a_report_to_the_ban_the_purge_and_the_file() {
    let (server, address) = start(&[("CONCLAVE_SHARDS", "2")]);
    server.dev.on(1, &["settings", "set", "reports_to", "user3@localhost"]);
    let mut inbox = server.bind("user3", "desk");
    inbox.ask("<presence/>", "<presence");

    let mut bridge = bridge_at(address);
    let mut owner = server.bind("user2", "desk");
    let file = owner.upload(server.web(1), b"picture");
    let markup = MARKUP.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;");
    for room in ["hall", "yard"] {
        owner.create_room(room, "Owner");
        bridge.ask(&join(room), "<subject");
        post(&mut bridge, &mut owner, room, &format!("Buy {}", file.url));
        owner.say(room, "Innocent");
        post(&mut bridge, &mut owner, room, &format!("Buy {markup}"));
    }
    report(&mut server.bind("user", "phone"), &markup);
    inbox.until("injected");

    let browser = Chromium::start();
    let mut admin = Person::opens(&browser, &server.dev.nodes()[0]["console"]);
    admin.does("followReport", &[MARKUP, SPAMMER]);
    admin.does("previewPurge", &[TOTAL]);
    post(&mut bridge, &mut owner, "hall", "Not in the preview");

    admin.does("banEverywhere", &[MARKUP]);
    owner.until("/Deals' type='unavailable'");
    bridge.ask(&join("hall"), "<forbidden");

    admin.does("purge", &[TOTAL]);
    for room in ["hall", "yard"] {
        let texts: String = owner.archive(room).into_iter().map(|(_, text)| text).collect();
        assert!(texts.contains("Innocent") && !texts.contains("Buy"), "{texts}");
        assert_eq!(texts.contains("Not in the preview"), room == "hall");
    }

    admin.does("previewFile", &["user2@localhost"]);
    file.get(server.web(1)).has(b"picture");
    admin.does("deleteFile", &[&format!("{}#key", file.url)]);
    file.get(server.web(1)).is(404, "no such file");

    admin.does("liftBan", &[SPAMMER]);
    assert!(admin.0.exceptions.is_empty(), "{:?}", admin.0.exceptions);
}
