//! Damaged files and old disks.

use std::fs;
use std::ops::Range;

use super::machine::Machine;
use super::page::Section;
use super::site::{Site, eventually};
use super::{content, membership};

const SHARD: u16 = 0;

/// Where the file `synced` of an archive has the synced length of the open segment.
const SYNCED_LENGTH: Range<usize> = 24..32;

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

/// Waits until a checkpoint covers the archive. Before that, a start would write a damaged message again from the log.
fn await_checkpoint(machine: &Machine) {
    eventually(|| {
        let segment = machine.files(&format!("archive/{SHARD}"), "seg").remove(0);
        let length = fs::metadata(&segment).unwrap().len().to_le_bytes();
        let mark = fs::read(segment.with_file_name("synced")).unwrap_or_default();
        if mark.get(SYNCED_LENGTH) == Some(&length) { Ok(()) } else { Err(format!("{} is not synced", segment.display())) }
    });
}

/// Damages the same message in all replicas, and another only at the one that accepts the loss. Only the first may be lost.
pub fn archive(site: &mut Site, section: &Section) {
    let replicas = site.voters(Some(SHARD));
    let messages = site.content.messages[&SHARD].clone();
    for machine in &replicas {
        await_checkpoint(&site.machines[*machine]);
    }

    site.machines[replicas[0]].stop();
    damage_message(&site.machines[replicas[0]], &messages[1]);
    site.start([replicas[0]]);
    site.check_replicas();

    site.stop_all();
    for machine in &replicas {
        damage_message(&site.machines[*machine], &messages[0]);
    }
    damage_message(&site.machines[replicas[2]], &messages[1]);
    site.start(site.all());
    site.talk();
    eventually(|| match content::archive(&mut site.client(0), SHARD) {
        Err(error) if error.contains("damaged") => Ok(()),
        other => Err(format!("the damaged archive gives {other:?}")),
    });

    site.machines[replicas[2]].stop();
    site.run(replicas[2], &section.script("accept-loss"));
    site.start([replicas[2]]);
    site.content.messages.get_mut(&SHARD).unwrap().remove(0);
    site.check_replicas();

    // The other replicas follow without the command.
    let has_dropped_it = |machine: &usize| {
        let segments = site.machines[*machine].files(&format!("archive/{SHARD}"), "seg");
        let bytes = segments.first().and_then(|path| fs::read(path).ok());
        bytes.is_some_and(|bytes| !String::from_utf8_lossy(&bytes).contains(DAMAGED_TAG))
    };
    eventually(|| if replicas.iter().all(has_dropped_it) { Ok(()) } else { Err("a replica is still damaged".to_owned()) });
}

/// A member must not drop its damaged log. The operator replaces its machine.
pub fn log(site: &mut Site, section: &Section) {
    let damaged = site.voters(Some(SHARD))[0];
    let node = site.line(damaged).node;
    site.machines[damaged].crash();

    let segment = site.machines[damaged].files("raft/log", "segment").remove(0);
    let mut bytes = fs::read(&segment).unwrap();
    let middle = bytes.iter().rposition(|byte| *byte != 0).unwrap() / 2;
    bytes[middle..middle + 64].iter_mut().for_each(|byte| *byte ^= 1);
    fs::write(&segment, bytes).unwrap();

    let error = site.attempt(damaged, "conclave serve --config conclave.toml").failure();
    assert!(error.contains(segment.file_name().unwrap().to_str().unwrap()), "{error}");
    site.attempt(damaged, &section.script("accept-loss")).failure();

    site.machines[damaged].lose_disk();
    site.run(site.running()[0], &format!("conclave cluster remove {node}"));
    membership::add(site);
}

/// A machine starts on a snapshot of its volume, and then gets the current volume back.
pub fn old_disk(site: &mut Site, _: &Section) {
    let machine = site.voters(Some(SHARD))[0];
    site.machines[machine].stop();
    site.run(machine, "cp -a data snapshot");
    site.start([machine]);
    site.await_healthy();
    site.talk();
    site.check_replicas();

    site.machines[machine].stop();
    site.run(machine, "mv data current && mv snapshot data");
    let error = site.attempt(machine, "conclave serve --config conclave.toml").failure();
    assert!(error.contains("rejected this node"), "{error}");
    site.await_status(|status| {
        let mut figures = status.nodes.iter().filter_map(|line| line.figures.as_ref());
        figures.any(|figures| figures.alarms.contains_key("peer_refused"))
    });

    site.run(machine, "mv data snapshot && mv current data");
    site.start([machine]);
}
