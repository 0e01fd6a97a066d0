//! What a home takes while the disk of a replica is full.

use conclave_cluster::delivery::frame::Direct;
use conclave_cluster::delivery::request::RequestKind;
use conclave_xmpp::{Element, Jid, Stanza};

use crate::bench::{Bench, configure, join, open, ping, say};

fn element(text: &str) -> Element {
    conclave_xmpp::stanza_text::element(text.replacen(' ', " xmlns='jabber:client' ", 1).as_bytes()).unwrap()
}

#[test]
fn only_what_adds_data_has_to_wait() {
    let admin = |item: &str| {
        element(&format!(
            "<iq type='set' id='a' to='r@c'><query xmlns='http://jabber.org/protocol/muc#admin'>{item}</query></iq>"
        ))
    };
    let invite = "<message to='r@c'><x xmlns='http://jabber.org/protocol/muc#user'><invite to='cid@h'/></x></message>";
    let destroy = "<iq type='set' id='d' to='r@c'><query xmlns='http://jabber.org/protocol/muc#owner'><destroy/></query></iq>";
    let mut bench = Bench::new();
    bench.ask_together([("ann", join("Ann")), ("ann", open())]);
    bench.context.disk_full = true;
    for (who, stanza, waits) in [
        ("ann", say("more"), true),
        ("ann", element("<message type='groupchat' to='r@c'><subject>new</subject></message>"), true),
        ("bob", join("Bob"), false),
        ("bob", element("<message type='chat' to='r@c/Ann'><body>psst</body></message>"), true),
        ("bob", element("<presence to='r@c/Bob'><show>away</show></presence>"), false),
        ("ann", element(invite), true),
        ("ann", element("<iq type='set' id='t' to='r@c'><request xmlns='urn:xmpp:muc-token-invite:0'/></iq>"), true),
        ("ann", ping(), false),
        ("ann", element("<iq type='set' id='m' to='r@c'><query xmlns='urn:xmpp:mam:2'/></iq>"), false),
        ("ann", admin("<item nick='Bob' role='none'/>"), false),
        ("ann", configure("muc#roomconfig_archivemessages", "1"), false),
        ("ann", element(destroy), false),
        ("ann", join("Ann"), true),
    ] {
        let asked = format!("{stanza:?}");
        let sent = [bench.ask(who, stanza), bench.commit_all()].concat().concat();
        assert!(!sent.is_empty(), "{asked}");
        assert_eq!((sent.contains("<error type='wait'"), sent.contains("<error")), (waits, waits), "{asked}: {sent}");
    }
    let direct = Stanza::from_element(element("<message type='chat' to='bob@h'><body>hi</body></message>")).unwrap();
    bench.put("ann", RequestKind::DirectStanza(Jid::parse("bob@h").unwrap(), direct));
    let [Direct::Stanza { bytes, .. }] = &bench.last_frame.direct[..] else { panic!("{:?}", bench.last_frame) };
    assert!(String::from_utf8_lossy(bytes).contains("disk is full"));
    assert_eq!(bench.replica.take_refused().disk, 7);
}

#[test]
fn a_message_is_retracted_once_and_without_a_long_text() {
    let mut bench = Bench::new();
    bench.ask_together([("ann", join("Ann")), ("ann", open()), ("ann", say("oops"))]);
    bench.context.disk_full = true;
    let id = bench.kept()[0].message.stanza_id.clone();
    let padding = "padding".repeat(200);
    bench.context.service = Default::default();
    let own = format!(
        "<message type='groupchat' to='r@c'><retract xmlns='urn:xmpp:message-retract:1' id='{id}'/><body>{padding}</body></message>"
    );
    let moderation = format!(
        "<iq type='set' id='m' to='r@c'><moderate xmlns='urn:xmpp:message-moderate:1' id='{id}'><retract xmlns='urn:xmpp:message-retract:1'/></moderate></iq>"
    );
    for (stanza, waits) in [(&own, false), (&own, true), (&moderation, true)] {
        let sent = [bench.ask("ann", element(stanza)), bench.commit_all()].concat().concat();
        assert_eq!((sent.contains("<error type='wait'"), sent.contains("<retract")), (waits, !waits), "{sent}");
        assert!(!sent.contains("padding"), "{sent}");
    }
}
