//! Encodes the data of accounts and the outbox as records of the state store. `proto/account_steps.proto` lists the keys.

use conclave_accounts::files::FileStage;
use conclave_accounts::outbox::{NODE_SHIFT, Outbox};
use conclave_accounts::{AccountData, AccountStep, BoundSessions, DataChange, LazyRoster, SessionChange};
use conclave_meta::{RecordChange, StoredPair};
use conclave_xmpp::BareJid;
use sha2::{Digest, Sha256};

use super::interner::Interner;
use super::packing::PackCursor;
use super::stored_roster;
use super::stored_sessions::hashed_key;
use crate::wire::{Decoded, account_steps, sessions};

/// How many full names can share their memory. The limits of groups allow 5,000 people with 200 contacts each.
const FULL_NAME_SLOTS: usize = 16_384;

const VCARD: &[u8] = b"vcard/";
/// The state store knows this prefix, and keeps the records of one account together.
const DATA: &[u8] = b"data/";
const ENVELOPE: &[u8] = b"envelope/";
const HEARD: &[u8] = b"heard/";
const DELIVERED: &[u8] = b"delivered/";
/// The records that are encoded as steps.
const STEP_PREFIXES: [&[u8]; 5] = [DATA, ENVELOPE, HEARD, DELIVERED, super::stored_files::PREFIX];
/// The length of each hash in a key of `DATA`. Short keys matter, because there is one for each contact.
const HASH_BYTES: usize = 16;

/// All records. The iterator encodes them lazily.
pub fn records(all: &BoundSessions, packed: PackCursor) -> impl Iterator<Item = StoredPair> + Send + use<> {
    let accounts: Vec<(BareJid, AccountData)> = all.all_data().map(|(account, data)| (account.clone(), data.clone())).collect();
    let data = accounts.into_iter().flat_map(move |(account, mut data)| {
        let contacts = std::mem::take(&mut data.contacts);
        let roster = stored_roster::changes(&account, [&LazyRoster::default(), &contacts], [packed.layout_of(&account); 2]);

        let others = AccountData::default().changes_to(&data).into_iter();
        others.map(move |change| data_record((account.clone(), change))).chain(roster)
    });
    let outbox = all.outbox().steps_since(&Outbox::default()).into_iter().filter_map(outbox_record);
    data.chain(outbox).filter_map(|(key, value)| Some((key, value?)))
}

/// The record that a change of an account's data replaces or removes.
pub fn data_record((account, change): (BareJid, DataChange)) -> RecordChange {
    if let DataChange::VCard(vcard) = &change {
        return (hashed_key(VCARD, account.as_str()), vcard.as_ref().map(|vcard| sessions::encode_vcard(&account, Some(vcard))));
    }
    let (identity, exists) = account_steps::identity(&change);
    let key = data_key(&account, &Sha256::digest(identity)[..HASH_BYTES]);
    (key, exists.then(|| account_steps::encode(&[AccountStep::Data(account, change)])))
}

pub(super) fn data_key(account: &BareJid, part: &[u8]) -> Vec<u8> {
    [DATA, &Sha256::digest(account.as_str())[..HASH_BYTES], part].concat()
}

/// The `part` of a [`data_key`].
fn part_of(key: &[u8]) -> Option<&[u8]> {
    key.strip_prefix(DATA)?.get(HASH_BYTES..)
}

/// The start of `key` that only records of the same owner share; `None` if the record is no account's.
pub(crate) fn owner_part(key: &[u8]) -> Option<&[u8]> {
    match key.starts_with(DATA) {
        true => key.get(..DATA.len() + HASH_BYTES),
        false => [VCARD, super::stored_files::PREFIX].iter().any(|prefix| key.starts_with(prefix)).then_some(key),
    }
}

/// The account that owns a record with an [`owner_part`]. A packed roster is skipped, because its version has a record too.
pub(crate) fn owner_in(key: &[u8], value: &[u8]) -> Decoded<Option<BareJid>> {
    if part_of(key) == Some(stored_roster::PART) {
        return Ok(None);
    }

    let step = match key.starts_with(VCARD) {
        true => Some(AccountStep::Session(sessions::decode_vcard(value)?)),
        false => account_steps::decode(value)?.pop(),
    };
    Ok(match step {
        Some(AccountStep::Data(owner, _) | AccountStep::Session(SessionChange::VCard(owner, _))) => Some(owner),
        Some(AccountStep::File(_, Some(file))) if file.stage != FileStage::Ended => Some(file.owner),
        _ => None,
    })
}

/// The records that differ between two states of the outbox.
pub fn outbox_changes(before: &Outbox, after: &Outbox) -> impl Iterator<Item = RecordChange> {
    let confirmed = before.steps_since(after).into_iter().filter_map(|step| Some((outbox_key(&step)?, None)));
    confirmed.chain(after.steps_since(before).into_iter().filter_map(outbox_record))
}

fn outbox_record(step: AccountStep) -> Option<RecordChange> {
    Some((outbox_key(&step)?, Some(account_steps::encode(&[step]))))
}

fn outbox_key(step: &AccountStep) -> Option<Vec<u8>> {
    match step {
        AccountStep::Post(shard, envelope) => Some([ENVELOPE, &shard.to_be_bytes(), &envelope.number.to_be_bytes()].concat()),
        AccountStep::Heard(shard, _) => Some([HEARD, &shard.to_be_bytes()].concat()),
        AccountStep::Delivered(shard, _) => Some([DELIVERED, &shard.to_be_bytes()].concat()),
        _ => None,
    }
}

/// Whether a record has data of `account`.
pub fn is_of(account: &BareJid, key: &[u8]) -> bool {
    owner_part(key).is_some_and(|owner| owner == data_key(account, b"") || owner == hashed_key(VCARD, account.as_str()))
}

/// Reads the data of one account from its records.
pub fn read_one<'a>(account: &BareJid, records: impl Iterator<Item = (&'a [u8], &'a [u8])> + Clone) -> Decoded<AccountData> {
    let mut all = BoundSessions::default();
    let own = records.filter(|(key, _)| is_of(account, key));
    read(&mut all, own.clone(), &mut Interner::for_records(own))?;
    Ok(all.data(account))
}

/// Adds the records to `all`. Skips records of other kinds.
pub(crate) fn read<'a>(
    all: &mut BoundSessions,
    records: impl Iterator<Item = (&'a [u8], &'a [u8])> + Clone,
    jids: &mut Interner<BareJid>,
) -> Decoded<()> {
    let mut names = Interner::for_records(
        records.clone().filter(|(key, _)| key.starts_with(DATA) && part_of(key) != Some(stored_roster::PART)),
    );
    let mut full_names = Interner::new(FULL_NAME_SLOTS);
    let mut run = AccountRun::default();

    for (key, value) in records {
        if key.starts_with(VCARD) {
            all.apply(&sessions::decode_vcard(value)?);
        }
        if part_of(key) == Some(stored_roster::PART) {
            stored_roster::read(all, value)?;
            continue;
        }
        if !STEP_PREFIXES.iter().any(|prefix| key.starts_with(prefix)) {
            continue;
        }

        for mut step in account_steps::decode(value)? {
            if let AccountStep::Data(_, DataChange::Contact(jid, Some(contact))) = &mut step {
                jids.intern(jid);
                contact.name.iter_mut().for_each(|name| names.intern(name));
                contact.full_name.iter_mut().for_each(|name| full_names.intern(name));
            }
            match step {
                AccountStep::Data(account, change) => run.push(all, account, change),
                step => drop(all.apply_step(&step, 0)),
            }
        }
    }

    run.flush(all);
    Ok(())
}

/// Consecutive records of one account.
#[derive(Default)]
struct AccountRun {
    account: Option<BareJid>,
    changes: Vec<DataChange>,
}

impl AccountRun {
    fn push(&mut self, all: &mut BoundSessions, account: BareJid, change: DataChange) {
        if self.account.as_ref() != Some(&account) {
            self.flush(all);
            self.account = Some(account);
        }
        self.changes.push(change);
    }

    fn flush(&mut self, all: &mut BoundSessions) {
        if let Some(account) = self.account.take() {
            all.apply_data(&account, &self.changes);
            self.changes.clear();
        }
    }
}

/// The id of the node that numbered the last envelope from a shard; 0 for other kinds of record.
pub fn node_in(key: &[u8], value: &[u8]) -> Decoded<u32> {
    let steps = if key.starts_with(HEARD) { account_steps::decode(value)? } else { Vec::new() };
    Ok(if let [AccountStep::Heard(_, number)] = steps[..] { (number >> NODE_SHIFT) as u32 } else { 0 })
}
