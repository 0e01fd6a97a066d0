//! The list of who moderated what is the same before and after its changes are committed.

use conclave_xmpp::{Element, ns};

use crate::bench::{Bench, admin, iq, item, join, open};

/// The ids in the answer that is among these stanzas.
fn ids(sent: &[String]) -> Vec<String> {
    let list = sent.iter().find(|sent| sent.contains("<moderations")).unwrap();
    list.split("<moderation id='").skip(1).map(|rest| rest.split('\'').next().unwrap().to_owned()).collect()
}

#[test]
fn a_change_has_its_id_before_it_is_committed() {
    let ban = |jid| admin([item(jid, "outcast")]);
    let read = || iq("get", "l", Element::new("moderations", ns::MODERATION));
    let mut bench = Bench::new();
    bench.ask_each("ann", [join("Ann"), open(), ban("bob@h")]);
    bench.ask("ann", ban("eve@h"));
    bench.ask("ann", ban("gus@h"));
    bench.ask("ann", read());
    let in_flight = ids(&bench.commit_all());
    assert_eq!(in_flight, ["0000000000000001", "0000000000000002", "0000000000000003"]);
    assert_eq!(ids(&bench.ask("ann", read())), in_flight);
}
