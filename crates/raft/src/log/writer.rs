//! The log's writer thread.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread::{self, JoinHandle};

use conclave_segments::frame::{self, FrameKind};
use conclave_segments::segment;

use super::error::LogError;
use super::op::Op;
use super::output::Output;
use super::shared::{Job, Shared, State};
use crate::fatal;

/// Writes the queued changes as one segment frame, syncs it, and notifies the callers.
pub(super) struct Writer {
    pub shared: Arc<Shared>,
    pub output: Output,
    /// The segment frame being built. The buffer is kept to reuse its allocation.
    buffer: Vec<u8>,
    /// Asks the writer to look for old segments to free. It frees a segment by copying the remaining entries to the end of the
    /// log. Set after a purge, and when a new segment starts.
    pub crowded: bool,
    /// The bytes of queued writes that were written since the writer last checked the free disk space.
    pub unthrottled: usize,
}

/// The file locations of the ops that were just written.
struct Written {
    segment: u64,
    offsets: Vec<u32>,
}

pub(super) fn start(shared: Arc<Shared>, output: Output) -> Result<JoinHandle<()>, LogError> {
    let dir = shared.settings.dir.clone();
    let mut writer = Writer { shared, output, buffer: Vec::new(), crowded: false, unthrottled: 0 };
    thread::Builder::new()
        .name("log".to_owned())
        .spawn(move || writer.run())
        .map_err(LogError::io(&dir, "start the writer thread for"))
}

impl Writer {
    fn run(&mut self) {
        let _watch = Watch(self.shared.clone());
        while let Some(jobs) = self.shared.take() {
            let bytes = jobs.iter().map(|job| job.bytes).sum();
            self.write_jobs(jobs);
            self.clean();
            self.throttle(bytes);
        }
        self.sync_end_marker();
    }

    fn sync_end_marker(&self) {
        or_stop(self.shared.sync_timer.time(|| self.output.seal().and_then(|()| Ok(self.output.segment().sync()?))));
    }

    fn write_jobs(&mut self, jobs: Vec<Job>) {
        let ops: Vec<&Op> = jobs.iter().filter_map(|job| job.op.as_ref()).collect();
        self.crowded |= ops.iter().any(|op| matches!(op, Op::Purge { .. }));
        let written = (!ops.is_empty()).then(|| self.write(&ops));
        if self.shared.wants_sync.swap(false, Ordering::AcqRel) && written.is_none() {
            self.sync_end_marker();
        }
        self.shared.settle(&jobs, |state| {
            if let Some(written) = written {
                account(state, &ops, &written);
            }
        });
        debug_assert!(!ops.iter().any(|op| self.shared.lock().contradicts_disk(op.group())), "memory and disk have diverged");

        jobs.into_iter().filter_map(|job| job.done).for_each(|done| done());
    }

    /// Writes ops that do not come from the queue, such as entries that the writer copies out of an old segment.
    pub fn write_own(&mut self, ops: &[Op]) {
        let ops: Vec<&Op> = ops.iter().collect();
        let written = self.write(&ops);
        self.shared.settle(&[], |state| account(state, &ops, &written));
    }

    /// Writes the ops as one segment frame and syncs it.
    fn write(&mut self, ops: &[&Op]) -> Written {
        frame::begin(&mut self.buffer);
        let starts: Vec<usize> = ops.iter().map(|op| push(op, &mut self.buffer)).collect();
        if !self.output.fits(self.buffer.len()) {
            self.roll(self.buffer.len());
        }
        let offset = or_stop(self.shared.sync_timer.time(|| self.output.put(FrameKind::Changes, &mut self.buffer)));
        or_stop(self.shared.sync_timer.time(|| self.output.seal()));
        self.shared.set_synced(self.output.synced(), ops);
        self.buffer.shrink_to(super::FRAME_BYTES_MAX);
        let offsets = starts.into_iter().map(|start| offset as u32 + start as u32).collect();
        Written { segment: self.output.segment().number, offsets }
    }

    /// Continues in a new segment, although the present one has room.
    pub fn close_segment(&mut self) {
        self.roll(0);
        or_stop(self.shared.sync_timer.time(|| self.output.seal()));
    }

    /// `room` is the size of the next segment frame, in bytes.
    fn roll(&mut self, room: usize) {
        let start = self.shared.lock().index.start();
        or_stop(self.shared.sync_timer.time(|| self.output.roll(start, room)));
        self.shared.lock().index.add_segment(self.output.segment().clone());
        self.shared.segment_bytes.store(self.shared.settings.next_segment_bytes(), Ordering::Relaxed);
        self.crowded = true;
    }

    /// Deletes the oldest segments, up to the first one that holds an entry that is still needed.
    pub fn remove_unused(&mut self) {
        loop {
            let oldest = self.shared.lock().index.take_unused(self.output.segment().number);
            let Some(oldest) = oldest else { return };
            or_stop(self.shared.sync_timer.time(|| segment::remove(&self.shared.settings.dir, oldest)));
        }
    }
}

fn push(op: &Op, buffer: &mut Vec<u8>) -> usize {
    let start = buffer.len();
    op.write(buffer);
    start
}

fn account(state: &mut State, ops: &[&Op], written: &Written) {
    state.count_frame(ops.iter().map(|op| op.entries()).sum());
    for (op, offset) in ops.iter().zip(&written.offsets) {
        if let Err(gap) = state.index.apply(op, written.segment, *offset) {
            // `apply` cannot fail, because each operation was validated when it was queued.
            unreachable!("group {}: {gap}", op.group());
        }
    }
}

pub(super) fn or_stop<T>(result: Result<T, impl Into<LogError>>) -> T {
    match result.map_err(Into::into) {
        Ok(done) => done,
        Err(LogError::Io { file, what, source }) => fatal::stop(&file, what, &source),
        Err(LogError::Damaged { file, offset, reason }) => fatal::stop(&file, "trust", &format!("byte {offset}: {reason}")),
        Err(other) => fatal::stop("the log".as_ref(), "write", &other),
    }
}

/// A guard that exits the process if the log's writer thread panics. Otherwise all later writes would wait forever.
struct Watch(Arc<Shared>);

impl Drop for Watch {
    fn drop(&mut self) {
        if thread::panicking() {
            fatal::stop(&self.0.settings.dir, "continue writing", &"the log writer thread panicked");
        }
    }
}
