//! The ids of recent announcements, by which the room drops a retry.

use std::ops::Range;
use std::sync::Arc;

use compact_str::CompactString;
use conclave_xmpp::{Condition, ErrorKind};

use crate::change::Announcement;
use crate::clock::ClockTime;
use crate::legacy;
use crate::recent::Keyed;
use crate::refusal::Refusal;
use crate::request::Context;
use crate::room::RoomState;

/// How many of the newest ids a room keeps at any age. Entries do not carry this number, so only a feature level can change it.
const IDS_MIN: usize = 64;

/// How long a room keeps every id, in milliseconds. That allows for several timeouts of a caller.
const RETRY_WINDOW_MS: u64 = 120_000;

/// How many ids a room keeps at most. They stay in memory, and allow 83 announcements a second.
const IDS_MAX: usize = 10_000;

/// The id of a recent announcement.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PostId {
    /// A keyed hash of the id, which can be 30 times as long.
    pub hash: Arc<str>,
    /// The stanza id that the announcement got.
    pub stanza_id: CompactString,
    /// When the room may forget the id.
    pub until: ClockTime,
}

impl Keyed for PostId {
    fn key(&self) -> &Arc<str> {
        &self.hash
    }
}

/// The announcement that a retry repeats.
pub(crate) struct Original<'a> {
    /// `None` for an announcement from before feature level 18.
    pub stanza_id: Option<&'a str>,
}

pub(crate) fn find<'a>(existing: &'a RoomState, id: &str) -> Option<Original<'a>> {
    match existing.post_ids.get(&hash(existing, id)) {
        Some(known) => Some(Original { stanza_id: Some(known.stanza_id.as_str()) }),
        None => legacy::was_announced(existing, id).then_some(Original { stanza_id: None }),
    }
}

/// Refuses a new id if the room could keep it only by forgetting another too early.
pub(crate) fn check_capacity(existing: &RoomState, context: &Context) -> Result<(), Refusal> {
    let ids = &existing.post_ids;
    if ids.size() >= IDS_MAX && ids.oldest().is_some_and(|oldest| oldest.until > context.clock) {
        let seconds = RETRY_WINDOW_MS / 1000;
        let text = format!("the room has taken {IDS_MAX} posts with an id in the last {seconds} seconds; retry later");
        return Err(Refusal::new(Condition::ResourceConstraint, text).kind(ErrorKind::Wait));
    }
    Ok(())
}

pub(crate) fn retry_window(context: &Context) -> Range<ClockTime> {
    context.clock..context.clock.plus(RETRY_WINDOW_MS)
}

/// Remembers the id of an announcement, and forgets the expired ones.
pub(crate) fn note(existing: &mut RoomState, announcement: &Announcement, stanza_id: &str) {
    let Some(id) = &announcement.id else { return };
    let Some(window) = &announcement.retry_window else {
        legacy::note_announced(existing, id);
        return;
    };

    let new = PostId { hash: hash(existing, id), stanza_id: stanza_id.into(), until: window.end };
    let ids = &mut existing.post_ids;
    ids.push(new);

    while ids.size() > IDS_MIN && ids.oldest().is_some_and(|oldest| oldest.until <= window.start) {
        ids.remove_oldest();
        // The ids from before feature level 18 are older still.
        existing.announced = Default::default();
    }
}

/// No JID begins with a space, so the hash is nobody's occupant id.
fn hash(existing: &RoomState, id: &str) -> Arc<str> {
    existing.occupant_id_of(&format!(" {id}"))
}
