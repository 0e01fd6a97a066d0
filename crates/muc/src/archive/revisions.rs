//! Revisions: a message and its corrections (XEP-0308). Users see all revisions as one message, so a retraction wipes them all.
//! The room's state holds only the newest messages. Before deciding a retraction, the home therefore searches the archive for
//! revisions.

use std::collections::BTreeMap;
use std::sync::Arc;

use compact_str::CompactString;
use conclave_xmpp::archive::joined::{position_in, position_of};
use conclave_xmpp::archive::{Joined, Placed, scan};
use conclave_xmpp::{BareJid, Fragment, ns, stanza_text};

use super::{ArchivedMessage, LOOKED_AT_MAX, MessageSource, Wanted};
use crate::change::Retracted;
use crate::effect::GroupchatMessage;
use crate::features::file_links::may_link;
use crate::message_view::is_tombstone;
use crate::state::Subject;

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
    /// With `given_by`: the sender's account, if `id` may also be the stanza id of a message that it sent at another server.
    pub account: Option<BareJid>,
}

/// The result of a [`Lookup`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum LookedUp {
    /// The message, followed by its other revisions. Empty if the archive lacks it.
    Found(Vec<Revision>),
    /// The search has reached its limit without finding the id. An older message may have it.
    OutOfReach,
    /// The id is that of an imported message, and nothing shows that the sender has written it.
    NotOwn,
    /// The archive could not be read, or not in time.
    Failed,
}

/// The metadata of a message or of one of its corrections.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Revision {
    /// The fields of the message that remain after a retraction.
    pub(crate) message: Retracted,
    /// Who may correct it: its occupant id, or the nick of an imported message without one.
    author: Option<Arc<str>>,
    /// The account that sent an imported message.
    account: Option<BareJid>,
    origin_id: Option<CompactString>,
    /// If this message is a correction, the id of the corrected message.
    corrects: Option<CompactString>,
    /// Whether the message has already been retracted, so that only its tombstone remains.
    pub(crate) is_wiped: bool,
    /// Whether this message retracts another one.
    pub(crate) is_retraction: bool,
    /// The message's content, if it may mention somebody, link a file or set the subject.
    pub(crate) content: Option<Fragment>,
}

/// Finds the revisions of a message in [both archives](super::both_archives) of its room. The search includes messages that a
/// retention limit hides, because those reappear if the limit is raised in time.
///
/// # Errors
/// Fails if a source cannot be read.
pub fn look_up<S: MessageSource<Record = ArchivedMessage>>(lookup: &Lookup, sources: &[S]) -> Result<LookedUp, S::Damage> {
    let Some(live) = sources.first() else { return Ok(LookedUp::Found(Vec::new())) };
    let older = live.older();
    let archive = Searched { sources, joined: Joined::whole(live, older.as_ref()) };

    let mut all = Vec::new();
    if lookup.given_by.is_none() {
        archive.collect_around(lookup, &mut all)?;
    } else if let Some(failure) = archive.collect_of_sender(lookup, &mut all)? {
        return Ok(failure);
    }

    let mut found = lookup.among(all);
    for revision in &mut found {
        let kept = archive.at(revision.message.position())?.filter(|kept| kept.message.stanza_id == revision.message.stanza_id);
        revision.content = kept.and_then(|kept| Revision::of(&kept.message).content);
    }
    Ok(LookedUp::Found(found))
}

/// All that a lookup reads.
struct Searched<'a, S> {
    /// The live part, and then the feed-only messages.
    sources: &'a [S],
    joined: Joined<'a, S>,
}

impl<S: MessageSource<Record = ArchivedMessage>> Searched<'_, S> {
    /// Adds to `all` the sender's messages, as far back as to the one that `lookup` names. Returns the result if the retraction must
    /// fail.
    fn collect_of_sender(&self, lookup: &Lookup, all: &mut Vec<Revision>) -> Result<Option<LookedUp>, S::Damage> {
        let is_found = |all: &[Revision]| all.iter().any(|revision| lookup.names(revision));
        let newest = Wanted { newest: true, ..Wanted::default() };

        let mut is_complete = self.collect(newest, RECENT_MAX, &lookup.given_by, all)?;
        if !is_found(all) {
            self.collect_around(lookup, all)?;
        }
        if !is_found(all) && !is_complete {
            is_complete = self.collect(newest, LOOKED_AT_MAX, &lookup.given_by, all)?;
        }

        if is_found(all) {
            return Ok(None);
        }
        if self.with_id(&lookup.id)?.is_some_and(|kept| imported_at(&kept).is_some() && !is_tombstone(&kept.message.content)) {
            return Ok(Some(LookedUp::NotOwn));
        }
        Ok((!is_complete).then_some(LookedUp::OutOfReach))
    }

    /// Adds to `all` the message with the stanza id of `lookup`, and the nearby messages of its author.
    fn collect_around(&self, lookup: &Lookup, all: &mut Vec<Revision>) -> Result<(), S::Damage> {
        let Some(named) = self.with_id(&lookup.id)?.map(|kept| Revision::archived(&kept)) else { return Ok(()) };
        if !lookup.names(&named) {
            return Ok(());
        }

        let position = named.message.position();
        self.collect(Wanted { after: position, ..Wanted::default() }, LOOKED_AT_MAX, &named.author, all)?;
        if named.corrects.is_some() {
            self.collect(Wanted { before: position, newest: true, ..Wanted::default() }, LOOKED_AT_MAX, &named.author, all)?;
        }
        all.push(named);
        Ok(())
    }

    /// Adds to `all` the revisions of `author` among `max` messages of each source. Returns whether those were all in `wanted`.
    fn collect(&self, wanted: Wanted, max: usize, author: &Option<Arc<str>>, all: &mut Vec<Revision>) -> Result<bool, S::Damage> {
        let mut note = |Placed { record: kept, .. }: &Placed<ArchivedMessage>| {
            if author.is_some() && author_of(kept) == *author {
                // The search holds thousands of revisions, so it reads the contents again for the few that it finds.
                all.push(Revision { content: None, ..Revision::archived(kept) });
            }
        };

        let mut is_complete = scan(wanted, max, |wanted| self.joined.page(wanted), &mut note)?;
        for aside in self.asides() {
            is_complete &= scan(wanted, max, |wanted| aside.page(wanted), &mut note)?;
        }
        Ok(is_complete)
    }

    fn with_id(&self, id: &str) -> Result<Option<ArchivedMessage>, S::Damage> {
        match self.at(position_of(id))? {
            Some(kept) if kept.message.stanza_id == id => Ok(Some(kept)),
            _ => self.at(self.joined.positions(&[id])?.into_values().next()),
        }
    }

    fn at(&self, position: Option<u64>) -> Result<Option<ArchivedMessage>, S::Damage> {
        let Some(position) = position else { return Ok(None) };
        let aside = || self.asides().find_map(|aside| aside.at(position).transpose());
        self.joined.at(position).transpose().or_else(aside).transpose().map(|found| found.map(|placed| placed.record))
    }

    fn asides(&self) -> impl Iterator<Item = Joined<'_, S>> {
        self.sources.iter().skip(1).map(|source| Joined::whole(source, None))
    }
}

/// The position of a message whose stanza id does not name it.
fn imported_at(kept: &ArchivedMessage) -> Option<u64> {
    Some(position_in(kept.archive, kept.index)).filter(|position| position_of(&kept.message.stanza_id) != Some(*position))
}

fn author_of(kept: &ArchivedMessage) -> Option<Arc<str>> {
    // No occupant id has a space.
    let by_nick = || imported_at(kept).and(kept.message.nick.as_ref()).map(|nick| format!(" {nick}").into());
    kept.message.occupant_id.clone().or_else(by_nick)
}

impl Retracted {
    /// The message's position in the archive.
    pub(crate) fn position(&self) -> Option<u64> {
        self.imported_at.or_else(|| position_of(&self.stanza_id))
    }
}

impl Lookup {
    /// Picks from `all` the message that `self.id` names, followed by its other revisions, newest first. Returns an empty list if
    /// that message is not in `all`.
    pub(crate) fn among(&self, mut all: Vec<Revision>) -> Vec<Revision> {
        all.sort_by_cached_key(|revision| (revision.message.position(), revision.message.stanza_id.clone()));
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
        let has_stanza_id = revision.message.stanza_id == self.id;
        let Some(sender) = &self.given_by else { return has_stanza_id };

        // The old server's occupant id proves nothing here.
        let is_own_import = self.account.as_ref().zip(revision.account.as_ref()).is_some_and(|(own, its)| own.is_same(its));
        let is_own = revision.message.occupant_id.as_ref() == Some(sender);
        (is_own_import && has_stanza_id) || (is_own && revision.ids().any(|id| *id == self.id))
    }
}

/// For each message in `all`, the position of its uncorrected original.
///
/// A correction may refer to the original or to an earlier correction, by any of that message's ids. If the sender has reused an
/// id, the id refers to the latest such message.
fn originals(all: &[Revision]) -> Vec<usize> {
    let mut by_id = BTreeMap::new();
    let original = |(place, revision): (usize, &'_ Revision)| {
        let sender = &revision.author;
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
            author: occupant_id.clone(),
            account: None,
            message: Retracted { stanza_id, nick, occupant_id, id, ..Retracted::default() },
            origin_id: id_of("origin-id", ns::STANZA_ID),
            corrects: id_of("replace", ns::CORRECT),
            is_wiped: is_tombstone(&message.content),
            is_retraction: has("retract", ns::RETRACT) || has("apply-to", ns::FASTEN),
            content: (has("reference", ns::REFERENCE)
                || message.content.as_str().contains("<subject")
                || may_link(&message.content))
            .then(|| message.content.clone()),
        }
    }

    fn archived(kept: &ArchivedMessage) -> Revision {
        let revision = Revision::of(&kept.message);
        let imported_at = imported_at(kept);
        Revision {
            message: Retracted { imported_at, ..revision.message },
            author: author_of(kept),
            account: imported_at.and(kept.sender.as_ref()).map(|sender| sender.jid.clone()),
            ..revision
        }
    }

    /// Whether this is the imported message from which an import has taken `subject`. The room has given that copy another id.
    pub(crate) fn is_source_of(&self, subject: &Subject) -> bool {
        let content = self.content.as_ref().filter(|_| self.message.imported_at.is_some());
        let payloads = content.and_then(|content| stanza_text::elements(content.as_str().as_bytes()).ok());
        payloads.into_iter().flatten().any(|payload| payload.is("subject", ns::CLIENT) && payload.text() == *subject.text)
    }

    pub(crate) fn ids(&self) -> impl Iterator<Item = &CompactString> {
        [Some(&self.message.stanza_id), self.message.id.as_ref(), self.origin_id.as_ref()].into_iter().flatten()
    }
}
