//! Makes the marks in the shard's rooms and accounts agree with the groups in meta (I37).
//!
//! The home logs meta's revision before it changes a mark, and changes none while its node's meta is older than that. So a new home
//! with old meta brings no removed member back. The shard stores nothing else: each activation compares everything again.

mod agenda;
mod attached;
mod meta_requests;
mod planning;
mod progress;
mod work;

use std::collections::BTreeMap;
use std::sync::Arc;

use conclave_muc::{Change, ClockTime, Context};
use conclave_xmpp::BareJid;

use super::context::{Commit, HomeContext};
use super::deadlines::NEXT_TICK;
use super::{Directory, Home, HomeOutput};
use crate::delivery::teams::Unfit;
use crate::planted::{self, Bug};
use crate::shard::Shard;
use crate::shard::entry::ShardChange;
use agenda::{Agenda, Target};
pub(super) use attached::AttachedTeams;
use meta_requests::MetaRequests;

/// How far this activation has come with the groups.
#[derive(Debug, Default)]
pub(super) struct Reconciliation {
    /// The meta that the shard will agree with once `agenda` is empty. `None` at first, and while the node's meta is too old.
    followed: Option<Arc<Directory>>,
    /// The highest revision that is in the log or in flight.
    logged: u64,
    agenda: Agenda,
    /// The targets that lacked space at their last comparison.
    unfit: BTreeMap<Target, Unfit>,
    /// How many entries the home had proposed at the end of the last batch.
    batch_end: u64,
    requests: MetaRequests,
}

impl Reconciliation {
    /// Logs a new revision of the node's meta, and plans its work. Returns false if the home must not change any mark.
    pub fn follow_meta(&mut self, home: &mut HomeContext) -> bool {
        let revision = home.shared.directory.teams.revision();
        self.logged = self.logged.max(home.shard.team_revision());

        let is_old = revision < self.logged && !planted::is(Bug::OldTeamsFollowed);
        if !home.serves() || revision == 0 || is_old {
            self.followed = None;
            return false;
        }

        if revision > self.logged {
            home.propose(ShardChange::TeamRevision(revision), None);
            self.logged = revision;
        }

        let directory = &home.shared.directory;
        match self.followed.replace(directory.clone()) {
            Some(former) if Arc::ptr_eq(&former, directory) => {}
            Some(former) => self.agenda.plan_changes(&former.teams, directory),
            None => self.agenda.plan_everything(&directory.teams, 0),
        }
        true
    }

    /// Compares a room again after a ban has ended, a place has become free, or the room has stopped to suit its groups.
    pub fn committed(&mut self, commit: &Commit) {
        let Some(followed) = &self.followed else { return };
        let matters = match commit.change {
            ShardChange::Room { change: Change::Moderate(moderation), .. } => moderation.matters_to_teams(),
            ShardChange::Room { change: Change::Configure(_) | Change::Destroy(_), .. } | ShardChange::Trash(_) => true,
            _ => false,
        };
        if matters {
            commit.applied.rooms.iter().for_each(|room| self.agenda.plan_room(&followed.teams, room));
        }
        if let ShardChange::Trash(_) = commit.change {
            self.requests.plan_review(followed);
        }
    }

    /// Compares an account again whose data an import replaces.
    pub fn note_import(&mut self, account: &BareJid) {
        if let Some(followed) = &self.followed {
            self.agenda.push(Target::Account(account.clone()), followed.teams.revision());
        }
    }

    /// The revision up to which all removals are proposed. Additions may still wait.
    pub fn compared(&self) -> u64 {
        self.followed.as_ref().map_or(0, |followed| self.agenda.compared().unwrap_or(followed.teams.revision()))
    }

    /// When a tick next has work for this part.
    pub fn next_deadline(&self, directory: &Directory) -> Option<ClockTime> {
        let is_idle = self.logged == directory.teams.revision() && self.agenda.is_empty() && self.requests.is_empty();
        (!is_idle).then_some(NEXT_TICK)
    }

    fn note_unfit(&mut self, target: Target, unfit: Unfit) {
        if unfit == Unfit::default() {
            self.unfit.remove(&target);
        } else {
            self.unfit.insert(target, unfit);
        }
    }
}

impl Home {
    /// Proposes the next batch of differences from the groups. Call this after each tick.
    pub fn follow_teams(&mut self, shard: &Shard, context: &Context, out: &mut Vec<HomeOutput>) {
        let home = &mut self.shared.context(shard, out);
        if self.parts.teams.follow_meta(home) {
            self.parts.reconcile_batch(home, context);
        }
        self.parts.teams.requests.send_due(home, self.parts.teams.logged);
    }
}
