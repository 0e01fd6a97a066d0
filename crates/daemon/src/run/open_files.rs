//! How many files and connections this process may have open.

use conclave_node::listeners::descriptors::{Purpose, connections_max};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tracing::warn;

/// An open file limit below this causes a warning. Every client needs a descriptor, and the usual limit of 1024 is soon reached.
const ENOUGH: u64 = 65_536;

/// Raises the soft limit to the hard limit, and warns if that is not enough for many clients.
pub fn raise() {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let raised = match setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum }) {
        Ok(()) => maximum,
        // Some systems report a higher hard limit than they allow. The soft limit then stays unchanged.
        Err(_) => current,
    };
    if let Some(limit) = raised.filter(|limit| *limit < ENOUGH) {
        let clients = connections_max(Purpose::Client);
        warn!(
            "the open file limit is {limit}, so only about {clients} clients can connect; for more, raise it to {ENOUGH} \
             (LimitNOFILE= in a systemd unit, ulimit -n in a shell)"
        );
    }
}
