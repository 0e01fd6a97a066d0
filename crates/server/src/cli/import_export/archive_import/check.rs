//! Finds the messages of a file that an archive lacks, chooses a part for each, and reports those that fit into none.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use conclave_daemon::admin::operations::import_export::ImportSettings;
use conclave_xmpp::archive::file_retractions::{Retraction, is_wiped};
use conclave_xmpp::{Element, Timestamp};

use super::{ArchivePlan, Part, PresentArchive};
use crate::cli::import_export::report::{Fate, Kind, Remark, Report};

/// About what the archive stores for a message besides its content: ids, addresses, the record's header and its index row.
const RECORD_BYTES: u64 = 256;

/// A message's time counts as wrong if it is off by more than this. Less can come from a wrong time zone.
const CLOCK_ERROR_MS_MAX: u64 = 24 * 60 * 60 * 1000;

const OVERLAP: &str = "messages are newer than the archive's first one. They keep their times, but pages have them before it";

const RETRACTED_HERE: &str =
    "messages that were retracted or purged here. No import brings them back, but the file has their text";

pub(in crate::cli::import_export) struct ArchiveCheck<'a> {
    /// The room or the account, for the report.
    name: String,
    kind: Kind,
    terms: &'a ImportSettings,
    report: &'a Report,
    now: Timestamp,
    present: PresentArchive,
    ids: HashSet<Box<str>>,
    /// The latest time so far, in milliseconds since 1970. Times never go back in a part of an archive.
    time: u64,
    /// Older messages have expired, in milliseconds since 1970.
    since: u64,
    /// The stanza ids of the messages that the archive has with their text, and the file as tombstones.
    wiped_in_file: BTreeSet<String>,
    /// One for each result.
    findings: Vec<Finding>,
    /// The number of the live part's last message, if the file has it.
    live_end: Option<usize>,
}

/// What the check needs of a valid message.
pub(in crate::cli::import_export) struct Checked {
    pub time: Timestamp,
    pub content_bytes: usize,
}

#[derive(Clone, Copy)]
enum Finding {
    Invalid,
    Expired,
    Missing {
        time: u64,
        bytes: u64,
    },
    /// The file has the text that the archive has wiped.
    WipedHere,
    Known,
}

/// Why no part takes a message.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Barrier {
    BeyondLimits,
    Limited,
    FeatureLevel,
    InUse,
    Overlapping,
    BeforeOlderEnd,
}

impl Barrier {
    fn text(self) -> &'static str {
        match self {
            Barrier::BeyondLimits => "messages beyond the room's own limits",
            // The limits may have erased a tombstone, whose text would then return.
            Barrier::Limited => "older messages of a room with limits; first set `archivedays` and `archivemessages` to 0",
            Barrier::FeatureLevel => "messages before the archive's last one, which need `conclave cluster upgrade`",
            Barrier::InUse => "archived messages, because the account has sent or received a later one here; --merge adds them",
            Barrier::Overlapping => {
                "messages from between those of an earlier run. Unless that run has imported them under other ids, add them with --merge"
            }
            Barrier::BeforeOlderEnd => "messages before the end of the archive's older part, which only grows at its end",
        }
    }
}

/// The counts for the report.
#[derive(Default)]
struct Tally {
    unchanged: u64,
    expired: u64,
    retracted_here: u64,
    overlapping: u64,
    barred: BTreeMap<Barrier, u64>,
}

impl<'a> ArchiveCheck<'a> {
    pub fn new(name: String, kind: Kind, present: PresentArchive, terms: &'a ImportSettings, report: &'a Report) -> Self {
        // A message that has expired since the command's start is hidden, and must not count as missing.
        let now = conclave_node::ticks::wall_clock();
        let since = if terms.archives_since == 0 { 0 } else { terms.archives_since + now.0.saturating_sub(terms.asked_at.0) };

        ArchiveCheck {
            name,
            kind,
            terms,
            report,
            now,
            present,
            ids: HashSet::new(),
            time: 0,
            since,
            wiped_in_file: BTreeSet::new(),
            findings: Vec::new(),
            live_end: None,
        }
    }

    /// Takes the file's next result, as its archive has `read` it. An error says why it is refused.
    pub fn add(&mut self, result: &Element, read: Result<Checked, String>) -> Result<(), String> {
        let id = result.attribute("id").unwrap_or_default();
        let Checked { time, content_bytes } = read.and_then(|message| self.admit(id, message)).inspect_err(|_| self.skip())?;

        if time.0 + CLOCK_ERROR_MS_MAX < self.time {
            let text = "messages follow one whose time is over a day later, and get that time; correct it if it is wrong";
            self.report.note(Remark::Warning, format!("{}: {}", self.name, Timestamp(self.time)), text);
        }
        self.time = self.time.max(time.0);

        if self.present.live.as_ref().is_some_and(|end| end.last == id) {
            self.live_end = Some(self.findings.len());
        }

        let archived = self.present.messages.get(id);
        if archived.is_some_and(|archived| archived.has_text) && is_wiped(result) {
            self.wiped_in_file.insert(id.to_owned());
        }

        self.present.retractions.add(result);
        self.findings.push(match archived {
            Some(archived) if !archived.has_text && !is_wiped(result) => Finding::WipedHere,
            Some(_) => Finding::Known,
            None if self.time < self.since => Finding::Expired,
            None => Finding::Missing { time: self.time, bytes: RECORD_BYTES + content_bytes as u64 },
        });
        Ok(())
    }

    /// Takes a result that the archive will not get.
    pub fn skip(&mut self) {
        self.present.retractions.skip();
        self.findings.push(Finding::Invalid);
    }

    pub fn finish(mut self) -> ArchivePlan {
        let mut wiped = self.retracted_messages();
        let mut plan = ArchivePlan {
            parts: vec![None; self.findings.len()],
            retracted: self.retracted_in_archive(&wiped),
            live_after: self.present.live.as_ref().map(|end| end.last.clone()).unwrap_or_default(),
            older_after: self.present.older.last.clone(),
            ..ArchivePlan::default()
        };

        let mut tally = Tally::default();
        for (number, finding) in self.findings.iter().enumerate() {
            match (*finding, wiped.remove(&(self.present.count + number))) {
                (Finding::Invalid, _) => {}
                (Finding::Expired, _) => tally.expired += 1,
                (Finding::WipedHere, None | Some(Retraction { is_of_file: false, .. })) => tally.retracted_here += 1,
                (Finding::WipedHere | Finding::Known, _) => tally.unchanged += 1,
                (Finding::Missing { time, bytes }, retraction) => match self.part_for(number, time) {
                    Ok(part) => {
                        plan.parts[number] = Some(part);
                        plan.wiped.extend(retraction.map(|retraction| (number, retraction)));
                        plan.count += 1;
                        plan.bytes += bytes;

                        let is_late = self.present.live_start.is_some_and(|start| time > start);
                        tally.overlapping += u64::from(part == Part::Older && is_late);
                    }
                    Err(barrier) => *tally.barred.entry(barrier).or_default() += 1,
                },
            }
        }

        self.report(&tally, plan.parts.contains(&Some(Part::Older)));
        plan
    }

    fn admit(&mut self, id: &str, message: Checked) -> Result<Checked, String> {
        // All later messages would lose their times.
        if message.time > self.now.plus(CLOCK_ERROR_MS_MAX) {
            return Err("the time of a message is in the future".to_owned());
        }
        self.ids.insert(id.into()).then_some(message).ok_or_else(|| "an earlier message has the same id".to_owned())
    }

    /// The messages that the file retracts, or that somebody has retracted here before the archive had them.
    fn retracted_messages(&mut self) -> BTreeMap<usize, Retraction> {
        let mut retractions = std::mem::take(&mut self.present.retractions);
        let text = "retractions name the message of somebody else, which stays";
        self.note(Remark::Warning, retractions.foreign, text);

        let is_own = |result: &&Element| !self.ids.contains(result.attribute("id").unwrap_or_default());
        self.present.notices.iter().filter(is_own).for_each(|result| retractions.add_late(result));
        retractions.into_retracted()
    }

    /// The stanza ids of the archive's messages that must lose their text.
    fn retracted_in_archive(&mut self, wiped: &BTreeMap<usize, Retraction>) -> Vec<String> {
        let mut ids = std::mem::take(&mut self.wiped_in_file);
        let named =
            self.present.messages.iter().filter(|(_, archived)| archived.has_text && wiped.contains_key(&archived.number));
        ids.extend(named.map(|(id, _)| id.to_string()));
        if self.terms.has_older_parts {
            return ids.into_iter().collect();
        }

        let text = "the file retracts messages of an earlier run; repeat the import after `conclave cluster upgrade`";
        self.note(Remark::Refusal, ids.len() as u64, text);
        Vec::new()
    }

    /// The live part takes what follows its last message. If the file no longer has that, the time decides.
    fn part_for(&self, number: usize, time: u64) -> Result<Part, Barrier> {
        let PresentArchive { live, older, merges, limits, count, live_start, .. } = &self.present;
        if live.as_ref().is_some_and(|end| self.live_end.map_or(end.last.is_empty() || time > end.time, |last| number > last)) {
            return Ok(Part::Live);
        }

        match limits {
            Some(limits) if time < limits.since || limits.messages_max.is_some_and(|max| *count as u64 >= max) => {
                Err(Barrier::BeyondLimits)
            }
            Some(_) => Err(Barrier::Limited),
            None if !self.terms.has_older_parts => Err(Barrier::FeatureLevel),
            None if time < older.time => Err(Barrier::BeforeOlderEnd),
            None if *merges => Ok(Part::Older),
            None if live.is_none() => Err(Barrier::InUse),
            None if live_start.is_some_and(|start| time >= start) => Err(Barrier::Overlapping),
            None => Ok(Part::Older),
        }
    }

    fn report(&self, tally: &Tally, extends_older_part: bool) {
        self.report.count(self.kind, Fate::Unchanged, tally.unchanged);
        self.note(Remark::Warning, tally.overlapping, OVERLAP);

        let days = self.terms.archive_days;
        let finality = if extends_older_part { ", which no later run adds" } else { "" };
        let expired = format!("messages older than {days} days{finality}. To keep them, raise `archive_days`; 0 keeps all");
        self.leave_out(Remark::Loss, tally.expired, &expired);
        self.leave_out(Remark::Omission, tally.retracted_here, RETRACTED_HERE);

        for (barrier, count) in &tally.barred {
            let remark = if *barrier == Barrier::BeyondLimits { Remark::Omission } else { Remark::Loss };
            self.leave_out(remark, *count, barrier.text());
        }
    }

    fn leave_out(&self, remark: Remark, count: u64, text: &str) {
        self.report.count(self.kind, Fate::Skipped, count);
        self.note(remark, count, text);
    }

    fn note(&self, remark: Remark, count: u64, text: &str) {
        if count > 0 {
            self.report.note(remark, format!("{}: {count}", self.name), text);
        }
    }
}
