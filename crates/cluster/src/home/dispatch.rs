//! Recognises retries, and passes each new request to the rules for its kind.

use conclave_meta::Incarnation;
use conclave_muc::Context;

use super::accounts::Accounts;
use super::accounts::files::{component_slot_request, slot_request};
use super::accounts::queries::Query;
use super::answers::Asking;
use super::context::HomeContext;
use super::lookups::Found;
use super::rooms::ToRoom;
use super::rooms::parked_sessions::says_parked;
use super::{Parts, full_disk};
use crate::delivery::answer::HomeReply;
use crate::delivery::request::{Request, RequestKind};
use crate::planted::{self, Bug};

impl Parts {
    /// Decides a request from the edge `from`. Ignores it if that edge's node has stopped or was declared dead.
    pub fn request(&mut self, home: &mut HomeContext, from: Incarnation, request: &Request, context: &Context) {
        if !self.holds_back(home, from, request, context) {
            self.judge(home, from, request, Found::default(), context);
        }
    }

    pub fn judge(&mut self, home: &mut HomeContext, from: Incarnation, request: &Request, found: Found, context: &Context) {
        if !home.serves() || !home.shared.living.contains(from) {
            return;
        }
        if self.accounts.declines_deleted(home, from, request) {
            return;
        }

        let asking = Asking { request, at: from.attachment() };
        let session = request.session.id;
        let number = request.number;
        if self.sessions.has_moved_away(home, asking) {
            return home.tell(asking, HomeReply::Moved);
        }
        if home.is_answered(from, request) || home.shared.reading.contains(&(session, number)) {
            return;
        }
        if home.shared.ahead.has(session, number) {
            // This is a retry, and the original's entry is in flight. The answer will go to the node that sent the original. But
            // the session may have moved since. For a direct stanza, this shard would not know of the move, so answer the retry
            // too.
            if matches!(request.kind, RequestKind::DirectStanza(..)) {
                home.done(asking);
            }
            return;
        }

        if home.shard.repeats.find(session, number).is_some() && !planted::is(Bug::DuplicateCheckOff) {
            // This is a retry of a committed request, so only confirm it. The edge gets the resulting stanzas from the original
            // frame, because a new subscription replays the frames that the edge missed.
            return home.done(asking);
        }

        if matches!(request.kind, RequestKind::Room(..) | RequestKind::LeaveRooms(_) | RequestKind::Resume(_)) {
            // A request of these kinds shows that the session is no longer parked: it reconnected, ended or changed nodes.
            self.rooms.unpark(session);
        }

        self.reconcile_for(home, request, context);
        self.dispatch(home, asking, found, context);
    }

    fn dispatch(&mut self, home: &mut HomeContext, asking: Asking<'_>, found: Found, context: &Context) {
        let request = asking.request;
        match &request.kind {
            RequestKind::Room(_, stanza) if says_parked(stanza) => self.rooms.note_parked(home, asking),
            RequestKind::Room(room, stanza) => match self.rooms.account_asked(home, room, stanza, &request.session, context) {
                Some(account) => home.tell(asking, HomeReply::AskAccount(account)),
                None => self.rooms.ask_room(home, &mut self.accounts, ToRoom { room, stanza, found }, asking, context),
            },
            RequestKind::Unread(asked) => self.rooms.count_unread(home, asked, asking, context),
            RequestKind::Hits(asked) => self.rooms.find_hits(home, asked, asking, context),
            RequestKind::LeaveRooms(presence) => self.rooms.leave_all(home, presence, asking, context),
            RequestKind::DirectStanza(_, stanza) if context.disk_full && full_disk::is_message(stanza) => {
                let error = home.refuse_for_disk();
                home.answer_user(stanza.error_reply(&error), asking);
            }
            RequestKind::DirectStanza(to, stanza) => self.accounts.ask_user(home, to, stanza, asking, context.now),
            RequestKind::Session(asked) => self.sessions.ask_session(home, &mut self.accounts, asked, asking, context.now),
            RequestKind::AccountIq(iq) => self.accounts.ask_account(home, iq, asking, context),
            RequestKind::VCardOf(account) => self.accounts.query(home, Query::VCard(account.clone()), asking),
            RequestKind::Export(account, page) => self.accounts.query(home, Query::Export(account.clone(), *page), asking),
            RequestKind::Import(request) => self.accounts.import_account(home, request, asking, context),
            RequestKind::ImportMessages(request) => self.accounts.import_messages(home, request, asking, context),
            RequestKind::PurgeUndelivered(purged) => self.accounts.purge_undelivered(home, purged, asking, context),
            RequestKind::AccountStanza(stanza) => match slot_request(&request.session.jid, stanza, &context.service) {
                Some(iq) => self.accounts.ask_slot(home, iq, asking, context),
                None => self.accounts.ask_accounts(home, stanza, asking, context),
            },
            RequestKind::File(id, action) => self.accounts.ask_file(home, *id, *action, asking, context),
            RequestKind::TrashedFiles(wanted) => Accounts::list_trashed_files(home, wanted, asking),
            RequestKind::Trash(request) => self.rooms.ask_trash(home, request, asking),
            RequestKind::Remote(remote) => match component_slot_request(remote, &context.service) {
                Some(iq) => self.accounts.ask_component_slot(home, iq, asking, context),
                None => self.accounts.ask_remote(home, remote, asking, context),
            },
            RequestKind::RemoteSessions(after) => home.tell(
                asking,
                HomeReply::RemoteSessions(Box::new(home.shard.remote_page(&context.service.domains, after.as_ref()))),
            ),
            RequestKind::Events(query) => home.ask_feed(*query, asking),
            RequestKind::BackendSettings => home.tell_backend_settings(asking),
            RequestKind::Teams(query) => self.teams.tell_progress(home, query, asking),
            RequestKind::Gap(gap) => self.accounts.note_gap(home, gap, asking, context),
            RequestKind::Envelopes(from, envelopes) => self.accounts.take_envelopes(home, *from, envelopes, asking, context),
            RequestKind::Push(request) => self.accounts.ask_push(home, request, asking),
            RequestKind::Untaken(account, untaken) => self.accounts.keep_untaken(home, account, *untaken, asking),
            RequestKind::Unconfirmed(only) => {
                // A backup asks this first. Without the reports, a restore would deliver taken messages again.
                self.accounts.log_reports(home);

                let unconfirmed = self.accounts.unconfirmed(home, Some(&only[..]).filter(|only| !only.is_empty()));
                home.tell(asking, HomeReply::Unconfirmed(unconfirmed));
            }
            RequestKind::FastTokens(request) => self.accounts.ask_tokens(home, request, asking, context),
            RequestKind::Resume(resume) => self.sessions.resume(home, &mut self.rooms, *resume, asking),
            RequestKind::EdgeEnds => {
                self.accounts.log_reports(home);
                self.sessions.edge_ends(home, asking);
            }
            RequestKind::Unreadable => home.tell(asking, HomeReply::Unreadable),
            RequestKind::RoomPage(query) => home.tell(asking, HomeReply::RoomPage(home.shard.room_page(query))),
            RequestKind::DescribeRooms(one) => {
                home.tell(asking, HomeReply::Rooms(home.shard.room_lines_at(one.as_ref(), context.now)))
            }
            RequestKind::DescribeRoomPage(which) => {
                home.tell(asking, HomeReply::Rooms(home.shard.room_line_page(which, context.now)))
            }
            RequestKind::Search(search) => {
                home.tell(asking, HomeReply::Found(home.shard.found(search, context.now, &context.service.clock_gaps)))
            }
            RequestKind::Sessions(which) => home.tell(asking, HomeReply::Sessions(home.shard.bound(which))),
            RequestKind::EndSessions(sessions) => self.sessions.end_sessions(home, &mut self.accounts, sessions, asking),
        }
    }
}
