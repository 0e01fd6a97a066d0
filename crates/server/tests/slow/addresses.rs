//! Two clusters, of which one has a domain with two spellings.

use conclave_testkit::authority::Issued;

use crate::common::sites::{ALLOWS_LOOPBACK, World};

#[test]
fn a_cluster_is_reached_in_its_other_spelling_and_rosters_follow_its_own() {
    let world = World::new();
    let near = world.site("a.example", Issued::Valid, ALLOWS_LOOPBACK);
    let far = world.site(
        "xn--bcher-kva.example",
        Issued::Valid,
        &format!("{ALLOWS_LOOPBACK}\nroom_creation = 'admins'\nadmins = ['user@bücher.example']"),
    );
    world.publish(&near, "xmpp-server");
    world.publish(&far, "xmpp-server");
    let (mut ann, mut bob) = (near.user(), far.user());

    ann.send("<presence type='subscribe' to='user@bücher.example'/>");
    bob.until("type='subscribe'");
    bob.send("<presence type='subscribed' to='user@a.example'/>");
    ann.until("jid='user@bücher.example' subscription='remove'");
    ann.until("jid='user@xn--bcher-kva.example' subscription='to'");

    let creation = "<presence to='hall@conference.bücher.example/Bob'><x xmlns='http://jabber.org/protocol/muc'/></presence>";
    assert!(bob.ask(creation, "code='201'").contains("from='hall@conference.xn--bcher-kva.example/Bob'"));
}
