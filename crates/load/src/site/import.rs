//! Imports the accounts of a site through the admin sockets. `conclave import` would parse each account five times, and check
//! its password.

use std::cell::Cell;
use std::ops::Range;

use conclave_xmpp::{Credentials, ns};
use futures_util::future::try_join_all;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::UnixStream;

use super::data::{form, retry};
use super::nodes::{NODES, SiteCluster};
use crate::Result;
use crate::account_memory::{CONTACTS, contact, key_items};
use crate::accounts::name;

/// To all nodes together. An admin socket takes eight.
const CONNECTIONS: usize = 6 * NODES.len();

/// All accounts share their SCRAM keys, so that no node derives any. The salt has the usual length.
const SALT: &[u8] = b"0123456789abcdef";
const ITERATIONS: u32 = 4096;

pub async fn accounts(cluster: &SiteCluster) -> Result<()> {
    let keys = keys();
    let content = |number: usize| {
        let contacts: String = (1..=CONTACTS).map(|steps| contact((number + steps) % cluster.accounts())).collect();
        format!("<query xmlns='{}'>{contacts}</query>{keys}", ns::ROSTER)
    };
    import(cluster, 0..cluster.accounts(), content).await
}

/// Replaces the accounts if they exist.
pub async fn empty_accounts(cluster: &SiteCluster, numbers: Range<usize>) -> Result<()> {
    import(cluster, numbers, |_| String::new()).await
}

async fn import(cluster: &SiteCluster, numbers: Range<usize>, content: impl Fn(usize) -> String) -> Result<()> {
    let credentials = Credentials::derive("password", SALT, ITERATIONS)?;
    let mut login = String::new();
    credentials.to_elements(false).for_each(|keys| keys.write(&mut login, ns::PIE));

    let import_share = async |first: usize| {
        let path = cluster.data(NODES[first % NODES.len()]).join("admin.sock");
        let connection = Cell::new(None);
        for number in numbers.clone().skip(first).step_by(CONNECTIONS) {
            let name = name(number);
            let user = format!("<user xmlns='{}' name='{name}'>{login}{}</user>", ns::PIE, content(number));
            // A failed attempt drops its connection.
            let attempt = async || {
                let mut socket = match connection.take() {
                    Some(socket) => socket,
                    None => BufReader::new(UnixStream::connect(&path).await?),
                };
                send(&mut socket, &name, &user).await?;
                Ok(socket)
            };
            connection.set(Some(retry(attempt).await?));
        }
        Result::Ok(())
    };
    try_join_all((0..CONNECTIONS).map(import_share)).await.map(drop)
}

async fn send(socket: &mut BufReader<UnixStream>, name: &str, user: &str) -> Result<()> {
    let request = json!({"ask": "import_account", "name": name, "user": user, "replaces": true, "dry_run": false});
    socket.write_all(format!("{request}\n").as_bytes()).await?;

    let mut response = String::new();
    socket.read_line(&mut response).await?;
    if !serde_json::from_str::<Value>(&response).is_ok_and(|response| response["losses"] == json!([])) {
        return Err(format!("cannot import all of the account {name}: {response}").into());
    }
    Ok(())
}

/// The PEP nodes of an account, as XEP-0227 has them.
fn keys() -> String {
    let open = form("pubsub#access_model", "open");
    let mut nodes = String::new();
    let mut items = String::new();
    for (node, payload) in key_items() {
        nodes += &format!("<configure node='{node}'>{open}</configure>");
        items += &format!("<items node='{node}'><item id='current'>{payload}</item></items>");
    }
    format!("<pubsub xmlns='{0}#owner'>{nodes}</pubsub><pubsub xmlns='{0}'>{items}</pubsub>", ns::PUBSUB)
}
