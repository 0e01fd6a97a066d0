//! A phone that sleeps until it gets a push. It has a room of its own, in which nothing else wakes it.

use conclave_client::{Connection, ConnectionError};
use conclave_xmpp::ns;
use tokio::time::{Duration, Instant, sleep};

use super::{Actor, Attempt, accepted, answer, deadline, send, sender};
use crate::arena::side_ports::COMPONENT;
use crate::judge::checkers::i17_resumed::RESUMABLE_FOR;
use crate::judge::checkers::i31_sleeping_phones::PUSHED_WITHIN;
use crate::judge::{Phase, PhoneEvent};
use crate::traffic::cast::bare;
use crate::traffic::client::{SERVICE, error_of};

/// One in this many sleeps begins with a logout instead of a parked session.
const LOGOUT_EVERY: u32 = 5;

const PERSISTENT: &str = "<x xmlns='jabber:x:data' type='submit'><field var='FORM_TYPE'>\
    <value>http://jabber.org/protocol/muc#roomconfig</value></field>\
    <field var='muc#roomconfig_persistentroom'><value>1</value></field></x>";

struct Sleeper {
    actor: Actor,
    friend: Actor,
    room: String,
    node: u32,
    /// None if the phone has to log in.
    session: Option<Connection>,
    /// When the phone last asked whether it has its seat. It sleeps from then on, so it overlooks no push.
    asked: Instant,
    sleeps: u32,
}

/// `friend` writes to the phone. The first session is at `node`, so that every node has a phone when the faults begin.
pub(super) async fn play(actor: Actor, friend: Actor, node: u32) {
    let room = format!("pocket-{}@{SERVICE}", actor.account);
    let mut phone = Sleeper { actor, friend, room, node, session: None, asked: Instant::now(), sleeps: 0 };
    while !phone.actor.are_faults_over() {
        let round = phone.round().await;
        phone.actor.tolerate(round).await;
        phone.pick_node();
    }
}

pub(super) async fn enter(connection: &mut Connection, room: &str, nick: &str) -> Attempt<()> {
    let join = format!("<x xmlns='{}'><history maxstanzas='0'/></x>", ns::MUC);
    send(connection, &format!("<presence id='{nick}' to='{room}/{nick}'>{join}</presence>")).await?;
    accepted(answer(connection, nick).await?).map(drop)
}

impl Sleeper {
    fn pick_node(&mut self) {
        self.node = self.actor.any_node().map_or(self.node, |ports| ports.node);
    }

    async fn round(&mut self) -> Attempt<()> {
        let mut session = match self.session.take() {
            Some(session) => session,
            None => self.log_in().await?,
        };
        if self.sleeps > 0 && self.actor.dice.below(LOGOUT_EVERY) == 0 {
            session.close(deadline()).await?;
            self.sleep(false).await;
        } else {
            session.break_off().await;
            self.sleep(true).await;
            self.resume(session).await;
        }
        Ok(())
    }

    async fn log_in(&mut self) -> Attempt<Connection> {
        let (actor, room) = (&self.actor, &self.room);
        let mut session = actor.log_in_at(self.node).await?;
        session.enable(RESUMABLE_FOR.as_secs(), deadline()).await?;
        let enable = format!("<enable xmlns='urn:xmpp:push:0' jid='{COMPONENT}' node='{}'/>", actor.jid());
        actor.ask(&mut session, &bare(actor.account), "set", &enable).await?;
        send(&mut session, "<presence/>").await?;
        enter(&mut session, room, actor.account).await?;
        if self.sleeps == 0 {
            actor.ask(&mut session, room, "set", &format!("<query xmlns='{}'>{PERSISTENT}</query>", ns::MUC_OWNER)).await?;
        }
        if self.has_seat(&mut session).await? { Ok(session) } else { Err("the new seat has ended".into()) }
    }

    /// XEP-0410.
    async fn has_seat(&mut self, session: &mut Connection) -> Attempt<bool> {
        self.asked = Instant::now();
        let (seat, ping) = (format!("{}/{}", self.room, self.actor.account), format!("<ping xmlns='{}'/>", ns::PING));
        let answer = self.actor.exchange(session, &seat, "get", &ping).await?;
        if error_of(&answer).ends_with("not-acceptable") { Ok(false) } else { accepted(answer).map(|_| true) }
    }

    /// Returns at the first push, or when that is overdue.
    async fn sleep(&mut self, is_parked: bool) {
        self.sleeps += 1;
        let room = (is_parked && self.actor.dice.below(2) == 0).then_some(self.room.as_str());
        let (actor, jid, asked) = (&self.actor, self.actor.jid(), self.asked);
        actor.note(self.node, PhoneEvent::Asleep { since: actor.shared.recorder.time_of(asked.into_std()) });
        actor.arrive().await;
        let mut pushes = actor.shared.pushes.subscribe();
        let overdue = async {
            actor.await_phase(Phase::Liveness).await;
            // The friend may write this much later.
            sleep(PUSHED_WITHIN + Duration::from_millis(sender::DELAY_MS_MAX)).await;
        };
        tokio::select! {
            _ = pushes.wait_for(|pushes| pushes.get(&jid).is_some_and(|pushed| *pushed > asked)) => {}
            () = sender::write_once(&mut self.friend, actor, room) => {}
            () = overdue => {}
        }
        actor.note(self.node, PhoneEvent::Awake);
    }

    /// Goes from node to node until it knows whether it still has its session and its seat.
    async fn resume(&mut self, mut session: Connection) {
        let has_seat = loop {
            self.pick_node();
            let attempt = self.resume_once(&mut session).await;
            if let Some(has_seat) = self.actor.tolerate(attempt).await {
                break has_seat;
            }
        };
        self.actor.note(self.node, PhoneEvent::Returned { has_seat });
        self.session = has_seat.then_some(session);
    }

    async fn resume_once(&mut self, session: &mut Connection) -> Attempt<bool> {
        let address = self.actor.door(self.node)?;
        *session = match session.resume(&address, "password", deadline()).await {
            Err(ConnectionError::NotResumed) => return Ok(false),
            resumed => resumed?,
        };
        self.has_seat(session).await
    }
}
