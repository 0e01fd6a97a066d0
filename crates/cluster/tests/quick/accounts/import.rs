//! An import that takes several log entries.

use conclave_accounts::features::import::{AccountPlan, ImportRequest};
use conclave_cluster::delivery::request::RequestKind;
use conclave_cluster::meta::FEATURE_LEVEL;
use conclave_xmpp::{Timestamp, ns, stanza_text};

use super::world::{World, account, after_each_step};

fn import(world: &mut World, ids: [&str; 2]) {
    let items = ids.map(|id| format!("<item id='{id}'><x xmlns='x'>{}</x></item>", id.repeat(33_000))).concat();
    let user = format!("<user><pubsub xmlns='{}'><items node='n'>{items}</items></pubsub></user>", ns::PUBSUB);
    let steps = Some(
        AccountPlan::of(account("ann"), &stanza_text::element(user.as_bytes()).unwrap(), Timestamp(1), FEATURE_LEVEL).steps(),
    );
    let request = ImportRequest { account: account("ann"), generation: 0, replaces: false, can_wait: false, steps };
    world.ask_own(0, RequestKind::Import(Box::new(request)));
}

#[test]
fn an_account_equals_its_file_whenever_its_home_crashes() {
    let begin = || {
        let mut world = World::with(&[]);
        import(&mut world, ["a", "b"]);
        world.settle();
        import(&mut world, ["c", "b"]);
        world
    };
    let fault = |world: &mut World| {
        world.checkpoint(0);
        world.crash(0);
    };
    after_each_step(begin, fault, |world| {
        world.log_in("ann/1");
        // The account is in use now.
        import(world, ["d", "e"]);
        world.settle();
        assert!(world.data("ann").newest_items("n").iter().map(|(id, _)| &***id).eq(["b", "c"]));
        let said =
            world.ask("ann/1", &format!("<iq type='get' id='i'><pubsub xmlns='{}'><items node='n'/></pubsub></iq>", ns::PUBSUB));
        assert!(["b", "c"].iter().all(|id| said.contains(&id.repeat(33_000))));
    });
}
