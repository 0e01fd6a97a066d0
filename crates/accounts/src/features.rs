//! The features that store data for an account, each in its own file. The router, the home and service discovery all read
//! [`FEATURES`].

pub mod vcard;

use conclave_xmpp::{Iq, Stanza, StanzaError};

use crate::{AccountData, AccountIq, AccountOutcome};

/// All kinds of IQ that the home of an account answers from the account's stored data.
pub const FEATURES: &[AccountFeature] = &[vcard::FEATURE];

/// A kind of IQ that the home of an account answers.
pub struct AccountFeature {
    /// The name of the IQ's payload.
    pub element: &'static str,
    /// The namespace of the payload. The server announces it in its disco#info.
    pub namespace: &'static str,
    /// The lowest cluster feature level at which this kind of IQ is supported.
    pub since_level: u32,
    /// Validates the request as far as is possible without the account's data. The sender's node calls this, and refuses an
    /// invalid request without asking the home.
    pub check: fn(&AccountIq) -> Result<(), StanzaError>,
    pub(crate) decide: fn(&AccountData, &AccountIq) -> Result<AccountOutcome, StanzaError>,
}

impl AccountFeature {
    /// Returns the stanza as an IQ if it is a get or set with this feature's payload element.
    pub fn request<'a>(&self, stanza: &'a Stanza) -> Option<&'a Iq> {
        let Stanza::Iq(iq) = stanza else { return None };
        self.handles(iq).then_some(iq)
    }

    pub(crate) fn handles(&self, iq: &Iq) -> bool {
        iq.is_request() && iq.payload().is_some_and(|payload| payload.is(self.element, self.namespace))
    }
}
