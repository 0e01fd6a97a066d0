//! The rules of the gateway, against a peer that stalls and breaks its stream.

use std::collections::VecDeque;

use conclave_accounts::RemoteStanza;
use conclave_cluster::gateway::confirmations::{AfterBreak, Confirmations};
use conclave_cluster::gateway::limits::{registered_domain, take_longest};
use conclave_cluster::gateway::writing::{KEEP_ALL, write_batch};
use conclave_cluster::gateway::{address_of, session_for};
use conclave_muc::OwnDomains;
use conclave_xmpp::backlog::{Backlog, Outgoing};
use conclave_xmpp::{BareJid, Jid, Stanza, Timestamp};
use proptest::prelude::*;

fn shared(xml: &str) -> Outgoing {
    Outgoing::Stanza(Stanza::from_text(xml.as_bytes()).unwrap().relayed_from("hall@rooms"))
}

fn backlog(stanzas: impl IntoIterator<Item = Outgoing>) -> Backlog {
    let mut backlog = Backlog::new(0);
    backlog.begin_counting();
    stanzas.into_iter().for_each(|stanza| backlog.push(stanza, Timestamp::default()));
    backlog
}

const STANZAS: usize = 20;

enum Written {
    Stanza { session: usize, number: u64 },
    Ping(u64),
}

/// Three sessions that share a stream.
struct Line {
    backlogs: [Backlog; 3],
    confirmations: Confirmations<usize>,
    unread: VecDeque<Written>,
    /// Answers outlive their stream, as those of another server do.
    answers: VecDeque<u64>,
    received: [u64; 3],
    is_ended: [bool; 3],
    /// The peer ends the stream when it reads this stanza.
    poison: Option<(usize, u64)>,
    now: u64,
}

impl Line {
    fn new(poison: Option<(usize, u64)>) -> Line {
        let (backlogs, confirmations) = ([(); 3].map(|()| backlog(vec![shared("<message/>"); STANZAS])), Confirmations::new(50));
        Line {
            backlogs,
            confirmations,
            unread: VecDeque::new(),
            answers: VecDeque::new(),
            received: [0; 3],
            is_ended: [false; 3],
            poison,
            now: 0,
        }
    }

    /// The steps below 7 make progress, and the others are faults.
    fn step(&mut self, step: usize) {
        match step {
            0..3 => self.write(step),
            3 => {
                self.now += 500;
                let is_due = self.confirmations.ping_at().is_some_and(|at| at <= self.now);
                self.unread.extend(is_due.then(|| Written::Ping(self.confirmations.ping(self.now))));
            }
            4 | 5 => self.read(),
            6 => {
                for (session, count) in self.answers.pop_front().map(|ping| self.confirmations.answered(ping)).unwrap_or_default()
                {
                    assert!(count <= self.received[session], "a stanza is confirmed that the peer has not read");
                    self.backlogs[session].acknowledge(count as u32).unwrap();
                }
            }
            7 => _ = self.answers.pop_front(),
            _ => self.break_stream(step == 8),
        }
    }

    fn write(&mut self, session: usize) {
        if self.confirmations.has_capacity() && !self.is_ended[session] && self.backlogs[session].write_next(KEEP_ALL).is_some() {
            let number = self.backlogs[session].progress().0;
            self.unread.push_back(Written::Stanza { session, number });
            self.confirmations.wrote(session, number, 40_000, self.now);
        }
    }

    fn read(&mut self) {
        match self.unread.pop_front() {
            Some(Written::Stanza { session, number }) if self.poison == Some((session, number)) => self.break_stream(false),
            Some(Written::Stanza { session, number }) => {
                assert!(number <= self.received[session] + 1, "a gap");
                self.received[session] = self.received[session].max(number);
            }
            Some(Written::Ping(number)) => self.answers.push_back(number),
            None => {}
        }
    }

    fn break_stream(&mut self, is_own: bool) {
        self.unread.clear();
        match self.confirmations.broke(is_own) {
            AfterBreak::Rewind(sessions) => sessions.into_iter().for_each(|session| self.backlogs[session].rewind()),
            AfterBreak::End(sessions) => sessions.into_iter().for_each(|session| self.is_ended[session] = true),
        }
    }

    /// Runs without faults. Every session must then have ended, or have all its stanzas confirmed.
    fn settle(&mut self) {
        (0..7).cycle().take(7000).for_each(|step| self.step(step));
        for (backlog, is_ended) in self.backlogs.iter().zip(self.is_ended) {
            assert!(is_ended || backlog.whole().before == STANZAS as u64);
        }
    }
}

proptest! {
    #[test]
    fn a_peer_that_stalls_and_breaks_gets_all_in_order(steps in prop::collection::vec(0..10_usize, 0..200)) {
        let mut line = Line::new(None);
        steps.into_iter().for_each(|step| line.step(step));
        line.settle();
    }

    #[test]
    fn a_stanza_that_breaks_the_stream_ends_only_its_own_session(session in 0..3_usize, number in 1..=STANZAS as u64) {
        let mut line = Line::new(Some((session, number)));
        line.settle();
        prop_assert_eq!(line.is_ended, [0, 1, 2].map(|other| other == session));
    }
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
        let unwritten =
            write_batch(&mut backlog([stanza, shared("<message id='next'/>")]), &Jid::from_stored("ann@far/r"), 1000, &mut out);
        let out = String::from_utf8(out).unwrap();
        assert_eq!((out.contains("resource-constraint"), unwritten.bounced.len(), unwritten.has_gap), expected, "{out}");
        assert!(out.len() < 1000 && out.contains("next") != unwritten.has_gap, "{out}");
    }
}

#[test]
fn each_sender_has_one_session_for_each_of_our_domains() {
    let domains =
        OwnDomains { accounts: BareJid::from_stored("here"), rooms: BareJid::from_stored("rooms"), ..OwnDomains::default() };
    for (from, to, expected) in [
        ("ann@far/r", "hall@rooms", Some("ann@far/r for ann@far/r")),
        ("ann@far/here", "hall@rooms", Some("ann@far/here for ann@far/here")),
        ("ann@far", "hall@rooms", Some("ann@far/rooms for ann@far")),
        ("far", "rooms", Some("far/rooms for far")),
        ("den@far/rooms", "bob@here/r", Some("far/here for far")),
        ("ann@far/rooms", "hall@rooms", None),
        ("far/here", "hall@rooms", None),
        ("far/gateway", "hall@rooms", None),
    ] {
        let remote = RemoteStanza::from_text(format!("<message from='{from}' to='{to}'/>").as_bytes()).unwrap();
        let session = session_for(&remote, &domains).ok().map(|jid| format!("{jid} for {}", address_of(&jid, &domains)));
        assert_eq!(session.as_deref(), expected, "{from} to {to}");
    }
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
        write_batch(&mut backlog([shared(&message(payload))]), &Jid::from_stored("ann@far/r"), usize::MAX, &mut out);
        assert!(Stanza::from_text(&out) == Stanza::from_text(message(kept).as_bytes()), "{:.200}", String::from_utf8_lossy(&out));
    }
}
