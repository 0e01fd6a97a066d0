//! Gives a node transparent huge pages only when it is large.
//!
//! They save CPU time, and a killed node closes its ports sooner. But the allocator has a heap for each thread, and one used byte
//! makes 2 MiB resident. That doubles the memory of a small node, and triples it on a machine with many cores.

use std::env;
use std::ffi::c_long;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use conclave_node::telemetry::memory::{MemoryLimit, anonymous_bytes};
use conclave_node::ticks;
use mimalloc::sys::mi_option_allow_thp;
use rustix::thread::{disable_transparent_huge_pages, transparent_huge_pages_are_disabled};
use tracing::debug;

/// With this variable, the allocator alone decides.
const OVERRIDE: &str = "MIMALLOC_ALLOW_THP";

/// Above this much memory, the waste of about 100 MB is a small part of it. A full trash alone takes a node to half of this.
const LARGE_BYTES: u64 = 512 * 1024 * 1024;

/// Under a lower limit, the waste could get the node killed.
const LIMIT_BYTES_MIN: u64 = 2 * LARGE_BYTES;

/// A large node passes `LARGE_BYTES` early in its start, and the rest of the start should profit.
const LOOK: Duration = Duration::from_secs(1);

/// Values of the allocator's option. With both it asks for huge pages, but only with the first it returns parts of them.
const PURGE_SMALL_PAGES: c_long = 1;
const PURGE_HUGE_PAGES: c_long = 2;

/// Whether this module has disabled them. If the node's parent has, they stay off.
static IS_DEFERRED: AtomicBool = AtomicBool::new(false);

/// Call this as early as possible: a huge page stays huge.
pub fn defer() {
    if env::var_os(OVERRIDE).is_some() || transparent_huge_pages_are_disabled() != Ok(false) {
        return;
    }

    if disable_transparent_huge_pages(true).is_ok() {
        mimalloc::option_set(mi_option_allow_thp, PURGE_SMALL_PAGES);
        IS_DEFERRED.store(true, Ordering::Relaxed);
    }
}

/// Undoes [`defer`]. Call this before an `exec`, because the new program would take the flag for its parent's.
pub(super) fn allow() {
    if IS_DEFERRED.swap(false, Ordering::Relaxed) && disable_transparent_huge_pages(false).is_ok() {
        mimalloc::option_set(mi_option_allow_thp, PURGE_HUGE_PAGES);
    }
}

pub(super) async fn allow_when_large() {
    let mut looks = ticks::every(LOOK);
    while IS_DEFERRED.load(Ordering::Relaxed) {
        looks.tick().await;

        if anonymous_bytes() > Some(LARGE_BYTES) && MemoryLimit::read().bytes >= LIMIT_BYTES_MIN {
            debug!("the node has grown, and uses huge pages from now on");
            allow();
        }
    }
}
