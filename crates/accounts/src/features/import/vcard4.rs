//! Converts a vCard4 (RFC 6351) to a vCard of XEP-0054, by the mapping of XEP-0292 in reverse.

use std::collections::BTreeSet;

use conclave_xmpp::{Element, ns};

pub(super) const NAMESPACE: &str = "urn:ietf:params:xml:ns:vcard-4.0";

const NAME_PARTS: [(&str, &str); 5] =
    [("surname", "FAMILY"), ("given", "GIVEN"), ("additional", "MIDDLE"), ("prefix", "PREFIX"), ("suffix", "SUFFIX")];

const ADDRESS_PARTS: [(&str, &str); 7] = [
    ("pobox", "POBOX"),
    ("ext", "EXTADD"),
    ("street", "STREET"),
    ("locality", "LOCALITY"),
    ("region", "REGION"),
    ("code", "PCODE"),
    ("country", "CTRY"),
];

/// The values of the parameter `type`, and the flags that stand for them.
const TYPES: [(&str, &str); 8] = [
    ("home", "HOME"),
    ("work", "WORK"),
    ("voice", "VOICE"),
    ("fax", "FAX"),
    ("pager", "PAGER"),
    ("text", "MSG"),
    ("cell", "CELL"),
    ("video", "VIDEO"),
];

#[derive(Default)]
pub(super) struct Conversion {
    /// The children of the `<vCard/>`.
    pub fields: Vec<Element>,
    /// The names of the properties that have no equivalent.
    pub unconverted: BTreeSet<String>,
}

pub(super) fn convert(vcard: &Element) -> Conversion {
    let grouped = vcard.children().filter(|child| child.name() == "group").flat_map(Element::children);
    let properties = vcard.children().filter(|child| child.name() != "group").chain(grouped);

    let mut conversion = Conversion::default();
    for property in properties.filter(|property| has_text(property)) {
        match field(property) {
            Some(field) => conversion.fields.push(field),
            None => drop(conversion.unconverted.insert(property.name().to_owned())),
        }
    }
    conversion
}

fn field(property: &Element) -> Option<Element> {
    let values = property.children().filter(|child| child.name() != "parameters" && has_text(child));
    let values: Vec<String> = values.map(|value| value.text().trim().to_owned()).collect();
    let (first, further) = values.split_first().filter(|_| property.namespace() == NAMESPACE)?;
    let field = empty(&property.name().to_ascii_uppercase());

    Some(match property.name() {
        "fn" | "nickname" | "bday" | "title" | "role" | "note" | "url" | "tz" | "uid" | "rev" | "prodid" => {
            field.with_text(&values.join(", "))
        }
        "n" => field.with_children(parts(property, &NAME_PARTS)),
        "adr" => field.with_children(flags(property)).with_children(parts(property, &ADDRESS_PARTS)),
        "tel" => field.with_children(flags(property)).with_child(text("NUMBER", first.trim_start_matches("tel:"))),
        "email" => field.with_children(flags(property)).with_children([empty("INTERNET"), text("USERID", first)]),
        "impp" => text("JABBERID", first.strip_prefix("xmpp:")?),
        "org" => field.with_child(text("ORGNAME", first)).with_children(further.iter().map(|unit| text("ORGUNIT", unit))),
        "categories" => field.with_children(values.iter().map(|word| text("KEYWORD", word))),
        "key" => field.with_child(text("CRED", first)),
        "geo" => {
            let mut numbers = first.strip_prefix("geo:")?.split([',', ';']);
            field.with_children([text("LAT", numbers.next()?), text("LON", numbers.next()?)])
        }
        "photo" | "logo" => match first.strip_prefix("data:").and_then(|data| data.split_once(";base64,")) {
            Some((media_type, data)) => field.with_children([text("TYPE", media_type), text("BINVAL", data)]),
            None => field.with_child(text("EXTVAL", first)),
        },
        _ => return None,
    })
}

/// A vCard4 may repeat a part, for example for two middle names.
fn parts(property: &Element, names: &[(&str, &str)]) -> Vec<Element> {
    let part = |(theirs, ours): &(&str, &str)| {
        let values = property.children().filter(|part| part.name() == *theirs && has_text(part));
        let values: Vec<String> = values.map(Element::text).collect();
        (!values.is_empty()).then(|| text(ours, &values.join(", ")))
    };
    names.iter().filter_map(part).collect()
}

fn flags(property: &Element) -> Vec<Element> {
    let parameter = |name| property.child("parameters", NAMESPACE)?.child(name, NAMESPACE);
    let types = parameter("type").into_iter().flat_map(Element::children);
    let types: BTreeSet<String> = types.map(|value| value.text().trim().to_ascii_lowercase()).collect();

    let of_types = TYPES.into_iter().filter(|(theirs, _)| types.contains(*theirs)).map(|(_, ours)| ours);
    of_types.chain(parameter("pref").map(|_| "PREF")).map(empty).collect()
}

fn has_text(element: &Element) -> bool {
    !element.text().trim().is_empty() || element.children().any(|child| child.name() != "parameters" && has_text(child))
}

fn empty(name: &str) -> Element {
    Element::new(name, ns::VCARD)
}

fn text(name: &str, text: &str) -> Element {
    empty(name).with_text(text)
}
