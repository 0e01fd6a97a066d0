//! The JSON of a question and of its answer.

use conclave_logins::HttpResponse;
use conclave_muc::consent::{Purpose, Question, Requested, Verdict};
use conclave_muc::message_view::MessageView;
use conclave_node::ticks;
use serde_json::{Value, json};

use crate::admin::message_json::MessageJson;

/// The maximum size of an answer. A verdict with a long reason fits; more is probably an error page.
pub(super) const ANSWER_BYTES_MAX: usize = 4096;

/// The body that the backend gets.
pub fn question(question: &Question) -> String {
    let (kind, data) = match &question.requested {
        Requested::Join { jid, nick, affiliation, creates_room } => {
            let mut data = json!({"jid": jid.as_str(), "nick": nick.to_string(), "affiliation": affiliation.as_str()});
            if *creates_room {
                data["creates_room"] = json!(true);
            }
            ("join.requested", data)
        }
        Requested::Message { message, kind } => ("message.requested", message_data(message, kind)),
    };
    json!({"type": kind, "timestamp": question.time.to_string(), "room": question.room.as_str(), "data": data}).to_string()
}

/// What `conclave serve --check` posts.
pub(super) fn check() -> String {
    json!({"type": "backend.checked", "timestamp": ticks::wall_clock().to_string(), "data": {}}).to_string()
}

pub(super) fn verdict(response: &HttpResponse) -> Result<Verdict, String> {
    if response.status != 200 {
        return Err(format!("its status is {}, not 200", response.status));
    }
    let body = response.body.as_ref().ok_or_else(|| format!("it has more than {ANSWER_BYTES_MAX} bytes"))?;
    let answer: Value = serde_json::from_slice(body).map_err(|cause| format!("it is not JSON: {cause}"))?;

    match answer["allow"].as_bool() {
        Some(true) => Verdict::allow(string(&answer, "nick")?, string(&answer, "role")?),
        // A no holds whatever its other fields are, because `wait` would invite a retry.
        Some(false) => Ok(Verdict::deny(answer["reason"].as_str())),
        None => Err("`allow` must be true or false".to_owned()),
    }
}

fn message_data(message: &MessageView, purpose: &Purpose) -> Value {
    let mut data = json!(MessageJson::from(message.clone()));
    match purpose {
        Purpose::Groupchat => data["kind"] = json!("groupchat"),
        Purpose::Subject(subject) => {
            data["kind"] = json!("subject");
            data["subject"] = json!(subject);
        }
        Purpose::Private(nick) => {
            data["kind"] = json!("private");
            data["to"] = json!(nick.to_string());
        }
    }
    data
}

fn string<'a>(answer: &'a Value, field: &str) -> Result<Option<&'a str>, String> {
    match &answer[field] {
        Value::Null => Ok(None),
        Value::String(text) => Ok(Some(text)),
        _ => Err(format!("`{field}` must be a string")),
    }
}

#[cfg(test)]
mod tests {
    use conclave_preload::Dice;

    use super::*;

    fn parse(body: impl Into<Vec<u8>>) -> Result<Verdict, String> {
        verdict(&HttpResponse { status: 200, body: Some(body.into()), retry_after: None })
    }

    #[test]
    fn a_verdict_ignores_unknown_and_null_fields() {
        assert_eq!(parse(r#"{"allow": true, "nick": null, "body": "x"}"#), Verdict::allow(None, None));
        assert_eq!(parse(r#"{"allow": true, "nick": "A", "role": "visitor"}"#), Verdict::allow(Some("A"), Some("visitor")));
        assert_eq!(parse(r#"{"allow": false, "reason": "n\u0000o"}"#), Ok(Verdict::Deny(Some("no".to_owned()))));
        assert_eq!(parse(r#"{"allow": false, "reason": 7, "role": "king"}"#), Ok(Verdict::Deny(None)));
    }

    #[test]
    fn nonsense_is_named() {
        for (body, expected) in [
            ("", "not JSON"),
            (r#"{"allow": true} x"#, "not JSON"),
            ("true", "`allow`"),
            ("[true]", "`allow`"),
            (r#"{"allow": "true"}"#, "`allow`"),
            (r#"{"allow": true, "nick": 7}"#, "`nick`"),
            (r#"{"allow": true, "role": "none"}"#, "`role`"),
        ] {
            assert!(parse(body).is_err_and(|error| error.contains(expected)), "{body}");
        }
    }

    #[test]
    fn no_damage_turns_a_no_into_a_yes() {
        for seed in 0..2000 {
            let mut dice = Dice::new(seed);
            let mut body = br#"{"allow": false, "reason": "true", "nick": "A"}"#.to_vec();
            let index: usize = dice.below(body.len());
            body[index] = dice.throw() as u8;
            assert!(!matches!(parse(body), Ok(Verdict::Allow(_))), "seed {seed}");
        }
    }
}
