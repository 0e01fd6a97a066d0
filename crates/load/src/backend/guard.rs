//! What a guard adds to a message, and what a hanging backend does to an unguarded room. Both rooms are in one shard.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use futures_util::future::try_join_all;
use http_body_util::BodyExt;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use tokio::net::TcpListener;
use tokio::task::spawn_local;
use tokio::time::{Instant, sleep};

use super::writer::Writer;
use super::{NODES, milliseconds};
use crate::Result;
use crate::client::{LoadClient, message};
use crate::cluster::{Clusters, MeasuredCluster};
use crate::figures::Distribution;
use crate::heard::listen;

/// Any secret will do, because this backend verifies nothing.
const SECRET: &str = "whsec_MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=\n";

/// The pause before each message, so that it meets an idle home.
const PAUSE: Duration = Duration::from_millis(25);

/// A home holds 8 sessions of an account, and the clients share four accounts.
const HELD_SESSIONS: usize = 32;

/// Allows everything, or hangs.
#[derive(Default)]
struct MockBackend {
    hangs: Cell<bool>,
    /// The milliseconds from the head of each question to its answer.
    times: RefCell<Vec<f64>>,
}

pub async fn measure(clusters: &Clusters, lasts: Duration) -> Result<()> {
    println!("guard: from sending a message to its reflection, at the room's home");
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let url = format!("http://{}/", listener.local_addr()?);
    let backend = Rc::new(MockBackend::default());
    let serving = spawn_local(Rc::clone(&backend).serve(listener));

    let secret = tempfile::NamedTempFile::new()?;
    std::fs::write(secret.path(), SECRET)?;
    let path = secret.path().display().to_string();
    let settings = [("CONCLAVE_BACKEND_URL", url.as_str()), ("CONCLAVE_BACKEND_SECRET_FILE", path.as_str())];
    let cluster = clusters.start_with(NODES, &settings).await?;
    cluster.ask(&["settings", "set", "guarded_messages", "guarded"]).await?;

    let mut open = Writer::enter(&cluster, &cluster.room_in_each_shard("open").await?[0], 0).await?;
    let mut guarded = Writer::enter(&cluster, &cluster.room_in_each_shard("guarded").await?[0], 1).await?;
    while_answering(&backend, &mut open, &mut guarded, lasts).await?;

    backend.hangs.set(true);
    while_hanging(&cluster, &mut open, guarded, lasts).await?;

    serving.abort();
    cluster.end().await
}

async fn while_answering(backend: &MockBackend, open: &mut Writer, guarded: &mut Writer, lasts: Duration) -> Result<()> {
    let [unguarded, asked] = round_trips([open, &mut *guarded], Instant::now() + lasts).await?;
    let times = backend.times.take();
    if times.len() < guarded.sent as usize {
        return Err(format!("{} guarded messages passed after only {} questions", guarded.sent, times.len()).into());
    }

    let own = Distribution::new(times, "ms");
    println!("  unguarded room: {unguarded}");
    println!("  guarded room: {asked}");
    println!("  the backend's own time: {own}");
    println!("  beyond that, the guard adds {:.2} ms to the median", asked.median() - unguarded.median() - own.median());
    Ok(())
}

async fn while_hanging(cluster: &MeasuredCluster, open: &mut Writer, guarded: Writer, lasts: Duration) -> Result<()> {
    let (witness, listening) = listen(guarded.client.ear);
    let mut senders = Vec::new();
    for number in 2..2 + HELD_SESSIONS {
        let mut client = LoadClient::bind(cluster.nodes[number % NODES].c2s, number).await?;
        client.enter(&guarded.room, number).await?;
        senders.push(client);
    }

    let until = Instant::now() + lasts;
    let refusals = try_join_all(senders.iter_mut().map(|client| count_refusals(client, &guarded.room, until)));
    let ([unguarded], refusals) = tokio::try_join!(round_trips([open], until), refusals)?;
    listening.abort();
    if !witness.borrow().messages.is_empty() {
        return Err("a guarded message passed while the backend hung".into());
    }

    println!("  unguarded room while the backend hangs: {unguarded}");
    println!("  meanwhile, all {} guarded messages of {HELD_SESSIONS} senders were refused", refusals.iter().sum::<u32>());
    Ok(())
}

/// The writers take turns, so that changes in the machine's speed cancel out.
async fn round_trips<const N: usize>(mut writers: [&mut Writer; N], until: Instant) -> Result<[Distribution; N]> {
    let mut times: [Vec<f64>; N] = std::array::from_fn(|_| Vec::new());
    while Instant::now() < until {
        for (writer, times) in writers.iter_mut().zip(&mut times) {
            sleep(PAUSE).await;
            times.push(writer.round_trip().await?);
        }
    }
    Ok(times.map(|times| Distribution::new(times, "ms")))
}

async fn count_refusals(client: &mut LoadClient, room: &str, until: Instant) -> Result<u32> {
    let mut refused = 0;
    while Instant::now() < until {
        sleep(PAUSE).await;
        client.exchange(&message(room, refused), " type='wait'").await?;
        refused += 1;
    }
    Ok(refused)
}

impl MockBackend {
    async fn serve(self: Rc<Self>, listener: TcpListener) -> Result<()> {
        loop {
            let (tcp, _) = listener.accept().await?;
            tcp.set_nodelay(true)?;

            let backend = Rc::clone(&self);
            let service = service_fn(move |question: Request<Incoming>| Rc::clone(&backend).answer(question));
            spawn_local(http1::Builder::new().serve_connection(TokioIo::new(tcp), service));
        }
    }

    async fn answer(self: Rc<Self>, question: Request<Incoming>) -> Result<Response<String>> {
        let began = Instant::now();
        question.into_body().collect().await?;
        if self.hangs.get() {
            return std::future::pending().await;
        }

        self.times.borrow_mut().push(milliseconds(began.elapsed()));
        Ok(Response::builder().header("content-type", "application/json").body(r#"{"allow":true}"#.to_owned())?)
    }
}
