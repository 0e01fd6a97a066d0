//! Plain text over blocking sockets.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::time::Duration;

/// Sends an HTTP request line with its headers. Returns the whole response. Without a `timeout`, a read may block forever.
pub fn request(address: impl ToSocketAddrs, head: &str, timeout: Option<Duration>) -> String {
    try_request(address, head, timeout).unwrap()
}

fn try_request(address: impl ToSocketAddrs, head: &str, timeout: Option<Duration>) -> io::Result<String> {
    let mut stream = TcpStream::connect(address)?;
    stream.set_read_timeout(timeout)?;
    stream.write_all(format!("{head}\r\n").as_bytes())?;
    io::read_to_string(stream)
}

pub fn get(address: impl ToSocketAddrs, path: &str, timeout: Option<Duration>) -> String {
    try_get(address, path, timeout).unwrap()
}

/// Like [`get`], for a node that may be down.
pub fn try_get(address: impl ToSocketAddrs, path: &str, timeout: Option<Duration>) -> io::Result<String> {
    try_request(address, &format!("GET {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n"), timeout)
}

/// Reads the head and the body of an HTTP request or response, if no further one is under way. `None` if the connection ends.
pub fn read_message(stream: &TcpStream) -> Option<String> {
    let mut reader = BufReader::new(stream);
    let mut message = String::new();
    while reader.read_line(&mut message).ok()? > "\r\n".len() {}

    let length = message.lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
    reader.take(length.unwrap_or(0)).read_to_string(&mut message).ok()?;
    (!message.is_empty()).then_some(message)
}

/// Sends `say`, and reads until `hear` has arrived. Returns all that it has read.
#[track_caller]
pub fn talk(stream: &mut (impl Read + Write), say: &str, hear: &str) -> String {
    stream.write_all(say.as_bytes()).unwrap();
    let (mut heard, mut buffer) = (String::new(), [0; 4096]);
    while !heard.contains(hear) {
        let length = stream.read(&mut buffer).unwrap_or_else(|error| panic!("\"{hear}\" did not come, but: {heard}\n{error}"));
        assert!(length > 0, "\"{hear}\" did not come, but: {heard}");
        heard.push_str(&String::from_utf8_lossy(&buffer[..length]));
    }
    heard
}

/// Serves each connection to a free loopback port in a thread of its own, until the process ends.
pub(crate) fn serve(answer: impl Fn(TcpStream) -> Option<()> + Clone + Send + 'static) -> std::net::SocketAddr {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    std::thread::spawn(move || {
        for (stream, answer) in listener.incoming().flatten().zip(std::iter::repeat(answer)) {
            std::thread::spawn(move || answer(stream));
        }
    });
    address
}
