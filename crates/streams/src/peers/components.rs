//! Authenticates a component that has connected (XEP-0114), and hands its stream to the gateway.

use std::sync::Arc;

use conclave_node::seed;
use conclave_node::tasks;
use conclave_xmpp::StreamCondition;
use conclave_xmpp::component::FromComponent;
use conclave_xmpp::peer::End;
use tokio::time::timeout;

use super::connection::{Accepted, RemoteConnection};
use super::ends::{Direction, EndReport};
use super::{Listener, RemoteStream, Streams};

pub(super) async fn admit(streams: Arc<Streams>, Accepted { address, io, permits, leaving }: Accepted) {
    let transport = &streams.transport;
    let secrets = transport.policy.borrow().components();
    let mut connection =
        RemoteConnection::new(io, FromComponent::begin(transport.domains(), secrets.clone(), seed::fresh(), transport.limits()));
    let late =
        |_| Err(End::ours(StreamCondition::ConnectionTimeout, "the handshake took too long (`unauthenticated_seconds_max`)"));
    let domain = match timeout(transport.proof_max(), connection.proven()).await.unwrap_or_else(late) {
        Ok(domain) => domain,
        Err(end) => {
            // Health checks of load balancers just connect and close.
            if end.error().is_some() {
                transport.note_refusal(Listener::Component, address, &end);
            }
            return connection.close(&end).await;
        }
    };
    let listed = domain.clone();
    let revoked = transport.revoked(move |policy| policy.components().get(&listed) == secrets.get(&listed));
    let (mut stream, reading) = RemoteStream::split(connection, streams.gate.clone(), revoked, permits);
    stream.leaving = leaving;
    if let Some(receiver) = streams.gate.receiver() {
        stream.report_end(EndReport::new(&streams.gate, &domain, Direction::Incoming));
        receiver.component(domain, stream);
        tasks::spawn(reading);
    }
}
