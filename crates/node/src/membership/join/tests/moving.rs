//! All nodes get new addresses at once, and keep their directories.

use futures_util::future::join_all;

use super::super::discovery::ask;
use super::super::secret::Secrets;
use super::super::wire::{self, answer::Answer, question::Question};
use super::*;
use crate::membership::prepare;

impl Machines {
    /// Starts all machines, and waits until each knows the addresses of all.
    async fn run(&self, change: impl Fn(&mut ClusterSettings)) -> Vec<Cluster> {
        let start = |machine| {
            let mut settings = self.settings(machine);
            change(&mut settings);
            self.start_with(settings).done()
        };
        let nodes = join_all((0..self.at.len()).map(start)).await;
        for node in &nodes {
            let mut meta = node.meta();
            let all_there = meta.wait_for(|meta| {
                nodes.iter().zip(&self.at).all(|(other, (address, _))| {
                    meta.topology()
                        .nodes()
                        .get(&other.0.node)
                        .is_some_and(|entry| entry.lives && entry.peer == address.to_string())
                })
            });
            tokio::time::timeout(LIMIT, all_there).await.expect("meta has the addresses").unwrap();
        }
        nodes
    }
}

async fn end(nodes: Vec<Cluster>) {
    join_all(nodes.iter().map(Cluster::end)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_forms_again_at_the_addresses_that_its_seeds_name() {
    let mut machines = Machines::new(3);
    let nodes = machines.run(|_| {}).await;
    let before = name(&nodes[0]);
    end(nodes).await;
    machines.at = Machines::new(3).at;
    let nodes = machines.run(|_| {}).await;
    assert!(nodes.iter().all(|node| name(node) == before && node.meta().borrow().topology().nodes().len() == 3));
    end(nodes).await;
}

/// Each node gets the former address of another one.
#[tokio::test(flavor = "multi_thread")]
async fn invited_nodes_find_each_other_through_a_single_seed() {
    let mut machines = Machines::new(4);
    let dirs: Vec<_> = (0..4).map(|machine| (machines.dir(machine), machines.at[machine].0.to_string())).collect();
    prepare(&dirs, None).unwrap();
    end(machines.run(|settings| settings.entering = None).await).await;
    let doors = Machines::new(4).at.into_iter().map(|(_, door)| door);
    machines.at.rotate_left(1);
    machines.at.iter_mut().zip(doors).for_each(|(at, door)| at.1 = door);
    let seed = machines.at[3].1.to_string();
    end(machines.run(|settings| settings.entering.as_mut().unwrap().seeds = vec![seed.clone()]).await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_seed_passes_on_only_the_addresses_of_its_own_peers() {
    let machines = Machines::new(1);
    let nodes = machines.run(|settings| settings.initial_nodes = 1).await;
    let peer = nodes[0].invite("127.0.0.1:1".to_owned()).await.unwrap().node();
    let has_peer = async {
        while nodes[0].raft().peers().is_empty() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(LIMIT, has_peer).await.unwrap();
    let (seed, ours) = (machines.at[0].1.to_string(), name(&nodes[0]));
    let other = machines.root.path().join("other");
    std::fs::write(&other, "a".repeat(64)).unwrap();
    let (right, wrong) = (Secrets::read(&machines.root.path().join("secret")).unwrap(), Secrets::read(&other).unwrap());
    let is_passed_on = async |secrets: &Secrets, cluster: &str, node, address: &str| {
        let caller = wire::NodeAt { node, peer: address.to_owned() };
        let question = Question::Locate(wire::Locate { cluster: cluster.to_owned(), caller: Some(caller.clone()) });
        matches!(ask(&seed, secrets, question, LIMIT).await, Ok(Answer::Located(located)) if located.nodes.contains(&caller))
    };
    assert!(!is_passed_on(&wrong, &ours, peer, "127.0.0.1:2").await);
    assert!(!is_passed_on(&right, "another", peer, "127.0.0.1:2").await);
    assert!(!is_passed_on(&right, &ours, peer + 1, "127.0.0.1:2").await);
    assert!(!is_passed_on(&right, &ours, peer, "no port").await);
    assert!(is_passed_on(&right, &ours, peer, "127.0.0.1:2").await);
    end(nodes).await;
}
