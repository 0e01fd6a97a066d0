//! The rules of the gateway.

mod confirmations;

use conclave_accounts::RemoteStanza;
use conclave_cluster::gateway::limits::{registered_domain, take_longest};
use conclave_cluster::gateway::writing::{BatchLimits, write_batch};
use conclave_cluster::gateway::{address_of, session_for};
use conclave_muc::OwnDomains;
use conclave_xmpp::backlog::{Backlog, Outgoing};
use conclave_xmpp::{BareJid, Jid, Stanza, Timestamp};

fn shared(xml: &str) -> Outgoing {
    Outgoing::Stanza(Stanza::from_text(xml.as_bytes()).unwrap().relayed_from("hall@rooms"))
}

fn backlog(stanzas: impl IntoIterator<Item = Outgoing>) -> Backlog {
    let mut backlog = Backlog::new(0);
    backlog.begin_counting();
    stanzas.into_iter().for_each(|stanza| backlog.push(stanza, Timestamp::default()));
    backlog
}

fn up_to(stanza_bytes_max: usize) -> BatchLimits {
    BatchLimits { stanza_bytes_max, further_bytes_max: usize::MAX }
}

#[test]
fn nothing_above_the_peers_limit_is_written() {
    let long = format!("<x xmlns='urn:x'>{}</x>", "x".repeat(1000));
    let of_user = Outgoing::Whole(format!("<message to='ann@far' from='bob@here/r'>{long}</message>").into());
    // The columns: the long stanza, whether an error replaces it, how many go back, and whether it leaves a gap.
    for (stanza, expected) in [
        (shared(&format!("<iq type='result' id='1'>{long}</iq>")), (true, 0, false)),
        (of_user, (false, 1, false)),
        (shared(&format!("<message type='groupchat'>{long}</message>")), (false, 0, true)),
    ] {
        let mut out = Vec::new();
        let taken = write_batch(
            &mut backlog([stanza, shared("<message id='next'/>")]),
            &Jid::from_stored("ann@far/r"),
            up_to(1000),
            &mut out,
        );
        let out = String::from_utf8(out).unwrap();
        assert_eq!((out.contains("resource-constraint"), taken.bounced.len(), taken.has_gap), expected, "{out}");
        assert!(out.len() < 1000 && out.contains("next") != taken.has_gap, "{out}");
    }
}

#[test]
fn each_sender_has_one_session_for_each_of_our_domains() {
    let [accounts, rooms, more] = ["here", "rooms", "more"].map(BareJid::from_stored);
    let domains = OwnDomains { accounts, rooms, more_rooms: vec![more], ..OwnDomains::default() };
    for (from, to, expected) in [
        ("ann@far/r", "hall@rooms", Some("ann@far/r for ann@far/r")),
        ("ann@far/here", "hall@rooms", Some("ann@far/here for ann@far/here")),
        ("ann@far", "hall@rooms", Some("ann@far/rooms for ann@far")),
        ("far", "rooms", Some("far/rooms for far")),
        ("den@far/rooms", "bob@here/r", Some("far/here for far")),
        ("ann@far/rooms", "hall@rooms", None),
        ("ann@far/r", "hall@more", Some("ann@far/r for ann@far/r")),
        ("ann@far", "hall@more", Some("ann@far/more for ann@far")),
        ("ann@far/more", "hall@rooms", None),
        ("far/here", "hall@rooms", None),
        ("far/gateway", "hall@rooms", None),
    ] {
        let remote = RemoteStanza::from_text(format!("<message from='{from}' to='{to}'/>").as_bytes()).unwrap();
        let session = session_for(&remote, &domains).ok().map(|jid| format!("{jid} for {}", address_of(&jid, &domains)));
        assert_eq!(session.as_deref(), expected, "{from} to {to}");
    }
}

#[test]
fn only_the_stanzas_of_a_refused_domain_are_dropped() {
    let stanzas = |senders: &[&str]| {
        let stanza = |from| format!("<message from='{from}' to='ann@far'><body> from='r@more' </body></message>");
        senders.iter().map(stanza).collect::<String>().into_bytes()
    };

    let mut batch = stanzas(&["r@rooms/more", "r@more/Ann", "more", "rooms"]);
    for has_any in [true, false] {
        assert_eq!(conclave_cluster::gateway::writing::drop_senders(&mut batch, &[BareJid::from_stored("more")]), has_any);
        assert_eq!(String::from_utf8_lossy(&batch), String::from_utf8_lossy(&stanzas(&["r@rooms/more", "rooms"])));
    }

    let mut batch = b"<presence from='r@more/Ann' to='ann@far' type='unavailable'/>".to_vec();
    assert!(!conclave_cluster::gateway::writing::drop_senders(&mut batch, &[BareJid::from_stored("more")]));
    assert!(batch.is_empty());
}

#[test]
fn subdomains_share_their_limits() {
    for (jid, domain) in [
        ("a@b.c.example.org/r", "example.org"),
        ("chat.example.co.uk", "example.co.uk"),
        ("a.example.de", "example.de"),
        ("far", "far"),
    ] {
        assert_eq!(registered_domain(&Jid::from_stored(jid)), domain);
    }
}

#[test]
fn the_longest_queues_end_until_the_rest_fits() {
    for (max, ended) in [(60, ""), (59, "c"), (29, "bc"), (0, "abc")] {
        assert_eq!(String::from_iter(take_longest(&mut vec![(30, 'c'), (10, 'a'), (20, 'b')], max)), ended);
    }
}

#[test]
fn what_would_end_a_peers_stream_or_pass_for_a_subject_is_left_out() {
    let many = |count| format!("<x xmlns='u'>{}</x>", "<a/>".repeat(count));
    for (payload, kept) in [
        ("<x xmlns='u' v='é&#10;'>😀</x>", "<x xmlns='u' v='é&#10;'>😀</x>"),
        ("<x xmlns='u'>a<😀/>b</x>", "<x xmlns='u'>ab</x>"),
        ("<x xmlns='u' a='>' 😀='1'/>", ""),
        ("<x xmlns='a&#10;b'/>", ""),
        ("<subject xmlns='jabber:server'>mine</subject>", ""),
        ("<subject xmlns='jabber:component:accept'>mine</subject>", ""),
        (&many(30_000), &many(19_998)),
    ] {
        let (message, mut out) =
            (|payload| format!("<message to='ann@far/r' from='hall@rooms'><body>hi</body>{payload}</message>"), Vec::new());
        write_batch(&mut backlog([shared(&message(payload))]), &Jid::from_stored("ann@far/r"), up_to(usize::MAX), &mut out);
        assert!(Stanza::from_text(&out) == Stanza::from_text(message(kept).as_bytes()), "{:.200}", String::from_utf8_lossy(&out));
    }
}
