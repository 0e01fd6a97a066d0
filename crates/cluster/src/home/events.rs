//! Passes each event of the replica to the part of the home that handles it.

use conclave_accounts::features::push::PushOutcome;
use conclave_meta::{Incarnation, Lives, OpenDeletions};
use conclave_muc::{Context, Service};

use super::{Home, HomeOutput};
use crate::delivery::request::Request;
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

    /// Refuses the requests that have waited too long for the backend. Call this after each tick.
    pub fn expire_questions(&mut self, shard: &Shard, context: &Context, out: &mut Vec<HomeOutput>) {
        let home = &mut self.shared.context(shard, out);
        self.parts.expire_questions(home, context);
        home.send_questions();
    }

    /// Sends what has waited for the beat.
    pub fn beat(&mut self, shard: &Shard, out: &mut Vec<HomeOutput>) {
        let home = &mut self.shared.context(shard, out);
        self.parts.accounts.beat(home);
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

    /// Proposes to end the seats that `service` does not allow.
    pub fn end_forbidden_seats(&mut self, shard: &Shard, service: &Service, out: &mut Vec<HomeOutput>) {
        let home = &mut self.shared.context(shard, out);
        self.parts.rooms.end_forbidden_seats(home, service);
    }

    /// Proposes to delete expired messages from the rooms' histories.
    pub fn trim_histories(&mut self, shard: &Shard, service: &Service, now: u64, out: &mut Vec<HomeOutput>) {
        let home = &mut self.shared.context(shard, out);
        self.parts.rooms.trim_histories(home, service, now);
    }

    /// Ends unused slots, and the files that are older than `days`.
    pub fn expire_files(&mut self, shard: &Shard, days: u32, out: &mut Vec<HomeOutput>) {
        let home = &mut self.shared.context(shard, out);
        self.parts.accounts.expire_files(home, days);
    }

    /// Keeps the offline messages that are about to expire.
    pub fn rescue_undelivered(&mut self, shard: &Shard, service: &Service, out: &mut Vec<HomeOutput>) {
        let home = &mut self.shared.context(shard, out);
        self.parts.accounts.rescue_undelivered(home, service);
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
