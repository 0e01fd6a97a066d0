//! Gives a cluster accounts, archives and files, as an operator and its users would.

use std::error::Error;
use std::fs;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::net::SocketAddr;

use conclave_cluster::shard::map::ShardMap;
use conclave_xmpp::{BareJid, Timestamp};

use super::Arena;
use super::wait::LIMIT;
use crate::ClusterClient;
use crate::traffic::client::{SERVER, SERVICE};
use crate::traffic::phones::http::{Slot, UPLOAD_SERVICE};

/// The time of each room's first imported message: 2019-05-01. The others follow a second apart.
const FIRST_MESSAGE_MS: u64 = 1_556_668_800_000;

pub(super) struct OldRoom {
    pub name: String,
    /// The texts of its archived messages, the oldest first.
    pub bodies: Vec<String>,
}

/// The names whose JIDs at `domain` belong to one of this many shards.
pub(super) fn names_in(shard: u16, shards: u16, domain: &str) -> impl Iterator<Item = String> {
    let names = (0..).map(|number| format!("old{number}"));
    names.filter(move |name| ShardMap::new(shards).shard_of(&BareJid::from_stored(&format!("{name}@{domain}"))) == shard)
}

pub(super) fn import(arena: &Arena, accounts: &[String], rooms: &[OldRoom]) -> Result<(), String> {
    let site = arena.dir().join("site");
    let write = |folder: &str, name: &str, text: String| {
        let dir = site.join(folder);
        let written = fs::create_dir_all(&dir).and_then(|()| fs::write(dir.join(format!("{name}.xml")), text));
        written.map_err(|error| format!("{}: {error}", dir.display()))
    };

    accounts.iter().try_for_each(|name| write("accounts", name, account_file(name)))?;
    rooms.iter().try_for_each(|room| write("rooms", &room.name, room_file(room)))?;
    arena.by_any(None, |node| arena.tell(node, &["import", &site.to_string_lossy()])).map(drop)
}

fn account_file(name: &str) -> String {
    let user = format!("<user name='{name}' password='password'><archive xmlns='urn:xmpp:pie:0#mam'/></user>");
    format!("<server-data xmlns='urn:xmpp:pie:0'><host jid='{SERVER}'>{user}</host></server-data>")
}

fn room_file(OldRoom { name, bodies }: &OldRoom) -> String {
    let mut text = format!(
        "<room xmlns='urn:conclave:room:1' jid='{name}@{SERVICE}'>\
         <x xmlns='jabber:x:data' type='form'><field var='muc#roomconfig_historylength'><value>1</value></field></x>\
         <item xmlns='http://jabber.org/protocol/muc#admin' affiliation='owner' jid='admin@{SERVER}'/>"
    );
    for (number, body) in (0..).zip(bodies) {
        let stamp = Timestamp(FIRST_MESSAGE_MS + 1000 * number);
        text += &format!(
            "<result xmlns='urn:xmpp:mam:2' id='{name}-{number}'><forwarded xmlns='urn:xmpp:forward:0'>\
             <delay xmlns='urn:xmpp:delay' stamp='{stamp}'/>\
             <message xmlns='jabber:client' type='groupchat' from='{name}@{SERVICE}/admin'>\
             <body>{body}</body></message></forwarded></result>"
        );
    }
    text + "</room>"
}

/// The address at which a running node serves files.
pub(super) fn web_address(arena: &Arena, node: u32) -> Result<SocketAddr, String> {
    let ports = arena.doors().side_ports().into_iter().find(|ports| ports.node == node);
    ports.map(|ports| ports.web).ok_or_else(|| format!("node {node} has ended"))
}

pub(super) async fn upload(arena: &Arena, node: u32, account: &str, content: &[u8]) -> Result<Slot, Box<dyn Error>> {
    let door = arena.doors().of(node).ok_or("the node has ended")?;
    let mut client = ClusterClient::open(&door, account, "camera").await?;

    // The trash shows a file by its name, so different contents have different names.
    let name = format!("{:016x}.png", BuildHasherDefault::<DefaultHasher>::default().hash_one(content));
    let request = Slot::request(&name, content.len());
    client.try_send(&format!("<iq type='get' id='slot' to='{UPLOAD_SERVICE}'>{request}</iq>")).await?;
    let answer = client.try_until(LIMIT, |stanza| stanza.attribute("id") == Some("slot")).await?;
    let answer = answer.ok_or("the node does not answer")?;
    let slot = Slot::of(&answer).ok_or_else(|| format!("the answer has no slot: {answer}"))?;

    match tokio::time::timeout(LIMIT, slot.put(web_address(arena, node)?, content)).await??.status {
        201 => Ok(slot),
        status => Err(format!("the PUT got status {status}").into()),
    }
}
