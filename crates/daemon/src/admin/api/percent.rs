//! Percent-encoding in paths and queries. axum's extractors are not used, because they accept a stray `%`, which the API must
//! refuse.

use std::borrow::Cow;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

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
    let begins_with_byte = |rest: &str| rest.as_bytes().get(..2).is_some_and(|digits| digits.iter().all(u8::is_ascii_hexdigit));
    if !raw.split('%').skip(1).all(begins_with_byte) {
        return Err("contains a % that is not followed by two hexadecimal digits");
    }
    percent_decode_str(raw).decode_utf8().map(Cow::into_owned).map_err(|_| "is not UTF-8")
}

/// Percent-encodes a string as one path segment.
pub fn encoded(text: &str) -> Cow<'_, str> {
    const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~').remove(b'@');
    utf8_percent_encode(text, RESERVED).into()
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
