//! TLS, and logging in over it. The client is written here from the RFCs, so that the server's own code does not judge itself.

use std::net::TcpStream;
use std::time::Instant;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use conclave_testkit::send_signal;
use hmac::{Hmac, KeyInit, Mac};
use rcgen::{CertificateParams, KeyPair};
use rustix::process::Signal;
use sha2::{Digest, Sha256, Sha384};
use tokio_rustls::rustls::version::{TLS12, TLS13};
use tokio_rustls::rustls::{AlertDescription, CertificateError, Error, RootCertStore};
use tungstenite::{ClientRequestBuilder, Message};

use crate::common::tls::{PROCEED, STARTTLS, Secure, config, config_with, starttls};
use crate::common::{DevServer, HEADER, LIMIT};

const REJECTED: &str = "<failure xmlns='urn:ietf:params:xml:ns:xmpp-sasl'><not-authorized/></failure>";
const END_POINT: &str = "tls-server-end-point";
const ALL: [&str; 5] = ["SCRAM-SHA-256-PLUS", "SCRAM-SHA-1-PLUS", "SCRAM-SHA-256", "SCRAM-SHA-1", "PLAIN"];

#[test]
fn starttls_then_a_login() {
    let server = DevServer::start();
    let mut client = Secure::start(&server);
    let features = client.header();
    assert_eq!(mechanisms(&features), ALL);
    assert!(features.contains("<channel-binding type='tls-exporter'/>"), "{features}");
    assert!(!features.contains("<starttls"), "{features}");
    client.ask(&plain("user", "password"), "<success xmlns='urn:ietf:params:xml:ns:xmpp-sasl'/>");
    client.bind("secure");
    client.send("</stream:stream>");
    // TLS announces the end, too. Without that, the client could not tell the end from a connection that somebody cut.
    assert_eq!(client.rest(), "</stream:stream>");
}

/// XEP-0440 §3. With TLS 1.2 the exporter binds nothing unless both sides use an extension (RFC 9266), and the server cannot see
/// whether they do.
#[test]
fn a_login_is_bound_to_the_certificate_on_every_way_into_tls() {
    let server = DevServer::start();
    for (version, types) in [(&TLS13, &["tls-exporter", END_POINT][..]), (&TLS12, &["tls-unique", END_POINT])] {
        for tcp in [starttls(server.open()), TcpStream::connect(server.c2s_tls).unwrap()] {
            let mut client = Secure::handshake(tcp, config(&server, &[version], &[]), "localhost").unwrap();
            let features = client.header();
            assert_eq!(mechanisms(&features), ALL);
            assert_eq!(binding_types(&features), types);
            let said = client.scram(&Scram::to_end_point(&Sha256::digest("another certificate")));
            assert!(said.last.contains("the channel binding does not match"), "{}", said.last);
            let said = client.scram(&Scram { header: "y,,", ..SCRAM });
            assert!(said.first.contains("<not-authorized/>"), "{}", said.first);
            let said = client.scram(&Scram::to_end_point(&Sha256::digest(client.certificate())));
            assert_eq!(said.last, success(&said.signature));
        }
    }
}

#[test]
fn a_login_is_bound_to_the_certificate_that_its_connection_got() {
    let server = DevServer::start();
    let (mut before, still_plain) = (Secure::start(&server), server.open());
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P384_SHA384).unwrap();
    let renewed = CertificateParams::new(["localhost".to_owned()]).unwrap().self_signed(&key).unwrap();
    std::fs::write(server.dir().join("cert.pem"), renewed.pem()).unwrap();
    std::fs::write(server.dir().join("key.pem"), key.serialize_pem()).unwrap();
    send_signal(server.pid, Signal::HUP);
    let mut roots = RootCertStore::empty();
    roots.add(renewed.der().clone()).unwrap();
    let trusting = |tcp| Secure::handshake(tcp, config_with(roots.clone(), &[&TLS13], &[]), "localhost");
    let start = Instant::now();
    while trusting(TcpStream::connect(server.c2s_tls).unwrap()).is_err() {
        assert!(start.elapsed() < LIMIT, "the node keeps its certificate");
    }
    let mut after = trusting(starttls(still_plain)).unwrap();
    let (old, new) = (Sha256::digest(before.certificate()).to_vec(), Sha384::digest(renewed.der()).to_vec());
    for (client, own, other) in [(&mut before, &old, &new), (&mut after, &new, &old)] {
        client.header();
        let said = client.scram(&Scram::to_end_point(other));
        assert!(said.last.contains("the channel binding does not match"), "{}", said.last);
        let said = client.scram(&Scram::to_end_point(own));
        assert_eq!(said.last, success(&said.signature));
    }
}

/// The tests with real programs prove that GnuTLS and OpenSSL compute the same data as the server.
#[test]
fn tls_unique_needs_a_full_handshake_of_tls_1_2_and_the_right_data() {
    let server = DevServer::start();
    let guessed = Scram { mechanism: "SCRAM-SHA-256-PLUS", header: "p=tls-unique,,", binding: vec![0; 12], ..SCRAM };
    // Clones share the cache of sessions, so the second connection resumes the first.
    let resuming = config(&server, &[&TLS12], &[]);

    for (config, refusal) in [
        (resuming.clone(), "the channel binding does not match"),
        (resuming, "the channel binding type is not offered"),
        (config(&server, &[&TLS13], &[]), "the channel binding type is not offered"),
    ] {
        let mut client = Secure::handshake(starttls(server.open()), config, "localhost").unwrap();
        client.header();

        let Said { first, last, .. } = client.scram(&guessed);
        assert!(first.contains(refusal) || last.contains(refusal), "{first}{last}");

        let downgraded = client.scram(&Scram { header: "y,,", ..SCRAM });
        assert!(downgraded.first.contains("<not-authorized/>"), "{}", downgraded.first);
    }
}

/// A proxy shows clients a certificate of its own, even if it speaks TLS with the node.
#[test]
fn a_login_over_web_socket_is_bound_unless_a_proxy_is_between() {
    for is_behind_proxy in [false, true] {
        let server = DevServer::start_with(&[("CONCLAVE_WEBSOCKET_BEHIND_PROXY", &is_behind_proxy.to_string())]);
        let uri: tungstenite::http::Uri = server.websocket.parse().unwrap();
        let tcp = TcpStream::connect(uri.authority().unwrap().as_str()).unwrap();
        let client = Secure::handshake(tcp, config(&server, &[&TLS13], &[]), "localhost").unwrap();
        let (scram, types) = match is_behind_proxy {
            true => (Scram { header: "y,,", ..SCRAM }, &[][..]),
            false => (Scram::to_end_point(&Sha256::digest(client.certificate())), &["tls-exporter", END_POINT][..]),
        };
        let (mut socket, _) = tungstenite::client(ClientRequestBuilder::new(uri).with_sub_protocol("xmpp"), client.tls).unwrap();
        let mut ask = |text: &str| {
            socket.send(Message::text(text)).unwrap();
            std::iter::repeat_with(|| socket.read().unwrap().to_string()).find(|said| !said.starts_with("<open")).unwrap()
        };
        let features = ask("<open xmlns='urn:ietf:params:xml:ns:xmpp-framing' to='localhost' version='1.0'/>");
        assert_eq!(binding_types(&features), types);
        let (response, signature) = scram.response(&content(&ask(&scram.auth())));
        assert_eq!(ask(&response), success(&signature));
    }
}

/// XEP-0368: a client may name the protocol `xmpp-client` or none.
#[test]
fn direct_tls_is_for_those_who_name_xmpp_or_nothing() {
    let server = DevServer::start();
    for (named, agreed) in
        [(&["xmpp-client"][..], Some("xmpp-client")), (&["h2", "xmpp-client"], Some("xmpp-client")), (&[], None)]
    {
        let mut client = direct(&server, named).unwrap();
        let alpn = client.tls.conn.alpn_protocol().map(|alpn| String::from_utf8(alpn.to_owned()).unwrap());
        assert_eq!(alpn.as_deref(), agreed, "{named:?}");
        let features = client.header();
        assert_eq!(mechanisms(&features), ALL);
        assert!(!features.contains("<starttls"), "{features}");
        client.ask(&plain("user", "password"), "<success");
        client.bind("direct");
    }
    for named in [&["http/1.1"][..], &["xmpp-server", "h2"]] {
        let refused = direct(&server, named).err();
        assert_eq!(refused, Some(Error::AlertReceived(AlertDescription::NoApplicationProtocol)), "{named:?}");
    }
}

#[test]
fn the_certificate_is_for_the_names_that_are_served() {
    let server = DevServer::start();
    let handshake = |config, name| Secure::handshake(starttls(server.open()), config, name).err();
    for name in ["localhost", "conference.localhost", "127.0.0.1"] {
        assert_eq!(handshake(config(&server, &[&TLS13], &[]), name), None, "{name}");
    }
    let refused = handshake(config(&server, &[&TLS13], &[]), "example.org");
    assert!(matches!(refused, Some(Error::InvalidCertificate(CertificateError::NotValidForNameContext { .. }))), "{refused:?}");
    let refused = handshake(config_with(RootCertStore::empty(), &[&TLS13], &[]), "localhost");
    assert_eq!(refused, Some(Error::InvalidCertificate(CertificateError::UnknownIssuer)));
}

#[test]
fn a_login_is_bound_to_its_connection() {
    let server = DevServer::start();
    let mut elsewhere = Secure::start(&server);
    let mut client = Secure::start(&server);
    client.header();
    let bound = Scram { mechanism: "SCRAM-SHA-256-PLUS", header: "p=tls-exporter,,", binding: client.exported(), ..SCRAM };

    let said = client.scram(&Scram { binding: elsewhere.exported(), ..bound.clone() });
    assert!(said.last.contains("<not-authorized/><text xml:lang='en'>the channel binding does not match"), "{}", said.last);
    let said = client.scram(&Scram { header: "n,,", ..bound.clone() });
    assert!(said.first.contains("<malformed-request/>"), "{}", said.first);

    let said = client.scram(&bound);
    assert_eq!(said.last, success(&said.signature));
    client.bind("bound");
}

/// RFC 5802 §6: this client supports channel binding, and believes that the server does not. Somebody on the way has changed the
/// server's offer.
#[test]
fn a_downgrade_of_channel_binding_is_refused() {
    let server = DevServer::start();
    let mut client = Secure::start(&server);
    client.header();
    let said = client.scram(&Scram { header: "y,,", ..SCRAM });
    assert!(said.first.contains("<not-authorized/>") && said.last.is_empty(), "{}", said.first);
    let said = client.scram(&SCRAM);
    assert_eq!(said.last, success(&said.signature));
}

#[test]
fn nobody_learns_which_accounts_there_are() {
    let server = DevServer::start();
    let mut client = Secure::start(&server);
    client.header();
    let known = client.scram(&Scram { password: "wrong", ..SCRAM });
    let mut client = Secure::start(&server);
    client.header();
    let unknown = client.scram(&Scram { user: "nobody", ..SCRAM });
    assert_eq!((known.last.as_str(), unknown.last.as_str()), (REJECTED, REJECTED));
    assert_eq!(masked(&known.first), masked(&unknown.first));
    assert_ne!(salt(&known.first), salt(&unknown.first));
    // If the salt of an unknown account changed, it would show that there is no such account.
    let again = client.scram(&Scram { user: "nobody", ..SCRAM });
    assert_eq!(salt(&again.first), salt(&unknown.first));
    for (user, password) in [("user", "wrong"), ("nobody", "password")] {
        assert_eq!(client.ask(&plain(user, password), "</failure>"), REJECTED, "{user}");
    }
}

/// An attacker may have inserted plain bytes after `<starttls/>`, so that the server takes them for the client's.
#[test]
fn plaintext_after_starttls_is_never_used() {
    let server = DevServer::start();
    let injected = plain("user", "password");
    let mut client = server.open();
    client.send(&format!("{STARTTLS}{injected}"));
    let end = client.rest();
    assert!(end.starts_with("<stream:error><policy-violation "), "{end}");
    assert!(!end.contains("<proceed") && !end.contains("<success"), "{end}");

    let mut client = server.open();
    client.ask(STARTTLS, PROCEED);
    client.send(&injected);
    assert!(!client.rest().contains("xmpp-sasl"), "the server answers nothing but a handshake");
}

#[test]
fn white_space_after_starttls_is_dropped_whenever_it_arrives() {
    let server = DevServer::start();

    for (early, late) in [("\n", ""), ("", "\r\n")] {
        let mut client = server.open();
        client.ask(&format!("{STARTTLS}{early}"), PROCEED);
        client.send(late);

        let mut client = Secure::handshake(client.tcp, config(&server, &[&TLS13], &[]), "localhost").unwrap();
        client.header();
        client.ask(&plain("user", "password"), "<success");
    }
}

#[test]
fn without_tls_there_is_only_the_way_to_it() {
    let server = DevServer::start_with(&[("CONCLAVE_PLAIN_WITHOUT_TLS", "never")]);
    let mut client = server.connect();
    let features = client.ask(&HEADER, "</stream:features>");
    let (offered, limits) = features.split_once("<stream:features>").unwrap().1.split_once("<limits ").unwrap();
    assert!(limits.ends_with("</limits></stream:features>"), "{limits}");
    assert_eq!(offered, "<starttls xmlns='urn:ietf:params:xml:ns:xmpp-tls'><required/></starttls>");
    for auth in [plain("user", "password"), SCRAM.auth()] {
        let refused = client.ask(&auth, "</failure>");
        assert!(refused.contains("<encryption-required/>"), "{refused}");
    }
    let config = config(&server, &[&TLS13], &[]);
    let mut client = Secure::handshake(starttls(client), config, "localhost").unwrap();
    assert_eq!(mechanisms(&client.header()), ALL);
    client.ask(&plain("user", "password"), "<success");
}

impl Secure {
    /// Reads the next SASL element.
    fn answer(&mut self) -> String {
        let start = self.until(" xmlns='urn:ietf:params:xml:ns:xmpp-sasl'>");
        let name = start.trim_start_matches('<').split(' ').next().unwrap().to_owned();
        start + &self.until(&format!("</{name}>"))
    }

    /// Logs in as in RFC 5802 §3, until the server refuses a step.
    fn scram(&mut self, scram: &Scram) -> Said {
        self.send(&scram.auth());
        let first = self.answer();
        if !first.starts_with("<challenge") {
            return Said { first, last: String::new(), signature: Vec::new() };
        }
        let (response, signature) = scram.response(&content(&first));
        self.send(&response);
        Said { first, last: self.answer(), signature }
    }
}

/// Everything that the client chooses in a login with SCRAM-SHA-256.
#[derive(Clone)]
struct Scram {
    mechanism: &'static str,
    /// The `gs2-header`.
    header: &'static str,
    binding: Vec<u8>,
    user: &'static str,
    password: &'static str,
}

const SCRAM: Scram = Scram { mechanism: "SCRAM-SHA-256", header: "n,,", binding: Vec::new(), user: "user", password: "password" };

/// The server's answers, and the signature that only a server with the account's keys can make.
struct Said {
    first: String,
    last: String,
    signature: Vec<u8>,
}

const NONCE: &str = "rOprNGfwEbeRWgbNEkqO";

impl Scram {
    /// RFC 5929 §4.1: a login that is bound to the hash of a certificate.
    fn to_end_point(hash: &[u8]) -> Scram {
        Scram { mechanism: "SCRAM-SHA-256-PLUS", header: "p=tls-server-end-point,,", binding: hash.to_vec(), ..SCRAM }
    }

    fn auth(&self) -> String {
        let first = STANDARD.encode(format!("{}n={},r={NONCE}", self.header, self.user));
        format!("<auth xmlns='urn:ietf:params:xml:ns:xmpp-sasl' mechanism='{}'>{first}</auth>", self.mechanism)
    }

    /// RFC 5802 §3: the client's answer to the challenge, and the signature with which the server must prove itself.
    fn response(&self, server_first: &str) -> (String, Vec<u8>) {
        let nonce = attribute(server_first, "r=");
        assert!(nonce.starts_with(NONCE) && nonce.len() > NONCE.len(), "{server_first}");
        let salt = STANDARD.decode(attribute(server_first, "s=")).unwrap();
        let iterations = attribute(server_first, "i=").parse().unwrap();
        let binding = STANDARD.encode([self.header.as_bytes(), &self.binding].concat());
        let without_proof = format!("c={binding},r={nonce}");
        let auth_message = format!("n={},r={NONCE},{server_first},{without_proof}", self.user);

        let mut salted_password = [0; 32];
        pbkdf2::pbkdf2_hmac::<Sha256>(self.password.as_bytes(), &salt, iterations, &mut salted_password);
        let client_key = hmac(&salted_password, b"Client Key");
        let client_signature = hmac(&Sha256::digest(&client_key), auth_message.as_bytes());
        let proof: Vec<u8> = client_key.iter().zip(client_signature).map(|(key, signature)| key ^ signature).collect();
        let server_key = hmac(&salted_password, b"Server Key");

        let last = STANDARD.encode(format!("{without_proof},p={}", STANDARD.encode(proof)));
        let response = format!("<response xmlns='urn:ietf:params:xml:ns:xmpp-sasl'>{last}</response>");
        (response, hmac(&server_key, auth_message.as_bytes()))
    }
}

fn hmac(key: &[u8], text: &[u8]) -> Vec<u8> {
    let mut mac = Hmac::<Sha256>::new_from_slice(key).unwrap();
    mac.update(text);
    mac.finalize().into_bytes().to_vec()
}

fn success(signature: &[u8]) -> String {
    let content = STANDARD.encode(format!("v={}", STANDARD.encode(signature)));
    format!("<success xmlns='urn:ietf:params:xml:ns:xmpp-sasl'>{content}</success>")
}

fn plain(user: &str, password: &str) -> String {
    let content = STANDARD.encode(format!("\0{user}\0{password}"));
    format!("<auth xmlns='urn:ietf:params:xml:ns:xmpp-sasl' mechanism='PLAIN'>{content}</auth>")
}

/// The decoded message in a SASL element.
fn content(element: &str) -> String {
    let text = element.split(['<', '>']).nth(2).unwrap();
    String::from_utf8(STANDARD.decode(text).unwrap()).unwrap()
}

fn attribute<'a>(message: &'a str, name: &str) -> &'a str {
    message.split(',').find_map(|attribute| attribute.strip_prefix(name)).unwrap()
}

fn salt(challenge: &str) -> String {
    attribute(&content(challenge), "s=").to_owned()
}

/// A challenge in which the letters of the server's nonce and of the salt are masked.
fn masked(challenge: &str) -> String {
    let message = content(challenge);
    let [nonce, salt] = ["r=", "s="].map(|name| attribute(&message, name).to_owned());
    let server_nonce = nonce.strip_prefix(NONCE).unwrap();
    let message = message.replace(server_nonce, &"n".repeat(server_nonce.len())).replace(&salt, &"s".repeat(salt.len()));
    challenge.replace(challenge.split(['<', '>']).nth(2).unwrap(), &message)
}

/// Under TLS, RFC 6120 and XEP-0388 have the same mechanisms.
fn mechanisms(features: &str) -> Vec<&str> {
    fn names(list: &str) -> Vec<&str> {
        list.split("<mechanism>").skip(1).map(|rest| rest.split('<').next().unwrap()).collect()
    }
    let Some((classic, second)) = features.split_once("<authentication xmlns='urn:xmpp:sasl:2'>") else { return names(features) };
    // Those of FAST follow among the inline features.
    assert_eq!(names(classic), names(second.split("<inline>").next().unwrap()));
    names(classic)
}

fn binding_types(features: &str) -> Vec<&str> {
    features.split("<channel-binding type='").skip(1).map(|rest| rest.split('\'').next().unwrap()).collect()
}

fn direct(server: &DevServer, alpn: &[&str]) -> Result<Secure, Error> {
    Secure::handshake(TcpStream::connect(server.c2s_tls).unwrap(), config(server, &[&TLS13], alpn), "localhost")
}
