//! The backend's HTTP server, which answers `join.requested` and `message.requested`.

use std::io;

use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};

use super::BackendContext;
use crate::dice::Dice;
use crate::judge::{BackendAnswer, BackendEvent, Payload};
use crate::traffic::cast::{ACCOUNTS, bare};

/// The longest stall. A home gives up after 2 s, so two thirds of the late answers still count.
const STALL_MS_MAX: u64 = 3000;

/// The backend fails for one of this many accounts. The others must not notice that, and I20 judges all their messages.
const UNLUCKY_EVERY: usize = 3;

/// More than the 4 KiB that a home reads of an answer.
const OVERSIZED_BYTES: usize = 5000;

const YES: &str = r#"{"allow": true, "unknown": 1}"#;
const NO: &str = r#"{"allow": false, "reason": "<not> & 'now'"}"#;

/// Serves until the runtime ends.
pub(crate) async fn serve(listener: TcpListener, context: BackendContext) {
    let mut dice = Dice::new(context.seed);
    while let Ok((socket, _)) = listener.accept().await {
        tokio::spawn(serve_connection(BufReader::new(socket), context.clone(), Dice::new(dice.throw())));
    }
}

async fn serve_connection(mut socket: BufReader<TcpStream>, context: BackendContext, mut dice: Dice) -> io::Result<()> {
    loop {
        let question = read_question(&mut socket).await?;
        if question.kind == "backend.checked" {
            socket.write_all(response("200 OK", "").as_bytes()).await?;
            continue;
        }

        let since = context.now();
        let answer = choose(&context, &question, &mut dice);
        match answer {
            BackendAnswer::Late => context.stall(dice.below(STALL_MS_MAX)).await,
            BackendAnswer::Silence => context.stall(STALL_MS_MAX).await,
            BackendAnswer::Yes | BackendAnswer::No | BackendAnswer::Nonsense => {}
        }

        context.record(0, BackendEvent::Answered { question, since, answer });
        let text = match answer {
            BackendAnswer::Yes | BackendAnswer::Late => response("200 OK", YES),
            BackendAnswer::No => response("200 OK", NO),
            BackendAnswer::Nonsense => nonsense(&mut dice),
            BackendAnswer::Silence => return Ok(()),
        };
        socket.write_all(text.as_bytes()).await?;
    }
}

/// Fails at the end of the connection.
async fn read_question(socket: &mut BufReader<TcpStream>) -> io::Result<Payload> {
    let mut head = String::new();
    while socket.read_line(&mut head).await? > "\r\n".len() {}

    let length = head.to_lowercase().lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
    let mut body = vec![0; length.unwrap_or(0)];
    socket.read_exact(&mut body).await?;
    Ok(serde_json::from_slice(&body)?)
}

fn choose(context: &BackendContext, question: &Payload, dice: &mut Dice) -> BackendAnswer {
    if !context.may_fail() {
        return BackendAnswer::Yes;
    }

    let mut unlucky = ACCOUNTS.iter().skip(context.seed as usize % UNLUCKY_EVERY).step_by(UNLUCKY_EVERY);
    let is_unlucky = unlucky.any(|account| question.data["jid"] == bare(account));
    match dice.below(100) {
        0..15 => BackendAnswer::No,
        15..25 if is_unlucky => BackendAnswer::Late,
        25..35 if is_unlucky => BackendAnswer::Nonsense,
        35..43 if is_unlucky => BackendAnswer::Silence,
        _ => BackendAnswer::Yes,
    }
}

/// An answer that a careless home would take for a yes.
fn nonsense(dice: &mut Dice) -> String {
    match dice.below(7) {
        0 => response("500 Internal Server Error", YES),
        1 => response("202 Accepted", YES),
        2 => response("200 OK", r#"{"allow": "true"}"#),
        3 => response("200 OK", r#"{"allow": true"#),
        4 => response("200 OK", "{}"),
        5 => response("200 OK", &format!("{YES:OVERSIZED_BYTES$}")),
        _ => format!("{YES}\r\n\r\n"),
    }
}

fn response(status: &str, body: &str) -> String {
    format!("HTTP/1.1 {status}\r\nContent-Type: application/json\r\nContent-Length: {}\r\n\r\n{body}", body.len())
}
