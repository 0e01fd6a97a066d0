//! The history that a room keeps for newcomers (§7.2.13), as far as its entries tell.

use std::collections::{BTreeMap, VecDeque};
use std::ops::RangeInclusive;

use crate::judge::{Deed, LoggedEntry};

/// How many messages a room keeps until its owner configures a number.
const AT_FIRST: usize = 20;

/// A room keeps texts of this many bytes in any case. It also has a limit in bytes, which counts everything around a text as
/// well.
const SURE_BYTES: usize = 256 * 1024;

/// The messages that a room keeps after an entry.
pub(crate) struct Kept<'a> {
    /// The room keeps at most this many messages.
    length: usize,
    /// The stanza id of each message, and the length of its text in bytes, the oldest first.
    texts: VecDeque<(&'a str, usize)>,
}

impl Default for Kept<'_> {
    fn default() -> Self {
        Kept { length: AT_FIRST, texts: VecDeque::new() }
    }
}

impl<'a> Kept<'a> {
    /// Takes the next entry of a room. `retracted` has the messages that were ever retracted there.
    pub fn apply(&mut self, entry: &'a LoggedEntry, retracted: &BTreeMap<&str, &LoggedEntry>) {
        let is_by_this = |id: &str| retracted.get(id).is_some_and(|by| by.index == entry.index);
        if matches!(entry.deed, Deed::Message { retracts: Some(_), .. } | Deed::Retract { .. }) {
            self.texts.retain(|(id, _)| !is_by_this(id));
        }
        match &entry.deed {
            Deed::Join { creates: true, .. } => *self = Kept::default(),
            // A message without a text, such as a subject, is not part of the history.
            Deed::Message { stanza_id, body: Some(body), .. } => self.texts.push_back((stanza_id, body.len())),
            Deed::Configure { fields, .. } => {
                let length = fields.get("historylength").and_then(|value| value.parse().ok());
                self.length = length.unwrap_or(self.length);
            }
            _ => {}
        }
        // Messages that the room has dropped do not come back when it may keep more.
        while self.texts.len() > self.length {
            self.texts.pop_front();
        }
    }

    /// How many messages a newcomer may be shown that asks for `wanted` at most.
    pub fn shown_of(&self, wanted: usize) -> RangeInclusive<usize> {
        let mut bytes = 0;
        let sure = self.texts.iter().rev().take_while(|(_, text)| {
            bytes += text;
            bytes <= SURE_BYTES
        });
        sure.take(wanted).count()..=self.texts.len().min(wanted)
    }
}
