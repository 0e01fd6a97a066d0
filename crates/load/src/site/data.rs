//! The rooms and messages of a site. Account N owns room N.

use conclave_xmpp::ns;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use tokio::io::AsyncWriteExt as _;

use super::nodes::SiteCluster;
use crate::accounts::{CLIENTS_AT_ONCE, name, retry_while_busy};
use crate::client::{LoadClient, entering, leaving, message, of_owner};
use crate::{Result, room};

const MEMBERS: usize = 30;
const HISTORY: usize = 20;

/// The most affiliations that a room takes in one request.
pub const BLOCK: usize = 200;

/// The missed messages go to at most this many rooms. The others stay idle.
const ACTIVE_ROOMS_MAX: usize = 1000;

/// A request can time out on a busy machine. One such timeout should not end a run of many minutes.
const TRIES_MAX: usize = 5;

pub async fn retry<T, F: Future<Output = Result<T>>>(attempt: impl Fn() -> F) -> Result<T> {
    for _ in 1..TRIES_MAX {
        match retry_while_busy(&attempt).await {
            Ok(done) => return Ok(done),
            Err(error) => eprintln!("load: retrying after: {:.300}", error.to_string()),
        }
    }
    retry_while_busy(&attempt).await
}

pub fn form(field: &str, value: &str) -> String {
    format!("<x xmlns='jabber:x:data' type='submit'><field var='{field}'><value>{value}</value></field></x>")
}

/// The query that gives an affiliation to the [`BLOCK`] addresses of this block. They have no accounts.
pub fn affiliations(block: usize, affiliation: &str) -> String {
    let item = |number| format!("<item affiliation='{affiliation}' jid='m{block}-{number}@localhost'/>");
    format!("<query xmlns='{}'>{}</query>", ns::MUC_ADMIN, (0..BLOCK).map(item).collect::<String>())
}

fn persistence(room: &str, is_persistent: bool) -> String {
    of_owner(room, &form("muc#roomconfig_persistentroom", if is_persistent { "1" } else { "0" }))
}

/// Creates a persistent room without occupants. It replaces the one that an interrupted run has left.
pub async fn create_empty_room(owner: &mut LoadClient, room: &str) -> Result<()> {
    destroy_room(owner, room).await?;
    enter_and_configure(owner, room, true).await?;
    owner.exchange(&leaving(room, 0), "</presence>").await?;
    skip_received(owner).await
}

/// Makes the room temporary first, because a tombstone would keep the next run from creating it.
pub async fn destroy_room(owner: &mut LoadClient, room: &str) -> Result<()> {
    enter_and_configure(owner, room, false).await?;
    owner.exchange(&of_owner(room, "<destroy/>"), " type='result'").await?;
    skip_received(owner).await
}

pub async fn enter_and_configure(owner: &mut LoadClient, room: &str, is_persistent: bool) -> Result<()> {
    owner.exchange(&entering(room, 0, 0), "<subject").await?;
    owner.exchange(&persistence(room, is_persistent), " type='result'").await
}

/// Reads up to the end of a stanza, so that the client can go on with whole elements.
pub async fn skip_received(client: &mut LoadClient) -> Result<()> {
    client.ping("localhost").await?;
    client.ear.until(">").await
}

/// Clients create the rooms, because an imported room has no history.
pub async fn create_rooms(cluster: &SiteCluster) -> Result<()> {
    let create = async |number: usize| {
        let member =
            |steps| format!("<item affiliation='member' jid='{}@localhost'/>", name((number + steps) % cluster.accounts()));
        let members: String = (1..=MEMBERS).map(member).collect();

        let mut owner = Owner::join(cluster, number).await?;
        let configure = persistence(&owner.room, true);
        let affiliate =
            format!("<iq type='set' id='m' to='{}'><query xmlns='{}'>{members}</query></iq>", owner.room, ns::MUC_ADMIN);
        owner.client.mouth.write_all((configure + &affiliate).as_bytes()).await?;
        owner.talk_and_leave(HISTORY).await
    };
    for_each_room(cluster.rooms(), &create).await
}

/// Spreads `messages` evenly over the active rooms.
pub async fn talk(cluster: &SiteCluster, messages: usize) -> Result<()> {
    let rooms = cluster.rooms().min(ACTIVE_ROOMS_MAX).min(messages);
    let visit = async |number: usize| {
        let share = (messages - number).div_ceil(rooms);
        Owner::join(cluster, number).await?.talk_and_leave(share).await
    };
    for_each_room(rooms, &visit).await
}

async fn for_each_room(rooms: usize, work: &impl AsyncFn(usize) -> Result<()>) -> Result<()> {
    let visits = stream::iter(0..rooms).map(|number| retry(move || work(number)));
    visits.buffer_unordered(CLIENTS_AT_ONCE).try_collect().await
}

pub async fn log_in(cluster: &SiteCluster, node: u16, account: usize) -> Result<LoadClient> {
    LoadClient::bind_as(cluster.c2s(node), &name(account), account).await
}

/// The owner of a room, as an occupant. It connects to the first node.
struct Owner {
    client: LoadClient,
    room: String,
}

impl Owner {
    async fn join(cluster: &SiteCluster, number: usize) -> Result<Owner> {
        let room = room::address(&format!("room{number}"));
        let mut client = log_in(cluster, 1, number).await?;
        client.exchange(&entering(&room, number, 0), "<subject").await?;
        Ok(Owner { client, room })
    }

    /// Fails if the room has refused one of the messages, or an earlier request.
    async fn talk_and_leave(mut self, messages: usize) -> Result<()> {
        for first in (0..messages).step_by(HISTORY) {
            let numbers = first..messages.min(first + HISTORY);
            let batch: String = numbers.clone().map(|number| message(&self.room, number as u32)).collect();
            self.client.mouth.write_all(batch.as_bytes()).await?;
            self.client.ear.expect("</body>", numbers.len()).await?;
        }
        self.client.close().await
    }
}
