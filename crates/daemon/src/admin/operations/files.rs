//! Operations on uploaded files.

use std::time::Duration;

use clap::Args;
use conclave_meta::ApiRight;
use conclave_node::Node;
use conclave_node::sessions::transfers::TransferError;
use conclave_xmpp::Feature;
use conclave_xmpp::upload::LINK_MARK;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;
use tokio::time::timeout;

use super::trash;
use crate::admin::api::calls::{Call, Verb};
use crate::admin::api::schema::FileUrl;
use crate::admin::{AdminContext, AdminError, AdminResult, Audit, Operation, Reason};

/// How long the audit trail waits for the file's uploader. This outlasts a failover.
const LOOKUP_MAX: Duration = Duration::from_secs(5);

#[derive(Args, Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[group(skip)]
pub struct FileDelete {
    /// The URL of the file, as a message has it. The part from `#` on, which may be its key, is not needed
    #[schemars(with = "FileUrl")]
    pub url: String,
    /// Only show the uploader. A message can link the file of another account
    #[arg(long)]
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[schemars(extend("example" = true, "x-logged" = true))]
    pub dry_run: bool,
    /// Erase the file at once. By default, it waits in the trash for `undo_hours`
    #[arg(long)]
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[schemars(extend("example" = false, "x-logged" = true))]
    pub now: bool,
}

#[derive(Serialize, Deserialize)]
pub struct FileDeleted {
    /// The admin socket answers only with this text, for the commands of older versions.
    pub text: String,
    #[serde(skip)]
    file: FileDeletion,
}

#[derive(Default, Serialize, JsonSchema)]
struct FileDeletion {
    /// The name that the uploader gave the file
    name: String,
    /// Its size in bytes
    size: u64,
    /// The account that uploaded it, or the domain of a component
    uploader: String,
    /// False after a dry run
    deleted: bool,
    /// Its id in the trash, if it waits there
    #[serde(skip_serializing_if = "Option::is_none")]
    trash_id: Option<String>,
}

impl Operation for FileDelete {
    fn audit(&self) -> Audit {
        // The URL is a secret, and can carry the key of an encrypted file.
        match (self.dry_run, self.now) {
            (true, _) => Audit::Step("look up a file".to_owned()),
            (false, true) => Audit::Always("delete and erase a file".to_owned()),
            (false, false) => Audit::Always("delete a file".to_owned()),
        }
    }

    async fn sentence(&self, node: &Node) -> Option<String> {
        let described = timeout(LOOKUP_MAX, node.transfers.describe(self.path()?)).await.ok()?;
        let record = described.ok()?;
        Some(format!("{} of {} with {} bytes", self.audit().into_sentence()?, record.owner, record.size))
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<FileDeleted> {
        let path = self.path().ok_or_else(|| AdminError::invalid("the URL of a file ends in /files/ID/NAME"))?;

        let node = context.node();
        let has_trash = node.cluster.meta().borrow().has(Feature::FileTrash);
        let is_final = self.now || node.erasure.period().is_zero();

        let outcome = if self.dry_run {
            node.transfers.describe(path).await.map(|record| (record, None))
        } else if is_final || !has_trash {
            node.transfers.erase(path).await.map(|record| (record, None))
        } else {
            node.transfers.trash(path).await
        };
        let (record, place) = outcome.map_err(|error| {
            let reason = if error == TransferError::Absent { Reason::Absent } else { Reason::Unavailable };
            AdminError { reason, text: error.to_string() }
        })?;

        let file = FileDeletion {
            name: record.name.to_string(),
            size: record.size,
            uploader: record.owner.to_string(),
            deleted: !self.dry_run,
            trash_id: place.map(trash::files::id_of),
        };

        let fate = match &file.trash_id {
            Some(id) => format!("\nit waits in the trash: `conclave trash undo {id}` brings it back"),
            None if file.deleted && !is_final && !has_trash => {
                format!("\nbelow feature level {}, the trash takes no files, so it is erased", Feature::FileTrash.level())
            }
            None => String::new(),
        };
        let verb = if file.deleted { "deleted" } else { "would delete" };
        Ok(FileDeleted { text: format!("{verb} {:?} ({} bytes) of {}{fate}", file.name, file.size, file.uploader), file })
    }
}

impl FileDelete {
    fn path(&self) -> Option<&str> {
        // A path behind these would name another file than the one that the link opens.
        let url = self.url.split(['#', '?']).next()?;
        // Scheme and host do not matter: `files_url` may have changed, and encrypted files have `aesgcm://`.
        url.rsplit_once(LINK_MARK).map(|(_, path)| path)
    }
}

pub(crate) fn calls() -> Vec<Call> {
    vec![
        Call::of::<FileDelete>(Verb::Post, "/files/deletions", ApiRight::Files)
            .named("delete_file", "file delete", "Delete an uploaded file on all nodes, or show who uploaded it")
            .gives_as(
                |deleted, _| deleted.file,
                json!({"name": "rose.png", "size": 52_113, "uploader": "romeo@example.org", "deleted": false}),
            ),
    ]
}
