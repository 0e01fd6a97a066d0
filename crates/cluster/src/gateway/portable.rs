//! Removes from a stanza what is valid here, but would end a remote's stream or mean something else there. One user could
//! otherwise cut off all users of that remote.
//!
//! - Expat, which Prosody and ejabberd use, refuses many names that are not ASCII, and a line break in a namespace.
//! - Prosody refuses a stanza of 25,000 elements.
//! - A `<subject/>` in the namespace of a remote's stream passes a room's rules as a foreign element. The remote takes it for
//!   real.

use conclave_accounts::RemoteStanza;
use conclave_xmpp::{Child, Element, Iq, Message, Presence, Stanza, ns};

const ELEMENTS_MAX: usize = 20_000;

/// The stanza without such elements; `None` if it has none. `whole` is as this server writes it.
pub(super) fn cleaned(whole: &[u8]) -> Option<Vec<u8>> {
    let mut tags = str::from_utf8(whole).ok()?.split('<').filter(|piece| !piece.starts_with('/')).enumerate();
    tags.find(|(count, piece)| *count > ELEMENTS_MAX || !is_portable(piece))?;
    let RemoteStanza { from, to, mut stanza } = RemoteStanza::from_text(whole)?;
    let (Stanza::Message(Message { payloads, .. })
    | Stanza::Presence(Presence { payloads, .. })
    | Stanza::Iq(Iq { payloads, .. })) = &mut stanza;
    let mut left = ELEMENTS_MAX;
    *payloads = payloads.iter().filter_map(|payload| copy(payload, &mut left)).collect();
    Some(stanza.relayed_from(from.as_str()).for_receiver(to.as_str()))
}

/// Judges the start tag with which `text` begins. Values have no raw quotes, so names and values alternate between the quotes.
fn is_portable(text: &str) -> bool {
    let mut parts = text.split('>').next().unwrap_or_default().split('\'');
    std::iter::from_fn(|| Some((parts.next()?, parts.next().unwrap_or_default()))).all(|(names, value)| {
        let is_odd = [ns::SERVER, ns::COMPONENT].contains(&value) || value.contains("&#");
        names.is_ascii() && !(is_odd && names.contains(" xmlns"))
    })
}

/// `left` is how many more elements the stanza may have.
fn copy(element: &Element, left: &mut usize) -> Option<Element> {
    let mut tag = String::new();
    element.write_start(&mut tag, ns::CLIENT);
    *left = left.checked_sub(1).filter(|_| is_portable(&tag))?;
    let mut kept = Element::new(element.name(), element.namespace());
    element.attributes().iter().for_each(|attribute| kept.push_attribute(attribute.clone()));
    for node in element.nodes() {
        match node {
            Child::Element(child) => copy(child, left).into_iter().for_each(|child| kept.push(child)),
            Child::Text(text) => kept.push_text(text),
        }
    }
    Some(kept)
}
