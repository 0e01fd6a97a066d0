//! A silent occupant of a large room. It acknowledges stanzas, resumes when its node dies (XEP-0198), and logs what it receives.

use std::cell::RefCell;
use std::net::SocketAddr;
use std::rc::Rc;
use std::time::Duration;

use conclave_client::login;
use conclave_xmpp::FullJid;
use tokio::io::AsyncWriteExt;
use tokio::sync::{mpsc, oneshot};
use tokio::task::spawn_local;
use tokio::time::{Instant, sleep, timeout};

use crate::Result;
use crate::client::{ANSWER_MAX, LoadClient, REQUEST, between};
use crate::resumption::Resumption;
use crate::sasl::Authenticator;

/// The pause of a client that a node has turned away.
const RETRY_AFTER: Duration = Duration::from_millis(100);

/// The interval for polling the occupants' logs. No figure depends on it.
const POLL: Duration = Duration::from_millis(100);

/// The handle of a session's task, which ends when this is dropped.
pub struct Spectator {
    requests: mpsc::UnboundedSender<Request>,
    pub log: Rc<RefCell<SpectatorLog>>,
    /// Whether the session has a second node, and so is expected to resume.
    pub must_resume: bool,
}

#[derive(Default)]
pub struct SpectatorLog {
    /// The numbers of the messages, and when they came.
    pub messages: Vec<(usize, Instant)>,
    pub resumed: Option<Instant>,
    /// The logins at the second node that failed.
    pub retries: usize,
    /// Why the session ended.
    pub failure: Option<String>,
}

struct Request {
    stanza: String,
    /// A substring of the answer.
    mark: &'static str,
    answered: oneshot::Sender<()>,
}

struct Session {
    jid: FullJid,
    authenticator: Rc<Authenticator>,
    requests: mpsc::UnboundedReceiver<Request>,
    log: Rc<RefCell<SpectatorLog>>,
}

impl Spectator {
    /// Logs in at `door`. If that connection breaks, the session resumes at `fallback`, or fails if there is none.
    pub async fn start(
        jid: FullJid,
        authenticator: Rc<Authenticator>,
        door: SocketAddr,
        fallback: Option<SocketAddr>,
    ) -> Result<Spectator> {
        let (mut client, [.., bind]) = (authenticator.log_in(door, &jid).await?, login::steps(&jid, "password"));
        client.request(&bind.say, bind.mark).await?;
        client.enable().await?;
        let ((sender, requests), log) = (mpsc::unbounded_channel(), Rc::default());
        let mut session = Session { jid, authenticator, requests, log: Rc::clone(&log) };
        spawn_local(async move {
            if let Err(error) = session.run(client, fallback).await {
                session.log.borrow_mut().failure = Some(format!("{}: {error}", session.jid));
            }
        });
        Ok(Spectator { requests: sender, log, must_resume: fallback.is_some() })
    }

    /// Sends a stanza, and waits for one that contains `mark`.
    pub async fn exchange(&self, stanza: String, mark: &'static str) -> Result<()> {
        let (answered, answer) = oneshot::channel();
        // A session that has ended drops `answered`.
        _ = self.requests.send(Request { stanza, mark, answered });
        let answer = timeout(ANSWER_MAX, answer).await.map_err(|_| format!("no stanza with {mark} has arrived"))?;
        answer.map_err(|_| self.log.borrow().failure.clone().unwrap_or_default().into())
    }

    pub fn has_failed(&self) -> bool {
        self.log.borrow().failure.is_some()
    }

    pub fn is_away(&self) -> bool {
        self.must_resume && self.log.borrow().resumed.is_none()
    }
}

impl Session {
    async fn run(&mut self, mut client: LoadClient, fallback: Option<SocketAddr>) -> Result<()> {
        self.serve(&mut client).await?;
        let resumption = client.disconnect()?;

        if let Some(door) = fallback.filter(|_| !self.requests.is_closed()) {
            let mut client = self.resume(door, &resumption).await?;
            self.serve(&mut client).await?;
        }
        Err("a running node closed the connection".into())
    }

    /// Returns when the connection breaks, or the handle is dropped.
    async fn serve(&mut self, client: &mut LoadClient) -> Result<()> {
        let mut open: Option<Request> = None;
        loop {
            while let Some(element) = client.ear.take_element()? {
                if element.starts_with(REQUEST) {
                    client.acknowledge().await;
                } else if let Some(request) = open.take_if(|request| element.contains(request.mark)) {
                    _ = request.answered.send(());
                } else if let Ok(number) = between(&element, "<body>", " ") {
                    self.log.borrow_mut().messages.push((number.parse()?, Instant::now()));
                } else if element.contains(" type='error'") || !(open.is_some() || element.starts_with("<a ")) {
                    return Err(format!("unexpected {element}").into());
                }
            }
            tokio::select! {
                read = client.ear.read() => if !read.unwrap_or(false) { return Ok(()) },
                request = self.requests.recv() => match request {
                    Some(request) => client.mouth.write_all(open.insert(request).stanza.as_bytes()).await?,
                    None => return Ok(()),
                },
            }
        }
    }

    /// Retries a login that fails, but not a resumption.
    async fn resume(&self, door: SocketAddr, resumption: &Resumption) -> Result<LoadClient> {
        let began = Instant::now();
        let mut client = loop {
            match self.authenticator.log_in(door, &self.jid).await {
                Err(_) if began.elapsed() < ANSWER_MAX => self.log.borrow_mut().retries += 1,
                outcome => break outcome?,
            }
            sleep(RETRY_AFTER).await;
        };
        client.resume(resumption, "<resumed").await?;
        self.log.borrow_mut().resumed = Some(Instant::now());
        Ok(client)
    }
}

/// Gives up after [`ANSWER_MAX`]; [`check`] counts those who are still behind.
pub async fn wait_while(spectators: &[Spectator], is_behind: impl Fn(&Spectator) -> bool) {
    let began = Instant::now();
    while began.elapsed() < ANSWER_MAX && spectators.iter().any(|spectator| !spectator.has_failed() && is_behind(spectator)) {
        sleep(POLL).await;
    }
}

/// Prints the number of failures of each kind, with an example. Returns true if there are none.
pub fn check(spectators: &[Spectator], messages: usize) -> bool {
    let logs = spectators.iter().map(|spectator| spectator.log.borrow());
    let away = spectators.iter().filter(|spectator| spectator.is_away()).count();
    let ended: Vec<String> = logs.clone().filter_map(|log| log.failure.clone()).collect();
    let received = logs.map(|log| log.messages.iter().map(|(number, _)| *number).collect::<Vec<_>>());
    let wrong: Vec<_> = received.filter(|numbers| !numbers.iter().copied().eq(0..messages)).collect();
    println!(
        "  check: {away} did not resume, {} sessions failed, {} did not get the {messages} messages once and in order",
        ended.len(),
        wrong.len()
    );
    ended.first().inspect(|failure| println!("    the first failure: {failure}"));
    wrong.first().inspect(|numbers| println!("    the first wrong sequence: {numbers:?}"));
    away == 0 && ended.is_empty() && wrong.is_empty()
}
