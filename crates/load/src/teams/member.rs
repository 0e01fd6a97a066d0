//! The client of a group's member, which checks what it gets.

use std::collections::BTreeSet;
use std::error::Error;

use tokio::io::AsyncWriteExt;

use super::group::Group;
use crate::accounts::{ROSTER_GET, name};
use crate::client::{LoadClient, between, entering};
use crate::cluster::MeasuredCluster;
use crate::site::data::skip_received;
use crate::{Result, room};

const BOOKMARKS_GET: &str = "<iq type='get' id='bookmarks'>\
    <pubsub xmlns='http://jabber.org/protocol/pubsub'><items node='urn:xmpp:bookmarks:1'/></pubsub></iq>";

pub struct Member {
    pub client: LoadClient,
    number: usize,
}

impl Member {
    /// Members take the nodes in turn.
    pub async fn log_in(cluster: &MeasuredCluster, number: usize) -> Result<Member> {
        let node = &cluster.nodes[number % cluster.nodes.len()];
        let mut client = LoadClient::bind_as(node.c2s, &name(number), number).await?;
        skip_received(&mut client).await?;
        Ok(Member { client, number })
    }

    /// From now on, the session gets roster pushes and presences.
    pub async fn become_available(&mut self) -> Result<()> {
        self.ask(ROSTER_GET, " id='roster'").await?;
        self.ask("<presence/>", "<presence").await.map(drop)
    }

    /// Reads until the server has pushed the roster item and the presence of each other member.
    pub async fn await_colleagues(&mut self, group: &Group) -> Result<()> {
        let mut items = group.contacts_of(self.number);
        let mut presences = items.clone();
        while !items.is_empty() || !presences.is_empty() {
            let stanza = self.next().await.map_err(|error| {
                format!("{} lacks {} roster items and {} presences: {error}", name(self.number), items.len(), presences.len())
            })?;

            if stanza.starts_with("<presence") && !stanza.contains(" type=") {
                presences.remove(between(&stanza, " from='", "/")?);
            }
            for jid in mutual_contacts(&stanza)? {
                items.remove(&jid);
            }
        }
        Ok(())
    }

    /// Checks the roster and the bookmark, and joins the members-only room.
    pub async fn verify(&mut self, group: &Group) -> Result<()> {
        let roster = self.ask(ROSTER_GET, " id='roster'").await?;
        if mutual_contacts(&roster)? != group.contacts_of(self.number) {
            return Err(format!("{} has the wrong roster: {roster}", name(self.number)).into());
        }

        let room = room::address(&group.name);
        let bookmarks = self.ask(BOOKMARKS_GET, " id='bookmarks'").await?;
        if !bookmarks.contains(&room) {
            return Err(format!("{} has no bookmark of {room}: {bookmarks}", name(self.number)).into());
        }

        self.ask(&entering(&room, self.number, 0), "<subject").await.map(drop)
    }

    /// Reads whatever comes, until that fails.
    pub async fn read_on(&mut self) -> Box<dyn Error + Send + Sync> {
        loop {
            if let Err(error) = self.next().await {
                return error;
            }
        }
    }

    /// Sends a stanza, and returns the first one with `mark`.
    async fn ask(&mut self, stanza: &str, mark: &str) -> Result<String> {
        self.client.mouth.write_all(stanza.as_bytes()).await?;
        loop {
            let answer = self.next().await?;
            if answer.contains(mark) {
                return Ok(answer);
            }
        }
    }

    async fn next(&mut self) -> Result<String> {
        let stanza = self.client.request("", "<").await?;
        if stanza.contains(" type='error'") || stanza.starts_with("<stream:error") {
            return Err(format!("the server sent an error: {stanza}").into());
        }
        Ok(stanza)
    }
}

fn mutual_contacts(stanza: &str) -> Result<BTreeSet<String>> {
    let items = stanza.split("<item").skip(1).filter(|item| item.contains(" subscription='both'"));
    items.map(|item| between(item, " jid='", "'").map(str::to_owned)).collect()
}
