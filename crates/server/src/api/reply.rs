//! Answers of the node as responses.

use bytes::Bytes;
use http_body_util::Full;
use hyper::header::{CACHE_CONTROL, CONTENT_TYPE, HeaderName, HeaderValue};
use hyper::{Response, StatusCode};
use serde::Serialize;
use serde_json::{Value, json};

use super::calls::Gives;
use super::path::encoded;
use super::problem::Problem;
use crate::admin::rooms::{OptionLine, RoomShown};
use crate::admin::{Answer, Reason};

/// A response before it is written.
#[derive(Debug)]
pub struct Reply {
    pub status: StatusCode,
    pub kind: &'static str,
    pub body: Option<Value>,
    pub headers: Vec<(&'static str, String)>,
}

impl Reply {
    pub fn json(body: Value) -> Reply {
        Reply { status: StatusCode::OK, kind: "application/json", body: Some(body), headers: Vec::new() }
    }

    fn nothing() -> Reply {
        Reply { status: StatusCode::NO_CONTENT, body: None, ..Reply::json(Value::Null) }
    }

    /// The response. It must not be cached, because it can contain names and messages.
    pub fn response(self) -> Response<Full<Bytes>> {
        let text = self.body.map(|body| format!("{body}\n")).unwrap_or_default();
        let has_text = !text.is_empty();
        let mut response = Response::new(Full::new(Bytes::from(text)));
        *response.status_mut() = self.status;
        let headers = response.headers_mut();
        headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
        if has_text {
            headers.insert(CONTENT_TYPE, HeaderValue::from_static(self.kind));
        }
        for (name, value) in self.headers {
            if let Ok(value) = HeaderValue::try_from(value) {
                headers.insert(HeaderName::from_static(name), value);
            }
        }
        response
    }
}

/// The reply to a call that the node has answered. `limit` bounds the lines of a list.
pub fn reply(answer: Answer, gives: &Gives, limit: usize) -> Result<Reply, Problem> {
    match answer {
        Answer::Refused { reason, text } => Err(Problem::refused(reason, text)),
        Answer::Rooms { rooms, more } => page("rooms", rooms, more, limit, |line| &line.room),
        Answer::IdleRooms { rooms, more } => page("rooms", rooms, more, limit, |line| &line.room),
        Answer::RoomsOfUser { rooms, more } => page("rooms", rooms, more, limit, |line| &line.room),
        Answer::Affiliations { affiliations, more } => page("affiliations", affiliations, more, limit, |line| &line.jid),
        Answer::Occupants { occupants, more } => page("occupants", occupants, more, limit, |line| &line.nick),
        Answer::Moderations { moderations, more } => page("moderations", moderations, more, limit, |line| &line.id),
        Answer::Accounts { accounts, more } => page("accounts", accounts, more, limit, |account| account),
        Answer::Sessions { sessions, more } => page("sessions", sessions, more, limit, |line| &line.jid),
        Answer::Done { account } => Ok(done("account", "accounts", &account, gives)),
        Answer::RoomChanged { room } | Answer::RoomDestroyed { room } => Ok(done("room", "rooms", &room, gives)),
        Answer::Checked { fits } => Ok(Reply::json(json!({"fits": fits}))),
        Answer::SessionsEnded { sessions: 0 } => {
            Err(Problem::refused(Reason::Absent, "no such session; list the sessions with GET /v1/sessions".to_owned()))
        }
        Answer::SessionsEnded { sessions } => Ok(Reply::json(json!({"sessions": sessions}))),
        Answer::Cluster(status) => Ok(Reply::json(json!(status))),
        _ => Err(Problem::strange()),
    }
}

/// Lines of a list. If more follow, `next` is what the client gives as `after` in its next call.
fn page<T: Serialize>(name: &str, mut lines: Vec<T>, more: bool, limit: usize, key: fn(&T) -> &String) -> Result<Reply, Problem> {
    let more = more || lines.len() > limit;
    lines.truncate(limit);
    let next = lines.last().filter(|_| more).map(key);
    Ok(Reply::json(json!({name: lines, "next": next})))
}

/// The reply to a successful change or creation.
fn done(name: &str, among: &str, jid: &str, gives: &Gives) -> Reply {
    match gives {
        Gives::Made(_) => Reply {
            status: StatusCode::CREATED,
            headers: vec![("location", format!("/v1/{among}/{}", encoded(jid)))],
            ..Reply::json(json!({name: jid}))
        },
        _ => Reply::nothing(),
    }
}

/// A room with its options. `None`: the options could not be asked for, because the room does not exist.
pub fn room(shown: RoomShown, options: Vec<OptionLine>) -> Result<Reply, Problem> {
    let RoomShown { room, shard, home, epoch, exists, home_answered } = shown;
    let Some(line) = exists else {
        return Err(if home_answered {
            Problem::refused(Reason::Absent, format!("there is no room {room}"))
        } else {
            Problem::later(format!("cannot tell whether {room} exists: its home is not responding; retry"))
        });
    };
    let mut body = json!(line);
    body["shard"] = json!(shard);
    body["home"] = json!(home);
    body["epoch"] = json!(epoch);
    body["options"] = options.into_iter().map(|option| (option.name, json!(option.values))).collect();
    Ok(Reply::json(body))
}
