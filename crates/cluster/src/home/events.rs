//! Passes each event of the replica to the part of the home that handles it.

use conclave_accounts::features::push::PushOutcome;
use conclave_muc::archive::Revision;
use conclave_muc::consent::{NoVerdict, Verdict};
use conclave_muc::{Context, Service};
use conclave_xmpp::{Encoded, StanzaError};

use super::accounts::queries::{AccountRead, ReadResult};
use super::consultations::QuestionId;
use super::lookups::{Counting, LookingUp};
use super::rooms::archive_queries::Reading;
use super::{Home, HomeOutput};
use crate::delivery::request::Request;
use crate::incarnation::Incarnation;
use crate::meta::OpenDeletions;
use crate::meta::lives::Lives;
use crate::room_quota::ReplicaCount;
use crate::shard::Shard;

impl Home {
    /// Decides a request from the edge `from`. `context.clock` is the time of its arrival.
    pub fn request(&mut self, shard: &Shard, from: Incarnation, request: &Request, context: &Context, out: &mut Vec<HomeOutput>) {
        let home = &mut self.shared.context(shard, out);
        self.parts.request(home, from, request, context);
        home.send_questions();
    }

    /// Answers `request` as done without executing it.
    pub fn superseded(&mut self, shard: &Shard, from: Incarnation, request: &Request, out: &mut Vec<HomeOutput>) {
        let home = &mut self.shared.context(shard, out);
        home.superseded(from, request);
    }

    /// Answers a query with the stanzas read from the archive, or with the read error.
    pub fn was_read(
        &mut self,
        shard: &Shard,
        reading: Reading,
        stanzas: Result<Vec<Encoded>, StanzaError>,
        out: &mut Vec<HomeOutput>,
    ) {
        let home = &mut self.shared.context(shard, out);
        self.parts.rooms.was_read(home, reading, stanzas);
    }

    /// Decides the retraction that waited for the archive lookup `asked`.
    pub fn looked_up(&mut self, shard: &Shard, asked: &LookingUp, revisions: Vec<Revision>, out: &mut Vec<HomeOutput>) {
        let home = &mut self.shared.context(shard, out);
        self.parts.looked_up(home, asked, revisions);
        home.send_questions();
    }

    /// Decides the creation that waited for the count `asked`.
    pub fn counted(
        &mut self,
        shard: &Shard,
        asked: &Counting,
        answers: Vec<ReplicaCount>,
        rooms_max: u64,
        out: &mut Vec<HomeOutput>,
    ) {
        let home = &mut self.shared.context(shard, out);
        self.parts.counted(home, asked, answers, rooms_max);
        home.send_questions();
    }

    /// Decides the request that waited for the question `id`.
    pub fn consulted(
        &mut self,
        shard: &Shard,
        id: QuestionId,
        answer: Result<Verdict, NoVerdict>,
        context: &Context,
        out: &mut Vec<HomeOutput>,
    ) {
        let home = &mut self.shared.context(shard, out);
        self.parts.consulted(home, id, answer, context);
        home.send_questions();
    }

    /// Refuses the requests that have waited too long for the backend. Call this after each tick.
    pub fn expire_questions(&mut self, shard: &Shard, context: &Context, out: &mut Vec<HomeOutput>) {
        let home = &mut self.shared.context(shard, out);
        self.parts.expire_questions(home, context);
        home.send_questions();
    }

    /// Continues the work that waited for `read`.
    pub fn account_was_read(
        &mut self,
        shard: &Shard,
        read: AccountRead,
        result: Result<ReadResult, StanzaError>,
        out: &mut Vec<HomeOutput>,
    ) {
        let home = &mut self.shared.context(shard, out);
        self.parts.accounts.account_was_read(home, read, result);
    }

    /// Sends what has waited for the beat.
    pub fn beat(&mut self, shard: &Shard, out: &mut Vec<HomeOutput>) {
        let home = &mut self.shared.context(shard, out);
        self.parts.accounts.beat(home);
    }

    /// Handles the answer of the shard `to` to a batch; `None` if there was no answer.
    pub fn envelopes_heard(&mut self, shard: &Shard, to: u16, heard: Option<u64>, out: &mut Vec<HomeOutput>) {
        let home = &mut self.shared.context(shard, out);
        self.parts.accounts.envelopes_heard(home, to, heard);
    }

    /// Stores meta's list of live incarnations, and detaches the sessions of incarnations that have ended.
    pub fn living(&mut self, shard: &Shard, living: Lives, out: &mut Vec<HomeOutput>) {
        let home = &mut self.shared.context(shard, out);
        self.parts.accounts.log_reports(home);
        self.parts.sessions.living(home, living);
    }

    /// Moves a node's seats and bound sessions to its new incarnation, `to`.
    pub fn moved(&mut self, shard: &Shard, from: Incarnation, to: Incarnation, out: &mut Vec<HomeOutput>) {
        let home = &mut self.shared.context(shard, out);
        self.parts.sessions.moved(home, from, to);
    }

    /// Removes an edge's occupants from their rooms, after the edge has permanently missed frames.
    pub fn lost(
        &mut self,
        shard: &Shard,
        former: impl Iterator<Item = Incarnation>,
        edge: Incarnation,
        out: &mut Vec<HomeOutput>,
    ) {
        let home = &mut self.shared.context(shard, out);
        self.parts.sessions.lost(home, former, edge);
    }

    /// Proposes to delete expired messages from the rooms' histories.
    pub fn trim_histories(&mut self, shard: &Shard, service: &Service, now: u64, out: &mut Vec<HomeOutput>) {
        let home = &mut self.shared.context(shard, out);
        self.parts.rooms.trim_histories(home, service, now);
    }

    /// Ends unused slots, and the files that are older than `days`.
    pub(crate) fn expire_files(&mut self, shard: &Shard, days: u32, out: &mut Vec<HomeOutput>) {
        let home = &mut self.shared.context(shard, out);
        self.parts.accounts.expire_files(home, days);
    }

    /// Records that the node of `first` has no session from before that incarnation, because its process has stopped since.
    pub fn note_restart(&mut self, first: Incarnation) {
        self.parts.sessions.note_restart(first);
    }

    /// Stores meta's current list of deleted accounts.
    pub fn note_deleted_accounts(&mut self, deleted: &OpenDeletions) {
        self.parts.accounts.note_deleted_accounts(deleted);
    }

    /// Returns the outcomes of pushes since the last call.
    pub fn take_push_outcomes(&mut self) -> Vec<PushOutcome> {
        self.parts.accounts.take_push_outcomes()
    }

    /// Notes how many more bytes of files the disk of this node can take.
    pub(crate) fn note_file_room(&mut self, bytes: u64) {
        self.parts.accounts.note_file_room(bytes);
    }
}
