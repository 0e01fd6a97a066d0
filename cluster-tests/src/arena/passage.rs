//! How bytes pass in one direction.

use std::time::Duration;

use crate::dice::Dice;

/// The shortest that Linux has.
const RETRANSMISSION_TIMEOUT: Duration = Duration::from_millis(200);

/// A packet is lost at most this often, so that no connection stalls for long after the end of a fault.
const LOSSES_MAX: u32 = 5;

/// What a direction does with bytes. It never alters them, and never drops some of them. TCP sends lost packets again, so a loss
/// takes time, or ends the connection.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Passage {
    /// Nothing arrives, and nothing closes. Bytes that are sent meanwhile arrive when this is over.
    pub held: bool,
    /// Open connections are reset, and so are new ones.
    pub closed: bool,
    /// All bytes arrive this much later.
    pub delay: Duration,
    /// A random time up to this is added to the delay. The bytes stay in their order.
    pub jitter: Duration,
    /// The most bytes that pass in a second; 0 is no limit.
    pub bytes_per_second: u32,
    /// The share of packets that TCP has to send again.
    pub loss_percent: u32,
}

impl Passage {
    pub fn held() -> Passage {
        Passage { held: true, ..Passage::default() }
    }

    pub fn closed() -> Passage {
        Passage { closed: true, ..Passage::default() }
    }

    /// Bytes arrive late, by a time between `least` and `most`.
    pub fn late(least: Duration, most: Duration) -> Passage {
        Passage { delay: least, jitter: most.saturating_sub(least), ..Passage::default() }
    }

    pub fn slow(bytes_per_second: u32) -> Passage {
        Passage { bytes_per_second, ..Passage::default() }
    }

    pub fn lossy(loss_percent: u32) -> Passage {
        Passage { loss_percent, ..Passage::default() }
    }

    /// How long a packet waits for its retransmissions. Each further loss doubles the timeout (RFC 6298 §5.5).
    pub(super) fn retransmission_delay(self, dice: &mut Dice) -> Duration {
        let is_lost = |_: &u32| self.loss_percent > 0 && dice.below(100) < self.loss_percent;
        (0..LOSSES_MAX).take_while(is_lost).map(|earlier| RETRANSMISSION_TIMEOUT * 2_u32.pow(earlier)).sum()
    }

    /// Both passages at the same time: in each respect, the worse of the two.
    pub fn and(self, other: Passage) -> Passage {
        let limits = [self.bytes_per_second, other.bytes_per_second];
        Passage {
            held: self.held || other.held,
            closed: self.closed || other.closed,
            delay: self.delay.max(other.delay),
            jitter: self.jitter.max(other.jitter),
            bytes_per_second: limits.into_iter().filter(|limit| *limit > 0).min().unwrap_or(0),
            loss_percent: self.loss_percent.max(other.loss_percent),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lost_packets_wait_for_timeouts_that_double() {
        let mut dice = Dice::new(1);
        let delays: Vec<u128> = (0..1000).map(|_| Passage::lossy(20).retransmission_delay(&mut dice).as_millis()).collect();

        assert!((150..250).contains(&delays.iter().filter(|delay| **delay > 0).count()));
        assert!(delays.iter().all(|delay| [0, 200, 600, 1400, 3000, 6200].contains(delay)));
        assert_eq!(Passage::default().retransmission_delay(&mut dice), Duration::ZERO);
    }

    #[test]
    fn two_passages_are_as_bad_as_the_worse_of_each() {
        let (short, long) = (Duration::from_millis(10), Duration::from_millis(30));
        let both = Passage::late(short, long).and(Passage::slow(500)).and(Passage::slow(100)).and(Passage::held());
        let worst = Passage { held: true, delay: short, jitter: Duration::from_millis(20), ..Passage::slow(100) };
        assert_eq!(both, worst);
        assert_eq!(Passage::default().and(both), both);
    }
}
