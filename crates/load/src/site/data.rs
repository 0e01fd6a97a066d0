//! The accounts, rooms and messages of a site. Account N owns room N.

use std::fs::{self, File};
use std::io::{BufWriter, Write as _};
use std::path::Path;

use conclave_xmpp::ns;
use futures_util::future::try_join_all;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use tokio::io::AsyncWriteExt as _;

use super::nodes::{NODES, SiteCluster};
use crate::account_memory::{CONTACTS, contact, key_items};
use crate::accounts::{CLIENTS_AT_ONCE, name};
use crate::client::{LoadClient, entering, message, of_owner};
use crate::{Result, room};

const MEMBERS: usize = 30;
const HISTORY: usize = 20;

/// The missed messages go to at most this many rooms. The others stay idle.
const ACTIVE_ROOMS_MAX: usize = 1000;

/// A request can time out on a busy machine. One such timeout should not end a run of many minutes.
const TRIES_MAX: usize = 5;

async fn retry<T, F: Future<Output = Result<T>>>(attempt: impl Fn() -> F) -> Result<T> {
    for _ in 1..TRIES_MAX {
        match attempt().await {
            Ok(done) => return Ok(done),
            Err(error) => eprintln!("load: retrying after: {:.300}", error.to_string()),
        }
    }
    attempt().await
}

/// Each node imports a third of the accounts.
pub async fn import_accounts(cluster: &SiteCluster) -> Result<()> {
    let import = async |node: u16| {
        let folder = tempfile::tempdir_in(&cluster.dir)?;
        let numbers = (usize::from(node) - 1..cluster.accounts()).step_by(NODES.len());
        write_accounts(folder.path(), numbers, cluster.accounts())?;

        let path = folder.path().to_string_lossy();
        let arguments = ["import", path.as_ref()];
        let report = retry(|| cluster.ask(node, &arguments)).await?;
        if report.contains("left out") {
            return Err(format!("the import is incomplete: {report}").into());
        }
        Result::Ok(())
    };
    try_join_all(NODES.map(import)).await.map(drop)
}

fn write_accounts(folder: &Path, numbers: impl Iterator<Item = usize>, accounts: usize) -> Result<()> {
    fs::create_dir(folder.join("accounts"))?;
    let mut file = BufWriter::new(File::create(folder.join("accounts/site.xml"))?);
    let keys = keys();

    writeln!(file, "<server-data xmlns='{}'><host jid='localhost'>", ns::PIE)?;
    for number in numbers {
        let contacts: String = (1..=CONTACTS).map(|steps| contact((number + steps) % accounts)).collect();
        let roster = format!("<query xmlns='{}'>{contacts}</query>", ns::ROSTER);
        writeln!(file, "<user name='{}' password='password'>{roster}{keys}</user>", name(number))?;
    }
    writeln!(file, "</host></server-data>")?;
    Ok(file.flush()?)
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

fn form(field: &str, value: &str) -> String {
    format!("<x xmlns='jabber:x:data' type='submit'><field var='{field}'><value>{value}</value></field></x>")
}

/// Clients create the rooms, because an imported room has no history.
pub async fn create_rooms(cluster: &SiteCluster) -> Result<()> {
    let create = async |number: usize| {
        let member =
            |steps| format!("<item affiliation='member' jid='{}@localhost'/>", name((number + steps) % cluster.accounts()));
        let members: String = (1..=MEMBERS).map(member).collect();

        let mut owner = Owner::join(cluster, number).await?;
        let configure = of_owner(&owner.room, &form("muc#roomconfig_persistentroom", "1"));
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

/// The owner of a room, as an occupant. It connects to the first node.
pub struct Owner {
    pub client: LoadClient,
    pub room: String,
}

impl Owner {
    pub async fn join(cluster: &SiteCluster, number: usize) -> Result<Owner> {
        let room = room::address(&format!("room{number}"));
        let mut client = LoadClient::bind_as(cluster.c2s(1), &name(number), number).await?;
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
