//! Both sides of the node handshake, which runs after TLS and before HTTP/2.
//!
//! ```text
//!      dialler           listener
//!      Hello      ---->
//!                 <----  Answer: the listener's Hello, or a refusal
//!      Answer     ---->  HTTP/2 follows, if both sides accepted
//! ```
//!
//! The receiver of a `Hello` first checks the sender, and then itself against what the sender remembers of it.

use std::io;
use std::sync::Arc;

use rustls::pki_types::CertificateDer;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt as _};

use super::hello::{Absence, Expected, check, check_self, read_frame, write_frame};
use super::identity::says;
use super::local::Local;
use super::peer::Peer;
use super::peers::Peers;
use super::refusal::Refusal;
use super::socket::is_broken;
use super::{OlderPeers, Remembered};
use crate::NodeId;
use crate::node::held;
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
            Some(reason @ rustls::Error::InvalidCertificate(_)) => {
                return Self::Refused(format!(
                    "could not authenticate the peer: {reason}. Check its address, and that neither side runs on the volume of \
                     another node or cluster"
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
    peer: &Peer,
    stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
    shown: &[CertificateDer<'_>],
) -> Result<Remembered, Failure> {
    write_frame(stream, &local.hello(peer.node)).await?;
    let answer: Answer = read_frame(stream).await?;
    let hello = answered(local, peer, answer).await?;
    let hello = hello.ok_or_else(|| {
        Failure::Refused(Refusal::Malformed("the peer accepted the connection without identifying itself".to_owned()).to_string())
    })?;

    let expected = expected(local, &hello, Some(peer.node), None, shown);
    check_both(local, peer, stream, &hello, &expected).await?;

    match local.acquaintances.admit(&hello, expected).await {
        Ok(now) => {
            write_frame(stream, &Answer::default()).await?;
            Ok(now)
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
    let found = peers.find(node);
    let expected = expected(local, &hello, None, found.as_ref().err().copied(), shown);
    let peer = match found {
        Ok(peer) => peer,
        Err(absence) => {
            // A caller without the right certificate must not learn who is a member.
            let refusal = check(&hello, &expected).err().unwrap_or(absence.refusal(node));
            if let Refusal::NotAMember(stranger) = &refusal {
                local.strangers.send_replace(Some(*stranger));
            }
            return Err(refuse(stream, &refusal).await);
        }
    };
    check_both(local, &peer, stream, &hello, &expected).await?;

    write_frame(stream, &Answer { hello: Some(local.hello(node)), ..Answer::default() }).await?;
    answered(local, &peer, read_frame(stream).await?).await?;

    let now = local.acquaintances.admit(&hello, expected).await.map_err(|refusal| Failure::Refused(refusal.to_string()))?;
    Ok((peer, now))
}

/// Checks the peer, and then this node. If either fails, tells the peer and closes the stream. The order matters: only an
/// authenticated member may end this process.
async fn check_both(
    local: &Local,
    peer: &Peer,
    stream: &mut (impl AsyncWrite + Unpin),
    hello: &Hello,
    expected: &Expected<'_>,
) -> Result<(), Failure> {
    if let Err(refusal) = check(hello, expected) {
        if refusal.lost_data() {
            note_lost_data(local, peer, refusal.to_string()).await;
        }
        return Err(refuse(stream, &refusal).await);
    }

    if let Err(refusal) = check_version(local, hello) {
        return Err(refuse(stream, &refusal).await);
    }

    // A clone must neither replace the record of its original, nor end this process by what it remembers of other clones. The
    // refusal is not permanent, because a restarted peer looks the same until its old connection times out.
    if peer.is_connected_to_other_than(&hello.life) {
        return Err(refuse(stream, &Refusal::Duplicate(peer.node)).await);
    }

    let seen = hello.remembered.as_ref().and_then(Remembered::from_wire);
    if let Some(seen) = seen
        && let Err(refusal) = check_self(local.node, &local.life, local.acquaintances.synced(), &seen)
    {
        close_with(stream, &Answer { refusal: refusal.to_string(), speaker_lost_data: true, ..Answer::default() }).await;

        let reason = format!("node {} rejected this node: {refusal}", peer.node);
        local.set_unfit(&reason);
        return Err(Failure::Refused(reason));
    }
    Ok(())
}

fn check_version(local: &Local, hello: &Hello) -> Result<(), Refusal> {
    let node = NodeId(hello.node);
    let versions = held(&local.versions);
    if hello.level_min >= versions.level_min {
        return Ok(());
    }

    match &versions.older_peers {
        OlderPeers::Refuse(outdated) if outdated.contains(&node) => Err(Refusal::Outdated(node)),
        OlderPeers::Refuse(_) => Ok(()),
        OlderPeers::Fail(reason) => {
            local.set_unfit(&format!("node {node} runs an older version, and {reason}"));
            Err(Refusal::Older { node, us: local.node })
        }
    }
}

async fn note_lost_data(local: &Local, peer: &Peer, reason: String) {
    // While the real peer is connected, a stray copy of it costs the cluster nothing.
    if !peer.is_connected() {
        local.acquaintances.mark_refused(peer.node).await;
        peer.is_refused(reason);
    }
}

fn expected<'a>(
    local: &'a Local,
    hello: &Hello,
    dialled: Option<NodeId>,
    absent: Option<Absence>,
    shown: &[CertificateDer<'_>],
) -> Expected<'a> {
    let certified = shown.first().is_some_and(|certificate| says(certificate, &local.cluster, NodeId(hello.node)));
    let remembered = local.acquaintances.recall(NodeId(hello.node));
    Expected { cluster: &local.cluster, us: local.node, dialled, certified, absent, remembered }
}

/// Interprets the peer's answer to our `Hello`. If the peer rejects this node permanently, also stores the reason in
/// `local.unfit`, which marks this node as failed.
async fn answered(local: &Local, peer: &Peer, answer: Answer) -> Result<Option<Hello>, Failure> {
    if answer.refusal.is_empty() {
        return Ok(answer.hello);
    }

    if answer.speaker_lost_data {
        note_lost_data(local, peer, answer.refusal.clone()).await;
        return Err(Failure::Refused(answer.refusal));
    }

    let reason = format!("node {} rejected this node: {}", peer.node, answer.refusal);
    if answer.unfit {
        local.set_unfit(&reason);
    }
    Err(Failure::Refused(reason))
}

async fn refuse(stream: &mut (impl AsyncWrite + Unpin), refusal: &Refusal) -> Failure {
    close_with(stream, &Answer { refusal: refusal.to_string(), unfit: refusal.unfit(), ..Answer::default() }).await;
    Failure::Refused(refusal.to_string())
}

/// Sends a rejection to the peer, on a best-effort basis, and closes the stream.
async fn close_with(stream: &mut (impl AsyncWrite + Unpin), answer: &Answer) {
    if let Err(error) = write_frame(stream, answer).await {
        tracing::debug!(%error, "could not send the rejection to the peer");
    }
    let _ = stream.shutdown().await;
}
