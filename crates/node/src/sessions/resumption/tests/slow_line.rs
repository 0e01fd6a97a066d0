//! Session resumption when node 1 reaches node 2 over a low-bandwidth link.

use std::net::SocketAddr;

use conclave_cluster::journal::fetch::Wanted;
use conclave_cluster::wire::journal::{decode, encode};
use futures_util::StreamExt;
use futures_util::stream::BoxStream;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpSocket, TcpStream};
use tokio::time::{sleep, sleep_until, timeout};
use tonic::service::Routes;
use tonic::{Request, Response, Status, Streaming};

use super::super::fetch::Peers;
use super::super::standby::Standby;
use super::super::wire::keeper_server::{self, KeeperServer};
use super::*;
use crate::loopback::{free_port, own_host};
use crate::membership::tests::{settings_of, take};
use crate::membership::{Cluster, ClusterSettings, ClusterTiming, prepare};
use crate::telemetry::alarms::{Alarm, Alarms};

const BYTES_PER_SECOND: f64 = 2_000_000.0;

/// With this many stanzas of 100 kB, transferring the session takes 5.5 s, which is longer than any fixed timeout.
const STANZAS: u8 = 110;

/// No step of this test takes longer, even on a slow machine.
const LIMIT: Duration = Duration::from_secs(60);

/// The standby service of node 2. It does not track the progress of chunks, and has its own copy of the session.
#[derive(Clone)]
struct Other {
    kept: Arc<Mutex<journal::Journal>>,
    snapshot: Vec<u8>,
}

#[tonic::async_trait]
impl keeper_server::Keeper for Other {
    type KeepStream = BoxStream<'static, Result<wire::Nothing, Status>>;

    async fn keep(&self, request: Request<Streaming<wire::Told>>) -> Result<Response<Self::KeepStream>, Status> {
        let kept = self.kept.clone();
        let apply = move |told: Result<wire::Told, Status>| {
            kept.lock().unwrap().apply(decode(&told?.batch).unwrap());
            Ok(wire::Nothing {})
        };
        Ok(Response::new(request.into_inner().map(apply).boxed()))
    }

    async fn forget(&self, _: Request<wire::Former>) -> Result<Response<wire::Nothing>, Status> {
        Ok(Response::new(wire::Nothing {}))
    }

    async fn give(&self, _: Request<wire::Wanted>) -> Result<Response<wire::Given>, Status> {
        Ok(Response::new(wire::Given { parcel: Some(self.snapshot.clone()), ..Default::default() }))
    }

    /// Takes as long as fetching half of the session would.
    async fn inherit(&self, _: Request<wire::Bequest>) -> Result<Response<wire::Nothing>, Status> {
        sleep(Duration::from_secs_f64(self.snapshot.len() as f64 / 2.0 / BYTES_PER_SECOND)).await;
        Ok(Response::new(wire::Nothing {}))
    }

    async fn list(&self, _: Request<wire::Holder>) -> Result<Response<wire::Copies>, Status> {
        Err(Status::unimplemented("this test makes no such call"))
    }

    async fn count(&self, _: Request<wire::Ended>) -> Result<Response<wire::Counted>, Status> {
        Err(Status::unimplemented("this test makes no such call"))
    }

    async fn evict(&self, _: Request<wire::Eviction>) -> Result<Response<wire::Nothing>, Status> {
        Err(Status::unimplemented("this test makes no such call"))
    }
}

/// Starts a low-bandwidth proxy to `target`, and returns its address.
fn line_to(target: SocketAddr) -> SocketAddr {
    let socket = TcpSocket::new_v4().unwrap();
    // A large buffer would take the whole journal at once.
    socket.set_recv_buffer_size(64 * 1024).unwrap();
    socket.bind((target.ip(), 0).into()).unwrap();
    let (address, listener) = (socket.local_addr().unwrap(), socket.listen(16).unwrap());
    tokio::spawn(async move {
        while let Ok((near, _)) = listener.accept().await {
            let Ok(far) = TcpStream::connect(target).await else { continue };
            let ((near_in, near_out), (far_in, far_out)) = (near.into_split(), far.into_split());
            tokio::spawn(trickle(near_in, far_out));
            tokio::spawn(trickle(far_in, near_out));
        }
    });
    address
}

async fn trickle(mut from: OwnedReadHalf, mut to: OwnedWriteHalf) -> std::io::Result<()> {
    let mut bytes = vec![0; 64 * 1024];
    while let count @ 1.. = from.read(&mut bytes).await? {
        let free = Instant::now() + Duration::from_secs_f64(count as f64 / BYTES_PER_SECOND);
        to.write_all(&bytes[..count]).await?;
        sleep_until(free).await;
    }
    Ok(())
}

/// Starts both nodes, and waits until the first knows that the second runs.
async fn start(root: &std::path::Path, other: Other) -> [Cluster; 2] {
    let host = own_host();
    let listen = [free_port(host).unwrap(), free_port(host).unwrap()].map(|port| port.local_addr().unwrap());
    let dirs = [(root.join("1"), listen[0].to_string()), (root.join("2"), line_to(listen[1]).to_string())];
    prepare(&dirs, Some(1)).unwrap();
    let start = async |node: usize, services| {
        let (dir, advertised) = dirs[node].clone();
        let (peer_listen, peer_advertise, timing) = (Some(listen[node]), Some(advertised), ClusterTiming::default());
        let settings = ClusterSettings { peer_listen, peer_advertise, timing, ..settings_of(dir) };
        Cluster::start_telling(settings, services, Box::new(take), &|_| {}).await.unwrap()
    };
    let standby = Routes::new(KeeperServer::new(other).max_decoding_message_size(MESSAGE_BYTES_MAX));
    let (one, two) = tokio::join!(start(0, Routes::default()), start(1, standby));
    one.meta().wait_for(|meta| meta.topology().nodes()[&2].lives).await.unwrap();
    [one, two]
}

#[tokio::test(flavor = "multi_thread")]
async fn a_long_session_is_mirrored_fetched_and_migrated_over_a_narrow_line() {
    let mut bench = Bench::with(Amount { stanzas: 1000, bytes: 100_000_000 });
    (0..STANZAS).for_each(|number| bench.handle.push(Some(0), Outgoing::Whole(vec![number; 100_000].into())));
    let (snapshot, session) = (bench.tell().unwrap(), bench.handle.session.clone());
    let given = encode(&Batch { pages: vec![(session.id, Some(snapshot.clone().into()))], ..Batch::default() });
    let (root, other) = (tempfile::tempdir().unwrap(), Other { kept: Arc::default(), snapshot: given });
    let [one, two] = timeout(LIMIT, start(root.path(), other.clone())).await.unwrap();
    let peers = Peers {
        raft: one.raft().clone(),
        meta: one.meta(),
        me: one.me(),
        low_scored: one.low_scored(),
        standby: Standby::default(),
    };
    let (Bench { journal, table, handle, .. }, alarms) = (bench, Alarms::default());
    tokio::spawn(standby::watch_alarm(journal.clone(), alarms.clone()));
    tokio::spawn(replication::run(journal.clone(), Arc::new(table), peers.clone(), 1, Default::default()));
    let mirrored = async {
        for is_raised in [true, false] {
            while alarms.is_raised(Alarm::NoStandby) != is_raised {
                sleep(Duration::from_millis(10)).await;
            }
        }
        other.kept.lock().unwrap().snapshot(session.id)
    };
    let (share, wanted) = ([handle], Wanted { session: session.clone(), holder: 2, moves: 0, has: None });
    let (mirrored, fetched, migrated) =
        tokio::join!(timeout(LIMIT, mirrored), peers.fetch(&wanted), migration::offer(&peers, 2, &share));
    let is_whole = |got: Option<SessionSnapshot>| got.is_some_and(|got| got.backlog == snapshot.backlog);
    let arrived = (mirrored.is_ok_and(is_whole), fetched.is_ok_and(|got| is_whole(got.map(|got| *got))), migrated.is_some());
    assert_eq!(arrived, (true, true, true), "mirrored, fetched, migrated");
    tokio::join!(one.end(), two.end());
}
