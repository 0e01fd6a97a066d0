//! No line of a remote room passes one that has timed out at the edge, or that the gateway has refused.

use conclave_accounts::RemoteStanza;
use conclave_cluster::delivery::answer::HomeReply;
use conclave_cluster::delivery::request::RequestKind;
use conclave_cluster::edge::PATIENCE_MS;
use conclave_cluster::edge::driver::EdgeDriver;
use conclave_cluster::gateway::gaps::{Gaps, Report};
use conclave_xmpp::BareJid;

use crate::bench::{HERE, request};
use crate::signals::{NoSessions, sent_by, subscribe};

const LINE: &str = "type='groupchat'>";
const DIRECT: &str = "type='chat'>";
const FOR_REPAIR: &str = "><result xmlns='urn:xmpp:mam:2' queryid='seat-repair-1'/>";
const FOR_CLIENT: &str = "><result xmlns='urn:xmpp:mam:2' queryid='own'/>";

fn message(rest: &str) -> RequestKind {
    let text = format!("<message xmlns='jabber:client' from='den@far/Puck' to='ann@h/1' {rest}</message>");
    RequestKind::Remote(Box::new(RemoteStanza::from_text(text.as_bytes()).unwrap()))
}

/// The requests that reach a home that returns after the first request has timed out.
fn passed_after(first: &str) -> Vec<u64> {
    let mut edge = EdgeDriver::new(0, HERE, NoSessions, 0);
    edge.ask(request("far", 1, message(first)), 0);

    for (number, rest) in (2..).zip([LINE, FOR_REPAIR, DIRECT, FOR_CLIENT]) {
        edge.ask(request("far", number, message(rest)), PATIENCE_MS - 1);
    }
    edge.ask(request("other", 6, message(LINE)), PATIENCE_MS - 1);

    subscribe(&mut edge, 1, PATIENCE_MS);
    edge.ask(request("far", 7, message(LINE)), PATIENCE_MS + 999);
    edge.ask(request("far", 8, message(LINE)), PATIENCE_MS + 1000);
    sent_by(&mut edge, PATIENCE_MS + 1000)
}

#[test]
fn the_timeout_of_a_line_takes_the_later_lines_of_its_session_and_nothing_else() {
    assert_eq!([LINE, FOR_REPAIR].map(passed_after), [[4, 5, 6, 8], [4, 5, 6, 8]]);
    assert_eq!(passed_after(DIRECT), [2, 3, 4, 5, 6, 7, 8]);
}

#[test]
fn one_report_covers_the_lines_that_are_refused_until_its_answer() {
    let far = BareJid::from_stored("far");
    let mut gaps = Gaps::default();
    let is_refusal = |report: &Report| matches!(report.request(0), RequestKind::Gap(gap) if gap.is_refusal);
    let complete = HomeReply::Notified { count: 0, is_complete: true };

    let of_stream = gaps.note(Some(&far), 3..4, 0).remove(0);
    gaps.note_refusal(&far, 3, 0);
    gaps.answered(&of_stream, Some(&complete));
    assert!(!is_refusal(&of_stream) && gaps.is_unreported(&far, 3) && !gaps.is_unreported(&far, 4));

    let last = gaps.note(Some(&far), 3..4, 0).remove(0);
    gaps.note_refusal(&far, 3, 0);
    gaps.answered(&last, Some(&complete));
    assert!(is_refusal(&last) && !gaps.is_unreported(&far, 3));
}
