//! How an admin or a user imposes and lifts each sanction.

use conclave_testkit::{Execute, within};

use super::party::PASSWORD;
use super::site::{HALL, Site, VAULT};
use super::table::Sanction;
use crate::common::account::{link_token, preauth, registration, use_link};
use crate::common::{CONCLAVE, LIMIT};

const NEW_PASSWORD: &str = "nightingale-4";

impl Site {
    pub fn impose(&mut self, sanction: Sanction) {
        let subject = self.subject.account.clone();

        match sanction {
            Sanction::None => {}
            Sanction::RoomBan => self.affiliate("outcast"),
            Sanction::LostMembership => self.affiliate("none"),
            Sanction::LeavingGroup => _ = self.run(&format!("group remove Team {subject}")),
            Sanction::LeavingAdmins => _ = self.run(&format!("settings set admins {}", self.control.account)),
            Sanction::Block => self.change_blocklist("block"),
            Sanction::ServiceBan => _ = self.run(&format!("ban add {subject}")),
            Sanction::Suspension => _ = self.run(&format!("user suspend {subject}")),
            Sanction::NewPassword => assert!(self.run_with_new_password(&["passwd", "--keep-sessions"])),
            Sanction::Reset => use_link(self.server.open(), &self.run(&format!("user reset {subject}")), "user", NEW_PASSWORD),
            Sanction::Lockout => self.link = self.run(&format!("user lockout {subject}")),
            Sanction::GroupInTrash => {
                // The control keeps its rights.
                for room in [HALL, VAULT] {
                    self.run(&format!("room affiliate {room} {} admin", self.control.account));
                }
                self.run("group del Team");
            }
            Sanction::AccountInTrash => _ = self.run(&format!("user del {subject}")),
            Sanction::Deletion => _ = self.run(&format!("user del {subject} --now")),
        }
    }

    pub fn lift(&mut self, sanction: Sanction) {
        let subject = self.subject.account.clone();

        match sanction {
            Sanction::None | Sanction::NewPassword | Sanction::Reset => panic!("nothing lifts {sanction:?}"),
            Sanction::RoomBan | Sanction::LostMembership | Sanction::LeavingGroup | Sanction::LeavingAdmins => {
                self.admit(&self.subject);
            }
            Sanction::Block => self.change_blocklist("unblock"),
            Sanction::ServiceBan => _ = self.run(&format!("ban del {subject}")),
            Sanction::Suspension => _ = self.run(&format!("user unsuspend {subject}")),
            Sanction::Lockout => assert!(!self.uses_link(PASSWORD) && self.uses_link(NEW_PASSWORD)),
            Sanction::GroupInTrash => _ = self.run("trash undo Team"),
            Sanction::AccountInTrash => _ = self.run(&format!("trash undo {subject}")),
            Sanction::Deletion => {
                within(LIMIT, "the end of the deletion", || self.run_with_new_password(&["add"]).then_some(()));
                self.subject.password = NEW_PASSWORD;
            }
        }
    }

    fn affiliate(&self, affiliation: &str) {
        for room in [HALL, VAULT] {
            self.run(&format!("room affiliate {room} {} {affiliation}", self.subject.account));
        }
    }

    fn change_blocklist(&mut self, verb: &str) {
        let request = format!("<{verb} xmlns='urn:xmpp:blocking'><item jid='{}'/></{verb}>", self.subject.account);
        assert!(self.owner.ask("iq", "type='set'", &request));
    }

    fn run_with_new_password(&self, words: &[&str]) -> bool {
        let mut command = CONCLAVE.at(&self.server.dev.node_dir(1), &[&["user"], words, &[&self.subject.account]].concat());
        command.env("CONCLAVE_PASSWORD", NEW_PASSWORD).execute().status.success()
    }

    fn uses_link(&self, password: &str) -> bool {
        let mut person = self.server.open();
        person.ask(&preauth(&link_token(&self.link), ""), "type='result'/>");

        person.ask(&registration("user", password), "id='r'");
        let is_taken = person.until(">").contains("type='result'");
        if !is_taken {
            person.until("the lost device knows");
        }
        is_taken
    }
}
