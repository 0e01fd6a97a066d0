//! An application's backend whose every answer the test gives.

use std::io::Write;
use std::net::TcpStream;
use std::sync::mpsc::{Receiver, channel};

use serde_json::Value;

use crate::{STEP_LIMIT, net};

pub const SECRET: &str = "whsec_YSBzZWNyZXQgZm9yIHRlc3RzIG9ubHkgMDEyMw==";

pub struct MockBackend {
    pub url: String,
    posts: Receiver<Post>,
}

/// A request. Dropping it leaves the connection open, without an answer.
pub struct Post {
    pub head: String,
    pub body: String,
    pub stream: TcpStream,
}

impl MockBackend {
    pub fn start() -> MockBackend {
        let (sender, posts) = channel();
        let address = net::serve(move |stream| {
            loop {
                let request = net::read_message(&stream)?;
                let (head, body) = request.split_once("\r\n\r\n")?;
                sender.send(Post { head: head.to_owned(), body: body.to_owned(), stream: stream.try_clone().ok()? }).ok()?;
            }
        });
        MockBackend { url: format!("http://{address}/hook"), posts }
    }

    #[track_caller]
    pub fn receive(&self) -> Post {
        self.posts.recv_timeout(STEP_LIMIT).expect("a request to the backend")
    }
}

impl Post {
    pub fn json(&self) -> Value {
        serde_json::from_str(&self.body).unwrap()
    }

    pub fn header(&self, name: &str) -> &str {
        self.head.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(": ")).unwrap()
    }

    pub fn answer(self, status: u16, body: &str) -> Post {
        let response = format!("HTTP/1.1 {status} Status\r\nContent-Length: {}\r\n\r\n{body}", body.len());
        (&self.stream).write_all(response.as_bytes()).unwrap();
        self
    }
}
