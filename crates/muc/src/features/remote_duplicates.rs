//! Another server repeats its unacknowledged messages on its next stream (XEP-0198 §4). The room drops those that it has already.
//! Since feature level 22.
//!
//! A bot may send the same id and text again and again. So a message is a duplicate only on another stream than its original.

use std::sync::Arc;

use conclave_xmpp::{Feature, Fragment, Message, Timestamp, ns};

use crate::change::{Change, Entry, Private, RemoteMessage, Said};
use crate::recent::Keyed;
use crate::request::{Context, RoomRequest};
use crate::room::{Outcome, Room, RoomState};

/// How long a room remembers a message, in milliseconds. That is twice as long as Conclave itself waits for a new stream.
const REMEMBERED_MS: u64 = 120_000;

/// How many messages a room remembers. Each takes 200 bytes of memory. Only the last ones of a stream are unacknowledged.
const REMEMBERED_MAX: usize = 1000;

/// A message that its server may still repeat.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RecentMessage {
    /// The message.
    pub line: RemoteMessage,
    /// When the room accepted it.
    pub time: Timestamp,
}

impl Keyed for RecentMessage {
    fn key(&self) -> &Arc<str> {
        &self.line.digest
    }
}

/// `None` for a message of a client, and for one without an id.
pub(crate) fn line(room: &Room, message: &Message, request: &RoomRequest, context: &Context) -> Option<RemoteMessage> {
    let stream = request.stream.filter(|_| context.service.has(Feature::RemoteDuplicates))?;
    let (id, to) = (message.head.id.as_deref()?, message.head.to.as_ref()?);

    // Prosody dates what it repeats.
    let content = Fragment::of(message.payloads.iter().filter(|payload| !payload.is("delay", ns::DELAY)));

    // No JID and no id of a post has a line feed at its start, so this is no other hash of the room.
    let named = format!("\n{}\n{to}\n{id}\n{}", request.session.jid, content.as_str());
    Some(RemoteMessage { digest: room.existing.as_deref()?.occupant_id_of(&named), stream })
}

pub(crate) fn is_known(room: &Room, line: &RemoteMessage, now: Timestamp) -> bool {
    let original = room.existing.as_deref().and_then(|existing| existing.remote_lines.get(&line.digest));
    original.is_some_and(|original| original.line.stream != line.stream && !original.has_expired(now))
}

/// Makes the room remember `line` if `outcome` logs the message.
pub(crate) fn with(mut outcome: Outcome, line: Option<RemoteMessage>) -> Outcome {
    if let Outcome::Log(
        Change::Message(Said { remote, .. })
        | Change::Subject { said: Said { remote, .. }, .. }
        | Change::Private(Private { remote, .. }),
    ) = &mut outcome
    {
        *remote = line;
    }
    outcome
}

/// Remembers the message of `entry`, and forgets the old ones.
pub(crate) fn note(existing: &mut RoomState, entry: &Entry) {
    let lines = &mut existing.remote_lines;
    if let Change::Message(Said { remote: Some(line), .. })
    | Change::Subject { said: Said { remote: Some(line), .. }, .. }
    | Change::Private(Private { remote: Some(line), .. }) = &entry.change
    {
        lines.push(RecentMessage { line: line.clone(), time: entry.time });
    }

    while lines.size() > REMEMBERED_MAX || lines.oldest().is_some_and(|oldest| oldest.has_expired(entry.time)) {
        lines.remove_oldest();
    }
}

impl RecentMessage {
    fn has_expired(&self, now: Timestamp) -> bool {
        self.time.plus(REMEMBERED_MS) <= now
    }
}
