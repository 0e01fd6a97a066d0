//! Reports of spam and abuse (XEP-0377). Each becomes a chat message from the bare domain, so outbox, archive and push apply.
//!
//! A report is only its sender's claim. It bans nobody, goes to no other server, and never fails the block that carries it.

pub mod listing;
mod message;

use conclave_xmpp::{BareJid, Element, Jid, ns};

use super::jid_of;
use crate::{Content, Decision};

/// How much of the reporter's text is quoted, in characters: a paragraph.
const TEXT_CHARS_MAX: usize = 500;

/// How many messages a report names. A few prove the case, and a search by sender finds the rest.
const MESSAGES_MAX: usize = 5;

/// The size limit of a stanza id, and of the address that gave it. Real ones are far shorter.
const REFERENCE_BYTES_MAX: usize = 256;

/// Reports let a decision grow to this many bytes, so that its block still fits into a log entry.
const DECISION_BYTES_MAX: usize = 128 * 1024;

/// A user's report about an address.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Report {
    /// The account that reports.
    pub reporter: BareJid,
    /// The address that it has blocked. An occupant's stays `room/nick`, because the nick may have changed hands.
    pub jid: Jid,
    /// `spam`, `abuse` or `other`.
    pub reason: &'static str,
    text: Option<String>,
    messages: Vec<ReportedMessage>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
struct ReportedMessage {
    by: BareJid,
    id: String,
}

/// The reports of one decision.
#[derive(Clone, Debug, Default)]
pub struct Reports {
    /// The valid ones.
    pub valid: Vec<Report>,
    /// How many were malformed or repeated, or have missed a receiver.
    pub skipped: u64,
}

/// Who gets a report.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Audience {
    /// A console admin, who gets text.
    Admin,
    /// The account in `reports_to`, which also gets JSON.
    Backend,
}

/// Notes the reports in `<block/>`. The decision must not have the new blocks yet.
pub(super) fn collect(decision: &mut Decision, account: &BareJid, block: &Element) {
    let mut blocked = decision.data(account).blocked;
    for item in block.children().filter(|item| item.is("item", ns::BLOCKING)) {
        let Some(element) = item.child("report", ns::REPORTING).or(item.child("report", ns::REPORTING_OLD)) else { continue };

        let jid = jid_of(item).ok().map(|jid| jid.spelt_like([account.domain()]));
        let new = jid.filter(|jid| !blocked.blocks(account, [jid]) && jid.to_bare() != *account);
        match new.and_then(|jid| Report::parse(account, jid, element)) {
            Some(report) => {
                blocked.set(&report.jid, Some(()));
                decision.reports.valid.push(report);
            }
            None => decision.reports.skipped += 1,
        }
    }
}

impl Report {
    /// `None` if a report of version 1 lacks its reason. In version 0, the reason is optional.
    fn parse(reporter: &BareJid, jid: Jid, element: &Element) -> Option<Report> {
        let version = element.namespace();
        let mut known = ["spam", "abuse"].into_iter();
        let reason = if version == ns::REPORTING {
            let given = element.attribute("reason")?.strip_prefix("urn:xmpp:reporting:");
            known.find(|reason| given == Some(reason))
        } else {
            known.find(|reason| element.child(reason, version).is_some())
        };

        let text = element.child("text", version).map(|text| shortened(text.text().trim())).filter(|text| !text.is_empty());
        let messages = element.children().filter_map(ReportedMessage::parse).take(MESSAGES_MAX).collect();
        Some(Report { reporter: reporter.clone(), jid, reason: reason.unwrap_or("other"), text, messages })
    }
}

impl ReportedMessage {
    fn parse(element: &Element) -> Option<ReportedMessage> {
        let value = |name| element.attribute(name).filter(|text| (1..=REFERENCE_BYTES_MAX).contains(&text.len()));
        let id = value("id").filter(|_| element.is("stanza-id", ns::STANZA_ID))?;
        Some(ReportedMessage { by: BareJid::parse_lenient(value("by")?).ok()?, id: id.to_owned() })
    }
}

fn shortened(text: &str) -> String {
    if text.chars().count() <= TEXT_CHARS_MAX {
        return text.to_owned();
    }
    text.chars().take(TEXT_CHARS_MAX - 1).chain(['…']).collect()
}

impl Decision {
    /// Sends a report to a local account. Returns false if the outbox or the entry has no room for it.
    pub fn post_report(&mut self, report: &Report, to: &BareJid, audience: Audience) -> bool {
        let domain = BareJid::from_stored(report.reporter.domain());
        let message = report.message(&domain, self.random(), audience);
        if self.check_outbox(to).is_err() || self.weight() + message.rest.len() > DECISION_BYTES_MAX {
            return false;
        }

        self.post(&domain, [to.clone().into()], &Content::Stanza(message));
        true
    }
}
