//! The IQs of a session to other occupants that wait for their answers. No log has an answer, so it may end with the session's node.
//! The next node gives the client an error in its place, and drops an answer that comes later.

use std::collections::BTreeMap;

use conclave_xmpp::{Encoded, Stanza, StanzaError};

/// Questions by the numbers of their requests, each with its error; `None` if it has its answer.
pub type News = BTreeMap<u64, Option<Encoded>>;

/// The open questions of one session.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Questions {
    open: BTreeMap<u64, Encoded>,
    /// The changes since the last page of the journal.
    untold: News,
}

impl Questions {
    /// The home has passed on an IQ.
    pub fn ask(&mut self, number: u64, iq: &Stanza) {
        if let Some(error) = iq.error_reply(&StanzaError::wait("your session has moved to another server; try again")) {
            self.note(number, error);
        }
    }

    fn note(&mut self, number: u64, error: Encoded) {
        self.untold.insert(number, Some(error.clone()));
        self.open.insert(number, error);
    }

    /// The session has been sent the answer.
    pub fn settle(&mut self, number: u64) {
        // A keeper that never heard of a question need not hear of its end.
        if self.open.remove(&number).is_some() && self.untold.remove(&number).is_none() {
            self.untold.insert(number, None);
        }
    }

    /// Settles all questions. Returns their errors, oldest first.
    pub fn give_up(&mut self) -> Vec<Encoded> {
        let open = self.open.clone();
        open.keys().for_each(|number| self.settle(*number));
        open.into_values().collect()
    }

    /// The changes since the last call, or all open questions.
    pub fn news(&mut self, is_whole: bool) -> News {
        let untold = std::mem::take(&mut self.untold);
        if is_whole { self.open.iter().map(|(number, error)| (*number, Some(error.clone()))).collect() } else { untold }
    }

    /// Takes the changes that another node tells. They are news for this node's keeper, if the session comes here.
    pub fn fold(&mut self, news: News) {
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
    fn a_keeper_has_an_error_for_each_question_that_is_open() {
        let (mut asker, mut keeper) = (Questions::default(), Questions::default());
        let iq = |id: u64| format!("<iq xmlns='jabber:client' type='get' to='r@c/B' id='q{id}'><q xmlns='q'/></iq>");
        (1..=4).for_each(|number| asker.ask(number, &Stanza::from_text(iq(number).as_bytes()).unwrap()));
        asker.settle(1);
        let news = asker.news(false);
        assert_eq!(news.keys().copied().collect::<Vec<_>>(), [2, 3, 4]);
        keeper.fold(news);
        asker.settle(3);
        keeper.fold(asker.news(false));
        assert_eq!(keeper.clone().news(false), asker.news(true));
        let errors: Vec<String> = asker.give_up().iter().map(|error| format!("{error:?}")).collect();
        assert!(matches!(&errors[..], [two, four] if two.contains("q2") && four.contains("q4")), "{errors:?}");
        keeper.fold(asker.news(false));
        assert_eq!(keeper, Questions::default());
    }
}
