//! How many files and connections this process may have open.

use conclave_node::listening::descriptors::{Purpose, connections_max};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tracing::warn;

/// A lower limit is worth a warning. Every client needs an open file, and the usual limit of 1024 is soon reached.
const ENOUGH: u64 = 65_536;

/// Raises the limit as far as this process may, and warns if that is not enough for many clients.
pub fn raise() {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let raised = match setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum }) {
        Ok(()) => maximum,
        // Some systems allow less than they say. Then the limit stays as it was.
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
