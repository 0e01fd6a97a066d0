//! Counts the handled stanzas of a client (XEP-0198). A stanza is handled when all requests that it caused are answered.

use std::collections::BTreeSet;

use conclave_xmpp::Stanza;

use super::{Handled, numbers};
use crate::planted::{self, Bug};
use crate::shard::repeats::UNANSWERED_MAX;

/// The maximum number of a client's stanzas that the standby has not yet confirmed as handled.
///
/// After a resumption the client may resend them all. To detect the duplicates, a shard remembers up to `UNANSWERED_MAX` request
/// numbers per session. The node reserves 8 of those for its own requests.
const UNCONFIRMED_MAX: u64 = UNANSWERED_MAX as u64 - 8;

/// Which of a client's stanzas are handled, and how many of them the standby knows to be.
#[derive(Debug, Default)]
pub struct Counts {
    begun: u64,
    /// The positions of the unhandled stanzas in the client's stream, counted from 0.
    open: BTreeSet<u64>,
    /// The stream position of a stanza that will never be handled, because the session ended before routing it.
    given_up: Option<u64>,
    /// The request numbers of stanzas that were handled ahead of an earlier stanza. They cannot be acknowledged yet, so the
    /// client may resend them. Such duplicates are skipped.
    early: BTreeSet<u64>,
    /// The count of handled stanzas that the standby has confirmed; `None` if acknowledgements do not wait for a standby.
    confirmed: Option<u64>,
}

/// A stanza that is counted, but not yet handled.
#[derive(Clone, Copy, Debug)]
pub struct Begun {
    before: u64,
    /// The request number derived from the stanza; `None` unless the session is in this node's journal.
    pub numbered: Option<Numbered>,
    /// Whether the session's former holder has handled the stanza. It must then be finished without being routed.
    pub is_duplicate: bool,
}

/// A request number derived from the stanza's position in the client's stream. A home can thus detect a resent stanza, whichever
/// node it comes through.
#[derive(Clone, Copy, Debug)]
pub struct Numbered {
    /// The request's number.
    pub number: u64,
    /// No request with a lower number will be retried.
    pub floor: u64,
}

impl Counts {
    /// Restores the counts of a session that has moved here from another node.
    pub fn of(handled: Handled) -> Counts {
        Counts { begun: handled.count, early: handled.early.into_iter().collect(), ..Counts::default() }
    }

    /// Counts the client's next stanza; `stanza` is `None` if it was malformed.
    pub fn begin(&mut self, stanza: Option<&Stanza>, is_mirrored: bool) -> Begun {
        let before = self.begun;
        let numbered = is_mirrored.then(|| Numbered {
            number: stanza.map_or(numbers::floor(before), |stanza| numbers::of_stanza(before, stanza)),
            floor: numbers::floor(if planted::is(Bug::FloorAhead) { before } else { self.safe() }),
        });

        self.begun += 1;
        self.open.insert(before);
        Begun { before, numbered, is_duplicate: numbered.is_some_and(|numbered| self.early.contains(&numbered.number)) }
    }

    /// Marks a stanza as handled.
    pub fn finish(&mut self, stanza: Begun) {
        self.open.remove(&stanza.before);
        let handled = self.handled();
        if handled < stanza.before {
            self.early.extend(stanza.numbered.map(|numbered| numbered.number));
        }
        self.early.retain(|number| *number >= numbers::floor(handled));
    }

    /// Prevents a stanza from ever being acknowledged.
    pub fn give_up(&mut self, stanza: Begun) {
        self.given_up = Some(stanza.before);
    }

    /// How many stanzas the client has sent.
    pub fn begun(&self) -> u64 {
        self.begun
    }

    /// The handled count of XEP-0198: how many of the client's stanzas precede its first unhandled one.
    pub fn handled(&self) -> u64 {
        self.open.first().copied().or(self.given_up).unwrap_or(self.begun)
    }

    /// The count of handled stanzas that is safe to acknowledge to the client. If the session resumes on another node, its count
    /// there is at least as high.
    pub fn acknowledged(&self) -> u64 {
        if planted::is(Bug::AcknowledgedUnkept) { self.handled() } else { self.safe() }
    }

    /// The count that the standby has confirmed; `None` if acknowledgements do not wait for a standby.
    pub fn confirmed(&self) -> Option<u64> {
        self.confirmed
    }

    /// Whether the client is fewer than `UNCONFIRMED_MAX` stanzas ahead of the standby. Otherwise its next stanza must wait.
    pub fn has_capacity(&self) -> bool {
        self.confirmed.is_none_or(|confirmed| self.begun - confirmed < UNCONFIRMED_MAX)
    }

    /// The counts as the journal records them.
    pub fn snapshot(&self) -> Handled {
        Handled { count: self.handled(), early: self.early.iter().copied().collect() }
    }

    /// Sets whether acknowledgements wait for the standby's confirmation.
    pub fn await_standby(&mut self, awaits: bool) {
        self.confirmed = awaits.then(|| self.safe());
    }

    /// Records that the standby has stored `count` as the number of handled stanzas.
    pub(super) fn confirm(&mut self, count: u64) {
        debug_assert!(count <= self.begun, "the standby confirms {count} of {} stanzas", self.begun);
        self.confirmed = self.confirmed.map(|confirmed| confirmed.max(count));
    }

    fn safe(&self) -> u64 {
        self.confirmed.unwrap_or_else(|| self.handled())
    }
}
