//! The search for a user's entry, and the checks of the entry found.

use conclave_xmpp::BareJid;
use ldap3::{SearchEntry, ldap_escape, parse_filter};

use crate::SUBJECT_BYTES_MAX;

/// The lasting id of an entry (RFC 4530), and its counterpart in Active Directory.
const UUID: &str = "entryUUID";
const GUID: &str = "objectGUID";

pub(super) struct Query {
    attribute: String,
    /// The setting `ldap_filter`, or nothing.
    condition: String,
}

impl Query {
    pub fn new(attribute: &str, condition: Option<&str>) -> Result<Query, String> {
        if !attribute.starts_with(|c: char| c.is_ascii_alphabetic())
            || attribute.contains(|c: char| !c.is_ascii_alphanumeric() && c != '-')
        {
            return Err(format!("`ldap_name_attribute`: {attribute:?} is not the name of an attribute"));
        }
        let condition = condition.unwrap_or_default().trim().to_owned();
        if !condition.is_empty() && (!condition.starts_with('(') || parse_filter(&condition).is_err()) {
            return Err(format!("`ldap_filter`: {condition:?} is not one filter in parentheses (RFC 4515)"));
        }
        Ok(Query { attribute: attribute.to_owned(), condition })
    }

    pub fn filter(&self, name: &str) -> String {
        format!("(&{}{})", self.named(name), self.condition)
    }

    /// Matches the entries of this name, whether or not they may log in.
    pub fn named(&self, name: &str) -> String {
        format!("({}={})", self.attribute, ldap_escape(name))
    }

    pub fn everybody(&self) -> String {
        format!("(&({}=*){})", self.attribute, self.condition)
    }

    pub fn attributes(&self) -> Vec<&str> {
        vec![&self.attribute, UUID, GUID]
    }

    /// The entry's lasting id. A directory matches names loosely, so without the comparison one entry could get many accounts.
    pub fn subject(&self, entry: &SearchEntry, account: &BareJid) -> Result<String, String> {
        let texts = |attribute| values(entry, attribute).filter_map(|value| str::from_utf8(value).ok());
        let is_account = |name| BareJid::parse(&format!("{name}@{}", account.domain())).is_ok_and(|jid| jid == *account);
        if entry.dn.is_empty() || !texts(&self.attribute).any(is_account) {
            return Err(format!("the `{}` of {:?} is unreadable, or is not the name of {account}", self.attribute, entry.dn));
        }
        let uuid = texts(UUID).find(|id| (1..=SUBJECT_BYTES_MAX).contains(&id.len())).map(str::to_ascii_lowercase);
        uuid.or_else(|| values(entry, GUID).find_map(guid))
            .ok_or_else(|| format!("{:?} shows neither `{UUID}` nor `{GUID}`; let `ldap_bind_dn` read one of them", entry.dn))
    }
}

/// `ldap3` sorts values by whether they happen to be UTF-8. The names of attributes ignore case (RFC 4512 §2.5).
fn values<'a>(entry: &'a SearchEntry, attribute: &'a str) -> impl Iterator<Item = &'a [u8]> {
    let texts = entry.attrs.iter().flat_map(|(name, values)| values.iter().map(move |value| (name, value.as_bytes())));
    let others = entry.bin_attrs.iter().flat_map(|(name, values)| values.iter().map(move |value| (name, value.as_slice())));
    texts.chain(others).filter(move |(name, _)| name.eq_ignore_ascii_case(attribute)).map(|(_, value)| value)
}

/// Formats a GUID as the tools of Active Directory do: the first three groups are little-endian.
fn guid(bytes: &[u8]) -> Option<String> {
    let bytes: &[u8; 16] = bytes.try_into().ok()?;
    let groups: [&[usize]; 5] = [&[3, 2, 1, 0], &[5, 4], &[7, 6], &[8, 9], &[10, 11, 12, 13, 14, 15]];
    Some(groups.map(|group| group.iter().map(|at| format!("{:02x}", bytes[*at])).collect::<String>()).join("-"))
}

#[cfg(test)]
mod tests {
    use ldap3::asn1::ASNTag;
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn any_name_is_the_value_of_one_equality(name in r"[a*()\\=&|\x00é]{1,12}") {
            let filter = parse_filter(Query::new("uid", None).unwrap().filter(&name)).unwrap();
            let [equality] = filter.into_structure().expect_constructed().unwrap().try_into().unwrap();
            let value = equality.match_id(3).unwrap().expect_constructed().unwrap().remove(1).expect_primitive().unwrap();
            prop_assert_eq!(value, name.into_bytes());
        }
    }
}
