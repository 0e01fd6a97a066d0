//! Changes to hats (XEP-0317), which admins request with ad-hoc commands (XEP-0050).

use conclave_xmpp::BareJid;

/// A change of the hats, or of who wears them.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct HatChange {
    /// The command that caused the change; `None` if the deletion of an account caused it.
    pub execution: Option<Execution>,
    /// The change itself.
    pub step: HatStep,
}

/// Identifies one execution of an ad-hoc command (XEP-0050). The IQ result repeats these fields.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Execution {
    /// The command's `node` attribute.
    pub node: String,
    /// The `sessionid` of the execution, chosen by the client or else by the room.
    pub session_id: String,
}

/// What happens to the hats.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum HatStep {
    /// Creates a hat, or updates the title and hue of the hat with this URI.
    Create {
        /// The URI.
        uri: String,
        /// The title.
        title: String,
        /// The hue, as an angle in degrees.
        hue: Option<String>,
    },
    /// Deletes a hat, and removes it from all its wearers.
    Destroy {
        /// The URI.
        uri: String,
    },
    /// An account wears a hat from now on.
    Assign {
        /// The account.
        jid: BareJid,
        /// The URI of the hat.
        uri: String,
    },
    /// An account no longer wears a hat.
    Unassign {
        /// The account.
        jid: BareJid,
        /// The URI of the hat.
        uri: String,
    },
    /// An account no longer wears any hat.
    Forget {
        /// The account.
        jid: BareJid,
    },
}
