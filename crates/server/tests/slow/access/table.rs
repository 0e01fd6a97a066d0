//! What each sanction must do to each grant. The table shares no code with the product.

/// Why the subject may use the private rooms.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Holder {
    Member,
    GroupMember,
    ServiceAdmin,
    /// A member behind a component.
    Stranger,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Sanction {
    /// Shows that each probe can succeed.
    None,
    RoomBan,
    LostMembership,
    LeavingGroup,
    /// It is lifted by an undo.
    GroupInTrash,
    LeavingAdmins,
    /// The owner of the rooms blocks the subject.
    Block,
    ServiceBan,
    Suspension,
    /// An admin sets it.
    NewPassword,
    Reset,
    /// It is lifted when the person uses the link, and tries the old password first.
    Lockout,
    /// It is lifted by an undo.
    AccountInTrash,
    /// It is lifted when another person takes the name. That person is the subject then.
    Deletion,
}

/// What the subject has before the sanction, in the order of the probes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Grant {
    Session,
    Password,
    FastToken,
    /// A second session, which is parked. The device needs a valid password to resume it.
    Resumption,
    Seat,
    Archive,
    Mention,
    Entry,
    /// The first session asks for a room token. It precedes the entry by a token, which makes a member.
    NewToken,
    /// A room token that the subject has issued. A second address tries it.
    OwnToken,
    /// A room token that the owner has issued before the sanction.
    OlderToken,
    /// The owner's status.
    Presence,
    /// A PEP item that the owner shares with a roster group.
    RosterItem,
    MessageToSubject,
    MessageFromSubject,
    /// An invitation that a remote room passes on for the subject.
    RelayedInvitation,
    /// A subscription request of the subject, which each login of its receiver gets.
    StoredRequest,
    UploadSlot,
    /// The first session asks for an upload slot.
    NewSlot,
    /// The first session sets a password.
    PasswordChange,
}

pub const GRANTS: [Grant; 20] = [
    Grant::Session,
    Grant::Password,
    Grant::FastToken,
    Grant::Resumption,
    Grant::Seat,
    Grant::Archive,
    Grant::Mention,
    Grant::Entry,
    Grant::NewToken,
    Grant::OwnToken,
    Grant::OlderToken,
    Grant::Presence,
    Grant::RosterItem,
    Grant::MessageToSubject,
    Grant::MessageFromSubject,
    Grant::RelayedInvitation,
    Grant::StoredRequest,
    Grant::UploadSlot,
    Grant::NewSlot,
    Grant::PasswordChange,
];

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Fate {
    Stays,
    /// The grant works again when the sanction is lifted.
    Rests,
    Ends,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Phase {
    Imposed,
    Lifted,
}

impl Fate {
    pub fn works(self, phase: Phase) -> bool {
        self == Fate::Stays || (self == Fate::Rests && phase == Phase::Lifted)
    }
}

impl Holder {
    pub fn has(self, grant: Grant) -> bool {
        use Grant::*;

        match grant {
            Session | Password | FastToken | Resumption | UploadSlot | NewToken | NewSlot | PasswordChange => {
                self != Holder::Stranger
            }
            RelayedInvitation => self == Holder::Stranger,
            // Only these have a reserved nick.
            Mention => matches!(self, Holder::Member | Holder::Stranger),
            Seat | Archive | Entry | OwnToken | OlderToken => true,
            Presence | RosterItem | MessageToSubject | MessageFromSubject | StoredRequest => true,
        }
    }
}

impl Grant {
    /// Whether a probe that succeeds changes the outcome of the next.
    pub fn is_used_up(self) -> bool {
        matches!(self, Grant::OlderToken | Grant::UploadSlot | Grant::PasswordChange)
    }

    /// Whether its probe must be the last of all.
    pub fn ends_others(self) -> bool {
        self == Grant::PasswordChange
    }
}

impl Sanction {
    pub fn can_be_lifted(self) -> bool {
        !matches!(self, Sanction::None | Sanction::NewPassword | Sanction::Reset)
    }

    pub fn fate_of(self, grant: Grant) -> Fate {
        use Fate::*;
        use Grant::*;

        match (self, grant) {
            (Sanction::None, _) => Stays,

            (Sanction::LeavingAdmins, OlderToken) => Stays,
            (
                Sanction::RoomBan
                | Sanction::LostMembership
                | Sanction::LeavingGroup
                | Sanction::GroupInTrash
                | Sanction::LeavingAdmins,
                _,
            ) => match grant {
                Seat => Ends,
                Archive | Mention | Entry | OwnToken | OlderToken | NewToken => Rests,
                _ => Stays,
            },

            (Sanction::Block, Presence | RosterItem | MessageToSubject | MessageFromSubject | RelayedInvitation) => Rests,
            (Sanction::Block, _) => Stays,

            (
                Sanction::ServiceBan | Sanction::Suspension | Sanction::AccountInTrash,
                Session | Resumption | Seat | NewToken | NewSlot | PasswordChange,
            ) => Ends,
            (Sanction::ServiceBan | Sanction::Suspension | Sanction::AccountInTrash, _) => Rests,

            (Sanction::NewPassword, Password | FastToken | Resumption | NewToken | NewSlot | PasswordChange) => Ends,
            (Sanction::NewPassword, _) => Stays,

            (Sanction::Reset | Sanction::Lockout, StoredRequest) => Stays,
            (Sanction::Reset | Sanction::Lockout, _) => Ends,

            // Anybody has these, so the name's next holder does too.
            (Sanction::Deletion, OlderToken | MessageToSubject | MessageFromSubject) => Rests,
            (Sanction::Deletion, _) => Ends,
        }
    }
}
