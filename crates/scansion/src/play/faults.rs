//! Plays the faults of a script, and the resumptions of its clients.

use std::time::Duration;

use conclave_client::ConnectionError;
use tokio::time::{Instant, sleep};

use super::{Player, Seat};
use crate::fault::{Cluster, Door, FaultKind, Victim};
use crate::outcome::FailureReason;

/// How long a client asks the server to keep its session. That is the default of `resume_seconds_max`.
const RESUME_SECONDS: u64 = 300;

/// The pause after a failed attempt to resume.
const AGAIN: Duration = Duration::from_millis(50);

impl Player<'_> {
    /// The clients take the nodes in turn.
    pub(super) async fn connect_resumably(&mut self, client: usize, cluster: &impl Cluster) -> Result<(), FailureReason> {
        let doors = doors(cluster)?;
        let door = &doors[client % doors.len()];
        self.connect(client, &door.address).await?;
        self.nodes[client] = Some(door.node);

        let deadline = self.deadline();
        let Seat::Online(connection) = &mut self.seats[client] else { return Err(FailureReason::NotOnline) };
        Ok(connection.enable(RESUME_SECONDS, deadline).await?)
    }

    /// A script cannot know who else is connected to the node. So those clients resume at once, as apps do.
    pub(super) async fn inject(
        &mut self,
        victim: &Victim,
        kind: FaultKind,
        cluster: &mut impl Cluster,
    ) -> Result<(), FailureReason> {
        let node = match victim {
            Victim::HomeOf(jid) => cluster.home_of(jid).await.map_err(FailureReason::Cluster)?,
            Victim::NodeOf(client) => self.nodes[*client].ok_or(FailureReason::NotOnline)?,
        };
        cluster.inject(node, kind).await.map_err(FailureReason::Cluster)?;

        for client in 0..self.seats.len() {
            if self.nodes[client] != Some(node) || !matches!(self.seats[client], Seat::Online(_)) {
                continue;
            }

            if *victim != Victim::NodeOf(client) {
                self.resume(client, cluster).await?;
            } else if let Seat::Online(connection) = std::mem::replace(&mut self.seats[client], Seat::Left) {
                self.seats[client] = Seat::Broken(connection);
            }
        }
        Ok(())
    }

    /// Tries the nodes in turn, beginning after the client's own.
    pub(super) async fn resume(&mut self, client: usize, cluster: &impl Cluster) -> Result<(), FailureReason> {
        let (Seat::Online(former) | Seat::Broken(former)) = &self.seats[client] else { return Err(FailureReason::NotOnline) };
        let wanted = &self.script.clients[client];
        let deadline = self.deadline();

        let doors = doors(cluster)?;
        let mut turn = doors.partition_point(|door| Some(door.node) <= self.nodes[client]);
        loop {
            let door = &doors[turn % doors.len()];
            match former.resume(&door.address, &wanted.password, deadline).await {
                Ok(connection) => {
                    self.seats[client] = Seat::Online(Box::new(connection));
                    self.nodes[client] = Some(door.node);
                    return Ok(());
                }
                Err(cause) if is_final(&cause) || Instant::now() + AGAIN >= deadline => {
                    return Err(FailureReason::NotResumed { client: wanted.name.clone(), cause });
                }
                Err(_) => sleep(AGAIN).await,
            }
            turn += 1;
        }
    }
}

fn is_final(error: &ConnectionError) -> bool {
    matches!(error, ConnectionError::NotResumed | ConnectionError::Miscount { .. })
}

fn doors(cluster: &impl Cluster) -> Result<Vec<Door>, FailureReason> {
    let doors = cluster.doors();
    if doors.is_empty() { Err(FailureReason::Cluster("faults have hit all nodes".to_owned())) } else { Ok(doors) }
}
