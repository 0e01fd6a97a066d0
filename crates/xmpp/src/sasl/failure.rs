//! How an attempt to log in fails (RFC 6120 §6.5).

use crate::element::Element;
use crate::ns;

/// The content of a SASL `<failure/>` element.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Failure {
    /// The SASL error condition (RFC 6120 §6.5).
    pub condition: FailureCondition,
    /// A text that explains the client's mistake. The text never reveals whether the account exists.
    pub text: Option<&'static str>,
}

/// The conditions of RFC 6120 §6.5 that this server sends.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FailureCondition {
    /// The client aborted the exchange.
    Aborted,
    /// The login is valid, but the account is suspended.
    AccountDisabled,
    /// The FAST token is not valid, or no longer.
    CredentialsExpired,
    /// The mechanism requires TLS.
    EncryptionRequired,
    /// The data is not base64.
    IncorrectEncoding,
    /// The client asked to act as another account.
    InvalidAuthzid,
    /// The server does not offer the mechanism.
    InvalidMechanism,
    /// The client's SASL message is malformed or out of order.
    MalformedRequest,
    /// The name, the password or the channel binding is wrong.
    NotAuthorized,
    /// The server cannot accept the login now, and the client may retry later.
    TemporaryAuthFailure,
}

impl FailureCondition {
    /// The name of the condition's XML element.
    pub fn as_str(self) -> &'static str {
        match self {
            FailureCondition::Aborted => "aborted",
            FailureCondition::AccountDisabled => "account-disabled",
            FailureCondition::CredentialsExpired => "credentials-expired",
            FailureCondition::EncryptionRequired => "encryption-required",
            FailureCondition::IncorrectEncoding => "incorrect-encoding",
            FailureCondition::InvalidAuthzid => "invalid-authzid",
            FailureCondition::InvalidMechanism => "invalid-mechanism",
            FailureCondition::MalformedRequest => "malformed-request",
            FailureCondition::NotAuthorized => "not-authorized",
            FailureCondition::TemporaryAuthFailure => "temporary-auth-failure",
        }
    }
}

impl Failure {
    /// The failure for both an unknown user name and a wrong password. It has no text, so a client cannot tell the two apart.
    pub(crate) const REJECTED: Failure = Failure { condition: FailureCondition::NotAuthorized, text: None };

    pub(crate) const SUSPENDED: Failure = Failure {
        condition: FailureCondition::AccountDisabled,
        text: Some("an administrator has suspended or deleted this account"),
    };

    pub(crate) const THROTTLED: Failure = Failure {
        condition: FailureCondition::TemporaryAuthFailure,
        text: Some(
            "too many logins have failed from this address or for this account (`login_failures_per_minute`); \
             try again in five minutes",
        ),
    };

    pub(crate) fn malformed(text: &'static str) -> Failure {
        Failure::new(FailureCondition::MalformedRequest, text)
    }

    pub(crate) fn new(condition: FailureCondition, text: &'static str) -> Failure {
        Failure { condition, text: Some(text) }
    }

    /// Builds the SASL `<failure/>` element.
    pub fn to_element(self) -> Element {
        let failure = Element::new("failure", ns::SASL).with_child(Element::new(self.condition.as_str(), ns::SASL));
        failure.with_children(self.text.map(|text| Element::new("text", ns::SASL).in_language("en").with_text(text)))
    }
}
