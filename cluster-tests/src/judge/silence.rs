//! How long occupants were shown nothing although somebody had spoken.
//!
//! A session is silent from the moment at which another occupant sends a message until the session is shown a message again. Its
//! own node runs all that time, because a session ends with its node.

use std::collections::{BTreeMap, BTreeSet};

use crate::judge::{Act, Event, History, Phase};

/// One silence of one session in one room. Times are in microseconds since the run began.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Silence<'a> {
    pub session: &'a str,
    pub room: &'a str,
    pub node: u32,
    pub from: u64,
    pub to: u64,
}

impl Silence<'_> {
    pub fn length(&self) -> u64 {
        self.to - self.from
    }
}

/// All silences of a run until the traffic ends, in the order in which they ended.
pub fn silences(history: &History) -> Vec<Silence<'_>> {
    let mut listening = Listening::default();
    let before_the_end = |event: &Event| !matches!(event, Event::Phase { phase: Phase::Looking });
    for line in history.lines.iter().take_while(|line| before_the_end(&line.event)) {
        let (session, room, node) = (line.session.as_str(), line.room.as_str(), line.node);
        let since = match &line.event {
            Event::Invoke { send, act: Act::Say { .. } } => {
                listening.sent.insert(send, line.at);
                continue;
            }
            Event::Joined => {
                listening.heard.insert((session, room), line.at);
                continue;
            }
            Event::Received { send: Some(send), delayed: false, .. } => listening.hear((session, room), send, line.at),
            Event::Left { .. } => listening.leave((session, room)),
            _ => continue,
        };
        listening.silences.extend(since.map(|from| Silence { session, room, node, from, to: line.at }));
    }
    listening.silences
}

#[derive(Default)]
struct Listening<'a> {
    /// When each message was sent, by the name of the send.
    sent: BTreeMap<&'a str, u64>,
    /// When each session in a room last heard something.
    heard: BTreeMap<(&'a str, &'a str), u64>,
    /// When the messages that somebody in the room has heard were sent.
    spoken: BTreeMap<&'a str, BTreeSet<u64>>,
    silences: Vec<Silence<'a>>,
}

impl<'a> Listening<'a> {
    /// Returns the beginning of the silence that ends with this message.
    fn hear(&mut self, (session, room): (&'a str, &'a str), send: &str, at: u64) -> Option<u64> {
        let sent = *self.sent.get(send)?;
        self.spoken.entry(room).or_default().insert(sent);
        let heard = self.heard.insert((session, room), at)?;
        Some(sent.max(heard))
    }

    /// Returns since when a session that leaves has missed what others heard.
    fn leave(&mut self, key: (&'a str, &'a str)) -> Option<u64> {
        let heard = self.heard.remove(&key)?;
        self.spoken.get(key.1)?.range(heard + 1..).next().copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::judge::sketch;

    #[track_caller]
    fn lengths(text: &str, expected: &[(&str, u64)]) {
        let history = sketch::history(text);
        let silences: Vec<_> = silences(&history).iter().map(|silence| (silence.session, silence.length())).collect();
        assert_eq!(silences, expected);
    }

    #[test]
    fn a_silence_lasts_from_the_word_to_the_ear() {
        lengths("B joined\nA invoke s1\nC ok s0 0\nC ok s0 0\nB received 1 s1", &[("B", 3)]);
    }

    #[test]
    fn nobody_is_silent_while_nobody_speaks() {
        lengths("B joined\nC ok s0 0\nC ok s0 0\nA invoke s1\nB received 1 s1", &[("B", 1)]);
    }

    #[test]
    fn whoever_hears_something_is_not_silent() {
        lengths("B joined\nA invoke s1\nA invoke s2\nB received 1 s1\nB received 2 s2", &[("B", 2), ("B", 1)]);
    }

    #[test]
    fn a_session_that_ends_has_missed_what_others_heard() {
        let text = "B joined\nC joined\nA invoke s1\nC received 1 s1\nC ok s0 0\nB left cut";
        lengths(text, &[("C", 1), ("B", 3)]);
        lengths("B joined\nA invoke s1\nB left cut", &[]);
    }
}
