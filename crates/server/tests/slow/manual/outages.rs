//! Nodes that are down with intact disks, and the commands that show the state of a cluster.

use conclave_daemon::admin::cluster::{ClusterHealth, ClusterStatus, RaftGroupRow};

use super::content::room;
use super::page::Section;
use super::site::{META, SHARDS, Site, eventually};

/// Runs the table of commands on a node that does not vote in meta, because any node must answer for the cluster.
pub fn inspect(site: &mut Site, section: &Section) {
    let machine = site.non_voters(META).pop().unwrap_or(1);
    for part in ["cluster wait", "cluster events", "settings list", "conclave disk", "conclave health"] {
        site.run(machine, &section.script(part));
    }

    site.run(machine, &section.script("cluster status").with("[--json]", ""));
    site.run(machine, &section.script("conclave token").with("token", "token list"));
    site.run(machine, &section.script("serve --check").with("--check", "--check --config conclave.toml"));
    site.run(machine, &section.script("conclave log").with("10m", "1s"));
    site.run(machine, &section.script("conclave prepare").with("DIR", "trial").with("DOMAIN", "localhost"));

    let rooms = site.run(machine, &section.script("conclave room").with("room", "room list"));
    assert!((0..SHARDS).all(|shard| rooms.contains(&room(shard))), "{rooms}");
}

pub fn one_node(site: &mut Site, _: &Section) {
    let voter = site.voters(META)[0];
    site.cluster.crash([voter]);
    site.admin().await_status("a degraded cluster", |status: &ClusterStatus| status.health == ClusterHealth::Degraded);
    site.talk();
    site.check_content();

    site.cluster.start_unbalanced([voter]);
}

/// Crashes two voters of a shard, and returns them. Meta keeps its majority if the placement allows that.
pub fn crash_two(site: &mut Site) -> [usize; 2] {
    let meta = site.voters(META);
    let pairs = (0..SHARDS).map(|shard| {
        let mut voters = site.voters(Some(shard));
        voters.sort_by_key(|machine| meta.contains(machine));
        [voters[0], voters[1]]
    });
    let pair = pairs.min_by_key(|pair| pair.iter().filter(|machine| meta.contains(machine)).count()).unwrap();

    crash(site, &pair);
    pair
}

/// Crashes nodes. Exactly the groups in which they have the majority must stop.
fn crash(site: &mut Site, machines: &[usize]) {
    let nodes: Vec<u32> = machines.iter().map(|machine| site.line(*machine).node).collect();
    let keeps_majority =
        |group: &RaftGroupRow| nodes.iter().filter(|node| group.voters.contains(node)).count() * 2 < group.voters.len();
    let expected: Vec<bool> = site.status().groups.iter().map(keeps_majority).collect();

    site.cluster.crash(machines.iter().copied());

    let status = site.admin().await_status("leaders only with a majority", |status: &ClusterStatus| {
        status.groups.iter().map(RaftGroupRow::is_led).eq(expected.iter().copied())
    });
    assert_eq!(status.health, ClusterHealth::Unavailable);

    for shard in status.groups.iter().filter(|group| group.is_led()).filter_map(|group| group.shard) {
        let affiliations = site.run(site.cluster.running()[0], &format!("conclave room affiliations {}", room(shard)));
        assert!(affiliations.contains("user2@localhost"), "{affiliations}");
    }
}

pub fn two_nodes(site: &mut Site, _: &Section) {
    let of_shard = crash_two(site);
    site.cluster.start_unbalanced(of_shard);
    site.await_healthy();

    let mut of_meta = site.voters(META);
    of_meta.truncate(of_meta.len() / 2 + 1);
    crash(site, &of_meta);
    site.cluster.start_unbalanced(of_meta);
}

/// All nodes crash. Those that return first are one short of meta's majority.
pub fn all_nodes(site: &mut Site, section: &Section) {
    let mut voters = site.voters(META);
    let late = voters.split_off(voters.len() / 2);
    site.cluster.crash(site.cluster.all());
    site.cluster.spawn(site.cluster.all().filter(|machine| !late.contains(machine)));

    let missing = site.cluster[late[0]].peer.to_string();
    for machine in site.cluster.running() {
        eventually(|| match site.attempt(machine, &section.script("cluster status")).outcome() {
            (false, said) if said.contains(&missing) => Ok(()),
            (_, said) => Err(said),
        });
        eventually(|| match site.attempt(machine, "conclave health").outcome() {
            (true, _) => Ok(()),
            (false, said) => Err(said),
        });
    }

    site.cluster.start_unbalanced(late);
}
