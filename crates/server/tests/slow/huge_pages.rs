//! A node's heap has transparent huge pages, unless the operator turns them off.

use std::fs;

use crate::common::DevServer;

/// For tests that measure how a node's memory grows. With huge pages, one new byte can make 2 MiB resident, and megabytes none.
pub const NO_HUGE_PAGES: (&str, &str) = ("MIMALLOC_ALLOW_THP", "0");

/// The flag `hg` shows the request. Whether the kernel finds free huge pages is a matter of chance.
fn asks_for_huge_pages(server: &DevServer) -> bool {
    let mappings = fs::read_to_string(format!("/proc/{}/smaps", server.pid)).unwrap();
    let mut flags = mappings.lines().filter_map(|line| line.strip_prefix("VmFlags:")).flat_map(str::split_whitespace);
    flags.any(|flag| flag == "hg")
}

#[test]
fn a_node_asks_for_huge_pages_unless_its_environment_forbids_them() {
    let setting = |name| fs::read_to_string(format!("/sys/kernel/mm/transparent_hugepage/{name}")).unwrap_or_default();
    // The allocator avoids the larger huge pages of some Arm kernels.
    let are_offered = !setting("enabled").contains("[never]") && setting("hpage_pmd_size").trim() == "2097152";

    assert_eq!(asks_for_huge_pages(&DevServer::start()), are_offered);
    assert!(!asks_for_huge_pages(&DevServer::start_with(&[NO_HUGE_PAGES])));
}
