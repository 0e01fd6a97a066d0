//! The messages that are stored for the feed alone.

use conclave_cluster::erasure::Cutoffs;
use conclave_muc::archive::{Archived, ArchivedMessage, LookedUp, Lookup, PagePosition, Selection, feed_only_archive};
use conclave_xmpp::Timestamp;

use super::{DAY_MS, kept, message, reply, room, start};

pub(super) fn aside(index: u64) -> Archived {
    Archived::Kept(ArchivedMessage { archive: feed_only_archive(3), index, message: message(index, "hush").into(), sender: None })
}

#[tokio::test]
async fn a_retraction_finds_such_a_message_but_a_query_does_not() {
    let (_dir, archives) = start();
    archives.keep(7, &[kept(3, "aloud"), aside(4)]);

    let lookup = Lookup { room: room(), archive: 3, id: message(4, "").stanza_id, given_by: None, account: None };
    assert!(matches!(archives.look_up(7, lookup).await, LookedUp::Found(found) if found.len() == 1));

    let answer = reply(&archives, Selection::default()).await.unwrap();
    assert!(answer.contains("<count>1</count>") && !answer.contains("hush"), "{answer}");
}

#[tokio::test]
async fn a_client_catches_up_from_such_a_first_message_until_later_ones_may_have_expired() {
    let (_dir, archives) = start();
    archives.keep(7, &[aside(3), kept(4, "aloud"), kept(5, "later")]);

    let id = message(3, "").stanza_id.to_string();
    let after = Selection { page: PagePosition::After(id.clone()), issued: vec![id], ..Selection::default() };
    assert!(reply(&archives, after.clone()).await.unwrap().contains("aloud"));

    archives.tend(7, Cutoffs::IMMEDIATE.messages(Some(Timestamp(5 * DAY_MS))));
    assert!(reply(&archives, after).await.unwrap().contains("item-not-found"));
}
