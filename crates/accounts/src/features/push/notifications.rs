//! Sends pushes, and takes the answers of the services. A push goes through the outbox, and its retry is in the registration, so
//! a failover loses neither.

use std::fmt;

use conclave_xmpp::access::Grant;
use conclave_xmpp::data_form::{DataForm, Field, FieldKind, FormKind};
use conclave_xmpp::urgency::Urgency;
use conclave_xmpp::{
    BareJid, Condition, Element, Iq, Jid, Stanza, StanzaError, StanzaName, StanzaWriter, keyed_hash, ns, stanza_text,
};

use super::{LIFETIME_MS, PushRegistration, PushTarget, registrations, session_of, store};
use crate::planted::{self, Bug};
use crate::{AccountDirectory, Content, DataChange, Decision, RemoteStanza};

/// How long the home waits for an answer before each retry. The retries outlast a failover of the gateway, or a restart of the
/// service.
const RETRY_AFTER_MS: [u64; 5] = [15_000, 30_000, 30_000, 60_000, 300_000];

/// A service that answers with an error gets fewer tries. It may be overloaded, or the error may be permanent.
const ERROR_TRIES_MAX: u32 = 3;

/// Stands in for the text. The service of Conversations gives a push high priority only if it has one.
const BODY: &str = "New message";

/// The id of a push's IQ. A push comes from the domain, so that the service does not learn the account. The id therefore leads the
/// answer back.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub struct PushId {
    /// When the push was sent, on the shard clock.
    pub sent: u64,
    /// The shard of the account.
    pub shard: u16,
    hash: u64,
}

impl PushId {
    /// The id of the push to `target` at the time `sent`.
    pub fn new(directory: &dyn AccountDirectory, account: &BareJid, (service, node): &PushTarget, sent: u64) -> PushId {
        let hash = keyed_hash(&directory.secret(), &format!("push\0{account}\0{service}\0{node}\0{sent}"));
        PushId { sent, shard: directory.shard_of(account), hash: u64::from_be_bytes(std::array::from_fn(|at| hash[at])) }
    }

    /// The push that a peer's stanza answers, if any.
    pub fn answered_by(remote: &RemoteStanza) -> Option<PushId> {
        let Stanza::Iq(iq) = &remote.stanza else { return None };
        let id = iq.head.id.as_deref().filter(|_| !iq.is_request() && remote.to.local().is_none())?;
        let mut numbers = id.strip_prefix("push-")?.split('-').map(|number| u64::from_str_radix(number, 16).ok());
        Some(PushId { sent: numbers.next()??, shard: numbers.next()??.try_into().ok()?, hash: numbers.next()?? })
    }
}

impl fmt::Display for PushId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "push-{:x}-{:x}-{:x}", self.sent, self.shard, self.hash)
    }
}

/// What became of one push, for monitoring.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PushOutcome {
    /// The push. One that gets an error fails again when its retry is due.
    pub id: PushId,
    /// The account whose phone was to be woken.
    pub account: BareJid,
    /// The push service.
    pub service: Jid,
    /// Whether the service was silent or reported a fault. A service that ends a registration works.
    pub has_failed: bool,
    /// The error in the service's answer, if any.
    pub error: Option<Condition>,
}

/// Sends a push now, or at the end of the pause.
pub(super) fn wake(
    decision: &mut Decision,
    account: &BareJid,
    (target, before): (PushTarget, PushRegistration),
    urgency: Urgency,
) {
    let pause_ends = before.sent.map_or(0, |sent| sent + urgency.pause_ms());
    let registration =
        PushRegistration { due: Some(before.due.map_or(pause_ends, |due| due.min(pause_ends))), tries: 0, ..before };
    if pause_ends <= decision.at.clock {
        send(decision, account, &target, registration);
    } else {
        store(decision, account, &target, registration);
    }
}

fn send(decision: &mut Decision, account: &BareJid, target: &PushTarget, registration: PushRegistration) {
    // The registration stays, because the session that has changed the password is about to advance its own.
    let is_allowed =
        decision.at.directory.sanctions().allows_from_login(account, Grant::PushRegistration, registration.login_version);
    if !is_allowed && !planted::is(Bug::OldLoginPushed) {
        return store(decision, account, target, PushRegistration { due: None, tries: 0, ..registration });
    }

    let (now, (service, node)) = (decision.at.clock, target);
    // A full outbox counts as a failed try.
    if decision.check_outbox(service).is_ok() && !decision.at.directory.is_being_deleted(account) {
        let id = PushId::new(&*decision.at.directory, account, target, now).to_string();
        let iq =
            StanzaWriter::new(StanzaName::Iq).attribute("from", account.domain()).attribute("id", &id).attribute("type", "set");
        let content = Content::Stanza(iq.element(&publication(node, &registration)).finish());
        decision.post(&BareJid::from_stored(account.domain()), [service.clone()], &content);
    }
    let due = RETRY_AFTER_MS.get(registration.tries as usize).map(|wait| now + wait);
    store(decision, account, target, PushRegistration { sent: Some(now), due, tries: registration.tries + 1, ..registration });
}

/// §7.
fn publication(node: &str, registration: &PushRegistration) -> Element {
    let summary = DataForm::new(FormKind::Submit, ns::PUSH_SUMMARY)
        .field(Field::new(FieldKind::TextSingle, "message-count", "1"))
        .field(Field::new(FieldKind::TextSingle, "last-message-body", BODY));
    let around = |name, child| Element::new(name, ns::PUBSUB).with_child(child);
    let item = around("item", Element::new("notification", ns::PUSH).with_child(summary.to_element()));
    let options = stanza_text::element(registration.options.as_str().as_bytes()).ok();
    around("pubsub", around("publish", item).with_some("node", Some(node).filter(|node| !node.is_empty())))
        .with_children(options.map(|form| around("publish-options", form)))
}

impl Decision {
    /// Ends the expired registrations of an account, and sends the pushes that are due. Returns a failure for each retry.
    pub fn tend_pushes(&mut self, account: &BareJid) -> Vec<PushOutcome> {
        let now = self.at.clock;
        for (target, registration) in registrations(self, account, |_, one| one.expires <= now) {
            // An app that only ever resumes its session does not enable push again.
            let renewed = session_of(self, account, &registration)
                .is_some()
                .then_some(PushRegistration { expires: now + LIFETIME_MS, ..registration });
            self.change(account, DataChange::Push(target, renewed));
        }

        let mut outcomes = Vec::new();
        for (target, registration) in registrations(self, account, |_, one| one.due.is_some_and(|due| due <= now)) {
            if let Some(sent) = registration.sent.filter(|_| registration.tries > 0) {
                let id = PushId::new(&*self.at.directory, account, &target, sent);
                outcomes.push(PushOutcome {
                    id,
                    account: account.clone(),
                    service: target.0.clone(),
                    has_failed: true,
                    error: None,
                });
            }
            send(self, account, &target, registration);
        }
        outcomes
    }

    /// Takes the answer to a push for `account` (§7.1). Only the service knows the id.
    pub fn push_answered(&mut self, account: &BareJid, id: PushId, answer: &Iq) -> Vec<PushOutcome> {
        let error = answer.payloads.iter().find(|payload| payload.is("error", ns::CLIENT));
        let is_temporary = error.is_some_and(|error| error.attribute("type") == Some("wait"));
        let error = error.map(StanzaError::condition_of);

        // Any other error may pass: the service of Monal reports an outage at Apple as `bad-request` of the type `cancel`.
        let has_ended =
            !is_temporary && matches!(error, Some(Condition::ItemNotFound | Condition::Forbidden | Condition::PolicyViolation));
        let has_failed = error.is_some() && !has_ended;

        // An app that has enabled push again may have mended what the service complains about.
        let is_answered = |target: &PushTarget, one: &PushRegistration| {
            PushId::new(&*self.at.directory, account, target, id.sent) == id && (one.tries > 0 || one.due.is_some())
        };

        let mut outcomes = Vec::new();
        for (target, registration) in registrations(self, account, is_answered) {
            outcomes.push(PushOutcome { id, account: account.clone(), service: target.0.clone(), has_failed, error });

            let is_retried = has_failed && registration.tries < ERROR_TRIES_MAX;
            if has_ended {
                self.change(account, DataChange::Push(target, None));
            } else if !is_retried && registration.tries > 0 && registration.sent == Some(id.sent) {
                store(self, account, &target, PushRegistration { due: None, tries: 0, ..registration });
            }
        }
        outcomes
    }
}
