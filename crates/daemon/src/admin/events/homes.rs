//! Reports an event when the homes of shards move to this node. It says why, and how long the shards were unavailable.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use conclave_node::Node;
use conclave_node::sessions::homes::Move;
use conclave_raft::{PeerState, Timing};
use tokio::time::{sleep, timeout};
use tracing::{info, warn};

use super::nodes::Ended;
use super::{FAILOVER, News, note};
use crate::admin::cluster::named;
use crate::admin::node_states;

/// Homes that move within this time are reported as one event. It is long enough for all shards of a failed node to fail over.
const TOGETHER: Duration = Duration::from_millis(1500);

/// The timeout for asking the former home's node whether it is alive. It can be short, because a hung node has already been
/// silent for a whole election timeout.
const ANSWER_MAX: Duration = Duration::from_millis(500);

/// Distinguishes a node's clean shutdown from a crash. The measure is the time between the node losing its homes and meta marking
/// it as down. A clean shutdown stays below this limit; a crash takes at least a second.
const GOODBYE_MAX: Duration = Duration::from_millis(900);

/// The shortest outage that is reported as an event when the shard's home stays on the same node. A shorter outage means only
/// that the edge had to subscribe again.
const PAUSE_MIN: Duration = Duration::from_secs(1);

/// The maximum number of shard ranges that an event's text lists. With more ranges, the text only counts the shards.
const RANGES_MAX: usize = 12;

/// Why a home moved.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Why {
    HandedOver,
    Died,
    Silent,
    /// The home did not move, but was unavailable for a while.
    Back,
}

pub(super) async fn follow(node: &Node, ended: &Ended) {
    let homes = node.hub.homes();
    loop {
        let (mut next, began) = (homes.next_moves().await, Instant::now());
        let mut whys: BTreeMap<u32, Why> = BTreeMap::new();
        let mut moved: BTreeMap<(u32, Why), Vec<Move>> = BTreeMap::new();
        loop {
            let me = node.cluster.me().borrow().node;
            for one in next.into_iter().filter(|one| one.to == me && (one.from != me || one.pause >= PAUSE_MIN)) {
                // Find out at once why the home moved, because a crashed node may soon be running again.
                let why = match whys.get(&one.from) {
                    Some(why) => *why,
                    None if one.from == me => Why::Back,
                    None => why(node, ended, &one).await,
                };
                whys.insert(one.from, why);
                moved.entry((one.from, why)).or_default().push(one);
            }

            // A node can crash right after a handover.
            whys.retain(|_, why| *why != Why::HandedOver);
            match timeout(TOGETHER.saturating_sub(began.elapsed()), homes.next_moves()).await {
                Ok(more) => next = more,
                Err(_) => break,
            }
        }
        moved.into_iter().for_each(|((from, why), moves)| tell(node, began, from, why, &moves));
    }
}

/// Finds out why a shard lost its former home, for example through a handover or a crash.
async fn why(node: &Node, ended: &Ended, moved: &Move) -> Why {
    let raft = node.cluster.raft();
    if node_states::answers(raft, moved.from, ANSWER_MAX).await {
        return Why::HandedOver;
    }
    // The former home's node does not answer. Wait a little: we may still learn whether it shut down or crashed.
    sleep(ANSWER_MAX).await;
    let said_goodbye = ended.of(moved.from).is_some_and(|at| at + GOODBYE_MAX > moved.lost && at < moved.lost + GOODBYE_MAX);
    let is_dead = raft.peers().iter().any(|peer| peer.node.0 == u64::from(moved.from) && peer.state == PeerState::Dead);
    match (said_goodbye, is_dead) {
        (true, _) => Why::HandedOver,
        (false, true) => Why::Died,
        (false, false) => Why::Silent,
    }
}

fn tell(node: &Node, at: Instant, from: u32, why: Why, moves: &[Move]) {
    let text = text(node.cluster.me().borrow().node, from, why, moves);
    let event = match why {
        Why::Died | Why::Silent => {
            warn!(name: "failover", "{text}");
            FAILOVER
        }
        Why::HandedOver => {
            info!(name: "handover", "{text}");
            "handover"
        }
        Why::Back => {
            warn!(name: "home_back", "{text}");
            "home_back"
        }
    };
    note(node, at, News { event, about: from, life: None, text });
}

/// The text of an event, such as `shard 3 moved to node 2; node 1 crashed; unavailable for 1.3 s`.
fn text(me: u32, from: u32, why: Why, moves: &[Move]) -> String {
    let mut shards: Vec<Option<u16>> = moves.iter().map(|one| Some(one.shard)).collect();
    shards.sort_unstable();
    shards.dedup();
    let mut which = named(&shards);
    if which.matches(',').count() >= RANGES_MAX {
        which = format!("{} shards", shards.len());
    }
    let which = format!("{which} {}", if why == Why::Back { "recovered on" } else { "moved to" });
    let pause = moves.iter().map(|one| one.pause).max().unwrap_or_default();
    let (reason, pause) = match why {
        Why::HandedOver => (format!("node {from} handed over; "), seconds(pause)),
        Why::Died => (format!("node {from} crashed; "), seconds(pause)),
        // The old leader was already silent before the election began. `pause` does not include that time, so add `silence()`.
        Why::Silent => (format!("node {from} stopped responding; "), format!("at least {}", seconds(pause + silence()))),
        Why::Back => (String::new(), seconds(pause)),
    };
    format!("{which} node {me}; {reason}unavailable for {pause}")
}

/// How long a leader must be silent before the first follower starts an election.
fn silence() -> Duration {
    let timing = Timing::default();
    timing.election_max + timing.election_min
}

fn seconds(pause: Duration) -> String {
    match pause.as_millis() {
        ms @ 0..100 => format!("{ms} ms"),
        _ => format!("{:.1} s", pause.as_secs_f64()),
    }
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    #[test]
    fn a_failover_is_one_line() {
        let moves = |shards: &[u16], ms: u64| -> Vec<Move> {
            let one = |shard: &u16| Move {
                shard: *shard,
                from: 1,
                to: 2,
                lost: Instant::now(),
                pause: Duration::from_millis(ms + u64::from(*shard)),
            };
            shards.iter().map(one).collect()
        };
        let odd: Vec<u16> = (0..50).map(|shard| 2 * shard + 1).collect();
        let all = [
            text(2, 1, Why::Died, &moves(&[3], 1297)),
            text(2, 1, Why::Died, &moves(&[7, 0, 2, 1], 180)),
            text(2, 1, Why::Silent, &moves(&[3], 30)),
            text(2, 1, Why::HandedOver, &moves(&odd, 0)),
            text(2, 2, Why::Back, &moves(&[0, 1], 20_000)),
        ];
        expect![[r#"
            shard 3 moved to node 2; node 1 crashed; unavailable for 1.3 s
            shards 0-2, 7 moved to node 2; node 1 crashed; unavailable for 0.2 s
            shard 3 moved to node 2; node 1 stopped responding; unavailable for at least 1.2 s
            50 shards moved to node 2; node 1 handed over; unavailable for 99 ms
            shards 0-1 recovered on node 2; unavailable for 20.0 s
        "#]]
        .assert_eq(&(all.join("\n") + "\n"));
    }
}
