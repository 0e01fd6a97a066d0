//! Restarts, drains and upgrades.

use std::fs;

use conclave_daemon::admin::cluster::NodeStands;
use conclave_meta::FEATURE_LEVEL;

use super::page::Section;
use super::site::{META, Site};
use crate::common::{CONCLAVE, between};

const VERSION: &str = env!("CARGO_PKG_VERSION");

/// A machine that votes in meta, and one that does not, if there is one.
fn one_of_each_role(site: &Site) -> Vec<usize> {
    [site.voters(META).pop(), site.non_voters(META).pop()].into_iter().flatten().collect()
}

pub fn restart(site: &mut Site, section: &Section) {
    for machine in one_of_each_role(site) {
        site.cluster.await_balanced();
        let before = site.line(machine);
        site.run(machine, &section.script("systemctl restart").with(" 2", format!(" {}", before.node)));

        let after = site.line(machine);
        assert!(after.incarnation > before.incarnation && after.stands == NodeStands::Serving, "{after:?}");
    }
}

pub fn undrain(site: &mut Site, section: &Section) {
    for machine in one_of_each_role(site) {
        let node = site.line(machine).node;
        site.run(1, &format!("conclave cluster drain {node} --when-safe --wait"));
        site.run(1, &section.script("undrain").with("2", node));
        assert_eq!(site.line(machine).stands, NodeStands::Serving);
    }
}

/// Puts the package that `script` installs on the machine.
fn download_package(site: &Site, machine: usize, script: &str) {
    let name = format!("{}.deb", between(script, "./", ".deb"));
    fs::write(site.cluster[machine].home.join(name), CONCLAVE.0).unwrap();
}

pub fn upgrade(site: &mut Site, section: &Section) {
    let machine = site.non_voters(META).pop().unwrap_or(1);
    let before = site.status().nodes;

    // `--to` would skip every node if the old program has the version of the new one.
    let is_mixed = before.iter().any(|line| line.version != VERSION);
    let script = section.script("cluster roll");
    let example = format!("--to {}", between(&script, "--to ", " "));
    let script = script.with(&example, if is_mixed { format!("--to {VERSION}") } else { String::new() });

    download_package(site, machine, &script);
    site.run(machine, &script);
    site.run(machine, &section.script("cluster upgrade"));

    let after = site.status();
    assert_eq!(after.feature_level, FEATURE_LEVEL);
    for (old, new) in before.iter().zip(&after.nodes) {
        let was_skipped = is_mixed && old.version == VERSION;
        assert!(new.version == VERSION && (was_skipped || new.incarnation > old.incarnation), "{old:?} became {new:?}");
    }
}
