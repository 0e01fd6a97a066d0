//! The transport between edges and homes. They exchange the same messages within a node as over gRPC (`proto/delivery.proto`).

pub(crate) mod announcements;
pub mod bytes_codec;
pub mod edge_end;
pub mod replica_end;

/// The maximum number of messages in flight to one edge. It exceeds what a ring replays to an edge, so each replay fits.
/// If an edge reads too slowly, its stream ends. The edge then subscribes again, and is sent what it missed.
pub const SUBSCRIBED_MAX: usize = 20_000;

/// The calling node, as authenticated by its connection.
pub(crate) fn caller<T>(request: &tonic::Request<T>) -> Result<u32, tonic::Status> {
    let node = request.extensions().get::<conclave_raft::Caller>().and_then(|caller| u32::try_from(caller.node.0).ok());
    node.ok_or_else(|| tonic::Status::unauthenticated("the caller is not a cluster node"))
}
