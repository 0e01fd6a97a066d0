//! Encodes and decodes what a room's limits have erased, and are about to.

use std::sync::Arc;

use conclave_muc::ClockTime;
use conclave_muc::trimming::{Oldest, Trimming, Waiting};

use super::proto;

pub(crate) fn encode_trimming(trimming: &Trimming) -> proto::Trimming {
    let waiting = |waiting: &Waiting| proto::Waiting { hidden: Some(encode_oldest(waiting.hidden)), since_ms: waiting.since.0 };
    proto::Trimming {
        erased: Some(encode_oldest(trimming.erased)),
        waiting: trimming.waiting.iter().map(waiting).collect(),
        messages_max: trimming.messages_max,
    }
}

pub(crate) fn decode_trimming(trimming: proto::Trimming) -> Arc<Trimming> {
    let waiting = |waiting: proto::Waiting| Waiting { hidden: decode_oldest(waiting.hidden), since: ClockTime(waiting.since_ms) };
    Arc::new(Trimming {
        erased: decode_oldest(trimming.erased),
        waiting: trimming.waiting.into_iter().map(waiting).collect(),
        messages_max: trimming.messages_max,
    })
}

fn encode_oldest(Oldest { archive, older, history }: Oldest) -> proto::Oldest {
    proto::Oldest { archive, older, history }
}

fn decode_oldest(oldest: Option<proto::Oldest>) -> Oldest {
    let proto::Oldest { archive, older, history } = oldest.unwrap_or_default();
    Oldest { archive, older, history }
}
