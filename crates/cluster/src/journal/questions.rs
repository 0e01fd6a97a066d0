//! Tracks a session's open IQs: those that it sent to other occupants and that have no reply yet. Replies are not logged, so a
//! crash of the holder can lose them. The next holder therefore answers each open IQ with an error, and drops the real reply if
//! it still arrives.

use std::collections::BTreeMap;

use conclave_xmpp::{Encoded, Stanza, StanzaError};

/// Changes to a session's set of unanswered IQs, by request number. `None` removes an answered IQ. `Some` adds an IQ with a
/// prepared error reply. The client gets that error if the session moves to another node.
pub type News = BTreeMap<u64, Option<Encoded>>;

/// The IQs that one session has sent to other occupants, and that have no reply yet.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Questions {
    open: BTreeMap<u64, Encoded>,
    /// The changes to `open` that have not been sent to the standby yet.
    untold: News,
}

impl Questions {
    /// Records an IQ that the home has relayed.
    pub fn ask(&mut self, number: u64, iq: &Stanza) {
        if let Some(error) = iq.error_reply(&StanzaError::wait("your session has moved to another server; try again")) {
            self.note(number, error);
        }
    }

    fn note(&mut self, number: u64, error: Encoded) {
        self.untold.insert(number, Some(error.clone()));
        self.open.insert(number, error);
    }

    /// Records that the reply to an IQ was sent to the session.
    pub fn settle(&mut self, number: u64) {
        // If the IQ is still in `untold`, the standby never learned of it, and need not be told that it was answered.
        if self.open.remove(&number).is_some() && self.untold.remove(&number).is_none() {
            self.untold.insert(number, None);
        }
    }

    /// Gives up on all unanswered IQs. Returns the error reply that the client must get for each, oldest first.
    pub fn give_up(&mut self) -> Vec<Encoded> {
        let open = self.open.clone();
        open.keys().for_each(|number| self.settle(*number));
        open.into_values().collect()
    }

    /// Takes the changes to the set of unanswered IQs since the last call. With `is_whole`, returns the entire set instead.
    pub fn news(&mut self, is_whole: bool) -> News {
        let untold = std::mem::take(&mut self.untold);
        if is_whole { self.open.iter().map(|(number, error)| (*number, Some(error.clone()))).collect() } else { untold }
    }

    /// Applies changes that another node made to the set of unanswered IQs. This node may become the session's holder, so it
    /// queues the changes for its future standby.
    pub fn apply(&mut self, news: News) {
        for (number, error) in news {
            match error {
                Some(error) => self.note(number, error),
                None => self.settle(number),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_standby_has_an_error_for_each_question_that_is_open() {
        let mut asker = Questions::default();
        let mut standby = Questions::default();
        let iq = |id: u64| format!("<iq xmlns='jabber:client' type='get' to='r@c/B' id='q{id}'><q xmlns='q'/></iq>");
        (1..=4).for_each(|number| asker.ask(number, &Stanza::from_text(iq(number).as_bytes()).unwrap()));
        asker.settle(1);

        let news = asker.news(false);
        assert_eq!(news.keys().copied().collect::<Vec<_>>(), [2, 3, 4]);
        standby.apply(news);
        asker.settle(3);
        standby.apply(asker.news(false));
        assert_eq!(standby.clone().news(false), asker.news(true));

        let errors: Vec<String> = asker.give_up().iter().map(|error| format!("{error:?}")).collect();
        assert!(matches!(&errors[..], [two, four] if two.contains("q2") && four.contains("q4")), "{errors:?}");
        standby.apply(asker.news(false));
        assert_eq!(standby, Questions::default());
    }
}
