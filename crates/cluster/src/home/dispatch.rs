//! Recognises retries, and passes each new request to the rules for its kind.

use conclave_muc::Context;
use conclave_xmpp::Feature;

use super::account_queries::Query;
use super::lookups::Found;
use super::requests::Asking;
use super::{Home, HomeOutput, files, full_disk, parked_sessions};
use crate::delivery::answer::Verdict;
use crate::delivery::request::{Request, RequestKind};
use crate::incarnation::Incarnation;
use crate::planted::{self, Bug};
use crate::shard::Shard;

impl Home {
    /// Decides a request from the edge `from`. Ignores it if that edge's node has stopped or was declared dead.
    pub fn request(&mut self, shard: &Shard, from: Incarnation, request: &Request, context: &Context, out: &mut Vec<HomeOutput>) {
        if !self.holds_back(from, request, context) {
            self.judge(shard, from, (request, Found::default()), context, out);
        }
    }

    pub(super) fn judge(
        &mut self,
        shard: &Shard,
        from: Incarnation,
        (request, found): (&Request, Found),
        context: &Context,
        out: &mut Vec<HomeOutput>,
    ) {
        if self.epoch.is_none() || !self.living.contains(from) {
            return;
        }
        if self.declines_deleted(shard, from, request, out) {
            return;
        }
        let asking = Asking { request, at: from.attachment() };
        let (session, number) = (request.session.id, request.number);
        let is_answered = self.barrier.answers(from.node, session, number) || self.answered.has(from.node, session, number);
        // Decide a retried `LeaveRooms` again, even if it was answered. The edge may have retried an earlier join too, which
        // could have put the session back into a room.
        let is_answered = is_answered && !matches!(request.kind, RequestKind::LeaveRooms(_));
        if self.has_moved_away(shard, asking) {
            return self.tell(asking, Verdict::Moved, out);
        }
        if is_answered || self.reading.contains(&(session, number)) {
            return;
        }
        if self.ahead.has(session, number) {
            // This is a retry, and the original's entry is in flight. The answer will go to the node that sent the original. But
            // the session may have moved since. For a direct stanza, this shard would not know of the move, so answer the retry
            // too.
            if matches!(request.kind, RequestKind::DirectStanza(..)) && self.settings.has(Feature::SessionMoves) {
                self.done(asking, out);
            }
            return;
        }
        if shard.repeats.find(session, number).is_some() && !planted::is(Bug::DuplicateCheckOff) {
            // This is a retry of a committed request, so only confirm it. The edge gets the resulting stanzas from the original
            // frame, because a new subscription replays the frames that the edge missed.
            return self.done(asking, out);
        }
        if matches!(request.kind, RequestKind::Room(..) | RequestKind::LeaveRooms(_) | RequestKind::Resume(_)) {
            // A request of these kinds shows that the session is no longer parked: it reconnected, ended or changed nodes.
            self.parked.remove(&session);
        }
        self.dispatch(shard, asking, found, context, out);
    }

    fn dispatch(&mut self, shard: &Shard, asking: Asking<'_>, found: Found, context: &Context, out: &mut Vec<HomeOutput>) {
        let request = asking.request;
        match &request.kind {
            RequestKind::Room(_, stanza) if parked_sessions::says_parked(stanza) => self.note_parked(shard, asking, out),
            RequestKind::Room(room, stanza) => match self.account_asked(shard, (room, stanza), &request.session, context) {
                Some(account) => self.tell(asking, Verdict::AskAccount(account), out),
                None => self.ask_room(shard, (room, stanza), found, asking, context, out),
            },
            RequestKind::LeaveRooms(presence) => self.leave_all(shard, presence, asking, context, out),
            RequestKind::DirectStanza(_, stanza) if context.disk_full && full_disk::is_message(stanza) => {
                let error = self.refuse_for_disk();
                self.answer_user(stanza.error_reply(&error), asking, out);
            }
            RequestKind::DirectStanza(to, stanza) => self.ask_user(shard, to, stanza, asking, context.now, out),
            RequestKind::Session(asked) => self.ask_session(shard, asked, asking, context.now, out),
            RequestKind::LegacyVCardIq(iq) => self.ask_account(shard, iq, asking, context, out),
            RequestKind::VCardOf(account) => {
                self.query(Query::VCard(account.clone()), asking);
                self.begin_barrier(out);
            }
            RequestKind::Export(account, page) => {
                self.query(Query::Export(account.clone(), *page), asking);
                self.begin_barrier(out);
            }
            RequestKind::Import(request) => self.import_account(shard, request, asking, context, out),
            RequestKind::SetVCard(vcard) => {
                self.set_vcard(shard, (&request.session.jid.to_bare(), vcard.clone()), asking, context, out)
            }
            RequestKind::AccountStanza(stanza) => match files::slot_request(&request.session.jid, stanza, &context.service) {
                Some(iq) => self.ask_slot(shard, iq, asking, context, out),
                None => self.ask_accounts(shard, stanza, asking, context, out),
            },
            RequestKind::File(id, action) => self.ask_file(shard, *id, *action, asking, out),
            RequestKind::Remote(remote) => self.ask_remote(shard, remote, asking, context, out),
            RequestKind::RemoteSessions(after) => self.tell(
                asking,
                Verdict::RemoteSessions(Box::new(shard.remote_page(&context.service.domains, after.as_ref()))),
                out,
            ),
            RequestKind::Envelopes(from, envelopes) => self.take_envelopes(shard, (*from, envelopes), asking, context, out),
            RequestKind::Push(request) => self.ask_push(shard, request, asking, out),
            RequestKind::Untaken(account, untaken) => self.keep_untaken(shard, (account, *untaken), asking, out),
            RequestKind::Unconfirmed(only) => {
                let unconfirmed = self.unconfirmed(shard, Some(&only[..]).filter(|only| !only.is_empty()));
                self.tell(asking, Verdict::Unconfirmed(unconfirmed), out);
            }
            RequestKind::FastTokens(request) => self.ask_tokens(shard, request, asking, context, out),
            RequestKind::Resume(resume) => self.resume(shard, *resume, asking, out),
            RequestKind::EdgeEnds => self.edge_ends(shard, asking, out),
            RequestKind::Unreadable => self.tell(asking, Verdict::Unreadable, out),
            RequestKind::LegacyRoomList => self.tell(asking, Verdict::Listings(shard.listings()), out),
            RequestKind::RoomPage(query) => self.tell(asking, Verdict::RoomPage(shard.room_page(query)), out),
            RequestKind::DescribeRooms(one) => {
                self.tell(asking, Verdict::Rooms(shard.room_lines_at(one.as_ref(), context.now)), out)
            }
            RequestKind::Search(search) => {
                self.tell(asking, Verdict::Found(shard.found(search, context.now, &context.service.clock_gaps)), out)
            }
            RequestKind::Sessions(which) => self.tell(asking, Verdict::Sessions(shard.bound(which)), out),
            RequestKind::EndSessions(sessions) => self.end_sessions(shard, sessions, asking, out),
        }
    }

    /// Answers `request` as done without executing it. Use this when a later request of the same session has made it obsolete.
    pub fn superseded(&mut self, from: Incarnation, request: &Request, out: &mut Vec<HomeOutput>) {
        if self.epoch.is_some() {
            self.done(Asking { request, at: from.attachment() }, out);
        }
    }
}
