//! Operations on uploaded files.

use std::fmt;

use clap::Args;
use conclave_cluster::meta::ApiRight;
use conclave_node::Node;
use conclave_node::sessions::transfers::TransferError;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::admin::{AdminError, Reason};
use crate::http::api::calls::{Call, Verb};
use crate::http::api::schema::FileUrl;
use crate::http::api::work::Work;

#[derive(Args, Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[group(skip)]
pub struct FileDelete {
    /// The URL of the file, as a message has it. The part from `#` on, which may be its key, is not needed
    #[schemars(with = "FileUrl")]
    pub url: String,
    /// Only show the uploader. A message can link the file of another account
    #[arg(long)]
    // Older nodes refuse a request that has this field.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[schemars(extend("example" = true, "x-logged" = true))]
    pub dry_run: bool,
}

#[derive(Serialize, JsonSchema)]
pub struct FileDeletion {
    /// The name that the uploader gave the file
    name: String,
    /// Its size in bytes
    size: u64,
    /// The account that uploaded it, or the domain of a component
    uploader: String,
    /// False after a dry run
    deleted: bool,
}

impl FileDelete {
    pub(crate) async fn run(self, node: &Node) -> Result<FileDeletion, AdminError> {
        // A path behind these would name another file than the one that the link opens.
        let url = self.url.split(['#', '?']).next().unwrap_or_default();
        // Scheme and host do not matter: `files_url` may have changed, and encrypted files have `aesgcm://`.
        let (_, path) =
            url.rsplit_once("/files/").ok_or_else(|| AdminError::invalid("the URL of a file ends in /files/ID/NAME"))?;

        let record = if self.dry_run { node.transfers.describe(path).await } else { node.transfers.delete(path).await };
        let record = record.map_err(|error| {
            let reason = if error == TransferError::Absent { Reason::Absent } else { Reason::Unavailable };
            AdminError { reason, text: error.to_string() }
        })?;
        Ok(FileDeletion {
            name: record.name.to_string(),
            size: record.size,
            uploader: record.owner.to_string(),
            deleted: !self.dry_run,
        })
    }
}

impl fmt::Display for FileDeletion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let verb = if self.deleted { "deleted" } else { "would delete" };
        write!(f, "{verb} {:?} ({} bytes) of {}", self.name, self.size, self.uploader)
    }
}

pub(crate) fn calls() -> Vec<Call> {
    vec![
        Call::new(Verb::Post, "/files/deletions", ApiRight::Files, Work::DeleteFile)
            .named("delete_file", "file delete", "Delete an uploaded file on all nodes, or show who uploaded it")
            .gives::<FileDeletion>(
                json!({"name": "rose.png", "size": 52_113, "uploader": "romeo@example.org", "deleted": false}),
            ),
    ]
}
