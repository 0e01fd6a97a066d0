//! Nodes that come, go, move or lose their disks.

use std::fs;

use conclave_daemon::admin::cluster::ClusterStatus;

use super::content::user_shard;
use super::page::Section;
use super::site::{META, Site};
use crate::common::CONCLAVE;

/// Adds a machine through the seeds.
pub fn add(site: &mut Site) -> usize {
    let machine = site.add_machine(CONCLAVE.0.as_ref());
    site.cluster.start_unbalanced([machine]);
    machine
}

/// A machine with only the old secret must stay out. It gets in with the new one, although no node has restarted.
pub fn rotate_secret(site: &mut Site, _: &Section) {
    let new = "fedcba9876543210".repeat(4);
    for lines in [format!("{new}\n{}\n", site.cluster.secret), format!("{new}\n")] {
        for machine in site.cluster.all() {
            fs::write(site.cluster[machine].home.join("secret"), &lines).unwrap();
        }
    }

    let late = site.add_machine(CONCLAVE.0.as_ref());
    site.cluster.spawn([late]);
    site.cluster.node(1).await_said("with a wrong secret");
    assert_eq!(site.status().nodes.len(), late - 1);

    fs::write(site.cluster[late].home.join("secret"), &new).unwrap();
    site.cluster.node(late).await_said("listening for clients on ");
    site.cluster.secret = new;
}

pub fn change_addresses(site: &mut Site, section: &Section) {
    let voter = site.voters(META)[0];
    site.cluster.stop([voter]);
    site.change_address(voter);
    site.cluster.start_unbalanced([voter]);
    site.await_healthy();
    site.talk();

    let nodes = |site: &Site| Vec::from_iter(site.cluster.all().map(|machine| site.line(machine).node));
    let before = nodes(site);
    site.cluster.stop(site.cluster.running());
    for machine in site.cluster.all() {
        site.change_address(machine);
    }

    // One running seed must be enough, even if it starts last.
    let seeds = std::mem::replace(&mut site.cluster.seeds, vec![1, 2]);
    site.cluster.start_unbalanced(site.cluster.all().rev().filter(|machine| *machine != 1));
    site.cluster.start_unbalanced([1]);
    site.run(1, &section.script("cluster wait"));
    assert_eq!(nodes(site), before);
    site.cluster.seeds = seeds;
}

/// Shrinks the cluster to three nodes, and grows it again. Each disk is destroyed as soon as the command allows it.
pub fn add_and_remove(site: &mut Site, section: &Section) {
    // Take all first replicas of a shard away, so that only copies of its archive and its file are left.
    let mut replicas = site.voters(Some(user_shard()));
    let mut is_local = false;

    while site.cluster.running().len() > 3 {
        let leaving = replicas.pop().unwrap_or_else(|| site.voters(META)[0]);
        let operator = site.cluster.running().into_iter().find(|machine| (*machine == leaving) == is_local).unwrap();
        let node = site.line(leaving).node;
        site.run(operator, &section.script("cluster remove").with("4", node));

        site.cluster.node(leaving).await_said("removed from");
        site.cluster[leaving].await_exit();
        site.cluster[leaving].lose_disk();
        is_local = !is_local;
    }
    site.await_healthy();
    site.check_content();

    site.cluster.seeds = site.cluster.running();
    add(site);
}

/// Replaces one disk by invitation, and then another through the seeds.
pub fn replace_disks(site: &mut Site, section: &Section) {
    let lost = site.voters(Some(user_shard()))[0];
    let node = site.line(lost).node;
    site.cluster[lost].lose_disk();
    site.run(site.cluster.running()[0], &section.script("cluster remove").with("NODE", node));
    invite(site, lost);
    site.await_healthy();

    let lost = site.voters(META)[0];
    let node = site.line(lost).node;
    site.cluster[lost].lose_disk();
    site.talk();
    site.cluster.start_unbalanced([lost]);
    site.admin()
        .await_status("the removal of the old node", |status: &ClusterStatus| status.nodes.iter().all(|line| line.node != node));
}

fn invite(site: &mut Site, machine: usize) {
    let peer = site.cluster[machine].peer;
    let script = Section::find(&["guide/install.md"], "By invitation").script("cluster invite").with("10.0.0.2:7400", peer);
    let script = script.with("conclave serve --config conclave.toml", "");
    let (on_member, on_newcomer) = script.split_once("\n\n").unwrap();

    let member = site.cluster.running()[0];
    site.run(member, on_member);
    site.run(member, &format!("scp token {}:", peer.ip()));
    site.run(machine, on_newcomer);
    site.cluster.start_unbalanced([machine]);
}
