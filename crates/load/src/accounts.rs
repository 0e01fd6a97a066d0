//! Creates many numbered accounts, and fills them as their clients would.

use std::net::SocketAddr;
use std::ops::Range;
use std::path::Path;
use std::time::Duration;

use conclave_cluster::unsaved::BUSY_TEXT;
use futures_util::future::try_join_all;
use futures_util::{StreamExt, TryStreamExt, stream};
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::UnixStream;
use tokio::time::sleep;

use crate::Result;
use crate::client::LoadClient;
use crate::cluster::MeasuredCluster;

/// Half of the connections that a node's admin socket takes.
const ADMIN_CONNECTIONS: usize = 4;
/// How many accounts are filled at once. Their entries share the syncs of the log.
pub const CLIENTS_AT_ONCE: usize = 32;

/// A store that takes nothing for five minutes has stalled.
const BUSY_TRIES_MAX: usize = 600;
const BUSY_PAUSE: Duration = Duration::from_millis(500);

pub const ROSTER_GET: &str = "<iq type='get' id='roster'><query xmlns='jabber:iq:roster'/></iq>";

pub fn name(number: usize) -> String {
    format!("u{number}")
}

pub async fn create(cluster: &MeasuredCluster, numbers: Range<usize>) -> Result<()> {
    create_at(&cluster.admin_socket(), numbers).await
}

/// Uses the admin socket, because a command for each account would take longer than all the rest.
pub async fn create_at(admin_socket: &Path, numbers: Range<usize>) -> Result<()> {
    let add_share = async |first| {
        let mut socket = BufReader::new(UnixStream::connect(admin_socket).await?);
        for name in numbers.clone().skip(first).step_by(ADMIN_CONNECTIONS).map(name) {
            let (request, mut response) = (json!({"ask": "user_add", "name": name, "password": "password"}), String::new());
            socket.write_all(format!("{request}\n").as_bytes()).await?;
            socket.read_line(&mut response).await?;
            if !serde_json::from_str::<Value>(&response).is_ok_and(|response| response["answer"] == "done") {
                return Err(format!("cannot create the account {name}: {response}").into());
            }
        }
        Result::Ok(())
    };
    try_join_all((0..ADMIN_CONNECTIONS).map(add_share)).await.map(drop)
}

/// Each account logs in, sends its `stanzas` without waiting for answers, and logs out. None of them may fail.
pub async fn fill(door: SocketAddr, numbers: Range<usize>, stanzas: impl Fn(usize) -> String) -> Result<()> {
    let fill_one = &async |number: usize| {
        let mut client = LoadClient::bind_as(door, &name(number), number).await?;
        // The result of the last request follows the errors of all earlier ones.
        client.mouth.write_all((stanzas(number) + ROSTER_GET).as_bytes()).await?;
        client.ear.expect(" id='roster'", 1).await?;
        client.close().await
    };
    let fills = stream::iter(numbers).map(|number| retry_while_busy(move || fill_one(number)));
    fills.buffer_unordered(CLIENTS_AT_ONCE).try_collect().await
}

/// Repeats a write that Conclave has refused because its state store is behind.
pub async fn retry_while_busy<T, F: Future<Output = Result<T>>>(attempt: impl Fn() -> F) -> Result<T> {
    for _ in 1..BUSY_TRIES_MAX {
        match attempt().await {
            Err(error) if error.to_string().contains(BUSY_TEXT) => {}
            result => return result,
        }
        sleep(BUSY_PAUSE).await;
    }
    attempt().await
}

/// Accounts in a ring. Each has its nearest neighbours on both sides as contacts.
#[derive(Clone, Copy)]
pub struct Ring {
    pub accounts: usize,
    pub contacts: usize,
}

impl Ring {
    pub fn new(accounts: usize, contacts: usize) -> Result<Ring> {
        if contacts == 0 || contacts % 2 == 1 || contacts >= accounts {
            return Err(format!("--contacts must be even, at least 2, and less than the {accounts} accounts").into());
        }
        Ok(Ring { accounts, contacts })
    }

    /// The JID of the account that is `steps` after `number`.
    pub fn neighbour(self, number: usize, steps: usize) -> String {
        format!("{}@localhost", name((number + steps) % self.accounts))
    }

    /// Subscribes all contacts to each other's presence.
    pub async fn subscribe(self, door: SocketAddr) -> Result<()> {
        for kind in ["subscribe", "subscribed"] {
            let presences = |number| {
                let steps = (1..=self.contacts / 2).flat_map(|steps| [steps, self.accounts - steps]);
                steps.map(|steps| format!("<presence type='{kind}' to='{}'/>", self.neighbour(number, steps))).collect()
            };
            fill(door, 0..self.accounts, presences).await?;
        }
        Ok(())
    }
}
