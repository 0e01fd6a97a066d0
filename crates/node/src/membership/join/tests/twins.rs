//! Seeds that belong to different clusters.

use super::*;
use crate::telemetry::alarms::{Alarm, Alarms};

async fn own_cluster(machines: &Machines, machine: usize) -> Cluster {
    let settings = machines.settings(machine);
    crate::membership::init(&settings.dir, None, None, settings.peer_advertise).unwrap();
    machines.start(machine).done().await
}

async fn await_alarm(alarms: &Alarms, is_raised: bool) {
    let polling = async {
        while alarms.is_raised(Alarm::OtherCluster) != is_raised {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(LIMIT, polling).await.expect("the alarm follows the seeds");
}

#[tokio::test(flavor = "multi_thread")]
async fn another_cluster_raises_the_alarm_and_only_a_lone_node_yields() {
    let machines = Machines::new(3);
    let first = own_cluster(&machines, 0).await;
    let second = machines.start(1).done().await;
    let stray = own_cluster(&machines, 2).await;

    let of_stray = Alarms::default();
    stray.watch_seeds(of_stray.clone()).await;
    assert!(stray.is_lone_twin(&of_stray));

    let alarms = Alarms::default();
    second.watch_seeds(alarms.clone()).await;
    await_alarm(&alarms, true).await;
    assert!(!second.is_lone_twin(&alarms));
    assert!(alarms.raised()["other_cluster"].contains(&format!("but the seed {} to {}.", machines.at[2].1, name(&stray))));

    stray.end().await;
    std::fs::remove_dir_all(machines.dir(2)).unwrap();
    let third = machines.start(2).done().await;
    assert_eq!(name(&third), name(&first));
    await_alarm(&alarms, false).await;

    for node in [first, second, third] {
        node.end().await;
    }
}
