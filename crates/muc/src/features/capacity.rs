//! XEP-0045 §7.2.9: the limit on the number of occupants in a room.

use conclave_xmpp::{BareJid, Condition, ErrorKind, Field, FieldKind, Nick};

use crate::affiliation::Affiliation;
use crate::config::{ConfigField, number_of};
use crate::refusal::{By, Refusal};
use crate::request::Service;
use crate::room::RoomState;

const VAR: &str = "muc#roomconfig_maxusers";
const CHOICES: [u32; 6] = [10, 20, 50, 100, 500, 1000];

pub(crate) const FIELD: ConfigField = ConfigField {
    var: VAR,
    needs: None,
    show: |var, config| {
        let value = if config.max_users == 0 { "none".to_owned() } else { config.max_users.to_string() };
        let field = Field::new(FieldKind::ListSingle, var, &value).label("Maximum number of occupants");
        let mut numbers: Vec<u32> = CHOICES.to_vec();
        if config.max_users != 0 && !numbers.contains(&config.max_users) {
            numbers.push(config.max_users);
        }
        let field = numbers.iter().fold(field, |field, number| field.option(&number.to_string(), &number.to_string()));
        field.option("Service maximum", "none")
    },
    set: |config, field, service| {
        config.max_users = match field.value()? {
            "none" | "" => 0,
            _ => number_of(field, service.occupants_max)?,
        };
        Ok(())
    },
};

/// Refuses a newcomer if the room is full. Admins and owners may always join, and so may another session of an occupant under the
/// same nick.
pub(crate) fn check(existing: &RoomState, jid: &BareJid, nick: &Nick, service: &Service) -> Result<(), Refusal> {
    let shares = existing.occupants.get(nick).is_some_and(|occupant| occupant.jid == *jid);
    if shares || existing.authority(jid, service) >= Affiliation::Admin {
        return Ok(());
    }
    let max = match existing.config.max_users {
        0 => service.occupants_max,
        max => max.min(service.occupants_max),
    };
    if existing.occupants.size() >= max as usize {
        let limit = if max == service.occupants_max { "occupants_per_room_max" } else { VAR };
        let text = format!("§7.2.9: the room is full (`{limit}`); try again later");
        return Err(Refusal::new(Condition::ServiceUnavailable, text).kind(ErrorKind::Wait).by(By::Room));
    }
    Ok(())
}
