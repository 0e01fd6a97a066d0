//! How long groups take until their members have all contacts and rooms. Each part starts its own cluster of three nodes.

mod group;
mod member;

use std::time::Duration;

use clap::builder::RangedU64ValueParser;
use clap::{Args, ValueEnum};
use futures_util::future::try_join_all;
use futures_util::{StreamExt, TryStreamExt, stream};
use rustix::process::Signal;
use tokio::sync::Barrier;
use tokio::time::{Instant, sleep};

use crate::accounts::{self, CLIENTS_AT_ONCE};
use crate::client::LoadClient;
use crate::cluster::{Clusters, MeasuredCluster, QUIET};
use crate::site::table::{Figure, Table};
use crate::site::talk::{Outcome, Talk};
use crate::{Result, room};
use group::Group;
use member::Member;

const NODES: usize = 3;

/// The time between two messages of a room that talks.
const TALK_EVERY: Duration = Duration::from_millis(100);

/// The time in which the members of `morning` arrive.
const MORNING: Duration = Duration::from_secs(30);

#[derive(Args)]
pub struct Teams {
    /// Only these parts, separated by commas [default: all]
    #[arg(long, value_delimiter = ',', value_name = "PARTS")]
    only: Vec<Part>,
    /// The members of a group with contacts. Each group of `full` leaves one place free
    #[arg(long, value_name = "NUMBER", default_value_t = 500, value_parser = RangedU64ValueParser::<usize>::new().range(2..=500))]
    members: usize,
    /// The members of `large`, after its further change
    #[arg(long, value_name = "NUMBER", default_value_t = 5000, value_parser = RangedU64ValueParser::<usize>::new().range(2..=5000))]
    large: usize,
    /// The groups of `full`. The defaults make 998,000 items
    #[arg(long, value_name = "NUMBER", default_value_t = 4, value_parser = RangedU64ValueParser::<usize>::new().range(1..=500))]
    groups: usize,
}

#[derive(Clone, Copy, ValueEnum)]
enum Part {
    /// A new group with a room, whose members log in afterwards
    Offline,
    /// The same while all members are online, until each has the roster item and the presence of every other
    Online,
    /// The members of an existing group arrive within 30 s, join its room, and stay
    Morning,
    /// The same from one address, under the default limits, with one node down
    Office,
    /// The largest group without contacts: time, memory, and one further change
    Large,
    /// The same for groups with nearly the most items that a cluster allows
    Full,
}

impl Teams {
    pub async fn measure(self, clusters: &Clusters) -> Result<()> {
        let parts = if self.only.is_empty() { Part::value_variants() } else { self.only.as_slice() };
        let mut table = Table::default();
        for part in parts {
            let has_limits = matches!(part, Part::Office);
            let cluster = if has_limits { clusters.start_with_limits(NODES, &[]).await } else { clusters.start(NODES).await };
            let mut run = Run { cluster: cluster?, table: &mut table };
            match part {
                Part::Offline => run.offline(&Group::nth(0, self.members)).await?,
                Part::Online => run.online(&Group::nth(0, self.members)).await?,
                Part::Morning => run.morning(&Group::nth(0, self.members)).await?,
                Part::Office => run.office(&Group::nth(0, self.members)).await?,
                Part::Large => run.limit("large", vec![Group { has_contacts: false, ..Group::nth(0, self.large - 1) }]).await?,
                Part::Full => run.limit("full", (0..self.groups).map(|n| Group::nth(n, self.members - 1)).collect()).await?,
            }
            run.cluster.end().await?;
        }
        table.verdict()
    }
}

struct Run<'a> {
    cluster: MeasuredCluster,
    table: &'a mut Table,
}

impl Run<'_> {
    async fn offline(&mut self, group: &Group) -> Result<()> {
        self.create_accounts(group.members.end).await?;
        self.time("offline", async |cluster| group.create(cluster).await).await?;
        self.time("offline, all log in and join", async |cluster| verify_logins(cluster, group).await).await
    }

    async fn online(&mut self, group: &Group) -> Result<()> {
        self.create_accounts(group.members.end).await?;
        let mut members = Vec::new();
        for number in group.members.clone() {
            let mut member = Member::log_in(&self.cluster, number).await?;
            member.become_available().await?;
            members.push(member);
        }

        let create = async |cluster: &MeasuredCluster| {
            let pushes = try_join_all(members.iter_mut().map(|member| member.await_colleagues(group)));
            tokio::try_join!(group.create(cluster), pushes).map(drop)
        };
        self.time("online", create).await?;

        let verify =
            async |_: &MeasuredCluster| try_join_all(members.iter_mut().map(|member| member.verify(group))).await.map(drop);
        self.time("online, all join", verify).await
    }

    async fn morning(&mut self, group: &Group) -> Result<()> {
        self.create_accounts(group.members.end).await?;
        group.create(&self.cluster).await?;
        self.time("morning", async |cluster| arrive(cluster, group).await.map(drop)).await
    }

    /// No other room talks, because the limits would slow the talk's one account.
    async fn office(&mut self, group: &Group) -> Result<()> {
        self.create_accounts(group.members.end).await?;
        group.create(&self.cluster).await?;

        self.cluster.signal(NODES, Signal::KILL)?;
        self.cluster.nodes.retain(|node| node.node != NODES);
        self.cluster.await_calm().await?;

        let slowest = arrive(&self.cluster, group).await?;
        self.table.add("office: the slowest from the login into the room", Figure::delay(slowest));
        Ok(())
    }

    async fn limit(&mut self, part: &str, mut groups: Vec<Group>) -> Result<()> {
        let members: usize = groups.iter().map(|group| group.members.len()).sum();
        self.create_accounts(members + 1).await?;
        self.table.add(&format!("{part}: items"), Figure::count(groups.iter().map(Group::items).sum()));
        self.report_memory(&format!("{part}, before")).await?;

        let create = async |cluster: &MeasuredCluster| {
            for group in &groups {
                group.create(cluster).await?;
            }
            Result::Ok(())
        };
        self.time(part, create).await?;
        self.report_memory(&format!("{part}, after")).await?;

        let last = groups.last_mut().ok_or("there is no group")?;
        self.time(&format!("{part}, one further member"), async |cluster| last.add_next_account(cluster).await).await?;

        for group in &groups {
            verify_logins(&self.cluster, group).await?;
        }
        Ok(())
    }

    async fn create_accounts(&mut self, count: usize) -> Result<()> {
        self.table.begin_column(count);
        accounts::create(&self.cluster, 0..count).await
    }

    async fn report_memory(&mut self, what: &str) -> Result<()> {
        sleep(QUIET).await;

        let nodes = self.cluster.processes();
        self.table.add(&format!("{what}: memory of a node"), Figure::kibibytes(nodes.resident()? / NODES as u64));
        self.table.add(&format!("{what}: its peak"), Figure::kibibytes(nodes.peak()? / NODES as u64));
        Ok(())
    }

    /// Measures `work` while a room of each shard talks. The CPU time includes the talk.
    async fn time(&mut self, what: &str, work: impl AsyncFnOnce(&MeasuredCluster) -> Result<()>) -> Result<()> {
        let talks = self.begin_talks().await?;
        let nodes = self.cluster.processes();
        let cpu_before = nodes.seconds()?;
        let began = Instant::now();

        work(&self.cluster).await?;
        self.table.add(&format!("{what}: complete after"), Figure::delay(began.elapsed()));
        self.table.add(&format!("{what}: CPU time of all nodes"), Figure::milliseconds((nodes.seconds()? - cpu_before) * 1e3));

        let mut outcome = Outcome::default();
        for talk in talks {
            outcome = talk.end_after(outcome).await?;
        }
        outcome.report(what, self.table);
        Ok(())
    }

    async fn begin_talks(&self) -> Result<Vec<Talk>> {
        let mut talks = Vec::new();
        for (number, name) in self.cluster.room_in_each_shard("talk").await?.iter().enumerate() {
            let client = LoadClient::bind_as(self.cluster.nodes[number % NODES].c2s, "user", number).await?;
            talks.push(Talk::in_persistent_room(client, &room::address(name), TALK_EVERY).await?);
        }
        Ok(talks)
    }
}

/// The members come one after the other, and read until the last is in the room. Returns the longest time that one has needed.
async fn arrive(cluster: &MeasuredCluster, group: &Group) -> Result<Duration> {
    let all_in = &Barrier::new(group.members.len());
    let arrive = |number: usize| async move {
        sleep(MORNING.mul_f64(number as f64 / group.members.len() as f64)).await;
        let began = Instant::now();
        let mut member = Member::log_in(cluster, number).await?;
        member.become_available().await?;
        member.verify(group).await?;

        let needed = began.elapsed();
        tokio::select! {
            _ = all_in.wait() => Ok(needed),
            error = member.read_on() => Err(error),
        }
    };
    Ok(try_join_all(group.members.clone().map(arrive)).await?.into_iter().max().unwrap_or_default())
}

/// Each member logs in, checks what the group has given it, and logs out.
async fn verify_logins(cluster: &MeasuredCluster, group: &Group) -> Result<()> {
    let verify = |number| async move {
        let mut member = Member::log_in(cluster, number).await?;
        member.verify(group).await?;
        member.client.close().await
    };
    stream::iter(group.members.clone()).map(verify).buffer_unordered(CLIENTS_AT_ONCE).try_collect().await
}
