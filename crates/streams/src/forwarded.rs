//! Finds a client's address in the header `X-Forwarded-For`.
//!
//! Each proxy appends the address of its peer. So the last address that is not a listed proxy is the client's, and the client
//! itself may have written all before it.

use std::net::SocketAddr;

use conclave_config::WebSocket;
use hyper::HeaderMap;

const FIELD: &str = "x-forwarded-for";

/// The client of a request with these `fields`, which a listed proxy has sent. `None` if the proxies name none.
pub(crate) fn client(fields: &HeaderMap, settings: &WebSocket) -> Option<SocketAddr> {
    // Split before decoding. Otherwise a client could hide its address by sending invalid UTF-8.
    let hops = fields.get_all(FIELD).into_iter().flat_map(|field| field.as_bytes().split(|byte| *byte == b','));
    hops.rev().map_while(address).find(|hop| !settings.is_listed_proxy(hop.ip()))
}

/// Some proxies add the port.
fn address(hop: &[u8]) -> Option<SocketAddr> {
    let hop = str::from_utf8(hop).ok()?.trim();
    let without_port = hop.trim_matches(['[', ']']).parse().map(|ip| SocketAddr::new(ip, 0));
    without_port.or_else(|_| hop.parse()).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each line of `value` is a field.
    fn client_of(value: &[u8]) -> Option<String> {
        let settings = WebSocket { forwarded_from: vec!["10.0.0.0/24".parse().unwrap()], ..WebSocket::default() };
        let mut fields = HeaderMap::new();
        for line in value.split(|byte| *byte == b'\n') {
            fields.append(FIELD, line.try_into().unwrap());
        }
        client(&fields, &settings).map(|client| client.ip().to_string())
    }

    #[test]
    fn the_client_is_the_last_address_that_is_no_listed_proxy() {
        for (value, expected) in [
            ("192.0.2.1", Some("192.0.2.1")),
            ("192.0.2.9, 192.0.2.1,10.0.0.1 , ::ffff:10.0.0.2", Some("192.0.2.1")),
            ("192.0.2.9\n192.0.2.1\n10.0.0.1", Some("192.0.2.1")),
            ("192.0.2.1:4000", Some("192.0.2.1")),
            ("2001:db8::1", Some("2001:db8::1")),
            ("[2001:db8::1]", Some("2001:db8::1")),
            ("[2001:db8::1]:4000", Some("2001:db8::1")),
            ("192.0.2.9, unknown", None),
            ("10.0.0.1", None),
            ("", None),
        ] {
            assert_eq!(client_of(value.as_bytes()).as_deref(), expected, "{value}");
        }
    }

    #[test]
    fn no_two_bytes_of_the_client_change_its_address() {
        let allowed = || (b' '..=u8::MAX).filter(|byte| *byte != 0x7f);
        for written in allowed().flat_map(|first| allowed().map(move |second| [first, second])) {
            let value = [written.as_slice(), b", 192.0.2.1"].concat();
            assert_eq!(client_of(&value).as_deref(), Some("192.0.2.1"), "{written:?}");
        }
    }
}
