//! Addresses as administrators type them.

use conclave_xmpp::{BareJid, Jid};

use super::AdminError;

/// The server's XMPP domains.
#[derive(Clone, Debug)]
pub struct Domains {
    pub accounts: BareJid,
    /// The domain that a short name of a room means.
    pub rooms: BareJid,
    pub more_rooms: Vec<BareJid>,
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
        if jid.local().is_some() && self.is_rooms(jid.domain()) {
            Ok(jid)
        } else {
            let domains = Vec::from_iter(self.of_rooms()).join(" or ");
            Err(AdminError::invalid(format!("{jid} is not a room of this server, whose room domain is {domains}")))
        }
    }

    /// Parses the JID of an account on any server, where no domain can be meant. A name without `@` is a local account, unless it
    /// is a domain of this server.
    pub fn person(&self, text: &str) -> Result<BareJid, AdminError> {
        let is_name = !text.contains(['@', ':']) && text != self.accounts.as_str() && !self.is_rooms(text);
        if is_name { self.parse(&format!("{text}@{}", self.accounts), text) } else { self.parse(text, text) }
    }

    /// Parses the JID of a whole domain.
    pub fn domain(&self, text: &str) -> Result<BareJid, AdminError> {
        let jid = self.parse(text, text)?;
        if jid.local().is_some() {
            return Err(AdminError::invalid(format!("{jid} is an account, not a domain")));
        }
        Ok(jid)
    }

    /// Parses the account that gets an affiliation, or a domain of this server. A name with a dot could be another domain, so it
    /// must be an account that `exists`.
    pub fn affiliate(&self, text: &str, exists: impl Fn(&BareJid) -> bool) -> Result<BareJid, AdminError> {
        let jid = self.person(text)?;
        let is_ambiguous = text.contains('.') && !text.contains('@') && jid.local().is_some() && !exists(&jid);
        if is_ambiguous {
            return Err(AdminError::invalid(format!(
                "{text:?} is no account here, and could be a domain. Write {jid} for the account. For all users of the domain, use \
                 `conclave room affiliate --domain`, or the field `domain`"
            )));
        }
        Ok(jid)
    }

    /// Parses `full`. An error quotes `text`, which the operator has typed.
    fn parse(&self, full: &str, text: &str) -> Result<BareJid, AdminError> {
        let parsed = if self.has_gateway { BareJid::parse_lenient(full) } else { BareJid::parse(full) };
        parsed
            .map(|jid| self.respelt(&jid))
            .map_err(|cause| AdminError::invalid(format!("{text:?} is not a valid account or domain: {cause}")))
    }

    fn respelt(&self, jid: &BareJid) -> BareJid {
        jid.spelt_like(self.of_rooms().chain([self.accounts.as_str()])).to_bare()
    }

    fn of_rooms(&self) -> impl Iterator<Item = &str> {
        [&self.rooms].into_iter().chain(&self.more_rooms).map(|domain| domain.as_str())
    }

    fn is_rooms(&self, domain: &str) -> bool {
        self.of_rooms().any(|ours| ours == domain)
    }

    /// Parses the address of an account of this server, or of one that the gateway can reach.
    pub fn account(&self, text: &str) -> Result<BareJid, AdminError> {
        let jid = self.person(text)?;
        let is_reachable = self.has_gateway && !self.is_rooms(jid.domain());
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

    fn domains() -> Domains {
        Domains {
            accounts: BareJid::parse("localhost").unwrap(),
            rooms: BareJid::parse("rooms.localhost").unwrap(),
            more_rooms: Vec::new(),
            has_gateway: false,
        }
    }

    #[test]
    fn a_name_with_a_dot_is_an_existing_account_or_is_refused() {
        for (text, expected) in [
            ("example.org", None),
            ("ann.page", None),
            ("localhost", Some("localhost")),
            ("rooms.localhost", Some("rooms.localhost")),
            ("romeo", Some("romeo@localhost")),
            ("ann.page@localhost", Some("ann.page@localhost")),
            ("John.Falstaff", Some("john.falstaff@localhost")),
        ] {
            let read = domains().affiliate(text, |account| account.as_str() == "john.falstaff@localhost").ok();
            assert_eq!(read.as_ref().map(|jid| jid.as_str()), expected, "{text}");
        }
    }

    #[test]
    fn addresses_are_read_as_people_mean_them() {
        let domains = domains();
        let shown = |read: Result<BareJid, AdminError>| read.map_or_else(|error| error.text, |jid| jid.to_string());
        for (text, person, account) in [
            ("Romeo", "romeo@localhost", "romeo@localhost"),
            ("romeo@localhost", "romeo@localhost", "romeo@localhost"),
            ("localhost", "localhost", "localhost is not an account of this server, whose domain is localhost"),
            ("a@example.org", "a@example.org", "a@example.org is not an account of this server, whose domain is localhost"),
            ("john.falstaff", "john.falstaff@localhost", "john.falstaff@localhost"),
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
