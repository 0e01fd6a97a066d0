//! What the talk of a play amounts to: whether the invariants held, and how long the pauses were.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::judge::{Committed, Event, History};
use crate::traffic::client::{ClusterClient, SERVICE, is_subject};
use crate::traffic::speaker::{LAST, spoken};

use super::talk::{ROOM, Talkers};

/// The client that reads the whole history of the room at the end.
const WITNESS: &str = "witness";

#[derive(Clone, Default, Debug)]
pub struct PlayFigures {
    pub messages: usize,
    /// The longest time in which nobody's message was acknowledged.
    pub pause_of_room: Duration,
    /// The longest time that one talker had to wait, with its way back into the room.
    pub pause_of_one: Duration,
    /// Messages that were refused, or whose sender does not know what became of them.
    pub unanswered: usize,
    /// Those of them that were refused.
    pub refused: usize,
}

impl PlayFigures {
    pub fn of(history: &History) -> PlayFigures {
        let mut account = PlayFigures::default();
        let mut last: BTreeMap<&str, u64> = BTreeMap::new();
        for line in &history.lines {
            match &line.event {
                Event::Ok { .. } => {
                    account.messages += 1;
                    // One life of a talker follows the other.
                    let talker = line.session.split('#').next().unwrap_or_default();
                    let since = |last: Option<u64>| Duration::from_micros(last.map_or(0, |last| line.at - last));
                    account.pause_of_room = account.pause_of_room.max(since(last.values().max().copied()));
                    account.pause_of_one = account.pause_of_one.max(since(last.insert(talker, line.at)));
                }
                Event::Refused { .. } => {
                    account.unanswered += 1;
                    account.refused += 1;
                }
                Event::Unknown { .. } => account.unanswered += 1,
                _ => {}
            }
        }
        account
    }
}

/// Ends the talk: somebody says the last message, everybody hears it, and a witness reads what the room has kept. An error names
/// the invariant that was broken.
pub async fn settle(talk: &mut Talkers) -> Result<PlayFigures, String> {
    talk.hush();
    let room = format!("{ROOM}@{SERVICE}");
    // A room without occupants would end, so this one stays until the witness has read.
    let mut closer = ClusterClient::must_open(&talk.address, "closer", "closer").await;
    closer.enter(ROOM, "closer").await;
    talk.recorder.record("closer", 0, &room, Event::say(LAST));
    closer.say_and_hear(ROOM, LAST).await;
    talk.ended().await;
    let account = PlayFigures::of(&talk.recorder.history());
    let mut witness = ClusterClient::must_open(&talk.address, WITNESS, WITNESS).await;
    witness.ask_to_enter(ROOM, WITNESS, "<history maxstanzas='10000'/>").await;
    witness.until("the subject of the room", is_subject).await;
    for (stanza_id, send, delayed) in witness.passed().iter().filter_map(spoken) {
        talk.recorder.record(WITNESS, 0, &room, Event::received(stanza_id, send, delayed));
    }
    let history = talk.recorder.history();
    let committed = Committed::shown_to(WITNESS, &history, &room);
    let verdicts = crate::CHECKERS.map(|(promise, check)| (promise, check(&history, &committed)));
    let broken = verdicts.iter().filter(|(_, verdict)| !verdict.passed());
    let broken: Vec<String> = broken.map(|(promise, verdict)| format!("{promise}: {verdict}")).collect();
    if broken.is_empty() { Ok(account) } else { Err(broken.join("\n")) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::judge::HistoryLine;

    #[test]
    fn pauses_go_over_the_lives_of_a_talker() {
        let line = |at, session: &str| HistoryLine {
            at,
            session: session.to_owned(),
            node: 0,
            room: String::new(),
            event: Event::said("s", "1"),
        };
        let history = History { lines: vec![line(1_000, "a#1"), line(3_000, "b#1"), line(4_000, "b#1"), line(9_000, "a#2")] };
        let account = PlayFigures::of(&history);
        assert_eq!((account.pause_of_room.as_millis(), account.pause_of_one.as_millis()), (5, 8));
    }
}
