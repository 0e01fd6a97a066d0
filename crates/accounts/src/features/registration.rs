//! In-band registration (XEP-0077) for a user who is logged in: a new password, or the end of the account.

use conclave_xmpp::{BareJid, Condition, Element, IqKind, StanzaError, ns};

use super::bad_request;

/// What a user asks of its registration.
#[derive(Clone, PartialEq, Eq)]
pub enum Registration {
    /// Send this payload, which describes the registration (§3.1).
    Show(Element),
    /// Change the password (§3.3).
    Password(String),
    /// Delete the account (§3.2).
    Remove,
    /// Answer this [request about ad-hoc commands](super::invitation::request).
    Command(Element),
}

/// Omits the password, so that it never reaches a log.
impl std::fmt::Debug for Registration {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Registration::Show(_) => "Show",
            Registration::Password(_) => "Password",
            Registration::Remove => "Remove",
            Registration::Command(_) => "Command",
        })
    }
}

impl Registration {
    /// Parses the payload of an IQ from `account`. `may_remove` is the setting `users_delete_accounts`.
    pub fn parse(account: &BareJid, kind: IqKind, query: &Element, may_remove: bool) -> Result<Registration, StanzaError> {
        let field = |name| Element::new(name, ns::REGISTER);
        if kind == IqKind::Get {
            let name = field("username").with_text(account.local().unwrap_or_default());
            return Ok(Registration::Show(field("query").with_children([field("registered"), name, field("password")])));
        }
        let text = |name| query.child(name, ns::REGISTER).map(Element::text);
        match (text("remove"), text("username"), text("password")) {
            (Some(_), ..) if query.children().count() > 1 => {
                Err(bad_request("<remove/> must be the only element of the request"))
            }
            (Some(_), ..) if may_remove => Ok(Registration::Remove),
            (Some(_), ..) => {
                Err(StanzaError::new(Condition::NotAllowed).text("only an administrator may delete an account here"))
            }
            (None, Some(name), Some(password)) if !password.is_empty() => {
                // Some clients send the bare JID as the user name.
                let named = if name.contains('@') { name } else { format!("{name}@{}", account.domain()) };
                if !BareJid::parse(&named).is_ok_and(|jid| jid.is_same(account)) {
                    return Err(StanzaError::new(Condition::NotAllowed).text("you may change only your own password"));
                }
                Ok(Registration::Password(password))
            }
            _ => Err(bad_request("a password change must have a username and a password")),
        }
    }
}
