//! Any sequence of calls, beside a list that does the same.

use std::collections::BTreeSet;

use conclave_preload::Dice;

use super::*;

/// So few bytes fill the bodies that each party has many records.
const PARTIES: u8 = 6;

/// The archive, and what it should have.
struct Both {
    dir: TempDir,
    archive: Archive,
    /// All that the log has said, and not lost.
    log: Vec<Record>,
    /// How many of these are forgotten.
    forgotten: usize,
    wiped: BTreeSet<(u64, u32)>,
    time_ms: u64,
}

impl Both {
    fn new() -> Self {
        let (dir, archive) = example(0);
        Self { dir, archive, log: Vec::new(), forgotten: 0, wiped: BTreeSet::new(), time_ms: 1000 }
    }

    fn step(&mut self, dice: &mut Dice) {
        match dice.below(40) {
            0 => self.reopen(),
            1 => self.archive.sync().unwrap(),
            2 => self.truncate(dice),
            3 => self.wipe(dice),
            4 => self.forget(dice),
            5 => self.archive.segments().iter().for_each(|segment| self.archive.verify(&segment.name).unwrap()),
            _ => self.append(dice),
        }
    }

    fn append(&mut self, dice: &mut Dice) {
        let (index, part) = self.log.last().map_or((5, 0), |last| (last.index, last.part));
        let (index, part) = if dice.below(4) == 0 { (index, part + 1) } else { (index + 1 + dice.below(3_u64), 0) };
        // Clocks of different homes differ.
        self.time_ms += dice.below(20_u64);
        let time_ms = self.time_ms - dice.below(30_u64);
        let mut body = vec![dice.below(PARTIES) + 1; dice.below(200)];
        body.iter_mut().take(1).for_each(|first| *first = dice.below(PARTIES) + 1);
        let record =
            Record { index, part, time_ms, owner: 1 + dice.below(4_u64), kind: dice.below(9_u8), id_hash: dice.throw(), body };
        self.archive.append(&record).unwrap();
        self.log.push(record);
    }

    /// The log repeats what came after its checkpoint.
    fn reopen(&mut self) {
        self.archive = open(self.dir.path());
        assert_eq!(self.archive.last(), self.log.last().map(|last| (last.index, last.part)));
        feed(&mut self.archive, &self.log[self.log.len().saturating_sub(5)..]);
    }

    fn truncate(&mut self, dice: &mut Dice) {
        let Some(last) = self.log.last() else { return };
        let from = last.index.saturating_sub(dice.below(12_u64));
        // The log keeps what was forgotten: a cut there does not happen.
        if self.log[..self.forgotten].last().is_some_and(|last| last.index >= from) {
            return;
        }
        self.archive.truncate_from(from).unwrap();
        self.log.retain(|record| record.index < from);
        self.wiped.retain(|(index, _)| *index < from);
    }

    fn wipe(&mut self, dice: &mut Dice) {
        if self.forgotten == self.log.len() {
            return;
        }
        let Record { owner, index, part, .. } = *dice.pick(&self.log[self.forgotten..]);
        assert!(self.archive.wipe(owner, index, part).unwrap());
        assert!(self.archive.wipe(owner, index, part).unwrap());
        assert!(!self.archive.wipe(owner + 9, index, part).unwrap());
        self.wiped.insert((index, part));
    }

    fn forget(&mut self, dice: &mut Dice) {
        self.archive.forget_before(self.time_ms.saturating_sub(dice.below(2000))).unwrap();
        let first = self.archive.segments().first().map(|segment| segment.first);
        let kept = |record: &Record| first.is_some_and(|first| record.index >= first);
        // A segment may begin in the middle of an index.
        let count = self.archive.reader().count(1) + (2..=4).map(|owner| self.archive.reader().count(owner)).sum::<u64>();
        self.forgotten = self.log.len() - count as usize;
        assert!(self.log[self.forgotten..].iter().all(kept));
    }

    fn expected(&self, owner: u64) -> Vec<Record> {
        let own = self.log[self.forgotten..].iter().filter(|record| record.owner == owner).cloned();
        own.map(|record| {
            let is_wiped = self.wiped.contains(&(record.index, record.part));
            Record { body: if is_wiped { Vec::new() } else { record.body }, ..record }
        })
        .collect()
    }

    fn check(&self, dice: &mut Dice) {
        let owner = 1 + dice.below(4_u64);
        let own = self.expected(owner);
        let reader = self.archive.reader();
        assert_eq!(reader.count(owner), own.len() as u64);
        let query = self.query(owner, dice);
        let expected = answer(&own, &query);
        assert_eq!(reader.page(&query).unwrap(), expected, "{query:?}");
        if let Some(record) = own.get(dice.below(own.len().max(1))) {
            assert_eq!(reader.get(owner, record.index, record.part).unwrap().as_ref(), Some(record));
            assert_eq!(reader.get(owner + 9, record.index, record.part), Ok(None));
        }
    }

    fn query(&self, owner: u64, dice: &mut Dice) -> RecordQuery {
        let end = self.log.last().map_or(9, |last| last.index + 5);
        let mut position = |odds: u32| (dice.below(odds) == 0).then(|| (dice.below(end), dice.below(2_u32)));
        let (after, before) = (position(3), position(3));
        let mut time = |odds: u32| (dice.below(odds) == 0).then(|| dice.below(self.time_ms + 50));
        let (start_ms, end_ms) = (time(5), time(5));
        let party = (dice.below(2) == 0).then(|| Party::named(&[dice.below(PARTIES) + 1]));
        RecordQuery { owner, after, before, start_ms, end_ms, party, backwards: dice.below(2) == 0, max: dice.below(12) }
    }
}

/// What the standard asks, in the plainest way.
fn answer(own: &[Record], query: &RecordQuery) -> RecordPage {
    let fits = |record: &&Record| {
        let position = (record.index, record.part);
        let has = |party| party_names(record.owner, &record.body).is_none_or(|names| names.map(Party::named).contains(&party));
        query.party.is_none_or(has)
            && query.after.is_none_or(|after| position > after)
            && query.before.is_none_or(|before| position < before)
            && query.start_ms.is_none_or(|start| record.time_ms >= start)
            && query.end_ms.is_none_or(|end| record.time_ms <= end)
    };
    let found: Vec<_> = own.iter().filter(fits).cloned().collect();
    let count = found.len().min(query.max);
    let records = if query.backwards { found[found.len() - count..].to_vec() } else { found[..count].to_vec() };
    RecordPage { records, complete: found.len() <= query.max }
}

/// The long form: `CONCLAVE_ROUNDS=2000 cargo test -p conclave-archive model`
#[test]
fn any_sequence_of_calls() {
    let rounds = std::env::var("CONCLAVE_ROUNDS").map_or(40, |rounds| rounds.parse().unwrap());
    for seed in 0..rounds {
        println!("seed {seed}");
        let (mut dice, mut both) = (Dice::new(seed), Both::new());
        for _ in 0..300 {
            both.step(&mut dice);
            both.check(&mut dice);
        }
        assert_eq!(both.archive.damaged(), vec![]);
    }
}
