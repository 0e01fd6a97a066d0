//! Changes to hats (XEP-0317), which admins request with ad-hoc commands (XEP-0050).

use conclave_xmpp::BareJid;

/// A change of a room's hats (XEP-0317), or of which accounts wear them.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct HatChange {
    /// The command that caused the change; `None` if the deletion of an account caused it.
    pub execution: Option<Execution>,
    /// What happens to the room's hats.
    pub step: HatStep,
}

/// Identifies one execution of an ad-hoc command (XEP-0050). The IQ result repeats these fields.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Execution {
    /// The command's `node` attribute.
    pub node: String,
    /// The command's `sessionid` attribute. The room chooses one if the client sent none.
    pub session_id: String,
}

/// One operation on a room's hats (XEP-0317).
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum HatStep {
    /// Creates a hat, or updates the title and hue of the hat with this URI.
    Create {
        /// The URI that identifies the hat.
        uri: String,
        /// The hat's display name.
        title: String,
        /// The hue of the hat's colour, as an angle in degrees.
        hue: Option<String>,
    },
    /// Deletes a hat, and removes it from all its wearers.
    Destroy {
        /// The URI of the hat to delete.
        uri: String,
    },
    /// Gives a hat to an account.
    Assign {
        /// The account that gets the hat.
        jid: BareJid,
        /// The URI of the hat.
        uri: String,
    },
    /// Removes one hat from an account.
    Unassign {
        /// The account that loses the hat.
        jid: BareJid,
        /// The URI of the hat.
        uri: String,
    },
    /// Removes all hats from an account.
    Forget {
        /// The account that loses its hats.
        jid: BareJid,
    },
}
