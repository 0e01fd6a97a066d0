//! One fault, from its choice to its end.

use std::collections::BTreeSet;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use super::class::Class;
use crate::arena::Arena;
use crate::arena::flow::lock;
use crate::judge::Event;
use crate::traffic::recorder::Recorder;

/// The name of the injector's session in the history.
pub(super) const SESSION: &str = "injector";

/// The surroundings of a fault.
#[derive(Clone, Copy)]
pub(super) struct Scene<'a> {
    pub arena: &'a Arena,
    /// Bare JIDs of the rooms in which something happens.
    pub rooms: &'a [String],
    /// The nodes that faults must spare, with the wires between them.
    pub spared: &'a [u32],
    /// The nodes that other faults hold.
    pub claims: &'a Claims,
    pub recorder: &'a Recorder,
}

impl Scene<'_> {
    /// If the class is an outage, tells the judge that it has lasted from `since` until now.
    pub fn record_outage(&self, class: Class, fault: &dyn Fault, since: Instant) {
        let Some(recovery) = class.recovery() else { return };
        let event = Event::Outage {
            since: self.recorder.time_of(since),
            recovered_by: self.recorder.time_of(since + recovery),
            // Both ends of a cut link are sound.
            faulty: if class == Class::CutLink { Vec::new() } else { fault.held() },
            lost_shards: fault.lost_shards(),
        };
        self.recorder.record(SESSION, fault.node(), "", event);
    }
}

/// How long a node may take until it serves again. A node that starts while wires are cut waits until they are whole, and the
/// machine may have much else to do.
pub(super) const BACK_MAX: Duration = Duration::from_secs(60);

/// One fault. It chooses its victims and begins, the injector looks again and again whether it is felt, and then it ends. A fault
/// that has chosen is ended even after an error.
pub(super) trait Fault: Send {
    /// Decides which nodes the fault hits, and how hard. Returns a description for people.
    fn choose(&mut self, scene: Scene<'_>) -> Result<String, String>;

    /// The node that the fault concerns most; 0 if there is none.
    fn node(&self) -> u32 {
        0
    }

    /// The nodes that the fault holds from its choice to its end. Meanwhile no other fault may kill them, add them or remove
    /// them. Only faults of lives and of members hold nodes.
    fn held(&self) -> Vec<u32> {
        vec![self.node()]
    }

    fn begin(&mut self, scene: Scene<'_>) -> Result<(), String>;

    /// Is called again and again while the fault lasts, for what the fault must repeat.
    fn go_on(&mut self, _scene: Scene<'_>) -> Result<(), String> {
        Ok(())
    }

    /// What shows that the fault had an effect, once it has had one.
    fn felt(&mut self, scene: Scene<'_>) -> Option<String>;

    /// As [`Fault::felt`], but asked after the end. Some faults have their effect only while they are ended.
    fn felt_in_the_end(&mut self, _scene: Scene<'_>) -> Option<String> {
        None
    }

    /// How much longer a fault lasts that was not felt in its time. Perhaps all clients were away for a moment.
    fn felt_max(&self) -> Duration {
        Duration::from_secs(15)
    }

    /// The shards that an outage has cost their majority, and was allowed to.
    fn lost_shards(&self) -> Vec<u16> {
        Vec::new()
    }

    /// Checks what the cluster tells its operator, just before the fault ends.
    fn inspect(&mut self, _scene: Scene<'_>) -> Result<(), String> {
        Ok(())
    }

    /// Takes the fault back, and waits until that is done. Returns the result in words.
    fn end(&mut self, scene: Scene<'_>) -> Result<String, String>;
}

/// This is not a node, but the majority that the cluster needs for its decisions. Some faults end only when the cluster has
/// decided something, while another node is away. They claim the majority, because two such faults would wait for each other.
pub(super) const MAJORITY: u32 = u32::MAX;

/// The nodes that faults hold. A fault that kills nodes, adds them or removes them claims them first, and no other such fault may
/// hit them meanwhile.
#[derive(Debug, Default)]
pub(super) struct Claims(Mutex<BTreeSet<u32>>);

impl Claims {
    /// Tells `choose` what is claimed, and claims the nodes that it returns. No other fault chooses meanwhile.
    pub fn claim<T>(&self, choose: impl FnOnce(&[u32]) -> Result<(T, Vec<u32>), String>) -> Result<T, String> {
        let mut claims = lock(&self.0);
        let (chosen, nodes) = choose(&claims.iter().copied().collect::<Vec<_>>())?;
        claims.extend(nodes);
        Ok(chosen)
    }

    /// Claims a new node, which no other fault can have chosen yet.
    pub fn add(&self, node: u32) {
        lock(&self.0).insert(node);
    }

    /// Gives these nodes back, so that other faults can claim them.
    pub fn release(&self, nodes: &[u32]) {
        lock(&self.0).retain(|node| !nodes.contains(node));
    }
}
