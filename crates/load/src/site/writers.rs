//! Writers at full speed. They change a bounded set of data, so memory that keeps growing is a queue or a leak.

use std::cell::RefCell;
use std::time::Duration;

use conclave_xmpp::ns;
use futures_util::future::try_join_all;
use tokio::time::{Instant, sleep, sleep_until};

use super::data::{affiliations, create_empty_room, destroy_room, retry};
use super::import;
use super::nodes::{NODES, SiteCluster};
use super::requests::{Answers, Kind, Requester};
use super::status::{await_checkpoints, ensure_balanced, with_alarms};
use super::table::{Figure, Table};
use super::talk::Talk;
use crate::account_memory::base64;
use crate::accounts::name;
use crate::{Result, room};

const WRITERS_PER_DATA: usize = 8;

/// The sets of one writer, each near the limit of a room or an account. Half of the blocks are members at any time.
const BLOCKS: usize = 90;
const CONTACTS: usize = 1800;
const PEP_NODES: usize = 200;
/// In base64 this is about the size of an OMEMO bundle.
const ITEM_BYTES: usize = 6000;

/// Without a pause after each `wait`, refusals alone would fill the cores.
const WAIT_PAUSE: Duration = Duration::from_millis(10);

const TALK_EVERY: Duration = Duration::from_millis(200);
const SAMPLES_PER_QUARTER: u32 = 5;

#[derive(Clone, Copy, PartialEq)]
enum Data {
    Affiliations,
    Contacts,
    Items,
}

impl Data {
    const ALL: [Data; 3] = [Data::Affiliations, Data::Contacts, Data::Items];

    fn name(self) -> &'static str {
        match self {
            Data::Affiliations => "affiliations",
            Data::Contacts => "contacts",
            Data::Items => "PEP items",
        }
    }

    /// The payload of a writer's request with this number. It differs from what is stored, so no node can skip it.
    fn change(self, number: usize) -> String {
        match self {
            Data::Affiliations if number % 2 == 1 => affiliations((number / 2 + BLOCKS / 2) % BLOCKS, "none"),
            Data::Affiliations => affiliations(number / 2 % BLOCKS, "member"),
            Data::Contacts => {
                let item = format!("<item jid='c{}@localhost' name='Contact {number:09}'/>", number % CONTACTS);
                format!("<query xmlns='{}'>{item}</query>", ns::ROSTER)
            }
            Data::Items => {
                let item =
                    format!("<item id='current'><data xmlns='urn:example'>{number:012}{}</data></item>", base64(ITEM_BYTES));
                format!(
                    "<pubsub xmlns='{}'><publish node='urn:example:{}'>{item}</publish></pubsub>",
                    ns::PUBSUB,
                    number % PEP_NODES
                )
            }
        }
    }
}

pub async fn measure(cluster: &mut SiteCluster, duration: Duration, table: &mut Table) -> Result<()> {
    ensure_balanced(cluster).await?;
    // The writers have accounts of their own, so that the site keeps its data.
    let accounts = cluster.accounts()..cluster.accounts() + WRITERS_PER_DATA * Data::ALL.len();
    import::empty_accounts(cluster, accounts.clone()).await?;

    let data = Data::ALL.into_iter().flat_map(|data| [data; WRITERS_PER_DATA]);
    let mut writers = try_join_all(accounts.zip(data).map(|(account, data)| Writer::prepare(cluster, account, data))).await?;
    let talk = Talk::in_each_shard(cluster, TALK_EVERY).await?;

    let answers = Data::ALL.map(|_| RefCell::<Answers>::default());
    let end = Instant::now() + duration;
    let write = try_join_all(writers.iter_mut().map(|writer| writer.write_until(end, &answers[writer.data as usize])));
    let both = async { tokio::try_join!(write, sample_memory(cluster, duration)) };
    let (_, quarters) = with_alarms(cluster, "writers", table, both).await?;

    for (quarter, highest) in (1..).zip(quarters) {
        table.add(&format!("writers: most memory of a node, quarter {quarter}"), Figure::kibibytes(highest));
    }
    for (data, answers) in Data::ALL.iter().zip(answers) {
        answers.into_inner().report(&format!("writers: {}", data.name()), table);
    }
    talk.end().await?.report("writers", table);

    // Until then, the nodes may answer the cleanup with `wait`.
    await_checkpoints(cluster).await?;
    table.add("writers: time after them until the disks are idle", Figure::time(end.elapsed()));
    for writer in writers {
        writer.clean_up(cluster).await?;
    }
    await_checkpoints(cluster).await
}

/// Prints the resident memory of each node over time. Returns the highest sample of each quarter, in KiB.
async fn sample_memory(cluster: &SiteCluster, duration: Duration) -> Result<[u64; 4]> {
    let began = Instant::now();
    let sample = || {
        let resident = NODES.iter().map(|node| cluster.processes(&[*node]).resident()).collect::<Result<Vec<u64>>>()?;
        let figures: Vec<String> = resident.iter().map(|node| Figure::kibibytes(*node).to_string()).collect();
        println!("  memory after {} s: {}", began.elapsed().as_secs(), figures.join(", "));
        Result::Ok(resident.into_iter().max().unwrap_or_default())
    };
    sample()?;

    let mut quarters = [0; 4];
    let mut next = began;
    for highest in &mut quarters {
        for _ in 0..SAMPLES_PER_QUARTER {
            next += duration / 4 / SAMPLES_PER_QUARTER;
            sleep_until(next).await;
            *highest = sample()?.max(*highest);
        }
    }
    Ok(quarters)
}

struct Writer {
    account: usize,
    data: Data,
    /// The writer's room, or its account.
    to: String,
    requester: Requester,
}

impl Writer {
    async fn prepare(cluster: &SiteCluster, account: usize, data: Data) -> Result<Writer> {
        let mut requester = retry(|| Requester::log_in(cluster, account)).await?;
        let to = if data == Data::Affiliations {
            let room = room::address(&format!("writer{account}"));
            create_empty_room(&mut requester.client, &room).await?;
            room
        } else {
            format!("{}@localhost", name(account))
        };
        Ok(Writer { account, data, to, requester })
    }

    async fn write_until(&mut self, end: Instant, answers: &RefCell<Answers>) -> Result<()> {
        let mut sent = 0;
        loop {
            while Instant::now() < end && self.requester.has_capacity() {
                self.requester.send(sent, "set", &self.to, &self.data.change(sent)).await?;
                sent += 1;
            }
            if !self.requester.is_waiting() {
                return Ok(());
            }

            let answer = self.requester.answer().await?;
            answers.borrow_mut().count(&answer);
            if answer.kind == Kind::Wait {
                sleep(WAIT_PAUSE).await;
            } else {
                // The other writers and the talk share this thread.
                tokio::task::yield_now().await;
            }
        }
    }

    async fn clean_up(mut self, cluster: &SiteCluster) -> Result<()> {
        if self.data == Data::Affiliations {
            destroy_room(&mut self.requester.client, &self.to).await?;
        }
        self.requester.client.close().await?;
        cluster.ask(1, &["user", "del", &name(self.account), "--now"]).await.map(drop)
    }
}
