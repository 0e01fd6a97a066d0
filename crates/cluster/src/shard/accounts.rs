//! Applies the steps of a decision about accounts, and turns them into a frame and archive records.

use std::collections::{BTreeMap, BTreeSet};

use conclave_accounts::features::messages::FiledMessage;
use conclave_accounts::features::pending::{PendingChange, Tracking};
use conclave_accounts::{AccountStep, BoundSession, DataChange, Delivery, Profile, SessionChange};
use conclave_muc::archive::Archived;
use conclave_xmpp::{BareJid, Encoded, Fragment, Session, ns};

use super::{AppliedEntry, Shard};
use crate::delivery::frame::{Direct, Frame, Spliced};

impl Shard {
    pub(super) fn apply_steps(&mut self, steps: &[AccountStep], frame: &mut Frame, applied: &mut AppliedEntry) {
        let (index, time) = (self.applied, self.time);
        let changing: BTreeSet<_> = steps.iter().filter_map(may_change_profile).collect();
        let profiles: Vec<_> = changing.into_iter().map(|account| (account, self.sessions.data(account).profile())).collect();
        let phones = steps.iter().flat_map(|step| self.phones_with_other_rooms(step));
        let phones: BTreeMap<_, _> = phones.map(|phone| (phone.id, phone)).collect();
        let toggled: Vec<_> = steps.iter().filter_map(|step| self.toggles_carbons(step)).collect();

        for step in steps {
            if let AccountStep::Erase(account) = step {
                applied.archived.extend(self.sessions.data(account).archive.map(|archive| Archived::Ended {
                    archive,
                    index,
                    time,
                }));
            }
            self.note_dirty(step);
            frame.tell_replaced(self.sessions.apply_step(step, index));
            match step {
                AccountStep::Session(SessionChange::Bound { session, .. }) => self.send_profile(session, frame),
                AccountStep::Value(serial, xml) => self.values.add(*serial, xml.clone()),
                AccountStep::Send(to, delivery, stanza) => self.send(to, delivery, stanza, frame),
                AccountStep::Message(filed) => {
                    self.store_unarchived(filed);
                    let record = filed.record(&self.sessions, index, time);
                    filed.deliver(record.as_ref(), |to, delivery, stanza| self.send(to, delivery, stanza, frame));
                    applied.archived.extend(record.map(Box::new).map(Archived::OfAccount));
                }
                AccountStep::Import(account, imported) => {
                    let record = imported.record(account, &self.sessions, index, time);
                    applied.archived.extend(record.map(Box::new).map(Archived::ImportedOfAccount));
                }
                AccountStep::Wipe(tombstone) => {
                    applied.archived.push(Archived::WipedOfAccount { index, time, tombstone: tombstone.clone() });
                }
                _ => {}
            }
        }
        self.tell_holders(steps, frame);
        for (account, before) in profiles {
            let data = self.sessions.data(account);
            // The profile goes first, so that the node has it before the client gets the result and sends its next stanza.
            if data.profile() != before {
                self.sessions.of(account).for_each(|bound| put_profile(bound, data.profile_for(bound), frame));
            }
        }
        phones.values().for_each(|phone| self.send_profile(phone, frame));

        for bound in toggled.iter().filter_map(|session| self.sessions.get(session)) {
            put_profile(bound, self.sessions.data(&bound.session.jid.to_bare()).profile_for(bound), frame);
        }
    }

    /// The sessions with push whose [`Profile::rooms`] may differ after `step`.
    fn phones_with_other_rooms(&self, step: &AccountStep) -> Vec<Session> {
        let concerned: Vec<&BoundSession> = match step {
            AccountStep::Data(account, DataChange::Item((node, _), _) | DataChange::Node(node, None))
            | AccountStep::Trim(account, node, _)
                if &**node == ns::BOOKMARKS =>
            {
                self.sessions.of(account).collect()
            }
            AccountStep::State(session, _, after) => self
                .sessions
                .get(session)
                .filter(|bound| bound.is(|before| before.directed != after.directed))
                .into_iter()
                .collect(),
            AccountStep::Seat(session, change) if change.is_removal() => self.sessions.get(session).into_iter().collect(),
            _ => return Vec::new(),
        };

        let has_push =
            |session: &&Session| self.sessions.data(&session.jid.to_bare()).profile().push_sessions.contains(&session.id);
        concerned.into_iter().map(|bound| &bound.session).filter(has_push).cloned().collect()
    }

    /// The session whose carbons `step` turns on or off.
    fn toggles_carbons<'a>(&self, step: &'a AccountStep) -> Option<&'a Session> {
        let AccountStep::State(session, _, after) = step else { return None };
        (self.sessions.get(session)?.is(|before| before.has_carbons) != after.has_carbons).then_some(session)
    }

    fn store_unarchived(&mut self, filed: &FiledMessage) {
        if let Some(serial) = filed.tracking.as_ref().and_then(Tracking::value) {
            self.values.add(serial, Fragment::from_stored(&String::from_utf8_lossy(&filed.stanza.rest)));
        }
    }

    /// Tells the edges which sessions have got pending messages by these steps.
    fn tell_holders(&self, steps: &[AccountStep], frame: &mut Frame) {
        let mut told = BTreeSet::new();
        for (account, holders) in steps.iter().filter_map(new_holders) {
            for bound in self.sessions.of(account) {
                if holders.contains(&bound.session.id) && told.insert(bound.session.id) {
                    frame.direct.push(Direct::HoldsPending(bound.session.clone()));
                }
            }
        }
    }

    /// Marks the accounts that `step` is about to change, for the next checkpoint.
    fn note_dirty(&mut self, step: &AccountStep) {
        let dirty = &mut self.dirty.accounts;
        match step {
            AccountStep::Session(change) => dirty.extend(self.sessions.touched_by(change)),
            AccountStep::State(session, ..) | AccountStep::Seat(session, _) => _ = dirty.insert(session.jid.to_bare()),
            AccountStep::Message(filed) => _ = dirty.insert(filed.account.clone()),
            AccountStep::Data(account, _)
            | AccountStep::Import(account, _)
            | AccountStep::Pending(account, _)
            | AccountStep::Trim(account, ..)
            | AccountStep::Sync(account)
            | AccountStep::Erase(account) => _ = dirty.insert(account.clone()),
            AccountStep::File(..)
            | AccountStep::Post(..)
            | AccountStep::Heard(..)
            | AccountStep::Delivered(..)
            | AccountStep::Value(..)
            | AccountStep::Wipe(_)
            | AccountStep::Send(..) => {}
        }
    }

    /// Sends the account's profile to a node that has just got the session.
    pub(super) fn send_profile(&self, session: &Session, frame: &mut Frame) {
        let Some(bound) = self.sessions.get(session) else { return };
        let profile = self.sessions.data(&session.jid.to_bare()).profile_for(bound);
        if profile != Profile::default() {
            put_profile(bound, profile, frame);
        }
    }

    fn send(&self, to: &[Session], delivery: &Delivery, stanza: &Encoded, frame: &mut Frame) {
        let receivers = to.iter().filter_map(|session| self.sessions.get(session));
        let to: Vec<(Session, u32)> = receivers.map(|bound| (bound.session.clone(), frame.node_for(bound))).collect();
        if let Delivery::Refusable(address) = delivery {
            let bytes = stanza.for_receiver(address.as_str());
            frame.direct.extend(to.into_iter().map(|(session, node)| Direct::Stanza { session, node, bytes: bytes.clone() }));
        } else if !to.is_empty() {
            frame.direct.push(Direct::Spliced(Spliced { to, delivery: delivery.clone(), stanza: stanza.clone() }));
        }
    }
}

fn new_holders(step: &AccountStep) -> Option<(&BareJid, &[u64])> {
    match step {
        AccountStep::Message(filed) => Some((&filed.account, &filed.tracking.as_ref()?.holders)),
        AccountStep::Pending(account, PendingChange::Resent { holders, .. }) => Some((account, holders)),
        _ => None,
    }
}

fn may_change_profile(step: &AccountStep) -> Option<&BareJid> {
    match step {
        AccountStep::Data(
            account,
            DataChange::Blocked(..) | DataChange::Node(..) | DataChange::Item(..) | DataChange::Push(..),
        )
        | AccountStep::Trim(account, ..) => Some(account),
        _ => None,
    }
}

fn put_profile(bound: &BoundSession, profile: Profile, frame: &mut Frame) {
    frame.concern(bound.attachment);
    // One entry can bind a session and then change the profile.
    frame.direct.retain(|direct| !matches!(direct, Direct::Profile(session, _) if *session == bound.session));
    frame.direct.insert(0, Direct::Profile(bound.session.clone(), profile));
}
