//! Data of every kind, for wrong names and values to hit. An export shows whether each holder still has its items.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use conclave_xmpp::ns;

use super::console::{COMMAND_MAX, Outcome, poll};
use super::disks::items_in;
use super::ledger::ItemId;
use super::site::Site;
use super::user::{account, ask};
use super::{Finding, Violation};
use crate::arena::seeding::{self, OldRoom};
use crate::arena::wait::LIMIT;
use crate::traffic::client::{SERVER, is_error};

/// The room that the operator names by mistake. The examples of the API name it, and [`SPARE`], too.
pub(super) const GARDEN: &str = "garden";

/// The account that it names by mistake. It has no item, because the operator adds it again after a deletion, which erases it.
pub(super) const SPARE: &str = "romeo";

pub(super) const ADMIN: &str = "admin";

/// Stands for the list of groups among the holders.
const GROUPS: &str = "the list of groups";

impl Site {
    pub fn add_belongings(&mut self) -> Result<(), Finding> {
        let old = OldRoom { name: GARDEN.to_owned(), bodies: vec![self.belonging(GARDEN), self.belonging(GARDEN)] };
        seeding::import(&self.arena, &[ADMIN.to_owned()], &[old])?;

        let (owner, contact) = (account(1), format!("{}@{SERVER}", account(2)));
        let [message, description, reason] = [(); 3].map(|()| self.belonging(GARDEN));
        let group = self.belonging(GROUPS);
        let commands: [(&str, &[&str]); 5] = [
            ("user admin", &[ADMIN, "--keep-password"]),
            ("room say", &[GARDEN, &message]),
            ("room set", &[GARDEN, &format!("roomdesc={description}")]),
            ("room affiliate", &[GARDEN, &contact, "member", "--reason", &reason]),
            ("group create", &[&group, "--member", &owner]),
        ];
        for (command, arguments) in commands {
            self.run(command, arguments)?.demand()?;
        }

        let [name, note, sent] = [(); 3].map(|()| self.belonging(&owner));
        let undelivered = self.belonging(&account(2));
        let messages =
            [sent, undelivered].map(|body| format!("<message type='chat' to='{contact}'><body>{body}</body></message>"));
        let item = format!("<item id='note'><note xmlns='urn:example:notes'>{note}</note></item>");
        let requests = [
            format!("<query xmlns='{}'><item jid='{contact}' name='{name}'/></query>", ns::ROSTER),
            format!("<pubsub xmlns='{}'><publish node='urn:example:notes'>{item}</publish></pubsub>", ns::PUBSUB),
        ];

        let mut session = self.open_session(&owner)?;
        self.user.block_on(LIMIT, async {
            for message in messages {
                session.try_send(&message).await?;
            }
            for request in requests {
                let answer = ask(&mut session, &format!("{owner}@{SERVER}"), "set", &request).await?;
                if is_error(&answer) {
                    return Err(answer.to_string().into());
                }
            }
            Ok(())
        })?;

        // Nothing acknowledges a direct message.
        Ok(poll(LIMIT, "the belongings", || self.check_belongings().map_err(|finding| finding.text))?)
    }

    /// Enters a new item into the ledger, and returns its text.
    fn belonging(&mut self, holder: &str) -> String {
        let id = self.user.next_item(1);
        self.ledger.belongings.insert(id, holder.to_owned());
        id.text()
    }

    pub fn export(&mut self, folder: &Path, flags: &[&str]) -> Result<Outcome, Finding> {
        self.run_for(COMMAND_MAX, "export", &[&[&folder.to_string_lossy(), "--personal-archives"], flags].concat())
    }

    pub fn check_belongings(&mut self) -> Result<(), Finding> {
        if self.ledger.belongings.is_empty() {
            return Ok(());
        }

        let folder = tempfile::tempdir().map_err(|error| format!("cannot make a directory for an export: {error}"))?;
        let mut outcome = self.export(folder.path(), &[])?;
        if outcome.asks_for("--accept-loss") {
            // An export has no groups, so the run asks for their list.
            outcome = self.export(folder.path(), &["--accept-loss"])?;
        }
        outcome.demand()?;

        let mut found = items_by_holder(folder.path());
        found.insert(GROUPS.to_owned(), items_in(self.run("group list", &[])?.output.as_bytes()).into_keys().collect());

        let has = |holder: &str, id: &ItemId| found.get(holder).is_some_and(|items| items.contains(id));
        for (id, holder) in &self.ledger.belongings {
            if !has(holder, id) {
                return Err(Violation::Loss.found(format!("{holder} has lost item {}", id.number)));
            }
            if has(SPARE, id) {
                return Err(Violation::WrongAnswer.found(format!("{SPARE} has item {} of {holder}", id.number)));
            }
        }
        Ok(())
    }
}

/// The name of an exported file begins with that of its account or room.
fn items_by_holder(export: &Path) -> BTreeMap<String, BTreeSet<ItemId>> {
    let files = ["accounts", "rooms"].into_iter().flat_map(|part| fs::read_dir(export.join(part))).flatten().flatten();

    let read = |file: fs::DirEntry| {
        let holder = file.file_name().to_str()?.split('_').next()?.to_owned();
        Some((holder, items_in(&fs::read(file.path()).ok()?).into_keys()))
    };

    // An account and a room can have one name, but no item is meant for both.
    let mut found: BTreeMap<String, BTreeSet<ItemId>> = BTreeMap::new();
    for (holder, items) in files.filter_map(read) {
        found.entry(holder).or_default().extend(items);
    }
    found
}
