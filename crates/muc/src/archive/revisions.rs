//! Revisions: a message and its corrections (XEP-0308). Users see all revisions as one message, so a retraction wipes them all.
//! The room's state holds only the newest messages. Before deciding a retraction, the home therefore searches the archive for
//! revisions.

use std::collections::BTreeMap;
use std::sync::Arc;

use compact_str::CompactString;
use conclave_xmpp::archive::scan;
use conclave_xmpp::{BareJid, Fragment, ns};

use super::{ArchivedMessage, LOOKED_AT_MAX, MessageSource, Wanted, place_of};
use crate::change::Retracted;
use crate::effect::GroupchatMessage;
use crate::features::file_links::may_link;
use crate::message_view::is_tombstone;

/// How many of the newest messages a search by a client-assigned id reads first. It goes further only if these lack the id.
const RECENT_MAX: usize = 1000;

/// The maximum number of revisions (a message and its corrections) that one retraction wipes. Their ids must fit into one log
/// entry. Repeating the retraction wipes further revisions.
const REVISIONS_MAX: usize = 100;

/// A request to find a message and its corrections in the archive.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Lookup {
    /// The room whose archive is searched.
    pub room: BareJid,
    /// The id of the room's archive.
    pub archive: u64,
    /// The id by which the retraction refers to the message to retract.
    pub id: CompactString,
    /// The sender's occupant id, if `id` is client-assigned; `None` if `id` is a stanza id.
    pub given_by: Option<Arc<str>>,
}

/// The result of a [`Lookup`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum LookedUp {
    /// The message, followed by its other revisions. Empty if the archive lacks it.
    Found(Vec<Revision>),
    /// The search has reached its limit without finding the id. An older message may have it.
    OutOfReach,
    /// The archive could not be read, or not in time.
    Failed,
}

/// The metadata of a message or of one of its corrections.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Revision {
    /// The fields of the message that remain after a retraction.
    pub(crate) message: Retracted,
    origin_id: Option<CompactString>,
    /// If this message is a correction, the id of the corrected message.
    corrects: Option<CompactString>,
    /// Whether the message has already been retracted, so that only its tombstone remains.
    pub(crate) is_wiped: bool,
    /// Whether this message retracts another one.
    pub(crate) is_retraction: bool,
    /// The message's content, if it may mention somebody or link a file.
    pub(crate) content: Option<Fragment>,
}

/// Finds the revisions of a message in [both archives](super::both_archives) of its room. The search includes messages that a
/// retention limit hides, because those reappear if the limit is raised in time.
///
/// # Errors
/// Fails if a source cannot be read.
pub fn look_up<S: MessageSource<Record = ArchivedMessage>>(lookup: &Lookup, sources: &[S]) -> Result<LookedUp, S::Damage> {
    let mut all = Vec::new();
    if lookup.given_by.is_some() {
        let newest = Wanted { newest: true, ..Wanted::default() };
        let mut is_settled = |max| {
            let is_complete = collect(sources, newest, max, &lookup.given_by, &mut all)?;
            Ok::<_, S::Damage>(is_complete || all.iter().any(|revision| lookup.names(revision)))
        };
        if !is_settled(RECENT_MAX)? && !is_settled(LOOKED_AT_MAX)? {
            return Ok(LookedUp::OutOfReach);
        }
    } else if let Some(named) = message_at(&lookup.id, sources)? {
        let (revision, sender, place) = (Revision::of(&named.message), &named.message.occupant_id, Some(named.index));
        collect(sources, Wanted { after: place, ..Wanted::default() }, LOOKED_AT_MAX, sender, &mut all)?;
        if revision.corrects.is_some() {
            collect(sources, Wanted { before: place, newest: true, ..Wanted::default() }, LOOKED_AT_MAX, sender, &mut all)?;
        }
        all.push(revision);
    }

    let mut found = lookup.among(all);
    for revision in &mut found {
        let id = &revision.message.stanza_id;
        let kept = message_at(id, sources)?;
        revision.content = kept.filter(|kept| kept.message.stanza_id == *id).and_then(|kept| Revision::of(&kept.message).content);
    }
    Ok(LookedUp::Found(found))
}

/// Adds to `all` the revisions of `sender` among `max` messages of each source. Returns whether those were all in `wanted`.
fn collect<S: MessageSource<Record = ArchivedMessage>>(
    sources: &[S],
    wanted: Wanted,
    max: usize,
    sender: &Option<Arc<str>>,
    all: &mut Vec<Revision>,
) -> Result<bool, S::Damage> {
    let mut note = |kept: &ArchivedMessage| {
        if sender.is_some() && kept.message.occupant_id == *sender {
            // The search holds thousands of revisions, so it reads the contents again for the few that it finds.
            all.push(Revision { content: None, ..Revision::of(&kept.message) });
        }
    };

    let mut is_complete = true;
    for source in sources {
        is_complete &= scan(wanted, max, |wanted| source.page(wanted), &mut note)?;
    }
    Ok(is_complete)
}

/// The message at the log index that the stanza id `id` names.
fn message_at<S: MessageSource>(id: &str, sources: &[S]) -> Result<Option<S::Record>, S::Damage> {
    let Some(place) = place_of(id) else { return Ok(None) };
    sources.iter().find_map(|source| source.at(place).transpose()).transpose()
}

impl Lookup {
    /// Picks from `all` the message that `self.id` names, followed by its other revisions, newest first. Returns an empty list if
    /// that message is not in `all`.
    pub(crate) fn among(&self, mut all: Vec<Revision>) -> Vec<Revision> {
        // Stanza ids sort in log order.
        all.sort_by(|one, other| one.message.stanza_id.cmp(&other.message.stanza_id));
        all.dedup_by(|one, other| one.message.stanza_id == other.message.stanza_id);
        let Some(named) = all.iter().rposition(|revision| self.names(revision)) else { return Vec::new() };
        let originals = originals(&all);
        let is_other = |place: &usize| *place != named && originals[*place] == originals[named];
        let mut others: Vec<usize> = (0..all.len()).rev().filter(is_other).collect();
        // Sort wiped revisions last, so that the limit drops them first. They were needed only to follow the chain of
        // corrections.
        others.sort_by_key(|place| all[*place].is_wiped);
        std::iter::once(named).chain(others).take(REVISIONS_MAX).map(|place| all[place].clone()).collect()
    }

    fn names(&self, revision: &Revision) -> bool {
        match &self.given_by {
            Some(sender) => revision.message.occupant_id.as_ref() == Some(sender) && revision.ids().any(|id| *id == self.id),
            None => revision.message.stanza_id == self.id,
        }
    }
}

/// For each message in `all`, the position of its uncorrected original.
///
/// A correction may refer to the original or to an earlier correction, by any of that message's ids. If the sender has reused an
/// id, the id refers to the latest such message.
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
    pub(crate) fn of(message: &GroupchatMessage) -> Revision {
        let GroupchatMessage { stanza_id, nick, occupant_id, id, .. } = message.clone();
        let has = |name, namespace| message.content.start_tag(name, namespace).is_some();
        let id_of = |name, namespace| message.content.start_tag(name, namespace)?.attribute("id").map(Into::into);
        Revision {
            message: Retracted { stanza_id, nick, occupant_id, id, ..Retracted::default() },
            origin_id: id_of("origin-id", ns::STANZA_ID),
            corrects: id_of("replace", ns::CORRECT),
            is_wiped: is_tombstone(&message.content),
            is_retraction: has("retract", ns::RETRACT) || has("apply-to", ns::FASTEN),
            content: (has("reference", ns::REFERENCE) || may_link(&message.content)).then(|| message.content.clone()),
        }
    }

    pub(crate) fn ids(&self) -> impl Iterator<Item = &CompactString> {
        [Some(&self.message.stanza_id), self.message.id.as_ref(), self.origin_id.as_ref()].into_iter().flatten()
    }
}
