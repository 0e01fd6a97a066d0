//! A roster as records of the state store: one for the whole list, or one for each contact.

use conclave_accounts::features::roster::Contact;
use conclave_accounts::{BoundSessions, DataChange, LazyRoster, SharedMap};
use conclave_meta::{RecordChange, Undecodable};
use conclave_xmpp::BareJid;

use super::block::Block;
use super::interner::Interner;
use super::packing::{Layout, StoredList};
use super::stored_accounts::{data_key, data_record};
use crate::wire::Decoded;
use crate::wire::account_steps::roster::{self, StoredRoster};

/// Ends the key of a packed roster. It is shorter than the hash that ends the account's other keys.
pub(super) const PART: &[u8] = b"/roster";

type Roster = SharedMap<BareJid, Contact>;

/// The records that differ between two versions of a roster, each in its layout.
pub(super) fn changes(account: &BareJid, [before, after]: [&LazyRoster; 2], [old, new]: [Layout; 2]) -> Vec<RecordChange> {
    if old == new && before.is_clone_of(after) {
        return Vec::new();
    }
    let [before, after] = &[before, after].map(LazyRoster::to_map);

    let pack = |contacts: &Roster| roster::pack(account, contacts.entries());
    let before = StoredList::new(Some(before), old, pack);
    let after = StoredList::new(Some(after), new, pack);

    let empty = Roster::default();
    let mut changes = Vec::new();
    for (jid, contact) in before.single.unwrap_or(&empty).changes_to(after.single.unwrap_or(&empty)) {
        changes.push(data_record((account.clone(), DataChange::Contact(jid, contact))));
    }

    if before.packed != after.packed {
        changes.push((data_key(account, PART), after.packed));
    }
    changes
}

/// Adds a packed roster to `all`.
pub(super) fn read(all: &mut BoundSessions, record: &[u8]) -> Decoded<()> {
    let (account, contacts) = unpack(record)?;
    all.restore_roster(&account, lazy(&contacts, record));
    Ok(())
}

/// An equal roster that takes less memory; `None` if the roster is empty, or too long for one record.
pub(super) fn encoded(account: &BareJid, contacts: &Roster) -> Option<LazyRoster> {
    Some(lazy(contacts, &roster::pack(account, contacts.entries())?))
}

fn lazy(contacts: &Roster, record: &[u8]) -> LazyRoster {
    let block = Block::of([record]);
    LazyRoster::encoded(contacts, move || {
        let mut rosters = block.read(unpack).expect("the record holds a roster that was decoded before");
        rosters.pop().map(|(_, contacts)| contacts).unwrap_or_default()
    })
}

fn unpack(record: &[u8]) -> Decoded<(BareJid, Roster)> {
    let StoredRoster { account, mut contacts } = roster::unpack(record)?;

    let mut groups = Interner::new(contacts.len());
    let mut marks = Interner::new(contacts.len());
    for (_, contact) in &mut contacts {
        groups.intern(&mut contact.groups);
        contact.team.iter_mut().for_each(|mark| marks.intern(mark));
    }

    let contacts = Roster::from_sorted(contacts).ok_or_else(|| Undecodable::lacks("a sorted roster"))?;
    Ok((account, contacts))
}
