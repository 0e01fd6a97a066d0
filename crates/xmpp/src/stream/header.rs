//! Validates the client's stream header and writes the server's (RFC 6120 §4.7).

use compact_str::CompactString;

use super::error;
use crate::element::write_plain_attribute;
use crate::jid::{BareJid, Jid};
use crate::limit::Limit;
use crate::ns;
use crate::parser::StreamHeader;
use crate::stanza::LANG_BYTES_MAX;
use crate::stream_error::{StreamCondition, StreamError};
use crate::web_socket::Framing;

/// The language of the server's own messages.
const OUR_LANG: &str = "en";

/// The length limit of the stream header's `xml:lang`. It equals the limit for stanzas, because they inherit the attribute.
const LANG: Limit = Limit::bytes("xml:lang", LANG_BYTES_MAX);

/// The attributes that the stream keeps from a valid header.
#[derive(Debug)]
pub(super) struct Greeting {
    /// The account in the `from` of the client's stream header. The server's header echoes it in `to`.
    pub(super) from: Option<BareJid>,
    /// The `xml:lang` that the client's stanzas inherit.
    pub(super) lang: Option<CompactString>,
}

/// Validates a client's header. `account` is the authenticated account; `None` before login.
pub(super) fn check(header: &StreamHeader, domain: &str, account: Option<&BareJid>) -> Result<Greeting, StreamError> {
    if header.default_namespace != ns::CLIENT {
        return Err(error(StreamCondition::InvalidNamespace, "the content namespace of a client stream must be jabber:client"));
    }
    check_version(header.version.as_deref())?;
    check_to(header.to.as_deref(), domain)?;
    let from = header.from.as_deref().and_then(|from| claimed_account(from, account));
    LANG.check(header.lang.as_deref().unwrap_or_default())
        .map_err(|long| error(StreamCondition::PolicyViolation, long.to_string()))?;
    let lang = header.lang.as_deref().filter(|lang| !lang.is_empty()).map(CompactString::from);
    Ok(Greeting { from, lang })
}

/// Writes the server's header. Its `xml:lang` names the language of the server's messages (RFC 6120 §4.7.4), which is English.
/// The client's `lang` is echoed only if it is a variant of English.
pub(super) fn write(framing: Framing, id: &str, domain: &str, to: Option<&BareJid>, lang: Option<&str>) -> String {
    let ours = lang.filter(|lang| lang.split('-').next().is_some_and(|primary| primary.eq_ignore_ascii_case(OUR_LANG)));
    let (mut out, end) = match framing {
        Framing::Stream => {
            (format!("<?xml version='1.0'?><stream:stream xmlns='jabber:client' xmlns:stream='{}'", ns::STREAM), ">")
        }
        Framing::Web => (format!("<open xmlns='{}'", ns::FRAMING), "/>"),
    };
    for (name, value) in [("id", Some(id)), ("from", Some(domain)), ("to", to.map(|to| to.as_str()))] {
        if let Some(value) = value {
            write_plain_attribute(&mut out, name, value);
        }
    }
    write_plain_attribute(&mut out, "version", "1.0");
    write_plain_attribute(&mut out, "xml:lang", ours.unwrap_or(OUR_LANG));
    out + end
}

/// The server's closing tag. Strophe recognises the `<close/>` of RFC 7395 only in exactly this spelling.
pub(super) fn closing(framing: Framing) -> &'static str {
    match framing {
        Framing::Stream => "</stream:stream>",
        Framing::Web => r#"<close xmlns="urn:ietf:params:xml:ns:xmpp-framing" />"#,
    }
}

/// Requires version 1.0 or later. Older streams have no features (RFC 6120 §4.7.5), so they could neither log in nor bind.
pub(crate) fn check_version(version: Option<&str>) -> Result<(), StreamError> {
    let major = version.and_then(|version| version.split_once('.')).and_then(|(major, minor)| {
        minor.parse::<u32>().ok()?;
        major.parse::<u32>().ok()
    });
    match major {
        Some(1..) => Ok(()),
        _ => Err(error(StreamCondition::UnsupportedVersion, "the stream version must be 1.0 or later")),
    }
}

/// Checks that the client names this server's domain in `to` (RFC 6120 §4.7.2). A missing or invalid `to` is
/// `improper-addressing` (§4.9.3.7). There is no default: without a domain, the client cannot have verified our certificate.
fn check_to(to: Option<&str>, domain: &str) -> Result<(), StreamError> {
    let to = to.ok_or_else(|| error(StreamCondition::ImproperAddressing, format!("to: missing; this server serves {domain}")))?;
    let jid = Jid::parse(to).map_err(|e| error(StreamCondition::ImproperAddressing, format!("to: {e}")))?;
    if jid.spelt_like([domain]).as_str() == domain {
        return Ok(());
    }
    Err(error(StreamCondition::HostUnknown, format!("to: unknown host {jid}; this server serves {domain}")))
}

/// The account that `from` names, unless the client has logged in to another. The login alone decides who a client is, so any
/// other value is ignored. Net::XMPP, for one, sends the name of its machine.
fn claimed_account(from: &str, authenticated: Option<&BareJid>) -> Option<BareJid> {
    let claimed = Jid::parse(from).ok()?.to_bare();
    let fits_login = authenticated.is_none_or(|account| claimed.is_same(account));

    (claimed.local().is_some() && fits_login).then_some(claimed)
}
