//! Whether a node's memory and its work for each room stay level while ended temporary rooms fill the trash.

use std::ops::Range;

use clap::{Args, value_parser};
use futures_util::future::try_join_all;
use serde::Deserialize;
use tokio::io::AsyncWriteExt;
use tokio::time::Instant;

use crate::accounts::CLIENTS_AT_ONCE;
use crate::client::{LoadClient, entering, leaving, message, of_owner};
use crate::cluster::{Clusters, MeasuredCluster};
use crate::{Result, room};

/// The rows of the table.
const PARTS: u32 = 10;

#[derive(Args)]
pub struct TemporaryRooms {
    /// How many rooms the clients create
    #[arg(long, value_name = "NUMBER", default_value_t = 100_000, value_parser = value_parser!(u32).range(10..=9_999_999))]
    rooms: u32,
    /// The size of the cluster
    #[arg(long, value_name = "NUMBER", default_value_t = 1, value_parser = value_parser!(u8).range(1..=9))]
    nodes: u8,
    /// The setting `rooms_max`, which bounds the trash [default: that of the program]
    #[arg(long, value_name = "NUMBER")]
    rooms_max: Option<u32>,
}

/// A line of `conclave trash list`.
#[derive(Deserialize)]
struct TrashItem {
    name: String,
}

impl TemporaryRooms {
    pub async fn measure(&self, clusters: &Clusters) -> Result<()> {
        let rooms_max = self.rooms_max.map(|max| max.to_string());
        let setting = rooms_max.as_deref().map(|max| ("CONCLAVE_ROOMS_MAX", max));
        let cluster = clusters.start_with(self.nodes.into(), setting.as_slice()).await?;

        let destroyed = destroy_room_in_each_shard(&cluster).await?;
        self.print_parts(&cluster).await?;
        check_trash(&cluster, &destroyed).await?;
        cluster.end().await
    }

    async fn print_parts(&self, cluster: &MeasuredCluster) -> Result<()> {
        let doors = cluster.doors();
        let logins = (0..CLIENTS_AT_ONCE).map(|number| LoadClient::bind(doors[number % doors.len()], number));
        let mut clients = try_join_all(logins).await?;

        let processes = cluster.processes();
        let megabytes = || Result::Ok(processes.anonymous_megabytes()? / f64::from(self.nodes));
        println!("Memory is the mean of the nodes, and CPU time their sum; pids {processes}:");
        println!("     rooms  anonymous MB  CPU us a room  rooms a second");
        println!("{:10}{:14.1}", 0, megabytes()?);

        for part in 0..PARTS {
            let numbers = self.rooms * part / PARTS..self.rooms * (part + 1) / PARTS;
            let began = Instant::now();
            let microseconds = processes.spent_on(visit_all(&mut clients, numbers.clone())).await?;

            let rate = numbers.len() as f64 / began.elapsed().as_secs_f64();
            println!("{:10}{:14.1}{microseconds:15.0}{rate:16.0}", numbers.end, megabytes()?);
        }
        Ok(())
    }
}

/// Returns the addresses of the rooms. Each shard has a trash of its own.
async fn destroy_room_in_each_shard(cluster: &MeasuredCluster) -> Result<Vec<String>> {
    let names = cluster.room_in_each_shard("minutes").await?;
    for name in &names {
        cluster.ask(&["room", "create", name]).await?;
        cluster.ask(&["room", "say", name, "the minutes"]).await?;
        cluster.ask(&["room", "destroy", name]).await?;
    }
    Ok(names.iter().map(|name| room::address(name)).collect())
}

/// Returns the number of rooms.
async fn visit_all(clients: &mut [LoadClient], numbers: Range<u32>) -> Result<usize> {
    let visit_share = async |(first, client): (usize, &mut LoadClient)| {
        for number in numbers.clone().skip(first).step_by(CLIENTS_AT_ONCE) {
            visit(client, number).await?;
        }
        Result::Ok(())
    };

    try_join_all(clients.iter_mut().enumerate().map(visit_share)).await?;
    Ok(numbers.len())
}

/// Creates a room with its defaults, waits for the reflection of one message, and leaves.
async fn visit(client: &mut LoadClient, number: u32) -> Result<()> {
    let room = room::address(&format!("meeting{number}"));

    exchange(client, &entering(&room, 0, 0), "<subject").await?;
    exchange(client, &of_owner(&room, "<x xmlns='jabber:x:data' type='submit'/>"), " type='result'").await?;
    exchange(client, &message(&room, number), "</message>").await?;
    exchange(client, &leaving(&room, 0), " type='unavailable'").await
}

/// Fails if the node refuses the stanza.
async fn exchange(client: &mut LoadClient, stanza: &str, answer: &str) -> Result<()> {
    client.mouth.write_all(stanza.as_bytes()).await?;
    client.ear.expect(answer, 1).await
}

async fn check_trash(cluster: &MeasuredCluster, destroyed: &[String]) -> Result<()> {
    let items: Vec<TrashItem> = serde_json::from_slice(&cluster.ask(&["trash", "list", "--json"]).await?)?;

    if let Some(lost) = destroyed.iter().find(|room| items.iter().all(|item| item.name != **room)) {
        return Err(format!("the temporary rooms have displaced {lost} from the trash").into());
    }
    println!("The trash still has the {} persistent rooms that were destroyed before.", destroyed.len());
    Ok(())
}
