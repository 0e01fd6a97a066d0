//! The groups of one room.

use conclave_meta::{Team, Teams};
use conclave_muc::{Outcome, Refusal, Room, RoomTeams};
use conclave_xmpp::BareJid;

/// Selects the groups that name this very room. A stranger may have created it at the address of a group's destroyed room.
pub struct AttachedTeams<'a> {
    pub teams: &'a Teams,
    pub room: &'a Room,
}

impl AttachedTeams<'_> {
    pub fn has(&self, team: &Team) -> bool {
        team.rooms.get(self.room.jid()).is_some_and(|created| self.room.suits_team(*created))
    }

    /// Passes the outcome of a request on, unless it would undo the work of a group.
    pub fn check(&self, outcome: Outcome) -> Result<Outcome, Refusal> {
        if let Outcome::Log(change) = &outcome {
            self.room.check_teams(self, change)?;
        }
        Ok(outcome)
    }
}

impl RoomTeams for AttachedTeams<'_> {
    fn any_name(&self) -> Option<&str> {
        self.teams.of_room(self.room.jid()).find(|team| self.has(team)).map(|team| team.name.as_str())
    }

    fn name_for(&self, account: &BareJid) -> Option<&str> {
        self.teams.of_account(account).find(|team| self.has(team)).map(|team| team.name.as_str())
    }
}
