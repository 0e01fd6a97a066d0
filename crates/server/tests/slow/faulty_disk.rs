//! Disks that fill up, fail or hang at a test's order.

use conclave_preload::{Disk, LimitedVolume, Orders};
use conclave_testkit::Machine;

/// Puts the data directory on a disk that begins with `orders` at each later start of the node.
pub fn attach(machine: &mut Machine, orders: Orders) -> Disk {
    std::fs::create_dir_all(&machine.data).unwrap();
    let disk = Disk::new(&machine.data, &machine.home.join("journal")).unwrap();

    let attached = disk.clone();
    machine.on_start(move |command| attached.preload(command, &orders).unwrap());
    disk
}

/// The disk has ample space, however full the real one is.
pub fn spacious() -> Orders {
    Orders { volume: Some(LimitedVolume { size: 20_000 << 20, taken: 0 }), ..Orders::default() }
}

/// The disk is not full, but has less than twice its reserve of 1 GiB.
pub fn nearly_full() -> Orders {
    Orders { volume: Some(LimitedVolume { size: 20_000 << 20, taken: 18_200 << 20 }), ..Orders::default() }
}
