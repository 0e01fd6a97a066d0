//! A retried post gets the stanza id of its original.

use conclave_cluster::delivery::request::RequestKind;
use conclave_muc::service_request::ServiceRequest;
use conclave_muc::service_request::post::IN_FLIGHT_TEXT;
use conclave_xmpp::{FullJid, Session};

use crate::bench::{Bench, HERE, join, open};

/// Posts a message from a new session of the service. Returns the stanzas that are delivered at once.
fn post(bench: &mut Bench, id: &str) -> Vec<String> {
    let request = ServiceRequest::Say { body: "news".into(), id: Some(id.into()), nick: None };
    let session = Session { jid: FullJid::parse("c/administration").unwrap(), id: bench.number };
    bench.put_by(HERE, session, RequestKind::Room(bench.room.clone(), request.stanza(&bench.room).into()))
}

fn opened() -> Bench {
    let mut bench = Bench::new();
    bench.ask_each("ann", [join("Ann"), open()]);
    bench
}

fn first_receipt(bench: &mut Bench) -> String {
    format!("<posted xmlns='urn:conclave:service:1' id='{}'/>", bench.kept()[0].message.stanza_id)
}

#[test]
fn a_retry_never_gets_a_guessed_stanza_id() {
    let mut bench = opened();
    post(&mut bench, "sold");
    post(&mut bench, "sold");
    post(&mut bench, "closed");

    // Raft inserts an entry of its own. The last post keeps the speculative room alive.
    bench.index += 1;
    let mut delivered = bench.commit();
    delivered.extend(post(&mut bench, "sold"));
    delivered.extend(bench.commit_all());

    let delivered = delivered.concat();
    assert_eq!(delivered.matches(IN_FLIGHT_TEXT).count(), 1, "{delivered}");
    assert_eq!(delivered.matches(&first_receipt(&mut bench)).count(), 2, "{delivered}");
    assert_eq!(bench.kept().len(), 2);
}

#[test]
fn ids_survive_a_restart() {
    let mut bench = opened();
    for id in 0..100 {
        post(&mut bench, &id.to_string());
    }
    bench.commit_all();
    let receipt = first_receipt(&mut bench);

    bench.restart();
    bench.commit_all();
    assert!(post(&mut bench, "0").concat().contains(&receipt));
    assert!(bench.log.is_empty());
}
