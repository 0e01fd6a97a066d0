//! Entries of a shard's log as bytes (`proto/log.proto`). The generated types never leave this module.

mod change;
mod configuration;
mod invitations;
mod items;
mod join_requests;
mod looks;
mod trimming;

use conclave_meta::{FEATURE_LEVEL, Incarnation, Undecodable};
use conclave_muc::{Change, ClockTime, Origin};
use conclave_xmpp::{Attachment, BareJid, Feature, Session, Timestamp};
use prost::Message;

use crate::shard::entry::{ShardChange, ShardEntry, TrashChange};
use crate::wire::{Decoded, account_steps, events, full_jid, sessions};
use change::{decode_change, encode_change};
pub(super) use configuration::{decode_config, encode_config};
pub(super) use invitations::{decode_invited, decode_token, encode_invited, encode_token};
pub(super) use join_requests::{decode_join_request, decode_outcome, encode_join_request};
pub(super) use trimming::{decode_trimming, encode_trimming};

#[allow(missing_docs)]
mod proto {
    include!(concat!(env!("OUT_DIR"), "/conclave.log.v1.rs"));
}

fn lacks(what: &str) -> Undecodable {
    Undecodable::lacks(what)
}

/// Encodes a log entry for a cluster at feature level `level`. Fields of later levels are left out, because older replicas would
/// drop them and then diverge from newer replicas.
pub fn encode(entry: &ShardEntry, level: u32) -> Vec<u8> {
    use proto::entry::Change as To;
    let (mut room, mut from) = (String::new(), None);
    let mut trashed = 0;
    let change = match &entry.change {
        &ShardChange::Activate { home, activation, rewinds, packs } => {
            To::Activate(proto::Activate { node: home.node, incarnation: home.number, office: activation, rewinds, packs })
        }
        ShardChange::Room { room: jid, origin, change } => {
            (room, from) = (jid.to_string(), origin.as_ref());
            encode_change(change, level)
        }
        ShardChange::BackendSettings(settings) => To::BackendSettings(events::encode_settings(settings)),
        ShardChange::TeamRevision(revision) => To::TeamRevision(*revision),
        ShardChange::Trash(TrashChange::Restore(id)) => To::RestoreRoom(*id),
        ShardChange::Trash(TrashChange::Erase(ids)) => To::EraseRooms(proto::Erase { ids: ids.clone() }),
        ShardChange::Trash(TrashChange::EraseKept(jid)) => To::EraseKeptArchive(jid.to_string()),
        ShardChange::Trash(TrashChange::Edit { id, room: jid, change }) => {
            (room, trashed) = (jid.to_string(), *id);
            encode_change(change, level)
        }
        ShardChange::Pack { up_to } => To::Pack(proto::Pack { up_to: up_to.as_ref().map(BareJid::to_string) }),
        ShardChange::Ended(attachment) => To::Ended(attachment.0),
        ShardChange::Lost(attachment) => To::Lost(attachment.0),
        ShardChange::Moved { from, to } => To::Moved(proto::Moved { from: from.0, to: to.0 }),
        ShardChange::Resumed { session: resumed, attachment, moves, is_lasting } => To::Resumed(proto::Resumed {
            session: Some(session(resumed)),
            attachment: attachment.0,
            moves: *moves,
            is_lasting: *is_lasting,
        }),
        ShardChange::User { origin, to, stanza } => {
            from = Some(origin);
            To::User(proto::UserStanza { stanza: stanza.clone(), to: to.iter().map(session).collect() })
        }
        ShardChange::Account { origin, steps } => {
            from = origin.as_ref();
            To::Account(account_steps::encode(steps))
        }
        ShardChange::Session { origin, change } => {
            from = origin.as_ref();
            To::Session(sessions::encode_change(change))
        }
    };
    proto::Entry {
        time_ms: entry.time.0,
        clock_ms: entry.clock.0,
        epoch: entry.epoch,
        number: entry.number,
        acknowledged: entry.acknowledged,
        notes_use: entry.notes_use,
        archives: entry.archives,
        resumes: entry.resumes,
        tombstone_delay_ms: entry.tombstone_delay_ms,
        drops_events: entry.drops_events,
        trashes: entry.trashes,
        trashes_temporary: entry.trashes_temporary && Feature::TemporaryTrash.exists_at(level),
        forgets_answered: entry.forgets_answered,
        dates_members: entry.dates_members && Feature::MembershipDates.exists_at(level),
        trashed,
        room,
        origin: from.map(encode_origin),
        change: Some(change),
    }
    .encode_to_vec()
}

/// Returns `change` as replicas will decode it from the log at feature level `level`. The speculative room must
/// not have fields of higher levels, such as `Retracted::imported_at`, which the rules set at any level.
pub(crate) fn as_logged(change: Change, room: &BareJid, level: u32) -> Change {
    if level >= FEATURE_LEVEL {
        return change;
    }
    decode_change(encode_change(&change, level), room).unwrap_or(change)
}

/// Reads an entry from the log.
pub fn decode(bytes: &[u8]) -> Decoded<ShardEntry> {
    use proto::entry::Change as From;
    let entry = proto::Entry::decode(bytes).map_err(Undecodable::garbled)?;
    let origin = entry.origin.map(decode_origin).transpose()?;
    let change = match entry.change.ok_or_else(|| lacks("its change"))? {
        From::Activate(activate) => ShardChange::Activate {
            home: Incarnation { node: activate.node, number: activate.incarnation },
            activation: activate.office,
            rewinds: activate.rewinds,
            packs: activate.packs,
        },
        From::BackendSettings(settings) => ShardChange::BackendSettings(events::decode_settings(&settings)?),
        From::TeamRevision(revision) => ShardChange::TeamRevision(revision),
        From::RestoreRoom(id) => ShardChange::Trash(TrashChange::Restore(id)),
        From::EraseRooms(erase) => ShardChange::Trash(TrashChange::Erase(erase.ids)),
        From::EraseKeptArchive(jid) => ShardChange::Trash(TrashChange::EraseKept(BareJid::from_stored(&jid))),
        From::Pack(pack) => ShardChange::Pack { up_to: pack.up_to.as_deref().map(BareJid::from_stored) },
        From::Ended(attachment) => ShardChange::Ended(Attachment(attachment)),
        From::Lost(attachment) => ShardChange::Lost(Attachment(attachment)),
        From::Moved(moved) => ShardChange::Moved { from: Attachment(moved.from), to: Attachment(moved.to) },
        From::Resumed(proto::Resumed { session, attachment, moves, is_lasting }) => {
            ShardChange::Resumed { session: read_session(session)?, attachment: Attachment(attachment), moves, is_lasting }
        }
        From::User(user) => ShardChange::User {
            origin: origin.ok_or_else(|| lacks("the sender of a stanza"))?,
            to: user.to.into_iter().map(|to| read_session(Some(to))).collect::<Decoded<_>>()?,
            stanza: user.stanza,
        },
        From::Account(steps) => ShardChange::Account { origin, steps: account_steps::decode(&steps)? },
        From::Session(change) => ShardChange::Session { origin, change: sessions::decode_change(&change)? },
        change => {
            let room = BareJid::from_stored(&entry.room);
            let change = decode_change(change, &room)?;
            match entry.trashed {
                0 => ShardChange::Room { room, origin, change },
                id => ShardChange::Trash(TrashChange::Edit { id, room, change: change.into() }),
            }
        }
    };
    Ok(ShardEntry {
        time: Timestamp(entry.time_ms),
        clock: ClockTime(entry.clock_ms),
        epoch: entry.epoch,
        number: entry.number,
        acknowledged: entry.acknowledged,
        notes_use: entry.notes_use,
        archives: entry.archives,
        resumes: entry.resumes,
        tombstone_delay_ms: entry.tombstone_delay_ms,
        drops_events: entry.drops_events,
        trashes: entry.trashes,
        trashes_temporary: entry.trashes_temporary,
        forgets_answered: entry.forgets_answered,
        dates_members: entry.dates_members,
        change,
    })
}

fn encode_origin(origin: &Origin) -> proto::Origin {
    proto::Origin {
        session: Some(session(&origin.session)),
        number: origin.number,
        iq: origin.iq.as_ref().map(ToString::to_string),
        attachment: origin.attachment.0,
        floor: origin.floor,
        presence: origin.presence.as_ref().map(ToString::to_string),
    }
}

fn decode_origin(origin: proto::Origin) -> Decoded<Origin> {
    let session = read_session(origin.session)?;
    let (attachment, floor) = (Attachment(origin.attachment), origin.floor);
    let (iq, presence) = (origin.iq.map(Into::into), origin.presence.map(Into::into));
    Ok(Origin { session, attachment, number: origin.number, floor, iq, presence })
}

fn session(session: &Session) -> proto::Session {
    proto::Session { jid: session.jid.to_string(), id: session.id }
}

fn read_session(session: Option<proto::Session>) -> Decoded<Session> {
    let session = session.ok_or_else(|| lacks("a session"))?;
    Ok(Session { jid: full_jid(&session.jid)?, id: session.id })
}
