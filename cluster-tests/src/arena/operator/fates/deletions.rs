//! Deletes rooms, accounts, groups and files, and takes them out of the trash again.

use std::time::Duration;

use conclave_xmpp::ns;
use serde_json::Value;

use super::CLERK;
use super::clients::{self, account_jid, room_jid};
use super::model::HolderId;
use super::steps::{HolderKind, Manner, picked};
use crate::arena::operator::console::poll;
use crate::arena::operator::site::Site;
use crate::arena::operator::user::ask;
use crate::arena::operator::{Finding, Violation};
use crate::traffic::client::{SERVER, is_error};

/// The trash refuses an undo while another change of it is in flight.
const UNDO_MAX: Duration = Duration::from_secs(3);

impl HolderKind {
    fn command(self) -> &'static str {
        match self {
            HolderKind::Room => "room destroy",
            HolderKind::Account => "user del",
            HolderKind::Group => "group del",
            HolderKind::File => "file delete",
        }
    }
}

impl Site {
    pub(super) fn delete(&mut self, kind: HolderKind, pick: u8, mut manner: Manner) -> Result<(), Finding> {
        let Some(holder) = picked(self.fates.model.kept(kind), pick) else { return self.skip("no such holder is left") };
        let name = self.fates.model.name(holder);

        // Without `--now`, a tombstone would keep the archive for a month.
        if self.fates.model.holders[holder].room().is_some_and(|room| room.keeps_archive) {
            if self.fates.model.awaits_upgrade {
                return self.skip("a release keeps the archive despite `--now`");
            }
            manner = Manner::Command { now: true, erases_files: false };
        }

        let Manner::Command { now, erases_files } = manner else { return self.delete_as_client(holder) };
        let mut arguments = vec![name.as_str()];
        arguments.extend(now.then_some("--now"));
        arguments.extend(erases_files.then_some("--erase-files"));
        if !self.decide(kind.command(), &arguments)? {
            return Ok(());
        }

        let model = &mut self.fates.model;
        if kind == HolderKind::Account {
            model.choose_erasure_of_files(holder, erases_files);
        }
        if now {
            model.erase(holder, "a deletion with `--now`");
        } else {
            model.delete(holder, "a deletion");
        }
        Ok(())
    }

    fn delete_as_client(&mut self, holder: HolderId) -> Result<(), Finding> {
        let name = self.fates.model.name(holder);
        let is_room = self.fates.model.holders[holder].kind() == HolderKind::Room;

        let answer = if is_room {
            let destroy = clients::owner_query("<destroy/>");
            self.act_as(CLERK, async |session| ask(session, &room_jid(&name), "set", &destroy).await)?
        } else {
            let remove = format!("<query xmlns='{}'><remove/></query>", ns::REGISTER);
            self.act_as(&name, async |session| ask(session, SERVER, "set", &remove).await)?
        };

        self.note(&format!("a client deletes {name}: {answer}"));
        if is_error(&answer) {
            return Ok(());
        }

        if !is_room {
            self.fates.model.choose_erasure_of_files(holder, false);
        }
        self.fates.model.delete(holder, "a client's deletion");
        Ok(())
    }

    pub(super) fn undo_picked(&mut self, pick: u8) -> Result<(), Finding> {
        let Some(holder) = picked(self.fates.model.waiting(), pick) else { return self.skip("nothing waits") };
        self.undo(holder)
    }

    pub(super) fn undo(&mut self, holder: HolderId) -> Result<(), Finding> {
        let is_promised = self.fates.model.promises_undo(holder);
        let kind = self.fates.model.holders[holder].kind();
        let name = self.fates.model.name(holder);

        let mut refusal = String::new();
        let undone = poll(if is_promised { UNDO_MAX } else { Duration::ZERO }, "an undo", || {
            let outcome = self.trash_id(holder).and_then(|id| self.arena.tell(self.last_node()?, &["trash", "undo", &id]));
            outcome.inspect_err(|why| refusal.clone_from(why))
        });
        self.note(&format!("the undo of {name}: {undone:?}"));

        if undone.is_ok() {
            self.fates.model.undo(holder);
            if kind == HolderKind::Account {
                self.await_account(&name).map_err(|why| Violation::NoUndo.found(why))?;
            }
        } else if is_promised {
            self.report(Violation::NoUndo.found(format!("the trash does not give back {kind:?} {name}: {refusal}")));
            self.fates.model.doubt(holder);
        }
        Ok(())
    }

    pub(super) fn erase_from_trash(&mut self, pick: u8) -> Result<(), Finding> {
        let Some(holder) = picked(self.fates.model.waiting(), pick) else { return self.skip("nothing waits") };
        let id = match self.trash_id(holder) {
            Ok(id) => id,
            Err(why) => return self.skip(&why),
        };

        if self.decide("trash erase", &[&id])? {
            self.fates.model.erase(holder, "`trash erase`");
        }
        Ok(())
    }

    pub(super) fn add_again(&mut self, pick: u8) -> Result<(), Finding> {
        let model = &self.fates.model;
        let mut deleted = model.waiting();
        deleted.retain(|holder| model.holders[*holder].kind() == HolderKind::Account);
        let Some(former) = picked(deleted, pick) else { return self.skip("no account waits") };

        let name = model.name(former);
        self.add_user(&name).map_err(|why| Violation::DeadEnd.found(why))?;
        self.fates.model.erase(former, "`user add` of its name");
        self.fates.model.add_account(&name);
        Ok(())
    }

    /// What `trash undo` and `trash erase` take. No two rooms of a run have the same address.
    fn trash_id(&self, holder: HolderId) -> Result<String, String> {
        let name = self.fates.model.name(holder);
        let kind = self.fates.model.holders[holder].kind();

        let is_it = |row: &Value| match kind {
            HolderKind::Group => row["kind"] == "group" && row["name"] == name.as_str(),
            _ => row["kind"] == "file" && name.rsplit('/').next() == row["name"].as_str(),
        };

        match kind {
            HolderKind::Room => Ok(room_jid(&name)),
            HolderKind::Account => Ok(account_jid(&name)),
            HolderKind::Group | HolderKind::File => {
                let rows = self.rows("trash list", &[]).map_err(|finding| finding.text)?;
                let id = rows.iter().find(|row| is_it(row)).and_then(|row| row["id"].as_str());
                id.map(str::to_owned).ok_or_else(|| "`trash list` lacks it".to_owned())
            }
        }
    }
}
