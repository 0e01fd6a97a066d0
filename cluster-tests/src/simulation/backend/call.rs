//! A call of the API, which a random node passes to the home through its edge.

use std::task::Poll;

use conclave_cluster::delivery::answer::HomeReply;
use conclave_cluster::delivery::request::RequestKind;

use super::Context;

#[derive(Clone, Copy)]
pub(super) struct Call {
    node: u32,
    process: Option<u64>,
    number: u64,
    pub since: u64,
}

impl Call {
    pub fn begin(kind: RequestKind, context: &mut Context<'_>) -> Call {
        let nodes = context.world.living();
        let node = *context.world.net.dice.pick(&nodes);
        let number = context.world.with_edge(node, |edge, net| edge.ask_own(kind, net));
        Call { node, process: context.process(node), number, since: context.world.now() }
    }

    /// A call has no timeout of its own: a node that lives must answer.
    pub fn poll(self, context: &mut Context<'_>) -> Poll<Option<HomeReply>> {
        if context.process(self.node) != self.process {
            return Poll::Ready(None);
        }

        let answer = context.world.with_edge(self.node, |edge, _| edge.own_answers.remove(&self.number));
        answer.map_or(Poll::Pending, Poll::Ready)
    }
}
