//! A room as it moves between servers: what its file holds, and how that translates to the rules of Conclave.

mod form;
mod message;
mod plan;
mod way_back;

use compact_str::CompactString;
use conclave_xmpp::{BareJid, Element, Timestamp, ns, stanza_text};

use crate::affiliation::Affiliate;
use crate::archive::Retention;
use crate::features::retention;
use crate::features::{affiliation_change, membership_dates, offline_copies};
use crate::request::Context;
use crate::request::Service;
use crate::room::Room;
pub use message::ImportedMessage;
pub use plan::ImportPlan;
pub use way_back::{LaterDecisions, gains};

/// The namespace of a room's file.
pub const NS: &str = "urn:conclave:room:1";

/// The maximum number of messages in one request. Each becomes a log entry, and live rooms need the home too.
pub const BATCH_MESSAGES_MAX: usize = 200;

/// All that a room's file holds before the archive.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RoomHead {
    /// The room's address.
    pub jid: BareJid,
    /// The configuration form: `<x xmlns='jabber:x:data'/>`.
    pub form: Element,
    /// The `<item/>` elements of the four affiliation lists.
    pub items: Vec<Element>,
    /// The `<vCard/>`.
    pub vcard: Option<Element>,
    /// The `<message/>` with the subject, as a joining occupant gets it.
    pub subject: Option<Element>,
    /// When the room was like this. Only the files of backups and of merges tell.
    pub time: Option<Timestamp>,
}

/// The query for a room's configuration form (XEP-0045 §10.2).
pub fn form_query() -> Element {
    Element::new("query", ns::MUC_OWNER)
}

/// The query for the list of one affiliation (XEP-0045 §9.2).
pub fn list_query(affiliation: &str) -> Element {
    Element::new("query", ns::MUC_ADMIN).with_child(Element::new("item", ns::MUC_ADMIN).with("affiliation", affiliation))
}

/// The items in the answer to [`list_query`].
pub fn list_items(answer: Element) -> Vec<Element> {
    answer.into_children().filter(|item| item.is("item", ns::MUC_ADMIN)).collect()
}

/// Where the imported messages of a part of an archive end.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ImportMark {
    /// The stanza id of the last imported message; empty before the first.
    pub last: CompactString,
    /// The time of that message.
    pub time: Timestamp,
}

/// The answer to [`crate::service_request::ServiceRequest::ReadArchive`].
#[derive(Default)]
pub struct ArchivePage {
    /// The `<result/>` elements.
    pub results: Vec<Element>,
    /// The stanza id after which the next page begins; `None` on the last page.
    pub next: Option<String>,
}

impl ArchivePage {
    /// Reads the payloads of the answer's stanzas. `None` if they lack the end of a page.
    pub fn read(payloads: impl Iterator<Item = Element>) -> Option<ArchivePage> {
        let (results, rest): (Vec<_>, Vec<_>) = payloads.partition(|payload| payload.is("result", ns::MAM));
        let fin = rest.iter().find(|payload| payload.is("fin", ns::MAM))?;

        // A page can be empty although more follow.
        let reached = fin.child("set", ns::RSM).and_then(|set| set.child("last", ns::RSM));
        let next = reached.filter(|_| fin.attribute("complete").is_none()).map(Element::text);
        Some(ArchivePage { results, next })
    }
}

impl RoomHead {
    /// Sorts the elements of a room's file. The error says what is missing or unexpected.
    pub fn of(jid: BareJid, elements: impl IntoIterator<Item = Element>) -> Result<RoomHead, String> {
        let (mut form, mut items, mut vcard, mut subject) = (None, Vec::new(), None, None);
        for element in elements {
            match (element.name(), element.namespace()) {
                ("x", ns::DATA) if form.is_none() => form = Some(element),
                ("item", ns::MUC_ADMIN) => items.push(element),
                ("vCard", ns::VCARD) if vcard.is_none() => vcard = Some(element),
                ("message", ns::CLIENT) if subject.is_none() => subject = Some(element),
                (name, namespace) => return Err(format!("<{name} xmlns='{namespace}'/> is unknown, or stands twice")),
            }
        }
        Ok(RoomHead { jid, form: form.ok_or("the room's configuration form is missing")?, items, vcard, subject, time: None })
    }

    /// Whether the room showed real JIDs to everybody.
    pub fn shows_jids(&self) -> bool {
        form::translate(&self.form, &Service::default()).is_ok_and(|form| form.config.non_anonymous)
    }

    /// What the room's own limits show now.
    pub fn limits(&self, context: &Context) -> Retention {
        let config = form::translate(&self.form, &Service::default()).map(|form| form.config).unwrap_or_default();
        retention::of_room(&config, context.now, &context.service.clock_gaps)
    }

    /// The elements, in the order of a file.
    pub fn elements(&self) -> impl Iterator<Item = &Element> {
        [&self.form].into_iter().chain(&self.items).chain(&self.vcard).chain(&self.subject)
    }

    /// One element with all the others as its children. It has the namespace of the items, which can be thousands.
    pub fn to_element(&self) -> Element {
        self.clone().into_element()
    }

    /// Like [`RoomHead::to_element`], without a copy.
    pub(crate) fn into_element(self) -> Element {
        let query = Element::new("query", ns::MUC_ADMIN).with_child(self.form);
        query.with_children(self.items).with_children(self.vcard).with_children(self.subject)
    }
}

/// The attributes that carry a mark in the answer to [`crate::service_request::ServiceRequest::ReadHead`].
#[derive(Clone, Copy)]
pub struct MarkNames {
    last: &'static str,
    time: &'static str,
}

/// The mark of the live part.
pub const LIVE_MARK: MarkNames = MarkNames { last: "imported", time: "time" };

/// The mark of the older part.
pub const OLDER_MARK: MarkNames = MarkNames { last: "merged", time: "merged-time" };

/// The attribute by which that answer says that the room has never archived a message.
pub(crate) const NO_ARCHIVE: &str = "no-archive";

/// Whether the written answer to [`crate::service_request::ServiceRequest::ReadHead`] says that the room has never archived a
/// message. A home of an older version does not tell.
pub fn says_no_archive(answer: &str) -> bool {
    stanza_text::split(answer).is_ok_and(|payloads| payloads.iter().any(|payload| payload.attribute(NO_ARCHIVE).is_some()))
}

impl ImportMark {
    /// Reads a mark in the answer to [`crate::service_request::ServiceRequest::ReadHead`].
    pub fn read(answer: &Element, names: MarkNames) -> Option<ImportMark> {
        Some(ImportMark { last: answer.attribute(names.last)?.into(), time: Timestamp::parse(answer.attribute(names.time)?)? })
    }

    pub(crate) fn write(&self, answer: &mut Element, names: MarkNames) {
        answer.set(names.last, &self.last);
        answer.set(names.time, &self.time.to_string());
    }
}

fn item_of(jid: &BareJid, affiliate: &Affiliate) -> Element {
    let wish = affiliate.wants_copies.then(offline_copies::mark);
    let date = affiliate.since.map(membership_dates::mark);
    affiliation_change::listed(jid, affiliate).with_children(wish).with_children(date)
}

impl Room {
    /// The room without its archive, if it exists. The result does not depend on the settings of the service.
    pub fn head(&self) -> Option<RoomHead> {
        let existing = self.existing.as_deref()?;
        // After an import, no group or domain could take its memberships back.
        let own = existing.affiliates.iter().filter(|(_, affiliate)| !affiliate.is_of_team && !affiliate.is_of_domain);
        Some(RoomHead {
            jid: self.jid().clone(),
            form: form::without_labels(&existing.config),
            items: own.map(|(jid, affiliate)| item_of(jid, affiliate)).collect(),
            vcard: existing.vcard.as_ref().and_then(|vcard| stanza_text::element(vcard.content.as_str().as_bytes()).ok()),
            subject: existing
                .subject
                .as_ref()
                .filter(|subject| !subject.text.is_empty())
                .and_then(|subject| message::of_subject(&subject.message)),
            time: None,
        })
    }
}
