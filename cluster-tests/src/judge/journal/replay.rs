//! Turns the entries of a shard's log, which are bytes, into lines of the journal.

use std::collections::BTreeMap;

use conclave_cluster::shard::entry::{ShardChange, ShardEntry};
use conclave_cluster::wire::log;
use conclave_cluster::{Frame, Shard};
use conclave_meta::{Incarnation, Undecodable};
use conclave_muc::archive::Archived;
use conclave_muc::change::{Invitations, Item, Moderation, Said};
use conclave_muc::{Change, Effect, Role, RoomConfig, SeatChange, What};
use conclave_xmpp::{Attachment, Fragment, Timestamp, ns, stanza_text};

use super::checkpoints::Checkpoint;
use super::{Deed, LoggedEntry, NewRank};
use crate::judge::ChosenSettings;

/// Applies the log of one shard from its first entry on, or from a checkpoint.
pub struct Replay {
    shard: u16,
    applied: Shard,
    /// What the entries so far have changed in the archive.
    pub archived: Vec<Archived>,
}

impl Replay {
    pub fn new(shard: u16) -> Replay {
        Replay { shard, applied: Shard::default(), archived: Vec::new() }
    }

    pub fn after(shard: u16, checkpoint: &Checkpoint) -> Result<Replay, Undecodable> {
        let applied = Shard::read(Some(checkpoint.index), &checkpoint.pairs)?;
        Ok(Replay { shard, applied, archived: Vec::new() })
    }

    /// Takes the next entry. Raft's own entries have no bytes, and make no line.
    pub fn take(&mut self, index: u64, bytes: Option<&[u8]>) -> Result<Option<LoggedEntry>, Undecodable> {
        let Some(bytes) = bytes else {
            self.applied.pass(index);
            return Ok(None);
        };
        let entry = log::decode(bytes)?;
        let applied = self.applied.apply(index, &entry);
        self.archived.extend(applied.archived);
        let left = applied.frame.as_deref().map(left).unwrap_or_default();
        // A void entry sends no message, so its index stands in for the stanza id.
        let stanza_id = applied.frame.as_deref().and_then(stanza_id).unwrap_or_else(|| format!("{index:016x}"));
        Ok(Some(self.line(index, &entry, applied.void, left, &stanza_id)))
    }

    fn line(&self, index: u64, entry: &ShardEntry, void: bool, left: Vec<(String, String)>, stanza_id: &str) -> LoggedEntry {
        let Timestamp(milliseconds) = entry.time;
        let origin = match &entry.change {
            ShardChange::Room { origin, .. } | ShardChange::Session { origin, .. } => origin.as_ref(),
            ShardChange::User { origin, .. } => Some(origin),
            _ => None,
        };
        LoggedEntry {
            shard: self.shard,
            index,
            epoch: entry.epoch,
            void,
            time: milliseconds,
            room: match &entry.change {
                ShardChange::Room { room, .. } => Some(room.to_string()),
                _ => None,
            },
            by: origin.map(|origin| origin.session.jid.to_string()),
            origin: origin.map(|origin| (origin.session.id, origin.number)),
            via: origin.map(|origin| life(origin.attachment)),
            left,
            deed: deed(stanza_id, origin.and_then(|origin| origin.iq.as_deref()), &entry.change),
        }
    }
}

/// The room and the full JID of each session that has lost its seat.
fn left(frame: &Frame) -> Vec<(String, String)> {
    let routed = frame.sections.iter().flat_map(|section| section.effects.iter().map(|routed| (&section.room, &routed.effect)));
    let left = routed.filter_map(|(room, effect)| match effect {
        Effect::Seat(SeatChange::Left(jid)) => Some((room.to_string(), jid.to_string())),
        _ => None,
    });
    left.collect()
}

/// The stanza id of the message that an entry sends to all.
fn stanza_id(frame: &Frame) -> Option<String> {
    frame.sections.iter().flat_map(|section| &section.effects).find_map(|routed| match &routed.effect {
        Effect::Send { what: What::Message { message, delayed: false }, .. } => Some(message.stanza_id.to_string()),
        _ => None,
    })
}

/// `iq` is the id of the request, if it was an IQ.
fn deed(stanza_id: &str, iq: Option<&str>, change: &ShardChange) -> Deed {
    match change {
        ShardChange::Activate { home, .. } => Deed::Activate { node: home.node, incarnation: home.number },
        ShardChange::Room { change, .. } => deed_in_room(stanza_id, iq, change),
        ShardChange::Ended(attachment) => detach(*attachment),
        ShardChange::Lost(attachment) => lost(*attachment),
        ShardChange::Moved { from, to } => Deed::Moved { from: life(*from), to: life(*to) },
        ShardChange::Resumed { session, attachment, .. } => reattach(session.id, *attachment),
        ShardChange::BackendSettings(settings) => Deed::BackendSettings { settings: ChosenSettings::of(settings) },
        ShardChange::TeamRevision(_) => other("team revision"),
        ShardChange::Trash(_) => other("trash"),
        ShardChange::Pack { .. } => other("pack"),
        ShardChange::User { .. } => other("user"),
        ShardChange::Session { .. } => other("session"),
        ShardChange::Account { .. } => other("account"),
    }
}

fn other(what: &str) -> Deed {
    Deed::Other { what: what.to_owned() }
}

/// The node, and its incarnation.
fn life(attachment: Attachment) -> (u32, u32) {
    let Incarnation { node, number } = Incarnation::of(attachment);
    (node, number)
}

fn detach(attachment: Attachment) -> Deed {
    let (node, incarnation) = life(attachment);
    Deed::Detach { node, incarnation }
}

fn reattach(session: u64, attachment: Attachment) -> Deed {
    let (node, incarnation) = life(attachment);
    Deed::Reattach { session, node, incarnation }
}

fn lost(attachment: Attachment) -> Deed {
    let (node, incarnation) = life(attachment);
    Deed::Lost { node, incarnation }
}

fn deed_in_room(stanza_id: &str, iq: Option<&str>, change: &Change) -> Deed {
    match change {
        Change::Join(join) => Deed::Join {
            jid: join.seat.session.jid.to_string(),
            nick: join.nick.to_string(),
            role: join.role.as_str().to_owned(),
            creates: join.creation.is_some(),
            fields: join.creation.as_ref().map(|creation| fields(&creation.config)).unwrap_or_default(),
            replaces: join.replaces.as_ref().map(ToString::to_string),
        },
        Change::Leave(leave) => Deed::Leave { jid: leave.session.jid.to_string(), expired: false, since: None },
        Change::Expire { session, since } => Deed::Leave { jid: session.jid.to_string(), expired: true, since: Some(*since) },
        Change::Presence(seat) => Deed::Presence { jid: seat.session.jid.to_string() },
        Change::Rename(rename) => {
            Deed::Rename { jid: rename.seat.session.jid.to_string(), from: rename.from.to_string(), to: rename.to.to_string() }
        }
        Change::Message(said) => message(stanza_id, said, None),
        Change::Subject { said, text } => message(stanza_id, said, Some(text.clone())),
        // Programs make these through the API, and no traffic of the runs does.
        Change::Announce(_) => other("announce"),
        Change::Create(_) => other("create"),
        // No run lasts for days.
        Change::TrimHistory(_) | Change::Trim(_) => other("trim"),
        Change::Import(_) | Change::ImportSubject(_) | Change::ImportDates(_) => other("import"),
        Change::Retract(retraction) => Deed::Retract {
            stanza_id: stanza_id.to_owned(),
            send: iq.map(str::to_owned),
            nick: retraction.by.as_ref().map(ToString::to_string).unwrap_or_default(),
            id: retraction.id.to_string(),
        },
        // No traffic of the runs invites by tokens.
        Change::Admit(_) | Change::Token(_) => other("token"),
        Change::Private(private) => Deed::Whisper {
            send: private.id.as_ref().map(ToString::to_string),
            from: private.from.to_string(),
            to: private.to.to_string(),
            body: body(&private.content),
        },
        // No traffic of the runs asks for a loss of voice that ends.
        Change::Unmute(_) => other("unmute"),
        Change::Moderate(Moderation { items, .. }) | Change::Reaffirm(items) => {
            Deed::Moderate { items: items.iter().flat_map(standing).collect() }
        }
        Change::Invite(Invitations { memberships: Some(memberships), .. }) => {
            Deed::Moderate { items: memberships.items.iter().flat_map(standing).collect() }
        }
        Change::Invite(_) => other("invite"),
        // No traffic of the runs asks to join.
        Change::Request(_) => other("request"),
        Change::Register { jid, nick, .. } => Deed::Register { jid: jid.to_string(), nick: nick.to_string() },
        Change::Unregister { jid } => Deed::Unregister { jid: jid.to_string() },
        Change::Configure(configuration) => Deed::Configure {
            removed: configuration.removed.iter().map(ToString::to_string).collect(),
            roles: configuration.roles.iter().map(|(nick, role)| (nick.to_string(), role.as_str().to_owned())).collect(),
            fields: fields(&configuration.config),
        },
        Change::Destroy(_) => Deed::Destroy,
        Change::VCard(_) => other("vcard"),
        Change::Hat(_) => other("hat"),
        Change::Detach { attachment } => detach(*attachment),
        Change::Reattach { session, attachment } => reattach(session.id, *attachment),
        Change::Lost { attachment } => lost(*attachment),
    }
}

fn message(stanza_id: &str, said: &Said, subject: Option<String>) -> Deed {
    Deed::Message {
        stanza_id: stanza_id.to_owned(),
        send: said.id.as_ref().map(ToString::to_string),
        nick: said.nick.to_string(),
        body: body(&said.content),
        subject,
        retracts: said.retracts.as_ref().map(ToString::to_string),
    }
}

fn body(content: &Fragment) -> Option<String> {
    let message = stanza_text::element(format!("<message>{}</message>", content.as_str()).as_bytes()).ok()?;
    message.child("body", ns::CLIENT).map(|body| body.text())
}

/// The fields as an owner is shown them.
fn fields(config: &RoomConfig) -> BTreeMap<String, String> {
    config.fields().map(|field| (field.var.trim_start_matches("muc#roomconfig_").to_owned(), field.values.join(","))).collect()
}

fn standing(item: &Item) -> Vec<NewRank> {
    let new_role = |nick: &str, role: &Role| NewRank::Role { nick: nick.to_owned(), role: role.as_str().to_owned() };
    match item {
        Item::Role { nick, role, .. } => vec![new_role(nick.as_str(), role)],
        Item::Mute { roles, .. } => roles.iter().map(|(nick, role)| new_role(nick.as_str(), role)).collect(),
        Item::Affiliation { jid, affiliation, nick, evicted, roles, .. } => {
            let gone = roles.iter().filter(|(_, role)| *role == Role::None).map(|(nick, _)| nick);
            let stay = roles.iter().filter(|(_, role)| *role != Role::None);
            vec![NewRank::Affiliation {
                jid: jid.to_string(),
                affiliation: affiliation.as_str().to_owned(),
                nick: nick.as_ref().map(ToString::to_string),
                roles: stay.map(|(nick, role)| (nick.to_string(), role.as_str().to_owned())).collect(),
                removed: evicted.iter().chain(gone).map(ToString::to_string).collect(),
            }]
        }
    }
}
