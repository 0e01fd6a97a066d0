//! A run as the checkers need it: rooms with their entries, sessions with their stays, and requests with their answers. It is
//! made once, and every checker reads it.

mod accounts;
mod goodbyes;
mod kept;
mod order;
mod ranks;
mod reach;
mod seating;
mod sight;
mod stay;
mod trouble;
mod whois;

use std::collections::{BTreeMap, BTreeSet};

use crate::judge::{
    Act, ActResult, BackendEvent, Committed, CommittedMessage, Deed, Event, FaultLine, Findings, HistoryLine, LoggedEntry, Phase,
    PhoneEvent, Run,
};

pub(crate) use accounts::{Accounts, Call, DeviceSession, FinalArchive, Life};
pub(crate) use goodbyes::goodbyes;
pub(crate) use kept::Kept;
pub(crate) use order::Order;
pub(crate) use ranks::Ranks;
pub(crate) use seating::{Departure, Gone, Seat, Seating};
pub(crate) use sight::{Presence, Reader, Sight};
pub(crate) use stay::{Session, Stay};
pub(crate) use trouble::Trouble;
pub(crate) use whois::Whois;

pub(crate) struct Evidence<'a> {
    pub run: &'a Run,
    /// By their bare JIDs.
    pub rooms: BTreeMap<&'a str, Room<'a>>,
    /// All requests, by the names of their sends.
    pub asked: BTreeMap<&'a str, Asked<'a>>,
    /// When the entries of each shard were decided and done, as far as that is known.
    pub orders: BTreeMap<u16, Order>,
    /// When each phase began.
    pub phases: BTreeMap<Phase, u64>,
    /// The lines of all faults, in the order of time.
    pub faults: Vec<(&'a HistoryLine, &'a FaultLine)>,
    /// The same faults, each with all of its lines.
    pub troubles: Vec<Trouble<'a>>,
    /// When clients did not read.
    pub naps: Naps<'a>,
    /// When the machine was late.
    pub stalls: Stalls,
    pub accounts: Accounts<'a>,
    /// The lines of the traffic `phones`, in the order of time.
    pub phones: Vec<(&'a HistoryLine, &'a PhoneEvent)>,
    /// The lines of the backend, in the order of time.
    pub backend: Vec<(&'a HistoryLine, &'a BackendEvent)>,
}

/// A request of a session.
pub(crate) struct Asked<'a> {
    pub line: &'a HistoryLine,
    pub act: &'a Act,
    /// The line with `Ok`, `Refused` or `Unknown`; none if the history has no such line.
    pub end: Option<&'a HistoryLine>,
}

/// One room, with all of its lives: a room that ends and is made again has several.
pub(crate) struct Room<'a> {
    pub jid: &'a str,
    /// The shard that has the room; none if the journal has no entry of the room.
    pub shard: Option<u16>,
    /// The lines of the history that are about the room.
    pub lines: Vec<&'a HistoryLine>,
    /// The entries of the room, and those of its shard that are about nodes, but no void ones.
    pub entries: Vec<&'a LoggedEntry>,
    /// M(r): the messages with a text, of all lives.
    pub committed: Committed,
    /// The position of each message in M(r), by its stanza id.
    pub positions: BTreeMap<String, usize>,
    /// The position in M(r) at which each life begins.
    pub lives: Vec<usize>,
    /// The entry that retracted each message, by the stanza id of the message.
    pub retracted: BTreeMap<&'a str, &'a LoggedEntry>,
    pub seating: Seating<'a>,
    pub sessions: Vec<Session<'a>>,
}

impl<'a> Evidence<'a> {
    pub fn of(run: &'a Run) -> Evidence<'a> {
        let asked = asked(run);
        let mut rooms = rooms(run);
        if !lacking(run).is_empty() {
            // The journal lacks a shard. A room without entries may have been in that shard, so the checkers leave it out.
            rooms.retain(|_, room| room.shard.is_some());
        }
        let (orders, phases) = (Order::of_shards(run, &asked, &rooms), phases(run));
        let whole = phases.get(&Phase::Liveness).copied();
        for room in rooms.values_mut() {
            if let Some(order) = room.shard.and_then(|shard| orders.get(&shard)) {
                stay::locate(room, order);
                reach::extend(room, order, whole);
            }
        }
        let faults = faults(run);
        let troubles = trouble::troubles(&faults);
        let (naps, stalls, accounts) = (Naps::of(run), Stalls::of(run), Accounts::of(run));
        Evidence {
            run,
            rooms,
            asked,
            orders,
            phases,
            faults,
            troubles,
            naps,
            stalls,
            accounts,
            phones: phones(run),
            backend: backend(run),
        }
    }

    /// When a phase began; none if the run never reached it.
    pub fn began(&self, phase: Phase) -> Option<u64> {
        self.phases.get(&phase).copied()
    }

    /// The findings of a check in all rooms.
    pub fn in_rooms(&self, check: impl Fn(&Room<'a>) -> Findings) -> Findings {
        self.rooms.values().map(check).collect()
    }

    /// The times of the entries in the room's shard.
    pub fn order(&self, room: &Room<'_>) -> Option<&Order> {
        self.orders.get(&room.shard?)
    }
}

impl<'a> Room<'a> {
    /// All stays of all sessions.
    pub fn stays(&self) -> impl Iterator<Item = (&Session<'a>, &Stay<'a>)> {
        self.sessions.iter().flat_map(|session| session.stays.iter().map(move |stay| (session, stay)))
    }

    /// Whether the room shows all occupants to everybody, and nobody else. The configuration can hide a role, or show people who
    /// are not in the room.
    pub fn shows_all(&self) -> bool {
        let mut all = self.entries.iter().filter_map(|entry| match &entry.deed {
            Deed::Configure { fields, .. } => fields.get("presencebroadcast"),
            _ => None,
        });
        all.all(|shown| {
            let roles: BTreeSet<&str> = shown.split(',').collect();
            roles == ["moderator", "participant", "visitor"].into()
        })
    }

    /// Adds to each breach the entries of the messages that its lines are about.
    pub fn cite(&self, mut findings: Findings) -> Findings {
        for breach in &mut findings.breaches {
            let named = breach.proof.iter().filter_map(|line| match &line.event {
                Event::Received { stanza_id, .. } | Event::Ok { answer: ActResult::Reflected { stanza_id }, .. } => {
                    Some(stanza_id)
                }
                _ => None,
            });
            for entry in named.filter_map(|stanza_id| self.message(stanza_id)) {
                if !breach.entries.contains(entry) {
                    breach.entries.push(entry.clone());
                }
            }
        }
        findings
    }

    /// Whether a message was retracted before this entry.
    pub fn is_retracted(&self, stanza_id: &str, before: u64) -> bool {
        self.retracted.get(stanza_id).is_some_and(|entry| entry.index < before)
    }

    /// The committed message with this stanza id.
    pub fn message(&self, stanza_id: &str) -> Option<&'a LoggedEntry> {
        let index = self.seating.spoken.get(stanza_id)?;
        Some(self.entries[*index])
    }
}

/// The bare JID of a full one, or of itself.
pub(crate) fn bare(jid: &str) -> &str {
    jid.split_once('/').map_or(jid, |(bare, _)| bare)
}

/// The full JID of a session's name, `jid#life`.
pub(crate) fn full(session: &str) -> &str {
    session.rsplit_once('#').map_or(session, |(jid, _)| jid)
}

fn asked(run: &Run) -> BTreeMap<&str, Asked<'_>> {
    let mut asked: BTreeMap<&str, Asked<'_>> = BTreeMap::new();
    for line in &run.history.lines {
        match &line.event {
            Event::Invoke { send, act } => drop(asked.entry(send).or_insert(Asked { line, act, end: None })),
            Event::Ok { send, .. } | Event::Refused { send, .. } | Event::Unknown { send } => {
                if let Some(asked) = asked.get_mut(send.as_str()) {
                    asked.end.get_or_insert(line);
                }
            }
            _ => {}
        }
    }
    asked
}

impl<'a> Asked<'a> {
    /// The line with the room's decision. A refusal is one, too, unless it tells the client to wait.
    pub fn decision(&self) -> Option<&'a HistoryLine> {
        self.end.filter(|end| match &end.event {
            Event::Ok { .. } => true,
            Event::Refused { error, .. } => !error.starts_with("wait"),
            _ => false,
        })
    }

    /// The answer, if the request succeeded.
    pub fn answer(&self) -> Option<&ActResult> {
        match &self.end?.event {
            Event::Ok { answer, .. } => Some(answer),
            _ => None,
        }
    }
}

fn phases(run: &Run) -> BTreeMap<Phase, u64> {
    let phase = |line: &HistoryLine| match line.event {
        Event::Phase { phase } => Some((phase, line.at)),
        _ => None,
    };
    run.history.lines.iter().filter_map(phase).collect()
}

fn faults(run: &Run) -> Vec<(&HistoryLine, &FaultLine)> {
    let faults = run.history.lines.iter().filter_map(|line| match &line.event {
        Event::Fault(fault) => Some((line, fault)),
        _ => None,
    });
    faults.collect()
}

fn phones(run: &Run) -> Vec<(&HistoryLine, &PhoneEvent)> {
    let lines = run.history.lines.iter();
    lines.filter_map(|line| if let Event::Phone(event) = &line.event { Some((line, event)) } else { None }).collect()
}

fn backend(run: &Run) -> Vec<(&HistoryLine, &BackendEvent)> {
    let lines = run.history.lines.iter();
    lines.filter_map(|line| if let Event::Backend(event) = &line.event { Some((line, event)) } else { None }).collect()
}

/// The shards that have replicas but no entry in the journal. The journal must be incomplete then, because the home of every
/// shard writes an entry, even if nobody uses the shard.
pub(crate) fn lacking(run: &Run) -> BTreeSet<u16> {
    let there: BTreeSet<u16> = run.journal.iter().map(|entry| entry.shard).collect();
    run.replicas.iter().filter_map(|replica| replica.shard).filter(|shard| !there.contains(shard)).collect()
}

/// The rooms that the history or the journal names.
fn rooms(run: &Run) -> BTreeMap<&str, Room<'_>> {
    let mut lines: BTreeMap<&str, Vec<&HistoryLine>> = BTreeMap::new();
    for line in &run.history.lines {
        if !line.room.is_empty() && !matches!(line.event, Event::Phase { .. } | Event::Fault(_)) {
            lines.entry(&line.room).or_default().push(line);
        }
    }
    let mut entries = entries(run);
    let names: Vec<&str> = lines.keys().chain(entries.keys()).copied().collect();
    let mut reader = Reader::default();
    let mut rooms = BTreeMap::new();
    for jid in names {
        let (lines, entries) = (lines.remove(jid).unwrap_or_default(), entries.remove(jid).unwrap_or_default());
        rooms.entry(jid).or_insert_with(|| room(jid, lines, entries, &mut reader));
    }
    rooms
}

fn room<'a>(jid: &'a str, lines: Vec<&'a HistoryLine>, entries: Vec<&'a LoggedEntry>, reader: &mut Reader) -> Room<'a> {
    let (committed, lives) = committed(jid, &entries);
    let sessions = stay::sessions(jid, &lines, reader);
    let shard = entries.first().map(|entry| entry.shard);
    let positions = committed.positions().into_iter().map(|(name, position)| (name.to_owned(), position)).collect();
    let (seating, retracted) = (Seating::of(&entries), retracted(&entries));
    Room { jid, shard, lines, seating, retracted, entries, committed, positions, lives, sessions }
}

/// The entries of each room. From its first one on, they include those of its shard that are about nodes. Void ones are left out.
fn entries(run: &Run) -> BTreeMap<&str, Vec<&LoggedEntry>> {
    let mut rooms: BTreeMap<&str, Vec<&LoggedEntry>> = BTreeMap::new();
    let mut of_shard: BTreeMap<u16, Vec<&str>> = BTreeMap::new();
    for entry in run.journal.iter().filter(|entry| !entry.void) {
        match (&entry.room, &entry.deed) {
            (Some(room), _) => {
                let entries = rooms.entry(room).or_default();
                if entries.is_empty() {
                    of_shard.entry(entry.shard).or_default().push(room);
                }
                entries.push(entry);
            }
            (None, Deed::Detach { .. } | Deed::Reattach { .. } | Deed::Moved { .. } | Deed::Lost { .. }) => {
                for room in of_shard.get(&entry.shard).into_iter().flatten() {
                    rooms.entry(room).or_default().push(entry);
                }
            }
            (None, _) => {}
        }
    }
    rooms
}

fn committed(room: &str, entries: &[&LoggedEntry]) -> (Committed, Vec<usize>) {
    let (mut messages, mut lives) = (Vec::new(), Vec::new());
    for entry in entries {
        match &entry.deed {
            Deed::Join { creates: true, .. } => lives.push(messages.len()),
            Deed::Message { stanza_id, send, body: Some(_), .. } => {
                messages.push(CommittedMessage { stanza_id: stanza_id.clone(), send: send.clone() });
            }
            _ => {}
        }
    }
    (Committed { room: room.to_owned(), messages }, lives)
}

/// When clients did not read, or had no connection. They saw the answers of that time late, which says nothing of the cluster.
/// The spans are listed by session.
#[derive(Default)]
pub(crate) struct Naps<'a>(BTreeMap<&'a str, Vec<(u64, u64)>>);

impl<'a> Naps<'a> {
    /// Reads the lines with which clients say so themselves.
    pub fn of(run: &'a Run) -> Naps<'a> {
        let mut naps = Naps::default();
        for line in &run.history.lines {
            if let Event::Slept { since } | Event::Resumed { since, .. } = line.event {
                naps.0.entry(&line.session).or_default().push((since, line.at));
            }
        }
        naps
    }

    /// Whether the session that asked was asleep at any time during the first `within` microseconds after its request.
    pub fn are_in(&self, asked: &Asked<'_>, within: u64) -> bool {
        self.touch(&asked.line.session, asked.line.at, asked.line.at + within)
    }

    /// Whether a session was asleep at any time in a span.
    pub fn touch(&self, session: &str, from: u64, to: u64) -> bool {
        let naps = self.0.get(session).into_iter().flatten();
        naps.into_iter().any(|(begun, over)| *begun <= to && *over >= from)
    }
}

/// When the machine was late. A thread of the runner that only sleeps and writes a byte has noted it. The nodes were as late as
/// that thread. The spans are in the order of time, and do not overlap.
#[derive(Default)]
pub(crate) struct Stalls(Vec<(u64, u64)>);

impl Stalls {
    pub fn of(run: &Run) -> Stalls {
        let stalled = run.history.lines.iter().filter_map(|line| match line.event {
            Event::Stalled { since } => Some((since, line.at)),
            _ => None,
        });
        Stalls(stalled.collect())
    }

    /// For how many microseconds of a span the machine was late.
    pub fn within(&self, from: u64, to: u64) -> u64 {
        self.0.iter().map(|(begun, over)| (*over).min(to).saturating_sub((*begun).max(from))).sum()
    }
}

/// The entry that retracted each message (XEP-0424, XEP-0425), by stanza id. A retraction of somebody else's message has no
/// effect, unless a moderator asks for it.
fn retracted<'a>(entries: &[&'a LoggedEntry]) -> BTreeMap<&'a str, &'a LoggedEntry> {
    let mut retracted = BTreeMap::new();
    // The account that sent each message of the present life of the room; none if the room itself did.
    let mut senders: BTreeMap<&str, Option<&str>> = BTreeMap::new();
    for entry in entries {
        let account = entry.by.as_deref().map(bare);
        match &entry.deed {
            Deed::Join { creates: true, .. } => senders.clear(),
            Deed::Message { stanza_id, retracts, .. } => {
                if let Some(id) = retracts.as_deref().filter(|id| senders.get(id) == Some(&account)) {
                    retracted.entry(id).or_insert(*entry);
                }
                senders.insert(stanza_id, account);
            }
            Deed::Retract { stanza_id, id, .. } => {
                if senders.contains_key(id.as_str()) {
                    retracted.entry(id.as_str()).or_insert(*entry);
                }
                senders.insert(stanza_id, None);
            }
            _ => {}
        }
    }
    retracted
}
