//! The queue of stanzas to one session, from their arrival until the client acknowledges them.
//!
//! ```text
//!  push ─► held back (XEP-0352) ─► waiting ─► released ─► written ─► acknowledged (XEP-0198)
//! ```
//!
//! A stanza gets its XEP-0198 number only after the held-back stage, because that stage may still drop it.
//!
//! Each stanza is stored with the time at which it was sent. If it is written after a resumption, a `<delay/>` with that time
//! (XEP-0203) is added on the fly. The stored bytes stay unchanged, so all receivers can share them.

mod capacity;
#[cfg(test)]
mod tests;

use std::borrow::Cow;
use std::collections::VecDeque;
use std::ops::Range;

use bytes::Bytes;

use crate::client_state::{self, Held, HeldBack};
use crate::delay::stamped;
use crate::encoded::{Encoded, StanzaName};
use crate::management::{Miscount, counted};
use crate::stamp::{Stamp, TieBreaker};
use crate::timestamp::Timestamp;
use capacity::Capacity;

/// A stanza to a session.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Outgoing {
    /// A shared stanza without `to`. The session's JID is inserted when it is written.
    Stanza(Encoded),
    /// A complete stanza, including `to`. It bounces to its sender if the client never receives it.
    Whole(Bytes),
    /// A complete stanza that other sessions of the account also get. It never bounces.
    Copy(Bytes),
}

impl Outgoing {
    /// The stanza's size on the wire. `to` is the length of the receiver's escaped JID.
    #[inline]
    pub fn len_with(&self, to: usize) -> usize {
        match self {
            Outgoing::Stanza(encoded) => encoded.len_with(to),
            Outgoing::Whole(bytes) | Outgoing::Copy(bytes) => bytes.len(),
        }
    }

    /// Whether the stanza may bounce, or become an offline message, unless the client acknowledges it.
    #[inline]
    pub fn comes_back_if_unread(&self) -> bool {
        match self {
            Outgoing::Stanza(_) => false,
            Outgoing::Whole(_) => true,
            Outgoing::Copy(bytes) => StanzaName::of(bytes) == Some(StanzaName::Message),
        }
    }

    /// This stanza with a `<delay/>` (XEP-0203) that names `from`. `None` if the stanza needs no `<delay/>`, for example because
    /// it already has one.
    pub fn delayed(&self, from: &str, sent: impl Into<Stamp>) -> Option<Outgoing> {
        let sent = sent.into();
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

/// A quantity of stanzas, by count and by size.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Amount {
    /// The number of stanzas.
    pub stanzas: usize,
    /// The total size of the stanzas on the wire, in bytes.
    pub bytes: usize,
}

impl Amount {
    /// The sum of both amounts.
    pub fn plus(self, other: Amount) -> Amount {
        Amount { stanzas: self.stanzas + other.stanzas, bytes: self.bytes + other.bytes }
    }

    /// Whether both the count and the size are at most those of `max`.
    pub fn is_within(self, max: Amount) -> bool {
        self.stanzas <= max.stanzas && self.bytes <= max.bytes
    }
}

/// Data for the standby: either a full copy of a backlog, or the changes since the previous `Excerpt`.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Excerpt {
    /// How many of the oldest stanzas the backlog has discarded.
    pub before: u64,
    /// The XEP-0198 sequence number of the newest stanza.
    pub end: u64,
    /// After a move, until the client sends data: the number of the last stanza that it can have got from this backlog. A higher
    /// count refers to other stanzas, which the former node wrote.
    pub proven: Option<u64>,
    /// The newest stanzas, in order. The last one has the sequence number `end`.
    pub stanzas: VecDeque<Outgoing>,
    /// When each of `stanzas` was sent; zero if unknown.
    pub times: VecDeque<Timestamp>,
    /// If true, `held` replaces the list from earlier excerpts, because those presences have been released. If false, `held`
    /// updates that list.
    pub is_held_over: bool,
    /// Presences that are held back while the client is inactive.
    pub held: Vec<Held>,
}

impl Excerpt {
    /// Updates this copy of a backlog with `next`, which holds the changes made since.
    pub fn apply(&mut self, next: Excerpt) {
        self.stanzas.extend(next.stanzas);
        self.times.extend(next.times);
        (self.before, self.end, self.proven) = (next.before, next.end, next.proven);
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

    /// The stanzas, each with the time at which it was sent; zero if that time is unknown.
    pub fn dated(&self) -> impl Iterator<Item = (&Outgoing, Timestamp)> {
        self.stanzas.iter().zip(self.times.iter().copied().chain(std::iter::repeat(Timestamp::default())))
    }

    /// Whether a client that has received `h` stanzas can resume from this excerpt.
    pub fn fits(&self, h: u32) -> bool {
        counted(h, self.before, self.writable()).is_ok()
    }

    /// The number of the last stanza that the client may get once the standby has this excerpt.
    pub fn writable(&self) -> u64 {
        self.proven.map_or(self.end, |proven| proven.max(self.before).min(self.end))
    }
}

/// The stanzas that a client may not have received yet. They are numbered from the moment that stream management is enabled.
#[derive(Debug)]
pub struct Backlog {
    stanzas: VecDeque<(Outgoing, Timestamp)>,
    capacity: Capacity,
    /// How many stanzas were written before stream management began to count.
    uncounted: u64,
    /// How many of the stanzas up to `before` were discarded without an acknowledgement.
    discarded: u64,
    before: u64,
    written: u64,
    /// The highest stanza count (`h` of XEP-0198) that the client has acknowledged.
    acknowledged: u64,
    /// Stanzas with a higher sequence number than this must not be written to the client yet.
    released: u64,
    /// The number of the last stanza that may be written; `u64::MAX` means no limit. The limit applies after a move from another
    /// node, until the client sends data to this node. [`Backlog::of`] gives the reason.
    proven: u64,
    /// The length of the session's XML-escaped JID, which is inserted into shared stanzas as `to`.
    to_len: usize,
    waiting_bytes: usize,
    written_bytes: usize,
    /// Whether written stanzas are kept until the client acknowledges them.
    is_counted: bool,
    /// `Some` while the client is inactive (XEP-0352).
    held_back: Option<Box<HeldBack>>,
    /// What the standby has been sent so far. `None` if no standby mirrors the backlog.
    told: Option<Box<Told>>,
    /// `Some` from a resumption at this node until the stanzas that waited for it are written.
    resumed: Option<Box<Resumed>>,
}

/// Which stanzas need a `<delay/>` after the last resumption.
#[derive(Debug)]
struct Resumed {
    /// The number of the newest stanza in the queue at the time of the resumption. Later stanzas need no `<delay/>`.
    end: u64,
    /// The server's domain, which is the `from` of the `<delay/>`.
    domain: String,
    ties: TieBreaker,
}

/// How much of the backlog the standby has been sent, and how the held-back presences have changed since then.
#[derive(Debug, Default)]
struct Told {
    end: u64,
    is_held_over: bool,
    held: Vec<Held>,
}

impl Backlog {
    /// Creates an empty backlog. `to_len` is the length in bytes of the session's JID after XML escaping.
    pub fn new(to_len: usize) -> Backlog {
        Backlog {
            stanzas: VecDeque::new(),
            capacity: Capacity::default(),
            uncounted: 0,
            discarded: 0,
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

    /// Rebuilds a backlog from another node's excerpt. The client may already have received all up to [`Excerpt::writable`].
    ///
    /// Newer stanzas wait until the client sends data to this node ([`Backlog::prove`]). Until then, the client may have gone
    /// back to the other node. If both nodes wrote, different stanzas would get the same numbers. An acknowledgement of the other
    /// node's stanzas could then be mistaken for one of ours.
    pub fn of(excerpt: Excerpt, to_len: usize) -> Backlog {
        let (before, count) =
            (excerpt.before, (excerpt.writable().saturating_sub(excerpt.before) as usize).min(excerpt.stanzas.len()));
        let (written, bytes) = (before + count as u64, || excerpt.stanzas.iter().map(|stanza| stanza.len_with(to_len)));
        let mut backlog = Backlog {
            stanzas: excerpt.dated().map(|(stanza, time)| (stanza.clone(), time)).collect(),
            before,
            written,
            proven: written,
            written_bytes: bytes().take(count).sum(),
            waiting_bytes: bytes().skip(count).sum(),
            is_counted: true,
            ..Backlog::new(to_len)
        };
        excerpt.held.into_iter().for_each(|(presence, time)| backlog.append(Outgoing::Stanza(presence), time));
        backlog
    }

    /// Queues a stanza that was sent at `time`. While the client is inactive, the stanza may be held back or dropped.
    #[inline]
    pub fn push(&mut self, outgoing: Outgoing, time: Timestamp) {
        if self.held_back.is_some() { self.push_while_inactive(outgoing, time) } else { self.append(outgoing, time) }
    }

    fn push_while_inactive(&mut self, outgoing: Outgoing, time: Timestamp) {
        let outgoing = match &outgoing {
            Outgoing::Whole(stanza) | Outgoing::Copy(stanza) => {
                client_state::as_availability(stanza).map_or(outgoing, Outgoing::Stanza)
            }
            Outgoing::Stanza(_) => outgoing,
        };
        let can_wait = match &outgoing {
            Outgoing::Stanza(stanza) => self.held_back.as_mut().is_some_and(|held_back| held_back.takes(stanza, time)),
            Outgoing::Whole(stanza) | Outgoing::Copy(stanza) => client_state::is_chat_state(stanza),
        };
        if !can_wait {
            self.let_out();
            return self.append(outgoing, time);
        }
        if let (Outgoing::Stanza(stanza), Some(told)) = (outgoing, &mut self.told) {
            client_state::keep_newest(&mut told.held, (stanza, time));
        }
    }

    /// Sets the client's state (XEP-0352). Becoming active queues the held-back presences.
    pub fn set_active(&mut self, is_active: bool) {
        if is_active {
            self.let_out();
            self.held_back = None;
        } else {
            self.held_back.get_or_insert_default();
        }
    }

    /// Starts counting for stream management, from the next stanza that is written.
    pub fn begin_counting(&mut self) {
        self.uncounted += self.before;
        (self.is_counted, self.before, self.written) = (true, 0, 0);
    }

    /// Ends stream management. Discards the written stanzas, because they will never be resent. Releases all waiting stanzas for
    /// writing.
    pub fn end_counting(&mut self) {
        self.forget(self.written);
        self.discarded = 0;
        (self.is_counted, self.released, self.proven) = (false, u64::MAX, u64::MAX);
    }

    /// Whether written stanzas are kept until the client acknowledges them.
    pub fn is_counted(&self) -> bool {
        self.is_counted
    }

    /// Withholds all stanzas that are queued from now on: they are not written to the client until `release` allows it.
    pub fn withhold(&mut self) {
        self.released = self.released.min(self.proven).min(self.end());
    }

    /// Allows the stanzas with sequence numbers up to `end` to be written to the client.
    pub fn release(&mut self, end: u64) {
        self.released = self.released.max(end);
    }

    /// Lets the backlog write the stanzas queued since the session moved to this node. Call this when the client sends data here,
    /// which proves that it uses this connection.
    pub fn prove(&mut self) {
        self.proven = u64::MAX;
    }

    /// Whether the client has sent data to this node since the session moved here. Always true for a session that has not moved.
    pub fn is_proven(&self) -> bool {
        self.proven == u64::MAX
    }

    /// Checks whether the client's count `h` acknowledges more stanzas than were written. If so, returns the number written.
    ///
    /// After a move from another node, this returns `None` until the client sends data here. The former node may have written the
    /// extra stanzas.
    pub fn falls_short_of(&self, h: u32) -> Option<u64> {
        match counted(h, self.before, self.written) {
            Err(Miscount::High(sent)) if self.is_proven() => Some(sent),
            _ => None,
        }
    }

    /// The positions of the stanzas that the client has not taken, among all that the backlog has ever had.
    pub fn positions(&self) -> Range<u64> {
        self.uncounted + self.before - self.discarded..self.uncounted + self.end()
    }

    /// The stanzas that are not written yet.
    #[inline]
    pub fn waiting(&self) -> Amount {
        Amount { stanzas: (self.end() - self.written) as usize, bytes: self.waiting_bytes }
    }

    /// The stanzas that are written, and kept for a resumption.
    pub fn unacknowledged(&self) -> Amount {
        Amount { stanzas: (self.written - self.before) as usize, bytes: self.written_bytes }
    }

    /// The kept stanzas with a sequence number above `after`, each with its number.
    pub fn after(&self, after: u64) -> impl DoubleEndedIterator<Item = (u64, &Outgoing)> {
        (after.max(self.before)..self.end()).map(|at| (at + 1, &self.stanzas[(at - self.before) as usize].0))
    }

    /// Returns two sequence numbers: that of the last stanza written, and that of the last stanza that may be written now.
    #[inline]
    pub fn progress(&self) -> (u64, u64) {
        (self.written, self.released.min(self.proven).min(self.end()))
    }

    /// Takes the next stanza to write. The backlog keeps at most `kept_max` written stanzas for a resumption, and discards older
    /// ones. The client stays connected. But if it never received a discarded stanza, it cannot resume later.
    #[inline]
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
            self.capacity.after_removal(&mut self.stanzas);
            return next.map(|(stanza, _)| Cow::Owned(stanza));
        }
        self.written_bytes += length;
        let is_over = |kept: u64, bytes: usize| kept > 1 && (kept > kept_max.stanzas as u64 || bytes > kept_max.bytes);
        while is_over(self.written - self.before, self.written_bytes) {
            self.forget(self.before + 1);
            self.discarded += 1;
        }
        let (stanza, time) = self.stanzas.get((self.written - 1 - self.before) as usize)?;
        self.resumed.take_if(|resumed| self.written > resumed.end);
        let delayed = self.resumed.as_deref_mut().and_then(|resumed| stanza.delayed(&resumed.domain, resumed.ties.stamp(*time)));
        // Borrow the stanza: a whole room shares it, so cloning would make the cores contend for its reference count.
        Some(delayed.map_or(Cow::Borrowed(stanza), Cow::Owned))
    }

    /// Handles the client's acknowledgement of `h` stanzas, and discards them.
    pub fn acknowledge(&mut self, h: u32) -> Result<(), Miscount> {
        self.acknowledged = counted(h, self.before, self.written)?;
        self.forget(self.acknowledged);
        self.discarded = 0;
        Ok(())
    }

    /// Whether a client that has received `h` stanzas can resume.
    pub fn fits(&self, h: u32) -> bool {
        counted(h, self.before, self.written).is_ok()
    }

    /// Whether the client has already acknowledged more than `h` stanzas.
    pub fn is_acknowledged_beyond(&self, h: u32) -> bool {
        counted(h, self.acknowledged, self.written) == Err(Miscount::Low)
    }

    /// Resumes the stream. `h` is the number of stanzas that the client has received. All later stanzas are written again, with a
    /// `<delay/>` from `domain`. The client becomes active (XEP-0352 §5.2).
    pub fn resume(&mut self, h: u32, domain: &str) -> Result<(), Miscount> {
        self.acknowledge(h)?;
        self.rewind();
        self.set_active(true);
        self.resumed = Some(Box::new(Resumed { end: self.end(), domain: domain.to_owned(), ties: TieBreaker::default() }));
        Ok(())
    }

    /// Makes all unacknowledged stanzas wait to be written again, without a `<delay/>`.
    pub fn rewind(&mut self) {
        self.written = self.before;
        self.waiting_bytes += std::mem::take(&mut self.written_bytes);
        self.resumed = None;
    }

    /// A full copy of the backlog.
    pub fn whole(&self) -> Excerpt {
        let held = self.held_back.iter().flat_map(|held_back| held_back.presences().to_vec()).collect();
        self.excerpt_from(self.before, true, held)
    }

    /// The changes since the last call. Returns the entire backlog on the first call, or if `is_whole` is true.
    pub fn excerpt(&mut self, is_whole: bool) -> Excerpt {
        let end = self.end();
        let told = self.told.as_deref_mut().map(|told| std::mem::replace(told, Told { end, ..Told::default() }));
        let Some(Told { end: from, is_held_over, held }) = told.filter(|_| !is_whole) else {
            self.told = Some(Box::new(Told { end, ..Told::default() }));
            return self.whole();
        };
        self.excerpt_from(from, is_held_over, held)
    }

    fn excerpt_from(&self, from: u64, is_held_over: bool, held: Vec<Held>) -> Excerpt {
        let (stanzas, times) = self.stanzas.range(from.saturating_sub(self.before) as usize..).cloned().unzip();
        let proven = (!self.is_proven()).then_some(self.proven);
        Excerpt { before: self.before, end: self.end(), proven, stanzas, times, is_held_over, held }
    }

    /// Resets the backlog and returns its stanzas, except the held-back presences.
    pub fn take(&mut self) -> VecDeque<Outgoing> {
        std::mem::replace(self, Backlog::new(self.to_len)).stanzas.into_iter().map(|(stanza, _)| stanza).collect()
    }

    #[inline]
    fn end(&self) -> u64 {
        self.before + self.stanzas.len() as u64
    }

    #[inline]
    fn append(&mut self, outgoing: Outgoing, time: Timestamp) {
        self.waiting_bytes += outgoing.len_with(self.to_len);
        self.capacity.before_push(&mut self.stanzas);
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
        self.capacity.after_removal(&mut self.stanzas);
    }
}
