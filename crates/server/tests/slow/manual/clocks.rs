//! Wrong clocks.

use super::page::Section;
use super::site::{SHARDS, Site};

/// More than the day that nodes follow by themselves, and too little to expire anything.
const JUMP_MS: i64 = 2 * 24 * 3_600_000;

fn set_all(site: &Site, ahead_ms: i64) {
    for clock in site.clocks.values() {
        clock.set(ahead_ms, 0).unwrap();
    }
    site.await_alarm("clock_wrong", site.clocks.len());
}

pub fn repair(site: &mut Site, section: &Section) {
    site.clocks[&1].set(JUMP_MS, 0).unwrap();
    site.await_alarm("clock_wrong", 1);
    site.clocks[&1].set(0, 0).unwrap();
    site.await_healthy();

    // The operator confirms a jump of all clocks, and the shards take that time.
    set_all(site, JUMP_MS);
    site.run(1, &section.script("--accept-clocks"));
    site.await_healthy();
    site.talk();

    set_all(site, 0);
    let said = site.run(1, &section.script("repair-time\n"));
    assert!(said.contains(&format!("took the time of {SHARDS} shards back")), "{said}");
}
