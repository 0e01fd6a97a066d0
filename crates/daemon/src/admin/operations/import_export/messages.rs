//! Imports direct messages.

use conclave_accounts::features::import::archive::ImportedMessage;
use conclave_accounts::features::import::messages::{ImportProgress, MessageBatch, MessageImport};
use conclave_accounts::features::import::offline::OfflineMessages;
use conclave_cluster::delivery::pairs::ImportReply;
use conclave_cluster::unsaved::BUSY_TEXT;
use conclave_node::{Node, ticks};
use conclave_xmpp::BareJid;
use serde::{Deserialize, Serialize};

use super::accounts::with_retries;
use super::rooms::{PartEnd, parse};
use crate::admin::{AdminContext, AdminError, AdminResult, Audit, Operation};

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ImportDirectMessages {
    pub name: String,
    /// That of the account which has matched the file.
    pub generation: u64,
    pub batch: DirectBatch,
}

/// A [`MessageBatch`], with the messages as XML.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DirectBatch {
    None,
    Archive {
        after: String,
        results: String,
        /// Whether this run has sent the account no batch before.
        is_first: bool,
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        is_older: bool,
    },
    /// The stanza ids of messages that the account has already, and that the file retracts.
    Retractions {
        ids: Vec<String>,
    },
    Offline {
        messages: String,
    },
}

/// The fields of [`ImportProgress`], after the request.
#[derive(Serialize, Deserialize, PartialEq, Eq, Debug, Default)]
pub struct DirectImport {
    /// Whether the home has stored the batch.
    pub is_stored: bool,
    pub last: String,
    pub last_time: u64,
    pub is_closed: bool,
    /// The end of the archive's older part; null if there is none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub older: Option<PartEnd>,
    pub is_in_use: bool,
}

impl Operation for ImportDirectMessages {
    fn audit(&self) -> Audit {
        let is_noted = match &self.batch {
            DirectBatch::None => false,
            DirectBatch::Retractions { .. } => true,
            DirectBatch::Archive { is_first, .. } => *is_first,
            DirectBatch::Offline { messages } => !messages.is_empty(),
        };
        Audit::once_in_batch(is_noted, format!("import messages of the account {:?}", self.name))
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<DirectImport> {
        let node = context.node();
        let account = node.accounts.account(&self.name)?;
        let batch = self.batch.parse(&account)?;
        let request = MessageImport { account, generation: self.generation, batch };
        let deleted = || AdminError::absent("the account was deleted during the import");
        if node.accounts.get(&request.account).is_none_or(|present| present.generation != request.generation) {
            return Err(deleted());
        }

        let stored = ask(node, &request).await?;
        let is_stored = stored.is_some();
        let ImportProgress { mark, older, is_in_use } = match stored {
            Some(progress) => progress,
            None => ask(node, &MessageImport { batch: MessageBatch::None, ..request }).await?.ok_or_else(deleted)?,
        };

        let older = (!older.last.is_empty()).then(|| PartEnd { last: older.last.to_string(), time: older.time.0 });
        Ok(DirectImport {
            is_stored,
            last: mark.last.to_string(),
            last_time: mark.time.0,
            is_closed: mark.is_closed,
            older,
            is_in_use,
        })
    }
}

impl DirectBatch {
    fn parse(self, account: &BareJid) -> Result<MessageBatch, AdminError> {
        match self {
            DirectBatch::None => Ok(MessageBatch::None),
            DirectBatch::Archive { after, results, is_older, .. } => {
                let read = |result| ImportedMessage::of_result(account, result).map(|read| ImportedMessage { is_older, ..read });
                let messages = parse(&results)?.into_iter().map(read).collect::<Result<_, _>>().map_err(AdminError::invalid)?;
                Ok(MessageBatch::Archive { after, messages })
            }
            DirectBatch::Retractions { ids } => Ok(MessageBatch::Retractions(ids)),
            DirectBatch::Offline { messages } => {
                let mut offline = OfflineMessages::default();
                for message in parse(&messages)? {
                    offline.push(account, message, ticks::wall_clock()).map_err(AdminError::invalid)?;
                }
                Ok(MessageBatch::Offline(offline.into_messages()))
            }
        }
    }
}

/// `None` if the home declines.
async fn ask(node: &Node, request: &MessageImport) -> Result<Option<ImportProgress>, AdminError> {
    match with_retries(|| node.hub.import_messages(request)).await? {
        ImportReply::Accepted(progress) => Ok(Some(progress)),
        ImportReply::Busy => Err(AdminError::unavailable(BUSY_TEXT)),
        ImportReply::Declined => Ok(None),
    }
}
