//! §10.9: the address of a persistent room that was destroyed. For a month it tells everybody that the room is gone, and where
//! the conversation goes on. Temporary rooms leave nothing, because nobody expects to find them again.

use std::sync::Arc;

use conclave_xmpp::{BareJid, Condition, PresenceKind, Stanza, Timestamp};

use crate::change::Destruction;
use crate::features::join;
use crate::percent;
use crate::refusal::{By, Refusal};
use crate::request::{Asked, Context, Request};
use crate::room::{Existing, Room};

/// For how long the address tells of the room, in milliseconds: 31 days. So people who look in once a month learn of its end. It
/// is the time that other servers take, too.
const LASTS_MS: u64 = 31 * 24 * 3_600_000;

/// What is left of a persistent room that was destroyed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Grave {
    /// When the address is free again.
    pub until: Timestamp,
    /// Another room where the conversation goes on.
    pub alternate: Option<BareJid>,
    /// The reason that the owner gave.
    pub reason: Option<String>,
    /// The archive, if the owners wanted it kept. A room that the people who run the service make here goes on with it.
    pub kept: Option<KeptArchive>,
}

/// The archive of a destroyed room.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct KeptArchive {
    /// Its number.
    pub archive: u64,
    /// The key of the occupant ids and stanza ids in it.
    pub occupant_key: [u8; 32],
}

/// When the address of a room that is destroyed now will be free again; `None` if it is free at once.
pub(crate) fn until(existing: &Existing, context: &Context) -> Option<Timestamp> {
    existing.config.persistent.then(|| context.now.plus(LASTS_MS))
}

/// What a destroyed room leaves.
pub(crate) fn of(existing: &Existing, destruction: &Destruction) -> Option<Arc<Grave>> {
    let Destruction { alternate, reason, grave_until, .. } = destruction.clone();
    let archive = existing.archive.filter(|_| existing.config.keeps_archive);
    let kept = archive.map(|archive| KeptArchive { archive, occupant_key: existing.occupant_key });
    Some(Arc::new(Grave { until: grave_until?, alternate, reason, kept }))
}

impl Room {
    /// The address `jid`, where a room was destroyed.
    pub fn buried(jid: BareJid, grave: Arc<Grave>) -> Room {
        let mut room = Room::absent(jid);
        room.grave = Some(grave);
        room
    }

    /// What is left of the room that was destroyed at this address.
    pub fn grave(&self) -> Option<&Arc<Grave>> {
        self.grave.as_ref()
    }

    /// The archive that a room gets if it is made here now. When the address is free for everybody, there is none.
    pub(crate) fn kept_archive(&self, now: Timestamp) -> Option<KeptArchive> {
        self.grave.as_deref().filter(|grave| now < grave.until)?.kept
    }

    /// Refuses what is sent to a destroyed room.
    pub(crate) fn check_not_gone(&self, request: &Request, context: &Context) -> Result<(), Refusal> {
        match self.grave.as_deref() {
            Some(grave) if context.now < grave.until && !self.passes(request, context) => Err(refusal(grave)),
            _ => Ok(()),
        }
    }

    /// Whether a request is treated as if no room had been here. The people who run the service can make the room anew: by
    /// entering it, or by a command. Former owners cannot, because they have sent everybody elsewhere.
    fn passes(&self, request: &Request, context: &Context) -> bool {
        match &request.what {
            Asked::Gone { .. } => true,
            Asked::Stanza(_) if self.is_asked_by_its_service(request) => true,
            Asked::Stanza(Stanza::Presence(presence)) => {
                let is_admin = || context.service.admins.contains(&request.session.jid.to_bare());
                presence.kind == PresenceKind::Unavailable || (join::is_asked_for(presence) && is_admin())
            }
            Asked::Stanza(_) => false,
        }
    }
}

fn refusal(grave: &Grave) -> Refusal {
    let reason = grave.reason.as_deref().unwrap_or("this room was destroyed");
    let refusal = Refusal::new(Condition::Gone, format!("§10.9: {reason}")).by(By::Service);
    match &grave.alternate {
        Some(room) => refusal.moved_to(uri(room)),
        None => refusal,
    }
}

/// The address by which a client enters a room (RFC 5122 §2.2, XEP-0045 §16.7.1).
fn uri(room: &BareJid) -> String {
    let local = room.local().map(|local| percent::encoded(local, b"!$()*+,;=") + "@").unwrap_or_default();
    format!("xmpp:{local}{}?join", percent::encoded(room.domain(), b"[]:"))
}
