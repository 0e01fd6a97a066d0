//! Guessed passwords. Linux lets a client choose any address in 127.0.0.0/8.

#![cfg(target_os = "linux")]

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Instant;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use socket2::{Domain, Socket, Type};

use crate::common::{DevServer, HEADER, LIMIT};

/// Sends a password from 127.0.0.2, and ends the stream without waiting for the answer.
fn guess(server: &DevServer, name: &str) -> TcpStream {
    let socket = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
    socket.bind(&SocketAddr::from(([127, 0, 0, 2], 0)).into()).unwrap();
    socket.connect(&server.c2s.into()).unwrap();
    socket.set_read_timeout(Some(LIMIT)).unwrap();
    let content = STANDARD.encode(format!("\0{name}\0wrong"));
    let auth = format!("<auth xmlns='urn:ietf:params:xml:ns:xmpp-sasl' mechanism='PLAIN'>{content}</auth>");
    let mut tcp = TcpStream::from(socket);
    tcp.write_all(format!("{}{auth}</stream:stream>", *HEADER).as_bytes()).unwrap();
    tcp
}

fn answer(mut tcp: TcpStream) -> String {
    let mut answer = String::new();
    tcp.read_to_string(&mut answer).unwrap();
    answer
}

fn assert_counted(server: &DevServer, failures: usize) {
    let metrics = server.metrics();
    assert!(metrics.contains(&format!("\nconclave_login_failures_total {failures}\n")), "{metrics}");
}

#[test]
fn each_failure_is_logged_and_counted_and_a_name_forges_nothing() {
    let server = DevServer::start_with(&[("CONCLAVE_LOG", "info")]);
    let rows = [
        ("user", "user@localhost"),
        ("user", "user@localhost"),
        ("Nobody", "nobody@localhost"),
        ("address=192.0.2.1", "address=192.0.2.1@localhost"),
        ("x\"\nlogin failed address=192.0.2.1 ", ""),
        (&"x".repeat(1000), ""),
    ];
    for (name, _) in rows {
        assert!(answer(guess(&server, name)).contains("<not-authorized/>"), "{name}");
    }
    server.log_in("user");
    assert_counted(&server, rows.len());
    let said = server.dev.said();
    let lines: Vec<_> = said.lines().filter(|line| line.contains("login failed")).collect();
    assert_eq!(lines.len(), rows.len(), "{said}");
    for (line, (_, account)) in lines.iter().zip(rows) {
        // The filter in `deploy/fail2ban` depends on these words.
        let expected = format!(" INFO conclave_streams::logins: login failed address=127.0.0.2 account=\"{account}\" ");
        assert!(line.contains(&expected), "{line}");
    }
}

#[test]
fn parallel_guesses_are_held_to_the_rate_and_the_owner_logs_in() {
    let server =
        DevServer::start_with(&[("CONCLAVE_LOGIN_FAILURES_PER_MINUTE", "120"), ("CONCLAVE_PASSWORD_ITERATIONS", "4096")]);
    let start = Instant::now();
    let guesses: Vec<_> = (0..200).map(|_| guess(&server, "user")).collect();
    server.bind("user", "owner");
    let (told, refused): (Vec<_>, Vec<_>) = guesses.into_iter().map(answer).partition(|said| said.contains("<not-authorized/>"));
    let allowed = 120 + 2 * (start.elapsed().as_secs() as usize + 1);
    assert!((120..=allowed).contains(&told.len()), "{} guesses were answered", told.len());
    assert!(refused.iter().all(|said| said.contains("<temporary-auth-failure/>")), "{refused:?}");
    assert_counted(&server, told.len());
}
