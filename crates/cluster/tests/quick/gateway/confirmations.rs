//! Simulates three sessions that share a stream, and a peer that stalls, miscounts and breaks it.

use std::collections::VecDeque;

use conclave_cluster::gateway::confirmations::{AfterBreak, BreakCause, Confirmations, Confirmed};
use conclave_cluster::gateway::writing::{give_up_oldest, next_bytes, write_batch};
use conclave_xmpp::Jid;
use conclave_xmpp::backlog::{Backlog, Outgoing};
use conclave_xmpp::management::Miscount;
use proptest::prelude::*;

use super::{backlog, shared};

const STANZAS: usize = 20;
const PEER_BYTES_MAX: usize = 15_000;

/// This session has the stanzas of a room, and the others have those of users.
const OCCUPANT: usize = 2;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Id {
    session: usize,
    /// From 0.
    index: usize,
}

/// A stanza for which the peer ends the stream.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Poison {
    Content(Id),
    Size(Id),
}

#[derive(Clone, Copy, Debug)]
enum Step {
    Write(usize),
    Reply,
    Tick,
    Read,
    Answer,
    LoseAnswer,
    Miscount,
    Break(BreakCause),
}

const PROGRESS: [Step; 7] = [Step::Write(0), Step::Write(1), Step::Write(2), Step::Reply, Step::Tick, Step::Read, Step::Answer];
const FAULTS: [Step; 4] = [Step::LoseAnswer, Step::Miscount, Step::Break(BreakCause::Own), Step::Break(BreakCause::Other)];

enum Sent {
    Stanza { id: Id, bytes: usize },
    Reply,
    Request(u64),
}

struct Line {
    backlogs: [Backlog; 3],
    confirmations: Confirmations<usize>,
    has_acks: bool,
    poison: Option<Poison>,
    unread: VecDeque<Sent>,
    /// The peer's count on this stream.
    handled: u64,
    /// Counts, or the numbers of pings. Only the latter outlive their stream.
    answers: VecDeque<u64>,
    received: Vec<Id>,
    returned: Vec<Id>,
    is_ended: [bool; 3],
    now: u64,
}

fn stanza(id: Id, poison: Option<Poison>) -> Outgoing {
    let length = match id.index {
        _ if poison == Some(Poison::Size(id)) => PEER_BYTES_MAX,
        7 => PEER_BYTES_MAX - 1000,
        _ => 3000,
    };
    let xml = format!("<message><body>#{}#{}</body></message>", id.index, "x".repeat(length));
    if id.session == OCCUPANT { shared(&xml) } else { Outgoing::Whole(xml.into()) }
}

fn id_of(session: usize, stanza: &[u8]) -> Id {
    Id { session, index: str::from_utf8(stanza).unwrap().split('#').nth(1).unwrap().parse().unwrap() }
}

impl Line {
    fn new(has_acks: bool, poison: Option<Poison>) -> Line {
        let mut confirmations = Confirmations::default();
        confirmations.begin_stream(50, None);

        Line {
            backlogs: [0, 1, 2].map(|session| backlog((0..STANZAS).map(|index| stanza(Id { session, index }, poison)))),
            confirmations,
            has_acks,
            poison,
            unread: VecDeque::new(),
            handled: 0,
            answers: VecDeque::new(),
            received: Vec::new(),
            returned: Vec::new(),
            is_ended: [false; 3],
            now: 0,
        }
    }

    fn step(&mut self, step: Step) {
        match step {
            Step::Write(session) => self.write(session),
            Step::Reply => {
                self.confirmations.wrote_others(1);
                self.unread.push_back(Sent::Reply);
            }
            Step::Tick => {
                self.now += 40;
                let is_due = self.confirmations.ask_at().is_some_and(|at| at <= self.now);
                self.unread.extend(is_due.then(|| Sent::Request(self.confirmations.ask(self.now))));
            }
            Step::Read => (0..5).for_each(|_| self.read()),
            Step::Answer => self.answer(),
            Step::LoseAnswer => _ = self.answers.pop_front(),
            Step::Miscount => {
                let sent = self.handled + self.unread.iter().filter(|sent| !matches!(sent, Sent::Request(_))).count() as u64;
                assert_eq!(self.confirmations.acknowledged(sent as u32 + 1), Err(Miscount::High(sent)));
            }
            Step::Break(cause) => self.break_stream(cause),
        }
    }

    fn write(&mut self, session: usize) {
        let address = Jid::from_stored("ann@far/r");
        let backlog = &mut self.backlogs[session];
        if self.is_ended[session] || backlog.waiting().stanzas == 0 {
            return;
        }
        let Some(limits) = self.confirmations.admit(next_bytes(backlog, &address), self.now) else { return };

        let mut out = Vec::new();
        let taken = write_batch(backlog, &address, limits, &mut out);
        let stanzas = str::from_utf8(&out).unwrap().split_inclusive("</message>");
        self.unread.extend(stanzas.map(|stanza| Sent::Stanza { id: id_of(session, stanza.as_bytes()), bytes: stanza.len() }));
        self.returned.extend(taken.bounced.iter().map(|stanza| id_of(session, stanza)));

        self.is_ended[session] = taken.has_gap;
        if taken.has_gap {
            self.confirmations.wrote_others(taken.written.stanzas);
        } else {
            self.confirmations.wrote(session, taken.written, self.now);
        }
    }

    fn read(&mut self) {
        match self.unread.pop_front() {
            Some(Sent::Stanza { bytes, .. }) if bytes > PEER_BYTES_MAX => self.break_stream(BreakCause::Refusal),
            Some(Sent::Stanza { id, .. }) if self.poison == Some(Poison::Content(id)) => self.break_stream(BreakCause::Other),
            Some(Sent::Stanza { id, .. }) => {
                assert!(id.index == 0 || self.is_done(Id { index: id.index - 1, ..id }), "a gap before {id:?}");
                self.received.push(id);
                self.handled += 1;
            }
            Some(Sent::Reply) => self.handled += 1,
            Some(Sent::Request(number)) => self.answers.push_back(if self.has_acks { self.handled } else { number }),
            None => {}
        }
    }

    fn answer(&mut self) {
        let confirmed = match self.answers.pop_front() {
            Some(count) if self.has_acks => self.confirmations.acknowledged(count as u32).unwrap(),
            Some(number) => self.confirmations.answered(number),
            None => return,
        };

        for Confirmed { session, count } in confirmed {
            let last = Id { session, index: count as usize - 1 };
            assert!(self.is_done(last), "{last:?} is confirmed, but the peer has not read it");
            self.backlogs[session].acknowledge(count as u32).unwrap();
        }
    }

    fn is_done(&self, id: Id) -> bool {
        self.received.contains(&id) || self.returned.contains(&id)
    }

    fn break_stream(&mut self, cause: BreakCause) {
        self.unread.clear();
        self.answers.retain(|_| !self.has_acks);
        self.handled = 0;

        match self.confirmations.broke(cause, self.now) {
            AfterBreak::Rewind(sessions) => sessions.into_iter().for_each(|session| self.backlogs[session].rewind()),
            AfterBreak::GiveUp(session) => match give_up_oldest(&mut self.backlogs[session]) {
                Some(Outgoing::Whole(stanza)) => self.returned.push(id_of(session, &stanza)),
                _ => self.is_ended[session] = true,
            },
        }
        self.confirmations.begin_stream(50, None);
    }

    /// Runs without faults, until every session has ended or has all its stanzas confirmed.
    fn settle(&mut self) {
        while (0..3).any(|session| !self.is_ended[session] && self.backlogs[session].after(0).next().is_some()) {
            assert!(self.now < 60_000, "the stream makes no progress");
            PROGRESS.into_iter().for_each(|step| self.step(step));
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn a_peer_that_stalls_and_breaks_gets_all_in_order(
        has_acks: bool,
        steps in prop::collection::vec(prop::sample::select([&PROGRESS[..], &PROGRESS, &FAULTS].concat()), 0..200),
    ) {
        let mut line = Line::new(has_acks, None);
        steps.into_iter().for_each(|step| line.step(step));
        line.settle();
    }

    #[test]
    fn a_stanza_that_breaks_the_stream_costs_no_other(has_acks: bool, is_long: bool, session in 0..3_usize, index in 0..STANZAS) {
        let id = Id { session, index };
        let mut line = Line::new(has_acks, Some(if is_long { Poison::Size(id) } else { Poison::Content(id) }));
        line.settle();

        prop_assert_eq!(line.is_ended, [false, false, session == OCCUPANT]);
        prop_assert_eq!(line.returned, Vec::from_iter((session != OCCUPANT).then_some(id)));
        if is_long {
            let missing = if session == OCCUPANT { STANZAS - index } else { 1 };
            prop_assert_eq!(line.received.len(), 3 * STANZAS - missing, "a stanza came twice");
        }
    }
}

#[test]
fn a_count_that_goes_back_is_refused() {
    let mut line = Line::new(true, None);
    line.settle();
    assert_eq!(line.confirmations.acknowledged(1), Err(Miscount::Low));
}
