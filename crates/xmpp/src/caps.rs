//! The hash of an entity's capabilities (XEP-0115 §5.1).

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use sha1::{Digest, Sha1};

use crate::{DataForm, Element, ns};

/// The SHA-1 verification string of a disco#info result.
pub fn hash(info: &Element) -> String {
    let named = |name| info.children().filter(move |child| child.is(name, ns::DISCO_INFO));
    let identities = named("identity").map(|identity| {
        let parts = [identity.attribute("category"), identity.attribute("type"), identity.lang(), identity.attribute("name")];
        parts.map(Option::unwrap_or_default)
    });
    let mut parts: Vec<String> = sorted(identities).iter().map(|identity| identity.join("/")).collect();
    parts.extend(sorted(named("feature").filter_map(|feature| feature.attribute("var").map(str::to_owned))));
    let forms = info.children().filter_map(|x| DataForm::parse(x).ok());
    let fields =
        |form: DataForm| Some((form.form_type?, sorted(form.fields.into_iter().map(|field| (field.var, sorted(field.values))))));
    for (form_type, fields) in sorted(forms.filter_map(fields)) {
        parts.push(form_type);
        parts.extend(fields.into_iter().flat_map(|(var, values)| [var].into_iter().chain(values)));
    }
    STANDARD.encode(Sha1::digest(parts.join("<") + "<"))
}

fn sorted<T: Ord>(items: impl IntoIterator<Item = T>) -> Vec<T> {
    let mut items = Vec::from_iter(items);
    items.sort_unstable();
    items
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Field, FieldKind, FormKind};

    #[test]
    fn the_hash_is_that_of_the_complex_example_in_the_standard() {
        let identity = |lang, name| {
            Element::new("identity", ns::DISCO_INFO)
                .with("category", "client")
                .with("type", "pc")
                .with("name", name)
                .in_language(lang)
        };
        let features = [ns::MUC, ns::CAPS, ns::DISCO_ITEMS, ns::DISCO_INFO]
            .map(|var| Element::new("feature", ns::DISCO_INFO).with("var", var));
        let fields = [
            ("os_version", "10.5.1"),
            ("os", "Mac"),
            ("ip_version", "ipv6 ipv4"),
            ("software", "Psi"),
            ("software_version", "0.11"),
        ];
        let fields = fields.map(|(var, values)| Field::multi(FieldKind::TextMulti, var, values.split(' ').map(str::to_owned)));
        let form = fields.into_iter().fold(DataForm::new(FormKind::Result, "urn:xmpp:dataforms:softwareinfo"), DataForm::field);
        let info = Element::new("query", ns::DISCO_INFO).with_children([identity("en", "Psi 0.11"), identity("el", "Ψ 0.11")]);
        assert_eq!(hash(&info.with_children(features).with_child(form.to_element())), "q07IKJEyjvHSyhy//CH0CxmKi8w=");
    }
}
