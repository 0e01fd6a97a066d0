//! Routing, and decoding of path and query parameters.

use std::borrow::Cow;

use super::calls::{Call, Verb, all};
use super::problem::{Problem, Wrong};
use hyper::{Method, StatusCode};

/// The prefix of every path.
pub const BASE: &str = "/v1";

/// The path parameters, by name.
pub type Texts = Vec<(&'static str, String)>;

/// The call that a request matches, and its path parameters.
pub fn find(method: &Method, path: &str) -> Result<(&'static Call, Texts), Problem> {
    let there: Vec<_> = all().filter_map(|call| Some((call, matched(call.path, path.strip_prefix(BASE)?)?))).collect();
    if there.is_empty() {
        let text = "unknown path; /v1/openapi.json lists all endpoints. Encode a / within a name as %2F";
        return Err(Problem::new(StatusCode::NOT_FOUND, text));
    }
    // HEAD is GET without the response body.
    let wanted = if method == Method::HEAD { "GET" } else { method.as_str() };
    let verbs = there.iter().map(|(call, _)| call.verb).collect::<Vec<_>>();
    match there.into_iter().find(|(call, _)| call.verb.name() == wanted) {
        Some((call, raw)) => {
            let texts = raw.into_iter().map(|(name, raw)| Ok((name, decoded(raw).map_err(|wrong| parameter(name, wrong))?)));
            Ok((call, texts.collect::<Result<_, Problem>>()?))
        }
        None => Err(not_allowed(&verbs)),
    }
}

/// The problem of a method that a path does not have.
pub fn not_allowed(verbs: &[Verb]) -> Problem {
    let mut names = verbs.iter().map(|verb| verb.name()).collect::<Vec<_>>();
    if names.contains(&"GET") {
        names.push("HEAD");
    }
    let allowed = names.join(", ");
    let text = format!("method not allowed for this path; allowed methods are {allowed}");
    Problem::new(StatusCode::METHOD_NOT_ALLOWED, text).with("allow", allowed)
}

/// The path parameters, still percent-encoded. `None` if the path does not match the template.
fn matched<'a>(template: &'static str, path: &'a str) -> Option<Vec<(&'static str, &'a str)>> {
    let (mut names, mut parts) = (Vec::new(), path.split('/'));
    for expected in template.split('/') {
        let part = parts.next()?;
        match expected.strip_prefix('{').and_then(|name| name.strip_suffix('}')) {
            Some(name) if !part.is_empty() => names.push((name, part)),
            None if part == expected => {}
            _ => return None,
        }
    }
    parts.next().is_none().then_some(names)
}

/// The query parameters, by name.
pub fn query(raw: Option<&str>) -> Result<Vec<(String, String)>, Problem> {
    let pairs = raw.unwrap_or_default().split('&').filter(|pair| !pair.is_empty());
    let text = |raw: &str| decoded(&raw.replace('+', " "));
    let pair = |pair: &str| {
        let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
        let name = text(name).map_err(|wrong| parameter(name, wrong))?;
        let value = text(value).map_err(|wrong| parameter(&name, wrong))?;
        Ok((name, value))
    };
    pairs.map(pair).collect()
}

fn parameter(name: &str, wrong: &str) -> Problem {
    Problem::of_fields(vec![Wrong::parameter(name, wrong)])
}

/// Decodes %-sequences (RFC 3986 §2.1).
fn decoded(raw: &str) -> Result<String, &'static str> {
    let (mut bytes, mut rest) = (Vec::new(), raw.as_bytes());
    while let [first, others @ ..] = rest {
        rest = others;
        if *first != b'%' {
            bytes.push(*first);
            continue;
        }
        let digit = |at: usize| others.get(at).and_then(|digit| char::from(*digit).to_digit(16));
        let (Some(high), Some(low)) = (digit(0), digit(1)) else {
            return Err("contains a % that is not followed by two hexadecimal digits");
        };
        bytes.push((high * 16 + low) as u8);
        rest = &others[2..];
    }
    String::from_utf8(bytes).map_err(|_| "is not UTF-8")
}

/// Percent-encodes a string as one path segment.
pub fn encoded(text: &str) -> Cow<'_, str> {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~@".contains(&byte);
    if text.bytes().all(is_plain) {
        return text.into();
    }
    let encode = |byte| if is_plain(byte) { char::from(byte).to_string() } else { format!("%{byte:02X}") };
    text.bytes().map(encode).collect::<String>().into()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(method: &Method, path: &str) -> (&'static str, Vec<(&'static str, String)>) {
        let (call, texts) = find(method, path).unwrap();
        (call.id, texts)
    }

    #[test]
    fn names_in_paths_may_have_any_character() {
        let (call, texts) = found(&Method::PUT, "/v1/rooms/gar%2Fden@c.localhost/affiliations/rom%C3%A9o%40localhost");
        assert_eq!(call, "set_affiliation");
        assert_eq!(texts, [("room", "gar/den@c.localhost".to_owned()), ("jid", "roméo@localhost".to_owned())]);
        assert_eq!(found(&Method::HEAD, "/v1/rooms").0, "list_rooms");
        for jid in ["romeo@localhost", "a/b ?#%", "roméo"] {
            assert_eq!(decoded(&encoded(jid)).unwrap(), jid);
        }
    }

    #[test]
    fn other_paths_and_methods_are_refused() {
        let status = |method: &Method, path: &str| find(method, path).err().unwrap().status.as_u16();
        for path in ["/", "/v1", "/v1/", "/v1/rooms/", "/v1/rooms//occupants", "/v2/rooms", "/v1/sessions/a@b/c", "/v1rooms"] {
            assert_eq!(status(&Method::GET, path), 404, "{path}");
        }
        for path in ["/v1/rooms/%", "/v1/rooms/%4", "/v1/rooms/%zz", "/v1/rooms/%ff", "/v1/rooms/%+1"] {
            assert_eq!(status(&Method::GET, path), 400, "{path}");
        }
        let refused = find(&Method::POST, "/v1/rooms/garden").err().unwrap();
        assert_eq!(refused.headers, [("allow", "GET, PATCH, DELETE, HEAD".to_owned())]);
    }

    #[test]
    fn queries_are_decoded() {
        let pairs = query(Some("after=a%26b&reason=good+bye&&flag")).unwrap();
        let pairs: Vec<_> = pairs.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
        assert_eq!(pairs, [("after", "a&b"), ("reason", "good bye"), ("flag", "")]);
    }
}
