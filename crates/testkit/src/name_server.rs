//! A name server on loopback, with the records that a test gives it. It asks no other server.

use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

/// The types of records.
pub const A: u8 = 1;
pub const AAAA: u8 = 28;
const SRV: u8 = 33;

/// The response code SERVFAIL.
const SERVER_FAILURE: u8 = 2;

const REFUSED: u8 = 5;

const HEADER_BYTES: usize = 12;

/// The question that a record answers, and its data, both as on the wire (RFC 1035 §4.1).
type Record = (Vec<u8>, Vec<u8>);

/// What is wrong with a name server.
#[derive(Clone, Copy, Debug)]
pub enum Flaw {
    Refuses,
    /// It drops the queries for this type of record.
    Drops(u8),
    Delays(Duration),
}

/// Its thread ends soon after this is dropped.
pub struct NameServer {
    pub address: SocketAddr,
    records: Arc<Mutex<Vec<Record>>>,
    is_failing: Arc<AtomicBool>,
}

impl NameServer {
    pub fn start() -> NameServer {
        NameServer::start_with(None)
    }

    pub fn start_with(flaw: Option<Flaw>) -> NameServer {
        let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
        socket.set_read_timeout(Some(Duration::from_millis(200))).unwrap();
        let server = NameServer { address: socket.local_addr().unwrap(), records: Arc::default(), is_failing: Arc::default() };
        let records = Arc::downgrade(&server.records);
        let is_failing = server.is_failing.clone();
        std::thread::spawn(move || {
            let mut query = [0; 512];
            while let Some(records) = records.upgrade() {
                if let Ok((length, client)) = socket.recv_from(&mut query) {
                    let mut response = answer(&query[..length], &records.lock().unwrap());
                    if is_failing.load(Ordering::Relaxed) {
                        response[3] |= SERVER_FAILURE;
                    }
                    match flaw {
                        Some(Flaw::Refuses) => response[3] |= REFUSED,
                        Some(Flaw::Drops(kind)) if question(&query).ends_with(&[0, kind, 0, 1]) => continue,
                        Some(Flaw::Delays(delay)) => std::thread::sleep(delay),
                        _ => {}
                    }
                    socket.send_to(&response, client).unwrap();
                }
            }
        });
        server
    }

    pub fn set_failing(&self, is_failing: bool) {
        self.is_failing.store(is_failing, Ordering::Relaxed);
    }

    pub fn add_address(&self, name: &str, address: IpAddr) {
        match address {
            IpAddr::V4(v4) => self.add(name, A, v4.octets().to_vec()),
            IpAddr::V6(v6) => self.add(name, AAAA, v6.octets().to_vec()),
        }
    }

    pub fn remove(&self, name: &str) {
        self.records.lock().unwrap().retain(|(question, _)| !question.starts_with(&labels(name)));
    }

    /// `service` is `xmpp-server` or `xmpps-server`.
    pub fn add_srv(&self, service: &str, domain: &str, priority: u16, target: &str, port: u16) {
        let numbers = [priority, 0, port].map(u16::to_be_bytes).concat();
        self.add(&format!("_{service}._tcp.{domain}"), SRV, [numbers, labels(target)].concat());
    }

    /// Adds the records that lead to a listener. The domain itself gets no address, so nothing tries the default port.
    pub fn point(&self, service: &str, domain: &str, listener: SocketAddr) {
        let target = format!("port{}.{domain}", listener.port());
        self.add_address(&target, listener.ip());
        self.add_srv(service, domain, 0, &target, listener.port());
    }

    fn add(&self, name: &str, kind: u8, data: Vec<u8>) {
        self.records.lock().unwrap().push(([labels(name), vec![0, kind, 0, 1]].concat(), data));
    }
}

fn labels(name: &str) -> Vec<u8> {
    let labels = name.split('.').filter(|label| !label.is_empty());
    labels.flat_map(|label| [label.len() as u8].into_iter().chain(label.bytes())).chain([0]).collect()
}

/// A name, followed by four bytes of type and class.
fn question(query: &[u8]) -> &[u8] {
    let name_bytes = query[HEADER_BYTES..].iter().position(|byte| *byte == 0).unwrap() + 1;
    &query[HEADER_BYTES..][..name_bytes + 4]
}

fn answer(query: &[u8], records: &[Record]) -> Vec<u8> {
    let question = question(query);
    let name_bytes = question.len() - 4;
    let found: Vec<_> = records.iter().filter(|(answered, _)| answered.eq_ignore_ascii_case(question)).collect();
    let mut out = [&query[..2], &[0x85, 0x80, 0, 1, 0, found.len() as u8, 0, 0, 0, 0], question].concat();
    for (_, data) in found {
        // A pointer to the question's name, its type and class, and a TTL of 0.
        out.extend([&[0xc0, HEADER_BYTES as u8], &question[name_bytes..], &[0, 0, 0, 0, 0, data.len() as u8], data].concat());
    }
    out
}
