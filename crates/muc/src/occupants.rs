//! The occupants of a room, with the indexes that keep a join or a leave from scanning them. The indexes are never stored.

use std::collections::BTreeSet;
use std::ops::Bound;
use std::sync::Arc;

use conclave_xmpp::{BareJid, Nick};
use rpds::{ListSync, RedBlackTreeMapSync, RedBlackTreeSetSync};

use crate::occupant::Occupant;
use crate::occupant_list::{ListedOccupant, ListedOccupants};
use crate::role::Role;
use crate::steps::counted;

/// The occupants of a room. Every iterator yields its occupants in the order of their nicks.
#[derive(Clone, Debug, Default)]
pub struct Occupants {
    by_nick: RedBlackTreeMapSync<Nick, Arc<Occupant>>,
    by_role: [ListedOccupants; 4],
    by_account: RedBlackTreeSetSync<(BareJid, Nick)>,
    irregular: IrregularNicks,
    /// The nicks that the last entry has added, removed, or given another account or role. They may repeat.
    changed: ListSync<Nick>,
}

/// The nicks of a collection that differ from how they read. Normally only rooms from old versions have any.
#[derive(Clone, Debug, Default)]
pub(crate) struct IrregularNicks(RedBlackTreeSetSync<Nick>);

impl IrregularNicks {
    pub fn insert(&mut self, nick: &Nick) {
        if !nick.is_as_read() {
            self.0.insert_mut(nick.clone());
        }
    }

    pub fn remove(&mut self, nick: &Nick) {
        self.0.remove_mut(nick);
    }

    /// All nicks that the collection can have and that read like `nick`, in order.
    pub fn lookalikes(&self, nick: &Nick) -> BTreeSet<Nick> {
        counted(self.0.iter()).cloned().chain([nick.clone(), nick.as_read()]).filter(|other| other.reads_like(nick)).collect()
    }
}

impl Occupants {
    pub(crate) fn get(&self, nick: &Nick) -> Option<&Arc<Occupant>> {
        self.by_nick.get(nick)
    }

    pub(crate) fn size(&self) -> usize {
        self.by_nick.size()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.by_nick.is_empty()
    }

    /// All occupants.
    pub fn values(&self) -> impl Iterator<Item = &Arc<Occupant>> {
        counted(self.by_nick.values())
    }

    pub(crate) fn after(&self, nick: Nick) -> impl Iterator<Item = &Arc<Occupant>> {
        counted(self.by_nick.range((Bound::Excluded(nick), Bound::Unbounded))).map(|(_, occupant)| occupant)
    }

    /// A copy without the indexes. It shares its memory.
    pub fn to_map(&self) -> RedBlackTreeMapSync<Nick, Arc<Occupant>> {
        self.by_nick.clone()
    }

    pub(crate) fn listed(&self, role: Role) -> &ListedOccupants {
        &self.by_role[role as usize]
    }

    pub(crate) fn with_role(&self, role: Role) -> impl Iterator<Item = &Arc<Occupant>> {
        counted(self.listed(role).values()).map(|listed| &listed.occupant)
    }

    pub(crate) fn of_account<'a>(&'a self, jid: &BareJid) -> impl Iterator<Item = &'a Arc<Occupant>> + use<'a> {
        let (first, jid) = ((jid.clone(), Nick::from_stored("")), jid.clone());
        counted(self.by_account.range(first..).take_while(move |(account, _)| *account == jid))
            .filter_map(|(_, nick)| self.get(nick))
    }

    pub(crate) fn reading_like<'a>(&'a self, nick: &Nick) -> impl Iterator<Item = &'a Arc<Occupant>> + use<'a> {
        self.irregular.lookalikes(nick).into_iter().filter_map(|nick| self.get(&nick))
    }

    /// The nicks whose account or role may differ from that before the last entry.
    pub(crate) fn changed(&self) -> BTreeSet<&Nick> {
        counted(self.changed.iter()).collect()
    }

    pub(crate) fn forget_changes(&mut self) {
        self.changed = ListSync::default();
    }

    /// Adds an occupant, or replaces the one with its nick.
    pub(crate) fn insert(&mut self, occupant: Arc<Occupant>) {
        let Occupant { nick, jid, role, .. } = &*occupant;
        if self.get(nick).is_none_or(|former| (&former.jid, former.role) != (jid, *role)) {
            self.remove(nick);
            self.by_account.insert_mut((jid.clone(), nick.clone()));
            self.irregular.insert(nick);
            self.changed.push_front_mut(nick.clone());
        }
        self.by_role[*role as usize].insert_mut(nick.clone(), ListedOccupant::new(occupant.clone()));
        self.by_nick.insert_mut(nick.clone(), occupant);
        self.debug_assert_indexes();
    }

    pub(crate) fn remove(&mut self, nick: &Nick) {
        let Some(former) = self.by_nick.get(nick) else { return };
        self.by_role[former.role as usize].remove_mut(nick);
        self.by_account.remove_mut(&(former.jid.clone(), nick.clone()));
        self.irregular.remove(nick);
        self.by_nick.remove_mut(nick);
        self.changed.push_front_mut(nick.clone());
        self.debug_assert_indexes();
    }

    fn debug_assert_indexes(&self) {
        debug_assert_eq!(
            self.by_role.iter().map(ListedOccupants::size).sum::<usize>(),
            self.size(),
            "each occupant has one role"
        );
        debug_assert_eq!(self.by_account.size(), self.size(), "each occupant has one account");
    }
}

impl FromIterator<Arc<Occupant>> for Occupants {
    fn from_iter<I: IntoIterator<Item = Arc<Occupant>>>(all: I) -> Occupants {
        let mut occupants = Occupants::default();
        all.into_iter().for_each(|occupant| occupants.insert(occupant));
        occupants
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const NICKS: [&str; 6] = ["Ann", " Ann", "A\u{200b}nn", "Bo b", "Bo  b", "Cy"];
    const ACCOUNTS: [&str; 3] = ["a@h", "a@hh", "b@h"];
    const ROLES: [Role; 3] = [Role::Visitor, Role::Participant, Role::Moderator];

    proptest! {
        #[test]
        fn each_index_agrees_with_a_scan(changes in prop::collection::vec((0..6_usize, 0..3_usize, 0..4_usize), 0..30)) {
            let (nicks, accounts, mut all) = (NICKS.map(Nick::from_stored), ACCOUNTS.map(BareJid::from_stored), Occupants::default());
            for (id, (nick, account, role)) in changes.into_iter().enumerate() {
                let (nick, jid, id) = (nicks[nick].clone(), accounts[account].clone(), id.to_string().into());
                match ROLES.get(role) {
                    Some(&role) => all.insert(Arc::new(Occupant { nick, jid, role, assigned_voice: None, is_assigned_visitor: false, is_privileged: false, id, seats: Vec::new() })),
                    None => all.remove(&nick),
                }
            }
            assert!(nicks.iter().all(|nick| all.reading_like(nick).eq(all.values().filter(|one| one.nick.reads_like(nick)))));
            assert!(accounts.iter().all(|jid| all.of_account(jid).eq(all.values().filter(|one| one.jid == *jid))));
            assert!(ROLES.iter().all(|role| all.with_role(*role).eq(all.values().filter(|one| one.role == *role))));
        }
    }
}
