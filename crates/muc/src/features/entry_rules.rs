//! The service's settings can close a room to somebody who is in it. The home then ends that seat.

use std::sync::Arc;

use conclave_xmpp::{BareJid, Nick};

use crate::change::{Change, Configuration, Item, Moderation};
use crate::features::members_only;
use crate::occupant::Occupant;
use crate::request::Service;
use crate::role::Role;
use crate::room::Room;

/// The most occupants that one change removes, so that its entry stays small.
const REMOVED_MAX: usize = 100;

/// The settings on which [`Room::unseating`] depends.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct EntryRules {
    admins: Vec<BareJid>,
    admins_own_rooms: bool,
    site_domains: Vec<BareJid>,
    site_only_rooms: bool,
}

impl EntryRules {
    /// Those of `service`.
    pub fn of(service: &Service) -> EntryRules {
        EntryRules {
            admins: service.admins.clone(),
            admins_own_rooms: service.admins_own_rooms,
            site_domains: service.site_domains.clone(),
            site_only_rooms: service.site_only_rooms,
        }
    }
}

impl Room {
    /// The next change that removes occupants whom the settings no longer admit; `None` when none is left.
    pub fn unseating(&self, service: &Service) -> Option<Change> {
        let existing = self.existing.as_deref()?;

        let is_former_admin = |occupant: &&Arc<Occupant>| occupant.is_privileged && !service.is_run_by(&occupant.jid);
        let former_admins = existing.occupants.values().filter(is_former_admin).take(REMOVED_MAX);
        let items: Vec<Item> = former_admins.map(|occupant| kick(&occupant.nick)).collect();
        if !items.is_empty() {
            return Some(Change::Moderate(Moderation { actor: None, items, is_noted: false }));
        }

        // The configuration stays the same. Its removals have status 322, as if an owner had closed the room.
        let removed: Vec<Nick> = members_only::excluded(existing, &existing.config, service).take(REMOVED_MAX).collect();
        let config = || Box::new((*existing.config).clone());
        (!removed.is_empty()).then(|| Change::Configure(Configuration { removed, ..Configuration::of(config()) }))
    }
}

fn kick(nick: &Nick) -> Item {
    let reason = "You have joined as a service admin, and no longer have those rights".to_owned();
    Item::Role { nick: nick.clone(), role: Role::None, reason: Some(reason), mute: None }
}
