//! The one JSON form of a message, for the API, events and questions.

use conclave_muc::message_view::MessageView;
use conclave_xmpp::{Element, ns};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// How many levels of arrays and objects `json` may have. Common parsers stop at 64, so a deeper value would let one sender make
/// a whole page unreadable.
pub const JSON_DEPTH_MAX: usize = 32;

/// A message of a room. Absent fields are left out.
#[derive(Clone, Serialize, Deserialize, JsonSchema, PartialEq, Eq, Debug)]
#[schemars(title = "Message")]
pub struct MessageJson {
    /// The id that the room gave the message (XEP-0359). Absent while the room has not accepted it
    #[serde(skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    /// The id that the sender gave the message
    #[serde(skip_serializing_if = "Option::is_none")]
    pub client_id: Option<String>,
    /// When the room accepted the message (RFC 3339)
    #[schemars(extend("format" = "date-time"))]
    pub time: String,
    /// The sender's nick. Absent if the room itself sent the message
    #[serde(skip_serializing_if = "Option::is_none")]
    pub nick: Option<String>,
    /// The sender's bare JID. Absent for the room itself, and after a retraction
    #[serde(skip_serializing_if = "Option::is_none")]
    pub jid: Option<String>,
    /// The id by which the occupants know the sender (XEP-0421)
    #[serde(skip_serializing_if = "Option::is_none")]
    pub occupant_id: Option<String>,
    /// The text of the first body
    #[serde(skip_serializing_if = "Option::is_none")]
    pub body: Option<String>,
    /// The text of the first subject
    #[serde(skip_serializing_if = "Option::is_none")]
    pub subject: Option<String>,
    /// The value in the first JSON container (XEP-0335). Invalid JSON is in `xml`
    #[serde(skip_serializing_if = "Option::is_none")]
    pub json: Option<Value>,
    /// The `client_id` of the message that this one corrects (XEP-0308)
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replaces: Option<String>,
    /// True if the message was retracted, and its content is erased
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub retracted: bool,
    /// All other payloads, such as further bodies, as a sequence of XML elements
    #[serde(skip_serializing_if = "Option::is_none")]
    pub xml: Option<String>,
}

impl From<MessageView> for MessageJson {
    fn from(view: MessageView) -> MessageJson {
        let json = view.json.as_deref().and_then(parse_whole);
        let mut xml = view.xml.as_str().to_owned();
        if let Some(text) = view.json.filter(|_| json.is_none()) {
            Element::new("json", ns::JSON).with_text(&text).write(&mut xml, ns::CLIENT);
        }

        MessageJson {
            id: view.id,
            client_id: view.client_id,
            time: view.time.to_string(),
            nick: view.nick.map(|nick| nick.to_string()),
            jid: view.jid.map(|jid| jid.to_string()),
            occupant_id: view.occupant_id,
            body: view.body,
            subject: view.subject,
            json,
            replaces: view.replaces,
            retracted: view.retracted,
            xml: (!xml.is_empty()).then_some(xml),
        }
    }
}

/// Parses a sender's JSON. `None` if it is invalid, null or too deep, or if a duplicate key would hide text from a filter.
fn parse_whole(text: &str) -> Option<Value> {
    let value: Value = serde_json::from_str(text).ok()?;
    let is_whole = delimiting_quotes(text) == delimiting_quotes(&value.to_string());
    (is_whole && !value.is_null() && depth(&value) <= JSON_DEPTH_MAX).then_some(value)
}

/// Counts the quotes that begin or end a string in valid JSON.
fn delimiting_quotes(json: &str) -> usize {
    let mut quotes = 0;
    let mut is_escaped = false;
    for byte in json.bytes() {
        quotes += usize::from(byte == b'"' && !is_escaped);
        is_escaped = byte == b'\\' && !is_escaped;
    }
    quotes
}

/// How many levels of arrays and objects a value has.
pub fn depth(value: &Value) -> usize {
    match value {
        Value::Array(items) => 1 + items.iter().map(depth).max().unwrap_or(0),
        Value::Object(fields) => 1 + fields.values().map(depth).max().unwrap_or(0),
        _ => 0,
    }
}

#[cfg(test)]
mod tests {
    use conclave_xmpp::Fragment;
    use serde_json::json;

    use super::*;

    fn fields(content: &str) -> Value {
        let mut fields = json!(MessageJson::from(MessageView::of_content(&Fragment::from_stored(content))));
        fields.as_object_mut().unwrap().remove("time");
        fields
    }

    fn container(text: &str) -> String {
        format!("<json xmlns='urn:xmpp:json:0'>{text}</json>")
    }

    #[test]
    fn plain_payloads_become_fields() {
        let content = "<body>a &lt; b</body><subject>s</subject><replace xmlns='urn:xmpp:message-correct:0' id='1'/>";
        assert_eq!(fields(content), json!({"body": "a < b", "subject": "s", "replaces": "1"}));
        assert_eq!(fields(&container(r#"{ "a": ["\u0022", "\\"] }"#)), json!({"json": {"a": ["\"", "\\"]}}));
    }

    #[test]
    fn text_that_no_field_holds_is_in_xml() {
        for content in [
            "<body>fine</body><body xml:lang='de'>hidden</body>",
            "<body>fine<b>hidden</b></body>",
            "<body title='hidden'>fine</body>",
            "<subject>fine</subject><subject>hidden</subject>",
            "<replace xmlns='urn:xmpp:message-correct:0' id='1'>hidden</replace>",
            "<x xmlns='jabber:x:oob'><desc>hidden</desc></x>",
            &container("hidden"),
            &container(r#"{"a": "hidden", "a": "fine"}"#),
            &[container("1"), container(r#""hidden""#)].concat(),
        ] {
            assert!(fields(content)["xml"].as_str().is_some_and(|xml| xml.contains("hidden")), "{content}");
        }
    }

    #[test]
    fn json_that_is_too_deep_for_a_reader_stays_text() {
        let nested = |levels: usize| container(&["[".repeat(levels), "]".repeat(levels)].concat());
        assert!(fields(&nested(JSON_DEPTH_MAX))["json"].is_array());
        assert_eq!(fields(&nested(JSON_DEPTH_MAX + 1)), json!({"xml": nested(JSON_DEPTH_MAX + 1)}));
    }
}
