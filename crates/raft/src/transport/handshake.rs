//! Both sides of the node handshake, which runs after TLS and before HTTP/2.
//!
//! ```text
//!      dialler           listener
//!      Hello      ---->
//!                 <----  Answer: the listener's Hello, or a refusal
//!      Answer     ---->  HTTP/2 follows, if both sides accepted
//! ```

use std::io;
use std::sync::Arc;

use rustls::pki_types::CertificateDer;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt as _};

use super::Remembered;
use super::hello::{Absence, Expected, read_frame, write_frame};
use super::identity::says;
use super::local::Local;
use super::peer::Peer;
use super::peers::Peers;
use super::refusal::Refusal;
use super::socket::is_broken;
use crate::NodeId;
use crate::wire::{Answer, Hello};

/// Why a connection attempt failed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Failure {
    /// Nothing listens at the address (`ECONNREFUSED`).
    NobodyThere(String),
    /// The connection was closed or reset during the handshake.
    Broke(String),
    /// One side rejected the other.
    Refused(String),
    Other(String),
}

impl Failure {
    pub fn text(&self) -> &str {
        let (Self::NobodyThere(text) | Self::Broke(text) | Self::Refused(text) | Self::Other(text)) = self;
        text
    }
}

impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Self {
        match error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>()) {
            // In TLS 1.3, the client learns that its certificate was rejected only after its own handshake has completed.
            Some(rustls::Error::AlertReceived(alert)) => {
                return Self::Refused(format!(
                    "the peer rejected this node's certificate, or is not a Conclave node (TLS alert {alert:?}): check \
                     that both certificates are valid and from the same CA"
                ));
            }
            Some(reason) => return Self::Refused(format!("could not authenticate the peer: {reason}")),
            None => {}
        }
        if is_broken(&error) {
            return Self::Broke(format!("the connection was lost during the handshake: {error}"));
        }
        match error.kind() {
            io::ErrorKind::InvalidData => Self::Refused(Refusal::Malformed(error.to_string()).to_string()),
            _ => Self::Other(format!("the handshake failed: {error}")),
        }
    }
}

/// Runs the dialling side of the handshake.
pub(super) async fn greet(
    local: &Local,
    node: NodeId,
    stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
    shown: &[CertificateDer<'_>],
) -> Result<Remembered, Failure> {
    write_frame(stream, &local.hello(node)).await?;
    let answer: Answer = read_frame(stream).await?;
    let hello = answered(local, node, answer)?;
    let hello = hello.ok_or_else(|| {
        Failure::Refused(Refusal::Malformed("the peer accepted the connection without identifying itself".to_owned()).to_string())
    })?;
    match local.acquaintances.admit(&hello, expected(local, &hello, Some(node), None, shown)).await {
        Ok(peer) => {
            write_frame(stream, &Answer::default()).await?;
            Ok(peer)
        }
        Err(refusal) => Err(refuse(stream, &refusal).await),
    }
}

/// Runs the listening side of the handshake, and returns the authenticated peer.
pub(super) async fn answer(
    local: &Local,
    peers: &Peers,
    stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
    shown: &[CertificateDer<'_>],
) -> Result<(Arc<Peer>, Remembered), Failure> {
    let hello: Hello = match read_frame(stream).await {
        Err(error) if error.kind() == io::ErrorKind::InvalidData => {
            return Err(refuse(stream, &Refusal::Malformed(error.to_string())).await);
        }
        read => read?,
    };
    if local.stop.is_cancelled() {
        return Err(refuse(stream, &Refusal::Stopping(local.node)).await);
    }
    let node = NodeId(hello.node);
    let peer = peers.find(node);
    let absent = peer.as_ref().err().copied();
    let admitted = local.acquaintances.admit(&hello, expected(local, &hello, None, absent, shown)).await;
    let (peer, now) = match (peer, admitted) {
        (Ok(peer), Ok(now)) => (peer, now),
        (Err(absence), Ok(_)) => return Err(refuse(stream, &absence.refusal(node)).await),
        (peer, Err(refusal)) => {
            if let Some(peer) = peer.ok().filter(|_| refusal.unfit()) {
                peer.is_refused(refusal.to_string());
            }
            if let Refusal::NotAMember(stranger) = &refusal {
                local.strangers.send_replace(Some(*stranger));
            }
            return Err(refuse(stream, &refusal).await);
        }
    };
    write_frame(stream, &Answer { hello: Some(local.hello(node)), ..Answer::default() }).await?;
    answered(local, node, read_frame(stream).await?)?;
    Ok((peer, now))
}

fn expected<'a>(
    local: &'a Local,
    hello: &Hello,
    dialled: Option<NodeId>,
    absent: Option<Absence>,
    shown: &[CertificateDer<'_>],
) -> Expected<'a> {
    let certified = shown.first().is_some_and(|certificate| says(certificate, &local.cluster, NodeId(hello.node)));
    Expected { cluster: &local.cluster, us: local.node, dialled, certified, absent, remembered: None }
}

/// Interprets the peer's answer to our `Hello`. If the peer rejects this node permanently, also stores the reason in
/// `local.unfit`, which marks this node as failed.
fn answered(local: &Local, node: NodeId, answer: Answer) -> Result<Option<Hello>, Failure> {
    if answer.refusal.is_empty() {
        return Ok(answer.hello);
    }
    let reason = format!("node {node} rejected this node: {}", answer.refusal);
    if answer.unfit {
        local.unfit.send_if_modified(|unfit| unfit.is_none() && unfit.replace(reason.clone()).is_none());
    }
    Err(Failure::Refused(reason))
}

/// Sends the reason for a rejection to the peer, on a best-effort basis, and closes the stream.
async fn refuse(stream: &mut (impl AsyncWrite + Unpin), refusal: &Refusal) -> Failure {
    let answer = Answer { refusal: refusal.to_string(), hello: None, unfit: refusal.unfit() };
    if let Err(error) = write_frame(stream, &answer).await {
        tracing::debug!(%error, "could not send the rejection to the peer");
    }
    let _ = stream.shutdown().await;
    Failure::Refused(refusal.to_string())
}
