//! The history of a run: the actions and observations of clients, as JSON lines in the order of time.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

use crate::judge::{AccountEvent, Act, ActResult, BackendEvent, PhoneEvent};

/// One thing that one session did or saw.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct HistoryLine {
    /// Microseconds since the run began, by a clock that never goes back.
    pub at: u64,
    /// One life of a session. A client that connects again and does not resume is another session, also with the same JID.
    pub session: String,
    /// The node that the session is connected to.
    pub node: u32,
    /// The room's bare JID; empty if the line is about no room.
    pub room: String,
    #[serde(flatten)]
    pub event: Event,
}

/// One event: a session did or saw something, or something happened to the cluster. `send` is the name of a send, which is unique
/// in the run. If the send is a stanza with an id, that id is the name.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(tag = "event", rename_all = "snake_case")]
pub enum Event {
    /// The session is in the room, and was shown everything that a newcomer is shown.
    Joined,
    /// The session is no longer in the room, or its connection has ended.
    Left {
        /// For people: whether the session left, was removed or was cut off.
        why: String,
    },
    /// The session asks for something.
    Invoke {
        send: String,
        #[serde(flatten)]
        act: Act,
    },
    /// The request succeeded: the room reflected the message, or answered the request.
    Ok {
        send: String,
        #[serde(flatten)]
        answer: ActResult,
    },
    /// The request came back as an error.
    Refused {
        send: String,
        /// The error's type and condition, such as `wait resource-constraint`.
        error: String,
    },
    /// The session will not learn what became of its request.
    Unknown { send: String },
    /// The session was shown a groupchat message.
    Received {
        /// The id that the room gave the message (XEP-0359).
        stanza_id: String,
        /// The id that the sender gave the message, which is the name of the send.
        send: Option<String>,
        /// Whether the message is older than the session's stay in the room (XEP-0203).
        delayed: bool,
        /// The sender's nick.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        nick: Option<String>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        body: Option<String>,
        /// The whole stanza.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        stanza: Option<String>,
    },
    /// The session was shown a message of the room's archive (XEP-0313).
    Archived {
        /// The name of the request that asked for it.
        asked: String,
        /// The id that the room gave the message.
        stanza_id: String,
        /// Whether only the id and the time of the message are left, because it was retracted.
        wiped: bool,
        /// The id that the sender gave the message, which is the name of the send.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        send: Option<String>,
        /// The sender's nick.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        nick: Option<String>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        body: Option<String>,
        /// The whole message.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        stanza: Option<String>,
    },
    /// The session was shown any other stanza, of this room or of none.
    Seen {
        /// As XML.
        stanza: String,
    },
    /// The client did not read for a while, as people with bad connections do. The line names no room.
    Slept {
        /// When it stopped reading, in microseconds since the run began.
        since: u64,
    },
    /// The client has asked for its session after its connection broke (XEP-0198). The line names no room.
    Resumed {
        /// When the connection broke, in microseconds since the run began.
        since: u64,
        /// The node of that connection.
        from: u32,
        outcome: ResumeOutcome,
    },
    /// This machine or its disk was late. The session of the line is `machine`.
    Stalled {
        /// When it began to be late, in microseconds since the run began.
        since: u64,
    },
    /// The run enters a phase. The session of the line is `runner`.
    Phase { phase: Phase },
    /// A fault begins, is felt or ends. The session of the line is `injector`, and the node is the one that has the fault, if it
    /// is a single one.
    Fault(FaultLine),
    /// A fault has lasted until now, and the cluster had to serve meanwhile. The node is the one that it concerns most.
    Outage {
        /// When it began, in microseconds since the run began.
        since: u64,
        /// From this time on, service had to be normal.
        recovered_by: u64,
        /// The nodes that need not be ready.
        faulty: Vec<u32>,
        /// The shards that had no majority, as the status had warned.
        lost_shards: Vec<u16>,
    },
    /// The answer of the node's `/readyz` has changed. Before its first such line, a node is not ready.
    Readiness { ready: bool },
    /// An event of the traffic `contacts`. The line names no room.
    Account(AccountEvent),
    /// An event of the traffic `phones`. The line names no room.
    Phone(PhoneEvent),
    /// An event of the application's backend. The line names no room.
    Backend(BackendEvent),
}

/// What came of a client's wish to go on with its session.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ResumeOutcome {
    /// The session goes on under its name.
    Done,
    /// A node has said that the session is gone.
    Refused,
    /// No node has answered in time.
    Unanswered,
    /// A node has said that it has handled fewer stanzas than were acknowledged, or more than were sent.
    Miscounted,
    /// The client came after its time, on purpose, and was refused.
    TooLate,
    /// The client came after its time, on purpose, and its session was still there.
    Overdue,
}

/// The parts of a run, in this order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Phase {
    /// There are no faults. Clients make rooms and enter them.
    Setting,
    /// Faults come and go. No invariant may be broken.
    Safety,
    /// The run takes back the last faults.
    Heal,
    /// There are no faults any more. Everything must work again, within limits.
    Liveness,
    /// The clients ask for nothing any more. The run looks at the rooms through every node.
    Looking,
    /// The clients disconnect.
    Over,
}

/// One stage of one fault.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct FaultLine {
    /// The number of the fault in the run, from 1. All lines of a fault have the same number.
    pub fault: u32,
    /// The class of the fault, such as `kill`, `one_way_cut` or `disk_full`.
    pub class: String,
    pub stage: FaultStage,
    /// For people: which node has the fault, how strong it is, and what shows its effect.
    pub detail: String,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FaultStage {
    /// The fault is there from now on.
    Begun,
    /// The fault had an effect: a process is gone, bytes were held back, or a write failed. Without this line the run is
    /// inconclusive.
    Felt,
    /// The fault is taken back. A node that was killed serves again.
    Ended,
}

impl Event {
    /// A session sends a message to all.
    pub fn say(send: &str) -> Event {
        Event::Invoke { send: send.to_owned(), act: Act::default() }
    }

    /// Whether a session asks to enter a room.
    pub fn asks_to_enter(&self) -> bool {
        matches!(self, Event::Invoke { act: Act::Enter { .. }, .. })
    }

    /// A session is shown a message. The line leaves out the nick, the text and the stanza.
    pub fn received(stanza_id: String, send: Option<String>, delayed: bool) -> Event {
        Event::Received { stanza_id, send, delayed, nick: None, body: None, stanza: None }
    }

    /// The room reflects a message to its sender.
    pub fn said(send: &str, stanza_id: &str) -> Event {
        Event::Ok { send: send.to_owned(), answer: ActResult::Reflected { stanza_id: stanza_id.to_owned() } }
    }
}

/// All lines that a recorder kept of one run.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct History {
    /// In the order of time.
    pub lines: Vec<HistoryLine>,
}

/// A line that does not parse.
#[derive(Debug, thiserror::Error)]
#[error("line {number} is not a valid history line: {cause}")]
pub struct HistoryError {
    /// The number of the line, from 1.
    pub number: usize,
    pub cause: serde_json::Error,
}

impl History {
    /// Reads JSON lines.
    pub fn parse(text: &str) -> Result<History, HistoryError> {
        let line = |(index, line)| serde_json::from_str(line).map_err(|cause| HistoryError { number: index + 1, cause });
        let mut lines: Vec<HistoryLine> = text.lines().enumerate().map(line).collect::<Result<_, _>>()?;
        // A client that cannot resume learns late that its session has ended.
        lines.sort_by_key(|line| line.at);
        Ok(History { lines })
    }

    pub fn of_room(&self, room: &str) -> Vec<&HistoryLine> {
        self.lines.iter().filter(|line| line.room == room).collect()
    }
}

/// Each session with its lines. The sessions are in the order of their first lines.
pub fn by_session<'a>(lines: &[&'a HistoryLine]) -> Vec<(&'a str, Vec<&'a HistoryLine>)> {
    let mut sessions: Vec<(&str, Vec<&HistoryLine>)> = Vec::new();
    let mut places: BTreeMap<&str, usize> = BTreeMap::new();
    for line in lines {
        let place = *places.entry(&line.session).or_insert(sessions.len());
        match sessions.get_mut(place) {
            Some((_, lines)) => lines.push(line),
            None => sessions.push((&line.session, vec![line])),
        }
    }
    sessions
}

impl fmt::Display for HistoryLine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&serde_json::to_string(self).map_err(|_| fmt::Error)?)
    }
}

impl fmt::Display for History {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.lines.iter().try_for_each(|line| writeln!(f, "{line}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::judge::sketch::history;

    #[test]
    fn a_history_is_written_and_read_line_by_line() {
        let history = history("A joined\nA invoke s1\nA received 1 s1\nA ok s1 1\nA seen <x/>\nA left cut");
        let text = history.to_string();
        assert_eq!(text.lines().count(), 6);
        assert_eq!(History::parse(&text).expect("it was written so"), history);
        let line = r#"{"at":1,"session":"A","node":1,"room":"r@s","event":"invoke","send":"s1","act":"say"}"#;
        assert_eq!(text.lines().nth(1), Some(line));
    }

    #[test]
    fn a_line_that_is_none_is_named() {
        let error =
            History::parse("{\"at\":0,\"session\":\"A\",\"node\":1,\"room\":\"r\",\"event\":\"joined\"}\n{}").expect_err("two");
        assert!(error.to_string().starts_with("line 2 is not a valid history line: missing field"), "{error}");
    }
}
