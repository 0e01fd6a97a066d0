//! A node gets transparent huge pages when it is large, unless the operator decides otherwise.

use std::fs;

use conclave_node::telemetry::memory::MemoryLimit;
use conclave_testkit::{STEP_LIMIT, within};

use crate::common::{DevServer, RawClient};

/// For tests that measure how a node's memory grows. With huge pages, one new byte can make 2 MiB resident, and megabytes none.
pub const NO_HUGE_PAGES: (&str, &str) = ("MIMALLOC_ALLOW_THP", "0");

/// Whether the kernel finds free huge pages is a matter of chance, so this reads only the flag of the process.
fn may_have_huge_pages(server: &DevServer) -> bool {
    fs::read_to_string(format!("/proc/{}/status", server.pid)).unwrap().contains("THP_enabled:\t1")
}

fn are_offered() -> bool {
    fs::read_to_string("/proc/self/status").unwrap().contains("THP_enabled:\t1")
}

#[test]
fn the_environment_overrules_the_size() {
    assert_eq!(may_have_huge_pages(&DevServer::start_with(&[("MIMALLOC_ALLOW_THP", "2")])), are_offered());
    assert!(!may_have_huge_pages(&DevServer::start_with(&[NO_HUGE_PAGES])));
}

#[test]
fn a_node_gets_huge_pages_when_it_has_grown() {
    const LARGE_KIB: u64 = 512 * 1024;
    const PROGRAM_KIB_MAX: u64 = 150 * 1024;

    conclave_daemon::run::open_files::raise();
    let server = DevServer::start_with(&[("CONCLAVE_SESSIONS_PER_ACCOUNT_MAX", "10000")]);
    assert!(!may_have_huge_pages(&server));

    // The node keeps an unfinished stanza in memory.
    let unfinished = format!("<message><body>{}", "x".repeat(250_000));
    let mut clients: Vec<RawClient> = Vec::new();
    while !may_have_huge_pages(&server) && server.resident() < LARGE_KIB + PROGRAM_KIB_MAX {
        let mut client = server.bind("user", &clients.len().to_string());
        client.send(&unfinished);
        clients.push(client);
    }

    assert!(server.resident() > LARGE_KIB);
    let are_due = are_offered() && MemoryLimit::read().bytes >= 1 << 30;
    within(STEP_LIMIT, "huge pages", || (may_have_huge_pages(&server) == are_due).then_some(()));
}
