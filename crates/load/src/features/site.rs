//! One node with many accounts and rooms, a few long archives, and one long list of members.

use serde_json::Value;
use tokio::io::AsyncWriteExt;

use crate::client::{LoadClient, entering};
use crate::cluster::{Clusters, MeasuredCluster};
use crate::import::accounts::write_accounts;
use crate::import::rooms::write_rooms;
use crate::node::get_with;
use crate::site::data::{BLOCK, affiliations, skip_received};
use crate::{Result, accounts, room};

/// The owner of all rooms.
pub const OWNER: &str = "user";

/// The account with the long archive of direct messages.
pub const READER: &str = "person0";

/// It has sent one message to [`READER`], and one with [`RARE_WORD`] each to [`BIG_ROOM`] and the last room with a short archive.
pub const RARE_SENDER: &str = "user2";

/// It has sent no message.
pub const NEWCOMER: &str = "user3";

pub const RARE_WORD: &str = "zeppelin";

/// The room with the long archive and the many members.
pub const BIG_ROOM: &str = "room0";

/// The messages of [`BIG_ROOM`] and of [`READER`], for each account of the site.
const ROOM_MESSAGES_PER_ACCOUNT: usize = 20;
const DIRECT_MESSAGES_PER_ACCOUNT: usize = 5;

/// One of this many rooms has a short archive. The others have none.
const ROOMS_PER_ARCHIVE: usize = 50;
const SHORT_ARCHIVE_MESSAGES: usize = 500;

/// One request searches at most this many rooms.
const SHORT_ARCHIVES_MAX: usize = 250;

/// The imported messages are years old, and cheap keys shorten the filling.
const SETTINGS: [(&str, &str); 3] =
    [("CONCLAVE_ARCHIVE_DAYS", "0"), ("CONCLAVE_ROOMS_MAX", "1000000"), ("CONCLAVE_PASSWORD_ITERATIONS", "4096")];

pub struct FilledSite {
    pub cluster: MeasuredCluster,
    /// The number of accounts, and of rooms.
    pub size: usize,
    token: String,
}

impl FilledSite {
    pub async fn start(clusters: &Clusters, size: usize) -> Result<FilledSite> {
        let cluster = clusters.start_with(1, &SETTINGS).await?;
        let token = String::from_utf8(cluster.ask(&["token", "add", "load", "--may", "rooms"]).await?)?;
        let site = FilledSite { cluster, size, token: token.trim().to_owned() };

        accounts::create(&site.cluster, 0..size).await?;
        site.import().await?;
        site.add_members().await?;
        site.send_rare_messages().await?;
        Ok(site)
    }

    /// The rooms with a short archive are `room1` and those that follow.
    pub fn short_archives(&self) -> usize {
        (self.size / ROOMS_PER_ARCHIVE).min(SHORT_ARCHIVES_MAX)
    }

    async fn import(&self) -> Result<()> {
        let folder = tempfile::tempdir()?;
        // Each call replaces the first files of the one before.
        write_rooms(folder.path(), self.size, 0)?;
        write_rooms(folder.path(), 1 + self.short_archives(), SHORT_ARCHIVE_MESSAGES)?;
        write_rooms(folder.path(), 1, self.size * ROOM_MESSAGES_PER_ACCOUNT)?;
        write_accounts(folder.path(), 1, self.size * DIRECT_MESSAGES_PER_ACCOUNT)?;

        self.cluster.ask(&["import", &folder.path().to_string_lossy()]).await.map(drop)
    }

    async fn add_members(&self) -> Result<()> {
        let mut owner = self.log_in(OWNER).await?;
        for block in 0..self.size.div_ceil(BLOCK) {
            let request =
                format!("<iq type='set' id='a' to='{}'>{}</iq>", room::address(BIG_ROOM), affiliations(block, "member"));
            owner.request(&request, "type='result'").await?;
        }
        owner.close().await
    }

    async fn send_rare_messages(&self) -> Result<()> {
        let body = format!("<body>{RARE_WORD}</body>");
        let mut sender = self.log_in(RARE_SENDER).await?;

        for name in [BIG_ROOM, &format!("room{}", self.short_archives())] {
            let room = room::address(name);
            sender.exchange(&entering(&room, 0, 0), "<subject").await?;
            sender.exchange(&format!("<message type='groupchat' to='{room}'>{body}</message>"), &body).await?;
        }

        // Stanzas to an account keep their order, so the ping's error shows that the message is stored.
        sender.mouth.write_all(format!("<message type='chat' to='{READER}@localhost'>{body}</message>").as_bytes()).await?;
        sender.ping(&format!("{READER}@localhost/absent")).await?;
        sender.close().await
    }

    pub async fn log_in(&self, account: &str) -> Result<LoadClient> {
        let mut client = LoadClient::bind_as(self.cluster.nodes[0].c2s, account, 0).await?;
        skip_received(&mut client).await?;
        Ok(client)
    }

    /// Runs a command, and counts the lines of its output.
    pub async fn lines_of(&self, arguments: &[&str]) -> Result<usize> {
        Ok(String::from_utf8(self.cluster.ask(arguments).await?)?.lines().count())
    }

    /// Reads all pages of a list of the HTTP API, and counts the rows in their `field`.
    pub async fn rows_of(&self, path: &str, field: &str) -> Result<usize> {
        let api = self.cluster.nodes[0].api.ok_or("`conclave dev` of this program serves no HTTP API")?;
        let authorization = format!("Authorization: Bearer {}\r\n", self.token);

        let mut rows = 0;
        let mut cursor = String::new();
        loop {
            let response = get_with(api, &format!("{path}?limit=200{cursor}"), &authorization).await?;
            let (_, body) = response.split_once("\r\n\r\n").ok_or_else(|| format!("{path} sent no HTTP response: {response}"))?;
            let page: Value = serde_json::from_str(body)?;
            rows += page[field].as_array().ok_or_else(|| format!("{path} has no list of {field}: {page}"))?.len();

            let Some(next) = page["next"].as_str() else { return Ok(rows) };
            cursor = format!("&after={next}");
        }
    }
}
