//! The ways in which a call to a peer fails.

use std::time::Duration;

use conclave_raft::RaftNode;
use tonic::Code;

use super::LoopbackCluster;
use crate::membership::calls::{MetaClient, wire};
use crate::peer_calls::{CallError, call, call_all};

/// No reply takes longer, even on a slow machine.
const LIMIT: Duration = Duration::from_secs(20);

const STRANGER: u32 = 9;

/// The peer replies when it has applied this many entries of meta's log.
async fn nodes_after(raft: &RaftNode, node: u32, applied: u64, within: Duration) -> Result<wire::NodesReply, CallError> {
    let request = wire::NodesRequest { applied };
    call(raft, node, within, async move |channel| MetaClient::new(channel).nodes(request).await).await
}

fn code_of<T>(outcome: &Result<T, CallError>) -> Option<Code> {
    if let Err(CallError::Failed(status)) = outcome { Some(status.code()) } else { None }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_caller_can_tell_the_failures_of_a_call_apart() {
    let mut cluster = LoopbackCluster::running(3).await;
    let raft = cluster.node(1).raft().clone();
    assert_eq!(nodes_after(&raft, 2, 0, LIMIT).await.unwrap().last_node, 3);

    let unknown = nodes_after(&raft, STRANGER, 0, LIMIT).await;
    assert!(matches!(unknown, Err(CallError::UnknownPeer)), "{unknown:?}");

    let silent = nodes_after(&raft, 2, u64::MAX, Duration::from_millis(100)).await;
    assert!(matches!(silent, Err(CallError::TimedOut)), "{silent:?}");

    let malformed = wire::AskRequest { request: vec![0xff] };
    let refused = call(&raft, 2_u32, LIMIT, async move |channel| MetaClient::new(channel).ask(malformed).await).await;
    assert_eq!(code_of(&refused), Some(Code::InvalidArgument), "{refused:?}");

    cluster.end_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_call_to_several_nodes_has_an_outcome_for_each() {
    let mut cluster = LoopbackCluster::running(3).await;
    cluster.kill(3).await;

    let send = async |channel| MetaClient::new(channel).nodes(wire::NodesRequest::default()).await;
    let outcomes = call_all(cluster.node(1).raft(), &[3, STRANGER, 2], LIMIT, send).await;
    assert!(
        matches!(outcomes[..], [(3, Err(CallError::Failed(_))), (STRANGER, Err(CallError::UnknownPeer)), (2, Ok(_))]),
        "{outcomes:?}"
    );

    cluster.start(3).await;
    cluster.settled(&[1, 2, 3]).await;
    cluster.end_all().await;
}
