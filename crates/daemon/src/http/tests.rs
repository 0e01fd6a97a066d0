use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::{Duration, Instant};

use conclave_testkit::STEP_LIMIT;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::time::{advance, timeout};
use tokio_util::sync::{CancellationToken, DropGuard};

use super::listener::{CONNECTION_MAX, CONNECTIONS_PER_ADDRESS_MAX, HEAD_BYTES_MAX, HEADERS_MAX, serve};
use super::*;

struct Watched {
    address: SocketAddr,
    ready: Arc<AtomicBool>,
    /// How often somebody has looked at the cluster.
    looks: Arc<AtomicU32>,
    _shutdown: DropGuard,
}

async fn watched() -> Watched {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let (ready, shutdown) = (Arc::new(AtomicBool::new(false)), CancellationToken::new());
    let (is_ready, looks) = (ready.clone(), Arc::new(AtomicU32::new(0)));
    let count = looks.clone();
    let answers = Answers {
        metrics: Arc::new(Metrics::new()),
        healthy: Box::new(|| Ok("ok".to_owned())),
        ready: Box::new(move || {
            if is_ready.load(Ordering::SeqCst) { Ok("ok".to_owned()) } else { Err("shard 3 has no home".to_owned()) }
        }),
        board: Board::new(Box::new(move || {
            let number = count.fetch_add(1, Ordering::SeqCst);
            let can_stop = Err(format!("node 1 cannot be stopped now: look {number}"));
            Box::pin(async move { BoardSnapshot { json: format!("{{\"look\":{number}}}").into(), can_stop } })
        })),
    };
    tokio::spawn(serve(listener, Arc::new(answers), shutdown.clone()));
    Watched { address, ready, looks, _shutdown: shutdown.drop_guard() }
}

impl Watched {
    /// The whole answer to these bytes, without the date.
    async fn said(&self, bytes: &[u8]) -> String {
        let mut stream = TcpStream::connect(self.address).await.unwrap();
        stream.write_all(bytes).await.unwrap();
        let mut answer = Vec::new();
        // The server may close the connection before it has read everything. Its answer before that counts.
        let _ = stream.read_to_end(&mut answer).await;
        let answer = String::from_utf8(answer).unwrap().replace('\r', "");
        answer.lines().filter(|line| !line.starts_with("date: ")).map(|line| format!("{line}\n")).collect()
    }

    async fn ask(&self, request: &str) -> String {
        self.said(format!("{request} HTTP/1.1\r\nHost: localhost\r\n\r\n").as_bytes()).await
    }
}

/// A whole plain-text response. `headers` are those beyond the usual ones.
fn plain(status: &str, headers: &str, length: usize, body: &str) -> String {
    let usual = "content-type: text/plain; charset=utf-8\ncache-control: no-store\n";
    format!("HTTP/1.1 {status}\n{usual}{headers}connection: close\ncontent-length: {length}\n\n{body}")
}

#[tokio::test]
async fn health_and_readiness_are_told_with_the_reason() {
    let watched = watched().await;
    assert_eq!(watched.ask("GET /healthz").await, plain("200 OK", "", 3, "ok\n"));
    assert_eq!(watched.ask("GET /readyz").await, plain("503 Service Unavailable", "", 20, "shard 3 has no home\n"));
    watched.ready.store(true, Ordering::SeqCst);
    assert_eq!(watched.ask("GET /readyz?verbose").await, plain("200 OK", "", 3, "ok\n"));
    assert_eq!(watched.ask("HEAD /readyz").await, plain("200 OK", "", 3, ""));
}

#[tokio::test]
async fn metrics_are_text_that_prometheus_reads() {
    let watched = watched().await;
    let said = watched.ask("GET /metrics").await;
    assert!(said.starts_with("HTTP/1.1 200 OK\n"), "{said}");
    assert!(said.contains("\ncontent-type: text/plain; version=0.0.4; charset=utf-8\n"), "{said}");
    assert!(said.contains("\nconclave_sessions 0\n") && !said.contains("# EOF"), "{said}");
    assert!(said.contains("\n# TYPE conclave_commits_total counter\nconclave_commits_total 0\n"), "{said}");
    assert!(said.contains("\n# TYPE conclave_build_info gauge\nconclave_build_info{version="), "{said}");
    let kinds = said.lines().filter_map(|line| line.strip_prefix("# TYPE ")?.split(' ').nth(1));
    assert!(kinds.into_iter().all(|kind| ["counter", "gauge", "histogram"].contains(&kind)), "{said}");

    let accept = "application/openmetrics-text;version=1.0.0,text/plain;version=0.0.4;q=0.5,*/*;q=0.1";
    let said = watched.said(format!("GET /metrics HTTP/1.1\r\nHost: localhost\r\nAccept: {accept}\r\n\r\n").as_bytes()).await;
    assert!(said.contains("\ncontent-type: application/openmetrics-text; version=1.0.0; charset=utf-8\n"), "{said}");
    assert!(said.contains("\nconclave_sessions 0\n") && said.ends_with("# EOF\n"), "{said}");
}

#[tokio::test]
async fn many_viewers_cost_one_look_a_second() {
    let watched = watched().await;
    let start = Instant::now();
    let all = futures_util::future::join_all((0..20).map(|_| watched.ask("GET /status.json"))).await;
    let word = watched.ask("GET /can-stop").await;
    if start.elapsed() < Duration::from_secs(1) {
        assert_eq!(watched.looks.load(Ordering::SeqCst), 1);
        assert!(all.iter().all(|said| said.ends_with("\n{\"look\":0}\n")), "{all:?}");
    }
    assert!(word.starts_with("HTTP/1.1 409 Conflict\n"), "{word}");
    assert!(word.contains("\nnode 1 cannot be stopped now: look "), "{word}");
}

#[tokio::test]
async fn the_page_for_people_may_load_nothing_from_elsewhere() {
    let said = watched().await.ask("GET /").await;
    assert!(said.starts_with("HTTP/1.1 200 OK\n"), "{said}");
    assert!(said.contains("\ncontent-security-policy: default-src 'none'; connect-src 'self'; "), "{said}");
    assert!(said.ends_with("</html>\n"), "{said}");
}

#[tokio::test]
async fn anything_else_is_refused() {
    let watched = watched().await;
    let body = "unknown path; valid paths are /, /status.json, /can-stop, /metrics, /healthz, /readyz\n";
    assert_eq!(watched.ask("GET /rooms").await, plain("404 Not Found", "", 86, body));
    let body = "method not allowed; use GET or HEAD\n";
    assert_eq!(watched.ask("POST /metrics").await, plain("405 Method Not Allowed", "allow: GET, HEAD\n", 36, body));
    let head = format!("GET /healthz HTTP/1.1\r\nHost: localhost\r\nX: {}\r\n\r\n", "x".repeat(2 * HEAD_BYTES_MAX));
    assert!(watched.said(head.as_bytes()).await.starts_with("HTTP/1.1 431 "));
    let fields = "X: x\r\n".repeat(HEADERS_MAX + 1);
    assert!(watched.said(format!("GET /healthz HTTP/1.1\r\n{fields}\r\n").as_bytes()).await.starts_with("HTTP/1.1 431 "));
    assert!(watched.said(b"\x16\x03\x01 no http \r\n\r\n").await.starts_with("HTTP/1.1 400 "));
}

#[tokio::test(start_paused = true)]
async fn one_that_says_nothing_does_not_keep_its_place() {
    // While a blocking task runs, a wait for a socket does not advance the paused clock.
    let (_running, ended) = std::sync::mpsc::channel::<()>();
    tokio::task::spawn_blocking(move || ended.recv_timeout(STEP_LIMIT));

    let watched = watched().await;
    let start = tokio::time::Instant::now();
    let mut silent = Vec::new();
    for _ in 0..CONNECTIONS_PER_ADDRESS_MAX {
        silent.push(TcpStream::connect(watched.address).await.unwrap());
    }
    let request = b"GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n";
    let elsewhere = TcpSocket::new_v4().unwrap();
    elsewhere.bind("127.0.0.2:0".parse().unwrap()).unwrap();
    let mut elsewhere = elsewhere.connect(watched.address).await.unwrap();
    elsewhere.write_all(request).await.unwrap();
    let mut answer = String::new();
    elsewhere.read_to_string(&mut answer).await.unwrap();
    assert!(answer.ends_with("ok\n") && start.elapsed() < CONNECTION_MAX, "another address is answered at once: {answer}");

    let moment = Duration::from_millis(10);
    advance(CONNECTION_MAX - moment).await;
    assert!(!watched.said(request).await.ends_with("\nok\n"));

    advance(2 * moment).await;
    for mut stream in silent {
        timeout(moment, stream.read_to_end(&mut Vec::new())).await.expect("the server closes a silent connection").unwrap();
    }
    assert!(watched.said(request).await.ends_with("\nok\n"));
}
