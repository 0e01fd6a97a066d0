//! The one JSON form of a message, for the API, events and questions.
//!
//! A sender's JSON that may not become a value in our own travels as text, which every reader takes unchanged.

use conclave_muc::message_view::MessageView;
use conclave_xmpp::{Element, ns};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::admin::api::schema::ContentKindName;

/// How many levels of arrays and objects `json` may have. Common parsers stop at 64.
pub(crate) const JSON_DEPTH_MAX: usize = 32;

/// The size limit of a key. Jackson refuses a document with a longer one.
const KEY_BYTES_MAX: usize = 50_000;

/// This many significant digits identify any 64-bit float. A sender that writes more may mean a more precise number.
const FLOAT_DIGITS_MAX: usize = 17;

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
    /// What the message is for. A message of any kind can carry text
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<ContentKindName>")]
    pub content_kind: Option<String>,
    /// The id of the message that a retraction, reaction, correction, marker or receipt refers to, as its sender wrote it
    #[serde(skip_serializing_if = "Option::is_none")]
    pub target: Option<String>,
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
            content_kind: Some(view.content_kind.as_str().to_owned()),
            target: view.target,
            body: view.body,
            subject: view.subject,
            json,
            replaces: view.replaces,
            retracted: view.retracted,
            xml: (!xml.is_empty()).then_some(xml),
        }
    }
}

/// `None` if the JSON is invalid or null, if parsing loses a part of it, or if it could make a reader refuse a whole page.
fn parse_whole(text: &str) -> Option<Value> {
    let value: Value = serde_json::from_str(text).ok()?;
    let repeats_a_key = between_strings(text).count() != between_strings(&value.to_string()).count();
    let is_whole = !repeats_a_key && !has_rounded_number(text);
    (is_whole && !value.is_null() && is_portable(&value, 0)).then_some(value)
}

/// Whether valid JSON has a number that parsing would round.
fn has_rounded_number(json: &str) -> bool {
    let mut words = between_strings(json).flat_map(|part| part.split(|c: char| c.is_whitespace() || "[]{}:,".contains(c)));
    words.any(is_rounded)
}

fn is_rounded(word: &str) -> bool {
    if word.parse::<i64>().is_ok() || word.parse::<u64>().is_ok() {
        return false;
    }
    let Ok(float) = word.parse::<f64>() else { return false };

    let mantissa = word.split(['e', 'E']).next().unwrap_or(word);
    let digits = mantissa.trim_matches(['-', '0', '.']).bytes().filter(u8::is_ascii_digit).count();
    let underflows = float == 0.0 && digits > 0;
    digits > FLOAT_DIGITS_MAX || underflows
}

/// The parts of valid JSON that are outside its strings.
fn between_strings(json: &str) -> impl Iterator<Item = &str> {
    let mut is_escaped = false;
    let is_delimiter = move |character: char| {
        let delimits = character == '"' && !is_escaped;
        is_escaped = character == '\\' && !is_escaped;
        delimits
    };
    json.split(is_delimiter).step_by(2)
}

/// Whether common parsers and databases take the value. PostgreSQL stores no NUL.
fn is_portable(value: &Value, depth: usize) -> bool {
    match value {
        Value::Array(_) | Value::Object(_) if depth == JSON_DEPTH_MAX => false,
        Value::Array(items) => items.iter().all(|item| is_portable(item, depth + 1)),
        Value::Object(fields) => fields.iter().all(|(key, field)| is_portable_key(key, field) && is_portable(field, depth + 1)),
        Value::String(text) => !text.contains('\0'),
        Value::Null | Value::Bool(_) | Value::Number(_) => true,
    }
}

fn is_portable_key(key: &str, field: &Value) -> bool {
    // Fastify refuses a request with these keys, as prototype poisoning.
    let names_a_prototype = key == "__proto__" || (key == "constructor" && field.get("prototype").is_some());
    !names_a_prototype && !key.contains('\0') && key.len() <= KEY_BYTES_MAX
}

#[cfg(test)]
mod tests {
    use conclave_preload::Dice;
    use conclave_xmpp::Fragment;
    use serde_json::json;

    use super::*;

    fn fields(content: &str) -> Value {
        let mut fields = json!(MessageJson::from(MessageView::of_content(&Fragment::from_stored(content))));
        fields.as_object_mut().unwrap().retain(|name, _| name != "time" && name != "content_kind");
        fields
    }

    fn container(text: &str) -> String {
        format!("<json xmlns='urn:xmpp:json:0'>{text}</json>")
    }

    #[test]
    fn plain_payloads_become_fields() {
        let content = "<body>a &lt; b</body><subject>s</subject><replace xmlns='urn:xmpp:message-correct:0' id='1'/>";
        assert_eq!(fields(content), json!({"body": "a < b", "subject": "s", "replaces": "1", "target": "1"}));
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
    fn json_that_a_reader_would_refuse_stays_text() {
        let long_key = json!({"k".repeat(50_001): 1}).to_string();
        for text in [
            r#"{"name": ["Puck\u0000"]}"#,
            r#"[{"\u0000": 1}]"#,
            r#""\ud83c""#,
            r#"{"a": {"\u005f_proto__": 1}}"#,
            r#"{"constructor": {"prototype": 1}}"#,
            &long_key,
        ] {
            assert_eq!(fields(&container(text)), json!({"xml": container(text)}));
        }

        let harmless = json!({"constructor": "__proto__", "prototype": "\\u0000\u{1b}"});
        assert_eq!(fields(&container(&harmless.to_string())), json!({"json": harmless}));
    }

    #[test]
    fn every_float_keeps_its_value() {
        let mut dice = Dice::new(1);
        for float in (0..500).map(|_| f64::from_bits(dice.throw())).filter(|float| float.is_finite()) {
            for text in [format!("{float}"), format!("{float:e}"), format!("{float:.16E}")] {
                assert_eq!(fields(&container(&text))["json"].as_f64(), Some(float), "{text}");
            }
        }
    }

    #[test]
    fn json_with_a_number_beyond_64_bits_stays_text() {
        for text in ["18446744073709551617", r#"{"\\":-9223372036854775809}"#, "[1,0.123456789012345678]", "1e-400", "1e400"] {
            assert_eq!(fields(&container(text)), json!({"xml": container(text)}));
        }

        let exact = json!([u64::MAX, i64::MIN, 0.0, true, "\" 18446744073709551617 "]);
        assert_eq!(fields(&container(&exact.to_string())), json!({"json": exact}));
    }

    #[test]
    fn json_that_is_too_deep_for_a_reader_stays_text() {
        let nested = |levels: usize| container(&["[".repeat(levels), "]".repeat(levels)].concat());
        assert!(fields(&nested(JSON_DEPTH_MAX))["json"].is_array());
        assert_eq!(fields(&nested(JSON_DEPTH_MAX + 1)), json!({"xml": nested(JSON_DEPTH_MAX + 1)}));
    }
}
