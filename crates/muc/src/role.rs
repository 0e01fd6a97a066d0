//! Roles (XEP-0045 §5.1): an occupant's privileges during its stay in a room.

/// The roles, from the fewest privileges to the most.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Hash)]
#[allow(missing_docs)]
pub enum Role {
    None,
    Visitor,
    Participant,
    Moderator,
}

impl Role {
    /// The value of the attribute `role`.
    pub fn as_str(self) -> &'static str {
        match self {
            Role::None => "none",
            Role::Visitor => "visitor",
            Role::Participant => "participant",
            Role::Moderator => "moderator",
        }
    }

    /// Parses the value of the attribute `role`.
    pub fn parse(text: &str) -> Option<Role> {
        [Role::None, Role::Visitor, Role::Participant, Role::Moderator].into_iter().find(|role| role.as_str() == text)
    }
}
