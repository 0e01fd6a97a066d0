//! Administration of a running node through a Unix socket: each request and each response is one line of JSON.
//!
//! The socket is in the node's directory, and only the node's user can open it. A program that can open it may do everything.
//! `api` offers the same operations over HTTP.

pub mod addresses;
pub(crate) mod api;
pub(crate) mod archive_limit;
pub mod backup;
pub mod call;
pub(crate) mod changes;
pub mod client;
pub mod cluster;
mod cluster_of_node;
pub(crate) mod disk_pressure;
mod effect;
mod error;
pub mod events;
mod feed;
pub mod identity;
pub(crate) mod listener;
pub mod message_json;
pub mod node_states;
mod operation;
pub mod operations;
mod outputs;
pub mod pages;
mod prefix;
mod protocol;
pub mod room_actions;
pub mod rooms;
mod rooms_of_node;
pub mod safe_stop;
pub mod startup;
#[cfg(test)]
mod tests;
pub(crate) mod trash_expiry;
mod upgrade;

use std::path::{Path, PathBuf};
use std::time::Duration;

pub(crate) use changes::Audit;
pub use effect::Effect;
pub use error::{AdminError, AdminResult, Reason};
pub use feed::event_json::EventJson;
pub(crate) use operation::Query;
pub use operation::{AdminContext, Operation, Request, Target};
pub use operations::AdminRequest;
pub use operations::upkeep::NodeStatus;
pub use outputs::{Accepted, Done, Exported, NewToken, Obeyed, RoomChanged};
pub use pages::Page;
pub use protocol::{Line, Refusal, Response, SocketRequest};

/// How long a shard may be without a home before that affects this node's readiness. A normal handover or failover takes less
/// time.
pub const PAUSE_MAX: Duration = Duration::from_secs(3);

/// The size limit of a request on the admin socket.
pub const LINE_BYTES_MAX: usize = 64 * 1024;

/// The size limit of a request whose name begins with `import_`. It can hold all affiliations of a room, or all data of an account.
pub const IMPORT_BYTES_MAX: usize = 16 * 1024 * 1024;

/// The size limit of a request with a spreadsheet of people. A row of a directory's export has up to 500 bytes.
pub const SHEET_BYTES_MAX: usize = 512 * 1024;

/// The size limit of a response on the admin socket, large enough for the status of a cluster with 1024 shards.
pub const ANSWER_BYTES_MAX: usize = 1024 * 1024;

/// The maximum number of accounts or sessions in one page. A page of accounts fits into `ANSWER_BYTES_MAX` even with the longest
/// names.
pub const LIST_MAX: usize = 200;

/// The path of the admin socket in a node's data directory.
pub fn socket(directory: &Path) -> PathBuf {
    directory.join("admin.sock")
}
