//! One client's connection. It feeds bytes to the XMPP stream's state machine, executes that machine's actions, and writes the
//! stanzas that others send to the session.

mod backpressure;
mod binding;
mod close;
pub(crate) mod handshake;
mod hang_up;
mod login;
mod refusals;
mod settings;
pub mod silence;
mod stream_management;
mod transfer;

use std::collections::VecDeque;
use std::future::pending;
use std::io;
use std::ops::ControlFlow;
use std::pin::{Pin, pin};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use conclave_node::sessions::pace::Meter;
use conclave_node::sessions::session::OpenSession;
use conclave_node::sessions::session::ack_counter::AckCounter;
use conclave_node::telemetry::metrics::{SessionEnd, TurnedAway};
use conclave_xmpp::stream::{Action, Stream};
use conclave_xmpp::stream_error::{StreamCondition, StreamError};
use conclave_xmpp::web_socket::{self, Framing};
use conclave_xmpp::{BareJid, Stanza};
use futures_util::FutureExt;
use futures_util::future::OptionFuture;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use tokio::time::{Instant, Sleep, sleep_until, timeout};
use tokio_rustls::server::TlsStream;
use tokio_util::either::Either;
use tracing::debug;

use crate::client::RemoteEnd;
use crate::port::disconnection;
use crate::refusal_log::Refused;
use crate::router;
use crate::slots::ConnectionSlot;
use handshake::accept_tls;
use refusals::{login_expired, ping_unanswered, resumed_elsewhere, session_ended, stranger_ended};
use silence::{Measure, Silence};
use stream_management::Managed;
use transfer::{read, write_outgoing};

pub use settings::{Entrance, ListenerSettings, LookUp};

/// Timeout for writing the stream machine's own output, such as stream features and SASL replies.
const WRITE_MAX: Duration = Duration::from_secs(10);

/// A client's socket, in plaintext or with TLS. The TLS stream is boxed, so that an idle plaintext connection stays small.
pub(crate) type Io = Either<TcpStream, Box<TlsStream<TcpStream>>>;

pub(crate) fn tcp_of(io: &Io) -> &TcpStream {
    match io {
        Io::Left(tcp) => tcp,
        Io::Right(tls) => tls.get_ref().0,
    }
}

/// Serves a client. If its proxy names it in the HTTP request, `slot` counts for that address from then on.
pub async fn serve(
    tcp: TcpStream,
    client: impl Into<RemoteEnd>,
    slot: Option<&mut ConnectionSlot>,
    terms: Arc<ListenerSettings>,
) {
    let mut client: RemoteEnd = client.into();
    let outcome = served(tcp, &mut client, slot, terms.clone()).await;

    let peer = client.socket();
    match outcome.map_err(io::Error::downcast) {
        Ok(()) => debug!(%peer, "closed"),
        Err(Ok(Refused(refusal))) => terms.farewells.stream_refused(client.peer(), refusal),
        Err(Err(error)) => debug!(%peer, %error, "lost"),
    }
}

async fn served(
    tcp: TcpStream,
    client: &mut RemoteEnd,
    slot: Option<&mut ConnectionSlot>,
    terms: Arc<ListenerSettings>,
) -> io::Result<()> {
    let mut deadline = Instant::now() + terms.unauthenticated_max;
    // The connection batches its writes itself, so Nagle's algorithm would gain nothing.
    tcp.set_nodelay(true)?;
    silence::bound_it(&tcp)?;
    let mut early = Vec::new();
    // Boxed, so that the future of each connection stays small.
    Box::pin(handshake::warn_of_proxy_header(&tcp, *client, deadline, &terms)).await;
    let (io, stream) = match Box::pin(handshake::begin_within_limit(tcp, client, slot, deadline, &terms, &mut early)).await? {
        ControlFlow::Continue(begun) => begun,
        ControlFlow::Break(call) => {
            let Some(upgraded) = Box::pin(handshake::serve_files(call, &terms, &mut early)).await? else { return Ok(()) };
            deadline = Instant::now() + terms.unauthenticated_max;
            upgraded
        }
    };
    let (actions, silence, meter) = (early.into(), Silence::since(Instant::now()), Meter::new(terms.pace));
    let farewell = SessionEnd::Error;
    let mut connection = Connection {
        io,
        client: *client,
        stream,
        terms,
        account: None,
        generation: 0,
        resets: 0,
        login_version: 0,
        login_expires: None,
        checked: None,
        session: None,
        managed: None,
        meter,
        actions,
        deadline,
        silence,
        farewell,
    };
    loop {
        let outcome = connection.run().await;
        if !matches!(outcome, Ok(Done::StartTls)) {
            return match connection.stream.take_refusal() {
                Some(refusal) => Err(io::Error::other(Refused(refusal))),
                None => outcome.map(drop),
            };
        }

        connection = connection.start_tls().await?;
    }
}

struct Connection {
    io: Io,
    client: RemoteEnd,
    stream: Stream,
    terms: Arc<ListenerSettings>,
    account: Option<BareJid>,
    /// The generation of the account that the client has logged in to.
    generation: u64,
    /// How often that account's password had been reset at the login.
    resets: u64,
    /// The account's `login_version` at the login.
    login_version: u64,
    /// When the client must log in again, because its issuer of tokens may have revoked it.
    login_expires: Option<Instant>,
    /// `None` again once the client has a session.
    checked: Option<Box<login::Checked>>,
    session: Option<OpenSession>,
    /// `None` until the client enables stream management or resumes a session.
    managed: Option<Box<Managed>>,
    meter: Meter,
    /// Actions of the stream machine that are still to be carried out.
    actions: VecDeque<Action>,
    /// The login deadline. The server ends the stream if the client has not bound a resource by then.
    deadline: Instant,
    silence: Silence,
    /// Why the session ended, for the metrics. Ignored if the server itself ends the session, or if the node stops.
    farewell: SessionEnd,
}

/// Why `Connection::run` has returned.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Done {
    Closed,
    /// STARTTLS is negotiated and all output is written, so the TLS handshake comes next.
    StartTls,
}

/// Why the connection stops executing the queued actions of the XMPP stream's state machine.
enum Stop {
    Done(Done),
    End(StreamError),
}

enum Woken {
    Read(usize),
    /// Buffered input can be processed now. It is either a stanza that had to wait, or WebSocket frames that arrived with the
    /// upgrade request.
    Ready,
    /// An archive query has timed out waiting for queue space. The client did not send the `<a/>` that frees the space.
    Unacknowledged,
    Silence(Measure),
    Outgoing,
    Acknowledgement,
    /// Another connection resumes the session, here or at another node.
    Claimed,
    /// The node has been unready for too long. It drops the connection without a stream error, so that the client resumes.
    Unready,
    End(StreamError),
}

impl Connection {
    async fn serve_stream(&mut self) -> io::Result<Done> {
        // The timer outlives the iterations. Starting and cancelling one for each delivery would lock the runtime's timers twice.
        let mut silence_timer = pin!(sleep_until(self.deadline));
        let mut unready = disconnection(self.terms.admission.clone());
        loop {
            // No timer is needed: the blanks wake an idle connection.
            if self.login_expires.is_some_and(|expiry| expiry <= Instant::now()) {
                self.farewell = SessionEnd::Lost;
                return if self.park() { Ok(Done::Closed) } else { self.end(login_expired()).await };
            }

            match self.woken(silence_timer.as_mut(), &mut unready).await? {
                Woken::Read(0) | Woken::Unready => {
                    self.farewell = SessionEnd::Lost;
                    return Ok(Done::Closed);
                }
                Woken::Read(_) => self.note_life(),
                Woken::Ready => {}
                Woken::Unacknowledged => self.managed.iter_mut().for_each(|managed| managed.ahead.lose_patience()),
                Woken::Silence(Measure::GiveUp) => {
                    self.farewell = SessionEnd::Lost;
                    // If the session can be parked, just drop the connection. A stream error would close the stream, and a client
                    // does not resume a closed stream.
                    return if self.park() { Ok(Done::Closed) } else { self.end(ping_unanswered()).await };
                }
                Woken::Claimed => {
                    let must_resume = self.must_resume_elsewhere();
                    self.park();
                    return if must_resume { Ok(Done::Closed) } else { self.end(resumed_elsewhere()).await };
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
                        // The node is stopping. Write the queued stanzas before the stream error, so that the client gets the
                        // answers to its last requests.
                        self.write_what_waits().await?;
                    }
                    return self.end(error).await;
                }
            }
            match self.carry_out().await? {
                ControlFlow::Break(Stop::Done(done)) => return Ok(done),
                ControlFlow::Break(Stop::End(error)) => return self.end(error).await,
                // Restart the client's idle timer only after `carry_out`. That call may wait for homes without reading, and such
                // a wait must not count as the client's silence.
                ControlFlow::Continue(()) => self.silence = Silence::since(Instant::now()),
            }
        }
    }

    /// Waits for the next event. The connection does not read from a client that is over its rate limit.
    async fn woken(&mut self, mut silence_timer: Pin<&mut Sleep>, unready: impl Future<Output = ()>) -> io::Result<Woken> {
        let is_held = !self.actions.is_empty();
        // Call `paced_until()` before `is_held()`, because the rate limit's pause may end between the two calls. In the other
        // order, a stanza could stay held back with no timer to wake the connection.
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
            let Some((until, measure)) = silent else { return pending().await };
            if silence_timer.deadline() != until {
                silence_timer.as_mut().reset(until);
            }
            silence_timer.await;
            measure
        };
        let pause = self.meter.pause().filter(|_| !is_held);
        let outflow = self.session.as_ref().map(|session| (&session.outflow, session.handle().outbound()));
        let outgoing = OptionFuture::from(outflow.map(|(outflow, outbound)| outflow.ready(outbound)));
        let freed = async {
            match (outflow.filter(|_| is_held), paced_until) {
                (Some(_), Some(until)) => sleep_until(until).await,
                (Some((_, outbound)), None) => outbound.reservation_ends().await,
                (None, _) => pending().await,
            }
        };
        let read = async {
            if let Some(pause) = pause {
                sleep_until(pause).await;
            }
            // Poll the read before the timers, so that a client whose bytes are waiting in the socket never counts as silent.
            tokio::select! {
                biased;
                read = read(&mut self.io, &mut self.stream, &mut self.actions) => read.map(Woken::Read),
                measure = silence => Ok(Woken::Silence(measure)),
                Some(()) = OptionFuture::from(patience.map(sleep_until)) => Ok(Woken::Unacknowledged),
            }
        };
        let woken = tokio::select! {
            error = ended => Woken::End(error),
            Some(is_ready) = outgoing => if is_ready { Woken::Outgoing } else { Woken::Claimed },
            woken = stream_management::woken(self.managed.as_deref_mut()) => woken,
            woken = read, if reads => woken?,
            () = freed => Woken::Ready,
            () = unready => Woken::Unready,
        };
        if let (Woken::Read(bytes), Some(managed), true) = (&woken, &mut self.managed, is_held) {
            managed.ahead.count(*bytes);
        }
        Ok(woken)
    }

    /// Executes the actions of the XMPP `Stream` in order. Stops early if an action has to wait or the connection ends.
    async fn carry_out(&mut self) -> io::Result<ControlFlow<Stop>> {
        while let Some(action) = self.next_action() {
            match action {
                Action::Send(xml) => self.write(&self.stream.framing().element(xml)).await?,
                Action::Frame(bytes) => self.write(&bytes).await?,
                Action::Broken => self.farewell = SessionEnd::Lost,
                Action::StartTls => return Ok(ControlFlow::Break(Stop::Done(Done::StartTls))),
                Action::LookUp { account } if !self.stream.derives_keys() => self.look_up(&account),
                Action::LookUp { .. } | Action::Admit(_) | Action::Verify(_) | Action::IssueToken(_) | Action::Enrol(_) => {
                    if let Err(error) = Box::pin(self.answer_login(action)).await {
                        return Ok(ControlFlow::Break(Stop::End(error)));
                    }
                }
                Action::Authenticated { account } => self.note_login(account),
                Action::Bind { resource } => Box::pin(self.bind(&resource)).await,
                Action::Stanza(stanza) => {
                    if let Some(error) = self.route(stanza).await? {
                        return Ok(ControlFlow::Break(Stop::End(error)));
                    }
                }
                Action::Refused(reply) => {
                    if let Some((session, managed)) =
                        self.session.as_ref().filter(|session| session.is_heard()).zip(self.managed.as_ref())
                        && let Some(_unhandled) = managed.acks.begin(None)
                    {
                        session.requests.reply(reply);
                    }
                }
                Action::Skipped { stanzas } => self.meter.count_skipped(stanzas),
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

    /// Routes a stanza from the client. Routing may wait for the answers to earlier stanzas; meanwhile, the connection keeps
    /// writing to the client. Returns a stream error to send if the session ends during that wait.
    async fn route(&mut self, stanza: Stanza) -> io::Result<Option<StreamError>> {
        // Ignores the stanza if the session has ended or the node is stopping.
        let Some(session) = self.session.as_mut().filter(|session| session.is_heard()) else { return Ok(None) };
        self.meter.count_local(&stanza, &self.terms.hub.service_domain);
        let handle = session.handle().clone();
        let OpenSession { requests, outflow, .. } = session;
        let (asks_for_page, terms) = (backpressure::asks_for_page(&stanza), &*self.terms);
        // An archive query reserves queue space for its results. The space is freed when an `AckCounter` counts the query as
        // handled, so the query needs a counter even without stream management.
        let acks = self.managed.as_ref().map(|managed| managed.acks.clone());
        let acks = acks.or_else(|| asks_for_page.then(Arc::<AckCounter>::default));
        let unhandled = OnceLock::new();
        let mut routed = pin!(async {
            if let Some(acks) = acks {
                acks.has_capacity().await;
                let Some(begun) = acks.begin(Some(&stanza)) else { return };
                if asks_for_page {
                    begun.reserve_page(&handle);
                }
                requests.routed = Arc::downgrade(unhandled.get_or_init(|| begun));
            }
            handle.await_answer(&stanza, &requests.hub().service_domain);
            router::route(requests, stanza, terms).await;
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
                        // Writing to the client failed. Finish routing its stanza anyway. A client resends only with stream
                        // management, and only what the server has not counted.
                        Err(error) if self.managed.is_none() || unhandled.get().is_some() => return routed.map(|()| Err(error)).await,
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

    /// Gives the XMPP `Stream` the answer to its pending action. The resulting actions go to the front of the queue.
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
            session.requests.reply(Some(silence::ping(&hub.domain, &format!("ping-{:x}", hub.sessions.next_id()))));
        }
    }

    /// Sends a keepalive that the client's TCP must acknowledge: a space character, or a WebSocket ping. Skips the space if the
    /// send buffer is full, because the buffered bytes serve the same purpose.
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
        timeout(WRITE_MAX, written).await?
    }

    /// Performs the TLS handshake after STARTTLS, and returns the connection with the encrypted socket.
    async fn start_tls(self) -> io::Result<Connection> {
        let (Io::Left(tcp), Some(tls)) = (self.io, &self.terms.tls) else {
            // Unreachable: the stream machine offers STARTTLS only once, and only if there is a certificate.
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
        let (framing, managed) = (self.stream.framing(), self.managed.as_deref_mut());
        write_outgoing(&mut self.io, framing, requests.handle(), outflow, managed, &self.terms.shutdown).await
    }
}
