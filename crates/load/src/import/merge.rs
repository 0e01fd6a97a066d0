//! Older messages enter a room while it talks.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use conclave_xmpp::ns;
use tokio::io::AsyncWriteExt;
use tokio::time::{Instant, sleep, timeout};

use super::SETTINGS;
use super::rooms::write_rooms;
use crate::Result;
use crate::client::{ANSWER_MAX, LoadClient, Mark, message};
use crate::cluster::{Clusters, MeasuredCluster};
use crate::figures::Distribution;
use crate::room::{LoadRoom, address};

const OCCUPANTS: usize = 9;
const TALK_PAUSE: Duration = Duration::from_millis(50);
const PAGE_MESSAGES: usize = 50;

/// How many pages one round reads of an archive, backwards from its end.
const ROUND_PAGES: usize = 1000;

#[derive(Args, Debug)]
pub struct Merge {
    /// The number of messages in each of the two files
    #[arg(long, default_value_t = 200_000)]
    messages: usize,
    /// Another build, whose pages of the plain import are the comparison
    #[arg(long, value_name = "PROGRAM")]
    against: Option<PathBuf>,
}

impl Merge {
    pub async fn measure(self, clusters: &Clusters, rounds: usize) -> Result<()> {
        let [plain, older] = [tempfile::tempdir()?, tempfile::tempdir()?];
        write_rooms(plain.path(), 2, self.messages)?;
        fs::create_dir(older.path().join("rooms"))?;
        fs::rename(plain.path().join("rooms/1.xml"), older.path().join("rooms/1.xml"))?;

        let cluster = clusters.start_with(3, &SETTINGS).await?;
        let mut talk = Talk { room: LoadRoom::fill(&cluster, "room1", OCCUPANTS).await?, said: 0 };
        let plain_seconds = talk.during_import(&cluster, plain.path(), "into an empty room").await?;
        let merge_seconds = talk.during_import(&cluster, older.path(), "into the room that talks").await?;
        println!("{} messages each; the merge has {:.2} times the speed", self.messages, plain_seconds / merge_seconds);

        let other = match clusters.of_other(self.against)? {
            Some(others) => Some(others.start_with(3, &SETTINGS).await?),
            None => None,
        };
        if let Some(other) = &other {
            other.ask(&["import", &plain.path().to_string_lossy()]).await?;
        }

        let pages = ROUND_PAGES.min(self.messages / PAGE_MESSAGES);
        let (mut joined, mut ratios) = (Vec::new(), Vec::new());
        for _ in 0..rounds {
            let cost = cost_of_page(&cluster, 1, self.messages, pages).await?;
            joined.push(cost);
            ratios.push(cost / cost_of_page(other.as_ref().unwrap_or(&cluster), 0, self.messages, pages).await?);
        }

        println!("CPU time for a page of the joined archive: {}", Distribution::new(joined, "µs"));
        println!("its ratio to a page of the plain import: {}", Distribution::new(ratios, "times"));
        if let Some(other) = other {
            other.end().await?;
        }
        cluster.end().await
    }
}

struct Talk {
    room: LoadRoom,
    said: u32,
}

impl Talk {
    /// Talks until the import has ended. Returns its duration in seconds.
    async fn during_import(&mut self, cluster: &MeasuredCluster, folder: &Path, what: &str) -> Result<f64> {
        self.say().await?;
        let start = Instant::now();
        let mut command = cluster.command(&["import", "--merge"]).arg(folder).stdout(std::process::Stdio::null()).spawn()?;

        let mut delays = Vec::new();
        let status = loop {
            delays.push(self.say().await?);
            if let Some(status) = command.try_wait()? {
                break status;
            }
            sleep(TALK_PAUSE).await;
        };
        if !status.success() {
            return Err(format!("the import {what} failed ({status})").into());
        }

        let seconds = start.elapsed().as_secs_f64();
        println!("{what}: {seconds:.1} s; until all occupants have a message: {}", Distribution::new(delays, "ms"));
        Ok(seconds)
    }

    /// Returns the milliseconds until each occupant has the message.
    async fn say(&mut self) -> Result<f64> {
        self.said += 1;
        let start = Instant::now();
        self.room.occupants[0].client.mouth.write_all(message(&self.room.address, self.said).as_bytes()).await?;

        for occupant in &mut self.room.occupants {
            timeout(ANSWER_MAX, hear(&mut occupant.client, self.said)).await??;
        }
        Ok(start.elapsed().as_secs_f64() * 1e3)
    }
}

async fn hear(client: &mut LoadClient, expected: u32) -> Result<()> {
    let (mut has_come, mut is_wrong) = (false, false);
    while !has_come && !is_wrong {
        is_wrong = !client.ear.read().await?;
        client.ear.marks(|mark| match mark {
            Mark::Message(number) if number == expected && !has_come => has_come = true,
            Mark::Request => {}
            Mark::Message(_) | Mark::Refused(_) | Mark::Left(_) => is_wrong = true,
        });
    }
    if is_wrong { Err(format!("an occupant has left, or has not got the message {expected} once").into()) } else { Ok(()) }
}

/// The nodes' CPU time for one page of the room with this number, in microseconds.
async fn cost_of_page(cluster: &MeasuredCluster, room: usize, messages: usize, pages: usize) -> Result<f64> {
    let to = address(&format!("room{room}"));
    let mut client = LoadClient::bind_as(cluster.nodes[0].c2s, "user", OCCUPANTS).await?;

    let paging = async {
        for page in 0..pages {
            let before = messages - 1 - page * PAGE_MESSAGES;
            let set = format!("<set xmlns='{}'><max>{PAGE_MESSAGES}</max><before>old-{room}-{before}</before></set>", ns::RSM);
            client
                .mouth
                .write_all(format!("<iq type='set' id='q' to='{to}'><query xmlns='{}'>{set}</query></iq>", ns::MAM).as_bytes())
                .await?;
            client.ear.expect("</fin>", 1).await?;
        }
        Ok(pages)
    };
    let cost = cluster.processes().spent_on(paging).await?;

    client.close().await?;
    Ok(cost)
}
