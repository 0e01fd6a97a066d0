//! Waits for the groups that are between two leaders. No node reports such a group, but a handover is no outage.

use std::time::Duration;

use tokio::time::{Instant, sleep, timeout_at};

use super::Gathered;

/// A group that has no leader for this long counts as a fault. A transfer tries each voter for 500 ms.
const HANDOVER_MAX: Duration = Duration::from_secs(2);

/// About the time that a sound voter needs to take over.
const LOOK_AGAIN: Duration = Duration::from_millis(50);

/// Repeats `gather` while a group has no leader, although most of its voters answer. `voters` is indexed by group id.
///
/// The reports add up, because balancing hands over one shard after the other, so that each round can miss another.
pub async fn await_leaders<F: Future<Output = Gathered>>(voters: &[Vec<u32>], gather: impl Fn() -> F) -> Gathered {
    let deadline = Instant::now() + HANDOVER_MAX;
    let mut gathered = gather().await;

    while expects_a_leader(&gathered, voters) {
        let next_round = async {
            sleep(LOOK_AGAIN).await;
            gather().await
        };
        let Ok(Gathered { groups, nodes }) = timeout_at(deadline, next_round).await else { break };

        gathered.groups.retain(|_, group| group.leader.is_some_and(|leader| nodes.contains_key(&leader)));
        gathered.groups.extend(groups);
        gathered.nodes = nodes;
    }
    gathered
}

fn expects_a_leader(gathered: &Gathered, voters: &[Vec<u32>]) -> bool {
    (0..).zip(voters).any(|(group, voters)| {
        let answering = voters.iter().filter(|voter| gathered.nodes.contains_key(voter)).count();
        !gathered.groups.contains_key(&group) && answering * 2 > voters.len()
    })
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;
    use std::future::ready;

    use super::*;
    use crate::fixtures;

    /// The nodes that answer, and the groups that they report. Node N + 1 leads group N.
    type Round = (&'static [u32], &'static [u32]);

    const ALL: &[u32] = &[1, 2, 3];

    fn gathered((nodes, groups): &Round) -> Gathered {
        Gathered {
            groups: groups.iter().map(|group| (*group, fixtures::group(None, Some(group + 1), ALL, &[]))).collect(),
            nodes: nodes.iter().map(|node| (*node, None)).collect(),
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_handover_is_awaited_and_a_group_that_stays_without_a_leader_is_reported() {
        let cases: [(&str, &[Round], &[u32], Duration); 5] = [
            ("at rest", &[(ALL, &[0, 1])], &[0, 1], Duration::ZERO),
            ("one handover after the other", &[(ALL, &[0]), (ALL, &[1])], &[0, 1], LOOK_AGAIN),
            ("a handover that hangs", &[(ALL, &[0])], &[0], HANDOVER_MAX),
            ("no majority", &[(&[1], &[])], &[], Duration::ZERO),
            ("a leader crashes meanwhile", &[(ALL, &[0]), (&[2, 3], &[1])], &[1], HANDOVER_MAX),
        ];

        for (case, rounds, led, takes) in cases {
            let rounds = RefCell::new(rounds.iter().chain(std::iter::repeat(rounds.last().unwrap())));
            let gather = || ready(gathered(rounds.borrow_mut().next().unwrap()));
            let began = Instant::now();

            let found = await_leaders(&[ALL.to_vec(), ALL.to_vec()], gather).await;
            assert_eq!(Vec::from_iter(found.groups.into_keys()), led, "{case}");
            assert_eq!(began.elapsed(), takes, "{case}");
        }
    }
}
