//! Stands between the nodes and pebble. It loses messages, and mocks what pebble lacks: rate limits and ARI.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard};

use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use serde_json::{Value, json};
use tokio_rustls::rustls::pki_types::PrivateKeyDer;
use tokio_rustls::rustls::{ServerConfig, ServerConnection, StreamOwned};

use super::pebble::exchange;
use crate::common::SelfSigned;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Fault {
    LoseRequest,
    LoseResponse,
    Down,
    /// Asks for a retry in a second.
    Busy,
    InternalError,
    RateLimit,
}

#[derive(Default)]
pub struct State {
    /// Hits the next request whose path begins so.
    pub fault: Option<(&'static str, Fault)>,
    pub is_down: bool,
    /// Whether the CA offers ARI, and asks for the immediate renewal of its first certificate.
    pub recalls_first: bool,
    /// The identifier of that certificate.
    pub recalled: Option<String>,
    /// The identifier that the latest order replaces.
    pub replaced: Option<String>,
    /// The token of the latest challenge.
    pub token: String,
    pub orders: usize,
    pub certificates: usize,
    pub deactivations: usize,
}

pub struct Proxy {
    pub url: String,
    pebble: SocketAddr,
    identity: SelfSigned,
    state: Mutex<State>,
}

struct Message {
    /// Without the empty line.
    head: String,
    body: String,
}

impl Proxy {
    pub fn start(pebble: SocketAddr, identity: SelfSigned) -> Arc<Proxy> {
        let builder = ServerConfig::builder_with_provider(conclave_raft::crypto_provider());
        let builder = builder.with_safe_default_protocol_versions().unwrap().with_no_client_auth();
        let key = PrivateKeyDer::Pkcs8(identity.key.serialize_der().into());
        let config = Arc::new(builder.with_single_cert(vec![identity.certificate.der().clone()], key).unwrap());

        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("https://localhost:{}", listener.local_addr().unwrap().port());
        let proxy = Arc::new(Proxy { url, pebble, identity, state: Mutex::default() });

        let shared = proxy.clone();
        std::thread::spawn(move || {
            for tcp in listener.incoming().flatten() {
                let proxy = shared.clone();
                let stream = StreamOwned::new(ServerConnection::new(config.clone()).unwrap(), tcp);
                std::thread::spawn(move || proxy.serve(stream));
            }
        });
        proxy
    }

    pub fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    fn serve(&self, mut stream: StreamOwned<ServerConnection, TcpStream>) -> Option<()> {
        let request = Message::read(&mut stream)?;
        let Some(Message { head, body }) = self.respond(&request) else {
            // The node waits until it is killed.
            return stream.read_to_end(&mut Vec::new()).ok().map(drop);
        };

        let head: Vec<&str> = head.lines().filter(|line| !line.starts_with("Content-Length")).collect();
        let response = format!("{}\r\nContent-Length: {}\r\n\r\n{body}", head.join("\r\n"), body.len());
        stream.write_all(response.as_bytes()).ok()
    }

    fn respond(&self, request: &Message) -> Option<Message> {
        let path = request.head.split(' ').nth(1)?;
        let mut state = self.state();

        let fault = state.fault.take_if(|(prefix, _)| path.starts_with(*prefix)).map(|(_, fault)| fault);
        match fault.or(state.is_down.then_some(Fault::Down)) {
            Some(Fault::LoseRequest) => None,
            Some(Fault::LoseResponse) => self.forward(path, request, &mut state).and(None),
            Some(Fault::Down) => Some(Message::response("503 Service Unavailable", "<h1>Maintenance</h1>")),
            Some(Fault::Busy) => Some(Message::response("503 Service Unavailable\r\nRetry-After: 1", "busy")),
            Some(Fault::InternalError) => Some(Message::response("500 Internal Server Error", "")),
            Some(Fault::RateLimit) => {
                let problem = json!({"type": "urn:ietf:params:acme:error:rateLimited", "detail": "too many certificates"});
                Some(Message::response("429 Too Many Requests\r\nRetry-After: 86400", problem))
            }
            None => match path.strip_prefix("/ari/") {
                Some(identifier) => Some(state.renewal_info(identifier)),
                None => self.forward(path, request, &mut state),
            },
        }
    }

    /// Pebble builds its URLs from the header `Host`, so they all lead here.
    fn forward(&self, path: &str, request: &Message, state: &mut State) -> Option<Message> {
        let text = format!("{}\r\n\r\n{}", request.head.replacen("HTTP/1.1", "HTTP/1.0", 1), request.body);
        let text = exchange(self.pebble, &self.identity, &text)?;
        let (head, body) = text.split_once("\r\n\r\n")?;
        let mut response = Message { head: head.to_owned(), body: body.to_owned() };
        if !head.starts_with("HTTP/1.0 2") {
            return Some(response);
        }

        match path.split('/').nth(1)? {
            "dir" if state.recalls_first => response.set("renewalInfo", json!(format!("{}/ari", self.url))),
            "order-plz" => {
                state.orders += 1;
                state.replaced = request.payload()["replaces"].as_str().map(str::to_owned);
                response.set("replaces", json!(state.replaced));
            }
            "chalZ" => state.token = serde_json::from_str::<Value>(body).ok()?["token"].as_str()?.to_owned(),
            "finalize-order" => state.certificates += 1,
            "my-account" if request.payload()["status"] == "deactivated" => state.deactivations += 1,
            _ => {}
        }
        Some(response)
    }
}

impl State {
    fn renewal_info(&mut self, identifier: &str) -> Message {
        let is_first = self.recalled.get_or_insert_with(|| identifier.to_owned()).as_str() == identifier;
        let year = if is_first { 2001 } else { 2100 };
        let window = json!({"start": format!("{year}-01-01T00:00:00Z"), "end": format!("{year}-01-02T00:00:00Z")});
        Message::response("200 OK\r\nRetry-After: 21600", json!({"suggestedWindow": window}))
    }
}

impl Message {
    fn response(status: &str, body: impl ToString) -> Message {
        Message { head: format!("HTTP/1.0 {status}"), body: body.to_string() }
    }

    fn read(stream: impl Read) -> Option<Message> {
        let mut reader = BufReader::new(stream);
        let lines: Vec<String> = (&mut reader).lines().map_while(Result::ok).take_while(|line| !line.is_empty()).collect();

        let length = lines.iter().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
        let body = std::io::read_to_string(reader.take(length.unwrap_or(0))).ok()?;
        Some(Message { head: lines.join("\r\n"), body })
    }

    fn payload(&self) -> Value {
        let signed: Value = serde_json::from_str(&self.body).unwrap();
        serde_json::from_slice(&BASE64_URL_SAFE_NO_PAD.decode(signed["payload"].as_str().unwrap()).unwrap()).unwrap()
    }

    fn set(&mut self, field: &str, value: Value) {
        let mut object: Value = serde_json::from_str(&self.body).unwrap();
        object[field] = value;
        self.body = object.to_string();
    }
}
