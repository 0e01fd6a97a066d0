//! A purge searches and retracts in the rooms of the trash too. Otherwise an undo would bring the purged messages back.

use conclave_muc::service_request::trash_id;
use conclave_muc::{AbsenceSettings, Change, Context, Effect, Outcome, RoomRequest};
use conclave_xmpp::{Condition, Stanza, StanzaError};

use super::{Rooms, ToRoom};
use crate::delivery::request::{Request, RequestKind};
use crate::home::accounts::{Accounts, Decided};
use crate::home::answers::Asking;
use crate::home::barrier::Unlogged;
use crate::home::context::HomeContext;
use crate::home::teams::AttachedTeams;
use crate::shard::entry::TrashChange;

/// The id of the room in the trash to which the service has sent `request`. `None` for all other requests.
pub(in crate::home) fn trashed_target(request: &Request) -> Option<u64> {
    let RequestKind::Room(room, stanza) = &request.kind else { return None };
    trash_id(room, &request.session, stanza)
}

impl Rooms {
    pub(super) fn ask_trashed_room(
        &mut self,
        home: &mut HomeContext,
        accounts: &mut Accounts,
        id: u64,
        ToRoom { room: jid, stanza, found }: ToRoom<'_>,
        asking: Asking<'_>,
        context: &Context,
    ) {
        // An existing room must do the retractions in an archive that it shares, because its history has copies.
        let trashed = home.shard.trash().get(id).map(|trashed| &trashed.room).filter(|room| room.jid() == jid);
        let in_use = home.speculative_room(jid).archive();
        let Some(room) = trashed.filter(|room| in_use.is_none() || room.archive() != in_use) else {
            let error = StanzaError::new(Condition::ItemNotFound).text("the room has left the trash").by(jid.domain());
            return home.refuse(jid, stanza, asking, &error);
        };

        let asked = RoomRequest { revisions: found.revisions, ..asking.request.as_room_request(asking.at, stanza.clone()) };
        let room = room.clone().knowing(home.shard.sessions.generations());
        let decided = room.decide(&asked, context);

        let (requester, looked_up) = (&asked.session.jid, asked.revisions.as_ref());
        let links =
            decided.as_ref().map(|outcome| Decided { room: &room, requester, stanza, outcome, looked_up }.link_notes(context));
        let links = links.unwrap_or_default();

        match decided {
            Ok(Outcome::Archive(query)) => self.read(home, query, asking),
            Ok(Outcome::LookUp(lookup)) => {
                home.look_up(lookup, asking, context);
                home.begin_barrier();
            }
            Ok(Outcome::Send(effects)) => home.answer(jid, effects, asking),
            Ok(Outcome::Log(change @ Change::Retract(_))) if !self.trash.is_busy(home) => {
                if let Err(error) = accounts.post_links(home, &links) {
                    return home.refuse(jid, stanza, asking, &error);
                }

                let teams = AttachedTeams { teams: &home.shared.directory.teams, room: &room };
                let terms =
                    AbsenceSettings { teams: &teams, guards_joins: home.shard.backend_settings().guarded_joins.covers(jid) };
                let letters = room.copies_of_purge(&change, context.now, terms);

                self.trash.propose(home, TrashChange::Edit { id, room: jid.clone(), change: change.into() });
                if !letters.is_empty() {
                    home.queue(Unlogged { letters, ..Unlogged::default() });
                }

                let Stanza::Iq(iq) = &**stanza else { return home.done(asking) };
                home.answer(jid, vec![Effect::answer(&asking.request.session, iq.result(None))], asking);
            }
            Ok(_) => home.refuse(jid, stanza, asking, &StanzaError::wait("the trash is changing; retry")),
            Err(refusal) => home.refuse(jid, stanza, asking, &refusal.to_error(jid)),
        }
    }
}
