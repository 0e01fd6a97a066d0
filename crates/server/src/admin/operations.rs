//! The administrative operations. Each has a request type and a handler. The `calls` functions list the HTTP API endpoints.
//!
//! A request that derives `Args` is also the argument list of its command, so the comments of its fields are help texts. If it
//! derives `JsonSchema`, the HTTP API validates it by that schema, and the comments appear in the OpenAPI document.
//!
//! Lists come in pages. `after` is the key of the last row of the previous page, or `None` for the first page. On the admin
//! socket the field is named `behind`. That name must stay, because commands talk to nodes of other versions.

pub mod account_moves;
pub mod accounts;
pub mod admins;
pub mod affiliations;
pub mod announcements;
pub mod archive;
pub mod audit;
pub mod bans;
pub mod certificate;
pub mod cluster;
pub mod conversations;
pub mod feed;
pub mod files;
pub mod invitation_preview;
pub mod invitations;
pub mod lockouts;
pub mod logins;
pub mod messages;
pub mod mutes;
pub mod names;
pub mod occupants;
pub mod purge;
mod refusals;
pub mod remote_settings;
pub mod removal;
pub mod reports;
pub mod resets;
pub mod room_moves;
pub mod rooms;
pub mod sessions;
pub mod settings;
pub mod suspensions;
pub mod teams;
pub mod tokens;
pub mod undrain;
pub mod upkeep;
pub mod verify;

use std::time::Duration;

use conclave_xmpp::Timestamp;
use tokio::time::timeout;

use super::AdminError;

/// The timeout for a request to the cluster. It allows for a leader election. The command-line client's own timeout is longer.
const ANSWER_MAX: Duration = Duration::from_secs(20);

/// Awaits a cluster request. If the request fails or times out, returns an "unavailable" error.
pub(crate) async fn in_time<T>(request: impl Future<Output = Result<T, String>>) -> Result<T, AdminError> {
    let seconds = ANSWER_MAX.as_secs();
    let late = |_| Err(format!("timed out after {seconds} s waiting for the cluster; the request may still take effect"));
    timeout(ANSWER_MAX, request).await.unwrap_or_else(late).map_err(AdminError::unavailable)
}

fn unix_seconds(time: Timestamp) -> u64 {
    time.0 / 1000
}
