//! What an administrator has changed, for the log. Passwords and the texts of messages are not in it.

use super::{Answer, Ask};

/// Describes the change that a request makes. `None` for read-only requests and for those that are logged elsewhere.
pub(super) fn of(ask: &Ask) -> Option<String> {
    Some(match ask {
        Ask::Invite { peer } => format!("invite a node at {peer}"),
        Ask::Drain { node } => format!("drain node {node}"),
        Ask::Undrain { node, .. } => format!("undrain node {node}"),
        Ask::Remove { node } => format!("remove node {node}"),
        Ask::Upgrade => "raise the feature level".to_owned(),
        Ask::RepairTime { accept_clocks: true } => "accept the system clocks".to_owned(),
        Ask::RepairTime { accept_clocks: false } => "repair the time of the shards".to_owned(),
        Ask::Set { key, value } => format!("set {key} to {value:?}"),
        Ask::RoomCreate { room, .. } => format!("create the room {room}"),
        Ask::RoomSet { room, options } => {
            format!("set {} of the room {room}", options.keys().map(String::as_str).collect::<Vec<_>>().join(", "))
        }
        Ask::RoomAffiliate { room, jid, affiliation, .. } => {
            format!("set the affiliation of {jid} to {affiliation} in the room {room}")
        }
        Ask::RoomRole { room, nick, role, .. } => format!("set the role of {nick:?} to {role} in the room {room}"),
        Ask::RoomKick { room, nick, .. } => format!("kick {nick:?} from the room {room}"),
        Ask::RoomSay { room, .. } => format!("send a message to the room {room}"),
        Ask::RoomInvite { room, jid, .. } => format!("invite {jid} into the room {room}"),
        Ask::RoomDestroy { room, .. } => format!("destroy the room {room}"),
        Ask::SessionEnd { jid } => format!("close the sessions of {jid}"),
        Ask::TokenAdd { name, may, .. } => format!("add the token {name:?} for {}", may.join(", ")),
        Ask::TokenDel { name } => format!("delete the token {name:?}"),
        _ => return None,
    })
}

/// The result, for the log.
pub(super) fn outcome(answer: &Answer) -> &str {
    match answer {
        Answer::Refused { text, .. } => text,
        _ => "done",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_is_recorded_without_its_secrets() {
        let say = Ask::RoomSay { room: "garden".to_owned(), body: "the key is under the mat".to_owned(), id: None };
        assert_eq!(of(&say).as_deref(), Some("send a message to the room garden"));
        let options = [("roomsecret".to_owned(), vec!["mat".to_owned()])].into();
        let set = of(&Ask::RoomSet { room: "garden".to_owned(), options });
        assert_eq!(set.as_deref(), Some("set roomsecret of the room garden"));
        assert_eq!(of(&Ask::ClusterStatus), None);
    }
}
