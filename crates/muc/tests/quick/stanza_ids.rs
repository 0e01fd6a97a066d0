//! XEP-0359: the ids that rooms give to messages are unique over all rooms that ever existed, and nobody can guess them.

use crate::stage::Stage;
use conclave_muc::Change;
use conclave_muc::change::Said;
use conclave_xmpp::{Fragment, Nick};

const HI: &str = "owner: <message to='r@c' type='groupchat' id='m'><body>hi</body></message>";

fn id_of(shown: &str) -> String {
    let id = shown.split("<stanza-id ").nth(1).and_then(|rest| rest.split(" id='").nth(1)).unwrap();
    id.split('\'').next().unwrap().to_owned()
}

#[test]
fn the_same_place_in_the_log_of_another_cluster_has_another_id() {
    let first = id_of(&Stage::opened().play(HI));
    let mut other = Stage::new();
    other.service.secret = [8; 32];
    other.play(
        "owner: <presence to='r@c/Owner'><x xmlns='http://jabber.org/protocol/muc'/></presence>
         owner: <iq id='open' type='set' to='r@c'><query xmlns='http://jabber.org/protocol/muc#owner'><x xmlns='jabber:x:data' type='submit'/></query></iq>",
    );
    let second = id_of(&other.play(HI));
    assert_eq!(first[..16], second[..16], "both are the third entry");
    assert_ne!(first, second);
}

/// Clients may have copies of old messages, so these messages keep their ids.
#[test]
fn what_the_first_level_logged_keeps_the_id_that_it_had() {
    let mut stage = Stage::opened();
    let content = Fragment::default();
    let said = Said {
        nick: Nick::parse("Owner").unwrap(),
        id: None,
        lang: None,
        content,
        historic: true,
        dated: false,
        keyed_id: false,
        retracts: None,
        slowed: None,
        revisions: Vec::new(),
        skips_history: false,
        names_session: false,
        feed_only: false,
        unstored_id: false,
        is_archive_paused: false,
        remote: None,
    };
    stage.happen(Change::Message(said));
    let last = stage.room.state().unwrap().history.iter().last().cloned().unwrap();
    assert_eq!(last.stanza_id, "0000000000000003");
}
