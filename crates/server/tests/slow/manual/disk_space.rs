//! A full disk, and the ways to free it.

use conclave_node::storage::space::bytes_below;
use conclave_preload::{LimitedVolume, Orders};

use super::content::room;
use super::page::Section;
use super::site::{SHARDS, Site, eventually};

const MIB: u64 = 1024 * 1024;

/// The machine whose disk fills up. The clients use machine 1.
const FULL: usize = 2;

/// Lets another program take all but half of the reserve.
fn fill_volume(site: &mut Site) {
    let disk = site.faulty_disk(FULL);

    let size = 1024 * MIB;
    let taken = size - bytes_below(&site.cluster[FULL].data) - 50 * MIB;
    disk.order(&Orders { volume: Some(LimitedVolume { size, taken }), ..Orders::default() }).unwrap();
    site.await_alarm("disk_full", 1);

    // The homes on other nodes learn of it only by their next probe.
    let on_it = Vec::from_iter((0..SHARDS).filter(|shard| site.voters(Some(*shard)).contains(&FULL)));
    await_refusals(site, &on_it);
}

/// Waits until the rooms of the `refusing` shards answer messages with `wait`, and all others accept them.
fn await_refusals(site: &mut Site, refusing: &[u16]) {
    let mut client = site.client(1);
    for shard in 0..SHARDS {
        client.enter(&room(shard), "Ada");
        eventually(|| match site.say(&mut client, shard) {
            Ok(()) if !refusing.contains(&shard) => Ok(()),
            Err(error) if refusing.contains(&shard) && error.contains("type='wait'") => Ok(()),
            other => Err(format!("shard {shard} answers {other:?}")),
        });
    }
}

pub fn fill(site: &mut Site, _: &Section) {
    fill_volume(site);
    site.check_content();

    site.cluster.stop([FULL]);
    await_refusals(site, &[]);
    site.cluster.start_unbalanced([FULL]);
}

/// The commands must work on the full node, and spare what is within their limits.
pub fn free(site: &mut Site, section: &Section) {
    site.run(1, "conclave room create attic");
    site.run(1, "conclave room create cellar; conclave room destroy cellar");
    fill_volume(site);

    site.run(FULL, &section.script("conclave disk"));
    site.run(FULL, &section.script("trash erase").with("ITEM", "cellar"));
    site.run(FULL, &section.script("room destroy").with("ROOM", "attic"));
    site.run(FULL, &section.script("archive_bytes_max").with("BYTES", 500 * MIB));
    site.run(FULL, &section.script("archive_days").with("DAYS", 7));
    assert!(!site.run(1, "conclave room list").contains("attic"));

    // The volume grows, and the node does not restart.
    site.faulty_disk(FULL).order(&Orders::default()).unwrap();
    await_refusals(site, &[]);
}

pub fn compact(site: &mut Site, section: &Section) {
    site.cluster.stop([FULL]);
    site.run(FULL, &section.script("--compact"));
    site.cluster.start_unbalanced([FULL]);
}
