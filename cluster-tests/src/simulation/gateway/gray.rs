//! A gateway with a low score. The scores themselves are left out: the play tells the node that all others are better.

use super::Play;

/// One offer in this many does not reach the successor.
const OFFER_LOST_ONCE_IN: usize = 4;

impl Play {
    /// Lowers the gateway's score for good, and returns its node.
    pub fn turn_gateway_gray(&mut self) -> u32 {
        let gray = self.await_writer();
        let others = self.processes.keys().copied().filter(|node| *node != gray).collect();
        self.processes.get_mut(&gray).expect("the writer runs").better = others;
        gray
    }

    /// Waits until the gateway stops writing, and returns the node that writes next.
    pub fn await_next_writer(&mut self) -> u32 {
        self.run_until("the end of the writes", |play| play.writer().is_none());
        self.await_writer()
    }

    /// Checks that `node` writes without a pause for this time.
    pub fn expect_writer(&mut self, node: u32, milliseconds: u64) {
        let end = self.world.now() + milliseconds;
        self.run_until("the time", |play| {
            assert_eq!(play.writer(), Some(node), "the gateway flaps");
            play.world.now() >= end
        });
    }

    /// Lets a gray gateway step down, after each step.
    pub(super) fn follow_scores(&mut self) {
        let Play { processes, world, remote, .. } = self;
        let offer = processes.iter_mut().find_map(|(node, process)| Some((*node, process.step_down_if_due(world, remote)?)));

        if let Some((gray, successor)) = offer
            && let Some(process) = self.processes.get_mut(&successor)
            && !self.world.net.once_in(OFFER_LOST_ONCE_IN)
        {
            process.hear_offer(gray);
        }
    }

    pub fn await_writer(&mut self) -> u32 {
        self.run_until("a gateway", |play| play.writer().is_some());
        self.writer().expect("a node writes")
    }
}
