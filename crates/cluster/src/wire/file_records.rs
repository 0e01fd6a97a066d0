//! The records of files, and the requests about them (`proto/file_records.proto`).

use conclave_accounts::AccountStep;
use conclave_accounts::files::{FileAction, FileContent, FileId, FileRecord, FileStage};
use conclave_xmpp::BareJid;

use super::{Decoded, Undecodable};
use crate::delivery::answer::Verdict;
use crate::delivery::request::RequestKind;
use v1::{self as proto, Nothing, record::Stage, request::Action};

/// The code of the files that import `file_records.proto` uses this name.
#[allow(missing_docs)]
pub(super) mod v1 {
    include!(concat!(env!("OUT_DIR"), "/conclave.file_records.v1.rs"));
}

pub(super) fn encode_change(id: &FileId, record: Option<&FileRecord>) -> proto::Change {
    proto::Change { id: id.0.into(), record: record.map(encode_record) }
}

pub(super) fn decode_change(change: proto::Change) -> Decoded<AccountStep> {
    Ok(AccountStep::File(decode_id(&change.id)?, change.record.map(decode_record).transpose()?))
}

pub(super) fn encode_request(id: &FileId, action: FileAction) -> proto::Request {
    let action = match action {
        FileAction::Find => Action::Find(Nothing {}),
        FileAction::Store(content) => Action::Store(encode_content(content)),
        FileAction::End => Action::End(Nothing {}),
        FileAction::Forget => Action::Forget(Nothing {}),
    };
    proto::Request { id: id.0.into(), action: Some(action) }
}

pub(super) fn decode_request(request: proto::Request) -> Decoded<RequestKind> {
    let action = match request.action.ok_or_else(|| Undecodable::lacks("a known action on a file"))? {
        Action::Find(_) => FileAction::Find,
        Action::Store(content) => FileAction::Store(decode_content(content)?),
        Action::End(_) => FileAction::End,
        Action::Forget(_) => FileAction::Forget,
    };
    Ok(RequestKind::File(decode_id(&request.id)?, action))
}

pub(super) fn encode_answer(record: Option<&FileRecord>) -> proto::Answer {
    proto::Answer { record: record.map(encode_record) }
}

pub(super) fn decode_answer(answer: proto::Answer) -> Verdict {
    answer.record.map(|record| decode_record(record).map(Box::new)).transpose().map_or(Verdict::Unreadable, Verdict::File)
}

fn encode_record(record: &FileRecord) -> proto::Record {
    let FileRecord { slot: (epoch, entry), login_version, size, since, .. } = *record;
    let stage = Some(match record.stage {
        FileStage::Slot => Stage::Slot(Nothing {}),
        FileStage::Stored(content) => Stage::Stored(encode_content(content)),
        FileStage::Ended => Stage::Ended(Nothing {}),
    });
    let (owner, name, media_type) = (record.owner.to_string(), record.name.to_string(), record.media_type.to_string());
    proto::Record { owner, login_version, epoch, entry, size, name, media_type, since, stage }
}

fn decode_record(record: proto::Record) -> Decoded<FileRecord> {
    let proto::Record { owner, login_version, epoch, entry, size, name, media_type, since, stage } = record;
    let stage = match stage.ok_or_else(|| Undecodable::lacks("a known stage of a file"))? {
        Stage::Slot(_) => FileStage::Slot,
        Stage::Stored(content) => FileStage::Stored(decode_content(content)?),
        Stage::Ended(_) => FileStage::Ended,
    };
    let (owner, name, media_type) = (BareJid::from_stored(&owner), name.into(), media_type.into());
    Ok(FileRecord { owner, login_version, slot: (epoch, entry), size, name, media_type, stage, since })
}

fn encode_content(FileContent { hash, is_in_bucket }: FileContent) -> proto::Content {
    proto::Content { hash: hash.into(), is_in_bucket }
}

fn decode_content(proto::Content { hash, is_in_bucket }: proto::Content) -> Decoded<FileContent> {
    Ok(FileContent { hash: hash.try_into().map_err(|_| Undecodable::lacks("the hash of a file"))?, is_in_bucket })
}

fn decode_id(id: &[u8]) -> Decoded<FileId> {
    id.try_into().map(FileId).map_err(|_| Undecodable::lacks("the id of a file"))
}
