//! Percent-encoding in paths and queries. axum's extractors are not used, because they accept a stray `%`, which the API must
//! refuse.

use std::borrow::Cow;

use super::problem::{Problem, Wrong};

/// The parameters in a URL's path, as pairs of name and value.
pub type Texts = Vec<(&'static str, String)>;

/// Decodes the parameters in the URL path `raw`. `template` is the route that matched, without the prefix `/v1`.
pub fn path(template: &'static str, raw: &str) -> Result<Texts, Problem> {
    let segments = template.split('/').zip(raw.split('/').skip(1));
    let named = segments.filter_map(|(name, raw)| Some((name.strip_prefix('{')?.strip_suffix('}')?, raw)));
    named.map(|(name, raw)| Ok((name, decoded(raw).map_err(|wrong| parameter(name, wrong))?))).collect()
}

/// Decodes a URL's query string into pairs of name and value.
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

    #[test]
    fn names_in_paths_may_have_any_character() {
        let raw = "/v1/rooms/gar%2Fden@c.localhost/affiliations/rom%C3%A9o%40localhost";
        let texts = path("/rooms/{room}/affiliations/{jid}", raw).unwrap();
        assert_eq!(texts, [("room", "gar/den@c.localhost".to_owned()), ("jid", "roméo@localhost".to_owned())]);
        for jid in ["romeo@localhost", "a/b ?#%", "roméo"] {
            assert_eq!(decoded(&encoded(jid)).unwrap(), jid);
        }
    }

    #[test]
    fn malformed_escapes_are_refused() {
        for raw in ["/v1/rooms/%", "/v1/rooms/%4", "/v1/rooms/%zz", "/v1/rooms/%ff", "/v1/rooms/%+1"] {
            assert_eq!(path("/rooms/{room}", raw).unwrap_err().status, 400, "{raw}");
        }
    }

    #[test]
    fn queries_are_decoded() {
        let pairs = query(Some("after=a%26b&reason=good+bye&&flag")).unwrap();
        let pairs: Vec<_> = pairs.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
        assert_eq!(pairs, [("after", "a&b"), ("reason", "good bye"), ("flag", "")]);
    }
}
