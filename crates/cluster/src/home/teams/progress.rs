//! Tells a node how far the shard has followed the groups.

use conclave_meta::Team;
use conclave_muc::Affiliation;

use super::Reconciliation;
use super::agenda::Target;
use crate::delivery::answer::HomeReply;
use crate::delivery::teams::{REMAINING_MAX, RemainingAffiliation, TeamProgress, TeamQuery, Unfit};
use crate::home::answers::Asking;
use crate::home::context::HomeContext;

impl Reconciliation {
    /// The answer waits behind the entries in flight, so all that it counts as finished is committed.
    pub fn tell_progress(&mut self, home: &mut HomeContext, query: &TeamQuery, asking: Asking<'_>) {
        let mut progress = TeamProgress::default();
        if self.follow_meta(home) {
            let team = query.team.and_then(|id| home.shared.directory.teams.get(id));
            progress.finished = self.agenda.finished().unwrap_or(self.logged);
            progress.unfit = team.map(|team| self.unfit_of(team)).unwrap_or_default();
            progress.remaining = remaining(home, query);
        }
        home.tell(asking, HomeReply::Teams(Box::new(progress)));
    }

    /// A member's contacts and bookmarks count for each of its groups that gives any, because all share its lists.
    fn unfit_of(&self, team: &Team) -> Unfit {
        let mut sum = Unfit::default();
        for (target, unfit) in &self.unfit {
            match target {
                Target::Grants(room, id) if *id == team.id && team.rooms.contains_key(room) => sum += *unfit,
                Target::Account(account) if team.members.contains(account) => {
                    let contacts = if team.has_contacts { team.members.len() - 1 } else { 0 };
                    sum.contacts += unfit.contacts.min(contacts as u64);
                    sum.bookmarks += unfit.bookmarks.min(team.rooms.len() as u64);
                }
                _ => {}
            }
        }
        sum
    }
}

fn remaining(home: &HomeContext, query: &TeamQuery) -> Vec<RemainingAffiliation> {
    let mut remaining = Vec::new();
    for jid in &query.rooms {
        let room = home.speculative_room(jid);
        let all = query.accounts.iter().map(|account| (account, room.affiliation_of(account)));

        for (account, affiliation) in all.filter(|(_, affiliation)| *affiliation != Affiliation::None) {
            if remaining.len() == REMAINING_MAX {
                return remaining;
            }
            remaining.push(RemainingAffiliation { room: jid.clone(), jid: account.clone(), affiliation });
        }
    }
    remaining
}
