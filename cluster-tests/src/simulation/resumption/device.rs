//! A device of the traffic `contacts`. It has one session after the other, with the client and the wishes of the chaos runs.

use conclave_accounts::BindOptions;
use conclave_xmpp::Session;

use super::client_stream::{ClientStream, State};
use super::contacts::Stage;
use super::lifetime::Login;
use super::meta::account;
use crate::judge::{AccountEvent, Phase, Request};
use crate::traffic::contacts::client_state::ClientState;
use crate::traffic::contacts::{PHONE, wishes};

/// The longest pause between two wishes, in milliseconds.
const PAUSE_MS_MAX: u64 = 250;

/// How long a device stays offline, in milliseconds. Sometimes both of an account are, and sometimes the grace runs out.
const RESTS_MS: [u64; 5] = [0, 20, 100, 500, 2000];

/// A device has no wish while this many requests are open, so that it stays below the node's limit.
const UNDER_WAY_MAX: usize = 16;

pub struct Device {
    pub name: &'static str,
    resource: &'static str,
    session: Option<DeviceSession>,
    /// It neither logs in nor has a wish before this time.
    rests_until: u64,
    last_id: Option<String>,
    is_introduced: bool,
}

struct DeviceSession {
    /// The session's name in the history.
    label: String,
    stream: ClientStream,
    client: ClientState,
    is_auditing: bool,
}

#[derive(Clone, Copy, Debug)]
pub enum Exit {
    LoggedOut,
    Abandoned,
    Lost,
}

impl Device {
    pub fn new(name: &'static str, resource: &'static str) -> Device {
        Device { name, resource, session: None, rests_until: 0, last_id: None, is_introduced: false }
    }

    /// Whether it has a session, and waits for nothing.
    pub fn is_idle(&self) -> bool {
        self.session.as_ref().is_some_and(|session| session.client.duties.is_empty() && session.stream.is_settled())
    }

    pub fn is_offline(&self) -> bool {
        self.session.is_none()
    }

    pub fn has_audited(&self) -> bool {
        self.is_idle() && self.session.as_ref().is_some_and(|session| session.is_auditing)
    }

    pub fn forget_account(&mut self, stage: &mut Stage) {
        self.end_session(Exit::Abandoned, stage);
        *self = Device::new(self.name, self.resource);
    }

    pub fn step(&mut self, stage: &mut Stage) {
        let Some(session) = &mut self.session else { return self.log_in(stage) };
        session.read(stage);

        match session.stream.state {
            State::Resuming => {}
            State::Away if self.resource == PHONE && session.stream.is_bound() => {
                if let Some(process) = stage.cluster.pick_serving().filter(|_| stage.cluster.once_in(5)) {
                    session.stream.connect(&process);
                }
            }
            State::Away | State::Refused => self.end_session(Exit::Lost, stage),
            State::Online if session.client.duties.is_empty() => self.follow_phase(stage),
            State::Online => {
                session.client.do_duty(stage.cluster.tasks.elapsed(), || stage.next_send(self.name));
                session.flush(stage);
            }
        }
    }

    pub fn end_session(&mut self, exit: Exit, stage: &mut Stage) {
        let Some(mut session) = self.session.take() else { return };
        session.client.events.push(AccountEvent::Ended { why: format!("{exit:?}") });
        session.flush(stage);

        self.last_id = session.client.last_id;
        self.rests_until = stage.now() + stage.dice.pick(&RESTS_MS);
        match exit {
            Exit::LoggedOut => session.stream.log_out(),
            Exit::Abandoned | Exit::Lost => session.stream.abandon(),
        }
    }

    fn log_in(&mut self, stage: &mut Stage) {
        // After the faults, a login would repair a stale presence before the judge looks at it.
        if stage.now() < self.rests_until || stage.phase == Phase::Liveness || stage.is_being_replaced(self.name) {
            return;
        }
        let Some(process) = stage.cluster.pick_serving() else { return };

        let jid = account(self.name).with_resource(self.resource).expect("it is a resource");
        let id = stage.next_number();
        let label = format!("{jid}#{id}");
        let uses_bind2 = stage.cluster.once_in(3);
        let mut stream = ClientStream::new(Login {
            session: Session { jid, id },
            options: BindOptions { syncs: uses_bind2, carbons: uses_bind2 },
            is_resumable: self.resource == PHONE,
        });
        stream.connect(&process);

        let client = ClientState::begin(account(self.name).to_string(), self.last_id.take());
        self.session = Some(DeviceSession { label, stream, client, is_auditing: false });
    }

    fn follow_phase(&mut self, stage: &mut Stage) {
        let Some(session) = &mut self.session else { return };
        match stage.phase {
            Phase::Setting | Phase::Safety if self.resource == PHONE && !self.is_introduced => {
                self.is_introduced = true;
                for request in wishes::introductions(self.name) {
                    self.ask(stage.next_send(self.name), request, stage);
                }
            }
            Phase::Safety if stage.now() >= self.rests_until && session.client.under_way() < UNDER_WAY_MAX => self.wish(stage),
            Phase::Looking if !session.is_auditing => {
                session.is_auditing = true;
                session.client.duties.extend(wishes::reads(account(self.name).as_str()));
                session.client.duties.push_back(Request::Audit { after: None });
            }
            _ => {}
        }
    }

    fn wish(&mut self, stage: &mut Stage) {
        let Some(session) = &mut self.session else { return };
        self.rests_until = stage.now() + stage.dice.below(PAUSE_MS_MAX);

        let is_phone = self.resource == PHONE;
        match stage.dice.below(100) {
            0 => self.end_session(Exit::LoggedOut, stage),
            1 => self.end_session(Exit::Abandoned, stage),
            2..10 if is_phone => session.stream.disconnect(stage.cluster.once_in(2)),
            _ => {
                session.stream.acknowledge();
                let send = stage.next_send(self.name);
                let request = wishes::any(self.name, &send, is_phone, &mut stage.dice);
                self.ask(send, request, stage);
            }
        }
    }

    /// Does nothing while the device is offline.
    pub fn ask(&mut self, send: String, request: Request, stage: &mut Stage) {
        let Some(session) = &mut self.session else { return };
        let sent = (self.resource == PHONE).then(|| session.stream.sent());
        session.client.ask(send, request, sent);
        session.flush(stage);
    }
}

impl DeviceSession {
    fn read(&mut self, stage: &mut Stage) {
        for stanza in self.stream.read() {
            self.client.take(&stanza, stage.cluster.tasks.elapsed());
        }
        // Not earlier: after a resumption, the error for a stanza follows its acknowledgement.
        if self.client.under_way() > 0 && self.stream.has_read_all() {
            self.client.note_acknowledgements(self.stream.acknowledged as usize);
        }
        self.flush(stage);
    }

    /// Records the client's events, and writes its stanzas. The history knows a session only once it is bound.
    fn flush(&mut self, stage: &mut Stage) {
        if !self.stream.is_bound() {
            return;
        }
        for event in std::mem::take(&mut self.client.events) {
            stage.record(&self.label, self.stream.node, event);
        }
        for stanza in std::mem::take(&mut self.client.outgoing) {
            self.stream.send(stanza);
        }
    }
}
