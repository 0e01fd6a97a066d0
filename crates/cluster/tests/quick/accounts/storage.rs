//! Checkpoints and snapshots hold the whole state of accounts. `World::checkpoint` and `World::crash` do the comparing.

use conclave_accounts::BindOptions;
use conclave_xmpp::ns;

use super::stanzas::*;
use super::world::World;

/// Logs every kind of step, record and envelope, and calls `pause` in between. In the end, Ann is deleted.
fn everything(mut pause: impl FnMut(&mut World)) -> World {
    let mut world = World::with(&["ann/1", "bob/1"]);
    world.befriend("ann", "bob");
    let [caps, features] = wanting("n");
    let delete = set(&format!("<pubsub xmlns='{}'><delete node='n'/></pubsub>", ns::PUBSUB_OWNER));
    for (who, stanza) in [
        ("ann/1", caps),
        ("ann/1", features),
        ("ann/1", carbons("enable")),
        ("ann/1", presence("bob", "probe")),
        ("ann/1", "<presence to='bob@o/1'/>".into()),
        ("ann/1", set("<query xmlns='jabber:iq:roster'><item jid='cat@o' name='Cat'><group>g</group></item></query>")),
        ("ann/1", blocking("block", "dan")),
        ("ann/1", set("<vCard xmlns='vcard-temp'><FN>Ann</FN></vCard>")),
        ("ann/1", set("<prefs xmlns='urn:xmpp:mam:2' default='roster'><never><jid>dan@o</jid></never></prefs>")),
        ("ann/1", set(&format!("<query xmlns='jabber:iq:private'>{}</query>", payload(4100)))),
        ("ann/1", publish("n", "i", &payload(4100), &[("itemreply", "publisher")])),
        ("bob/1", subscribe("bob", "ann", "n")),
        ("ann/1", publish("n", "i", &payload(4200), &[])),
        ("ann/1", publish("n", "j", &payload(20), &[])),
        ("ann/1", delete),
        ("ann/1", publish("n", "k", &payload(4300), &[])),
        ("ann/1", presence("cat", "subscribe")),
        ("ann/1", chat("cat", "1")),
        ("bob/1", chat("ann", "2")),
        ("ann/1", "<presence type='unavailable'><status>bye</status></presence>".into()),
    ] {
        lacks(&world.ask(who, &stanza), "<error");
        pause(&mut world);
    }
    world.bind("ann/2", Some(BindOptions { syncs: true, carbons: true }));
    world.log_in("cat/1");
    has(&world.ask("bob/1", &items("ann", "n")), &payload(4300));
    pause(&mut world);
    world.delete("ann");
    world.release();
    world
}

#[test]
fn checkpoints_at_any_interval_equal_a_snapshot_and_restore_the_same_state() {
    for interval in [1, 2, 5, 100] {
        let restart = |world: &mut World| {
            (0..2).for_each(|shard| world.checkpoint(shard));
            (0..2).for_each(|shard| world.crash(shard));
        };
        let mut pauses = (1..=interval).cycle();
        let mut world = everything(|world| {
            if pauses.next() == Some(interval) {
                restart(world);
            }
        });
        restart(&mut world);
        let has_key = |prefix: &str| world.homes[0].store.keys().any(|key| key.starts_with(prefix.as_bytes()));
        assert_eq!(["heard/", "envelope/", "value/", "vcard/"].map(has_key), [true, false, false, false]);
    }
}
