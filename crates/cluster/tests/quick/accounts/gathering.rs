//! The presences of several shards share an entry.

use conclave_accounts::{Content, Envelope};
use conclave_cluster::delivery::request::RequestKind;
use conclave_xmpp::{StanzaName, StanzaWriter};

use super::stanzas::*;
use super::world::{Lane, World, account, after_each_step};

/// Sends Ann a presence in the name of a further shard. The shard's number is the presence's id.
fn send_from(world: &mut World, shard: u16) {
    let stanza = StanzaWriter::new(StanzaName::Presence).attribute("id", &shard.to_string()).finish();
    let envelope = Envelope {
        number: 1,
        time: world.context.now,
        from: account("dan").into(),
        generation: 0,
        to: vec![account("ann").into()],
        except: Vec::new(),
        content: Content::Unavailable(stanza),
    };
    world.ask_own(0, RequestKind::Envelopes(shard, vec![envelope]));
}

/// Two of the batches are retries.
fn under_way() -> World {
    let mut world = World::with(&["ann/1", "bob/1"]);
    for shard in [2, 3, 4, 2, 3, 5] {
        send_from(&mut world, shard);
    }
    world
}

fn has_arrived_once(world: &mut World) {
    assert_eq!(between(&world.read("ann/1"), " id='", '\''), ["2", "3", "4", "5"]);
}

#[test]
fn the_batches_behind_an_entry_in_flight_share_the_next() {
    let mut world = under_way();
    let entries = world.homes[0].log.len();

    has_arrived_once(&mut world);
    assert_eq!(world.homes[0].log.len(), entries + 2);
}

#[test]
fn a_crash_after_any_step_loses_and_doubles_no_gathered_presence() {
    after_each_step(under_way, |world| world.crash(0), has_arrived_once);
}

#[test]
fn a_message_of_another_shard_does_not_wait_for_the_gathered_batches() {
    let mut world = under_way();
    world.held.push((0, Lane::Log));
    world.settle();
    assert_eq!(world.homes[0].replica.in_flight(), 1);

    world.ask("bob/1", &chat("ann", "1"));
    assert_eq!(world.homes[0].replica.in_flight(), 2);
}
