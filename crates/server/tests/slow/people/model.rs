//! What should be true. Rights and sanctions belong to people. A name only tells which person an admin's command has meant.

use std::collections::BTreeMap;

use super::directory::Entry;

pub const PEOPLE: usize = 4;

/// An index into the people.
pub type Who = usize;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Name {
    Ann,
    Bob,
    Cat,
}

pub const NAMES: [Name; 3] = [Name::Ann, Name::Bob, Name::Cat];

#[derive(Default, Debug)]
pub struct Person {
    /// Empty if the directory has no entry.
    pub names: Vec<Name>,
    pub is_disabled: bool,
    /// Whether the person has begun to try logins.
    pub has_arrived: bool,
    pub is_suspended: bool,
    pub is_deleted: bool,
    /// From the room `hall`.
    pub is_banned: bool,
    /// Of the room `vault`.
    pub is_member: bool,
}

#[derive(Clone, Copy, Debug)]
pub struct Account {
    /// `None` if it was imported for a name that nobody had.
    pub owner: Option<Who>,
    pub is_trashed: bool,
}

#[derive(Default, Debug)]
pub struct Model {
    pub people: [Person; PEOPLE],
    pub accounts: BTreeMap<Name, Account>,
    /// Who has left the directory or was disabled since the last round.
    pub leaver: Option<Who>,
}

impl Name {
    pub fn as_str(self) -> &'static str {
        ["ann", "bob", "cat"][self as usize]
    }
}

impl Person {
    pub fn is_in(&self) -> bool {
        !self.names.is_empty() && !self.is_disabled && !self.is_suspended && !self.is_deleted
    }
}

impl Model {
    /// Who has this name in the directory.
    pub fn holder(&self, name: Name) -> Option<Who> {
        self.people.iter().position(|person| person.names.contains(&name))
    }

    /// Whose account this is, unless it is in the trash.
    pub fn owner(&self, name: Name) -> Option<Who> {
        self.accounts.get(&name).filter(|account| !account.is_trashed)?.owner
    }

    pub fn has_account(&self, who: Who) -> bool {
        self.accounts.values().any(|account| account.owner == Some(who))
    }

    pub fn create(&mut self, name: Name, owner: Option<Who>) {
        self.accounts.entry(name).or_insert(Account { owner, is_trashed: false });
    }

    /// An admin's command has created the account of the name's holder. That ends the sanctions of a deleted one.
    pub fn readmit(&mut self, name: Name) {
        let Some(who) = self.holder(name).filter(|_| !self.accounts.contains_key(&name)) else { return };
        if !self.has_account(who) {
            let person = &mut self.people[who];
            (person.is_deleted, person.is_suspended, person.is_banned) = (false, false, false);
        }
        self.create(name, Some(who));
    }

    pub fn entries(&self) -> Vec<Entry> {
        let employed = self.people.iter().enumerate().filter(|(_, person)| !person.names.is_empty());
        let entry = |(number, person): (Who, &Person)| Entry {
            names: person.names.iter().map(|name| name.as_str().to_owned()).collect(),
            is_disabled: person.is_disabled,
            ..Entry::new(number, "")
        };
        employed.map(entry).collect()
    }
}
