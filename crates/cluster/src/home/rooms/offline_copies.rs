//! Sends copies of a room's talk to the absent members who wish for them. The rules are in `conclave_muc`. This is not logged, so
//! a crash can lose a copy. The app reads the other messages in the archive.

use std::collections::BTreeMap;
use std::sync::Arc;

use conclave_muc::change::Announcement;
use conclave_muc::effect::GroupchatMessage;
use conclave_muc::{AbsenceSettings, Change, ClockTime, Effect, What};
use conclave_xmpp::BareJid;
use conclave_xmpp::access::Grant;

use crate::home::context::{Commit, HomeContext};
use crate::home::deadlines::Deadlines;
use crate::home::teams::AttachedTeams;
use crate::home::{HomeOutput, Notice};
use crate::shard::entry::ShardChange;

/// A room sends copies at most this often. One is enough to wake a phone.
const PAUSE_MS: u64 = 5000;

#[derive(Debug, Default)]
pub(super) struct CopyPauses {
    ends: Deadlines,
    /// For each pausing room, the newest message since its last copies.
    newest: BTreeMap<BareJid, Option<Talk>>,
}

#[derive(Debug)]
struct Talk {
    message: Arc<GroupchatMessage>,
    author: BareJid,
}

impl CopyPauses {
    pub fn note_commit(&mut self, home: &mut HomeContext, commit: &Commit) {
        let ShardChange::Room { room, origin, change } = commit.change else { return };
        let group = home.shard.room(room).filter(|group| group.has_offline_wishes());

        // The members have had a copy a moment ago, so it does no harm if a retraction means another message.
        if let Some(newest) = self.newest.get_mut(room).filter(|_| group.is_none() || change.may_retract()) {
            *newest = None;
        }
        if !group.is_some_and(|group| group.copies_offline(change)) {
            return;
        }

        let author = match (change, origin) {
            (Change::Announce(Announcement { from: Some(account), .. }), _) => account.clone(),
            (_, Some(origin)) => origin.session.jid.to_bare(),
            (_, None) => room.clone(),
        };
        let Some(message) = message_of(commit) else { return };
        match self.newest.get_mut(room) {
            Some(newest) => *newest = Some(Talk { message, author }),
            None => self.send(home, room, &Talk { message, author }),
        }
    }

    pub fn end_pauses(&mut self, home: &mut HomeContext) {
        while let Some(room) = self.ends.over(home.shared.clock) {
            if let Some(talk) = self.newest.remove(&room).flatten() {
                self.send(home, &room, &talk);
            }
        }
    }

    pub fn next_deadline(&self) -> Option<ClockTime> {
        self.ends.next()
    }

    /// The receivers are those of this moment, because somebody may have been removed during the pause.
    fn send(&mut self, home: &mut HomeContext, room: &BareJid, Talk { message, author }: &Talk) {
        let Some(group) = home.shard.room(room) else { return };
        let teams = AttachedTeams { teams: &home.shared.directory.teams, room: group };
        let terms = AbsenceSettings { teams: &teams, guards_joins: home.guard(room).joins };
        let Some(mut copies) = group.offline_copies(message, author, terms) else { return };

        let directory = &home.shared.directory;
        copies.to.retain(|member| directory.domains.is_remote(member) && directory.sanctions.allows(member, Grant::StanzaTo));
        if copies.to.is_empty() {
            return;
        }

        // A busy node drops the last copies, which must not always be those of the same members.
        let first = (home.shard.applied() % copies.to.len() as u64) as usize;
        copies.to.rotate_left(first);

        self.ends.set(room, Some(home.shared.clock.plus(PAUSE_MS)));
        self.newest.insert(room.clone(), None);
        home.out.push(HomeOutput::Notice(Notice::Copies(Box::new(copies))));
    }
}

fn message_of(commit: &Commit) -> Option<Arc<GroupchatMessage>> {
    let mut effects = commit.applied.frame.iter().flat_map(|frame| &frame.sections).flat_map(|section| &section.effects);
    effects.find_map(|routed| match &routed.effect {
        Effect::Send { what: What::Message { message, delayed: false }, .. } => Some(message.clone()),
        _ => None,
    })
}
