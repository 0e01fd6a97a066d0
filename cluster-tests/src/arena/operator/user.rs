//! The one user of a run. It talks in a room of each shard, uploads files, and reads both back.

use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::time::Duration;

use conclave_xmpp::{Element, ns};
use tokio::runtime::Runtime;

use super::ledger::{Duty, ItemId, Kind, Ledger};
use super::site::Site;
use super::{Finding, SHARDS};
use crate::ClusterClient;
use crate::arena::seeding::{self, names_in};
use crate::arena::wait::LIMIT;
use crate::traffic::client::{SERVER, SERVICE, is_error, is_groupchat};
use crate::traffic::phones::http::{Response, Slot};

pub(super) const RSM: &str = "http://jabber.org/protocol/rsm";

const MESSAGE_BYTES: u16 = 8;
const FILE_BYTES: u16 = 5_000;

/// After this time without an answer, the user tries another node.
const ANSWER_MAX: Duration = Duration::from_secs(4);

/// Beyond this many items, the user talks only for checks. More talk could push an archive over its limit.
const CHAT_ITEMS_MAX: u32 = 300;

pub(super) struct User {
    /// It has asked to join all rooms.
    session: Option<ClusterClient>,
    runtime: Runtime,
    /// The number of items that it has made, acknowledged or not.
    items: u32,
}

pub(super) fn account(shard: u16) -> String {
    names_in(shard, SHARDS, SERVER).next().unwrap_or_default()
}

pub(super) fn room(shard: u16) -> String {
    names_in(shard, SHARDS, SERVICE).next().unwrap_or_default()
}

impl User {
    pub fn new() -> Result<User, String> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(|error| error.to_string())?;
        Ok(User { session: None, runtime, items: 0 })
    }

    pub fn next_item(&mut self, padding: u16) -> ItemId {
        self.items += 1;
        ItemId { number: self.items, padding }
    }

    pub fn disconnect(&mut self) {
        self.session = None;
    }

    pub fn block_on<T>(&self, limit: Duration, work: impl Future<Output = Result<T, Box<dyn Error>>>) -> Result<T, String> {
        self.runtime.block_on(async { tokio::time::timeout(limit, work).await? }).map_err(|error| error.to_string())
    }
}

impl Site {
    /// Takes the session, or logs in. The caller puts it back if it has worked.
    fn take_session(&mut self) -> Result<ClusterClient, String> {
        if let Some(session) = self.user.session.take() {
            return Ok(session);
        }

        let node = self.next_node()?;
        let door = self.arena.doors().of(node).ok_or_else(|| format!("node {node} does not serve"))?;
        self.user.block_on(ANSWER_MAX, log_in(&door)).map_err(|why| format!("no login at node {node}: {why}"))
    }

    /// Logs in as any account, at some node.
    pub fn open_session(&mut self, account: &str) -> Result<ClusterClient, String> {
        let node = self.next_node()?;
        let door = self.arena.doors().of(node).ok_or_else(|| format!("node {node} does not serve"))?;
        self.user.block_on(ANSWER_MAX, async { Ok(ClusterClient::open(&door, account, "laptop").await?) })
    }

    /// The user joins its rooms, and leaves them again. The rooms need not let it in.
    pub fn come_and_go(&mut self) {
        if let Err(why) = self.take_session() {
            self.note(&why);
        }
    }

    /// Sends a message to the room of each shard in `silent`, and takes out the shards that acknowledge it.
    pub fn talk(&mut self, silent: &mut BTreeSet<u16>) -> Result<(), String> {
        let mut session = self.take_session()?;
        let mut pending = silent.iter().map(|shard| (*shard, self.user.next_item(MESSAGE_BYTES))).collect();

        let outcome = self.user.block_on(ANSWER_MAX, say(&mut session, &mut pending, &mut self.ledger));
        *silent = pending.into_keys().collect();
        outcome.map_err(|why| format!("the rooms of the shards {silent:?} take no message: {why}"))?;

        self.user.session = Some(session);
        Ok(())
    }

    /// Talks in all rooms, which need not answer.
    pub fn chat(&mut self) {
        if self.user.items < CHAT_ITEMS_MAX
            && let Err(why) = self.talk(&mut (0..SHARDS).collect())
        {
            self.note(&why);
        }
    }

    /// The messages in the archive of a shard's room: all, or those after a stanza id.
    pub fn read_archive(&mut self, shard: u16, after: Option<&str>) -> Result<BTreeSet<ItemId>, String> {
        let mut session = self.take_session()?;
        let found = self.user.block_on(LIMIT, read_pages(&mut session, &room(shard), after))?;
        self.user.session = Some(session);
        Ok(found)
    }

    pub fn upload(&mut self, shard: u16) -> Result<(), String> {
        let node = self.next_node()?;
        let id = self.user.next_item(FILE_BYTES);
        let slot = self.user.block_on(LIMIT, seeding::upload(&self.arena, node, &account(shard), id.text().as_bytes()))?;
        self.ledger.acknowledge(id, shard, Kind::File(slot));
        Ok(())
    }

    pub fn download(&mut self, slot: &Slot) -> Result<Response, String> {
        let node = self.next_node()?;
        let address = seeding::web_address(&self.arena, node)?;
        self.user.block_on(LIMIT, async { Ok(slot.get(address).await?) })
    }

    pub fn retract(&mut self, shard: u16) -> Result<(), Finding> {
        let Some(said) = self.ledger.last_said(shard) else { return self.skip("the room has no message") };
        let outcome = self.run("room retract", &[&room(shard), &said.stanza_id])?;

        self.ledger.update(said.id, |item| item.duty = if outcome.is_ok() { Duty::Erase } else { Duty::MayLose });
        Ok(())
    }
}

/// Sends an IQ, and returns its result or error.
pub(super) async fn ask(session: &mut ClusterClient, to: &str, kind: &str, payload: &str) -> Result<Element, Box<dyn Error>> {
    session.try_send(&format!("<iq type='{kind}' id='asked' to='{to}'>{payload}</iq>")).await?;
    Ok(session.try_until(LIMIT, |stanza| stanza.attribute("id") == Some("asked")).await?.ok_or("no answer")?)
}

async fn log_in(door: &str) -> Result<ClusterClient, Box<dyn Error>> {
    let mut session = ClusterClient::open(door, &account(0), "desk").await?;
    for room in (0..SHARDS).map(room) {
        let join = format!("<x xmlns='{}'><history maxstanzas='0'/></x>", ns::MUC);
        session.try_send(&format!("<presence to='{room}@{SERVICE}/user'>{join}</presence>")).await?;
    }
    Ok(session)
}

/// Sends each shard its message, and moves the reflected ones from `pending` to the ledger.
async fn say(
    session: &mut ClusterClient,
    pending: &mut BTreeMap<u16, ItemId>,
    ledger: &mut Ledger,
) -> Result<(), Box<dyn Error>> {
    for (shard, id) in pending.iter() {
        let head = format!("type='groupchat' id='{}' to='{}@{SERVICE}'", id.number, room(*shard));
        session.try_send(&format!("<message {head}><body>{}</body></message>", id.text())).await?;
    }

    let mut refusals = Vec::new();
    while refusals.len() < pending.len() {
        let stanza = session.next(LIMIT).await?.ok_or("no answer")?;
        let number = stanza.attribute("id").and_then(|id| id.parse().ok());
        let Some((&shard, &id)) = pending.iter().find(|(_, id)| Some(id.number) == number) else { continue };

        if is_error(&stanza) {
            refusals.push(stanza.to_string());
        } else if is_groupchat(&stanza) {
            let stanza_id = descendant(&stanza, &["stanza-id"]).and_then(|element| element.attribute("id"));
            let stanza_id = stanza_id.ok_or("a reflection has no stanza id")?.to_owned();
            ledger.acknowledge(id, shard, Kind::Said { stanza_id });
            pending.remove(&shard);
        }
    }
    refusals.pop().map_or(Ok(()), |refusal| Err(refusal.into()))
}

async fn read_pages(session: &mut ClusterClient, room: &str, after: Option<&str>) -> Result<BTreeSet<ItemId>, Box<dyn Error>> {
    let mut found = BTreeSet::new();
    let mut after = after.map(str::to_owned);
    loop {
        let bound = after.map(|id| format!("<after>{id}</after>")).unwrap_or_default();
        let query = format!("<query xmlns='{}'><set xmlns='{RSM}'><max>100</max>{bound}</set></query>", ns::MAM);
        session.try_send(&format!("<iq type='set' id='page' to='{room}@{SERVICE}'>{query}</iq>")).await?;
        let answer = session.try_until(LIMIT, |stanza| stanza.attribute("id") == Some("page")).await?.ok_or("no answer")?;

        for stanza in session.passed() {
            let body = descendant(&stanza, &["result", "forwarded", "message", "body"]);
            found.extend(body.and_then(|body| ItemId::at_start_of(body.text().as_bytes())));
        }

        let end = descendant(&answer, &["fin"]).ok_or_else(|| answer.to_string())?;
        if end.attribute("complete") == Some("true") {
            return Ok(found);
        }
        after = Some(descendant(end, &["set", "last"]).ok_or("an incomplete page has no last id")?.text());
    }
}

pub(super) fn descendant<'a>(element: &'a Element, path: &[&str]) -> Option<&'a Element> {
    path.iter().try_fold(element, |parent, name| parent.children().find(|child| child.name() == *name))
}
