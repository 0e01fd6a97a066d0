//! Encodes the records of files for the state store: `file/` and the id.

use conclave_accounts::AccountStep;
use conclave_accounts::files::{FileId, FileRecord, FileRecords};
use conclave_meta::{RecordChange, StoredPair};

use crate::wire::account_steps;

pub(super) const PREFIX: &[u8] = b"file/";

/// The file in a record of a shard's state; `None` for other kinds of record.
pub fn file_in(key: &[u8], value: &[u8]) -> Option<(FileId, FileRecord)> {
    key.strip_prefix(PREFIX)?;
    let AccountStep::File(id, record) = account_steps::decode(value).ok()?.pop()? else { return None };
    Some((id, record?))
}

/// All records. The iterator encodes them lazily.
pub(super) fn records(files: FileRecords) -> impl Iterator<Item = StoredPair> + Send {
    let all = std::iter::once(files).flat_map(|files| changes(&FileRecords::default(), &files));
    all.filter_map(|(key, value)| Some((key, value?)))
}

pub(super) fn changes(before: &FileRecords, after: &FileRecords) -> impl Iterator<Item = RecordChange> + use<> {
    before.changes_to(after).into_iter().map(|(id, record)| {
        ([PREFIX, &id.0].concat(), record.is_some().then(|| account_steps::encode(&[AccountStep::File(id, record)])))
    })
}
