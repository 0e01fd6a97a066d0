//! The search for a user's entry, and the checks of the entry found.

use conclave_config::Settings;
use conclave_xmpp::BareJid;
use ldap3::{SearchEntry, ldap_escape, parse_filter};

use super::disabled;
use crate::SUBJECT_BYTES_MAX;

/// The lasting id of an entry (RFC 4530), and its counterpart in Active Directory.
const UUID: &str = "entryUUID";
const GUID: &str = "objectGUID";

pub(super) struct Query {
    domain: BareJid,
    attribute: String,
    /// `None` stands for `UUID`, or else `GUID`.
    id_attribute: Option<String>,
    full_name_attribute: Option<String>,
    /// The setting `ldap_filter`, or nothing.
    condition: String,
}

impl Query {
    pub fn new(settings: &Settings) -> Result<Query, String> {
        let attribute = attribute_name("ldap_name_attribute", &settings.ldap_name_attribute)?;
        let optional = |key, name: &Option<String>| name.as_deref().map(|name| attribute_name(key, name)).transpose();
        let id_attribute = optional("ldap_id_attribute", &settings.ldap_id_attribute)?;
        let full_name_attribute = optional("ldap_full_name_attribute", &settings.ldap_full_name_attribute)?;

        let condition = settings.ldap_filter.as_deref().unwrap_or_default().trim().to_owned();
        if !condition.is_empty() {
            check_filter(&condition).map_err(|cause| format!("`ldap_filter`: {cause}"))?;
        }
        Ok(Query { domain: settings.domain.clone(), attribute, id_attribute, full_name_attribute, condition })
    }

    pub fn filter(&self, name: &str) -> String {
        self.restricted(&self.named(name))
    }

    /// Matches the entries that match all `filters`, and `ldap_filter` too.
    pub fn restricted(&self, filters: &str) -> String {
        format!("(&{filters}{})", self.condition)
    }

    /// Matches the entry whose id [`Query::id`] turns into `subject`. A subject does not tell which form the id had.
    pub fn with_id(&self, subject: &str) -> String {
        let as_text = |attribute: &str| format!("({attribute}={})", ldap_escape(subject));
        let as_bytes = |attribute: &str, bytes: Option<Vec<u8>>| {
            let escaped = bytes.map(|bytes| bytes.iter().map(|byte| format!("\\{byte:02x}")).collect::<String>());
            escaped.map(|escaped| format!("({attribute}={escaped})")).unwrap_or_default()
        };

        let [text, bytes] = match self.id_attribute.as_deref() {
            None => [as_text(UUID), as_bytes(GUID, guid_bytes(subject))],
            Some(id) if id.eq_ignore_ascii_case(GUID) => [as_text(id), as_bytes(id, guid_bytes(subject))],
            Some(id) => [as_text(id), as_bytes(id, hex::decode(subject).ok())],
        };
        format!("(|{text}{bytes})")
    }

    /// Matches the entries of this name, whether or not they may log in.
    pub fn named(&self, name: &str) -> String {
        format!("({}={})", self.attribute, ldap_escape(name))
    }

    pub fn everybody(&self) -> String {
        self.restricted(&self.with_any_name())
    }

    pub fn with_any_name(&self) -> String {
        format!("({}=*)", self.attribute)
    }

    pub fn attributes(&self) -> Vec<&str> {
        let mut attributes: Vec<&str> = match &self.id_attribute {
            Some(id) => vec![&self.attribute, id],
            None => vec![&self.attribute, UUID, GUID],
        };
        attributes.extend(self.full_name_attribute.as_deref());
        attributes.extend(disabled::ATTRIBUTES);
        attributes
    }

    /// Several values come in any order. The least one is the same at each login.
    pub fn full_name(&self, entry: &SearchEntry) -> Option<String> {
        texts(entry, self.full_name_attribute.as_ref()?).min().map(str::to_owned)
    }

    /// The accounts that the entry's names stand for.
    pub fn accounts(&self, entry: &SearchEntry) -> Vec<BareJid> {
        texts(entry, &self.attribute).filter_map(|name| BareJid::parse(&format!("{name}@{}", self.domain)).ok()).collect()
    }

    /// The entry's lasting id. A directory matches names loosely, so without the comparison one entry could get many accounts.
    pub fn subject(&self, entry: &SearchEntry, account: &BareJid) -> Result<String, String> {
        if entry.dn.is_empty() || !self.accounts(entry).contains(account) {
            return Err(format!("the `{}` of {:?} is unreadable, or is not the name of {account}", self.attribute, entry.dn));
        }
        self.id(entry)
    }

    pub fn id(&self, entry: &SearchEntry) -> Result<String, String> {
        let dn = &entry.dn;
        match &self.id_attribute {
            Some(attribute) => chosen_id(entry, attribute).ok_or_else(|| {
                format!("{dn:?} shows no single, usable `{attribute}`; let `ldap_bind_dn` read it, or change `ldap_id_attribute`")
            }),
            None => usual_id(entry).ok_or_else(|| {
                format!("{dn:?} shows neither `{UUID}` nor `{GUID}`; let `ldap_bind_dn` read one, or set `ldap_id_attribute`")
            }),
        }
    }
}

/// Fails unless `filter` can stand beside others in a search.
pub fn check_filter(filter: &str) -> Result<(), String> {
    if !filter.starts_with('(') || parse_filter(filter).is_err() {
        return Err(format!("{filter:?} is not one filter in parentheses (RFC 4515)"));
    }
    Ok(())
}

fn attribute_name(key: &str, name: &str) -> Result<String, String> {
    if !name.starts_with(|c: char| c.is_ascii_alphabetic()) || name.contains(|c: char| !c.is_ascii_alphanumeric() && c != '-') {
        return Err(format!("`{key}`: {name:?} is not the name of an attribute"));
    }
    Ok(name.to_owned())
}

fn usual_id(entry: &SearchEntry) -> Option<String> {
    let uuid = texts(entry, UUID).find(|id| fits_subject(id)).map(str::to_ascii_lowercase);
    uuid.or_else(|| values(entry, GUID).find_map(guid))
}

/// The attribute must have one value, because several come in any order (RFC 4511 §4.1.7).
fn chosen_id(entry: &SearchEntry, attribute: &str) -> Option<String> {
    let all: Vec<&[u8]> = values(entry, attribute).collect();
    let [value] = all[..] else { return None };

    let id = match str::from_utf8(value) {
        _ if attribute.eq_ignore_ascii_case(GUID) => guid(value)?,
        Ok(text) if !text.contains(char::is_control) => text.to_ascii_lowercase(),
        _ => hex::encode(value),
    };
    fits_subject(&id).then_some(id)
}

fn fits_subject(id: &str) -> bool {
    (1..=SUBJECT_BYTES_MAX).contains(&id.len())
}

pub(super) fn texts<'a>(entry: &'a SearchEntry, attribute: &'a str) -> impl Iterator<Item = &'a str> {
    values(entry, attribute).filter_map(|value| str::from_utf8(value).ok())
}

/// `ldap3` sorts values by whether they happen to be UTF-8. The names of attributes ignore case (RFC 4512 §2.5).
fn values<'a>(entry: &'a SearchEntry, attribute: &'a str) -> impl Iterator<Item = &'a [u8]> {
    let texts = entry.attrs.iter().flat_map(|(name, values)| values.iter().map(move |value| (name, value.as_bytes())));
    let others = entry.bin_attrs.iter().flat_map(|(name, values)| values.iter().map(move |value| (name, value.as_slice())));
    texts.chain(others).filter(move |(name, _)| name.eq_ignore_ascii_case(attribute)).map(|(_, value)| value)
}

/// The bytes of each group of a GUID, as the tools of Active Directory show it: the first three groups are little-endian.
const GUID_GROUPS: [&[usize]; 5] = [&[3, 2, 1, 0], &[5, 4], &[7, 6], &[8, 9], &[10, 11, 12, 13, 14, 15]];

fn guid(bytes: &[u8]) -> Option<String> {
    let bytes: &[u8; 16] = bytes.try_into().ok()?;
    Some(GUID_GROUPS.map(|group| group.iter().map(|at| format!("{:02x}", bytes[*at])).collect::<String>()).join("-"))
}

/// The inverse of [`guid`]. It only swaps bytes, so the same order undoes it.
fn guid_bytes(text: &str) -> Option<Vec<u8>> {
    let shown: [u8; 16] = hex::decode(text.replace('-', "")).ok()?.try_into().ok()?;
    Some(GUID_GROUPS.concat().into_iter().map(|at| shown[at]).collect())
}

#[cfg(test)]
mod tests {
    use ldap3::asn1::ASNTag;
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_guid_gives_its_bytes_back(bytes: [u8; 16]) {
            prop_assert_eq!(guid_bytes(&guid(&bytes).unwrap()), Some(bytes.to_vec()));
        }

        #[test]
        fn any_name_is_the_value_of_one_equality(name in r"[a*()\\=&|\x00é]{1,12}") {
            let domain = BareJid::from_stored("localhost");
            let query = Query { domain, attribute: "uid".to_owned(), id_attribute: None, full_name_attribute: None, condition: String::new() };
            let filter = parse_filter(query.filter(&name)).unwrap();
            let [equality] = filter.into_structure().expect_constructed().unwrap().try_into().unwrap();
            let value = equality.match_id(3).unwrap().expect_constructed().unwrap().remove(1).expect_primitive().unwrap();
            prop_assert_eq!(value, name.into_bytes());
        }
    }
}
