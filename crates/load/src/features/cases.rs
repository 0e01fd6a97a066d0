//! The requests and commands that are measured. Each checks its result, and can be repeated.

use std::fmt;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use clap::ValueEnum;
use conclave_xmpp::archive::SEARCH_FIELDS;
use conclave_xmpp::ns;
use tokio::time::sleep;

use super::site::{BIG_ROOM, FilledSite, NEWCOMER, OWNER, RARE_SENDER, RARE_WORD, READER};
use crate::client::{LoadClient, between};
use crate::site::data::form;
use crate::{Result, room};

/// How often the folder of an export is checked for its first room, and a refused request to join is retried.
const LOOK_AGAIN: Duration = Duration::from_millis(10);

/// An account gets 30 searches in many rooms a minute. So a round has only these, after a pause that pays for them.
const SEARCHES_PER_ROUND: u32 = 5;
const SEARCHES_PAUSE: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, ValueEnum)]
pub enum Case {
    /// The chat with a contact who has sent one message
    RareContact,
    /// The chat with a contact who has sent none
    NewContact,
    /// The one message of a sender in the long archive of a room
    RareSender,
    /// The one message with a word in that archive
    RareWord,
    /// That word in all rooms with a short archive, by one request
    ManyRooms,
    /// `room purge --since 2h` in all rooms, with nothing to find
    Purge,
    /// `room list`, to compare the HTTP API with
    RoomList,
    /// All pages of `GET /v1/rooms`
    ApiRooms,
    /// All pages of the affiliations of the big room, by the HTTP API
    ApiAffiliations,
    /// `backup create`, to compare an export with
    Backup,
    /// `export`
    Export,
    /// An export up to its first room
    ExportAccounts,
    /// `room destroy` and `trash undo` of the big room
    TrashRoom,
    /// `user del` and `trash undo` of the account with the long archive
    TrashAccount,
    /// A request to join the big room, and `room decline`
    JoinRequest,
    /// The archive of the big room, for a new member from whom the room hides the past
    HiddenPast,
}

impl fmt::Display for Case {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.to_possible_value().unwrap_or_default().get_name())
    }
}

impl Case {
    /// Whose client makes the requests.
    pub fn account(self) -> &'static str {
        match self {
            Case::RareContact | Case::NewContact => READER,
            Case::JoinRequest | Case::HiddenPast => NEWCOMER,
            _ => OWNER,
        }
    }

    /// How many calls one round may make.
    pub fn calls_max(self) -> u32 {
        if matches!(self, Case::ManyRooms) { SEARCHES_PER_ROUND } else { u32::MAX }
    }

    /// Runs before each round, and is not measured.
    pub async fn prepare(self, site: &FilledSite) -> Result<()> {
        match self {
            Case::ManyRooms => sleep(SEARCHES_PAUSE).await,
            Case::JoinRequest => {
                site.cluster.ask(&["room", "set", BIG_ROOM, "joinrequests=1"]).await?;
                site.cluster.ask(&["room", "affiliate", BIG_ROOM, NEWCOMER, "none"]).await?;
            }
            Case::HiddenPast => {
                site.cluster.ask(&["room", "set", BIG_ROOM, "archivesincemembership=1"]).await?;
                site.cluster.ask(&["room", "affiliate", BIG_ROOM, NEWCOMER, "member"]).await?;
            }
            _ => {}
        }
        Ok(())
    }

    /// `output` is a free path for what a command writes.
    pub async fn call(self, site: &FilledSite, client: &mut LoadClient, output: &Path) -> Result<()> {
        let big_room = room::address(BIG_ROOM);
        let reader = format!("{READER}@localhost");
        let chat_with = |contact: &str| form("with", &format!("{contact}@localhost"));

        match self {
            Case::RareContact => expect_messages(client, &reader, &chat_with(RARE_SENDER), 1).await,
            Case::NewContact => expect_messages(client, &reader, &chat_with(NEWCOMER), 0).await,
            Case::RareSender => expect_messages(client, &big_room, &form("with", &format!("{big_room}/n0")), 1).await,
            Case::RareWord => expect_messages(client, &big_room, &form(SEARCH_FIELDS[0], RARE_WORD), 1).await,
            Case::ManyRooms => search_many_rooms(site, client).await,
            Case::Purge => site.cluster.ask(&["room", "purge", "--sender", NEWCOMER, "--since", "2h"]).await.map(drop),

            Case::RoomList => check_complete(site.lines_of(&["room", "list"]).await?, site),
            Case::ApiRooms => check_complete(site.rows_of("/v1/rooms", "rooms").await?, site),
            Case::ApiAffiliations => {
                check_complete(site.rows_of(&format!("/v1/rooms/{BIG_ROOM}/affiliations"), "affiliations").await?, site)
            }

            Case::Backup => site.cluster.ask(&["backup", "create", &output.to_string_lossy()]).await.map(drop),
            Case::Export => {
                site.cluster.ask(&["export", &output.to_string_lossy()]).await?;
                check_complete(output.join("rooms").read_dir()?.count(), site)
            }
            Case::ExportAccounts => export_accounts(site, output).await,

            Case::TrashRoom => delete_and_undo(site, &["room", "destroy", BIG_ROOM], &big_room).await,
            Case::TrashAccount => delete_and_undo(site, &["user", "del", READER], &reader).await,
            Case::JoinRequest => ask_to_join(site, client).await,
            Case::HiddenPast => expect_messages(client, &big_room, "", 0).await,
        }
    }
}

/// Pages backwards through an archive, as a client does. A page can be empty although more follow.
async fn expect_messages(client: &mut LoadClient, archive: &str, filter: &str, expected: usize) -> Result<()> {
    let mut found = 0;
    let mut before = String::new();
    loop {
        let set = format!("<set xmlns='{}'><max>50</max><before>{before}</before></set>", ns::RSM);
        let query = format!("<iq type='set' id='q' to='{archive}'><query xmlns='{}'>{filter}{set}</query></iq>", ns::MAM);

        let mut stanza = client.request(&query, "").await?;
        while !stanza.starts_with("<iq ") {
            found += usize::from(stanza.contains("<forwarded "));
            stanza = client.request("", "").await?;
        }

        if stanza.contains("complete='true'") {
            break;
        }
        before = between(&stanza, "<first>", "<")?.to_owned();
    }

    if found != expected {
        return Err(format!("the query found {found} messages instead of {expected}").into());
    }
    Ok(())
}

/// Only the last room has the word, so the node reads the messages of all.
async fn search_many_rooms(site: &FilledSite, client: &mut LoadClient) -> Result<()> {
    let row = |number| format!("<room jid='{}'/>", room::address(&format!("room{number}")));
    let rooms: String = (1..=site.short_archives()).map(row).collect();
    let request = format!("<iq type='get' id='s'><search xmlns='{}' words='{RARE_WORD}'>{rooms}</search></iq>", ns::ROOM_SEARCH);

    let answer = client.request(&request, "type='result'").await?;
    if answer.matches("<hit ").count() != 1 || answer.contains("<room ") {
        return Err(format!("expected one hit and no unfinished room, but received: {answer:.600}").into());
    }
    Ok(())
}

fn check_complete(rows: usize, site: &FilledSite) -> Result<()> {
    if rows < site.size {
        return Err(format!("the result has only {rows} of {} entries", site.size).into());
    }
    Ok(())
}

/// An export writes all accounts before it creates the folder of the rooms.
async fn export_accounts(site: &FilledSite, folder: &Path) -> Result<()> {
    let mut command = site.cluster.command(&["export"]).arg(folder).stdout(Stdio::null()).spawn()?;
    while command.try_wait()?.is_none() {
        if folder.join("rooms").exists() {
            command.kill().await?;
        }
        sleep(LOOK_AGAIN).await;
    }
    check_complete(folder.join("accounts").read_dir()?.count(), site)
}

async fn delete_and_undo(site: &FilledSite, deletion: &[&str], address: &str) -> Result<()> {
    site.cluster.ask(deletion).await?;
    site.cluster.ask(&["trash", "undo", address]).await.map(drop)
}

async fn ask_to_join(site: &FilledSite, applicant: &mut LoadClient) -> Result<()> {
    let query = format!("<query xmlns='{}'>{}</query>", ns::REGISTER, form("muc#register_roomnick", "Paris"));
    let request = format!("<iq type='set' id='ask' to='{}'>{query}</iq>", room::address(BIG_ROOM));

    // The room refuses a new request until it has told the applicant of the last decline.
    while answer_to(applicant, &request).await?.contains("type='wait'") {
        sleep(LOOK_AGAIN).await;
    }

    // The command fails unless the request waits.
    site.cluster.ask(&["room", "decline", BIG_ROOM, NEWCOMER]).await.map(drop)
}

/// Sends a request, and skips the messages before its answer.
async fn answer_to(client: &mut LoadClient, request: &str) -> Result<String> {
    let mut stanza = client.request(request, "").await?;
    while !stanza.starts_with("<iq ") {
        stanza = client.request("", "").await?;
    }
    Ok(stanza)
}
