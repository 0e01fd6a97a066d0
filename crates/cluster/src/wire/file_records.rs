//! The records of files, and the requests about them (`proto/file_records.proto`).

use conclave_accounts::AccountStep;
use conclave_accounts::files::{
    FileAction, FileContent, FileId, FileLink, FileRecord, FileStage, LinkChange, MessageKey, TrashCause, TrashedFile,
};
use conclave_meta::Undecodable;
use conclave_xmpp::{BareJid, Timestamp};

use super::Decoded;
use crate::delivery::answer::HomeReply;
use crate::delivery::request::RequestKind;
use crate::delivery::trash::{TrashedFileRow, WantedFiles};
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
        FileAction::Trash => Action::Trash(Nothing {}),
        FileAction::Restore => Action::Restore(Nothing {}),
        FileAction::End => Action::End(Nothing {}),
        FileAction::Forget => Action::Forget(Nothing {}),
    };
    proto::Request { id: id.0.into(), action: Some(action) }
}

pub(super) fn decode_request(request: proto::Request) -> Decoded<RequestKind> {
    let action = match request.action.ok_or_else(|| Undecodable::lacks("a known action on a file"))? {
        Action::Find(_) => FileAction::Find,
        Action::Store(content) => FileAction::Store(decode_content(content)?),
        Action::Trash(_) => FileAction::Trash,
        Action::Restore(_) => FileAction::Restore,
        Action::End(_) => FileAction::End,
        Action::Forget(_) => FileAction::Forget,
    };
    Ok(RequestKind::File(decode_id(&request.id)?, action))
}

pub(super) fn encode_answer(record: Option<&FileRecord>) -> proto::Answer {
    proto::Answer { record: record.map(encode_record) }
}

pub(super) fn decode_answer(answer: proto::Answer) -> HomeReply {
    answer.record.map(|record| decode_record(record).map(Box::new)).transpose().map_or(HomeReply::Unreadable, HomeReply::File)
}

pub(super) fn encode_link(FileLink { file, message, change }: &FileLink) -> proto::Link {
    let change = match change {
        LinkChange::Added => proto::LinkChange::Added,
        LinkChange::Retracted => proto::LinkChange::Retracted,
        LinkChange::Moderated => proto::LinkChange::Moderated,
    };
    proto::Link { id: file.0.into(), digest: message.digest, has_id: message.has_id, change: change.into() }
}

pub(super) fn decode_link(link: &proto::Link) -> Decoded<FileLink> {
    let change = match link.change.try_into().map_err(|_| Undecodable::lacks("a known change of a link"))? {
        proto::LinkChange::Added => LinkChange::Added,
        proto::LinkChange::Retracted => LinkChange::Retracted,
        proto::LinkChange::Moderated => LinkChange::Moderated,
    };
    Ok(FileLink { file: decode_id(&link.id)?, message: MessageKey { digest: link.digest, has_id: link.has_id }, change })
}

pub(super) fn encode_wanted(WantedFiles { first: (epoch, entry), name }: &WantedFiles) -> proto::Wanted {
    proto::Wanted { epoch: *epoch, entry: *entry, name: name.clone() }
}

pub(super) fn decode_wanted(proto::Wanted { epoch, entry, name }: proto::Wanted) -> RequestKind {
    RequestKind::TrashedFiles(WantedFiles { first: (epoch, entry), name })
}

pub(super) fn encode_lines(lines: &[TrashedFileRow]) -> proto::Lines {
    let encode = |line: &TrashedFileRow| proto::Line {
        id: line.id.0.into(),
        record: Some(encode_record(&line.record)),
        left_ms: line.left_ms,
    };
    proto::Lines { lines: lines.iter().map(encode).collect() }
}

pub(super) fn decode_lines(lines: proto::Lines) -> Decoded<Vec<TrashedFileRow>> {
    let decode = |proto::Line { id, record, left_ms }| {
        let record = decode_record(record.ok_or_else(|| Undecodable::lacks("the record of a file"))?)?;
        Ok(TrashedFileRow { id: decode_id(&id)?, record, left_ms })
    };
    lines.lines.into_iter().map(decode).collect()
}

fn encode_record(record: &FileRecord) -> proto::Record {
    let FileRecord { slot: (epoch, entry), login_version, size, since, .. } = *record;
    let stage = Some(match record.stage {
        FileStage::Slot => Stage::Slot(Nothing {}),
        FileStage::Stored(content) => Stage::Stored(encode_content(content)),
        FileStage::Ended => Stage::Ended(Nothing {}),
    });
    let (owner, name, media_type) = (record.owner.to_string(), record.name.to_string(), record.media_type.to_string());
    let links = record.links.as_ref().map(|links| proto::Links { digests: links.to_vec() });
    let trashed = record.trashed.map(encode_trashed);
    proto::Record { owner, login_version, epoch, entry, size, name, media_type, since, stage, links, trashed }
}

fn decode_record(record: proto::Record) -> Decoded<FileRecord> {
    let proto::Record { owner, login_version, epoch, entry, size, name, media_type, since, stage, links, trashed } = record;
    let stage = match stage.ok_or_else(|| Undecodable::lacks("a known stage of a file"))? {
        Stage::Slot(_) => FileStage::Slot,
        Stage::Stored(content) => FileStage::Stored(decode_content(content)?),
        Stage::Ended(_) => FileStage::Ended,
    };
    let (owner, name, media_type) = (BareJid::from_stored(&owner), name.into(), media_type.into());
    let links = links.map(|links| links.digests.into());
    let trashed = trashed.filter(|_| matches!(stage, FileStage::Stored(_))).map(decode_trashed).transpose()?;
    Ok(FileRecord { owner, login_version, slot: (epoch, entry), size, name, media_type, stage, since, links, trashed })
}

fn encode_trashed(TrashedFile { since, time, cause }: TrashedFile) -> proto::Trashed {
    let cause = match cause {
        TrashCause::Retracted => proto::TrashCause::Retracted,
        TrashCause::Moderated => proto::TrashCause::Moderated,
        TrashCause::Deleted => proto::TrashCause::Deleted,
    };
    proto::Trashed { since, time_ms: time.0, cause: cause.into() }
}

fn decode_trashed(proto::Trashed { since, time_ms, cause }: proto::Trashed) -> Decoded<TrashedFile> {
    let cause = match cause.try_into().map_err(|_| Undecodable::lacks("a known cause for a file in the trash"))? {
        proto::TrashCause::Retracted => TrashCause::Retracted,
        proto::TrashCause::Moderated => TrashCause::Moderated,
        proto::TrashCause::Deleted => TrashCause::Deleted,
    };
    Ok(TrashedFile { since, time: Timestamp(time_ms), cause })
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
