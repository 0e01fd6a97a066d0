//! The edits of shared ban lists.

use conclave_muc::ban_lists::BanHash;

use super::proto;
use crate::wire::Decoded;
use crate::{BanListEdit, Undecodable};

pub(super) fn encode(edit: &BanListEdit) -> proto::BanListEdit {
    let BanListEdit { list, revision, added, removed } = edit;
    proto::BanListEdit { list: list.clone(), revision: *revision, added: added.concat(), removed: removed.concat() }
}

pub(super) fn decode(edit: proto::BanListEdit) -> Decoded<BanListEdit> {
    let proto::BanListEdit { list, revision, added, removed } = edit;
    Ok(BanListEdit { list, revision, added: hashes(&added)?, removed: hashes(&removed)? })
}

fn hashes(bytes: &[u8]) -> Decoded<Vec<BanHash>> {
    let (hashes, rest) = bytes.as_chunks();
    if rest.is_empty() { Ok(hashes.to_vec()) } else { Err(Undecodable::lacks("whole hashes")) }
}
