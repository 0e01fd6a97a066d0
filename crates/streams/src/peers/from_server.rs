//! Serves a stream that another server has opened.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use conclave_accounts::features::remote_rooms;
use conclave_node::seed;
use conclave_xmpp::management::acknowledgement;
use conclave_xmpp::peer::{End, Event};
use conclave_xmpp::s2s::{Claim, FromServer};
use conclave_xmpp::{BareJid, Condition, StreamCondition};
use tokio::sync::OwnedSemaphorePermit;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout, timeout_at};
use tracing::debug;

use super::acknowledgements::Acknowledgements;
use super::connection::{Accepted, LAST_READ_MAX, PAUSE, RemoteConnection, SETTLE_MAX};
use super::ends::{Direction, EndReport};
use super::quotas::Pace;
use super::trust::Trust;
use super::{Listener, RemoteKind, Streams, to_server};

/// A stream without stanzas is closed after this time, to free its slot. The remote opens another when it needs one.
const IDLE_MAX: Duration = Duration::from_secs(60 * 60);

struct Incoming<'a> {
    streams: &'a Arc<Streams>,
    trust: &'a Trust,
    address: SocketAddr,
    /// Is random, so that it also differs from those of an earlier gateway.
    number: u64,
    connection: RemoteConnection<FromServer>,
    acks: Acknowledgements,
    /// When the stream has been unproven or idle for too long.
    deadline: Instant,
    /// Counts the stream for its address, and after the proof for its domain.
    _share: OwnedSemaphorePermit,
    proven: Vec<(BareJid, Arc<Pace>)>,
    end_reports: Vec<EndReport>,
    dialbacks: JoinSet<(Claim, Result<(), Condition>)>,
}

pub(super) async fn serve(streams: Arc<Streams>, listener: Listener, accepted: Accepted) {
    let Accepted { address, io, permits: _permits, leaving } = accepted;
    let transport = &streams.transport;
    let trust = transport.federation.as_ref().map(|federation| &federation.trust).ok_or("the gateway's node has no `s2s`");
    let (trust, share, _slot) =
        match trust.and_then(|trust| Ok((trust, streams.quotas.unproven(address.ip())?, streams.quotas.incoming()?))) {
            Ok(admitted) => admitted,
            Err(why) => return transport.note_refusal(listener, address, why),
        };
    let policy = transport.policy.subscribe();
    let is_allowed = Box::new(move |domain: &str| policy.borrow().kind_of(domain) == Some(RemoteKind::Server));
    let machine =
        FromServer::begin(transport.domains(), is_allowed, transport.dialback_secret, seed::fresh(), transport.limits());
    let (connection, deadline) = (RemoteConnection::new(io, machine), Instant::now() + transport.proof_max());
    let mut incoming = Incoming {
        streams: &streams,
        trust,
        address,
        number: u64::from_le_bytes(seed::fresh().as_chunks().0[0]),
        connection,
        acks: Acknowledgements::new(streams.gate.clone()),
        deadline,
        _share: share,
        proven: Vec::new(),
        end_reports: Vec::new(),
        dialbacks: JoinSet::new(),
    };

    let read = tokio::select! {
        read = incoming.read(listener) => read,
        () = streams.closing.cancelled() => Ok(()),
        () = leaving.cancelled() => Ok(()),
    };
    let end = match read {
        Ok(()) => incoming.read_last().await,
        Err(end) => end,
    };

    // A stream that only asked about a key ends by the timeout, and is no refusal.
    if end.error().is_some_and(|error| error.condition != StreamCondition::ConnectionTimeout) {
        transport.note_refusal(listener, address, &end);
    }
    debug!(%address, "a stream from another server has ended: {end}");
    incoming.end_reports.drain(..).for_each(|report| report.send(&end));
    incoming.connection.close(&end).await;
}

impl Incoming<'_> {
    /// Returns `Ok` when the stream is idle. Cancelling it loses no stanza.
    async fn read(&mut self, listener: Listener) -> Result<(), End> {
        if listener == Listener::ServerTls {
            self.start_tls().await?;
        }
        loop {
            tokio::select! {
                biased;
                Some(Ok((claim, outcome))) = self.dialbacks.join_next() => self.connection.machine.verified(&claim, outcome),
                count = self.acks.due() => self.acknowledge(count)?,
                event = self.connection.next() => self.handle(event?).await?,
                () = sleep_until(self.deadline) => return if self.proven.is_empty() { Err(late()) } else { Ok(()) },
            }
        }
    }

    /// Closes our side, and takes the stanzas that are under way, because few servers repeat them.
    async fn read_last(&mut self) -> End {
        if let Ok(Err(end)) = timeout(SETTLE_MAX, self.settle()).await {
            return end;
        }

        self.connection.say_farewell(None);
        let reading = async {
            loop {
                match self.connection.next().await {
                    Ok(event) => self.pass(event),
                    Err(end) => return end,
                }
            }
        };
        timeout(LAST_READ_MAX, reading)
            .await
            .unwrap_or_else(|_| End::Broken("the peer did not answer the closing tag".to_owned()))
    }

    /// Reads on until the server pauses, and all its stanzas are acknowledged. No `<a/>` can follow the closing tag.
    async fn settle(&mut self) -> Result<(), End> {
        let mut acknowledged = None;
        loop {
            let owes_count = acknowledged < self.connection.machine.counted();
            if owes_count {
                self.acks.request();
            }

            tokio::select! {
                biased;
                count = self.acks.due() => {
                    self.acknowledge(count)?;
                    acknowledged = Some(count);
                }
                event = self.connection.next() => self.pass(event?),
                () = sleep(PAUSE), if !owes_count => return Ok(()),
            }
        }
    }

    fn acknowledge(&mut self, count: u64) -> Result<(), End> {
        self.connection.send(&acknowledgement(count).to_string())
    }

    fn pass(&mut self, mut event: Event) {
        if let Event::Stanza(stanza) = &mut event
            && self.connection.machine.peer_repeats()
        {
            remote_rooms::mark_gapless(stanza);
        }

        match event {
            Event::AckRequested => self.acks.request(),
            event => self.streams.gate.pass(event, self.acks.guard(self.connection.machine.counted()), Some(self.number)),
        }
    }

    async fn handle(&mut self, event: Event) -> Result<(), End> {
        let now = Instant::now();
        let pause = self.pace_of(&event).and_then(|pace| pace.count(now));
        match event {
            Event::StartTls => self.start_tls().await?,
            Event::Verify(claim) => self.verify(claim),
            Event::Proven(domain) if self.proven.iter().all(|(known, _)| *known != domain) => {
                debug!(address = %self.address, "{domain} has authenticated its stream");
                let too_many = || End::ours(StreamCondition::ResourceConstraint, "your domain has too many streams here");
                self._share = self.streams.quotas.proven(&domain).ok_or_else(too_many)?;
                self.end_reports.push(EndReport::new(&self.streams.gate, &domain, Direction::Incoming));
                self.proven.push((domain.clone(), self.streams.quotas.pace(domain)));
            }
            event => self.pass(event),
        }
        if !self.proven.is_empty() {
            self.deadline = now + IDLE_MAX;
        }
        if let Some(until) = pause {
            sleep_until(until).await;
        }
        Ok(())
    }

    /// A stanza counts for its sender's domain, and anything else for the stream's first domain.
    fn pace_of(&self, event: &Event) -> Option<&Pace> {
        let from = if let Event::Stanza(stanza) = event { stanza.head().from.as_ref() } else { None };
        self.proven.iter().find(|(domain, _)| from.is_none_or(|from| from.domain() == domain.as_str())).map(|(_, pace)| &**pace)
    }

    async fn start_tls(&mut self) -> Result<(), End> {
        let handshake = async {
            self.connection.flush().await?;
            self.trust.accept(self.connection.take_io()).await
        };
        let (io, is_certified) = timeout_at(self.deadline, handshake).await.map_err(|_| late())??;
        self.connection.io = io;
        self.connection.machine.secured(is_certified);
        Ok(())
    }

    fn verify(&mut self, claim: Claim) {
        let (transport, address) = (self.streams.transport.clone(), self.address);
        let dialback = match self.streams.quotas.dialback(address.ip()) {
            Ok(dialback) => dialback,
            Err(why) => {
                transport.note_refusal(Listener::Server, address, why);
                return self.connection.machine.verified(&claim, Err(Condition::ResourceConstraint));
            }
        };
        self.dialbacks.spawn(async move {
            let outcome = to_server::verify(&transport, &claim).await.map(|()| dialback.succeeded()).map_err(|end| {
                transport.note_refusal(Listener::Server, address, format!("cannot verify that it is {}: {end}", claim.remote));
                // The remote gets no details, with which it could explore the node's network.
                if matches!(end, End::Rejected(_)) { Condition::Forbidden } else { Condition::RemoteServerNotFound }
            });
            (claim, outcome)
        });
    }
}

fn late() -> End {
    End::ours(StreamCondition::ConnectionTimeout, "the authentication took too long (`unauthenticated_seconds_max`)")
}
