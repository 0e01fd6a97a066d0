//! The stanzas to one session, from their arrival until its client has them.
//!
//! ```text
//!  push ─► held back (XEP-0352) ─► waiting ─► released ─► written ─► acknowledged (XEP-0198)
//! ```
//!
//! A stanza gets its number after it was held back. In the other order, a dropped stanza would shift all later numbers.
//!
//! Each stanza keeps the time at which it was sent. If it waits for a resumption, it gets that time as a delay (XEP-0203) when it
//! is written. The backlog keeps it without, so all receivers go on sharing its bytes.

#[cfg(test)]
mod tests;

use std::borrow::Cow;
use std::collections::VecDeque;

use bytes::Bytes;

use crate::client_state::{self, Held, HeldBack};
use crate::delay::stamped;
use crate::encoded::{Encoded, StanzaName};
use crate::management::{Miscount, counted};
use crate::timestamp::Timestamp;

/// A stanza to a session.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Outgoing {
    /// The JID of the session is spliced in.
    Stanza(Encoded),
    /// The stanza has its `to`. It goes back to its sender if the client never takes it.
    Whole(Bytes),
    /// The stanza has its `to`, and other sessions of the account get it, too. It does not go back.
    Copy(Bytes),
}

impl Outgoing {
    /// Bytes on the wire for a receiver whose escaped JID has `to` bytes.
    pub fn len_with(&self, to: usize) -> usize {
        match self {
            Outgoing::Stanza(encoded) => encoded.len_with(to),
            Outgoing::Whole(bytes) | Outgoing::Copy(bytes) => bytes.len(),
        }
    }

    /// This stanza as `from` delivers it late (XEP-0203); `None` if it goes as it is. No stanza gets two delays.
    pub fn delayed(&self, from: &str, sent: Timestamp) -> Option<Outgoing> {
        let whole = |bytes: &Bytes| stamped(StanzaName::of(bytes)?, bytes, from, sent).map(Bytes::from);
        Some(match self {
            Outgoing::Stanza(Encoded { name, rest }) => {
                Outgoing::Stanza(Encoded { name: *name, rest: stamped(*name, rest, from, sent)?.into() })
            }
            Outgoing::Whole(bytes) => Outgoing::Whole(whole(bytes)?),
            Outgoing::Copy(bytes) => Outgoing::Copy(whole(bytes)?),
        })
    }
}

/// An amount of stanzas.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Amount {
    /// Their number.
    pub stanzas: usize,
    /// Their bytes on the wire.
    pub bytes: usize,
}

impl Amount {
    /// This amount and another one together.
    pub fn plus(self, other: Amount) -> Amount {
        Amount { stanzas: self.stanzas + other.stanzas, bytes: self.bytes + other.bytes }
    }

    /// Whether neither the stanzas nor the bytes are more than in `max`.
    pub fn is_within(self, max: Amount) -> bool {
        self.stanzas <= max.stanzas && self.bytes <= max.bytes
    }
}

/// A backlog as another node keeps it, or the changes of a backlog since its last excerpt.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Excerpt {
    /// So many stanzas are no longer kept.
    pub before: u64,
    /// So many stanzas have a number.
    pub end: u64,
    /// The last of these.
    pub stanzas: VecDeque<Outgoing>,
    /// When each of them was sent; zero if that is not known.
    pub times: VecDeque<Timestamp>,
    /// Whether the presences that were held back earlier have got numbers.
    pub is_held_over: bool,
    /// Presences that are held back.
    pub held: Vec<Held>,
}

impl Excerpt {
    /// Adds the changes that follow this excerpt.
    pub fn fold(&mut self, next: Excerpt) {
        self.stanzas.extend(next.stanzas);
        self.times.extend(next.times);
        (self.before, self.end) = (next.before, next.end);
        let kept = usize::try_from(self.end.saturating_sub(self.before)).unwrap_or(usize::MAX);
        self.stanzas.drain(..self.stanzas.len().saturating_sub(kept));
        self.times.drain(..self.times.len().saturating_sub(kept));
        if self.stanzas.is_empty() {
            (self.stanzas, self.times) = (VecDeque::new(), VecDeque::new());
        }
        if next.is_held_over {
            self.held = Vec::new();
        }
        next.held.into_iter().for_each(|presence| client_state::keep_newest(&mut self.held, presence));
    }

    /// The stanzas with their times.
    pub fn dated(&self) -> impl Iterator<Item = (&Outgoing, Timestamp)> {
        self.stanzas.iter().zip(self.times.iter().copied().chain(std::iter::repeat(Timestamp::default())))
    }

    /// Whether a client that has `h` stanzas can go on with these.
    pub fn fits(&self, h: u32) -> bool {
        counted(h, self.before, self.end).is_ok()
    }
}

/// The stanzas that a client may lack. The numbers count from the moment in which stream management was enabled.
#[derive(Debug)]
pub struct Backlog {
    stanzas: VecDeque<(Outgoing, Timestamp)>,
    /// The room that `stanzas` had when it last gave its memory back.
    last_room: u16,
    before: u64,
    written: u64,
    /// The highest count that the client has named.
    acknowledged: u64,
    /// No later stanza is written yet.
    released: u64,
    /// The same until the client has said something at this node: see [`Backlog::of`].
    proven: u64,
    /// Length of the session's escaped JID.
    to_len: usize,
    waiting_bytes: usize,
    written_bytes: usize,
    /// Whether written stanzas are kept until the client acknowledges them.
    is_counted: bool,
    /// Only while the client is inactive.
    held_back: Option<Box<HeldBack>>,
    /// Only if another node follows the backlog by excerpts.
    told: Option<Box<Told>>,
    /// Only if the session has been resumed at this node.
    resumed: Option<Box<Resumed>>,
}

/// The last resumption.
#[derive(Debug)]
struct Resumed {
    /// So many stanzas had a number then.
    end: u64,
    /// The server, in whose name they are delayed.
    domain: String,
}

/// The last excerpt, and the presences that were held back since.
#[derive(Debug, Default)]
struct Told {
    end: u64,
    is_held_over: bool,
    held: Vec<Held>,
}

impl Backlog {
    /// An empty backlog of a session whose escaped JID has `to_len` bytes.
    pub fn new(to_len: usize) -> Backlog {
        Backlog {
            stanzas: VecDeque::new(),
            last_room: 0,
            before: 0,
            written: 0,
            acknowledged: 0,
            released: u64::MAX,
            proven: u64::MAX,
            to_len,
            waiting_bytes: 0,
            written_bytes: 0,
            is_counted: false,
            held_back: None,
            told: None,
            resumed: None,
        }
    }

    /// The backlog that another node had. The client may have any of the numbered stanzas.
    ///
    /// Later stanzas wait for [`Backlog::prove`]. The client may have given up this attempt to resume, and may have got other
    /// stanzas under the same numbers from the other node. Its next count then has to be found too high.
    pub fn of(excerpt: Excerpt, to_len: usize) -> Backlog {
        let written_bytes = excerpt.stanzas.iter().map(|stanza| stanza.len_with(to_len)).sum();
        let (before, written) = (excerpt.before, excerpt.before + excerpt.stanzas.len() as u64);
        let mut backlog = Backlog {
            stanzas: excerpt.dated().map(|(stanza, time)| (stanza.clone(), time)).collect(),
            before,
            written,
            proven: written,
            written_bytes,
            is_counted: true,
            ..Backlog::new(to_len)
        };
        excerpt.held.into_iter().for_each(|(presence, time)| backlog.append(Outgoing::Stanza(presence), time));
        backlog
    }

    /// Takes the next stanza, which was sent at this time.
    pub fn push(&mut self, outgoing: Outgoing, time: Timestamp) {
        let outgoing = match &outgoing {
            Outgoing::Whole(stanza) | Outgoing::Copy(stanza) if self.held_back.is_some() => {
                client_state::as_availability(stanza).map_or(outgoing, Outgoing::Stanza)
            }
            _ => outgoing,
        };
        let can_wait = match (&outgoing, &mut self.held_back) {
            (_, None) => return self.append(outgoing, time),
            (Outgoing::Stanza(stanza), Some(held_back)) => held_back.takes(stanza, time),
            (Outgoing::Whole(stanza) | Outgoing::Copy(stanza), Some(_)) => client_state::is_chat_state(stanza),
        };
        if !can_wait {
            self.let_out();
            return self.append(outgoing, time);
        }
        if let (Outgoing::Stanza(stanza), Some(told)) = (outgoing, &mut self.told) {
            client_state::keep_newest(&mut told.held, (stanza, time));
        }
    }

    /// Whether somebody looks at the client.
    pub fn set_active(&mut self, is_active: bool) {
        if is_active {
            self.let_out();
            self.held_back = None;
        } else {
            self.held_back.get_or_insert_default();
        }
    }

    /// The next stanza that is written is the first that counts.
    pub fn begin_counting(&mut self) {
        (self.is_counted, self.before, self.written) = (true, 0, 0);
    }

    /// The client has all that was written, or will not ask for it again. All stanzas are released.
    pub fn end_counting(&mut self) {
        self.forget(self.written);
        (self.is_counted, self.released, self.proven) = (false, u64::MAX, u64::MAX);
    }

    /// Whether written stanzas are kept.
    pub fn is_counted(&self) -> bool {
        self.is_counted
    }

    /// Later stanzas wait until they are released.
    pub fn withhold(&mut self) {
        self.released = self.released.min(self.end());
    }

    /// So many stanzas may be written.
    pub fn release(&mut self, end: u64) {
        self.released = self.released.max(end);
    }

    /// The client uses a connection at this node.
    pub fn prove(&mut self) {
        self.proven = u64::MAX;
    }

    /// Whether it has done so.
    pub fn is_proven(&self) -> bool {
        self.proven == u64::MAX
    }

    /// How many stanzas are written, if `h` is more, and no former node can have written the others.
    pub fn falls_short_of(&self, h: u32) -> Option<u64> {
        match counted(h, self.before, self.written) {
            Err(Miscount::High(sent)) if self.is_proven() => Some(sent),
            _ => None,
        }
    }

    /// The stanzas that are not written yet.
    pub fn waiting(&self) -> Amount {
        Amount { stanzas: (self.end() - self.written) as usize, bytes: self.waiting_bytes }
    }

    /// The stanzas that are written, and kept for a resumption.
    pub fn unacknowledged(&self) -> Amount {
        Amount { stanzas: (self.written - self.before) as usize, bytes: self.written_bytes }
    }

    /// How many stanzas are written, and how many may be.
    pub fn progress(&self) -> (u64, u64) {
        (self.written, self.released.min(self.proven).min(self.end()))
    }

    /// The next stanza to write. Of the written ones at most `kept_max` stay: with more, the client keeps its connection, but
    /// cannot resume before them.
    pub fn write_next(&mut self, kept_max: Amount) -> Option<Cow<'_, Outgoing>> {
        if self.written >= self.released.min(self.proven) {
            return None;
        }
        let length = self.stanzas.get((self.written - self.before) as usize)?.0.len_with(self.to_len);
        self.waiting_bytes -= length;
        self.written += 1;
        if !self.is_counted {
            let next = self.stanzas.pop_front();
            self.before = self.written;
            self.shrink();
            return next.map(|(stanza, _)| Cow::Owned(stanza));
        }
        self.written_bytes += length;
        let is_over = |kept: u64, bytes: usize| kept > 1 && (kept > kept_max.stanzas as u64 || bytes > kept_max.bytes);
        while is_over(self.written - self.before, self.written_bytes) {
            self.forget(self.before + 1);
        }
        let (stanza, time) = self.stanzas.get((self.written - 1 - self.before) as usize)?;
        let waited_for = self.resumed.as_ref().filter(|resumed| self.written <= resumed.end);
        // A whole room shares the stanza, so a clone would make the cores fight for its counter.
        Some(waited_for.and_then(|resumed| stanza.delayed(&resumed.domain, *time)).map_or(Cow::Borrowed(stanza), Cow::Owned))
    }

    /// The client has `h` stanzas.
    pub fn acknowledge(&mut self, h: u32) -> Result<(), Miscount> {
        self.acknowledged = counted(h, self.before, self.written)?;
        self.forget(self.acknowledged);
        Ok(())
    }

    /// Whether a client that has `h` stanzas can go on.
    pub fn fits(&self, h: u32) -> bool {
        counted(h, self.before, self.written).is_ok()
    }

    /// Whether the client has said that it has more than `h` stanzas.
    pub fn is_acknowledged_beyond(&self, h: u32) -> bool {
        counted(h, self.acknowledged, self.written) == Err(Miscount::Low)
    }

    /// The client is back with `h` stanzas, and gets the others again, delayed by the server `domain`. XEP-0352 §5.2: it is
    /// active.
    pub fn resume(&mut self, h: u32, domain: &str) -> Result<(), Miscount> {
        self.acknowledge(h)?;
        self.written = self.before;
        self.waiting_bytes += std::mem::take(&mut self.written_bytes);
        self.set_active(true);
        self.resumed = Some(Box::new(Resumed { end: self.end(), domain: domain.to_owned() }));
        Ok(())
    }

    /// All that the client may lack.
    pub fn whole(&self) -> Excerpt {
        let held = self.held_back.iter().flat_map(|held_back| held_back.presences().to_vec()).collect();
        let (stanzas, times) = self.stanzas.iter().cloned().unzip();
        Excerpt { before: self.before, end: self.end(), stanzas, times, is_held_over: true, held }
    }

    /// The changes since the last call, or the whole backlog.
    pub fn excerpt(&mut self, is_whole: bool) -> Excerpt {
        let end = self.end();
        let told = self.told.as_deref_mut().map(|told| std::mem::replace(told, Told { end, ..Told::default() }));
        let Some(Told { end: from, is_held_over, held }) = told.filter(|_| !is_whole) else {
            self.told = Some(Box::new(Told { end, ..Told::default() }));
            return self.whole();
        };
        let (stanzas, times) = self.stanzas.range(from.saturating_sub(self.before) as usize..).cloned().unzip();
        Excerpt { before: self.before, end, stanzas, times, is_held_over, held }
    }

    /// Takes out all numbered stanzas.
    pub fn take(&mut self) -> VecDeque<Outgoing> {
        std::mem::replace(self, Backlog::new(self.to_len)).stanzas.into_iter().map(|(stanza, _)| stanza).collect()
    }

    fn end(&self) -> u64 {
        self.before + self.stanzas.len() as u64
    }

    fn append(&mut self, outgoing: Outgoing, time: Timestamp) {
        self.waiting_bytes += outgoing.len_with(self.to_len);
        if self.stanzas.len() == IDLE_STANZAS_MAX {
            // A busy room fills the backlog as far as last time, and growing step by step would cost more than the stanzas.
            self.stanzas.reserve(usize::from(std::mem::take(&mut self.last_room)).saturating_sub(IDLE_STANZAS_MAX));
        }
        self.stanzas.push_back((outgoing, time));
    }

    fn let_out(&mut self) {
        let held = self.held_back.as_mut().map(|held_back| held_back.release()).unwrap_or_default();
        held.into_iter().for_each(|(presence, time)| self.append(Outgoing::Stanza(presence), time));
        if let Some(told) = &mut self.told {
            (told.is_held_over, told.held) = (true, Vec::new());
        }
    }

    fn forget(&mut self, before: u64) {
        let forgotten = self.stanzas.drain(..(before - self.before) as usize);
        self.written_bytes -= forgotten.map(|(stanza, _)| stanza.len_with(self.to_len)).sum::<usize>();
        self.before = before;
        self.shrink();
    }

    /// An idle session is small.
    fn shrink(&mut self) {
        if self.stanzas.is_empty() && self.stanzas.capacity() > IDLE_STANZAS_MAX {
            self.last_room = self.stanzas.capacity().min(RESERVED_STANZAS_MAX) as u16;
            self.stanzas = VecDeque::new();
        }
    }
}

/// Room for so many stanzas stays in an empty backlog, so that a lone message allocates nothing.
const IDLE_STANZAS_MAX: usize = 4;

/// Room for so many stanzas is made at once, at most.
const RESERVED_STANZAS_MAX: usize = 64;
