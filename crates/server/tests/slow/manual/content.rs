//! What users have stored in the cluster, and the checks that it is all there.

use std::collections::BTreeMap;
use std::fs;

use conclave_cluster::ShardMap;
use conclave_testkit::Machine;
use conclave_xmpp::BareJid;

use super::site::{SHARDS, Site, eventually};
use crate::common::account::{ARCHIVE, STORED, furnish, large_text, request};
use crate::common::files::{Slot, bytes, on_disk, web};
use crate::common::{RawClient, Reach, between};

pub const DIRECT_MESSAGE: &str = "<body>meet me at dawn</body>";

const FILE_BYTES: usize = 100_000;

#[derive(Clone, Default)]
pub struct Content {
    /// The messages that the room of each shard has acknowledged.
    pub messages: BTreeMap<u16, Vec<String>>,
    sent: usize,
    file: Option<Slot>,
}

fn shard_of(jid: &str) -> u16 {
    ShardMap::new(SHARDS).shard_of(&BareJid::parse(jid).unwrap())
}

/// The shard of the account that talks, and so of its file.
pub fn user_shard() -> u16 {
    shard_of("user@localhost")
}

/// The name of the test's room in a shard.
pub fn room(shard: u16) -> String {
    let mut names = (0..).map(|number| format!("room{number}"));
    names.find(|name| shard_of(&format!("{name}@conference.localhost")) == shard).unwrap()
}

/// The texts in an archive, or the error. `to` is the bare JID of a room or of the own account.
fn query(client: &mut RawClient, to: &str) -> Result<Vec<String>, String> {
    let results = client.ask(&format!("<iq type='set' id='page' to='{to}'>{ARCHIVE}</iq>"), " id='page'");
    let end = client.until("</iq>");
    if !end.contains("complete='true'") {
        return Err(end);
    }

    Ok(results.split("<result ").skip(1).map(|result| between(result, "<body>", "</body>")).collect())
}

pub fn archive(client: &mut RawClient, shard: u16) -> Result<Vec<String>, String> {
    query(client, &format!("{}@conference.localhost", room(shard)))
}

impl Site {
    pub fn client(&self, machine: usize) -> RawClient {
        let node = self.cluster.node(machine);
        node.await_said("listening for clients on ");
        node.bind("user", "manual")
    }

    /// Stores accounts with data of each kind, a direct message, a file, and in each shard a room with a ban and messages.
    pub fn fill(&mut self) {
        let node = self.cluster.node(1);
        let mut owner = furnish(node);
        owner.send(&format!("<message type='chat' to='user2@localhost'>{DIRECT_MESSAGE}</message>"));
        self.content.file = Some(owner.upload(web(node), &bytes(FILE_BYTES)));

        for room in (0..SHARDS).map(room) {
            self.run(1, &format!("conclave room create {room} --owner user@localhost --affiliate user2@localhost=outcast"));
        }
        self.talk();
    }

    /// Adds a message to every room.
    pub fn talk(&mut self) {
        let mut client = self.client(self.cluster.running()[0]);
        for shard in 0..SHARDS {
            client.enter(&room(shard), "Ada");
            self.say(&mut client, shard).unwrap();
        }
    }

    /// Sends a message to a room that the client is in. Returns the error if the room refuses it.
    pub fn say(&mut self, client: &mut RawClient, shard: u16) -> Result<(), String> {
        self.content.sent += 1;
        let text = format!("word-{:04}", self.content.sent);
        let to = format!("{}@conference.localhost", room(shard));
        client.ask(&format!("<message type='groupchat' id='{text}' to='{to}'><body>{text}</body></message>"), &text);

        let answer = client.until("</message>");
        if answer.contains("<error") {
            return Err(answer);
        }

        self.content.messages.entry(shard).or_default().push(text);
        Ok(())
    }

    /// Reads everything. The nodes take turns from one check to the next, and all must serve the file.
    pub fn check_content(&self) {
        let running = self.cluster.running();
        let turn = self.content.messages[&0].len();
        let mut client = self.client(running[turn % running.len()]);
        for shard in 0..SHARDS {
            self.check_room(&mut client, shard);
        }

        let large = large_text();
        for (_, get, expected) in STORED {
            let stored = request(&mut client, "get", get);
            assert!(stored.contains(&expected.replace("LARGE", &large)), "{get} gives {stored}");
        }
        assert_eq!(eventually(|| query(&mut client, "user@localhost")), [between(DIRECT_MESSAGE, ">", "<")]);

        let file = self.content.file.as_ref().unwrap();
        for machine in running {
            let node = self.cluster.node(machine);
            node.await_said("listening for clients on ");
            file.get(web(node)).has(&bytes(FILE_BYTES));
        }
    }

    fn check_room(&self, client: &mut RawClient, shard: u16) {
        assert_eq!(eventually(|| archive(client, shard)), self.content.messages[&shard], "in shard {shard}");

        let query = "<query xmlns='http://jabber.org/protocol/muc#admin'><item affiliation='outcast'/></query>";
        let bans =
            client.ask(&format!("<iq type='get' id='bans' to='{}@conference.localhost'>{query}</iq>", room(shard)), "</iq>");
        assert!(bans.contains("jid='user2@localhost'"), "{bans}");
    }

    /// Looks at the disks, because clients notice nothing while one copy is left.
    pub fn check_replicas(&self) {
        for shard in 0..SHARDS {
            eventually(|| {
                let mut whole = self.voters(Some(shard));
                whole.retain(|machine| self.is_whole(&self.cluster[*machine], shard));
                if whole.len() == 3 { Ok(()) } else { Err(format!("shard {shard} is whole on the machines {whole:?}")) }
            });
        }
    }

    fn is_whole(&self, machine: &Machine, shard: u16) -> bool {
        let segments = machine.files(&format!("archive/{shard}"), "seg");
        let stored: Vec<u8> = segments.iter().flat_map(|path| fs::read(path).unwrap_or_default()).collect();
        let stored = String::from_utf8_lossy(&stored);
        let has_messages = self.content.messages[&shard].iter().all(|text| stored.contains(&format!("<body>{text}")));

        let has_file = || on_disk(&machine.data).iter().any(|path| fs::read(path).is_ok_and(|file| file == bytes(FILE_BYTES)));
        has_messages && (shard != user_shard() || has_file())
    }
}
