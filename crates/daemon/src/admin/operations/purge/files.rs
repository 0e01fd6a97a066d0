//! Puts those files of a purged sender into the trash that would outlast their messages, because nobody has counted their links.

use conclave_accounts::files::FileId;
use conclave_node::Node;
use conclave_node::sessions::transfers::TransferError;
use conclave_xmpp::{BareJid, Feature};

use crate::admin::AdminError;
use crate::admin::message_json::MessageJson;
use crate::admin::operations::trash;

/// Returns the ids in the trash. Call this before the retraction: afterwards no retry would find the links.
pub(super) async fn trash_uncounted(message: &MessageJson, node: &Node) -> Result<Vec<String>, AdminError> {
    let mut trashed = Vec::new();
    let sender = message.jid.as_deref().map(BareJid::from_stored);
    if !node.hub.service().has(Feature::FileTrash) {
        return Ok(trashed);
    }

    let text = [&message.body, &message.xml].map(|part| part.as_deref().unwrap_or_default()).join(" ");
    for file in FileId::linked_in(text.as_bytes()) {
        let path = format!("{file}/");
        let record = match node.transfers.describe(&path).await {
            Err(TransferError::Absent) => continue,
            described => described.map_err(unavailable)?,
        };

        if record.links.is_none() && record.is_in_use() && Some(&record.owner) == sender.as_ref() {
            let (_, place) = node.transfers.trash(&path).await.map_err(unavailable)?;
            trashed.extend(place.map(trash::files::id_of));
        }
    }
    Ok(trashed)
}

fn unavailable(cause: TransferError) -> AdminError {
    AdminError::unavailable(format!("cannot reach a file that the sender has linked: {cause}"))
}
