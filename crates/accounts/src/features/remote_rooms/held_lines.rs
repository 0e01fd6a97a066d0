//! The live lines that wait for the end of a repair, so that the client gets the missed lines first.

use std::sync::Arc;

use conclave_xmpp::{BareJid, Encoded, Jid, Stanza};

use super::cursor::{Cursor, shows_no_archive, stanza_id};
use super::views::subject_digest;
use super::{Repairing, SeatChange, is_same_room};
use crate::RemoteStanza;
use crate::sessions::relayed_abroad;
use crate::step::FIELD_BYTES;

/// The held lines of all rooms of a session together. They are part of its state, which must fit into a log entry.
const HELD_BYTES_MAX: usize = 64 * 1024;

/// A line that the client will get after the lines from the archive. Since feature level 21.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct HeldMessage {
    /// The room.
    pub room: BareJid,
    /// The room's id of the line (XEP-0359).
    pub id: Option<Arc<str>>,
    /// The message.
    pub stanza: Encoded,
}

impl HeldMessage {
    pub(super) fn is_of(&self, room: &Jid) -> bool {
        is_same_room(&self.room, room)
    }

    /// The estimated size in the log.
    pub(crate) fn bytes(&self) -> usize {
        FIELD_BYTES + self.room.as_str().len() + self.id.as_deref().map_or(0, str::len) + self.stanza.rest.len()
    }
}

impl Repairing<'_> {
    /// Takes a live line. The oldest ones make room for it, and must come from the archive. So all that is missing precedes the
    /// held lines, and the notice stands in its place.
    pub(super) fn hold(&mut self, from: &Jid, line: &Stanza) {
        self.note_end_of_list(from, line);
        let id = stanza_id(from, line).filter(|_| !self.may_be_subject_of_join(line));
        let held = self.held_lines();

        // Prosody repeats its unacknowledged stanzas on the next stream. The client has all of them up to the cursor.
        if id.is_some() && id == self.cursor_id() {
            return self.forget_held(held.len());
        }
        if id.is_some() && held.iter().any(|other| other.id.as_deref() == id) {
            return;
        }

        self.repair.is_incomplete |= id.is_none() && shows_no_archive(&self.seat, line);

        let stanza = relayed_abroad(from, line, &*self.decision.at.directory);
        let new = HeldMessage { room: from.to_bare(), id: id.map(Arc::from), stanza };
        let bytes: usize = self.all_held_lines().iter().map(HeldMessage::bytes).sum();
        let mut excess = (bytes + new.bytes()).saturating_sub(HELD_BYTES_MAX);

        if excess > 0 && id.is_none() {
            self.repair.is_incomplete |= self.is_news(from, line);
            return;
        }

        let mut dropped = 0;
        while excess > 0
            && let Some(oldest) = held.get(dropped)
        {
            self.repair.is_incomplete |=
                oldest.id.is_none() && self.parse(oldest).is_some_and(|old| self.is_news(&old.from, &old.stanza));
            excess = excess.saturating_sub(oldest.bytes());
            dropped += 1;
        }
        self.forget_held(dropped);
        self.repair.has_dropped |= dropped > 0 || excess > 0;

        if excess == 0 {
            self.decision.change_seat(self.session, SeatChange::Hold(new));
        }
    }

    /// Whether the user would miss this line.
    fn is_news(&self, from: &Jid, line: &Stanza) -> bool {
        let is_talk = matches!(line, Stanza::Message(message) if message.is_talk());
        is_talk && !self.view().is_some_and(|view| view.has(from, line))
    }

    pub(super) fn holds_news(&self) -> bool {
        let mut held = self.held_lines().into_iter().filter_map(|line| self.parse(&line));
        held.any(|line| self.is_news(&line.from, &line.stanza))
    }

    /// The place of a line among the room's held lines.
    pub(super) fn place_of_held(&self, id: &str) -> Option<usize> {
        let mut held = self.all_held_lines().iter().filter(|line| line.is_of(&self.seat.occupant));
        held.position(|line| line.id.as_deref() == Some(id))
    }

    /// Takes out the held line at `place`, which the archive has given too. The held lines before it are not in the archive, and
    /// the client gets them now.
    pub(super) fn release_before(&mut self, place: usize) -> Option<Stanza> {
        let held = self.held_lines();
        held[..place].iter().for_each(|line| self.release(line, true));
        self.forget_held(place + 1);
        Some(self.parse(&held[place])?.stanza)
    }

    pub(super) fn release_all(&mut self) {
        let held = self.held_lines();
        for (place, line) in held.iter().enumerate() {
            self.release(line, place < self.repair.early_held as usize);
        }
        self.forget_held(held.len());
    }

    /// Sends a held line. The caller removes it. It `is_early` if it came before the first query.
    fn release(&mut self, line: &HeldMessage, is_early: bool) {
        let Some(parsed) = self.parse(line) else { return };

        let is_old = match line.id {
            Some(_) => self.view().is_some_and(|view| view.has_aside(&parsed.stanza)),
            None => self.is_outdated_subject(&parsed.stanza, is_early),
        };
        if is_old {
            return;
        }

        self.deliver(&parsed.from, &parsed.stanza);
        if let Some(cursor) = Cursor::after(&parsed.from, &parsed.stanza, self.decision.at.now) {
            self.seat.cursor = Some(cursor);
        }
    }

    /// Takes a held line without an id. An archive with subjects can have given a later one than that of an earlier join.
    fn is_outdated_subject(&self, line: &Stanza, is_early: bool) -> bool {
        let Some(subject) = subject_digest(line).filter(|_| self.repair.has_read_subject) else { return false };

        let newest = self.held_lines().iter().rev().find_map(|held| subject_digest(&self.parse(held)?.stanza));
        (is_early && !self.repair.has_whole_list) || newest != Some(subject)
    }

    /// A home wrote the stanza from parsed elements, so it is well-formed.
    fn parse(&self, line: &HeldMessage) -> Option<RemoteStanza> {
        RemoteStanza::from_text(&line.stanza.for_receiver(self.session.jid.as_str()))
    }

    pub(super) fn held_lines(&self) -> Vec<HeldMessage> {
        self.all_held_lines().iter().filter(|line| line.is_of(&self.seat.occupant)).cloned().collect()
    }

    fn all_held_lines(&self) -> &[HeldMessage] {
        let state = self.decision.state.get(self.session).and_then(|bound| bound.state.as_deref());
        state.map_or(&[], |state| &state.held_lines)
    }

    fn forget_held(&mut self, count: usize) {
        if count > 0 {
            self.repair.early_held = self.repair.early_held.saturating_sub(count as u32);
            self.decision.change_seat(self.session, SeatChange::Release(self.seat.occupant.to_bare(), count as u32));
        }
    }
}
