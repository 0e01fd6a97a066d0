//! The figures of a node, as it knows them itself.

use std::time::UNIX_EPOCH;

use conclave_node::Node;
use conclave_node::storage::space;
use rustix::fs::statvfs;

use super::{installed, wire};
use crate::admin::cluster::NodeFigures;

impl NodeFigures {
    /// Those of this node.
    pub async fn of(node: &Node) -> NodeFigures {
        let disk = statvfs(&node.settings.dir).ok();
        let disk_size = disk.as_ref().map(|disk| disk.f_blocks.saturating_mul(disk.f_frsize));
        let count = |gauge: &conclave_node::telemetry::metrics::Gauge| u64::try_from(gauge.get()).unwrap_or(0);
        let end = (node.about.certificate_end)();
        NodeFigures {
            began_ms: node.about.began_ms,
            sessions: count(&node.metrics.sessions),
            rooms: count(&node.metrics.rooms),
            disk_free: disk.as_ref().map(|disk| disk.f_bavail.saturating_mul(disk.f_frsize)),
            disk_size,
            disk_reserve: space::reserve_bytes(node.settings.limits.disk_reserve_bytes, disk_size.unwrap_or(0)),
            certificate_end: end.map(|end| end.duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs())),
            installed: installed::instead_of_this_program().await,
            alarms: node.metrics.alarms.raised(),
        }
    }
}

impl From<NodeFigures> for wire::Figures {
    fn from(figures: NodeFigures) -> wire::Figures {
        let NodeFigures { began_ms, sessions, rooms, disk_free, disk_size, disk_reserve, certificate_end, installed, alarms } =
            figures;
        let alarms = alarms.into_iter().collect();
        wire::Figures { began_ms, sessions, rooms, disk_free, disk_size, disk_reserve, certificate_end, installed, alarms }
    }
}

impl From<wire::Figures> for NodeFigures {
    fn from(figures: wire::Figures) -> NodeFigures {
        let wire::Figures { began_ms, sessions, rooms, disk_free, disk_size, disk_reserve, certificate_end, installed, alarms } =
            figures;
        let alarms = alarms.into_iter().collect();
        NodeFigures { began_ms, sessions, rooms, disk_free, disk_size, disk_reserve, certificate_end, installed, alarms }
    }
}
