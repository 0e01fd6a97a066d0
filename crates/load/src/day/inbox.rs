//! The messages that one device has received. Detects losses and duplicates.

use std::collections::{BTreeMap, BTreeSet};

use conclave_xmpp::{Element, ns};

use crate::Result;

/// A message without the wrapping of a carbon or of an archive's result.
pub struct Arrival<'a> {
    message: &'a Element,
    pub is_live: bool,
    /// The JID of the archive that has the message, and the id there.
    pub archive: Option<&'a str>,
    pub archive_id: Option<&'a str>,
}

impl<'a> Arrival<'a> {
    pub fn of(stanza: &'a Element) -> Arrival<'a> {
        let forwarded = stanza.children().find_map(|wrapper| wrapper.child("forwarded", ns::FORWARD));
        let message = forwarded.and_then(|forwarded| forwarded.child("message", ns::CLIENT)).unwrap_or(stanza);
        if let Some(result) = stanza.child("result", ns::MAM) {
            return Arrival { message, is_live: false, archive: result.attribute("queryid"), archive_id: result.attribute("id") };
        }

        let stanza_id = |name| message.child("stanza-id", "urn:xmpp:sid:0")?.attribute(name);
        Arrival { message, is_live: true, archive: stanza_id("by"), archive_id: stanza_id("id") }
    }

    /// The number in the schedule, if the message has a body.
    pub fn number(&self) -> Option<usize> {
        self.message.child("body", ns::CLIENT)?;
        self.message.attribute("id")?.parse().ok()
    }
}

pub struct Inbox<'a> {
    expected: &'a BTreeSet<usize>,
    /// Has each expected message that has arrived.
    archive_ids: BTreeMap<usize, String>,
    live: BTreeSet<usize>,
    archived: BTreeSet<usize>,
}

impl<'a> Inbox<'a> {
    pub fn new(expected: &'a BTreeSet<usize>) -> Inbox<'a> {
        Inbox { expected, archive_ids: BTreeMap::new(), live: BTreeSet::new(), archived: BTreeSet::new() }
    }

    /// Returns whether the message is new. Around a login, a message may come both live and from an archive.
    pub fn insert(&mut self, number: usize, arrival: &Arrival) -> Result<bool> {
        let Arrival { message, is_live, archive_id, .. } = *arrival;
        let seen = if is_live { &mut self.live } else { &mut self.archived };
        if !seen.insert(number) {
            return Err(format!("received a duplicate: {message}").into());
        }

        if !self.expected.contains(&number) {
            // An archive also returns the direct messages that this device sent.
            return if is_live { Err(format!("received a message for other devices: {message}").into()) } else { Ok(false) };
        }

        let id = archive_id.ok_or_else(|| format!("received a message that is not archived: {message}"))?;
        Ok(self.archive_ids.insert(number, id.to_owned()).is_none())
    }

    pub fn archive_id(&self, number: usize) -> Option<&str> {
        self.archive_ids.get(&number).map(String::as_str)
    }

    pub fn first_missing(&self) -> Option<usize> {
        self.expected.iter().copied().find(|number| !self.archive_ids.contains_key(number))
    }
}
