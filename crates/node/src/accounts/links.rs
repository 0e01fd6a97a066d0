//! The links of an invitation or a reset: one for XMPP clients, and one for browsers.

use conclave_meta::{AccountInvitation, Meta};
use conclave_xmpp::BareJid;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use qrcodegen::{QrCode, QrCodeEcc};

/// The path of the page on the `websocket` port.
pub const JOIN_PATH: &str = "/join";

/// What a URI escapes in a bare JID (RFC 5122 §2.2).
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'@').remove(b'.').remove(b'-').remove(b'_');

/// The setting `web_url`, unless it is empty.
pub fn web_url(meta: &Meta) -> Option<&str> {
    meta.service().get("web_url").map(String::as_str).filter(|url| !url.is_empty())
}

/// The token is the fragment, which a browser sends to no server. So it reaches no proxy's log.
pub(super) fn landing_url(meta: &Meta, token: &str) -> Option<String> {
    web_url(meta).map(|base| format!("{base}{JOIN_PATH}#{token}"))
}

pub(super) fn uri(invitation: &AccountInvitation, domain: &BareJid, token: &str) -> String {
    let (target, query) = match (&invitation.account, &invitation.inviter) {
        (None, Some((inviter, _))) if invitation.subscribes => (inviter, format!("roster;preauth={token};ibr=y")),
        (account, _) => (account.as_ref().unwrap_or(domain), format!("register;preauth={token}")),
    };
    format!("xmpp:{}?{query}", utf8_percent_encode(target.as_str(), ESCAPED))
}

/// The rows of a QR code, with `1` for dark and `0` for light, without the quiet zone. `None` if the link is too long.
pub fn qr_code(link: &str) -> Option<Vec<String>> {
    // A screen has no stains, and the lowest error correction gives the smallest code.
    let code = QrCode::encode_text(link, QrCodeEcc::Low).ok()?;
    let row = |y| (0..code.size()).map(|x| if code.get_module(x, y) { '1' } else { '0' }).collect::<String>();
    Some((0..code.size()).map(row).collect())
}
