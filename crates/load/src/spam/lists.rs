//! What a full ban list costs the remote users that it does not name.
//!
//! Two clusters do the same work at the same time, so changes in the machine's speed cancel out. Each has the list for half of
//! the rounds, so differences between the clusters cancel out too.

use std::collections::BTreeMap;
use std::time::Duration;

use sha2::{Digest, Sha256};
use tokio::time::{Instant, sleep};

use super::host::{Host, LIST_DOMAIN, LIST_NODE, Seat};
use super::{ROOMS, Service, rooms};
use crate::Result;
use crate::client::ANSWER_MAX;
use crate::figures::Distribution;

const HASHES: usize = 20_000;

/// Long enough for a hundred ticks of CPU time.
const ROUND: Duration = Duration::from_millis(1_500);

const POLL_PAUSE: Duration = Duration::from_millis(250);

pub struct List {
    /// In ascending order.
    pub hashes: Vec<String>,
    /// The user with the last hash, which the cluster stores last.
    last_user: String,
}

#[derive(Clone, Copy)]
enum Work {
    Joins,
    Messages,
}

/// The CPU time of a cluster for one join or message of a round, in microseconds.
struct Cost {
    with_list: f64,
    without: f64,
}

impl List {
    pub fn generate() -> List {
        let users = (0..HASHES).map(|number| format!("listed{number}@remote.example"));
        let by_hash: BTreeMap<String, String> = users.map(|user| (hash(&user), user)).collect();

        let last_user = by_hash.values().next_back().cloned().unwrap_or_default();
        List { hashes: by_hash.into_keys().collect(), last_user }
    }

    pub(super) async fn measure(&self, one: &mut Service, other: &mut Service, rounds: usize) -> Result<()> {
        let seats = rooms().enumerate().map(|(number, room)| Seat::new(&format!("user{number}@remote.example"), room));
        let seats = Vec::from_iter(seats);
        let mut joins = Vec::new();
        let mut messages = Vec::new();

        let (mut listing, mut plain) = (one, other);
        for _ in 0..2 {
            self.follow(plain, false).await?;
            self.follow(listing, true).await?;

            for _ in 0..rounds {
                joins.push(Work::Joins.round(listing, plain, &seats).await?);

                tokio::try_join!(listing.host.join(&seats), plain.host.join(&seats))?;
                messages.push(Work::Messages.round(listing, plain, &seats).await?);
                tokio::try_join!(listing.host.leave(&seats), plain.host.leave(&seats))?;
            }
            std::mem::swap(&mut listing, &mut plain);
        }

        report("a join and a leave", &joins);
        report("a message", &messages);
        Ok(())
    }

    /// Turns the list on or off, and waits until that has taken effect.
    async fn follow(&self, service: &Service, is_on: bool) -> Result<()> {
        let value = if is_on { format!("{LIST_DOMAIN}/{LIST_NODE}") } else { String::new() };
        service.cluster.ask(&["settings", "set", "ban_lists", &value]).await?;

        let start = Instant::now();
        while start.elapsed() < ANSWER_MAX {
            let shown = String::from_utf8(service.cluster.ask(&["ban", "show", &self.last_user]).await?)?;
            if shown.contains(LIST_NODE) == is_on {
                return Ok(());
            }
            sleep(POLL_PAUSE).await;
        }
        Err(format!("ban_lists = {value:?} has not taken effect after {} s", ANSWER_MAX.as_secs()).into())
    }
}

impl Work {
    async fn round(self, listing: &mut Service, plain: &mut Service, seats: &[Seat]) -> Result<Cost> {
        let listing_before = listing.cluster.processes().seconds()?;
        let plain_before = plain.cluster.processes().seconds()?;

        let start = Instant::now();
        let mut count = 0;
        while start.elapsed() < ROUND {
            // The cluster that begins has the machine to itself for a moment, so they take turns in that.
            tokio::try_join!(self.batch(&mut listing.host, seats), self.batch(&mut plain.host, seats))?;
            tokio::try_join!(self.batch(&mut plain.host, seats), self.batch(&mut listing.host, seats))?;
            count += 2 * ROOMS;
        }

        let scale = 1e6 / count as f64;
        Ok(Cost {
            with_list: (listing.cluster.processes().seconds()? - listing_before) * scale,
            without: (plain.cluster.processes().seconds()? - plain_before) * scale,
        })
    }

    async fn batch(self, host: &mut Host, seats: &[Seat]) -> Result<()> {
        match self {
            Work::Joins => {
                host.join(seats).await?;
                host.leave(seats).await
            }
            Work::Messages => host.talk(seats).await,
        }
    }
}

fn hash(user: &str) -> String {
    hex::encode(Sha256::digest(user))
}

fn report(what: &str, costs: &[Cost]) {
    let ratios = Vec::from_iter(costs.iter().map(|cost| cost.with_list / cost.without));
    let geometric_mean = (ratios.iter().map(|ratio| ratio.ln()).sum::<f64>() / ratios.len() as f64).exp();

    println!("CPU time of {what}: {:+.1} % with {HASHES} listed hashes", (geometric_mean - 1.0) * 100.0);
    println!("  without a list: {}", Distribution::new(costs.iter().map(|cost| cost.without), "us"));
    println!("  with the list: {}", Distribution::new(ratios, "times"));
}
