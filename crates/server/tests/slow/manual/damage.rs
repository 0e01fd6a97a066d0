//! Damaged files and old disks.

use std::fs;

use conclave_daemon::admin::cluster::ClusterStatus;
use conclave_testkit::Machine;

use super::page::Section;
use super::site::{Site, eventually};
use super::{content, membership};

const SHARD: u16 = 0;

/// What [`damage_message`] makes of `<body>`.
const DAMAGED_TAG: &str = "=body>";

/// Flips a bit of a message in the archive of a stopped node.
fn damage_message(machine: &Machine, text: &str) {
    let segment = machine.files(&format!("archive/{SHARD}"), "seg").remove(0);
    let mut bytes = fs::read(&segment).unwrap();
    let body = format!("<body>{text}");
    let offset = bytes.windows(body.len()).position(|window| window == body.as_bytes()).unwrap();

    bytes[offset] ^= 1;
    fs::write(segment, bytes).unwrap();
}

/// Damages the same message in all replicas, and another only at the one that accepts the loss. Only the first may be lost.
pub fn archive(site: &mut Site, section: &Section) {
    let replicas = site.voters(Some(SHARD));
    let messages = site.content.messages[&SHARD].clone();

    // Before a checkpoint, a start would write a damaged message again from the log.
    for machine in &replicas {
        site.cluster.await_checkpoint(*machine, messages.last().unwrap());
    }

    site.cluster.stop([replicas[0]]);
    damage_message(&site.cluster[replicas[0]], &messages[1]);
    site.cluster.start_unbalanced([replicas[0]]);
    site.check_replicas();

    site.cluster.stop(site.cluster.running());
    for machine in &replicas {
        damage_message(&site.cluster[*machine], &messages[0]);
    }
    damage_message(&site.cluster[replicas[2]], &messages[1]);
    site.cluster.start_unbalanced(site.cluster.all());
    site.talk();
    eventually(|| match content::archive(&mut site.client(1), SHARD) {
        Err(error) if error.contains("damaged") => Ok(()),
        other => Err(format!("the damaged archive gives {other:?}")),
    });

    site.cluster.stop([replicas[2]]);
    site.run(replicas[2], &section.script("accept-loss"));
    site.cluster.start_unbalanced([replicas[2]]);
    site.content.messages.get_mut(&SHARD).unwrap().remove(0);
    site.check_replicas();

    // The other replicas follow without the command.
    let has_dropped_it = |machine: &usize| {
        let segments = site.cluster[*machine].files(&format!("archive/{SHARD}"), "seg");
        let bytes = segments.first().and_then(|path| fs::read(path).ok());
        bytes.is_some_and(|bytes| !String::from_utf8_lossy(&bytes).contains(DAMAGED_TAG))
    };
    eventually(|| if replicas.iter().all(has_dropped_it) { Ok(()) } else { Err("a replica is still damaged".to_owned()) });
}

/// A member must not drop its damaged log. The operator replaces its machine.
pub fn log(site: &mut Site, section: &Section) {
    let damaged = site.voters(Some(SHARD))[0];
    let node = site.line(damaged).node;
    site.cluster.crash([damaged]);

    let segment = site.cluster[damaged].files("raft/log", "segment").remove(0);
    let mut bytes = fs::read(&segment).unwrap();
    let middle = bytes.iter().rposition(|byte| *byte != 0).unwrap() / 2;
    bytes[middle..middle + 64].iter_mut().for_each(|byte| *byte ^= 1);
    fs::write(&segment, bytes).unwrap();

    let error = site.attempt(damaged, "conclave serve --config conclave.toml").failure();
    assert!(error.contains(segment.file_name().unwrap().to_str().unwrap()), "{error}");
    site.attempt(damaged, &section.script("accept-loss")).failure();

    site.cluster[damaged].lose_disk();
    site.run(site.cluster.running()[0], &format!("conclave cluster remove {node}"));
    membership::add(site);
}

/// A machine starts on a snapshot of its volume, and then gets the current volume back.
pub fn old_disk(site: &mut Site, _: &Section) {
    let machine = site.voters(Some(SHARD))[0];
    site.cluster.stop([machine]);
    site.run(machine, "cp -a data snapshot");
    site.cluster.start_unbalanced([machine]);
    site.await_healthy();
    site.talk();
    site.check_replicas();

    site.cluster.stop([machine]);
    site.run(machine, "mv data current && mv snapshot data");
    let error = site.attempt(machine, "conclave serve --config conclave.toml").failure();
    assert!(error.contains("rejected this node"), "{error}");
    site.admin().await_status("the alarm", |status: &ClusterStatus| {
        let mut figures = status.nodes.iter().filter_map(|line| line.figures.as_ref());
        figures.any(|figures| figures.alarms.contains_key("peer_refused"))
    });

    site.run(machine, "mv data snapshot && mv current data");
    site.cluster.start_unbalanced([machine]);
}
