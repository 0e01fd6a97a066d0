//! Finds child elements in the output of [`Element::write`] without parsing it. This works because that writer escapes angle
//! brackets, and writes `xmlns` as the first attribute.

use crate::{Element, Fragment, stanza_text};

/// Finds the first top-level element in `content` that is called `name` and declares `namespace`. Returns its start tag without
/// the angle brackets.
pub(crate) fn find<'a>(content: &'a str, name: &str, namespace: &str) -> Option<&'a str> {
    if !content.contains(namespace) {
        return None;
    }
    let is_wanted = |tag: &str| {
        let declared = tag.strip_prefix(name).and_then(|rest| rest.strip_prefix(" xmlns='"));
        declared.and_then(|declared| declared.split('\'').next()) == Some(namespace)
    };
    let mut depth = 0_usize;
    for tag in content.split('>').filter_map(|piece| Some(piece.split_once('<')?.1)) {
        if tag.starts_with('/') {
            depth = depth.saturating_sub(1);
        } else if depth == 0 && is_wanted(tag) {
            return Some(tag.trim_end_matches('/'));
        } else if !tag.ends_with('/') {
            depth += 1;
        }
    }
    None
}

impl Fragment {
    /// The fragment's first top-level element with this name and namespace. The result has the attributes, but no content.
    pub fn start_tag(&self, name: &str, namespace: &str) -> Option<Element> {
        stanza_text::element(format!("<{}/>", find(self.as_str(), name, namespace)?).as_bytes()).ok()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn any_element() -> impl Strategy<Value = Element> {
        let leaf = ("[ab]", "urn:[xy]", "[<>/'&a ]{0,6}", "[<>/'a]{0,4}");
        let leaf = leaf.prop_map(|(name, namespace, id, text)| Element::new(&name, &namespace).with("id", &id).with_text(&text));
        leaf.clone().prop_recursive(3, 12, 3, move |inner| {
            (leaf.clone(), prop::collection::vec(inner, 0..3)).prop_map(|(element, children)| element.with_children(children))
        })
    }

    proptest! {
        #[test]
        fn the_scan_finds_what_a_parser_finds(elements in prop::collection::vec(any_element(), 0..5)) {
            let found = Fragment::of(&elements).start_tag("a", "urn:x");
            let expected = elements.iter().find(|element| element.is("a", "urn:x"));
            prop_assert_eq!(found.as_ref().map(|found| found.attribute("id")), expected.map(|expected| expected.attribute("id")));
        }
    }
}
