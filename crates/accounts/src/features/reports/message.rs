//! Writes a report for people and for a backend.

use conclave_xmpp::{BareJid, Element, Encoded, Fragment, StanzaName, StanzaWriter, ns};

use super::{Audience, Report, ReportedMessage};
use crate::is_forbidden_in_names;

impl Report {
    pub(super) fn message(&self, domain: &BareJid, id: u64, audience: Audience) -> Encoded {
        let mut payloads = vec![Element::new("body", ns::CLIENT).with_text(&self.body())];
        if audience == Audience::Backend {
            payloads.push(Element::new("json", ns::JSON).with_text(&self.json()));
        }

        StanzaWriter::new(StanzaName::Message)
            .attribute("from", domain.as_str())
            .attribute("id", &format!("report-{id:016x}"))
            .attribute("type", "chat")
            .fragment(&Fragment::of(&payloads))
            .finish()
    }

    /// The message comes from the server. So each value of the reporter stays within its labelled line.
    fn body(&self) -> String {
        let mut lines =
            vec![format!("Report from {}", self.reporter), format!("Address: {}", self.jid), format!("Reason: {}", self.reason)];
        lines.extend(self.messages.iter().map(|ReportedMessage { by, id }| format!("Message in {by}: {}", quoted(id))));
        lines.extend(self.text.iter().map(|text| format!("In the reporter's words: {}", quoted(text))));
        lines.join("\n")
    }

    fn json(&self) -> String {
        let reporter = quoted(self.reporter.as_str());
        let jid = quoted(self.jid.as_str());
        let reason = quoted(self.reason);
        let text = self.text.as_deref().map_or_else(|| "null".to_owned(), quoted);

        let message =
            |ReportedMessage { by, id }: &ReportedMessage| format!(r#"{{"by":{},"id":{}}}"#, quoted(by.as_str()), quoted(id));
        let messages = Vec::from_iter(self.messages.iter().map(message)).join(",");
        format!(r#"{{"reporter":{reporter},"jid":{jid},"reason":{reason},"text":{text},"messages":[{messages}]}}"#)
    }
}

/// A JSON string (RFC 8259 §7) that neither breaks nor reorders its line.
fn quoted(text: &str) -> String {
    let mut out = String::from('"');
    for character in text.chars() {
        match character {
            '"' | '\\' => out.extend(['\\', character]),
            '\n' => out.push_str("\\n"),
            _ if is_forbidden_in_names(character) => out.push_str(&format!("\\u{:04x}", u32::from(character))),
            _ => out.push(character),
        }
    }
    out + "\""
}
