//! The faults of a run, each with its beginning and its end.

use std::collections::BTreeMap;

use crate::judge::{FaultLine, FaultStage, HistoryLine};

pub(crate) struct Trouble<'a> {
    pub class: &'a str,
    /// The node that it concerns most; 0 if there is none.
    pub node: u32,
    /// The nodes that it concerns, in words.
    pub detail: &'a str,
    pub begun: &'a HistoryLine,
    pub felt: Option<&'a HistoryLine>,
    /// The fault may have lasted until this line.
    pub ended: Option<&'a HistoryLine>,
}

impl Trouble<'_> {
    /// Whether the fault was there at any time in a span.
    pub fn touches(&self, from: u64, to: u64) -> bool {
        self.begun.at <= to && self.ended.is_none_or(|line| line.at >= from)
    }
}

/// All faults, in the order in which they began.
pub(super) fn troubles<'a>(lines: &[(&'a HistoryLine, &'a FaultLine)]) -> Vec<Trouble<'a>> {
    let mut places: BTreeMap<u32, usize> = BTreeMap::new();
    let mut troubles: Vec<Trouble<'_>> = Vec::new();
    for (line, fault) in lines {
        if fault.stage == FaultStage::Begun {
            places.insert(fault.fault, troubles.len());
            let (class, detail) = (fault.class.as_str(), fault.detail.as_str());
            troubles.push(Trouble { class, node: line.node, detail, begun: line, felt: None, ended: None });
        }
        let Some(trouble) = places.get(&fault.fault).map(|place| &mut troubles[*place]) else { continue };
        match fault.stage {
            FaultStage::Begun => {}
            FaultStage::Felt => trouble.felt = trouble.felt.or(Some(line)),
            FaultStage::Ended => trouble.ended = Some(line),
        }
    }
    troubles
}
