//! Reads every holder as its users would, also those that have ended.

use std::collections::BTreeSet;

use conclave_xmpp::{Element, ns};

use super::CLERK;
use super::clients::{self, ClientResult, account_jid, room_jid};
use super::model::{HolderId, ItemCopy, Role, Source};
use super::steps::{HolderKind, picked};
use super::verdicts::{Breach, breaches};
use super::writing::NOTES;
use crate::ClusterClient;
use crate::arena::operator::console::poll;
use crate::arena::operator::disks::ids_in;
use crate::arena::operator::ledger::ItemId;
use crate::arena::operator::site::Site;
use crate::arena::operator::{Finding, Violation};
use crate::arena::wait::LIMIT;

impl Site {
    pub(super) fn check_readers(&mut self) -> Result<(), Finding> {
        self.judge(Source::Reader, |site| {
            let mut clerk = site.open_session(CLERK)?;
            let mut found = site.read_rooms(&mut clerk)?;
            found.extend(site.read_histories(&mut clerk)?);
            found.extend(site.read_vcards(&mut clerk)?);
            found.extend(site.read_accounts()?);
            found.extend(site.read_files()?);
            found.extend(site.read_groups()?);
            Ok(found)
        })
    }

    fn read_rooms(&self, clerk: &mut ClusterClient) -> Result<Vec<Breach>, String> {
        let mut found = Vec::new();
        for name in self.names_of(HolderKind::Room) {
            let text = self.user.block_on(LIMIT, read_room(clerk, &room_jid(&name)))?;
            found.extend(self.compare(HolderKind::Room, &name, &format!("the room {name}"), &ids_in(text)));
        }
        Ok(found)
    }

    /// Only of the kept rooms, because a join would create one that has ended. A history need not have the older messages.
    fn read_histories(&self, clerk: &mut ClusterClient) -> Result<Vec<Breach>, String> {
        let mut found = Vec::new();
        for room in self.fates.model.kept(HolderKind::Room) {
            let name = self.fates.model.name(room);
            let history = self.user.block_on(LIMIT, clients::read_history(clerk, &room_jid(&name), CLERK))?;
            found.extend(self.compare(HolderKind::Room, &name, &format!("the history of {name}"), &ids_in(history)));
        }

        found.retain(|breach| !breach.is_loss());
        Ok(found)
    }

    fn read_vcards(&self, clerk: &mut ClusterClient) -> Result<Vec<Breach>, String> {
        let request = format!("<vCard xmlns='{}'/>", ns::VCARD);

        let mut found = Vec::new();
        for name in self.names_of(HolderKind::Account) {
            let vcard = self.user.block_on(LIMIT, read_text(clerk, &account_jid(&name), &request))?;
            let expected = self.fates.model.expected_at(HolderKind::Account, &name, |copy| matches!(copy.role, Role::VCard));
            found.extend(breaches(Source::Reader, &format!("the profile of {name}"), &expected, &ids_in(vcard)));
        }
        Ok(found)
    }

    fn read_accounts(&mut self) -> Result<Vec<Breach>, String> {
        let mut found = Vec::new();
        for name in self.names_of(HolderKind::Account) {
            let session = if self.fates.refused.contains(&name) { None } else { self.try_log_in(&name)? };
            let text = match session {
                Some(mut session) => self.user.block_on(LIMIT, read_account(&mut session, &account_jid(&name)))?,
                None => {
                    self.fates.refused.insert(name.clone());
                    String::new()
                }
            };
            found.extend(self.compare(HolderKind::Account, &name, &format!("the account {name}"), &ids_in(text)));
        }
        Ok(found)
    }

    fn read_files(&mut self) -> Result<Vec<Breach>, String> {
        let mut found = Vec::new();
        for holder in self.fates.model.holders.clone() {
            let Some(slot) = holder.file().and_then(|file| file.slot.as_ref()) else { continue };
            let response = self.download(slot)?;
            if !matches!(response.status, 200 | 404) {
                return Err(format!("{} has status {}", holder.name, response.status));
            }
            found.extend(self.compare(HolderKind::File, &holder.name, "a download", &ids_in(response.body)));
        }
        Ok(found)
    }

    fn read_groups(&mut self) -> Result<Vec<Breach>, String> {
        let node = self.next_node()?;
        let list = self.arena.tell(node, &["group", "list"])?;
        let model = &self.fates.model;

        let mut found = Vec::new();
        for group in model.holders_where(|holder| holder.kind() == HolderKind::Group) {
            let name = model.name(group);
            let shown = if list.contains(&name) { self.arena.tell(node, &["group", "show", &name])? } else { String::new() };

            let is_shown = |copy: &&ItemCopy| match copy.role {
                Role::Listing(listed) => shown.contains(&format!("{}@", model.name(listed))),
                _ => list.contains(&name),
            };
            let items = model.copies_of(group).filter(is_shown).map(|copy| copy.id).collect();
            found.extend(self.compare(HolderKind::Group, &name, "the list of groups", &items));
        }
        Ok(found)
    }

    pub(super) fn fetch_picked(&mut self, pick: u8) -> Result<(), Finding> {
        let Some(account) = picked(self.fates.model.kept(HolderKind::Account), pick) else {
            return self.skip("no account is left");
        };
        self.fetch(account)
    }

    /// Offline messages come oldest first. So the account has them all when it gets a last one, which the clerk sends.
    pub(super) fn fetch(&mut self, account: HolderId) -> Result<(), Finding> {
        let name = self.fates.model.name(account);
        let jid = account_jid(&name);
        let last = format!("last{}", self.turn);

        self.act_as(CLERK, async |session| clients::send_direct(session, &jid, &last, &format!("<body>{last}</body>")).await)?;
        poll(LIMIT, "the last offline message", || {
            let archive = self.act_as(&name, async |session| clients::read_archive(session, &jid).await)?;
            if archive.contains(&last) { Ok(()) } else { Err("it is not stored".to_owned()) }
        })?;

        let received = self.act_as(&name, async |session| {
            session.try_send("<presence/>").await?;
            clients::wait_for(session, |stanza| stanza.attribute("id") == Some(&last)).await?;
            Ok(session.passed().iter().map(Element::to_string).collect::<String>())
        });
        let received = received.map_err(|why| Violation::Outage.found(format!("{name} gets no offline messages: {why}")))?;

        let expected = self.fates.model.expected_at(HolderKind::Account, &name, ItemCopy::is_undelivered);
        let found = breaches(Source::Reader, &format!("the login of {name}"), &expected, &ids_in(received));
        self.report_breaches(Source::Reader, &self.unreported(Source::Reader, found));
        self.fates.model.deliver(account);
        Ok(())
    }

    fn names_of(&self, kind: HolderKind) -> BTreeSet<String> {
        self.fates.model.holders.iter().filter(|holder| holder.kind() == kind).map(|holder| holder.name.clone()).collect()
    }

    /// Only a fetch reads the undelivered messages, and only the clerk the vCards.
    fn compare(&self, kind: HolderKind, name: &str, place: &str, found: &BTreeSet<ItemId>) -> Vec<Breach> {
        let expected = self.fates.model.expected_at(kind, name, |copy| !matches!(copy.role, Role::Undelivered(_) | Role::VCard));
        breaches(Source::Reader, place, &expected, found)
    }
}

/// The XML of the archive and of the description.
async fn read_room(session: &mut ClusterClient, jid: &str) -> ClientResult<String> {
    let archive = clients::read_archive(session, jid).await?;
    let info = read_text(session, jid, &format!("<query xmlns='{}'/>", ns::DISCO_INFO)).await?;
    Ok(archive + &info)
}

/// The XML of the archive, the notes and the roster.
async fn read_account(session: &mut ClusterClient, jid: &str) -> ClientResult<String> {
    let archive = clients::read_archive(session, jid).await?;
    let notes = read_text(session, jid, &format!("<pubsub xmlns='{}'><items node='{NOTES}'/></pubsub>", ns::PUBSUB)).await?;
    let roster = read_text(session, jid, &format!("<query xmlns='{}'/>", ns::ROSTER)).await?;
    Ok([archive, notes, roster].concat())
}

/// Empty if the server refuses the request for good.
async fn read_text(session: &mut ClusterClient, to: &str, request: &str) -> ClientResult<String> {
    let answer = clients::read(session, to, "get", request).await?;
    Ok(answer.as_ref().map(Element::to_string).unwrap_or_default())
}
