//! What happens in a room.

use std::collections::BTreeMap;

use super::cast::{ACCOUNTS, Cast, LOOKER, TrafficRoom, bare};
use super::scripts::{self, View};
use crate::dice::Dice;
use crate::judge::Act;

/// What people do in a room. Each kind has a script that follows the dice.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum TrafficKind {
    /// People talk.
    Talk,
    /// People enter, leave and change their nicks.
    Churn,
    /// Owners and admins throw people out, lock the room and open it again.
    Moderation,
    /// The first person who comes makes the room, and an owner destroys it again.
    Race,
    /// All people want the same few nicks.
    Nicks,
    /// People change their presence all the time.
    Presence,
    /// People send private messages, and may not know who the others are.
    Whispers,
    /// Nothing happens until the finale. Then the room's owner makes it and destroys it.
    Fresh,
}

impl TrafficKind {
    /// What a person in the room does next, if anything.
    pub(super) fn wish(self, view: &View<'_>, dice: &mut Dice) -> Option<Act> {
        match self {
            TrafficKind::Talk => scripts::talk::wish(view, dice),
            TrafficKind::Churn => scripts::churn::wish(view, dice),
            TrafficKind::Moderation => scripts::moderation::wish(view, dice),
            TrafficKind::Race => scripts::race::wish(view, dice),
            TrafficKind::Nicks => scripts::nicks::wish(view, dice),
            TrafficKind::Presence => scripts::presence::wish(view, dice),
            TrafficKind::Whispers => scripts::whispers::wish(view, dice),
            TrafficKind::Fresh => None,
        }
    }

    /// Whether such a room exists during the whole play. Everybody is in these rooms when the cluster is whole.
    pub(super) fn is_kept(self) -> bool {
        !matches!(self, TrafficKind::Race | TrafficKind::Fresh)
    }

    /// The password with which a person asks for entry, if it gives one.
    pub(super) fn password(self, dice: &mut Dice) -> Option<String> {
        (self == TrafficKind::Moderation).then(|| scripts::moderation::guess(dice)).flatten()
    }

    /// What a person asks for before it enters, if anything.
    pub(super) fn wish_outside(self, dice: &mut Dice) -> Option<Act> {
        (self == TrafficKind::Moderation && dice.below(8) == 0).then(|| scripts::archive::newest(20))
    }

    /// The nick with which a person asks for entry, if it is not the one that the person had.
    pub(super) fn nick(self, dice: &mut Dice) -> Option<String> {
        (self == TrafficKind::Nicks).then(|| scripts::nicks::pick(dice))
    }

    /// What must succeed for everybody in the room when the cluster is whole.
    pub(super) fn proof(self, nick: &str, another: Option<&str>) -> Vec<Act> {
        let whisper = another.map(|to| Act::Whisper { to: to.to_owned(), body: String::new() });
        let rename = || [Act::Rename { nick: format!("{nick}-other") }, Act::Rename { nick: nick.to_owned() }];
        let mut acts = vec![Act::Say { body: None }, Act::Ping];
        match self {
            // Without an id, the person takes back what it has just said.
            TrafficKind::Talk => acts.extend([scripts::archive::newest(20), Act::Retract { id: String::new() }]),
            TrafficKind::Moderation | TrafficKind::Race => {}
            TrafficKind::Churn => acts.extend(rename().into_iter().chain([Act::Leave])),
            TrafficKind::Nicks => acts.extend(rename()),
            TrafficKind::Presence => acts.push(Act::Presence { status: String::new() }),
            TrafficKind::Whispers => acts.extend(whisper),
            TrafficKind::Fresh => {
                return vec![Act::Configure { fields: BTreeMap::new() }, Act::Say { body: None }, Act::Ping, Act::Destroy];
            }
        }
        acts
    }

    /// What must succeed for the owner after that.
    pub(super) fn proof_of_owner(self, another: Option<&str>) -> Vec<Act> {
        match self {
            TrafficKind::Moderation => scripts::moderation::proof(another),
            TrafficKind::Nicks => scripts::nicks::proof(),
            TrafficKind::Talk => {
                // This person has been in all its rooms by now, so it gets the invitation.
                let invite = Act::Invite { jid: format!("{}/talk1", bare(ACCOUNTS[0])) };
                // Only the owner's: a presence of everybody would repair the rosters that I13 checks.
                let presence = Act::Presence { status: String::new() };
                vec![presence, Act::Subject { text: String::new() }, Act::Moderate { id: String::new() }, invite]
            }
            TrafficKind::Whispers => scripts::whispers::proof(another),
            _ => Vec::new(),
        }
    }

    fn fields(self) -> &'static [(&'static str, &'static str)] {
        match self {
            TrafficKind::Talk => &[("changesubject", "1")],
            TrafficKind::Moderation => {
                &[("membersonly", "0"), ("moderatedroom", "0"), ("roomsecret", ""), ("whois", "moderators")]
            }
            _ => &[],
        }
    }
}

impl TrafficRoom {
    /// The acts with which the owner sets the room up. The room is persistent, and accounts get their ranks. `kept` is the number
    /// of messages in its history, if it is not the server's default.
    pub(super) fn setting(&self, cast: &Cast, kept: Option<usize>) -> Vec<Act> {
        let mut acts = vec![self.configuration(kept), affiliation(LOOKER, "owner")];
        acts.extend(self.ranks.iter().filter(|(account, _)| self.is_other(cast, account)).map(|(a, rank)| affiliation(a, rank)));
        acts
    }

    /// The acts with which the owner puts the room in order again. They also take back all bans.
    pub(super) fn restoration(&self, cast: &Cast) -> Vec<Act> {
        let mut acts = vec![self.configuration(None)];
        if !matches!(self.kind, TrafficKind::Moderation | TrafficKind::Nicks | TrafficKind::Whispers) {
            return acts;
        }
        let accounts: BTreeMap<&str, ()> = cast.parts.iter().map(|part| (part.account.as_str(), ())).collect();
        let others = accounts.keys().filter(|account| self.is_other(cast, account));
        acts.extend(others.map(|account| affiliation(account, self.ranks.get(*account).unwrap_or(&"none"))));
        acts
    }

    fn is_other(&self, cast: &Cast, account: &str) -> bool {
        cast.owner_of(self) != Some(account)
    }

    fn configuration(&self, kept: Option<usize>) -> Act {
        let fields = self.kind.fields().iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
        let lasting = [("persistentroom".to_owned(), "1".to_owned())];
        let kept = kept.map(|kept| ("historylength".to_owned(), kept.to_string()));
        Act::Configure { fields: fields.chain(lasting).chain(kept).collect() }
    }
}

/// Gives an account an affiliation.
pub(super) fn affiliation(account: &str, affiliation: &str) -> Act {
    Act::Affiliation { jid: bare(account), affiliation: affiliation.to_owned() }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::super::profile::Profile;
    use super::super::seat::{Heard, Other, Seat, SeatState};
    use super::*;

    /// The name of an act in a history.
    fn name(act: &Act) -> String {
        let json = serde_json::to_value(act).expect("an act is written");
        json["act"].as_str().expect("it has a name").to_owned()
    }

    /// The names of all acts that an owner asks for in rooms of a kind, by chance and in the finale.
    fn asked(kind: TrafficKind) -> BTreeSet<String> {
        let mut seat = Seat::outside("Me");
        (seat.place, seat.affiliation) = (SeatState::Inside, "owner".to_owned());
        seat.others.insert("You".to_owned(), Other::default());
        let heard = |nick: &str| Heard { stanza_id: format!("by {nick}"), nick: Some(nick.to_owned()) };
        seat.heard.extend(["Me", "You"].map(heard));
        let view = View { seat: &seat, accounts: &["user2".to_owned()] };
        let mut dice = Dice::new(7);
        let wishes = (0..2000).filter_map(|_| kind.wish(&view, &mut dice)).collect::<Vec<_>>();
        let proofs = kind.proof("Me", Some("You")).into_iter().chain(kind.proof_of_owner(Some("You")));
        wishes.into_iter().chain(proofs).map(|act| name(&act)).collect()
    }

    #[test]
    fn everything_that_can_be_asked_of_a_room_is_asked() {
        let cast = Profile::Mixed.cast();
        let set: BTreeSet<String> = cast.rooms.iter().flat_map(|room| room.setting(&cast, None)).map(|act| name(&act)).collect();
        let asked: BTreeSet<String> = cast.rooms.iter().flat_map(|room| asked(room.kind)).chain(set).collect();
        // Two acts are not in the list: everybody enters, and the looker asks for the occupants.
        let all = [
            "affiliation",
            "affiliations",
            "archive",
            "configuration",
            "configure",
            "destroy",
            "invite",
            "leave",
            "moderate",
            "ping",
            "presence",
            "register",
            "registration",
            "rename",
            "retract",
            "role",
            "say",
            "subject",
            "unregister",
            "whisper",
        ];
        assert_eq!(asked.into_iter().collect::<Vec<_>>(), all);
    }

    #[test]
    fn a_room_is_set_and_restored_by_its_ranks() {
        let cast = Profile::Moderation.cast();
        let room = &cast.rooms[0];
        assert!(room.setting(&cast, None).contains(&affiliation("user2", "admin")));
        let restored = room.restoration(&cast);
        assert!(restored.contains(&affiliation("user2", "admin")) && restored.contains(&affiliation("user3", "none")));
        let touched =
            |account: &str| restored.iter().any(|act| matches!(act, Act::Affiliation { jid, .. } if *jid == bare(account)));
        assert!(!touched("user") && !touched(LOOKER), "owners stay owners");
    }
}
