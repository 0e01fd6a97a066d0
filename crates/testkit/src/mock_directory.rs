//! An LDAP server that answers every search with the same entries. It accepts the password "secret" and, as RFC 4513 §5.1.2
//! allows, an empty one.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::sync::{Arc, Mutex, MutexGuard};

/// The attributes of an entry, each with one value.
pub type Entry = Vec<(&'static str, &'static [u8])>;

pub struct MockDirectory {
    pub url: String,
    state: Arc<Mutex<DirectoryState>>,
}

#[derive(Default)]
pub struct DirectoryState {
    pub entries: Vec<Entry>,
    /// Whether a search for names or ids finds only the entries that have one.
    pub matches_names: bool,
    pub fault: Option<Fault>,
    /// The passwords of all binds so far.
    pub passwords: Vec<String>,
    pub connections: usize,
}

#[derive(Clone, Copy, Debug)]
pub enum Fault {
    Closes,
    ClosesOnce,
    Silent,
    Busy,
    Malformed,
    /// A search ends with adminLimitExceeded, after its entries.
    AdminLimit,
}

pub fn person(uid: &'static str, uuid: &'static str) -> Entry {
    vec![("uid", uid.as_bytes()), ("entryUUID", uuid.as_bytes())]
}

impl MockDirectory {
    pub fn start(entry: Entry) -> MockDirectory {
        let state = Arc::new(Mutex::new(DirectoryState { entries: vec![entry], ..DirectoryState::default() }));
        let shared = state.clone();
        MockDirectory { url: format!("ldap://{}", crate::net::serve(move |stream| converse(stream, &shared))), state }
    }

    pub fn state(&self) -> MutexGuard<'_, DirectoryState> {
        self.state.lock().unwrap()
    }

    /// The lines of a settings file for this server.
    pub fn settings(&self) -> String {
        format!("ldap_urls = ['{}']\nldap_base = 'dc=test'\n", self.url)
    }
}

fn converse(mut stream: TcpStream, state: &Mutex<DirectoryState>) -> Option<()> {
    state.lock().unwrap().connections += 1;
    loop {
        let mut message = &read(&mut stream)?.1[..];
        let (id, (operation, fields)) = (element(2, &read(&mut message)?.1), read(&mut message)?);
        let responses = state.lock().unwrap().respond(operation, &fields)?;
        let bytes: Vec<u8> = responses.into_iter().flat_map(|response| element(0x30, &[id.clone(), response].concat())).collect();
        stream.write_all(&bytes).ok()?;
    }
}

impl DirectoryState {
    /// The tags and result codes are those of RFC 4511 §4.
    fn respond(&mut self, operation: u8, mut fields: &[u8]) -> Option<Vec<Vec<u8>>> {
        const BIND: u8 = 0x60;
        const SEARCH: u8 = 0x63;
        let result = |tag, code| element(tag, &[0x0a, 1, code, 4, 0, 4, 0]);
        Some(match (self.fault, operation) {
            (Some(Fault::Closes), _) => return None,
            (Some(Fault::ClosesOnce), _) => {
                self.fault = None;
                return None;
            }
            (Some(Fault::Silent), _) => Vec::new(),
            (Some(Fault::Malformed), SEARCH) => vec![element(0x64, &[]), result(0x65, 0)],
            (Some(Fault::AdminLimit), SEARCH) => self.entries.iter().map(encoded).chain([result(0x65, 11)]).collect(),
            (Some(Fault::Busy), BIND) => vec![result(0x61, 51)],
            (_, BIND) => {
                let password = String::from_utf8(std::iter::from_fn(|| read(&mut fields)).last()?.1).ok()?;
                self.passwords.push(password.clone());
                vec![result(0x61, if password.is_empty() || password == "secret" { 0 } else { 49 })]
            }
            (_, SEARCH) => self
                .entries
                .iter()
                .filter(|entry| !self.matches_names || matches(entry, fields))
                .map(encoded)
                .chain([result(0x65, 0)])
                .collect(),
            _ => return None,
        })
    }
}

/// A filter has either a test of presence (tag 7), or values after `uid` or `entryUUID`.
fn matches(entry: &Entry, search: &[u8]) -> bool {
    let has = |bytes: &[u8]| search.windows(bytes.len()).any(|window| window == bytes);
    let equals = |name: &str, value: &[u8]| has(&[name.as_bytes(), &[4, u8::try_from(value.len()).unwrap()], value].concat());

    has(b"\x87\x03uid") || entry.iter().any(|(name, value)| equals(name, value))
}

fn encoded(entry: &Entry) -> Vec<u8> {
    let pairs = entry.iter().map(|(name, value)| [element(4, name.as_bytes()), element(0x31, &element(4, value))].concat());
    let attributes: Vec<u8> = pairs.flat_map(|pair| element(0x30, &pair)).collect();
    element(0x64, &[element(4, b"cn=person,dc=test"), element(0x30, &attributes)].concat())
}

fn element(tag: u8, content: &[u8]) -> Vec<u8> {
    [&[tag, 0x82], &u16::try_from(content.len()).unwrap().to_be_bytes(), content].concat()
}

/// Reads the tag and the content of one BER element.
fn read(from: &mut impl Read) -> Option<(u8, Vec<u8>)> {
    let mut take = |count: usize| {
        let mut bytes = vec![0; count];
        from.read_exact(&mut bytes).ok().map(|()| bytes)
    };
    let head = take(2)?;
    let digits = if head[1] < 0x80 { vec![head[1]] } else { take((head[1] - 0x80).into())? };
    Some((head[0], take(digits.into_iter().fold(0, |length, digit| length * 256 + usize::from(digit)))?))
}
