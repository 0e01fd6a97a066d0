//! The data that an account stores. `decide` checks all rules and changes nothing; `apply` makes the change unchecked.

use conclave_xmpp::{BareJid, Condition, Encoded, Fragment, FullJid, Iq, StanzaError};

use crate::features::FEATURES;

/// The data of one account. It outlives the account's sessions. Cloning must be cheap, because the home clones the data for each
/// request.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct AccountData {
    /// The `<vCard/>` element.
    pub vcard: Option<Fragment>,
}

/// An IQ request that the server answers on behalf of an account (RFC 6120 §10.5.3).
#[derive(Clone, PartialEq, Debug)]
pub struct AccountIq {
    /// The account that the IQ is for. It need not exist.
    pub account: BareJid,
    /// The authenticated sender.
    pub sender: FullJid,
    /// The IQ, with the `to` that the sender gave it. `to` can be the account's JID, the account's occupant JID in a room, or
    /// absent.
    pub iq: Iq,
}

/// The decision about a valid `AccountIq`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum AccountOutcome {
    /// Send this IQ result to the requester, and change nothing.
    Reply(Encoded),
    /// Log this change, and then send an empty IQ result to the requester.
    Log(DataChange),
}

/// A logged change of an account's data. Each change replaces or removes one record of the state store.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum DataChange {
    /// The new `<vCard/>` element; `None` removes it. Since feature level 4.
    VCard(Option<Fragment>),
}

impl AccountData {
    /// Passes the request to the entry of `FEATURES` that handles its IQ, and returns the decision.
    pub fn decide(&self, request: &AccountIq) -> Result<AccountOutcome, StanzaError> {
        let feature = FEATURES.iter().find(|feature| feature.handles(&request.iq));
        feature.map_or(Err(StanzaError::new(Condition::ServiceUnavailable)), |feature| (feature.decide)(self, request))
    }

    /// Returns the data with a change applied.
    #[must_use]
    pub fn apply(mut self, change: &DataChange) -> AccountData {
        match change {
            DataChange::VCard(vcard) => self.vcard.clone_from(vcard),
        }
        self
    }

    /// The changes that turn this data into `target`. They are used to write checkpoints and snapshots, and to delete an account.
    pub fn changes_to(&self, target: &AccountData) -> Vec<DataChange> {
        let AccountData { vcard } = target;
        Vec::from_iter((self.vcard != *vcard).then(|| DataChange::VCard(vcard.clone())))
    }
}

impl AccountIq {
    /// The first feature level at which homes understand an `AccountIq`.
    pub const SINCE_LEVEL: u32 = 8;

    /// Whether the IQ was sent to an occupant JID (`room@service/nick`). If so, the reply must not reveal the account's JID.
    pub fn is_through_room(&self) -> bool {
        self.iq.head.to.as_ref().is_some_and(|to| to.resource().is_some())
    }

    pub(crate) fn is_from_owner(&self) -> bool {
        self.sender.to_bare() == self.account && !self.is_through_room()
    }
}

impl DataChange {
    /// Whether the change only deletes data. Only such changes are accepted while the disk is full.
    pub fn is_removal(&self) -> bool {
        match self {
            DataChange::VCard(vcard) => vcard.is_none(),
        }
    }
}
