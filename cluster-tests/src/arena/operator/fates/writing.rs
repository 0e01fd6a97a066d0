//! Puts marked text into every kind of holder.

use conclave_cluster::shard::map::ShardMap;
use conclave_xmpp::{BareJid, Element, ns};

use super::CLERK;
use super::clients::{self, accepted, account_jid, room_jid};
use super::model::{Details, Fate, File, HolderId, Message, Role, Room, Source};
use super::steps::HolderKind;
use crate::ClusterClient;
use crate::arena::operator::console::poll;
use crate::arena::operator::ledger::ItemId;
use crate::arena::operator::site::Site;
use crate::arena::operator::user::{ask, descendant};
use crate::arena::operator::{Finding, SHARDS};
use crate::arena::wait::{LIMIT, START_LIMIT};
use crate::arena::{queries, seeding};
use crate::traffic::client::{SERVICE, is_error, is_groupchat, is_unavailable};
use crate::traffic::phones::http::ORIGIN;

/// The PEP node of the accounts' notes.
pub const NOTES: &str = "urn:example:notes";

const TEXT_BYTES: u16 = 8;
const FILE_BYTES: u16 = 2000;

/// More than the 64 rooms that a shard's trash holds at the least.
const FLOOD_ROOMS: usize = 80;

impl Site {
    pub(super) fn add_holders(&mut self, keeps_archive: bool) -> Result<(), Finding> {
        let [member, writer] = [self.new_account()?, self.new_account()?];

        let hall = self.new_name("hall");
        let description = self.user.next_item(TEXT_BYTES);
        let options = [format!("keeparchive={}", u8::from(keeps_archive)), format!("roomdesc={}", description.text())];
        self.create_room(&hall, &options.each_ref().map(String::as_str))?;

        let room = self.fates.model.add_holder(&hall, Details::Room(Room { keeps_archive, ..Room::default() }));
        self.fates.model.add_copy(description, room, Role::Content);

        self.add_group(member, writer)?;
        self.add_items()
    }

    /// The writer is a member of the group's room in its own right, so it can still retract there when the group has ended.
    fn add_group(&mut self, member: HolderId, writer: HolderId) -> Result<(), Finding> {
        let board = self.new_name("board");
        let affiliation = format!("{}=member", account_jid(&self.fates.model.name(writer)));
        self.create_room(&board, &["membersonly=1", "--affiliate", &affiliation])?;
        let room = self.fates.model.add_holder(&board, Details::Room(Room { is_members_only: true, ..Room::default() }));

        let id = self.user.next_item(1);
        self.run("group create", &[&id.text(), "--member", &self.fates.model.name(member)])?.demand()?;
        poll(LIMIT, "the room of a group", || self.arena.tell(self.last_node()?, &["group", "attach", &id.text(), &board]))?;

        let group = self.fates.model.add_holder(&id.text(), Details::Group);
        self.fates.model.add_copy(id, group, Role::Content);
        for listed in [member, room] {
            self.fates.model.add_copy(self.user.next_item(0), group, Role::Listing(listed));
        }
        Ok(self.post(writer, room, &[None, None])?)
    }

    pub(super) fn add_items(&mut self) -> Result<(), Finding> {
        let [first, second] = self.two_accounts()?;
        let is_open = |room: &Room| !room.is_members_only;
        let rooms = self.fates.model.holders_where(|holder| holder.is_kept() && holder.room().is_some_and(is_open));

        // A retraction must end only the first of these files.
        let linked_once = Some(self.add_file(first)?);
        let linked_twice = Some(self.add_file(second)?);
        let oldest = self.oldest_file_of(first).filter(|file| Some(*file) != linked_once);

        if let Some((last, others)) = rooms.split_last() {
            self.post(first, *last, &[None, linked_once, oldest])?;
            self.post(second, *last, &[linked_once, linked_twice, linked_twice, None])?;
            others.iter().try_for_each(|room| self.post(second, *room, &[None]))?;
        }

        for [author, to] in [[first, second], [second, first]] {
            self.write_to(author, to)?;
            self.publish_note(author)?;
        }
        Ok(())
    }

    pub(super) fn meet(&mut self, drops_connection: bool) -> Result<(), Finding> {
        let [author, _] = self.two_accounts()?;
        let nick = self.fates.model.name(author);
        let name = self.new_name("meeting");
        let jid = room_jid(&name);
        let id = self.user.next_item(TEXT_BYTES);
        let payload = self.payload(id, None);

        let reference = self.act_as(&nick, async |session| {
            clients::join(session, &jid, &nick).await?;
            accepted(ask(session, &jid, "set", &clients::instant_room()).await?)?;
            let reference = say_marked(session, &jid, id, &payload).await?;

            if !drops_connection {
                session.try_send(&clients::leave_stanza(&jid, &nick)).await?;
                clients::wait_for(session, is_unavailable).await?;
            }
            Ok(reference)
        })?;

        let model = &mut self.fates.model;
        let room = model.add_holder(&name, Details::Room(Room { is_temporary: true, ..Room::default() }));
        model.add_message(id, Message { author, to: room, reference, link: None });
        model.delete(room, "the last occupant's leave");
        Ok(())
    }

    /// Floods the shard of the persistent room that has waited longest.
    pub(super) fn flood(&mut self) -> Result<(), Finding> {
        let model = &self.fates.model;
        let waiting = model.waiting().into_iter().filter_map(|room| Some((room, model.holders[room].room()?.is_temporary)));
        let (temporary, persistent): (Vec<_>, Vec<_>) = waiting.partition(|(_, is_temporary)| *is_temporary);

        let victim = persistent.first().map_or(CLERK.to_owned(), |(room, _)| model.name(*room));
        let shard = ShardMap::new(SHARDS).shard_of(&BareJid::from_stored(&room_jid(&victim)));

        let mut session = self.open_session(CLERK)?;
        self.user.block_on(START_LIMIT, async {
            for name in seeding::names_in(shard, SHARDS, SERVICE).take(FLOOD_ROOMS) {
                visit_new_room(&mut session, &room_jid(&name)).await?;
            }
            Ok(())
        })?;

        if self.setup.has_small_trash {
            temporary.into_iter().for_each(|(room, _)| self.fates.model.doubt(room));
        }
        Ok(())
    }

    /// Waits until all nodes know the account, because its next login may go to any of them.
    pub(super) fn add_user(&mut self, name: &str) -> Result<(), String> {
        let node = self.next_node()?;
        self.note(&format!("$ conclave user add {name}"));
        self.arena.add_account(node, name)?;
        self.await_account(name)
    }

    pub(super) fn await_account(&mut self, name: &str) -> Result<(), String> {
        self.fates.refused.remove(name);
        poll(LIMIT, &format!("the account {name}"), || {
            self.sound().into_iter().try_for_each(|node| {
                let is_known = queries::accounts(&self.arena.node_dir(node))?.contains(&account_jid(name));
                if is_known { Ok(()) } else { Err(format!("node {node} lacks it")) }
            })
        })
    }

    fn new_account(&mut self) -> Result<HolderId, String> {
        let name = self.new_name("user");
        self.add_user(&name)?;

        let [vcard, contact] = [(); 2].map(|()| self.user.next_item(TEXT_BYTES));
        let requests = [
            format!("<vCard xmlns='{}'><DESC>{}</DESC></vCard>", ns::VCARD, vcard.text()),
            format!("<query xmlns='{}'><item jid='{}' name='{}'/></query>", ns::ROSTER, account_jid(CLERK), contact.text()),
        ];
        self.act_as(&name, async |session| {
            for request in requests {
                accepted(ask(session, &account_jid(&name), "set", &request).await?)?;
            }
            Ok(())
        })?;

        let account = self.fates.model.add_account(&name);
        self.fates.model.add_copy(vcard, account, Role::VCard);
        self.fates.model.add_copy(contact, account, Role::Content);
        Ok(account)
    }

    /// The newest two. New accounts replace deleted ones.
    fn two_accounts(&mut self) -> Result<[HolderId; 2], String> {
        loop {
            if let Some(newest) = self.fates.model.kept(HolderKind::Account).last_chunk() {
                return Ok(*newest);
            }
            self.new_account()?;
        }
    }

    fn new_name(&mut self, prefix: &str) -> String {
        format!("{prefix}{}", self.user.next_item(0).number)
    }

    fn create_room(&mut self, name: &str, options: &[&str]) -> Result<(), Finding> {
        self.run("room create", &[&[name], options, &["--owner", &account_jid(CLERK)]].concat())?.demand()
    }

    fn add_file(&mut self, uploader: HolderId) -> Result<HolderId, String> {
        let id = self.user.next_item(FILE_BYTES);
        let node = self.next_node()?;
        let account = self.fates.model.name(uploader);
        let slot = self.user.block_on(LIMIT, seeding::upload(&self.arena, node, &account, id.text().as_bytes()))?;

        let model = &mut self.fates.model;
        let url = format!("{ORIGIN}{}", slot.get_path);
        let details = File { slot: Some(slot), uploader, born: model.hour, has_counted_links: !model.awaits_upgrade };
        let file = model.add_holder(&url, Details::File(details));
        model.add_copy(id, file, Role::Content);
        Ok(file)
    }

    /// Only a file from an earlier hour counts.
    fn oldest_file_of(&self, account: HolderId) -> Option<HolderId> {
        let model = &self.fates.model;
        let is_old = |file: &File| file.uploader == account && file.born < model.hour;
        let is_served = |file: &HolderId| model.copies_of(*file).all(|copy| model.fate_in(Source::Reader, copy) == Fate::Kept);
        model.holders_where(|holder| holder.file().is_some_and(is_old)).into_iter().find(is_served)
    }

    /// Sends a message for each of the `links`.
    fn post(&mut self, author: HolderId, room: HolderId, links: &[Option<HolderId>]) -> Result<(), String> {
        let nick = self.fates.model.name(author);
        let jid = room_jid(&self.fates.model.name(room));
        let mut session = self.open_session(&nick)?;
        self.user.block_on(LIMIT, clients::join(&mut session, &jid, &nick))?;

        for link in links {
            let id = self.user.next_item(TEXT_BYTES);
            let reference = self.user.block_on(LIMIT, say_marked(&mut session, &jid, id, &self.payload(id, *link)))?;
            self.fates.model.add_message(id, Message { author, to: room, reference, link: *link });
        }
        Ok(())
    }

    /// Sends a message, its correction, and a file.
    fn write_to(&mut self, author: HolderId, to: HolderId) -> Result<(), String> {
        let file = Some(self.add_file(author)?);
        let [original, correction, with_link] = [(); 3].map(|()| self.user.next_item(TEXT_BYTES));
        let recipient = account_jid(&self.fates.model.name(to));
        let mut session = self.open_session(&self.fates.model.name(author))?;

        for (id, first_version, link) in [(original, original, None), (correction, original, None), (with_link, with_link, file)]
        {
            let reference = message_id(first_version);
            let mut payload = self.payload(id, link);
            if id != first_version {
                payload += &format!("<replace xmlns='{}' id='{reference}'/>", ns::CORRECT);
            }

            self.user.block_on(LIMIT, clients::send_direct(&mut session, &recipient, &message_id(id), &payload))?;
            self.fates.model.add_message(id, Message { author, to, reference, link });
        }
        Ok(())
    }

    /// The node keeps all notes, so that none displaces an earlier one.
    fn publish_note(&mut self, account: HolderId) -> Result<(), String> {
        let id = self.user.next_item(TEXT_BYTES);
        let name = self.fates.model.name(account);

        let item = format!("<item id='{}'><note xmlns='{NOTES}'>{}</note></item>", message_id(id), id.text());
        let form_type = format!("<field var='FORM_TYPE' type='hidden'><value>{}#publish-options</value></field>", ns::PUBSUB);
        let max_items = "<field var='pubsub#max_items'><value>max</value></field>";
        let options =
            format!("<publish-options><x xmlns='{}' type='submit'>{form_type}{max_items}</x></publish-options>", ns::DATA);
        let request = format!("<pubsub xmlns='{}'><publish node='{NOTES}'>{item}</publish>{options}</pubsub>", ns::PUBSUB);

        self.act_as(&name, async |session| accepted(ask(session, &account_jid(&name), "set", &request).await?))?;
        self.fates.model.add_copy(id, account, Role::Content);
        Ok(())
    }

    fn payload(&self, id: ItemId, link: Option<HolderId>) -> String {
        match link.map(|file| self.fates.model.name(file)) {
            Some(url) => format!("<body>{} {url}</body><x xmlns='jabber:x:oob'><url>{url}</url></x>", id.text()),
            None => format!("<body>{}</body>", id.text()),
        }
    }
}

/// It lacks the mark, because a tombstone keeps the id.
fn message_id(id: ItemId) -> String {
    format!("item{}", id.number)
}

/// Returns the stanza id.
async fn say_marked(session: &mut ClusterClient, room: &str, id: ItemId, payload: &str) -> clients::ClientResult<String> {
    let reflection = accepted(clients::say(session, room, &message_id(id), payload).await?)?;
    let stanza_id = descendant(&reflection, &["stanza-id"]).and_then(|element| element.attribute("id"));
    Ok(stanza_id.ok_or("a reflection has no stanza id")?.to_owned())
}

/// Sends all stanzas at once, so that a flood is short.
async fn visit_new_room(session: &mut ClusterClient, room: &str) -> clients::ClientResult<()> {
    let stanzas = [
        clients::join_stanza(room, CLERK),
        format!("<iq type='set' id='open' to='{room}'>{}</iq>", clients::instant_room()),
        format!("<message type='groupchat' id='flood' to='{room}'><body>hello</body></message>"),
        clients::leave_stanza(room, CLERK),
    ];
    for stanza in stanzas {
        session.try_send(&stanza).await?;
    }

    let is_reflection = |stanza: &Element| is_groupchat(stanza) && stanza.attribute("id") == Some("flood");
    accepted(clients::wait_for(session, |stanza| is_reflection(stanza) || is_error(stanza)).await?)?;
    clients::wait_for(session, is_unavailable).await.map(drop)
}
