//! Operations on uploaded files.

use clap::Args;
use conclave_node::Node;
use conclave_node::sessions::transfers::TransferError;
use serde::{Deserialize, Serialize};

use crate::admin::{AdminError, AdminResponse, AdminResult, Reason};

#[derive(Args, Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[group(skip)]
pub struct FileDelete {
    /// The URL of the file, as a message has it
    pub url: String,
}

impl FileDelete {
    pub(crate) async fn run(self, node: &Node) -> AdminResult {
        // Scheme and host do not matter: `files_url` may have changed, and encrypted files have `aesgcm://`.
        let (_, path) =
            self.url.rsplit_once("/files/").ok_or_else(|| AdminError::invalid("the URL of a file ends in /files/ID/NAME"))?;
        let record = node.transfers.delete(path).await.map_err(|error| {
            let reason = if error == TransferError::Absent { Reason::Absent } else { Reason::Unavailable };
            AdminError { reason, text: error.to_string() }
        })?;
        Ok(AdminResponse::Obeyed { text: format!("deleted {:?} ({} bytes) of {}", record.name, record.size, record.owner) })
    }
}
