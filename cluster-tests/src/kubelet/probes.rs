//! The probes of a pod: what is asked, and when an answer counts.

use std::net::Ipv4Addr;
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::objects::{ContainerSpec, Probe};

/// The most bytes that are read of an answer.
const ANSWER_BYTES_MAX: u64 = 64 * 1024;

/// A probe of one pod, with what it has found so far.
pub struct Probing {
    address: (Ipv4Addr, u16),
    path: String,
    pub period: Duration,
    timeout: Duration,
    verdict: ProbeResult,
}

/// What the answers amount to. One success is enough, and failures count in a row.
pub struct ProbeResult {
    threshold: u32,
    failures: u32,
    pub is_good: bool,
}

impl ProbeResult {
    fn heard(&mut self, is_good: bool) {
        self.failures = if is_good { 0 } else { self.failures + 1 };
        self.is_good = is_good || (self.is_good && self.failures < self.threshold);
    }
}

impl Probing {
    /// `is_good`: what counts until the first verdict. Containers live, and are not ready, until a probe says otherwise.
    pub fn new(probe: &Probe, container: &ContainerSpec, address: Ipv4Addr, is_good: bool) -> Result<Probing, String> {
        Ok(Probing {
            address: (address, container.port(&probe.http_get.port)?),
            path: probe.http_get.path.clone(),
            period: Duration::from_secs(probe.period_seconds),
            timeout: Duration::from_secs(probe.timeout_seconds),
            verdict: ProbeResult { threshold: probe.failure_threshold, failures: 0, is_good },
        })
    }

    /// Asks once. Returns the verdict, and what this answer said.
    pub async fn ask(&mut self) -> (bool, String) {
        let answer =
            timeout(self.timeout, get(self.address, &self.path)).await.unwrap_or_else(|_| Err("no answer in time".to_owned()));
        self.verdict.heard(answer.is_ok());
        (self.verdict.is_good, answer.unwrap_or_else(|why| why))
    }
}

/// The body of a good answer. The error is the body of any other, or the reason why there is none.
pub async fn get(address: (Ipv4Addr, u16), path: &str) -> Result<String, String> {
    let mut stream = TcpStream::connect(address).await.map_err(|error| error.to_string())?;
    let question = format!("GET {path} HTTP/1.1\r\nHost: {}\r\nConnection: close\r\n\r\n", address.0);
    stream.write_all(question.as_bytes()).await.map_err(|error| error.to_string())?;
    let mut answer = String::new();
    stream.take(ANSWER_BYTES_MAX).read_to_string(&mut answer).await.map_err(|error| error.to_string())?;
    let status: Option<u16> = answer.split(' ').nth(1).and_then(|status| status.parse().ok());
    let body = answer.split_once("\r\n\r\n").map_or("", |(_, body)| body).trim().to_owned();
    if status.is_some_and(|status| (200..400).contains(&status)) { Ok(body) } else { Err(body) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failures_count_in_a_row() {
        let mut verdict = ProbeResult { threshold: 2, failures: 0, is_good: false };
        let mut heard = |answers: &[bool]| {
            answers.iter().for_each(|is_good| verdict.heard(*is_good));
            verdict.is_good
        };
        assert!(!heard(&[false]));
        assert!(heard(&[true]));
        assert!(heard(&[false, true, false]));
        assert!(!heard(&[false]));
    }
}
