//! The only occupant of a room, who sends messages numbered from 0.

use tokio::io::AsyncWriteExt;
use tokio::time::Instant;

use super::milliseconds;
use crate::Result;
use crate::client::{LoadClient, message};
use crate::cluster::MeasuredCluster;
use crate::room::address;

/// The messages of one write. They and their reflections fit into the sockets' buffers.
const BATCH: u32 = 256;

pub struct Writer {
    pub room: String,
    pub client: LoadClient,
    pub sent: u32,
}

impl Writer {
    /// Creates the room from a client at its home. Each client of a cluster needs its own `number`.
    pub async fn enter(cluster: &MeasuredCluster, name: &str, number: usize) -> Result<Writer> {
        let home = cluster.home(name).await?;
        let mut client = LoadClient::bind(cluster.nodes[home - 1].c2s, number).await?;

        let room = address(name);
        client.enter(&room, 0).await?;
        Ok(Writer { room, client, sent: 0 })
    }

    /// Sends messages at full speed, and returns when all are reflected.
    pub async fn send(&mut self, messages: u32) -> Result<()> {
        let end = self.sent + messages;
        while self.sent < end {
            let numbers = self.sent..end.min(self.sent + BATCH);
            let batch: String = numbers.clone().map(|number| message(&self.room, number)).collect();

            self.client.mouth.write_all(batch.as_bytes()).await?;
            self.client.ear.expect("</body>", numbers.len()).await?;
            self.sent = numbers.end;
        }
        Ok(())
    }

    /// The milliseconds from sending one message to its reflection.
    pub async fn round_trip(&mut self) -> Result<f64> {
        let began = Instant::now();
        self.send(1).await?;
        Ok(milliseconds(began.elapsed()))
    }
}
