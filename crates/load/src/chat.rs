//! Processor time per delivery at full speed: each sender waits only for its own messages.

use tokio::io::AsyncWriteExt;
use tokio::task::spawn_local;
use tokio::time::Instant;

use crate::Result;
use crate::client::{Mark, message};
use crate::cluster::{Clusters, MeasuredCluster};
use crate::figures::Distribution;
use crate::room::{LoadOccupant, LoadRoom};

const OCCUPANTS: usize = 100;
const SENDERS: usize = 10;
/// The maximum number of messages in flight per sender.
const WINDOW: u32 = 4;
const MESSAGES_PER_SENDER: u32 = 400;
const MESSAGES: usize = SENDERS * MESSAGES_PER_SENDER as usize;
const DELIVERIES: f64 = (MESSAGES * OCCUPANTS) as f64;

/// How often each of two programs talks in a round.
const TURNS: u8 = 8;

/// A message's number is this times the number of its sender, plus a count.
const OF_SENDER: u32 = 100_000;

pub async fn measure(clusters: &Clusters, resumable: bool, rounds: usize) -> Result<()> {
    println!("chat: {OCCUPANTS} occupants, {SENDERS} senders, window {WINDOW}: CPU time of all nodes per delivery");
    let mut spent: [Vec<f64>; 2] = Default::default();
    for round in 1..=rounds {
        for (nodes, spent) in [1, 3].into_iter().zip(&mut spent) {
            spent.push(one(clusters, nodes, resumable, round).await?);
        }
    }
    let [one, three] = spent.map(|spent| Distribution::new(spent, "us"));
    println!("  one node:    {one}");
    println!("  three nodes: {three}");
    compare(&one, &three);
    Ok(())
}

/// Prints the figures of three nodes as multiples of those of one.
pub fn compare(one: &Distribution, three: &Distribution) {
    let (lowest, median) = (three.lowest() / one.lowest(), three.median() / one.median());
    println!("  three nodes / one node: lowest {lowest:.2}, median {median:.2}");
}

/// Compares the first program with the second.
pub async fn against(programs: [&Clusters; 2], resumable: bool, rounds: usize) -> Result<()> {
    for round in 1..=rounds {
        for nodes in [1, 3] {
            let mut sides = Vec::new();
            for clusters in programs {
                let cluster = clusters.start(nodes).await?;
                sides.push((fill(&cluster, resumable && sides.is_empty(), round).await?, cluster));
            }
            let mut spent = [0.0; 2];
            for side in (0..2 * usize::from(TURNS)).map(|turn| turn % 2) {
                let (room, cluster) = &mut sides[side];
                spent[side] += talk(cluster, room).await?;
            }
            let [ours, other] = spent.map(|spent| spent / f64::from(TURNS));
            println!("  round {round}, nodes: {nodes}: {ours:.2} us / {other:.2} us = {:.3}", ours / other);
            for (room, cluster) in sides {
                drop(room);
                cluster.end().await?;
            }
        }
    }
    Ok(())
}

async fn one(clusters: &Clusters, nodes: usize, resumable: bool, round: usize) -> Result<f64> {
    let cluster = clusters.start(nodes).await?;
    let mut room = fill(&cluster, resumable, round).await?;
    let start = Instant::now();
    let spent = talk(&cluster, &mut room).await?;
    let rate = DELIVERIES / start.elapsed().as_secs_f64();
    println!("  round {round}, nodes: {nodes}: {spent:.2} us; {rate:.0} deliveries a second");
    drop(room);
    cluster.end().await?;
    Ok(spent)
}

async fn fill(cluster: &MeasuredCluster, resumable: bool, round: usize) -> Result<LoadRoom> {
    let mut room = LoadRoom::fill(cluster, &format!("chat{round}"), OCCUPANTS).await?;
    for occupant in room.occupants.iter_mut().filter(|_| resumable) {
        // The room answers after the presences of all who came later.
        occupant.client.ping(&room.address).await?;
        occupant.client.enable().await?;
    }
    Ok(room)
}

/// Has all messages said and heard. Returns the microseconds per delivery.
async fn talk(cluster: &MeasuredCluster, room: &mut LoadRoom) -> Result<f64> {
    let before = cluster.processes().seconds()?;
    let mut tasks = Vec::new();
    for (number, occupant) in room.occupants.drain(..).enumerate() {
        tasks.push(spawn_local(converse(occupant, room.address.clone(), number)));
    }
    for task in tasks {
        room.occupants.push(task.await??);
    }
    Ok((cluster.processes().seconds()? - before) * 1e6 / DELIVERIES)
}

/// Reads until the occupant has received all messages. A sender says its next message when one of its own has come back.
async fn converse(mut occupant: LoadOccupant, room: String, number: usize) -> Result<LoadOccupant> {
    let own = u32::try_from(number)?;
    let sender = number < SENDERS;
    let (mut said, mut heard, mut lines) = (0, 0, String::new());
    let mut may_say = if sender { WINDOW } else { 0 };
    while heard < MESSAGES {
        while may_say > 0 && said < MESSAGES_PER_SENDER {
            lines.push_str(&message(&room, own * OF_SENDER + said));
            (said, may_say) = (said + 1, may_say - 1);
        }
        if !lines.is_empty() {
            occupant.client.mouth.write_all(lines.as_bytes()).await?;
            lines.clear();
        }
        if !occupant.client.ear.read().await? {
            return Err("a node closed a stream".into());
        }
        let (before, mut is_asked) = (heard, false);
        may_say = 0;
        occupant.client.ear.marks(|mark| {
            is_asked |= matches!(mark, Mark::Request);
            if let Mark::Message(number) = mark {
                heard += 1;
                may_say += u32::from(sender && number / OF_SENDER == own);
            }
        });
        lines.extend(occupant.client.count(heard - before, is_asked));
    }
    Ok(occupant)
}
