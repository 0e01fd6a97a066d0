//! Addresses as administrators type them.

use conclave_xmpp::{BareJid, Jid};

use super::AdminError;

/// The server's two XMPP domains: one for accounts and one for rooms.
#[derive(Clone, Debug)]
pub struct Domains {
    pub accounts: BareJid,
    pub rooms: BareJid,
    /// Whether the users of other domains can be reached.
    pub has_gateway: bool,
}

impl Domains {
    /// Parses a room's JID, which may have any domain. A name without `@` gets the domain of this server's rooms.
    pub fn any_room(&self, text: &str) -> Result<BareJid, AdminError> {
        let full = if text.contains('@') { text.to_owned() } else { format!("{text}@{}", self.rooms) };
        BareJid::parse(&full)
            .map(|jid| self.respelt(&jid))
            .map_err(|cause| AdminError::invalid(format!("{text:?} is not a valid room address: {cause}")))
    }

    /// Parses the address of a room of this service.
    pub fn room(&self, text: &str) -> Result<BareJid, AdminError> {
        let jid = self.any_room(text)?;
        if jid.local().is_some() && jid.domain() == self.rooms.domain() {
            Ok(jid)
        } else {
            Err(AdminError::invalid(format!("{jid} is not a room of this server, whose room domain is {}", self.rooms)))
        }
    }

    /// Parses the JID of an account or of a whole domain, as used in affiliations. A word without a dot is taken as the name of a
    /// local account, because it is unlikely to be a domain.
    pub fn person(&self, text: &str) -> Result<BareJid, AdminError> {
        let is_account = !text.contains(['@', '.', ':']) && text != self.accounts.as_str() && text != self.rooms.as_str();
        let full = if is_account { format!("{text}@{}", self.accounts) } else { text.to_owned() };
        let parsed = if self.has_gateway { BareJid::parse_lenient(&full) } else { BareJid::parse(&full) };
        parsed
            .map(|jid| self.respelt(&jid))
            .map_err(|cause| AdminError::invalid(format!("{text:?} is not a valid account or domain: {cause}")))
    }

    fn respelt(&self, jid: &BareJid) -> BareJid {
        jid.spelt_like([self.accounts.as_str(), self.rooms.as_str()]).to_bare()
    }

    /// Parses the address of an account of this server, or of one that the gateway can reach.
    pub fn account(&self, text: &str) -> Result<BareJid, AdminError> {
        let jid = self.person(text)?;
        let is_reachable = self.has_gateway && jid.domain() != self.rooms.domain();
        if jid.local().is_some() && (jid.domain() == self.accounts.domain() || is_reachable) {
            Ok(jid)
        } else {
            Err(AdminError::invalid(format!("{jid} is not an account of this server, whose domain is {}", self.accounts)))
        }
    }

    /// Parses the full JID of a session, or the address of an account for all its sessions.
    pub fn sessions(&self, text: &str) -> Result<Jid, AdminError> {
        let (account, resource) = text.split_once('/').map_or((text, None), |(account, resource)| (account, Some(resource)));
        let account = self.account(account)?;
        match resource {
            None => Ok(Jid::from(account)),
            Some(resource) => Jid::parse_lenient(&format!("{account}/{resource}"))
                .map_err(|cause| AdminError::invalid(format!("{text:?} is not a valid session JID: {cause}"))),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_read_as_people_mean_them() {
        let domains = Domains {
            accounts: BareJid::parse("localhost").unwrap(),
            rooms: BareJid::parse("rooms.localhost").unwrap(),
            has_gateway: false,
        };
        let shown = |read: Result<BareJid, AdminError>| read.map_or_else(|error| error.text, |jid| jid.to_string());
        for (text, person, account) in [
            ("Romeo", "romeo@localhost", "romeo@localhost"),
            ("romeo@localhost", "romeo@localhost", "romeo@localhost"),
            ("localhost", "localhost", "localhost is not an account of this server, whose domain is localhost"),
            ("a@example.org", "a@example.org", "a@example.org is not an account of this server, whose domain is localhost"),
            ("example.org", "example.org", "example.org is not an account of this server, whose domain is localhost"),
        ] {
            assert_eq!(
                (shown(domains.person(text)).as_str(), shown(domains.account(text)).as_str()),
                (person, account),
                "{text}"
            );
        }
        let session = |text| domains.sessions(text).map(|jid| jid.to_string()).map_err(|error| error.text);
        assert_eq!(session("romeo/Phone 1"), Ok("romeo@localhost/Phone 1".to_owned()));
        assert_eq!(session("romeo@localhost"), Ok("romeo@localhost".to_owned()));
        assert!(session("romeo/").is_err());
    }
}
