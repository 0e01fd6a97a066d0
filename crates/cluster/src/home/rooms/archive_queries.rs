//! Queries to room archives. The home passes a barrier, and then asks its node to read the files. Nothing is logged.

use conclave_muc::archive::Query;
use conclave_xmpp::{Attachment, Condition, Encoded, Session, Stanza, StanzaError};

use super::Rooms;
use super::trashed_messages::trashed_target;
use crate::delivery::answer::{Answer, HomeReply};
use crate::home::answers::{Asking, direct};
use crate::home::barrier::Unlogged;
use crate::home::context::HomeContext;
use crate::planted::{self, Bug};
use crate::shard::Shard;

/// A query that the home's node must answer from the archive files.
#[derive(Clone, PartialEq, Debug)]
pub struct Reading {
    /// The client's archive query.
    pub query: Box<Query>,
    session: Session,
    number: u64,
    /// The session's attachment at the time of the query.
    at: Attachment,
    /// Whether the session's node gets the reply, in place of the client.
    is_for_node: bool,
    /// The id of the room, if it is in the trash.
    trashed: Option<u64>,
}

impl Reading {
    /// Updates the query's archive id from the room's committed state. When the room authorised the query, the archive's first
    /// entry may have been uncommitted. The id was then only a guess.
    pub(in crate::home) fn of_committed(mut self, shard: &Shard) -> Reading {
        self.query.archive = self.archive_in(shard).unwrap_or(self.query.archive);
        self
    }

    /// Fails if the room was destroyed since the query began, because its messages may have been wiped during the read.
    fn check_not_ended(&self, shard: &Shard) -> Result<(), StanzaError> {
        if planted::is(Bug::EndedArchiveRead) {
            return Ok(());
        }

        let same = self.archive_in(shard).filter(|archive| *archive == self.query.archive);
        same.map(drop).ok_or_else(|| StanzaError::new(Condition::ItemNotFound).text("the room no longer exists"))
    }

    fn archive_in(&self, shard: &Shard) -> Option<u64> {
        shard.archive_read_by(&self.query.room, self.trashed)
    }
}

impl Rooms {
    /// Queues a query behind a barrier, so that its result includes everything committed before it.
    pub(super) fn read(&mut self, home: &mut HomeContext, query: Box<Query>, Asking { request, at }: Asking<'_>) {
        let session = request.session.clone();
        let number = request.number;
        home.shared.reading.insert((session.id, number));
        let is_for_node = request.kind.room_read_by_node().is_some();
        let reading = Reading { query, session, number, at, is_for_node, trashed: trashed_target(request) };
        home.queue(Unlogged { reading: Some(reading), ..Unlogged::default() });
        home.begin_barrier();
    }

    /// Answers a query with the stanzas read from the archive, or with the read error.
    pub fn was_read(&mut self, home: &mut HomeContext, reading: Reading, stanzas: Result<Vec<Encoded>, StanzaError>) {
        let stanzas = reading.check_not_ended(home.shard).and(stanzas);
        let Reading { query, session, number, at, is_for_node, .. } = reading;
        // If the query is not in `reading`, it began in an earlier activation. Drop the result, because the edge will retry
        // the query.
        if !home.shared.reading.remove(&(session.id, number)) {
            return;
        }

        let refused = |error| Stanza::Iq(query.iq.clone()).error_reply(&error).into_iter().collect();
        let stanzas = stanzas.unwrap_or_else(refused);
        if is_for_node {
            // The read began after a barrier, and its result has no place among the session's stanzas.
            let verdict = verdict_for_node(&stanzas, &query);
            let answers = vec![(Answer { session: session.id, number, verdict }, at)];
            return home.send_now(Unlogged { answers, ..Unlogged::default() });
        }

        let bytes = |stanza: Encoded| (direct(session.clone(), at, stanza.for_receiver(session.jid.as_str())), at);
        let answer = Answer { session: session.id, number, verdict: HomeReply::Done };
        let unlogged = Unlogged {
            direct: stanzas.into_iter().map(bytes).collect(),
            answers: vec![(answer, at)],
            asker: Some((session.clone(), at)),
            ..Unlogged::default()
        };

        home.queue(unlogged);
        home.begin_barrier();
    }
}

/// Only a search has several stanzas, so a node below feature level 22 never gets [`HomeReply::Hits`].
fn verdict_for_node(stanzas: &[Encoded], query: &Query) -> HomeReply {
    match stanzas {
        [] => HomeReply::Declined,
        [reply] => HomeReply::AccountReply(reply.clone()),
        page => {
            let written: Vec<_> = page.iter().map(|stanza| stanza.for_receiver(query.room.domain())).collect();
            HomeReply::Hits(written.concat().into())
        }
    }
}
