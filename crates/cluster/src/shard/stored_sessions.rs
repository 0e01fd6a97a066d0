//! Encodes the bound sessions and the generations of deleted accounts as records of the state store.

use std::collections::BTreeSet;

use conclave_accounts::{BoundSession, BoundSessions, SessionChange};
use conclave_meta::Undecodable;
use conclave_xmpp::{BareJid, FullJid};
use sha2::{Digest, Sha256};

use crate::wire::sessions;

const PREFIX: &[u8] = b"session/";

/// The key prefix of the records that store a generation for each deleted account name.
pub(crate) const GENERATION_PREFIX: &[u8] = b"generation/";

/// The state store records of all sessions and generations. The iterator encodes sessions lazily.
pub fn records(all: &BoundSessions) -> impl Iterator<Item = (Vec<u8>, Vec<u8>)> + Send + use<> {
    let generations: Vec<_> = all.generations().iter().map(generation_record).collect();
    let all: Vec<BoundSession> = all.iter().cloned().collect();
    all.into_iter().map(|bound| (key(&bound.session.jid), sessions::encode_bound(&bound))).chain(generations)
}

fn generation_record((account, generation): (&BareJid, &u64)) -> (Vec<u8>, Vec<u8>) {
    (hashed_key(GENERATION_PREFIX, account.as_str()), sessions::encode_generation(account, *generation))
}

/// The records of `accounts` that differ between `before` and `after`; a value of `None` means deleted.
pub fn changes(before: &BoundSessions, after: &BoundSessions, accounts: &BTreeSet<BareJid>) -> Vec<(Vec<u8>, Option<Vec<u8>>)> {
    let gone = accounts.iter().flat_map(|account| before.of(account)).filter(|bound| after.holder(&bound.session.jid).is_none());
    let gone = gone.map(|bound| (key(&bound.session.jid), None));
    let put =
        accounts.iter().flat_map(|account| after.of(account)).filter(|bound| before.holder(&bound.session.jid) != Some(bound));
    let put = put.map(|bound| (key(&bound.session.jid), Some(sessions::encode_bound(bound))));
    let (had, has) = (before.generations(), after.generations());
    let raised =
        accounts.iter().filter_map(|account| has.get_key_value(account)).filter(|(account, new)| had.get(*account) != Some(new));
    let raised = raised.map(generation_record).map(|(key, value)| (key, Some(value)));
    gone.chain(put).chain(raised).collect()
}

/// Reads the bound sessions and generations from a shard's records. Other records are skipped.
pub fn read<'a>(records: impl IntoIterator<Item = (&'a [u8], &'a [u8])>) -> Result<BoundSessions, Undecodable> {
    let mut all = BoundSessions::default();
    for (key, value) in records {
        if key.starts_with(PREFIX) {
            all.put(sessions::decode_bound(value)?);
        } else if key.starts_with(GENERATION_PREFIX) {
            let (account, generation) = sessions::decode_generation(value)?;
            all.apply(&SessionChange::Deleted { account, generation });
        }
    }
    Ok(all)
}

fn key(jid: &FullJid) -> Vec<u8> {
    hashed_key(PREFIX, jid.as_str())
}

/// The state store key for `jid`: `prefix`, then a hash of the JID. The JID itself could exceed the maximum key length.
pub(super) fn hashed_key(prefix: &[u8], jid: &str) -> Vec<u8> {
    [prefix, &Sha256::digest(jid.as_bytes())].concat()
}

#[cfg(test)]
mod tests {
    use conclave_accounts::SessionRequest;
    use conclave_xmpp::{Attachment, Session};
    use proptest::prelude::*;

    use super::*;
    use crate::wire::sessions::{decode_change, encode_change};

    #[test]
    fn records_of_others_are_passed_over_and_damage_is_said() {
        let read = |key: &'static [u8], value: &'static [u8]| super::read([(key, value)]);
        assert_eq!(read(b"room/1", b"\xff"), Ok(BoundSessions::default()));
        assert!(read(b"session/1", b"").is_err());
    }

    fn any_jid() -> impl Strategy<Value = FullJid> {
        (0..4_u8, 0..4_u8).prop_map(|(account, resource)| FullJid::parse(&format!("u{account}@h/r{resource}")).unwrap())
    }

    #[derive(Clone, Debug)]
    enum Step {
        Asked(SessionRequest),
        Logged(SessionChange),
    }

    fn any_step() -> impl Strategy<Value = Step> {
        let session = || (any_jid(), 0..3_u64).prop_map(|(jid, id)| Session { jid, id });
        let attachment = || (0..4_u64).prop_map(Attachment);
        let priority = prop::option::of(any::<i8>());
        prop_oneof![
            4 => (session(), attachment()).prop_map(|(session, attachment)| Step::Asked(SessionRequest::Bind { session, attachment, options: None })),
            2 => (session(), attachment(), priority.clone()).prop_map(|(session, attachment, priority)| {
                Step::Asked(SessionRequest::Rebind { session, attachment, priority, has_state: false })
            }),
            2 => (session(), priority).prop_map(|(session, priority)| Step::Asked(SessionRequest::Presence { session, priority })),
            2 => session().prop_map(|session| Step::Asked(SessionRequest::Unbind { session })),
            1 => (any_jid(), 1..9_u64).prop_map(|(jid, generation)| Step::Logged(SessionChange::Deleted { account: jid.to_bare(), generation })),
            1 => attachment().prop_map(|attachment| Step::Logged(SessionChange::Ended { attachment })),
            1 => (session(), attachment()).prop_map(|(session, attachment)| Step::Logged(SessionChange::Moved { session, attachment })),
        ]
    }

    fn read(records: &std::collections::BTreeMap<Vec<u8>, Vec<u8>>) -> BoundSessions {
        super::read(records.iter().map(|(key, value)| (key.as_slice(), value.as_slice()))).unwrap()
    }

    proptest! {
        /// A store that gets every change has the same records as a snapshot, and they read back as the applied state.
        #[test]
        fn records_and_changes_agree(steps in prop::collection::vec(any_step(), 1..60), every in 1..8_usize) {
            let (mut sessions, mut stored_at) = (BoundSessions::default(), BoundSessions::default());
            let (mut store, mut touched) = (std::collections::BTreeMap::new(), BTreeSet::new());
            for (place, step) in steps.iter().enumerate() {
                let change = match step {
                    Step::Asked(request) => sessions.decide(request, 3).unwrap_or_default(),
                    Step::Logged(change) => Some(change.clone()),
                };
                if let Some(change) = change {
                    prop_assert_eq!(&decode_change(&encode_change(&change)), &Ok(change.clone()));
                    touched.extend(sessions.touched_by(&change));
                    let (before, told) = (sessions.clone(), sessions.apply(&change));
                    let ended = matches!(change, SessionChange::Bound { replaces: Some(_), .. });
                    prop_assert_eq!(told.len(), usize::from(ended));
                    if matches!(step, Step::Asked(_)) {
                        prop_assert_ne!(before, sessions.clone(), "what is logged changes something");
                    }
                }
                if place % every == 0 {
                    for (key, value) in changes(&stored_at, &sessions, &std::mem::take(&mut touched)) {
                        // No record is written without a change, and none is removed that was not there.
                        prop_assert_ne!(store.get(&key), value.as_ref());
                        match value {
                            Some(value) => store.insert(key, value),
                            None => store.remove(&key),
                        };
                    }
                    stored_at = sessions.clone();
                    prop_assert_eq!(&store, &records(&sessions).collect());
                    prop_assert_eq!(&read(&store), &sessions);
                }
                prop_assert_eq!(sessions.len(), sessions.iter().count());
                let attached: usize = sessions.attachments().into_iter().map(|at| sessions.of_attachment(at).len()).sum();
                prop_assert_eq!(sessions.len(), attached);
                prop_assert!(store.keys().all(|key| [PREFIX, GENERATION_PREFIX].iter().any(|prefix| key.len() == prefix.len() + 32)));
            }
        }
    }
}
