//! What happens in the directory, and what the admin does.

use sha2::{Digest, Sha256};

use super::directory::password_of;
use super::model::{NAMES, Name, PEOPLE, Who};
use super::world::World;

#[derive(Clone, Copy, Debug)]
pub enum Step {
    Hire(Who, Name),
    /// From now on, the person tries every name after each step.
    Arrive(Who),
    Dismiss(Who),
    /// Or enables the entry again.
    Disable(Who),
    Rename(Who, Name),
    SecondName(Who, Name),
    /// The name's holder leaves, and this person gets it.
    Reuse(Name, Who),
    /// This replica loses all entries, or both get them back.
    Empty(usize),
    Round,
    /// A file with this account of LDAP.
    Import(Name),
    /// The file from which the room `hall` came.
    ImportRoom,
    Backup,
    /// The room `vault` is destroyed, and returns from the last backup.
    Extract,
    Admin(Name),
    Source(Name),
    Suspend(Name),
    Unsuspend(Name),
    Ban(Name),
    Member(Name),
    Delete(Name),
    Undo(Name),
    Erase(Name),
    /// For a local account whose password a thief has.
    NewPassword,
}

/// Steps without end. Many do not fit the state that they meet.
pub fn generated(seed: u64) -> impl Iterator<Item = Step> {
    (0..).map(move |index: u64| {
        let dice = Sha256::digest(format!("{seed} {index}")).map(usize::from);
        let (who, name) = (dice[0] % PEOPLE, NAMES[dice[1] % NAMES.len()]);

        use Step::*;
        let of_people = [Hire(who, name), Hire(who, name), Arrive(who), Arrive(who), Dismiss(who), Disable(who), Round];
        let of_names = [Rename(who, name), SecondName(who, name), Reuse(name, who), Empty(dice[2] % 2), NewPassword];
        let ways_back = [Import(name), ImportRoom, Backup, Extract, Undo(name), Source(name), Unsuspend(name)];
        let commands = [Admin(name), Suspend(name), Ban(name), Member(name), Delete(name), Erase(name)];

        let all = [&of_people[..], &of_names, &ways_back, &commands].concat();
        all[dice[3] % all.len()]
    })
}

impl World {
    /// Takes a step, and lets everybody try everything. Returns false if the step does not fit.
    pub fn take(&mut self, step: Step) -> bool {
        self.step = format!("{step:?}");
        let fits = self.change_directory(step).or_else(|| self.run_command(step)).is_some();
        if fits {
            self.judge();
        }
        fits
    }

    fn change_directory(&mut self, step: Step) -> Option<()> {
        let model = &self.model;
        let is_employed = |who: Who| !model.people[who].names.is_empty();
        let fits = match step {
            Step::Hire(who, name) => !is_employed(who) && model.holder(name).is_none(),
            Step::Dismiss(who) | Step::Disable(who) => is_employed(who),
            Step::Rename(who, name) | Step::SecondName(who, name) => is_employed(who) && model.holder(name).is_none(),
            Step::Reuse(name, who) => !is_employed(who) && model.holder(name).is_some(),
            Step::Empty(_) => true,
            _ => false,
        };
        fits.then_some(())?;

        // Many leavers at once would rightly be doubted.
        if self.model.leaver.is_some() {
            self.await_round();
        }

        let model = &mut self.model;
        match step {
            Step::Hire(who, name) | Step::Rename(who, name) => model.people[who].names = vec![name],
            Step::SecondName(who, name) => model.people[who].names.push(name),
            Step::Dismiss(who) => {
                model.people[who].names.clear();
                model.leaver = Some(who);
            }
            Step::Disable(who) => {
                model.people[who].is_disabled ^= true;
                model.leaver = Some(who);
            }
            Step::Reuse(name, who) => {
                let former = model.holder(name)?;
                model.people[former].names.clear();
                model.people[who].names = vec![name];
                model.leaver = Some(former);
            }
            Step::Empty(replica) => self.empty_replica = self.empty_replica.xor(Some(replica)),
            _ => {}
        }
        self.publish(true);
        Some(())
    }

    fn run_command(&mut self, step: Step) -> Option<()> {
        match step {
            Step::Arrive(who) if !self.model.people[who].has_arrived => self.model.people[who].has_arrived = true,
            Step::Round => self.await_round(),
            Step::NewPassword => self.replace_stolen_password(),
            Step::Import(name) => self.import_account(name),
            Step::ImportRoom => _ = self.run("import rooms"),
            Step::Backup => self.back_up(),
            Step::Extract if self.backups > 0 => self.rescue_vault(),
            Step::Admin(name) => {
                let holder = self.model.holder(name).filter(|_| !self.model.accounts.contains_key(&name))?;
                if self.run_with_password(&format!("user admin {}", name.as_str()), &password_of(holder)).0 {
                    self.model.readmit(name);
                }
            }
            Step::Source(name) => {
                self.model.holder(name).filter(|_| !self.model.accounts.contains_key(&name))?;
                if self.run(&format!("user source {} ldap", name.as_str())).0 {
                    self.model.readmit(name);
                }
            }
            Step::Suspend(name) | Step::Unsuspend(name) | Step::Ban(name) | Step::Member(name) => {
                self.change_access(step, name)?
            }
            Step::Delete(name) | Step::Erase(name) | Step::Undo(name) => self.change_existence(step, name)?,
            _ => return None,
        }
        Some(())
    }

    /// A command has a row only if it has changed something, and the row has the former value.
    fn change_access(&mut self, step: Step, name: Name) -> Option<()> {
        let person = &mut self.model.people[self.model.owner(name)?];
        let name = name.as_str();
        let (command, flag, value, row) = match step {
            Step::Suspend(_) => (format!("user suspend {name}"), &mut person.is_suspended, true, "suspend the account"),
            Step::Unsuspend(_) => (format!("user unsuspend {name}"), &mut person.is_suspended, false, "reinstate"),
            Step::Ban(_) => {
                (format!("room affiliate hall {name} outcast"), &mut person.is_banned, true, "before: no affiliation")
            }
            _ => (format!("room affiliate vault {name} member"), &mut person.is_member, true, "before: no affiliation"),
        };
        let changes = std::mem::replace(flag, value) != value;

        let before = self.audit_rows().len();
        let (is_done, said) = self.run(&command);
        assert!(is_done, "{command}: {said}");

        let rows = self.audit_rows().split_off(before);
        if rows.len() != usize::from(changes) || rows.iter().any(|text| !text.contains(row)) {
            self.fault(format!("the command has changed something: {changes}; its rows: {rows:?}"));
        }
        Some(())
    }

    fn change_existence(&mut self, step: Step, name: Name) -> Option<()> {
        let account = *self.model.accounts.get(&name)?;
        let command = match (step, account.is_trashed) {
            (Step::Delete(_), false) => format!("user del {}", name.as_str()),
            (Step::Undo(_), true) => format!("trash undo {}@localhost", name.as_str()),
            (Step::Erase(_), _) => self.erasure_of(name),
            _ => return None,
        };
        self.run(&command).0.then_some(())?;

        if let Step::Erase(_) = step {
            self.model.accounts.remove(&name);
        } else {
            self.model.accounts.get_mut(&name)?.is_trashed ^= true;
        }

        if let Some(who) = account.owner {
            let person = &mut self.model.people[who];
            person.is_deleted = !matches!(step, Step::Undo(_));
            person.is_member &= !matches!(step, Step::Erase(_));
        }
        Some(())
    }

    fn import_account(&mut self, name: Name) {
        let folder = format!("accounts-{}", name.as_str());
        let user = format!("<user name='{}'><archive xmlns='urn:xmpp:pie:0#mam'/></user>", name.as_str());
        self.write(
            &format!("{folder}/accounts/file.xml"),
            &format!("<server-data xmlns='urn:xmpp:pie:0'><host jid='localhost'>{user}</host></server-data>"),
        );

        if self.run(&format!("import {folder} --source ldap")).1.contains("accounts: 1 new") {
            self.model.create(name, self.model.holder(name));
        }
    }

    fn back_up(&mut self) {
        self.backups += 1;
        assert!(self.run(&format!("backup create backup-{}", self.backups)).0);
    }

    /// Who gains access must be named.
    fn rescue_vault(&mut self) {
        self.extracts += 1;
        let folder = format!("extract-{}", self.extracts);
        assert!(self.run("room destroy vault --now").0);
        assert!(self.run(&format!("backup extract backup-{} {folder} vault", self.backups)).0);

        let (_, said) = self.run(&format!("import {folder}"));
        self.model.people.iter_mut().for_each(|person| person.is_member = false);
        for name in NAMES.into_iter().filter(|name| said.contains(&format!("{}@localhost (member)", name.as_str()))) {
            let owner = self.model.accounts.get(&name).and_then(|account| account.owner);
            owner.into_iter().for_each(|who| self.model.people[who].is_member = true);
        }
    }
}
