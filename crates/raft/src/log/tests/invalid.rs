//! Frames with valid checksums and invalid content, as a faulty memory can write them.

use conclave_preload::Dice;
use conclave_segments::frame::{self, Binding, FrameKind, HEAD_BYTES};
use conclave_segments::segment::HEADER_BYTES;

use super::*;
use crate::log::accept_loss;
use crate::log::op::Op;
use crate::log::output::Output;
use crate::log::span::Span;

/// Where the first frame of changes begins in a new log.
const CHANGES_AT: usize = HEADER_BYTES + HEAD_BYTES;

fn log_with(changes: &[u8]) -> TempDir {
    let dir = temporary();
    let output = Output::first(&settings(dir.path())).unwrap();

    let mut buffer = [&[0; HEAD_BYTES], changes].concat();
    frame::finish(&mut buffer, FrameKind::Changes, 2, &Binding::new(&STORAGE, 1));
    output.segment().write(&buffer, CHANGES_AT as u64).unwrap();
    dir
}

fn change_with_wrong_numbers(dice: &mut Dice) -> Vec<u8> {
    let ops = [
        Op::Append { group: 1, first: 2, entries: vec![entry("entry")] },
        Op::Copy { group: 1, first: 2, entries: Vec::new() },
        Op::Truncate { group: 1, from: 2 },
        Op::Purge { group: 1, upto: 0, note: Bytes::new() },
        Op::Span { group: 1, span: Span { purged: None, first: 2, next: 3 } },
        Op::Span { group: 1, span: Span { purged: Some((1, Bytes::new())), first: 2, next: 2 } },
    ];
    let mut bytes = Vec::new();
    dice.pick(&ops).write(&mut bytes);

    // The numbers follow the type and the group.
    for number in bytes[5..].as_chunks_mut::<8>().0 {
        if dice.below(3_u32) == 0 {
            number.copy_from_slice(&dice.pick(&[0, 2, 3, 1 << 62, u64::MAX - 1, u64::MAX]).to_le_bytes());
        }
    }
    bytes
}

#[test]
fn wrong_numbers_give_an_error_and_never_a_panic() {
    for seed in 0..500 {
        let mut dice = Dice::new(seed);
        let dir = log_with(&[(); 3].map(|()| change_with_wrong_numbers(&mut dice)).concat());

        if let Err(LogError::Damaged { .. }) = content_of(dir.path()) {
            accept_loss(settings(dir.path()), temporary().path()).unwrap();
            assert!(content_of(dir.path()).is_ok(), "seed {seed}");
        }
    }
}

#[test]
fn a_segment_without_room_for_its_end_marker_is_refused() {
    let set = |bytes| Op::Set { group: 1, slot: 1, value: vec![1; bytes].into() };
    let mut changes = Vec::new();
    set(4096 - CHANGES_AT - HEAD_BYTES - set(0).len()).write(&mut changes);

    let error = content_of(log_with(&changes).path()).unwrap_err().to_string();
    assert!(error.contains("no room for its end marker"), "{error}");
}
