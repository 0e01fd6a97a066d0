//! Damage that no reader has met yet: `cluster verify` repairs it, and no removal makes it a loss.

use std::fs;
use std::path::{Path, PathBuf};

use conclave_server::admin::cluster::ClusterStatus;
use conclave_testkit::{Finished, Serving, within};
use rustix::process::Signal;

use crate::archive::{files, log_in, make_room, texts};
use crate::common::files::{Slot, bytes, on_disk, web};
use crate::common::{CONCLAVE, between};
use crate::rolling::{LIMIT, Machines};

const FILE_BYTES: usize = 600_000;
const SETTINGS: &str = "websocket = [\"127.0.0.1:0\"]\nfiles_url = \"http://localhost/files\"\nshards = 1\ninitial_nodes = 1\n";

/// Three nodes, each with one segment and one upload.
struct Site {
    nodes: Vec<Serving>,
    machines: Machines,
    slot: Slot,
}

impl Site {
    fn new() -> Site {
        let machines = Machines::new(3);
        let nodes = Vec::from_iter((0..3).map(|machine| machines.start_with(machine, 1, SETTINGS).listening()));
        CONCLAVE.run(&nodes[0].dir, &["cluster", "wait", "--timeout", "90"]).success();

        let mut owner = make_room(&nodes[0]);
        ["night", "rain", "door"].iter().for_each(|text| owner.say("annals", text));
        assert_eq!(texts(&mut owner), "night rain door");
        let slot = owner.upload(web(&nodes[0]), &bytes(FILE_BYTES));
        Site { nodes, machines, slot }
    }

    fn run(&self, words: &str) -> Finished {
        self.machines.command(0, &Vec::from_iter(words.split(' '))).output().unwrap().into()
    }

    fn upload_at(&self, machine: usize) -> PathBuf {
        let is_kept = |path: &PathBuf| path.parent().is_some_and(|dir| dir.ends_with("0"));
        within(LIMIT, "a copy of the upload", || on_disk(&self.nodes[machine].dir).into_iter().find(is_kept))
    }

    fn damage_message(&self, machine: usize) {
        let dir = &self.nodes[machine].dir;
        let (name, offset) = within(LIMIT, "a copy of the message", || {
            let (name, segment) = files(dir).pop_last()?;
            Some((name, segment.windows(6).position(|part| part == b">rain<")?))
        });
        overwrite(&dir.join("archive").join(name), offset);
    }

    fn verified_at(&self, machine: usize) -> Option<u64> {
        let status: ClusterStatus = serde_json::from_str(&self.run("status --json").stdout).ok()?;
        status.nodes[machine].inventory.as_ref()?.verified_at_ms
    }
}

fn overwrite(path: &Path, offset: usize) {
    let file = fs::File::options().write(true).open(path).unwrap();
    std::os::unix::fs::FileExt::write_all_at(&file, &[0xff], offset as u64).unwrap();
}

#[test]
fn verify_repairs_what_it_can_and_fails_on_the_rest() {
    let mut site = Site::new();
    assert_eq!(site.verified_at(2), None);

    overwrite(&site.upload_at(0), 500_000);
    fs::remove_file(site.upload_at(1)).unwrap();
    site.damage_message(2);
    let said = site.run("verify --timeout 90").success();
    for machine in 0..3 {
        assert!(said.contains(&format!("node {}: found damage in 1 of its files", machine + 1)), "{said}");
        assert!(fs::read(site.upload_at(machine)).unwrap() == bytes(FILE_BYTES));
    }
    assert_eq!(files(&site.nodes[2].dir), files(&site.nodes[0].dir));

    let verified_at = within(LIMIT, "the time of the scrub", || site.verified_at(2));
    site.nodes[2].end(Signal::KILL);
    let (is_verified, said) = site.run("verify --timeout 90").outcome();
    assert!(!is_verified && said.contains("node 3: unchecked, because it is down"), "{said}");

    site.nodes[2] = site.machines.start_with(2, 1, SETTINGS).listening();
    site.run("wait --timeout 90").success();
    assert_eq!(within(LIMIT, "the time after a restart", || site.verified_at(2)), verified_at);

    (0..3).for_each(|machine| overwrite(&site.upload_at(machine), 0));
    let (is_verified, said) = site.run("verify --timeout 90").outcome();
    assert!(!is_verified && said.contains("no replica has 1 of the uploaded files"), "{said}");

    CONCLAVE.run(&site.nodes[0].dir, &["file", "delete", &between(&said, "`conclave file delete ", "`")]).success();
    within(LIMIT, "the deletion", || site.nodes.iter().all(|node| on_disk(&node.dir).is_empty()).then_some(()));
    assert!(site.run("verify --slow --timeout 90").success().contains("found no damage"));
}

#[test]
fn a_removal_keeps_the_last_intact_copies_although_nobody_has_met_the_damage() {
    let site = Site::new();
    site.upload_at(2);
    overwrite(&site.upload_at(0), 500_000);
    fs::remove_file(site.upload_at(1)).unwrap();
    (0..2).for_each(|machine| site.damage_message(machine));

    site.run("remove 3 --wait --timeout 90").success();
    for node in &site.nodes[..2] {
        site.slot.get(web(node)).has(&bytes(FILE_BYTES));
        assert_eq!(texts(&mut log_in(node)), "night rain door");
    }
}
