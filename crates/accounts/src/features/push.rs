//! Push notifications (XEP-0357). A push only wakes an app, which then resumes its session or logs in. This file has the
//! registrations; `rule` says what wakes a phone, `wakes` which registrations get the push,
//! and `notifications` sends it.

mod activity;
mod notifications;
mod rule;
mod wakes;

use std::sync::Arc;

use conclave_xmpp::{BareJid, Condition, Element, Fragment, IqKind, Jid, Limit, Session, Stanza, StanzaError, ns};

use super::{AccountFeature, bad_request, jid_of};
use crate::{AccountData, AccountIq, BoundSession, DataChange, Decision};
pub use activity::ActivityNotices;
pub use notifications::{PushId, PushOutcome};
pub use rule::{Notify, PhoneRooms, WakeRule};
pub use wakes::{PushRequest, SparedSession};
pub(crate) use wakes::{note_arrival, note_message, note_room_copy, phone_rooms, wake_session};

/// The most registrations of an account. Each costs a stanza for every push, and a reinstalled app leaves its old one behind.
const REGISTRATIONS_MAX: usize = 10;

/// A registration ends after this time without a new `<enable/>`. Apps send one after each login.
const LIFETIME_MS: u64 = 90 * 24 * 60 * 60 * 1000;

/// Every replica keeps a registration in memory, and each push logs it.
const NODE: Limit = Limit::bytes("the node of a push registration", 1024);
const OPTIONS: Limit = Limit::xml_bytes("the options of a push registration", 2048);

pub(super) const FEATURE: AccountFeature = AccountFeature { set: Some(set), ..AccountFeature::new(ns::PUSH) };

/// A push service, and its node for one app. The node is empty if the app has named none.
pub type PushTarget = (Jid, Arc<str>);

/// An app that wants pushes. Times are those of the shard clock.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct PushRegistration {
    /// The form with the publish options, which the service gets with each push; empty if the app sent no form.
    pub options: Fragment,
    /// The id of the session that enabled push; `None` if its client has closed the stream.
    pub session: Option<u64>,
    /// The version of that session's login. Since feature level 21.
    pub login_version: u64,
    /// When the registration ends.
    pub expires: u64,
    /// When the last push was sent.
    pub sent: Option<u64>,
    /// When the next push is due: at the end of a pause, or as a retry.
    pub due: Option<u64>,
    /// How often the push that is due was sent without success; 0 if it is a new one.
    pub tries: u32,
}

/// The unparsed address of the service, if `stanza` enables push.
pub fn service_to_enable(stanza: &Stanza) -> Option<&str> {
    let Stanza::Iq(iq) = stanza else { return None };
    iq.payload().filter(|payload| iq.kind == IqKind::Set && payload.is("enable", ns::PUSH))?.attribute("jid")
}

fn set(decision: &mut Decision, request: &AccountIq, payload: &Element) -> Result<Option<Element>, StanzaError> {
    let (service, node) = (jid_of(payload)?, payload.attribute("node"));
    match payload.name() {
        "enable" => enable(decision, request, (service, node.unwrap_or_default().into()), payload.child("x", ns::DATA))?,
        "disable" => {
            remove(decision, &request.account, |(jid, name), _| *jid == service && node.is_none_or(|node| **name == *node))
        }
        _ => return Err(bad_request("the payload of this request must be <enable/> or <disable/>")),
    }
    Ok(None)
}

fn enable(decision: &mut Decision, request: &AccountIq, target: PushTarget, form: Option<&Element>) -> Result<(), StanzaError> {
    let (account, options) = (&request.account, form.map(Fragment::standalone).unwrap_or_default());
    decision.check_login(account)?;
    NODE.check(&target.1)?;
    OPTIONS.check_len(options.as_str().len())?;
    if !decision.at.directory.is_remote(&target.0) {
        return Err(StanzaError::new(Condition::NotAcceptable).text("a push service must be another server or a component"));
    }
    let all = decision.data(account).pushes;
    if all.get(&target).is_none() {
        decision.check_disk()?;
        let oldest = all.entries().iter().min_by_key(|(_, other)| other.expires);
        if let Some((oldest, _)) = oldest.filter(|_| all.entries().len() >= REGISTRATIONS_MAX) {
            decision.change(account, DataChange::Push(oldest.clone(), None));
        }
    }
    // The app is awake, so no push is due. The pause goes on.
    let registration = PushRegistration {
        options,
        session: decision.state.holder(&request.sender).map(|bound| bound.session.id),
        login_version: decision.login_version,
        expires: decision.at.clock + LIFETIME_MS,
        sent: all.get(&target).and_then(|before| before.sent),
        ..PushRegistration::default()
    };
    store(decision, account, &target, registration);
    Ok(())
}

/// Gives the registrations of a session to the session with the id `to`, or to none.
pub(crate) fn pass_on(decision: &mut Decision, from: &Session, to: Option<u64>) {
    let account = from.jid.to_bare();
    for (target, registration) in registrations(decision, &account, |_, one| one.session == Some(from.id)) {
        store(decision, &account, &target, PushRegistration { session: to, ..registration });
    }
}

fn session_of<'a>(decision: &'a Decision, account: &'a BareJid, registration: &PushRegistration) -> Option<&'a BoundSession> {
    decision.state.of(account).find(|bound| Some(bound.session.id) == registration.session && !bound.is_orphaned())
}

fn store(decision: &mut Decision, account: &BareJid, target: &PushTarget, registration: PushRegistration) {
    if decision.data(account).pushes.get(target) != Some(&registration) {
        decision.change(account, DataChange::Push(target.clone(), Some(registration)));
    }
}

fn remove(decision: &mut Decision, account: &BareJid, which: impl Fn(&PushTarget, &PushRegistration) -> bool) {
    for (target, _) in registrations(decision, account, which) {
        decision.change(account, DataChange::Push(target, None));
    }
}

fn registrations(
    decision: &Decision,
    account: &BareJid,
    which: impl Fn(&PushTarget, &PushRegistration) -> bool,
) -> Vec<(PushTarget, PushRegistration)> {
    let all = decision.state.stored_data(account).into_iter().flat_map(|data| data.pushes.entries());
    all.filter(|(target, registration)| which(target, registration)).cloned().collect()
}

impl AccountData {
    /// When [`Decision::tend_pushes`] has something to do for this account, on the shard clock.
    pub fn next_push_deadline(&self) -> Option<u64> {
        self.pushes
            .entries()
            .iter()
            .flat_map(|(_, registration)| registration.due.into_iter().chain([registration.expires]))
            .min()
    }
}
