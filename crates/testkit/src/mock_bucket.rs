//! An S3 server in memory, which lists as Google's does and fails on order. It also answers as a proxy.

use std::collections::{BTreeMap, VecDeque};
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard};

pub struct MockBucket {
    pub url: String,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
pub struct State {
    pub objects: BTreeMap<String, Vec<u8>>,
    /// What the next requests for files meet. Probes and listings pass.
    pub faults: VecDeque<Fault>,
    /// A request whose first line has this text gets 403.
    pub denied: Option<&'static str>,
    /// The first line of the last request for a file.
    pub last_request: String,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    Status(u16),
    /// The connection closes in the middle of the response.
    Cut,
}

impl MockBucket {
    pub fn start() -> MockBucket {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let mock = MockBucket { url: format!("http://{}", listener.local_addr().unwrap()), state: Arc::default() };
        let state = mock.state.clone();
        std::thread::spawn(move || listener.incoming().flatten().for_each(|tcp| _ = serve(&tcp, &state)));
        mock
    }

    /// Writes the keys into `dir`, and returns the settings for a node whose file of settings is there.
    pub fn settings(&self, dir: &Path) -> String {
        std::fs::write(dir.join("keys"), "FIRST secret").unwrap();
        format!("files_s3 = '{}'\nfiles_s3_bucket = 'bucket'\nfiles_s3_keys_file = 'keys'\n", self.url)
    }

    pub fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }
}

fn serve(mut tcp: &TcpStream, state: &Mutex<State>) -> io::Result<()> {
    let mut input = BufReader::new(tcp);
    let mut head = String::new();
    while input.read_line(&mut head)? > "\r\n".len() {}

    let mut body = vec![0; between(&head, "content-length: ", '\r').parse().unwrap_or(0)];
    input.read_exact(&mut body)?;

    let response = state.lock().unwrap().respond(&head, body);
    tcp.write_all(&response)
}

impl State {
    fn respond(&mut self, head: &str, body: Vec<u8>) -> Vec<u8> {
        let line = head.lines().next().unwrap_or_default();
        if self.denied.is_some_and(|text| line.contains(text)) {
            return response(403, b"<Error><Code>AccessDenied</Code></Error>");
        }
        if line.contains("list-type") || line.contains("/probe/") {
            return self.carry_out(head, body);
        }

        self.last_request = line.to_owned();
        match self.faults.pop_front() {
            None => self.carry_out(head, body),
            Some(Fault::Status(status)) => response(status, b""),
            Some(Fault::Cut) => {
                let whole = self.carry_out(head, body);
                whole[..whole.len() / 2].to_vec()
            }
        }
    }

    fn carry_out(&mut self, head: &str, body: Vec<u8>) -> Vec<u8> {
        let key = between(head, "/bucket/", '?');
        match head.split(' ').next() {
            Some("PUT") => _ = self.objects.insert(key.to_owned(), body),
            Some("DELETE") => _ = self.objects.remove(key),
            _ if key.is_empty() => return response(200, self.listing().as_bytes()),
            _ if !self.objects.contains_key(key) => return response(404, b"<Error><Code>NoSuchKey</Code></Error>"),
            _ => {
                let start: usize = between(head, "range: bytes=", '-').parse().unwrap();
                return response(206, &self.objects[key][start..]);
            }
        }
        response(200, b"")
    }

    fn listing(&self) -> String {
        let rows: String = self.objects.keys().map(|key| format!("<Contents><Key>{key}</Key></Contents>")).collect();
        format!(
            "<ListBucketResult xmlns='http://doc.s3.amazonaws.com/2006-03-01'><IsTruncated>false</IsTruncated>\
             <NextContinuationToken/>{rows}</ListBucketResult>"
        )
    }
}

fn response(status: u16, body: &[u8]) -> Vec<u8> {
    let head = format!("HTTP/1.1 {status} Mock\r\nConnection: close\r\nContent-Length: {}\r\n\r\n", body.len());
    [head.as_bytes(), body].concat()
}

fn between<'a>(text: &'a str, start: &str, end: char) -> &'a str {
    let (_, rest) = text.split_once(start).unwrap_or_default();
    rest.split(end).next().unwrap_or_default()
}
