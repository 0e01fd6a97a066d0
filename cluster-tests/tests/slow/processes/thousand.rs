//! I1-I4: a thousand messages through one room, with occupants on all nodes, while its home is killed three times.

use cluster_tests::ProcessCluster;
use cluster_tests::traffic::client::SERVICE;

use super::talk::{HISTORY_MAX, SPEAKERS, Talking};
use super::three;

const ROOM: &str = "thousand";

/// After each restart, a newcomer enters through the node that was started again.
const NEWCOMERS: [&str; 3] = ["admin", "user7", "user8"];

/// 6 × 150 + 3 × 34 is 1,002.
const SENDS: usize = 150;
const NEWCOMER_SENDS: usize = 34;

/// How many messages may be said before and after each death of the home. The last stretch takes the rest.
const STRETCH: usize = 125;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn messages_arrive_once_and_in_one_order_while_the_home_is_killed_three_times() {
    let cluster = three(&[HISTORY_MAX]);
    let mut talking = Talking::begin(&cluster, ROOM, SENDS).await;
    for (round, newcomer) in NEWCOMERS.iter().enumerate() {
        talking.permit(2 * STRETCH);
        talking.settled((2 * round + 1) * STRETCH).await;
        let home = fall(&cluster);
        let entered = *talking.talk.entered.borrow();
        talking.speak(newcomer, home, NEWCOMER_SENDS);
        talking.entered(entered + 1).await;
    }
    let sends = SPEAKERS.len() * SENDS + NEWCOMERS.len() * NEWCOMER_SENDS;
    talking.permit(sends - 2 * STRETCH * NEWCOMERS.len());
    talking.settled(sends).await;
    talking.judge(&cluster, [2, 3]).await;
}

/// The home is killed in the middle of the talk, and starts again. Returns its node.
fn fall(cluster: &ProcessCluster) -> u32 {
    let home = cluster.home(&format!("{ROOM}@{SERVICE}"));
    cluster.kill(home);
    cluster.restart(home);
    cluster.await_whole();
    home
}
