//! An erasure that the crash of a room's home interrupts.

use std::process::Stdio;

use conclave_testkit::{KillOnDrop, STEP_LIMIT, within};
use serde_json::Value;

use crate::account_data::has_text;
use crate::common::{CONCLAVE, Reach};

const ROOMS: [&str; 3] = ["attic", "barn", "cellar"];
const PURGE: &str = "room purge --sender user --since 1h --yes";

#[test]
fn repeating_an_erasure_after_a_kill_leaves_the_text_in_no_replica() {
    let mut cluster = CONCLAVE.cluster(3, "shards = 3\n");
    for room in ROOMS {
        cluster.admin(1).run(&format!("room create {room}")).success();
    }
    let [mut spammer, mut ann] = ["user", "ann"].map(|name| {
        cluster.admin(1).run(&format!("user add {name}")).success();
        cluster.node(1).bind(name, "desk")
    });
    for room in ROOMS {
        spammer.enter(room, "Spammer");
        (0..25).for_each(|line| spammer.say(room, &format!("cheap pills {line}")));
        ann.enter(room, "Ann");
        ann.say(room, &format!("innocent in {room}"));
    }

    let archives: Vec<_> = cluster.all().map(|machine| cluster[machine].data.join("archive")).collect();
    let copies = |text: &str| archives.iter().filter(|archive| has_text(archive, text)).count();
    within(STEP_LIMIT, "the text in all replicas", || (copies("cheap pills") == 3).then_some(()));

    let shown: Value = serde_json::from_str(&cluster.run(1, "room show --json attic").success()).unwrap();
    let home = cluster.all().find(|machine| shown["home"] == cluster.node_number(*machine)).unwrap();
    let survivor = home % 3 + 1;

    let mut command = CONCLAVE.at(&cluster[home].data, &Vec::from_iter(PURGE.split(' ')));
    let mut first = KillOnDrop(command.stdout(Stdio::null()).spawn().unwrap());
    ann.until("<moderated");
    cluster.crash([home]);
    assert!(!first.0.wait().unwrap().success());

    let said = cluster.run(survivor, PURGE).success();
    assert!(said.contains("so far, now in cellar@"), "{said}");

    cluster.start([home]);
    within(STEP_LIMIT, "the erasure in all replicas", || (copies("cheap pills") == 0).then_some(()));
    for room in ROOMS {
        within(STEP_LIMIT, "the innocent line", || (copies(&format!("innocent in {room}")) == 3).then_some(()));
        let left = cluster.run(home, &format!("room messages {room}")).success();
        assert_eq!(left.matches("[retracts ").count(), 25, "{left}");
    }

    // Without a majority, the answer must not be that nothing is left.
    cluster.crash(cluster.all().filter(|machine| *machine != survivor));
    let (succeeded, said) = cluster.run(survivor, PURGE).outcome();
    assert!(!succeeded && said.contains("cannot list all rooms"), "{said}");
}
