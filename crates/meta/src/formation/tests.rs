use proptest::prelude::*;

use super::*;

fn seed(node: usize) -> String {
    format!("node{node}:7401")
}

fn seeds() -> Vec<String> {
    (0..3).map(seed).collect()
}

fn newcomer(node: usize, life: u8) -> Newcomer {
    Newcomer {
        id: vec![node as u8, life],
        peer: format!("node{node}:7400"),
        seeds: seeds(),
        domain: "example.org".to_owned(),
        service_domain: "rooms.example.org".to_owned(),
    }
}

fn forming(node: usize) -> Forming {
    Forming { me: newcomer(node, 0), cluster: None }
}

fn member(cluster: &str) -> SeedReply {
    let (domain, service_domain) = ("example.org".to_owned(), "rooms.example.org".to_owned());
    SeedReply::Member { cluster: cluster.to_owned(), domain, service_domain }
}

fn all_new() -> BTreeMap<String, SeedReply> {
    (0..3).map(|node| (seed(node), SeedReply::New(newcomer(node, 0)))).collect()
}

fn waits(forming: &Forming, answers: &BTreeMap<String, SeedReply>) -> String {
    match forming.next(answers) {
        FormationStep::Wait(why) => why,
        step => panic!("{step:?}"),
    }
}

#[test]
fn of_new_nodes_the_first_founds_the_cluster() {
    assert_eq!(forming(0).next(&all_new()), FormationStep::Found);
    assert_eq!(waits(&forming(1), &all_new()), "for node0:7401 to create the cluster");
    // Node 3 is not a seed, so it never creates the cluster.
    assert_eq!(waits(&forming(3), &all_new()), "for node0:7401 to create the cluster");
}

#[test]
fn a_silent_seed_is_waited_for() {
    let mut answers = all_new();
    answers.insert(seed(2), SeedReply::Nothing("it does not accept our secret".to_owned()));
    let why = waits(&forming(0), &answers);
    assert_eq!(
        why,
        "for all seeds, because any of them may already belong to a cluster: node2:7401 (it does not accept our secret)"
    );
    answers.insert(seed(1), member("c"));
    assert_eq!(forming(0).next(&answers), FormationStep::Enter(seed(1)), "one member is enough");
}

#[test]
fn what_does_not_fit_together_is_named() {
    let with = |node: usize, answer: SeedReply| all_new().into_iter().chain([(seed(node), answer)]).collect::<BTreeMap<_, _>>();
    let other_seeds = Newcomer { seeds: vec![seed(1)], ..newcomer(1, 0) };
    assert!(waits(&forming(0), &with(1, SeedReply::New(other_seeds))).contains("node1:7401 has different `seeds`"));
    let other_domain = Newcomer { domain: "example.net".to_owned(), ..newcomer(1, 0) };
    assert!(waits(&forming(0), &with(1, SeedReply::New(other_domain))).contains("is configured for example.net"));
    // A stale DNS name resolves to a node that has taken over the seed's IP address.
    assert!(waits(&forming(0), &with(1, SeedReply::New(newcomer(3, 0)))).contains("advertises itself as node3:7400"));
    let same = Newcomer { id: vec![0, 0], ..newcomer(1, 0) };
    assert!(waits(&forming(0), &with(1, SeedReply::New(same))).contains("resolve to the same node"));
    let of_other_domain =
        SeedReply::Member { cluster: "c".to_owned(), domain: "example.net".to_owned(), service_domain: String::new() };
    assert!(waits(&forming(0), &with(1, of_other_domain)).contains("serves example.net"));
    let two = with(1, member("c")).into_iter().chain([(seed(2), member("d"))]).collect();
    assert!(waits(&forming(0), &two).contains("two clusters"));
    let named = Forming { cluster: Some("d".to_owned()), ..forming(0) };
    assert_eq!(named.next(&two), FormationStep::Enter(seed(2)));
    assert!(waits(&named, &with(1, member("c"))).contains("`cluster` is set to d"));
    assert!(waits(&named, &all_new()).starts_with("for a member of the cluster d"));
}

/// A simulated node: the cluster on its disk, and whether its process runs.
#[derive(Clone, Debug, Default)]
struct Node {
    cluster: Option<u32>,
    runs: bool,
    life: u8,
}

proptest! {
    /// Nodes start, stop and are partitioned in any order. A node loses its disk only while two others belong to a cluster.
    #[test]
    fn there_are_never_two_clusters(steps in prop::collection::vec((0..4_usize, 0..5_usize, any::<u8>()), 1..80)) {
        let mut nodes = vec![Node::default(); 4];
        let mut founded = 0;
        for (node, what, cut) in steps {
            match what {
                0 => nodes[node].runs = false,
                1 => {
                    let has_others = nodes.iter().enumerate().filter(|(other, one)| *other != node && one.cluster.is_some()).count();
                    if has_others >= 2 {
                        nodes[node] = Node { cluster: None, runs: false, life: nodes[node].life + 1 };
                    }
                }
                _ => {
                    nodes[node].runs = true;
                    if nodes[node].cluster.is_some() {
                        continue;
                    }
                    let answers = (0..3).map(|other| {
                        let heard = nodes[other].runs && (other == node || cut & 1 << other != 0);
                        let answer = match nodes[other].cluster {
                            _ if !heard => SeedReply::Nothing("silent".to_owned()),
                            Some(cluster) => member(&cluster.to_string()),
                            None => SeedReply::New(newcomer(other, nodes[other].life)),
                        };
                        (seed(other), answer)
                    });
                    let me = Forming { me: newcomer(node, nodes[node].life), cluster: None };
                    match me.next(&answers.collect()) {
                        FormationStep::Found => {
                            founded += 1;
                            nodes[node].cluster = Some(founded);
                        }
                        FormationStep::Enter(seed) => {
                            let member = nodes.iter().enumerate().find(|(other, _)| self::seed(*other) == seed).unwrap().1;
                            nodes[node].cluster = member.cluster;
                        }
                        FormationStep::Wait(_) => {}
                    }
                }
            }
        }
        prop_assert!(founded <= 1, "{founded} clusters");
    }
}
