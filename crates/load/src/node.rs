//! Access to a running node, whether `conclave dev` or a site has started it.

use std::net::SocketAddr;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::Result;
use crate::client::ANSWER_MAX;

/// Returns the whole HTTP response, with its head.
pub async fn get(address: SocketAddr, path: &str) -> Result<String> {
    get_with(address, path, "").await
}

/// The same with further header `fields`. Each ends with a line break.
pub async fn get_with(address: SocketAddr, path: &str, fields: &str) -> Result<String> {
    let mut tcp = TcpStream::connect(address).await?;
    tcp.write_all(format!("GET {path} HTTP/1.0\r\nHost: localhost\r\n{fields}\r\n").as_bytes()).await?;

    let mut response = String::new();
    timeout(ANSWER_MAX, tcp.read_to_string(&mut response)).await??;
    Ok(response)
}
