//! Encodes and decodes the requests that import direct messages, and their answers.

use conclave_accounts::features::import::archive::ArchiveMark;
use conclave_accounts::features::import::messages::{ImportProgress, MessageBatch, MessageImport};
use conclave_xmpp::BareJid;

use super::proto::import_messages::List;
use super::proto::{self, Nothing};
use crate::wire::account_steps::imports::{
    decode_imported, decode_mark, decode_moved, encode_imported, encode_mark, encode_moved,
};

pub(super) fn encode(MessageImport { account, generation, batch }: &MessageImport) -> proto::ImportMessages {
    let (list, messages) = match batch {
        MessageBatch::None => (None, Vec::new()),
        MessageBatch::Archive { after, messages } => {
            (Some(List::ArchiveAfter(after.clone())), messages.iter().map(encode_imported).collect())
        }
        MessageBatch::Offline(messages) => (Some(List::Offline(Nothing {})), messages.iter().map(encode_moved).collect()),
        MessageBatch::Retractions(ids) => (Some(List::Retracted(proto::StanzaIds { ids: ids.clone() })), Vec::new()),
    };
    proto::ImportMessages { account: account.to_string(), generation: *generation, messages, list }
}

pub(super) fn decode(proto::ImportMessages { account, generation, messages, list }: proto::ImportMessages) -> MessageImport {
    let messages = messages.into_iter();
    let batch = match list {
        None => MessageBatch::None,
        Some(List::ArchiveAfter(after)) => MessageBatch::Archive { after, messages: messages.map(decode_imported).collect() },
        Some(List::Offline(_)) => MessageBatch::Offline(messages.map(decode_moved).collect()),
        Some(List::Retracted(retracted)) => MessageBatch::Retractions(retracted.ids),
    };
    MessageImport { account: BareJid::from_stored(&account), generation, batch }
}

pub(super) fn encode_progress(ImportProgress { mark, older, is_in_use }: &ImportProgress) -> proto::ImportProgress {
    let older = (*older != ArchiveMark::default()).then(|| encode_mark(older));
    proto::ImportProgress { mark: Some(encode_mark(mark)), older, is_in_use: *is_in_use }
}

pub(super) fn decode_progress(proto::ImportProgress { mark, older, is_in_use }: proto::ImportProgress) -> ImportProgress {
    ImportProgress { mark: decode_mark(mark.unwrap_or_default()), older: decode_mark(older.unwrap_or_default()), is_in_use }
}
