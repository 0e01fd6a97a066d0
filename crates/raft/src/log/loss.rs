//! Discards the corrupt part of a log, after an operator has accepted the loss.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::fs::{self, File};
use std::path::Path;

use conclave_segments::frame::{self, Binding, FrameKind};
use conclave_segments::segment::{self, BadHeader, HEADER_BYTES, Header, Segment};

use super::error::LogError;
use super::index::{EntryLocation, Index};
use super::op::Op;
use super::output::{Plan, encode_frame};
use super::replay::{Loaded, Replay, read_file};
use super::{FRAME_BYTES_MAX, LogSettings, recovery};

/// A report of the corrupt log data that was discarded.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Report {
    /// One sentence for each discarded part of the log. Empty if the log was intact and was left unchanged.
    pub lost: Vec<String>,
}

/// A summary of the valid segment frames that follow the corruption.
#[derive(Default)]
struct LaterFrames {
    frames: u64,
    last_frame: u64,
    /// For each group, one more than the highest entry index known to have existed.
    next: BTreeMap<u32, u64>,
}

/// Rewrites a corrupt log so that it opens again. Each group keeps the entries before its first lost entry. The log must be
/// closed. The files are first copied into `keep_copy_in`.
///
/// Some ops after the corruption may still be readable. Only `Set`, `Purge` and `Forget` are kept, because they do not depend on
/// the lost writes.
pub(crate) fn accept_loss(settings: LogSettings, keep_copy_in: &Path) -> Result<Report, LogError> {
    let settings = settings.within_limits();
    let Some(intact) = Intact::read(&settings)? else { return Ok(Report::default()) };

    copy(&settings.dir, keep_copy_in)?;
    rewrite(&settings, &intact.index, intact.next_frame)?;
    Ok(intact.report)
}

/// Writes what [`accept_loss`] would keep as a new log into the empty directory `dir`, and leaves the corrupt log as it is.
pub(crate) fn copy_intact(settings: LogSettings, dir: &Path) -> Result<LogSettings, LogError> {
    let settings = settings.within_limits();
    let Some(intact) = Intact::read(&settings)? else { return Ok(settings) };

    let copy = LogSettings { dir: dir.to_owned(), ..settings };
    rewrite(&copy, &intact.index, intact.next_frame)?;
    Ok(copy)
}

/// The usable part of a corrupt log.
struct Intact {
    index: Index,
    /// Higher than the number of any frame in the corrupt log.
    next_frame: u64,
    report: Report,
}

impl Intact {
    /// `None` if the log is not corrupt.
    fn read(settings: &LogSettings) -> Result<Option<Intact>, LogError> {
        let mut replay = Replay::new(settings);
        let read = replay.all().map(drop).and_then(|()| recovery::check_complete(settings, &replay.index));
        let damage = match read {
            Ok(()) => return Ok(None),
            Err(damage @ LogError::Damaged { .. }) => damage,
            Err(other) => return Err(other),
        };
        refuse_foreign(settings)?;

        let mut report = Report { lost: vec![format!("Log: {damage}.")] };
        let (next_frame, mut index) = (replay.next_frame.unwrap_or(1), replay.index);
        let later = scan_later_frames(settings, &mut index, next_frame)?;
        if later.frames > 0 {
            let frames = later.frames;
            report.lost.push(format!("Log: {frames} later frames are readable, but unusable without the frames before them."));
        }

        cut(&mut index, &later, &mut report);
        Ok(Some(Intact { index, next_frame: next_frame.max(later.last_frame + 1), report }))
    }
}

impl fmt::Display for Report {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.lost.join("\n"))
    }
}

/// Fails if a segment belongs to another data directory. Such a segment is not corrupt, and must not be discarded.
fn refuse_foreign(settings: &LogSettings) -> Result<(), LogError> {
    for number in segment::list(&settings.dir)? {
        let path = segment::path(&settings.dir, number);
        if Header::read(&read_file(&path)?.1, number, &settings.storage) == Err(BadHeader::Foreign) {
            return Err(BadHeader::Foreign.in_file(&path).into());
        }
    }
    Ok(())
}

fn copy(from: &Path, to: &Path) -> Result<(), LogError> {
    fs::create_dir_all(to).map_err(LogError::io(to, "create"))?;
    for entry in fs::read_dir(from).map_err(LogError::io(from, "list"))? {
        let path = entry.map_err(LogError::io(from, "list"))?.path();
        if let Some(name) = path.file_name().filter(|_| path.is_file()) {
            let copy = to.join(name);
            let copied = fs::copy(&path, &copy).and_then(|_| File::open(&copy)?.sync_all());
            copied.map_err(LogError::io(&copy, "copy a corrupt file to"))?;
        }
    }
    Ok(segment::sync_dir(to)?)
}

/// Scans for valid segment frames that recovery did not replay. Fails if a newer version wrote one, because such data must not be
/// discarded.
fn scan_later_frames(settings: &LogSettings, index: &mut Index, next_frame: u64) -> Result<LaterFrames, LogError> {
    let mut later = LaterFrames::default();
    for number in segment::list(&settings.dir)? {
        let path = segment::path(&settings.dir, number);
        let (file, bytes) = read_file(&path)?;
        let (binding, mut at) = (Binding::new(&settings.storage, number), HEADER_BYTES);
        let segment = Segment { number, size: bytes.len() as u64, path, file };
        let loaded = Loaded::new(settings, segment, bytes);
        while let Some((offset, frame)) = frame::find(&loaded.bytes, at, next_frame..=u64::MAX, &binding) {
            at = offset + frame::HEAD_BYTES;
            if frame.kind == FrameKind::Unknown {
                return Err(loaded.unknown_type_error(offset, "frame"));
            }
            if frame.kind != FrameKind::Seal {
                at = frame.end;
                later.last_frame = later.last_frame.max(frame.number);
                later.frames += u64::from(frame.kind == FrameKind::Changes);
                let ops = match loaded.ops(&frame) {
                    Err(newer @ LogError::Newer { .. }) => return Err(newer),
                    ops => ops.unwrap_or_default(),
                };
                ops.iter().for_each(|(_, op)| later.note(op, index));
            }
        }
    }
    Ok(later)
}

impl LaterFrames {
    fn note(&mut self, op: &Op, index: &mut Index) {
        match op {
            Op::Append { group, first, entries } => self.had(*group, first.saturating_add(entries.len() as u64)),
            Op::Span { group, span } => {
                self.had(*group, span.next);
                if let Some((upto, note)) = &span.purged {
                    self.note(&Op::Purge { group: *group, upto: *upto, note: note.clone() }, index);
                }
            }
            // A purge of an unknown group creates the group, whose log then begins after the purged index.
            Op::Set { .. } | Op::Purge { .. } => drop(index.apply(op, 0, 0)),
            Op::Forget { group } => {
                self.next.remove(group);
                drop(index.apply(op, 0, 0));
            }
            Op::Truncate { .. } | Op::Copy { .. } => {}
        }
    }

    fn had(&mut self, group: u32, next: u64) {
        let known = self.next.entry(group).or_default();
        *known = next.max(*known);
    }
}

/// Truncates each group at its first lost entry, and reports the lost range.
fn cut(index: &mut Index, later: &LaterFrames, report: &mut Report) {
    let groups: BTreeSet<u32> = index.groups.keys().chain(later.next.keys()).copied().collect();
    for group in groups {
        let stored = index.groups.entry(group).or_default();
        let had = stored.span.next.max(later.next.get(&group).copied().unwrap_or(0));
        let gone = stored.places.iter().position(|place| *place == EntryLocation::GONE).map(|at| stored.span.first + at as u64);
        let next = gone.unwrap_or(stored.span.next);
        if let Some(from) = gone {
            drop(index.apply(&Op::Truncate { group, from }, 0, 0));
        }
        if next < had {
            report.lost.push(format!("Group {group}: entries {next} to {}.", had - 1));
        }
    }
}

/// Writes the remaining data into one new segment, then removes the old segments. If this is interrupted, the log stays corrupt.
/// Nothing more is lost then, because `accept_loss` has copied the original files.
fn rewrite(settings: &LogSettings, index: &Index, first_frame: u64) -> Result<(), LogError> {
    let old = segment::list(&settings.dir)?;
    let number = old.last().map_or(1, |last| last + 1);
    let binding = Binding::new(&settings.storage, number);
    let plan = Plan { number, first_frame, start: index.start(), room: 0 };
    let frames = copies(index, first_frame + 1, &binding)?;
    segment::remove_temporary(&settings.dir)?;
    plan.make_with(settings, frames)?;
    Ok(old.into_iter().rev().try_for_each(|old| segment::remove(&settings.dir, old))?)
}

/// Encodes the entries of all groups as `Copy` ops, packed into segment frames.
fn copies(index: &Index, first_frame: u64, binding: &Binding) -> Result<Vec<u8>, LogError> {
    let mut frames = Vec::new();
    for (number, run) in (first_frame..).zip(index.runs(FRAME_BYTES_MAX, |_| true)) {
        let copy = Op::Copy { group: run.group, first: run.first, entries: run.read()? };
        frames.extend(encode_frame(&[copy], FrameKind::Changes, number, binding));
    }
    Ok(frames)
}
