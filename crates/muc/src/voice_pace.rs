//! The rate limit for voice requests. Each request sends a form to every moderator, so a visitor could spam the moderators.

use std::collections::BTreeMap;
use std::sync::Arc;

use conclave_xmpp::{StanzaError, Timestamp};

use crate::change::Change;
use crate::role::Role;
use crate::room::Room;

/// The minimum time between two voice requests from one user in one room, in milliseconds.
const INTERVAL_MS: u64 = 30 * 60_000;

/// The maximum number of voice requests that `VoicePace` tracks. At this limit it forgets all of them, so some users can ask
/// again early.
const REMEMBERED_MAX: usize = 1000;

/// The time of each user's last voice request, by occupant id, for all rooms of a shard.
#[derive(Debug, Default)]
pub struct VoicePace(BTreeMap<Arc<str>, Timestamp>);

impl VoicePace {
    /// Records a voice request by the occupant id `by`. Fails if that user asked too recently; the error says when to ask again.
    pub fn count(&mut self, by: &Arc<str>, now: Timestamp) -> Result<(), StanzaError> {
        // Forget old requests. Also forget requests dated in the future, which occur after the clock was set back.
        self.0.retain(|_, asked| *asked <= now && asked.plus(INTERVAL_MS) > now);
        if let Some(asked) = self.0.get(by) {
            let minutes = (asked.plus(INTERVAL_MS).0 - now.0).div_ceil(60_000);
            let text = format!("you have already requested voice; you may ask again in {minutes} min");
            return Err(StanzaError::wait(text));
        }
        if self.0.len() >= REMEMBERED_MAX {
            self.0.clear();
        }
        self.0.insert(by.clone(), now);
        Ok(())
    }

    /// Resets the rate limit of occupants who now have voice, so that they can request voice again if they lose it. `change` must
    /// already be applied to `room`.
    pub fn settle(&mut self, room: &Room, change: &Change) {
        let may_give_voice =
            matches!(change, Change::Moderate(_) | Change::Configure(_) | Change::Unmute(_) | Change::Register { .. });
        let Some(existing) = room.existing.as_deref().filter(|_| may_give_voice && !self.0.is_empty()) else { return };
        for occupant in existing.occupants.values().filter(|occupant| occupant.role >= Role::Participant) {
            self.0.remove(&occupant.id);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_person_asks_once_in_a_while() {
        let mut pace = VoicePace::default();
        let (ann, bob): (Arc<str>, Arc<str>) = ("a".into(), "b".into());
        let begin = Timestamp(1_000_000_000);
        assert!(pace.count(&ann, begin).is_ok() && pace.count(&bob, begin).is_ok());
        let refused = pace.count(&ann, begin.plus(60_001)).unwrap_err();
        assert!(refused.text.unwrap().ends_with("ask again in 29 min"));
        assert!(pace.count(&ann, begin.plus(INTERVAL_MS)).is_ok());
        assert!(pace.count(&ann, begin).is_ok(), "a clock that is set back stops nobody");
        (0..REMEMBERED_MAX).for_each(|n| pace.count(&n.to_string().into(), begin).unwrap());
        assert!(pace.0.len() <= REMEMBERED_MAX);
    }
}
