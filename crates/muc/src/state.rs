//! The complete state of a room, as callers store and load it.

use std::sync::Arc;

use compact_str::CompactString;
use conclave_xmpp::{BareJid, Nick, Timestamp};
use rpds::{QueueSync, RedBlackTreeMapSync};

use crate::affiliates::AffiliateIndex;
use crate::affiliation::Affiliate;
use crate::change::InviteToken;
use crate::config::RoomConfig;
use crate::effect::GroupchatMessage;
use crate::features::audit::Moderated;
use crate::features::avatar::VCard;
use crate::features::hats::Hats;
use crate::features::inviters::Remembered;
use crate::features::slow_mode::SlowedSender;
use crate::features::timed::Muted;
use crate::features::versions::Versions;
use crate::occupant::Occupant;
use crate::room::{Existing, Room};

/// The complete state of an existing room. It shares unchanged parts with later versions of the room. It omits derived data, such
/// as the nick of each session.
#[derive(Clone, Debug)]
pub struct RoomState {
    /// Its address.
    pub jid: BareJid,
    /// The configuration that its owners chose.
    pub config: Arc<RoomConfig>,
    /// The creation time, while the room has its initial lock; `None` once the lock is cleared.
    pub locked: Option<Timestamp>,
    /// When the room unlocks automatically if no owner configures it; `None` in rooms created at feature level 1.
    pub locked_until: Option<Timestamp>,
    /// The key from which the room derives occupant ids.
    pub occupant_key: [u8; 32],
    /// All accounts and domains that have an affiliation, with the nicks that are reserved for them.
    pub affiliates: RedBlackTreeMapSync<BareJid, Arc<Affiliate>>,
    /// All occupants, with all their sessions.
    pub occupants: RedBlackTreeMapSync<Nick, Arc<Occupant>>,
    /// The current subject.
    pub subject: Option<Subject>,
    /// The messages that newcomers are shown, the oldest first.
    pub history: QueueSync<Arc<GroupchatMessage>>,
    /// The ids of the latest announcements, oldest first. They serve to detect retries.
    pub announced: QueueSync<CompactString>,
    /// When the room was last used, accurate to an hour; `None` if it has not been used since feature level 3.
    pub used: Option<Timestamp>,
    /// The id of the archive, which is the log index of its first message; `None` if nothing was archived yet.
    pub archive: Option<u64>,
    /// The invite tokens, the oldest first (XEP-0488).
    pub invite_tokens: Arc<Vec<InviteToken>>,
    /// The invitations that the room remembers, to route declines (§7.8.2).
    pub invitations: Remembered,
    /// When the room was created; `None` in rooms from before feature level 4.
    pub created: Option<Timestamp>,
    /// The account that created the room; `None` if the service did, if the account is deleted, or before feature level 7.
    pub creator: Option<BareJid>,
    /// The room's vCard, with its picture.
    pub vcard: Option<Arc<VCard>>,
    /// The hats, and who wears them.
    pub hats: Hats,
    /// In slow mode, the senders who must wait before their next message, oldest first.
    pub speakers: QueueSync<SlowedSender>,
    /// The accounts that are under a timed mute.
    pub muted: RedBlackTreeMapSync<BareJid, Muted>,
    /// The moderation log, oldest first.
    pub moderated: QueueSync<Arc<Moderated>>,
    /// The version state of the affiliation and presence lists; `None` until a client requests versioning.
    pub versions: Option<Arc<Versions>>,
}

/// The current subject.
#[derive(Clone, Debug)]
pub struct Subject {
    /// The message that set it. Newcomers get it.
    pub message: Arc<GroupchatMessage>,
    /// Its text. Service discovery shows it.
    pub text: Arc<str>,
}

impl Room {
    /// The complete state of the room, if the room exists. This is cheap, because the parts share memory with the room.
    pub fn state(&self) -> Option<RoomState> {
        let existing = self.existing.as_deref()?;
        Some(RoomState {
            jid: self.jid().clone(),
            config: existing.config.clone(),
            locked: existing.locked,
            locked_until: existing.locked_until,
            occupant_key: existing.occupant_key,
            affiliates: existing.affiliates.clone(),
            occupants: existing.occupants.clone(),
            subject: existing.subject.clone(),
            history: existing.history.clone(),
            announced: existing.announced.clone(),
            used: existing.used,
            archive: existing.archive,
            invite_tokens: existing.invite_tokens.clone(),
            invitations: existing.invitations.clone(),
            created: existing.created,
            creator: existing.creator.clone(),
            vcard: existing.vcard.clone(),
            hats: existing.hats.clone(),
            speakers: existing.speakers.clone(),
            muted: existing.muted.clone(),
            moderated: existing.moderated.clone(),
            versions: existing.versions.clone(),
        })
    }
}

impl From<RoomState> for Room {
    fn from(state: RoomState) -> Room {
        let reserved = state.affiliates.iter().filter_map(|(jid, affiliate)| Some((affiliate.nick.clone()?, jid.clone())));
        let seats = state.occupants.values().flat_map(|occupant| occupant.jids().map(|jid| (jid.clone(), occupant.nick.clone())));
        let mut index = AffiliateIndex::default();
        state.affiliates.iter().for_each(|(jid, affiliate)| index.add(jid, affiliate));
        let existing = Existing {
            index,
            generations: Default::default(),
            reserved: reserved.collect(),
            sessions: seats.collect(),
            history_bytes: state.history.iter().map(|message| message.content.as_str().len()).sum(),
            config: state.config,
            affiliates: state.affiliates,
            occupants: state.occupants,
            subject: state.subject,
            history: state.history,
            announced: state.announced,
            used: state.used,
            archive: state.archive,
            invite_tokens: state.invite_tokens,
            invitations: state.invitations,
            created: state.created,
            creator: state.creator,
            vcard: state.vcard,
            hats: state.hats,
            speakers: state.speakers,
            muted: state.muted,
            moderated: state.moderated,
            versions: state.versions,
            locked: state.locked,
            locked_until: state.locked_until,
            occupant_key: state.occupant_key,
        };
        let mut room = Room::absent(state.jid);
        room.existing = Some(Box::new(existing));
        room
    }
}
