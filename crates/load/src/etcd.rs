//! etcd from Debian's package: the yardstick for a write that is on disk on a majority.

use std::time::Duration;

use futures_util::future::try_join_all;
use tokio::process::Command;
use tokio::time::{Instant, sleep_until};
use tonic::client::Grpc;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::transport::{Channel, Endpoint};
use tonic_prost::ProstCodec;

use crate::Result;
use crate::peers::{self, Peer, free_addresses};
use crate::processes::Processes;

/// About the size of a groupchat message.
const VALUE_BYTES: usize = 300;

/// The number of keys, which the puts use round-robin.
const KEYS: usize = 200;

/// `etcdserverpb.PutRequest`.
#[derive(Clone, PartialEq, prost::Message)]
struct Put {
    #[prost(string, tag = "1")]
    key: String,
    #[prost(bytes = "vec", tag = "2")]
    value: Vec<u8>,
}

/// A cluster with default settings.
pub struct Etcd {
    nodes: Vec<Peer>,
    channels: Vec<Channel>,
}

impl Etcd {
    /// Returns when each of the `N` nodes has taken a put.
    pub async fn start<const N: usize>() -> Result<Etcd> {
        let [for_peers, for_clients] = [free_addresses::<N>()?, free_addresses::<N>()?];
        let members: Vec<String> =
            for_peers.iter().enumerate().map(|(node, address)| format!("n{node}=http://{address}")).collect();
        let (mut nodes, mut channels) = (Vec::new(), Vec::new());
        for (node, (peer, client)) in for_peers.into_iter().zip(for_clients).enumerate() {
            let mut command = Command::new("etcd");
            command.args(["--name", &format!("n{node}"), "--data-dir", "data", "--initial-cluster", &members.join(",")]);
            command.args(["--listen-peer-urls", "--initial-advertise-peer-urls"].map(|flag| format!("{flag}=http://{peer}")));
            command.args(["--listen-client-urls", "--advertise-client-urls"].map(|flag| format!("{flag}=http://{client}")));
            nodes.push(Peer::start("etcd-server", &mut command, tempfile::tempdir()?, client)?);
        }
        let nodes = try_join_all(nodes.into_iter().map(Peer::listening)).await?;
        for node in &nodes {
            channels.push(
                Endpoint::from_shared(format!("http://{}", node.address))?.timeout(Duration::from_secs(30)).connect().await?,
            );
        }
        let etcd = Etcd { nodes, channels };
        etcd.put(N, Duration::ZERO).await?;
        Ok(etcd)
    }

    pub fn processes(&self) -> Processes {
        peers::processes(&self.nodes)
    }

    /// Makes `puts` puts at a constant rate, round-robin over the nodes. Returns their number.
    pub async fn put(&self, puts: usize, every: Duration) -> Result<usize> {
        let began = Instant::now();
        let put = |number: usize| async move {
            sleep_until(began + every * u32::try_from(number)?).await;
            let mut grpc = Grpc::new(self.channels[number % self.channels.len()].clone());
            grpc.ready().await?;
            let put = tonic::Request::new(Put { key: format!("room{}", number % KEYS), value: vec![b'x'; VALUE_BYTES] });
            grpc.unary(put, PathAndQuery::from_static("/etcdserverpb.KV/Put"), ProstCodec::<Put, ()>::default()).await?;
            Result::Ok(())
        };
        Ok(try_join_all((0..puts).map(put)).await?.len())
    }
}
