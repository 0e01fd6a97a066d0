//! §10.9: the tombstone of a destroyed persistent room. For a month, requests to its address get the error `gone`, with the
//! alternate room. Temporary rooms leave no tombstone, because users do not expect to find them again.

use std::sync::Arc;

use conclave_xmpp::{BareJid, Condition, PresenceKind, Stanza, Timestamp, keyed_hash};

use crate::ClockGaps;
use crate::change::Destruction;
use crate::features::join;
use crate::import_export::ImportMark;
use crate::percent;
use crate::refusal::{By, Refusal};
use crate::request::{Context, RoomRequest};
use crate::room::{Room, RoomState};
use crate::trimming::PartEnds;

/// The lifetime of a room tombstone: 31 days, as on other servers. Users who visit once a month thus learn that the room is gone.
const LASTS_MS: u64 = 31 * 24 * 3_600_000;

/// The record that a destroyed persistent room leaves at its address.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RoomTombstone {
    /// When the tombstone expires, and the address becomes free.
    pub until: Timestamp,
    /// An alternate room, where the conversation continues.
    pub alternate: Option<BareJid>,
    /// The reason that was given for destroying the room.
    pub reason: Option<String>,
    /// The destroyed room's archive, if the owners chose to keep it. If an operator recreates the room, the new room inherits
    /// this archive.
    pub kept: Option<KeptArchive>,
    /// A hash of the room's creator, if a client has destroyed it. Since feature level 21.
    pub creator: Option<u64>,
}

impl RoomTombstone {
    /// How long tombstones outlast their dates at `now`: the length of the `gaps` within the lifetime of one.
    pub fn delay_ms(gaps: &ClockGaps, now: Timestamp) -> u64 {
        now.minus(LASTS_MS).0 - gaps.before(now, LASTS_MS).0
    }

    fn lasts(&self, context: &Context) -> bool {
        let Context { service, now, .. } = context;
        *now < self.until.plus(Self::delay_ms(&service.clock_gaps, *now))
    }
}

/// The archive of a destroyed room.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct KeptArchive {
    /// The id of the archive.
    pub archive: u64,
    /// The key from which the archive's occupant ids and stanza ids were derived.
    pub occupant_key: [u8; 32],
    /// What the room's limits have erased. Since feature level 22.
    pub trimmed: PartEnds,
    /// The time at which the archive's older part ends, if it has one. Since feature level 22.
    pub merged_until: Option<Timestamp>,
}

impl RoomState {
    pub(crate) fn inherit(&mut self, kept: KeptArchive) {
        self.archive = Some(kept.archive);
        self.note_trimmed(kept.trimmed);
        self.merged = kept.merged_until.map(|time| ImportMark { time, ..ImportMark::default() });
    }
}

/// The expiry time for the room's tombstone, counted from now; `None` for a temporary room or a drill's, which leave none.
pub(crate) fn until(room: &BareJid, existing: &RoomState, context: &Context) -> Option<Timestamp> {
    (existing.config.persistent && !room.has_drill_name()).then(|| context.now.plus(LASTS_MS))
}

/// The tombstone that a destroyed room leaves, if any.
pub(crate) fn of(existing: &RoomState, destruction: &Destruction) -> Option<Arc<RoomTombstone>> {
    let Destruction { alternate, reason, tombstone_until, .. } = destruction.clone();
    let archive = existing.archive.filter(|_| existing.config.keeps_archive);
    let kept = archive.map(|archive| KeptArchive {
        archive,
        occupant_key: existing.occupant_key,
        trimmed: existing.trimmed(),
        merged_until: existing.merged.as_ref().map(|mark| mark.time),
    });
    Some(Arc::new(RoomTombstone { until: tombstone_until?, alternate, reason, kept, creator: None }))
}

impl Room {
    /// Creates the state of a destroyed room, which has only an address and a tombstone.
    pub fn with_tombstone(jid: BareJid, tombstone: Arc<RoomTombstone>) -> Room {
        let mut room = Room::absent(jid);
        room.tombstone = Some(tombstone);
        room
    }

    /// The tombstone of the room that was destroyed at this address, if any.
    pub fn tombstone(&self) -> Option<&Arc<RoomTombstone>> {
        self.tombstone.as_ref()
    }

    /// Notes whose share of the tombstones this one takes. The hash keeps the name of a deleted account out of the state.
    pub fn charge_tombstone(&mut self, creator: &BareJid) {
        let hash = keyed_hash(&[0; 32], creator.as_str());
        if let Some(tombstone) = &mut self.tombstone {
            Arc::make_mut(tombstone).creator = Some(u64::from_be_bytes(std::array::from_fn(|at| hash[at])));
        }
    }

    /// Makes the tombstone one without an archive. Returns the archive that it kept.
    pub fn give_up_kept_archive(&mut self) -> Option<u64> {
        Some(Arc::make_mut(self.tombstone.as_mut()?).kept.take()?.archive)
    }

    /// Returns the archive that the destroyed room left behind. A new room at the same address inherits it. `None` if there is no
    /// such archive, or if the room tombstone has expired.
    pub(crate) fn kept_archive(&self, context: &Context) -> Option<KeptArchive> {
        self.tombstone.as_deref().filter(|tombstone| tombstone.lasts(context))?.kept
    }

    /// The kept archive, after an entry of this `time` has destroyed or recreated the room. Past the tombstone's date,
    /// the new room has the archive's key only if the home found that the tombstone still lasts.
    pub(crate) fn archive_to_inherit(&self, time: Timestamp) -> Option<KeptArchive> {
        let tombstone = self.tombstone.as_deref()?;
        let key = self.existing.as_deref().map(|existing| existing.occupant_key);
        tombstone.kept.filter(|kept| time < tombstone.until || key == Some(kept.occupant_key))
    }

    /// Refuses a request to a destroyed room while its tombstone lasts.
    pub(crate) fn check_not_gone(&self, request: &RoomRequest, context: &Context) -> Result<(), Refusal> {
        match self.tombstone.as_deref() {
            Some(tombstone) if tombstone.lasts(context) && !self.passes(request, context) => Err(refusal(tombstone)),
            _ => Ok(()),
        }
    }

    /// Whether a request is allowed although the room has a tombstone. Leaves are allowed, and operators may recreate the room
    /// with a join or a command. Former owners may not recreate it: by destroying it, they sent its occupants elsewhere.
    fn passes(&self, request: &RoomRequest, context: &Context) -> bool {
        match request.what.stanza() {
            None => true,
            Some(_) if self.is_asked_by_its_service(request) => true,
            Some(Stanza::Presence(presence)) => {
                let is_admin = || context.service.admins.contains(&request.session.jid.to_bare());
                presence.kind == PresenceKind::Unavailable || (join::is_asked_for(presence) && is_admin())
            }
            Some(_) => false,
        }
    }
}

fn refusal(tombstone: &RoomTombstone) -> Refusal {
    let reason = tombstone.reason.as_deref().unwrap_or("this room was destroyed");
    let refusal = Refusal::new(Condition::Gone, format!("§10.9: {reason}")).by(By::Service);
    match &tombstone.alternate {
        Some(room) => refusal.moved_to(uri(room)),
        None => refusal,
    }
}

/// The `xmpp:` URI for joining a room (RFC 5122 §2.2, XEP-0045 §16.7.1).
fn uri(room: &BareJid) -> String {
    let local = room.local().map(|local| percent::encoded(local, b"!$()*+,;=") + "@").unwrap_or_default();
    format!("xmpp:{local}{}?join", percent::encoded(room.domain(), b"[]:"))
}
