//! A device has one session after the other.

use std::sync::Arc;

use conclave_xmpp::{Element, ns};
use tokio::time::{Duration, Instant, sleep, timeout};

use super::conversation::Conversation;
use super::{Deletion, NAMES, PHONE, Surroundings, wishes};
use crate::dice::Dice;
use crate::judge::{AccountEvent, Phase, Request};
use crate::traffic::cast::bare;
use crate::traffic::person::{KNOCK_AGAIN, TICK, UNDER_WAY_MAX};
use crate::traffic::session::{Login, Session};

/// The longest pause between two wishes, in milliseconds. An upgrade is judged by its pauses, so steady devices add little load.
const PAUSE_MS_MAX: usize = 400;
const STEADY_PAUSE_MS_MAX: usize = 1500;

/// How long a device stays offline, in milliseconds. Sometimes both of an account are, and sometimes the grace runs out.
const RESTS_MS: [u64; 6] = [0, 100, 1000, 2000, 3000, 6000];

/// How long the server may be silent. A node answers after 4.5 s if no home does.
const PATIENCE: Duration = Duration::from_secs(6);

/// Messages go on for so long after the last fault. Then everything has time to arrive before the archives are read.
const LAST_MESSAGES: Duration = Duration::from_secs(3);

pub(super) struct Device {
    around: Arc<Surroundings>,
    name: &'static str,
    resource: &'static str,
    dice: Dice,
    node: u32,
    logins: u32,
    sent: usize,
    next_wish: Instant,
    /// When the device last saw a phase with faults.
    troubled: Instant,
    /// Whether it goes offline after the last fault, so that the others must be told. One phone and one desk do.
    vanishes: bool,
    has_arrived: bool,
    is_auditing: bool,
    memory: Memory,
}

/// What a device forgets with its account.
#[derive(Default)]
struct Memory {
    deletion: Deletion,
    last_id: Option<String>,
    is_introduced: bool,
}

/// Why a connection is over.
enum End {
    /// The session may be resumed.
    Broken(String),
    /// The server has ended the session, or the device leaves it without a word.
    Lost(String),
    LogOut,
    /// The device has read everything at the end.
    Audited,
}

impl Device {
    pub fn new(around: Arc<Surroundings>, name: &'static str, resource: &'static str, at: u32) -> Device {
        Device {
            dice: Dice::new(around.seed.wrapping_mul(104_729).wrapping_add(at.into())),
            vanishes: !around.is_steady && around.seed % NAMES.len() as u64 == u64::from(at) % NAMES.len() as u64,
            around,
            name,
            resource,
            node: 1 + at % 3,
            logins: 0,
            sent: 0,
            next_wish: Instant::now(),
            troubled: Instant::now(),
            has_arrived: false,
            is_auditing: false,
            memory: Memory::default(),
        }
    }

    pub async fn play(mut self) {
        let around = self.around.clone();
        loop {
            let Some(session) = self.log_in(&around).await else {
                sleep(KNOCK_AGAIN).await;
                continue;
            };
            let mut talk = Conversation::begin(session, bare(self.name), self.memory.last_id.take());
            let end = self.live(&mut talk).await;
            (self.memory.last_id, self.node) = (talk.state.last_id.take(), talk.session.node + self.dice.below(2) as u32);
            match end {
                End::Audited => return around.progress.send_modify(|progress| progress.audited += 1),
                End::Broken(why) | End::Lost(why) => {
                    talk.note(AccountEvent::Ended { why });
                    drop(talk);
                }
                End::LogOut => {
                    talk.note(AccountEvent::Ended { why: "logged out".to_owned() });
                    talk.session.close().await;
                }
            }
            self.rest().await;
        }
    }

    async fn log_in<'s>(&mut self, around: &'s Surroundings) -> Option<Session<'s>> {
        let deletion = Some(around.deletion_of(self.name)).filter(|deletion| *deletion != Deletion::UnderWay)?;
        if deletion != self.memory.deletion {
            self.memory = Memory { deletion, ..Memory::default() };
        }
        let jid = format!("{}/{}", bare(self.name), self.resource);
        let login = Login { jid: &jid, life: self.logins + 1, resumes: self.resource == PHONE };
        for (node, address) in around.doors.beginning_with(self.node) {
            if let Ok(session) = Session::open((node, &address), &login, (&[], Vec::new()), &around.recorder).await {
                (self.logins, self.is_auditing) = (login.life, false);
                return (around.deletion_of(self.name) == deletion).then_some(session);
            }
        }
        None
    }

    /// Half of the devices that are offline after the last fault stay so, because a login would repair a stale presence.
    async fn rest(&mut self) {
        let (mut phase, pause) = (self.around.phase.clone(), Duration::from_millis(*self.dice.pick(&RESTS_MS)));
        let is_whole = timeout(pause, phase.wait_for(|phase| *phase >= Phase::Liveness)).await.is_ok();
        if is_whole && !self.around.is_steady && (self.vanishes || self.dice.below(2) == 0) {
            // An error means that the run is over.
            let _ = phase.wait_for(|phase| *phase >= Phase::Looking).await;
        }
    }

    async fn live(&mut self, talk: &mut Conversation<'_>) -> End {
        loop {
            let Err(end) = self.step(talk).await else { continue };
            if self.resource != PHONE || !matches!(end, End::Broken(_)) {
                return end;
            }
            talk.session.break_off(true).await;
            if !talk.session.resume(&self.around.doors, talk.session.node + self.dice.below(3) as u32).await {
                return end;
            }
        }
    }

    async fn step(&mut self, talk: &mut Conversation<'_>) -> Result<(), End> {
        match talk.session.read(Instant::now() + TICK).await.map_err(|error| End::Broken(error.to_string()))? {
            Some(error) if error.is("error", ns::STREAM) => {
                return Err(End::Lost(format!("stream error {}", error.children().next().map_or("none", Element::name))));
            }
            Some(stanza) => talk.take(&stanza).await,
            // Not earlier: after a resumption, the error for a stanza follows its acknowledgement.
            None => talk.note_acknowledgements(),
        }
        talk.session.keep_alive(PATIENCE).await.map_err(End::Broken)?;
        if self.around.phase() < Phase::Liveness {
            self.troubled = Instant::now();
        }
        talk.do_duty(|| self.next_send()).await;
        if talk.state.duties.is_empty() { self.follow_phase(talk).await } else { Ok(()) }
    }

    async fn follow_phase(&mut self, talk: &mut Conversation<'_>) -> Result<(), End> {
        let (phase, is_phone) = (self.around.phase(), self.resource == PHONE);
        if phase < Phase::Liveness && is_phone && !std::mem::replace(&mut self.memory.is_introduced, true) {
            for request in wishes::introductions(self.name) {
                talk.ask(self.next_send(), request).await;
            }
        }
        if talk.state.under_way() == 0 && !std::mem::replace(&mut self.has_arrived, true) {
            self.around.progress.send_modify(|progress| progress.arrived += 1);
        }
        match phase {
            Phase::Setting => Ok(()),
            Phase::Liveness if self.vanishes => Err(End::Lost("abandoned".to_owned())),
            Phase::Safety | Phase::Heal | Phase::Liveness => self.wish(talk, phase).await,
            Phase::Looking | Phase::Over => self.audit(talk),
        }
    }

    async fn wish(&mut self, talk: &mut Conversation<'_>, phase: Phase) -> Result<(), End> {
        if self.next_wish > Instant::now() || self.troubled.elapsed() > LAST_MESSAGES || talk.state.under_way() >= UNDER_WAY_MAX {
            return Ok(());
        }
        let pause = self.dice.below(if self.around.is_steady { STEADY_PAUSE_MS_MAX } else { PAUSE_MS_MAX });
        self.next_wish = Instant::now() + Duration::from_millis(pause as u64);
        let (send, is_phone) = (self.next_send(), self.resource == PHONE);
        let request = match self.dice.below(100) {
            _ if self.around.is_steady || phase == Phase::Liveness => wishes::message(self.name, &mut self.dice),
            0..2 => return Err(End::LogOut),
            2 => return Err(End::Lost("abandoned".to_owned())),
            3..7 if is_phone => return Err(End::Broken("broken off".to_owned())),
            _ => wishes::any(self.name, &send, is_phone, &mut self.dice),
        };
        talk.ask(send, request).await;
        Ok(())
    }

    fn audit(&mut self, talk: &mut Conversation<'_>) -> Result<(), End> {
        if std::mem::replace(&mut self.is_auditing, true) {
            return Err(End::Audited);
        }
        talk.state.duties.extend(wishes::reads(&bare(self.name)).into_iter().chain([Request::Audit { after: None }]));
        Ok(())
    }

    fn next_send(&mut self) -> String {
        self.sent += 1;
        format!("{}-{}-{}", self.name, self.resource, self.sent)
    }
}
