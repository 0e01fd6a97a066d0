//! Delayed delivery (XEP-0203).

use crate::element::Element;
use crate::encoded::StanzaName;
use crate::stamp::Stamp;
use crate::timestamp::Timestamp;
use crate::{ns, start_tags};

/// A `<delay/>` that says that a stanza was originally sent at `stamp`. `from` is the entity that delayed it.
pub fn delay(from: &str, stamp: impl Into<Stamp>) -> Element {
    Element::new("delay", ns::DELAY).with("from", from).with("stamp", &stamp.into().to_string())
}

/// Appends a `<delay/>` as the last child of a serialized stanza. Only the end of `text` changes, so `text` may begin in the
/// middle of the start tag. Returns `None` if the stanza is an IQ or already has a timestamp, or if `stamp` is zero (unknown).
pub(crate) fn stamped(name: StanzaName, text: &[u8], from: &str, stamp: Stamp) -> Option<Vec<u8>> {
    let text = str::from_utf8(text).ok().filter(|_| name != StanzaName::Iq && stamp.time != Timestamp::default())?;
    let end = format!("</{}>", name.as_str());
    let mut out = match text.strip_suffix(&end) {
        Some(open) if has_time(open) => return None,
        Some(open) => open.to_owned(),
        None => format!("{}>", text.strip_suffix("/>")?),
    };
    delay(from, stamp).write(&mut out, ns::CLIENT);
    out.push_str(&end);
    Some(out.into_bytes())
}

/// Whether the stanza contains a `<delay/>` or an archive result. An archive result has its own timestamp (XEP-0313 §4.2).
fn has_time(text: &str) -> bool {
    let content = text.split_once('>').map_or("", |(_, content)| content);
    [("delay", ns::DELAY), ("result", ns::MAM)]
        .iter()
        .any(|(name, namespace)| start_tags::find(content, name, namespace).is_some())
}

#[cfg(test)]
mod tests {
    use super::*;

    const STAMP: &str = "<delay xmlns='urn:xmpp:delay' from='h' stamp='1970-01-01T00:00:07.000Z'/>";

    fn of(name: StanzaName, text: &str) -> Option<String> {
        stamped(name, text.as_bytes(), "h", Timestamp(7000).into()).map(|text| String::from_utf8(text).unwrap())
    }

    #[test]
    fn a_message_or_presence_without_a_time_of_its_own_gets_one() {
        assert_eq!(of(StanzaName::Presence, "' from='r@c/A'/>"), Some(format!("' from='r@c/A'>{STAMP}</presence>")));
        let forwarded = format!("<a xmlns='b'/><forwarded xmlns='urn:xmpp:forward:0'>{STAMP}</forwarded>");
        for content in ["<body>a/</body>", "<delay xmlns='urn:xmpp:delay:other'/>", &forwarded] {
            let stamped = of(StanzaName::Message, &format!("<message to='a@h'>{content}</message>"));
            assert_eq!(stamped, Some(format!("<message to='a@h'>{content}{STAMP}</message>")));
        }
    }

    #[test]
    fn no_stanza_gets_a_second_time_or_an_unknown_one_and_no_iq_a_second_child() {
        for content in [STAMP, &format!("<body>a</body><b xmlns='c'><d/></b>{STAMP}"), "<result xmlns='urn:xmpp:mam:2' id='1'/>"]
        {
            assert_eq!(of(StanzaName::Message, &format!("'>{content}</message>")), None, "{content}");
        }
        assert_eq!(of(StanzaName::Iq, "' type='result'/>"), None);
        assert_eq!(stamped(StanzaName::Message, b"'/>", "h", Timestamp::default().into()), None);
    }
}
