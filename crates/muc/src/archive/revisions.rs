//! A message and its corrections (XEP-0308) are one message to the people who read it, so a retraction wipes them all. Each of them
//! is a revision. The room's state has only the newest messages, so the home looks the others up in the archive first.

use std::collections::BTreeMap;
use std::sync::Arc;

use compact_str::CompactString;
use conclave_xmpp::{BareJid, ns};

use super::source::scan;
use super::{Kept, LOOKED_AT_MAX, Source, Wanted, place_of};
use crate::change::Retracted;
use crate::effect::Message;

/// Messages among which a retraction by the sender's own id finds its target, at most. Such an id may name nothing, and any occupant
/// can send one.
const RECENT_MAX: usize = 1000;

/// Revisions that one retraction wipes, at most: their ids have to fit into one log entry. Retracting again wipes the next ones.
const REVISIONS_MAX: usize = 100;

/// The message whose revisions a room needs.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Lookup {
    /// The room.
    pub room: BareJid,
    /// Its archive.
    pub archive: u64,
    /// The id that the retraction names.
    pub id: CompactString,
    /// If that is no stanza id, but one that the sender gave: the occupant id of the sender.
    pub given_by: Option<Arc<str>>,
}

/// A message without its text.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Revision {
    /// What its tombstone keeps.
    pub(crate) message: Retracted,
    origin_id: Option<CompactString>,
    /// The id of the message that it corrects.
    corrects: Option<CompactString>,
    /// Whether a tombstone stands in its place.
    pub(crate) is_wiped: bool,
    /// Whether it retracts another message.
    pub(crate) is_retraction: bool,
}

/// The revisions that an archive has of a message. Retention hides none here: a hidden message can be shown again.
///
/// # Errors
/// Those of the source.
pub fn look_up<S: Source>(lookup: &Lookup, source: &S) -> Result<Vec<Revision>, S::Damage> {
    let read = |wanted: &Wanted| source.page(wanted);
    let mut all = Vec::new();
    let mut note = |sender: &Option<Arc<str>>, kept: &Kept| {
        all.extend((sender.is_some() && kept.message.occupant_id == *sender).then(|| Revision::of(&kept.message)));
    };
    if lookup.given_by.is_some() {
        scan(Wanted { newest: true, ..Wanted::default() }, RECENT_MAX, read, |kept| note(&lookup.given_by, kept))?;
    } else if let Some(named) = place_of(&lookup.id).map(|place| source.at(place)).transpose()?.flatten() {
        let (revision, sender, place) = (Revision::of(&named.message), &named.message.occupant_id, Some(named.index));
        scan(Wanted { after: place, ..Wanted::default() }, LOOKED_AT_MAX, read, |kept| note(sender, kept))?;
        if revision.corrects.is_some() {
            scan(Wanted { before: place, newest: true, ..Wanted::default() }, LOOKED_AT_MAX, read, |kept| note(sender, kept))?;
        }
        all.push(revision);
    }
    Ok(lookup.among(all))
}

impl Lookup {
    /// The revisions among some messages: the named one first, then the others from the newest on. Empty if the named one is not there.
    pub(crate) fn among(&self, mut all: Vec<Revision>) -> Vec<Revision> {
        // Stanza ids are in the order of the log.
        all.sort_by(|one, other| one.message.stanza_id.cmp(&other.message.stanza_id));
        all.dedup_by(|one, other| one.message.stanza_id == other.message.stanza_id);
        let is_named = |revision: &Revision| match &self.given_by {
            Some(sender) => revision.message.occupant_id.as_ref() == Some(sender) && revision.ids().any(|id| *id == self.id),
            None => revision.message.stanza_id == self.id,
        };
        let Some(named) = all.iter().rposition(is_named) else { return Vec::new() };
        let originals = originals(&all);
        let is_other = |place: &usize| *place != named && originals[*place] == originals[named];
        let mut others: Vec<usize> = (0..all.len()).rev().filter(is_other).collect();
        // Tombstones only link the others, so they are the first to be left out.
        others.sort_by_key(|place| all[*place].is_wiped);
        std::iter::once(named).chain(others).take(REVISIONS_MAX).map(|place| all[place].clone()).collect()
    }
}

/// For each message, the place of its first revision. A correction names the original or an earlier correction, by any of its ids.
/// Clients reuse ids, so an id means the sender's latest message that has it.
fn originals(all: &[Revision]) -> Vec<usize> {
    let mut by_id = BTreeMap::new();
    let original = |(place, revision): (usize, &'_ Revision)| {
        let sender = &revision.message.occupant_id;
        let original = revision.corrects.as_ref().map_or(place, |id| *by_id.entry((sender.clone(), id.clone())).or_insert(place));
        by_id.extend(revision.ids().map(|id| ((sender.clone(), id.clone()), original)));
        original
    };
    all.iter().enumerate().map(original).collect()
}

impl Revision {
    pub(crate) fn of(message: &Message) -> Revision {
        let Message { stanza_id, nick, occupant_id, id, .. } = message.clone();
        let has = |name, namespace| message.content.start_tag(name, namespace).is_some();
        let id_of = |name, namespace| message.content.start_tag(name, namespace)?.attribute("id").map(Into::into);
        Revision {
            message: Retracted { stanza_id, nick, occupant_id, id },
            origin_id: id_of("origin-id", ns::STANZA_ID),
            corrects: id_of("replace", ns::CORRECT),
            is_wiped: message.content.is_empty() || has("retracted", ns::RETRACT),
            is_retraction: has("retract", ns::RETRACT) || has("apply-to", ns::FASTEN),
        }
    }

    fn ids(&self) -> impl Iterator<Item = &CompactString> {
        [Some(&self.message.stanza_id), self.message.id.as_ref(), self.origin_id.as_ref()].into_iter().flatten()
    }
}
