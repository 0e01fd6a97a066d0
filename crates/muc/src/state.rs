//! The state of a room. The rules work on a [`RoomState`], and callers store and load it.

use std::sync::{Arc, OnceLock};

use compact_str::CompactString;
use conclave_xmpp::keyed_hash::HashKey;
use conclave_xmpp::{BareJid, FullJid, Nick, Timestamp, keyed_hash};
use rpds::{QueueSync, RedBlackTreeMapSync};

use crate::affiliates::AffiliateIndex;
use crate::affiliation::{Affiliate, Affiliation, covers};
use crate::change::InviteToken;
use crate::config::RoomConfig;
use crate::effect::GroupchatMessage;
use crate::features::audit::Moderated;
use crate::features::avatar::VCard;
use crate::features::hats::Hats;
use crate::features::inviters::Remembered;
use crate::features::join_requests::JoinRequests;
use crate::features::post_ids::PostId;
use crate::features::remote_duplicates::RecentMessage;
use crate::features::removed_members::{self, Removals};
use crate::features::slow_mode::SlowedSender;
use crate::features::timed::Muted;
use crate::features::trimming::Trimming;
use crate::features::versions::Versions;
use crate::import_export::ImportMark;
use crate::lazy_queue::LazyQueue;
use crate::occupant::Occupant;
use crate::occupants::{IrregularNicks, Occupants};
use crate::recent::Recent;
use crate::request::Context;
use crate::role::Role;
use crate::room::{Generations, Room};
use crate::spellings;

/// The complete state of an existing room. It shares unchanged parts with later versions of the room.
#[derive(Clone, Debug, Default)]
pub struct RoomState {
    /// The room's configuration.
    pub config: Arc<RoomConfig>,
    /// When the room was created, if it is still locked awaiting its first configuration (§10.1.1); otherwise `None`.
    pub locked: Option<Timestamp>,
    /// When the room unlocks automatically if no owner configures it; `None` in rooms created at feature level 1.
    pub locked_until: Option<Timestamp>,
    /// The key from which the room derives occupant ids.
    pub occupant_key: [u8; 32],
    /// All accounts and domains that have an affiliation, with the nicks that are reserved for them.
    pub affiliates: RedBlackTreeMapSync<BareJid, Arc<Affiliate>>,
    /// All occupants, with all their sessions.
    pub occupants: Occupants,
    /// The current subject.
    pub subject: Option<Subject>,
    /// The discussion history that joining sessions receive, oldest message first.
    pub history: LazyQueue<GroupchatMessage>,
    /// The ids of the latest posted messages. A request that repeats one of them is a retry.
    pub post_ids: Recent<PostId>,
    /// The latest messages of other servers. Since feature level 22.
    pub remote_lines: Recent<RecentMessage>,
    /// The ids of messages that were posted before feature level 18, oldest first.
    pub announced: QueueSync<CompactString>,
    /// The digests of the ids of the latest retracted messages, oldest first.
    pub retracted: QueueSync<u64>,
    /// When the room was last used, accurate to an hour; `None` if no use is recorded. Recording begins at feature level 3.
    pub used: Option<Timestamp>,
    /// The id of the room's archive: the log index of the first archived message. `None` if nothing was archived yet.
    pub archive: Option<u64>,
    /// What the room's own limits have erased, and are about to. Since feature level 22.
    pub trimming: Option<Arc<Trimming>>,
    /// How far an import has come; `None` unless the room may take imported messages.
    pub imported: Option<ImportMark>,
    /// The end of the archive's older part; `None` if it has none. Since feature level 22.
    pub merged: Option<ImportMark>,
    /// The invite tokens, the oldest first (XEP-0488).
    pub invite_tokens: Arc<Vec<InviteToken>>,
    /// Who has been removed since the oldest of those tokens was issued. Since feature level 21.
    pub removals: Removals,
    /// The mediated invitations that occupants have sent. The room keeps them to route a decline to the inviter (§7.8.2).
    pub invitations: Remembered,
    /// The requests to join (§7.10). Since feature level 22.
    pub join_requests: JoinRequests,
    /// When the room was created; `None` in rooms from before feature level 4.
    pub created: Option<Timestamp>,
    /// The account that created the room. `None` if that account is deleted, or if the room was created by the service or before
    /// feature level 7. The room counts towards that account's resource limits.
    pub creator: Option<BareJid>,
    /// Whether the trash takes the room as a persistent one, although it is temporary. Since feature level 21.
    pub is_recoverable: bool,
    /// The room's vCard, with its picture.
    pub vcard: Option<Arc<VCard>>,
    /// The room's hats (XEP-0317), and the users to whom they are assigned.
    pub hats: Hats,
    /// In slow mode, the senders who must wait before their next message, oldest first.
    pub speakers: Recent<SlowedSender>,
    /// The waiting senders of messages from before feature level 18.
    pub legacy_speakers: QueueSync<SlowedSender>,
    /// The accounts that are under a timed mute.
    pub muted: RedBlackTreeMapSync<BareJid, Muted>,
    /// The moderation log, oldest first.
    pub moderated: LazyQueue<Moderated>,
    /// The versions and recent changes of the room's affiliation and presence lists; `None` until a client requests versioning.
    pub versions: Option<Arc<Versions>>,
    /// What follows from the other fields, such as the nick of each session. [`Room::with_state`] computes it.
    pub derived: Derived,
}

/// The current subject.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Subject {
    /// The message that set the subject. The room sends it to each user who joins.
    pub message: Arc<GroupchatMessage>,
    /// The text of the subject, for service discovery.
    pub text: Arc<str>,
}

/// The indexes and caches of a [`RoomState`]. They are never stored.
#[derive(Clone, Debug, Default)]
pub struct Derived {
    pub(crate) index: AffiliateIndex,
    /// Each reserved nick, with the account that it is reserved for (§7.10).
    pub(crate) reserved: RedBlackTreeMapSync<Nick, BareJid>,
    pub(crate) irregular_reserved: IrregularNicks,
    /// The nick of each session in the room.
    pub(crate) sessions: RedBlackTreeMapSync<FullJid, Nick>,
    /// The total size in bytes of the message contents in the history.
    pub(crate) history_bytes: usize,
    /// The occupant key, prepared for the hashes of stanza ids. Unset until the first message, so that a quiet room stays small.
    pub(crate) prepared_key: OnceLock<Arc<HashKey>>,
    /// A copy of the account generations in [`Room`], from which occupant ids are derived.
    pub(crate) generations: Generations,
}

impl Derived {
    fn of(state: &RoomState) -> Derived {
        let mut derived = Derived { history_bytes: state.history.content_bytes(), ..Derived::default() };
        for (jid, affiliate) in state.affiliates.iter() {
            derived.add_affiliate(jid, affiliate);
        }

        let occupants = state.occupants.to_map();
        let seats = occupants.values().flat_map(|occupant| occupant.jids().map(|jid| (jid.clone(), occupant.nick.clone())));
        derived.sessions = seats.collect();
        derived
    }

    fn add_affiliate(&mut self, jid: &BareJid, affiliate: &Affiliate) {
        if let Some(nick) = &affiliate.nick {
            self.reserved.insert_mut(nick.clone(), jid.clone());
            self.irregular_reserved.insert(nick);
        }
        self.index.add(jid, affiliate);
    }
}

impl Room {
    /// A room that exists. Its derived data is computed anew from the rest of `state`.
    pub fn with_state(jid: BareJid, mut state: RoomState) -> Room {
        state.derived = Derived::of(&state);

        let mut room = Room::absent(jid);
        room.existing = Some(Box::new(state));
        room
    }

    /// The complete state of the room, if the room exists. This is cheap, because the parts share memory with the room.
    pub fn state(&self) -> Option<RoomState> {
        self.existing.as_deref().cloned()
    }
}

impl RoomState {
    /// The affiliation of an account: its own, or else that of its whole domain (§9.1).
    pub(crate) fn affiliation(&self, jid: &BareJid) -> Affiliation {
        self.affiliate_of(jid).map_or(Affiliation::None, |affiliate| affiliate.affiliation)
    }

    /// Like [`RoomState::affiliation`], but ignores the records in other spellings, as every version does when it stores a message.
    pub(crate) fn literal_affiliation(&self, jid: &BareJid) -> Affiliation {
        literal_affiliate_in(&self.affiliates, &self.config, jid).map_or(Affiliation::None, |affiliate| affiliate.affiliation)
    }

    /// The record that determines an account's affiliation: its own, or else that of its domain.
    pub(crate) fn affiliate_of(&self, jid: &BareJid) -> Option<&Arc<Affiliate>> {
        affiliate_in(&self.affiliates, &self.config, jid)
    }

    /// Stores the affiliation of an account and updates the reserved nicks. The affiliation `None` deletes the account's record.
    pub(crate) fn set_affiliate(&mut self, jid: &BareJid, affiliate: Affiliate) {
        let former = self.affiliates.get(jid).map_or(Affiliation::None, |former| former.affiliation);
        removed_members::note(self, jid, former, affiliate.affiliation);

        if let Some(versions) = &mut self.versions {
            Arc::make_mut(versions).affiliations.note(&self.occupant_key, jid, former, affiliate.affiliation);
        }
        self.derived.index.changed.push_front_mut(jid.clone());
        let former = self.affiliates.get(jid).inspect(|former| self.derived.index.remove(jid, former));
        let former_nick = former.and_then(|former| former.nick.clone());
        if let Some(nick) = former_nick.filter(|nick| self.derived.reserved.get(nick) == Some(jid)) {
            self.derived.reserved.remove_mut(&nick);
            self.derived.irregular_reserved.remove(&nick);
        }
        if affiliate.affiliation == Affiliation::None {
            self.affiliates.remove_mut(jid);
            return;
        }
        self.derived.add_affiliate(jid, &affiliate);
        self.affiliates.insert_mut(jid.clone(), Arc::new(affiliate));
    }

    /// The role that an occupant of this affiliation has when it enters (§5.1.2).
    pub(crate) fn default_role(&self, affiliation: Affiliation) -> Role {
        match affiliation {
            Affiliation::Owner | Affiliation::Admin => Role::Moderator,
            Affiliation::Member => Role::Participant,
            Affiliation::None if self.config.members_only => Role::None,
            Affiliation::None if self.config.moderated => Role::Visitor,
            Affiliation::None => Role::Participant,
            Affiliation::Outcast => Role::None,
        }
    }

    /// Whether occupants of this role see the real JIDs of the others (§7.2.3, §7.2.4).
    pub(crate) fn shows_jids_to(&self, role: Role) -> bool {
        role == Role::Moderator || self.config.non_anonymous
    }

    /// Whether the room still waits for its creator to configure it (§10.1.1). After a timeout, it unlocks with its current
    /// configuration.
    pub(crate) fn is_locked(&self, context: &Context) -> bool {
        if self.locked_until.is_some() {
            return self.is_locked_at(context.now);
        }
        // A room created at feature level 1 does not store its unlock time, so use the service's current timeout. If an operator
        // raises that timeout, a room in use must stay unlocked. Only owners can join a locked room, so any other occupant proves
        // that the room has unlocked.
        let is_young = |since: Timestamp| since > context.now.minus(context.service.lock_milliseconds);
        let is_owner = |occupant: &Arc<Occupant>| self.authority(&occupant.jid, &context.service) == Affiliation::Owner;
        let owners_only = || self.occupants.values().all(is_owner);
        self.locked.is_some_and(is_young) && owners_only()
    }

    /// Whether the room is still locked: it is not configured, and `locked_until` has not passed. A room created at feature level
    /// 1 has no `locked_until`, so here it counts as locked until it is configured.
    pub(crate) fn is_locked_at(&self, now: Timestamp) -> bool {
        self.locked.is_some() && self.locked_until.is_none_or(|until| now < until)
    }

    /// Whether the room is still locked and not persistent. Such a room is destroyed if its creator leaves (§10.1.3).
    pub(crate) fn awaits_configuration(&self, now: Timestamp) -> bool {
        self.is_locked_at(now) && !self.config.persistent
    }

    /// The occupants that get their affiliation from `jid`. If `jid` is an account, these are the account's occupants. If it is a
    /// domain, they are the occupants from that domain that have no affiliation of their own.
    pub(crate) fn occupants_of(&self, jid: &BareJid) -> Vec<Arc<Occupant>> {
        if jid.local().is_some() {
            return self.occupants.of_account(jid).cloned().collect();
        }
        let governed = |occupant: &&Arc<Occupant>| {
            occupant.jid == *jid || (covers(jid, &occupant.jid) && !self.affiliates.contains_key(&occupant.jid))
        };
        self.occupants.values().filter(governed).cloned().collect()
    }

    /// The occupant that has a seat with this full JID.
    pub(crate) fn occupant_at(&self, jid: &FullJid) -> Option<&Arc<Occupant>> {
        self.occupants.get(self.derived.sessions.get(jid)?)
    }

    /// Stores an occupant under its nick, or removes it if it has no session left.
    pub(crate) fn put(&mut self, occupant: Occupant) {
        if occupant.seats.is_empty() {
            self.occupants.remove(&occupant.nick);
        } else {
            self.occupants.insert(Arc::new(occupant));
        }
    }

    /// Removes an occupant with all its sessions.
    pub(crate) fn remove(&mut self, occupant: &Occupant) {
        self.occupants.remove(&occupant.nick);
        for jid in occupant.jids() {
            self.derived.sessions.remove_mut(jid);
        }
    }

    /// The occupant id (XEP-0421): a keyed hash that is stable for an account as long as the room exists. A later account with
    /// the same name gets a different id.
    pub(crate) fn occupant_id(&self, jid: &BareJid) -> Arc<str> {
        match self.derived.generations.get(jid) {
            Some(generation) => self.occupant_id_of(&format!("{jid} {generation}")),
            None => self.occupant_id_of(jid.as_str()),
        }
    }

    /// The occupant id for a text that names one sender.
    pub(crate) fn occupant_id_of(&self, sender: &str) -> Arc<str> {
        let hash = keyed_hash(&self.occupant_key, sender);
        format!("{:032x}", u128::from_be_bytes(std::array::from_fn(|at| hash[at]))).into()
    }
}

pub(crate) fn affiliate_in<'a>(
    affiliates: &'a RedBlackTreeMapSync<BareJid, Arc<Affiliate>>,
    config: &RoomConfig,
    jid: &BareJid,
) -> Option<&'a Arc<Affiliate>> {
    if !jid.is_internationalised() {
        return literal_affiliate_in(affiliates, config, jid);
    }

    let of_domain = || spellings::record(affiliates, &BareJid::from_stored(jid.domain()));
    spellings::record(affiliates, jid).or_else(|| of_domain().filter(|domain| applies(domain, config, jid)))
}

fn literal_affiliate_in<'a>(
    affiliates: &'a RedBlackTreeMapSync<BareJid, Arc<Affiliate>>,
    config: &RoomConfig,
    jid: &BareJid,
) -> Option<&'a Arc<Affiliate>> {
    affiliates.get(jid).or_else(|| affiliates.get(jid.domain()).filter(|domain| applies(domain, config, jid)))
}

/// The membership of a domain is meant for its accounts, not for its guests.
fn applies(domain: &Affiliate, config: &RoomConfig, jid: &BareJid) -> bool {
    domain.affiliation == Affiliation::Outcast || config.guest_role(jid).is_none()
}
