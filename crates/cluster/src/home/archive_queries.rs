//! Questions to the archives of rooms. The home proves that it leads, and then has its owner read the files. Nothing is logged.

use conclave_muc::archive::Query;
use conclave_xmpp::{Attachment, Condition, Encoded, Session, Stanza, StanzaError};

use super::asking::{Asking, direct};
use super::{Home, Output};
use crate::delivery::answer::{Answer, Verdict};
use crate::home::barrier::Soft;
use crate::shard::Shard;

/// A question that the owner of the home is to answer from the files of the archive.
#[derive(Clone, PartialEq, Debug)]
pub struct Reading {
    /// What is asked.
    pub query: Box<Query>,
    session: Session,
    number: u64,
    /// The attachment of the session when it asked.
    at: Attachment,
}

impl Reading {
    /// The archive may have begun with an entry that was in flight when the room judged the question.
    pub(super) fn of_committed(mut self, shard: &Shard) -> Reading {
        self.query.archive = self.archive_in(shard).unwrap_or(self.query.archive);
        self
    }

    /// Refuses the answer if the room has ended meanwhile. Its messages may have been wiped while they were read.
    pub(crate) fn check_not_ended(&self, shard: &Shard) -> Result<(), StanzaError> {
        let same = self.archive_in(shard).filter(|archive| *archive == self.query.archive);
        same.map(drop).ok_or_else(|| StanzaError::new(Condition::ItemNotFound).text("the room no longer exists"))
    }

    fn archive_in(&self, shard: &Shard) -> Option<u64> {
        shard.room(&self.query.room)?.archive()
    }
}

impl Home {
    /// The answer follows everything that was committed before the question.
    pub(super) fn read(&mut self, query: Box<Query>, Asking { request, at }: Asking<'_>, out: &mut Vec<Output>) {
        let (session, number) = (request.session.clone(), request.number);
        self.reading.insert((session.id, number));
        let soft = Soft { reading: Some(Reading { query, session, number, at }), ..Soft::default() };
        self.barrier.push(soft, self.ahead.proposed());
        self.begin_barrier(out);
    }

    /// What the files say, or why they cannot be read.
    pub fn was_read(&mut self, reading: Reading, stanzas: Result<Vec<Encoded>, StanzaError>, out: &mut Vec<Output>) {
        let Reading { query, session, number, at } = reading;
        // A question to an earlier office. The edge has repeated it.
        if !self.reading.remove(&(session.id, number)) {
            return;
        }
        let refused = |error| Stanza::Iq(query.iq.clone()).error_reply(&error).into_iter().collect();
        let stanzas = stanzas.unwrap_or_else(refused);
        let bytes = |stanza: Encoded| (direct(session.clone(), at, stanza.for_receiver(session.jid.as_str())), at);
        let answer = Answer { session: session.id, number, verdict: Verdict::Done };
        let soft = Soft {
            direct: stanzas.into_iter().map(bytes).collect(),
            answers: vec![(answer, at)],
            asker: Some((session.clone(), at)),
            ..Soft::default()
        };
        self.barrier.push(soft, self.ahead.proposed());
        self.begin_barrier(out);
    }
}
