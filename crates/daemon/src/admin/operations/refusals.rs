//! Sorts meta's refusals of drains, settings and bans by what the caller can do about them.

use conclave_meta::{MetaDone, MetaRefusal, MetaRequest};
use conclave_node::Node;
use conclave_node::membership::MetaError;

use super::in_time;
use crate::admin::{AdminError, Reason};

pub(super) async fn ask_meta(node: &Node, request: MetaRequest) -> Result<MetaDone, AdminError> {
    in_time(async { Ok(node.cluster.ask(request).await) }).await?.map_err(|error| match error {
        MetaError::Refused(refusal) => refused(refusal),
        unconfirmed => AdminError::unavailable(unconfirmed.to_string()),
    })
}

pub(super) fn refused(refusal: MetaRefusal) -> AdminError {
    use MetaRefusal::{Away, LastNode, NoSuchNode, NoSuchSetting, NotServing, SettingChanged, TooManyBans};
    let reason = match refusal {
        NoSuchNode(_) | NoSuchSetting(_) => Reason::Absent,
        Away { .. } | LastNode(_) | NotServing(_) | SettingChanged { .. } | TooManyBans { .. } => Reason::Exists,
        _ => Reason::Unavailable,
    };
    AdminError { reason, text: refusal.to_string() }
}
