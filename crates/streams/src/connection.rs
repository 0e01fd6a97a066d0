//! One client's connection. It feeds the stream machine with bytes, carries out the machine's actions, and writes the stanzas that others send to the session.

mod binding;
mod ending;
pub(crate) mod handshake;
mod holding;
mod login;
mod managing;
mod refusals;
pub mod silence;
mod terms;
mod transfer;

use std::collections::VecDeque;
use std::future::pending;
use std::io;
use std::ops::ControlFlow;
use std::pin::pin;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use conclave_node::metrics::{SessionEnd, TurnedAway};
use conclave_node::session::OpenSession;
use conclave_node::session::tally::Tally;
use conclave_xmpp::stream::{Action, Stream};
use conclave_xmpp::stream_error::{StreamCondition, StreamError};
use conclave_xmpp::web_socket::{self, Framing};
use conclave_xmpp::{BareJid, Stanza};
use futures_util::FutureExt;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep_until, timeout};
use tracing::debug;

use crate::client::Client;
use crate::io::Io;
use crate::pace::Meter;
use crate::router;
use handshake::accept_tls;
use managing::Managed;
pub(crate) use refusals::why_ended;
use refusals::{ping_unanswered, resumed_elsewhere, session_ended, stranger_ended};
use silence::{Measure, Silence};
use transfer::{read, write_outgoing};

pub use terms::{Entrance, LookUp, Terms};

/// How long a client may take to accept an answer of the stream itself.
const WRITE_MAX: Duration = Duration::from_secs(10);

/// Serves a connection to its end.
pub async fn serve(tcp: TcpStream, client: impl Into<Client>, terms: Arc<Terms>) {
    let client: Client = client.into();
    let peer = client.socket();
    match served(tcp, client, terms).await {
        Ok(()) => debug!(%peer, "closed"),
        Err(error) => debug!(%peer, %error, "lost"),
    }
}

async fn served(tcp: TcpStream, client: Client, terms: Arc<Terms>) -> io::Result<()> {
    let deadline = Instant::now() + terms.unauthenticated_max;
    // The connection writes all stanzas that are ready at once, so a delay by the system would gain nothing.
    tcp.set_nodelay(true)?;
    silence::bound_it(&tcp)?;
    let mut early = Vec::new();
    // In a box, so that the task of each connection does not grow by it.
    let (io, stream) = Box::pin(handshake::begin(tcp, deadline, &terms, &mut early)).await?;
    let (actions, silence, meter) = (early.into(), Silence::since(Instant::now()), Meter::new(terms.pace));
    let farewell = SessionEnd::Error;
    let mut connection = Connection {
        io,
        client,
        stream,
        terms,
        account: None,
        generation: 0,
        session: None,
        managed: None,
        meter,
        actions,
        deadline,
        silence,
        farewell,
    };
    loop {
        match connection.run().await? {
            Done::Closed => return Ok(()),
            Done::StartTls => connection = connection.start_tls().await?,
        }
    }
}

struct Connection {
    io: Io,
    client: Client,
    stream: Stream,
    terms: Arc<Terms>,
    /// The account that has logged in.
    account: Option<BareJid>,
    /// The generation of the account whose password the client has shown.
    generation: u64,
    session: Option<OpenSession>,
    /// Only with stream management.
    managed: Option<Box<Managed>>,
    /// How fast the client sends stanzas.
    meter: Meter,
    /// Actions of the stream machine that are still to be carried out.
    actions: VecDeque<Action>,
    /// When the server ends the stream of a client that is not bound yet.
    deadline: Instant,
    silence: Silence,
    /// How the session ends, unless the server or the node wants it.
    farewell: SessionEnd,
}

/// Why the connection is no longer served in this form.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Done {
    Closed,
    /// All answers are written, and TLS comes next.
    StartTls,
}

/// Why the remaining actions of the stream machine are not carried out.
enum Stop {
    Done(Done),
    /// The server ends the stream.
    End(StreamError),
}

/// The event that woke the connection.
enum Woken {
    Read(usize),
    /// Actions may be ready without a read: they had to wait, or frames came with the request for the upgrade.
    Ready,
    /// The client has acknowledged nothing for as long as a query waits for that.
    Unacknowledged,
    Silence(Measure),
    Outgoing,
    Acknowledgement,
    /// Another connection resumes the session, here or at another node.
    Claimed,
    End(StreamError),
}

impl Connection {
    async fn serve_stream(&mut self) -> io::Result<Done> {
        loop {
            match self.woken().await? {
                Woken::Read(0) => {
                    self.farewell = SessionEnd::Lost;
                    return Ok(Done::Closed);
                }
                Woken::Read(_) => self.note_life(),
                Woken::Ready => {}
                Woken::Unacknowledged => self.managed.iter_mut().for_each(|managed| managed.ahead.lose_patience()),
                Woken::Silence(Measure::GiveUp) => {
                    self.farewell = SessionEnd::Lost;
                    // A client that reads a closing tag does not resume.
                    return if self.park() { Ok(Done::Closed) } else { self.end(ping_unanswered()).await };
                }
                Woken::Claimed => {
                    self.park();
                    // The clients of a node that stops are to resume, and one that reads a closing tag does not.
                    return if self.terms.shutdown.is_cancelled() {
                        Ok(Done::Closed)
                    } else {
                        self.end(resumed_elsewhere()).await
                    };
                }
                Woken::Acknowledgement => {
                    self.acknowledge();
                    continue;
                }
                Woken::Silence(Measure::Ping) => {
                    self.ping();
                    continue;
                }
                Woken::Silence(Measure::Blank) => {
                    self.write_blank()?;
                    continue;
                }
                Woken::Outgoing => match self.write_outgoing().await? {
                    Some(error) => return self.end(error).await,
                    None => continue,
                },
                Woken::End(error) => {
                    if error.condition == StreamCondition::ConnectionTimeout {
                        self.terms.hub.metrics.turned_away.count(TurnedAway::TooSlow);
                    }
                    if self.terms.shutdown.is_cancelled() {
                        // The client does read, and the answers to its last requests may just have come.
                        self.write_what_waits().await?;
                    }
                    return self.end(error).await;
                }
            }
            match self.carry_out().await? {
                ControlFlow::Break(Stop::Done(done)) => return Ok(done),
                ControlFlow::Break(Stop::End(error)) => return self.end(error).await,
                // The server did not read while it waited for homes, so the silence begins only now.
                ControlFlow::Continue(()) => self.silence = Silence::since(Instant::now()),
            }
        }
    }

    /// Waits for the next event. A client that sends too fast is not read until its pace allows it.
    async fn woken(&mut self) -> io::Result<Woken> {
        let is_held = !self.actions.is_empty();
        // This comes first, so that no pause ends unnoticed between the two.
        let paced_until = self.paced_until();
        if is_held && !self.is_held() {
            return Ok(Woken::Ready);
        }
        let reads = !is_held || self.reads_ahead();
        let patience = self.managed.as_mut().filter(|_| is_held).and_then(|managed| managed.ahead.deadline());
        let handle = self.session.as_ref().map(|session| session.handle().clone());
        let (shutdown, deadline) = (&self.terms.shutdown, self.deadline);
        let ended = async {
            match handle {
                Some(handle) => session_ended(handle).await,
                None => stranger_ended(shutdown, deadline).await,
            }
        };
        let silent = self.session.as_ref().map(|_| self.silence.next(self.terms.blank_after, self.terms.pings));
        let silence = async {
            match silent {
                Some((until, measure)) => sleep_until(until).map(|()| measure).await,
                None => pending().await,
            }
        };
        let pause = self.meter.pause().filter(|_| !is_held);
        let outflow = self.session.as_ref().map(|session| (&session.outflow, session.handle().outbound()));
        let outgoing = async {
            match outflow {
                Some((outflow, outbound)) => outflow.ready(outbound).await,
                None => pending().await,
            }
        };
        let freed = async {
            match (outflow.filter(|_| is_held), paced_until) {
                (Some(_), Some(until)) => sleep_until(until).await,
                (Some((_, outbound)), None) => outbound.reservation_ends().await,
                (None, _) => pending().await,
            }
        };
        let unacknowledged = async {
            match patience {
                Some(until) => sleep_until(until).await,
                None => pending().await,
            }
        };
        let read = async {
            if let Some(pause) = pause {
                sleep_until(pause).await;
            }
            // A client is silent only if the server reads, and finds no byte.
            tokio::select! {
                biased;
                read = read(&mut self.io, &mut self.stream, &mut self.actions) => read.map(Woken::Read),
                measure = silence => Ok(Woken::Silence(measure)),
                () = unacknowledged => Ok(Woken::Unacknowledged),
            }
        };
        let woken = tokio::select! {
            error = ended => Woken::End(error),
            is_ready = outgoing => if is_ready { Woken::Outgoing } else { Woken::Claimed },
            woken = managing::woken(self.managed.as_deref_mut()) => woken,
            woken = read, if reads => woken?,
            () = freed => Woken::Ready,
        };
        if let (Woken::Read(bytes), Some(managed), true) = (&woken, &mut self.managed, is_held) {
            managed.ahead.count(*bytes);
        }
        Ok(woken)
    }

    /// Carries out the actions of the stream machine in order, until there are none, one has to wait, or the connection ends.
    async fn carry_out(&mut self) -> io::Result<ControlFlow<Stop>> {
        while let Some(action) = self.next_action() {
            match action {
                Action::Send(xml) => self.write(&self.stream.framing().element(xml)).await?,
                Action::Frame(bytes) => self.write(&bytes).await?,
                Action::Broken => self.farewell = SessionEnd::Lost,
                Action::StartTls => return Ok(ControlFlow::Break(Stop::Done(Done::StartTls))),
                Action::LookUp { account } => self.look_up(&account),
                Action::Admit(attempt) => {
                    if let Err(error) = Box::pin(self.admit(attempt)).await {
                        return Ok(ControlFlow::Break(Stop::End(error)));
                    }
                }
                Action::Authenticated { account } => self.account = Some(account),
                Action::Bind { resource } => Box::pin(self.bind(&resource)).await,
                Action::Stanza(stanza) => {
                    if let Some(error) = self.route(stanza).await? {
                        return Ok(ControlFlow::Break(Stop::End(error)));
                    }
                }
                Action::Refused(reply) => {
                    if let Some((session, managed)) =
                        self.session.as_ref().filter(|session| session.is_heard()).zip(self.managed.as_ref())
                        && let Some(_unhandled) = managed.tally.begin(None)
                    {
                        session.requests.reply(reply);
                    }
                }
                Action::Manage(step) => {
                    if let Err(error) = self.manage(step).await {
                        return Ok(ControlFlow::Break(Stop::End(error)));
                    }
                }
                Action::Active(is_active) => {
                    if let Some(handle) = self.session.as_ref().map(OpenSession::handle) {
                        handle.outbound().with(|backlog| backlog.set_active(is_active));
                        handle.touch();
                    }
                }
                Action::Closing => {
                    self.farewell = SessionEnd::Left;
                    self.leave().await?;
                    self.answer(Stream::close);
                }
                Action::Close => return Ok(ControlFlow::Break(Stop::Done(Done::Closed))),
            }
        }
        if self.actions.is_empty() {
            self.actions = VecDeque::new();
            self.managed.iter_mut().for_each(|managed| managed.ahead.end());
        }
        Ok(ControlFlow::Continue(()))
    }

    /// Routes a stanza, which may have to wait for the answers to earlier ones. Meanwhile the connection writes what others send, and the session may end.
    async fn route(&mut self, stanza: Stanza) -> io::Result<Option<StreamError>> {
        // The client of an ended session, or of a node that stops, has no say any more.
        let Some(session) = self.session.as_mut().filter(|session| session.is_heard()) else { return Ok(None) };
        self.meter.count(&stanza);
        let handle = session.handle().clone();
        let OpenSession { requests, outflow, .. } = session;
        let (asks_for_page, rooms_max) = (holding::asks_for_page(&stanza), self.terms.rooms_max);
        // The room for a page is reserved until its query is handled, so a query is counted in any case.
        let tally = self.managed.as_ref().map(|managed| managed.tally.clone());
        let tally = tally.or_else(|| asks_for_page.then(Arc::<Tally>::default));
        let unhandled = OnceLock::new();
        let mut routed = pin!(async {
            if let Some(tally) = tally {
                tally.has_room().await;
                let Some(begun) = tally.begin(Some(&stanza)) else { return };
                if asks_for_page {
                    begun.reserve_page(&handle);
                }
                requests.routed = Arc::downgrade(unhandled.get_or_init(|| begun));
            }
            handle.await_answer(&stanza);
            router::route(requests, stanza, rooms_max).await;
        });
        let ended = loop {
            tokio::select! {
                biased;
                () = &mut routed => return Ok(None),
                error = session_ended(handle.clone()) => break Ok(Some(error)),
                is_ready = outflow.ready(handle.outbound()) => {
                    let (framing, managed) = (self.stream.framing(), self.managed.as_deref_mut());
                    let written = match is_ready {
                        true => write_outgoing(&mut self.io, framing, &handle, outflow, managed, &self.terms.shutdown).await,
                        false => Err(io::ErrorKind::ConnectionAborted.into()),
                    };
                    match written {
                        Ok(None) => {}
                        // The stanza is counted, so a client that resumes does not send it again.
                        Err(error) if unhandled.get().is_some() => return routed.map(|()| Err(error)).await,
                        ended => break ended,
                    }
                }
            }
        };
        if let Some(unhandled) = unhandled.get() {
            unhandled.give_up();
        }
        ended
    }

    /// Answers a question of the stream machine. The actions that follow from the answer come before those that followed the question.
    fn answer(&mut self, answer: impl FnOnce(&mut Stream, &mut Vec<Action>)) {
        let mut out = Vec::new();
        answer(&mut self.stream, &mut out);
        for action in out.into_iter().rev() {
            self.actions.push_front(action);
        }
    }

    fn ping(&mut self) {
        self.silence.ping = Some(Instant::now());
        if let Some(session) = &self.session {
            let hub = &self.terms.hub;
            session.requests.reply(Some(silence::ping(&hub.domain, hub.sessions.next_id())));
        }
    }

    /// Sends a blank, which the client's system has to acknowledge. If the socket takes nothing, other bytes are on their way already.
    fn write_blank(&mut self) -> io::Result<()> {
        self.silence.blank = Some(Instant::now());
        if let (Framing::Web, Some(session)) = (self.stream.framing(), &mut self.session) {
            session.outflow.push(session.requests.handle().outbound(), web_socket::ping().into());
            return Ok(());
        }
        let written = async {
            self.io.write_all(b" ").await?;
            self.io.flush().await
        };
        written.now_or_never().unwrap_or(Ok(()))
    }

    async fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        let written = async {
            self.io.write_all(bytes).await?;
            self.io.flush().await
        };
        timeout(WRITE_MAX, written).await.map_err(|_| io::Error::from(io::ErrorKind::TimedOut))?
    }

    /// The same stream, over TLS.
    async fn start_tls(self) -> io::Result<Connection> {
        let (Io::Plain(tcp), Some(tls)) = (self.io, &self.terms.tls) else {
            // The stream machine offers TLS only if there is a certificate, and once.
            return Err(io::ErrorKind::Unsupported.into());
        };
        let acceptor = tls.borrow().starttls.clone();
        let (io, binding) = accept_tls(tcp, &acceptor, self.deadline, &self.terms).await?;
        let mut connection = Connection { io, ..self };
        connection.answer(|stream, out| stream.tls_established(binding, out));
        Ok(connection)
    }

    async fn write_outgoing(&mut self) -> io::Result<Option<StreamError>> {
        let Some(OpenSession { requests, outflow, .. }) = &mut self.session else { return Ok(None) };
        write_outgoing(
            &mut self.io,
            self.stream.framing(),
            requests.handle(),
            outflow,
            self.managed.as_deref_mut(),
            &self.terms.shutdown,
        )
        .await
    }
}
