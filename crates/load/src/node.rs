//! Access to a running node, whether `conclave dev` or a site has started it.

use std::net::SocketAddr;
use std::path::Path;
use std::process::Stdio;

use rustix::process::{Pid, Signal, kill_process};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::process::{Child, Command};
use tokio::time::timeout;

use crate::Result;
use crate::client::ANSWER_MAX;

/// A command for the node whose data is in `dir`.
pub fn admin_command(program: &Path, dir: &Path, arguments: &[&str]) -> Command {
    let mut command = Command::new(program);
    command.args(arguments).arg("--dir").arg(dir);
    command.stdin(Stdio::null()).kill_on_drop(true);
    command
}

/// Runs an [`admin_command`], and returns its output.
pub async fn run_admin_command(program: &Path, dir: &Path, arguments: &[&str]) -> Result<Vec<u8>> {
    let output = admin_command(program, dir, arguments).output().await?;
    if !output.status.success() {
        let stdout = String::from_utf8_lossy(&output.stdout);
        let stderr = String::from_utf8_lossy(&output.stderr);
        return Err(format!("conclave {}: {stdout}{stderr}", arguments.join(" ")).into());
    }
    Ok(output.stdout)
}

/// Sends SIGTERM, unless the process has already been reaped.
pub fn terminate(child: &Child) -> Result<()> {
    if let Some(pid) = child.id().and_then(|pid| Pid::from_raw(pid as i32)) {
        kill_process(pid, Signal::TERM)?;
    }
    Ok(())
}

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
