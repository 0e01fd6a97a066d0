//! Fills a new cluster with accounts, archives and files, as an operator and its users would.

use std::collections::BTreeSet;
use std::error::Error;
use std::fs;

use super::SHARDS;
use super::holdings::{Holdings, shard_of};
use crate::ClusterClient;
use crate::arena::Arena;
use crate::arena::wait::{LIMIT, START_LIMIT, within};
use crate::traffic::client::{SERVER, SERVICE};
use crate::traffic::phones::http::{Slot, UPLOAD_SERVICE, sha256};

/// The messages of each shard. Imported messages close a segment at 2 MiB, so these make two, and the run begins a third.
pub(super) const MESSAGES: usize = 120;
const MESSAGE_BYTES: usize = 20_000;

/// Each account uploads one file.
const ACCOUNTS_PER_SHARD: usize = 3;
const FILE_BYTES: usize = 50_000;

/// The most disk space that this data takes at a node. A message can be in the archive, in a segment of the log, and in a
/// download or a snapshot.
pub const DISK_BYTES: u64 = SHARDS as u64 * (3 * MESSAGES * MESSAGE_BYTES + ACCOUNTS_PER_SHARD * FILE_BYTES) as u64;

/// Imports accounts, and a room for each shard. Returns the names of the accounts.
pub(super) fn import(arena: &Arena) -> Result<BTreeSet<String>, String> {
    let site = arena.dir().join("site");
    let write = |folder: &str, name: &str, text: String| {
        let dir = site.join(folder);
        let written = fs::create_dir_all(&dir).and_then(|()| fs::write(dir.join(format!("{name}.xml")), text));
        written.map_err(|error| format!("{}: {error}", dir.display()))
    };

    let mut accounts = BTreeSet::new();
    for shard in 0..SHARDS {
        for name in names_in(shard, SERVER).take(ACCOUNTS_PER_SHARD) {
            write("accounts", &name, account_file(&name))?;
            accounts.insert(name);
        }
        for name in names_in(shard, SERVICE).take(1) {
            write("rooms", &name, room_file(&name))?;
        }
    }

    arena.by_any(None, |node| arena.tell(node, &["import", &site.to_string_lossy()]))?;
    Ok(accounts)
}

fn names_in(shard: u16, domain: &str) -> impl Iterator<Item = String> {
    let names = (0..).map(|number| format!("old{number}"));
    names.filter(move |name| shard_of(&format!("{name}@{domain}")) == shard)
}

fn account_file(name: &str) -> String {
    let user = format!("<user name='{name}' password='password'/>");
    format!("<server-data xmlns='urn:xmpp:pie:0'><host jid='{SERVER}'>{user}</host></server-data>")
}

fn room_file(name: &str) -> String {
    let mut text = format!(
        "<room xmlns='urn:conclave:room:1' jid='{name}@{SERVICE}'>\
         <x xmlns='jabber:x:data' type='form'><field var='muc#roomconfig_historylength'><value>1</value></field></x>\
         <item xmlns='http://jabber.org/protocol/muc#admin' affiliation='owner' jid='admin@{SERVER}'/>"
    );
    let padding = "x".repeat(MESSAGE_BYTES);
    for number in 0..MESSAGES {
        text += &format!(
            "<result xmlns='urn:xmpp:mam:2' id='{name}-{number}'><forwarded xmlns='urn:xmpp:forward:0'>\
             <delay xmlns='urn:xmpp:delay' stamp='2019-05-01T00:00:00Z'/>\
             <message xmlns='jabber:client' type='groupchat' from='{name}@{SERVICE}/admin'>\
             <body>{number} {padding}</body></message></forwarded></result>"
        );
    }
    text + "</room>"
}

/// Uploads a file for each of the accounts, and adds it.
pub(super) fn upload(arena: &Arena, acknowledged: &mut Holdings) -> Result<(), String> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(|error| error.to_string())?;
    for account in acknowledged.accounts.clone() {
        let content = account.repeat(FILE_BYTES / account.len()).into_bytes();
        within(START_LIMIT, &format!("an upload of {account}"), || {
            runtime.block_on(put(arena, &account, &content)).map_err(|error| error.to_string())
        })?;

        let shard = shard_of(&format!("{account}@{SERVER}"));
        acknowledged.shard(shard).files.insert(sha256(&content));
    }
    Ok(())
}

async fn put(arena: &Arena, account: &str, content: &[u8]) -> Result<(), Box<dyn Error>> {
    let ports = arena.doors().side_ports().pop().ok_or("no node runs")?;
    let door = arena.doors().of(ports.node).ok_or("the node has ended")?;
    let mut client = ClusterClient::open(&door, account, "camera").await?;

    let request = Slot::request("old.png", content.len());
    client.try_send(&format!("<iq type='get' id='slot' to='{UPLOAD_SERVICE}'>{request}</iq>")).await?;
    let answer = client.try_until(LIMIT, |stanza| stanza.attribute("id") == Some("slot")).await?;
    let answer = answer.ok_or("the node does not answer")?;
    let slot = Slot::of(&answer).ok_or_else(|| format!("the answer has no slot: {answer}"))?;

    match tokio::time::timeout(LIMIT, slot.put(ports.web, content)).await??.status {
        201 => Ok(()),
        status => Err(format!("the PUT got status {status}").into()),
    }
}
