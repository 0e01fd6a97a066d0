//! The contact addresses of a service's operators (XEP-0157).

use std::collections::BTreeMap;

use crate::{DataForm, Element, Field, FieldKind, FormKind, ns};

/// The purposes that a contact address can have. Each purpose is one field of the XEP-0157 data form.
const PURPOSES: [&str; 7] = ["abuse", "admin", "feedback", "sales", "security", "status", "support"];

/// Contact URIs by purpose.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Contacts(BTreeMap<&'static str, Vec<String>>);

impl Contacts {
    /// Parses strings such as `abuse=mailto:abuse@example.org`. The error quotes the invalid part.
    pub fn parse(texts: &[String]) -> Result<Contacts, String> {
        let mut contacts = BTreeMap::<_, Vec<String>>::new();
        for text in texts {
            let (purpose, uri) = text.split_once('=').ok_or_else(|| format!("\"{text}\" is not of the form purpose=URI"))?;
            let known = PURPOSES.into_iter().find(|known| *known == purpose);
            let known = known.ok_or_else(|| format!("\"{purpose}\" is not one of {}", PURPOSES.join(", ")))?;
            if !is_uri(uri) {
                return Err(format!("\"{uri}\" is not a URI, such as one that starts with mailto:, xmpp: or https:"));
            }
            contacts.entry(known).or_default().push(uri.to_owned());
        }
        Ok(Contacts(contacts))
    }

    /// The inverse of [`Contacts::parse`].
    pub fn texts(&self) -> Vec<String> {
        let of = |(purpose, uris): (&&str, &Vec<String>)| -> Vec<String> {
            uris.iter().map(|uri| format!("{purpose}={uri}")).collect()
        };
        self.0.iter().flat_map(of).collect()
    }

    /// The contact addresses as a data form for a `disco#info` result (XEP-0157 §3); `None` if there are no addresses.
    pub fn to_element(&self) -> Option<Element> {
        let field = |(purpose, uris): (&&str, &Vec<String>)| {
            Field::multi(FieldKind::ListMulti, &format!("{purpose}-addresses"), uris.iter().cloned())
        };
        let mut form = DataForm::new(FormKind::Result, ns::SERVER_INFO);
        form.fields = self.0.iter().map(field).collect();
        (!self.0.is_empty()).then(|| form.to_element())
    }
}

/// Whether a string is a scheme, a colon, and printable ASCII without spaces (RFC 3986 §3).
fn is_uri(text: &str) -> bool {
    text.split_once(':').is_some_and(|(scheme, rest)| {
        scheme.starts_with(|first: char| first.is_ascii_alphabetic())
            && scheme.chars().all(|char| char.is_ascii_alphanumeric() || "+-.".contains(char))
            && !rest.is_empty()
            && rest.chars().all(|char| char.is_ascii_graphic())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(texts: &[&str]) -> Result<Contacts, String> {
        Contacts::parse(&texts.iter().map(|text| (*text).to_owned()).collect::<Vec<_>>())
    }

    #[test]
    fn addresses_are_grouped_by_what_people_want() {
        let contacts = parse(&["support=https://h/?a=b", "abuse=mailto:abuse@h", "abuse=xmpp:abuse@h"]).unwrap();
        assert_eq!(contacts.texts(), ["abuse=mailto:abuse@h", "abuse=xmpp:abuse@h", "support=https://h/?a=b"]);
        assert_eq!(
            contacts.to_element().unwrap().to_string(),
            "<x xmlns='jabber:x:data' type='result'>\
             <field type='hidden' var='FORM_TYPE'><value>http://jabber.org/network/serverinfo</value></field>\
             <field type='list-multi' var='abuse-addresses'><value>mailto:abuse@h</value><value>xmpp:abuse@h</value></field>\
             <field type='list-multi' var='support-addresses'><value>https://h/?a=b</value></field></x>"
        );
        assert_eq!(Contacts::default().to_element(), None);
    }

    #[test]
    fn what_is_no_address_is_named() {
        for (text, error) in [
            ("abuse@h", "\"abuse@h\" is not of the form purpose=URI"),
            ("boss=mailto:a@h", "\"boss\" is not one of abuse, admin, feedback, sales, security, status, support"),
            ("abuse=abuse@h", "\"abuse@h\" is not a URI, such as one that starts with mailto:, xmpp: or https:"),
            ("abuse=mailto:", "\"mailto:\" is not a URI, such as one that starts with mailto:, xmpp: or https:"),
            ("abuse=mailto:a b", "\"mailto:a b\" is not a URI, such as one that starts with mailto:, xmpp: or https:"),
        ] {
            assert_eq!(parse(&[text]), Err(error.to_owned()));
        }
    }
}
