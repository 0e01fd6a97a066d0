//! The records of uploaded files, from the slot to their removal.

use std::collections::BTreeMap;
use std::sync::Arc;

use conclave_accounts::files::{CopyFate, FileAction, FileContent, FileId, FileRecord, FileRecords, FileStage, SLOT_MS};
use conclave_cluster::Shard;
use conclave_cluster::delivery::answer::HomeReply;
use conclave_cluster::delivery::frame::Direct;
use conclave_cluster::delivery::request::RequestKind;
use conclave_cluster::erasure::UndoWindow;
use conclave_meta::Limit;
use conclave_muc::{ClockGaps, ClockTime};
use conclave_xmpp::upload::UploadSettings;
use conclave_xmpp::{Stanza, Timestamp, keyed_hash};

use crate::bench::{Bench, checkpoint, finds, session};

const DAY_MS: u64 = 24 * SLOT_MS;
const SMALL: &str = "filename='a' size='1'";

fn content(hash: u8) -> FileContent {
    FileContent { hash: [hash; 32], is_in_bucket: false }
}

impl Bench {
    fn with_uploads() -> Bench {
        let (mut bench, url) = (Bench::new(), Some("https://h/files".to_owned()));
        Arc::make_mut(&mut bench.context.service).uploads =
            UploadSettings { url, key: [7; 32], file_bytes_max: 100, account_bytes_max: 150, account_files_max: 3, days: 0 };
        bench
    }

    fn files(&self) -> FileRecords {
        self.replica.shard().accounts().files.clone()
    }

    fn ask_slot(&mut self, who: &str, attributes: &str) {
        let iq = format!(
            "<iq xmlns='jabber:client' type='get' id='s' to='upload.h'><request xmlns='urn:xmpp:http:upload:0' {attributes}/></iq>"
        );
        self.put(who, RequestKind::AccountStanza(Stanza::from_text(iq.as_bytes()).unwrap()));
    }

    /// The id of a new slot, or the error stanza.
    fn slot(&mut self, who: &str, attributes: &str) -> Result<FileId, String> {
        let before = self.files();
        self.ask_slot(who, attributes);
        self.commit_all();
        match &self.last_frame.direct[..] {
            [Direct::Stanza { bytes, .. }] => Err(String::from_utf8_lossy(bytes).into_owned()),
            _ => Ok(before.changes_to(&self.files())[0].0),
        }
    }

    fn file(&mut self, id: FileId, action: FileAction) -> Option<FileRecord> {
        self.put("node", RequestKind::File(id, action));
        assert_eq!(self.last_frame.answers[0].number == self.number, self.log.is_empty(), "the answer waits for the commit");
        self.commit_all();
        let HomeReply::File(record) = self.last_frame.answers[0].verdict.clone() else { panic!("{:?}", self.last_frame) };
        record.map(|record| *record)
    }

    /// The ended records at the monotonic time `now`, while the calendar is years ahead.
    fn ended_at(&mut self, now: u64, days: u32) -> Vec<FileId> {
        self.run(|replica, out| replica.tick(now, Timestamp(9999 * DAY_MS), out));
        self.run(|replica, out| {
            if let Some((home, shard)) = replica.home_mut() {
                home.expire_files(shard, days, out);
            }
        });
        self.commit_all();
        self.files().ended().collect()
    }
}

#[test]
fn a_bad_request_gets_its_reason_and_no_slot() {
    let mut bench = Bench::with_uploads();
    for (attributes, reason) in [
        ("size='1'", "must have a filename"),
        ("size='1' filename='..'", "must have a filename"),
        ("size='1' filename='..\\a'", "no slash, backslash"),
        ("size='1' filename='.\u{202e}.'", "must have a filename"),
        ("size='1' filename='a&#10;b'", "control character"),
        ("filename='a' size='0'", "positive number"),
        ("filename='a' size='-1'", "positive number"),
        ("filename='a' size='99999999999999999999999'", "<max-file-size>100<"),
        ("filename='a' size='1' content-type='audio/a&#10;Set-Cookie: a'", "must be a media type"),
        ("filename='a' size='1' content-type='audio/a,text/html'", "must be a media type"),
    ] {
        let error = bench.slot("ann", attributes).unwrap_err();
        assert!(error.contains(reason) && error.contains("type='modify'"), "{attributes}: {error}");
    }
    assert_eq!(bench.files(), FileRecords::default());
}

#[test]
fn a_name_loses_its_excess_and_its_marks_of_direction_but_keeps_its_extension() {
    for (given, kept) in [
        ("a".repeat(255), "a".repeat(255)),
        ("é".repeat(128), "é".repeat(127)),
        ("報".repeat(90) + ".pdf", "報".repeat(83) + ".pdf"),
        ("a".repeat(300) + ".tar.gz", "a".repeat(248) + ".tar.gz"),
        (format!("a.{}", "b".repeat(300)), format!("a.{}", "b".repeat(253))),
        ("a\u{202e}gnp.exe".to_owned(), "agnp.exe".to_owned()),
    ] {
        let mut bench = Bench::with_uploads();
        let id = bench.slot("ann", &format!("size='1' filename='{given}'")).unwrap();
        assert_eq!(*bench.files().get(&id).unwrap().name, *kept);
    }
}

#[test]
fn slots_count_towards_the_quotas_before_they_are_committed() {
    let mut bench = Bench::with_uploads();
    bench.ask_slot("ann", "filename='a' size='100'");
    assert!(
        bench
            .slot("ann", "filename='a' size='51'")
            .unwrap_err()
            .contains("at most 150 bytes of files (`account_files_bytes_max`), and has 100")
    );
    let [id, ..] = ["ann", "ann", "bob"].map(|who| bench.slot(who, SMALL).unwrap());
    assert!(bench.slot("ann", SMALL).unwrap_err().contains("at most 3 files"));
    bench.file(id, FileAction::End);
    bench.file(id, FileAction::Forget);
    bench.slot("ann", "filename='a' size='49'").unwrap();
}

#[test]
fn the_first_upload_wins_and_each_stage_survives_a_restart() {
    let (mut bench, mut store) = (Bench::with_uploads(), BTreeMap::new());
    let id = bench.slot("ann", "filename='é' size='9' content-type='a/b'").unwrap();
    let first = FileContent { is_in_bucket: true, ..content(1) };
    for (action, stage) in [
        (FileAction::Forget, Some(FileStage::Slot)),
        (FileAction::Store(first), Some(FileStage::Stored(first))),
        (FileAction::Store(content(2)), Some(FileStage::Stored(first))),
        (FileAction::Trash, Some(FileStage::Stored(first))),
        (FileAction::Restore, Some(FileStage::Stored(first))),
        (FileAction::End, Some(FileStage::Ended)),
        (FileAction::Restore, Some(FileStage::Ended)),
        (FileAction::Store(first), Some(FileStage::Ended)),
        (FileAction::Forget, None),
        (FileAction::Store(first), None),
    ] {
        assert_eq!(bench.file(id, action).map(|record| record.stage), stage, "{action:?}");
        checkpoint(&mut store, bench.replica.changes());
        for records in [Vec::from_iter(store.clone()), bench.replica.shard().freeze().collect()] {
            assert_eq!(Shard::read(Some(bench.index), &records).unwrap().accounts().files, bench.files(), "{action:?}");
        }
    }
}

#[test]
fn slots_and_files_expire_by_the_shard_clock() {
    let mut bench = Bench::with_uploads();
    let [unused, stored] = [(); 2].map(|()| bench.slot("ann", SMALL).unwrap());
    assert_eq!(bench.ended_at(SLOT_MS - 1, 2), []);
    bench.file(stored, FileAction::Store(content(1)));
    assert_eq!(bench.ended_at(SLOT_MS, 2), [unused]);
    assert_eq!(bench.ended_at(2 * DAY_MS, 2), [unused]);
    assert_eq!(bench.ended_at(2 * DAY_MS + SLOT_MS, 0), [unused]);
    assert_eq!(bench.ended_at(2 * DAY_MS + SLOT_MS, 2), [unused, stored]);
}

#[test]
fn a_hidden_file_waits_for_the_period() {
    finds("hidden-files-ended", "the file waits", || {
        let mut bench = Bench::with_uploads();
        let file = bench.slot("ann", SMALL).unwrap();
        bench.file(file, FileAction::Store(content(1)));

        // The limit falls from 30 days to 1 on the fifth day. The period is three days.
        let mut window = UndoWindow::default();
        for (day, days, is_ended) in [(0, 30, false), (2, 30, false), (5, 30, false), (5, 1, false), (7, 1, false), (8, 1, true)]
        {
            let value_of = |limit| if limit == Limit::UndoHours { 72 } else { u64::from(days) };
            window.sample(day * DAY_MS, value_of, Timestamp(day * DAY_MS), &ClockGaps::default());
            window.sample_shard(0, ClockTime(day * DAY_MS));
            bench.replica.set_cutoffs(window.cutoffs(0, 1));

            assert_eq!(bench.ended_at(day * DAY_MS, days).contains(&file), is_ended, "the file waits; day {day}");
        }
    });
}

#[test]
fn the_files_of_a_deleted_account_end_with_it() {
    let mut bench = Bench::with_uploads();
    let [of_ann, _] = ["ann", "bob"].map(|who| bench.slot(who, SMALL).unwrap());
    bench.delete(session("ann").jid.to_bare(), 1);
    assert_eq!(bench.ended_at(1, 0), [of_ann]);
}

#[test]
fn a_lagging_replica_keeps_the_files_that_it_does_not_know_yet() {
    finds("file-swept-early", "left: [Garbage, Garbage]", || {
        let mut bench = Bench::with_uploads();
        let state = |bench: &Bench| (bench.files(), bench.replica.shard().position());
        let lagging = state(&bench);
        let id = bench.slot("ann", SMALL).unwrap();
        let slot = bench.replica.shard().position();
        let fates = |(files, applied): (FileRecords, _)| [1, 2].map(|hash| files.fate(slot, [hash; 32], applied));
        assert_eq!(fates(lagging), [CopyFate::Needed; 2]);
        assert_eq!(fates(state(&bench)), [CopyFate::Undecided; 2]);
        bench.file(id, FileAction::Store(content(1)));
        assert_eq!(fates(state(&bench)), [CopyFate::Needed, CopyFate::Garbage]);
        for action in [FileAction::End, FileAction::Forget] {
            bench.file(id, action);
            assert_eq!(fates(state(&bench)), [CopyFate::Garbage; 2]);
        }
    });
}

#[test]
fn no_upload_is_presented_as_a_page() {
    finds("file-runs-as-page", "served with wrong headers", || {
        let inline =
            [("IMAGE/PNG", "image/png"), ("audio/ogg; codecs=opus", "audio/ogg"), ("text/plain", "text/plain; charset=utf-8")];
        let attached =
            ["image/svg+xml", "text/html", "video/a+xml", "application/pdf", ""].map(|given| (given, "application/octet-stream"));
        for (types, disposition) in [(&inline[..], "inline"), (&attached, "attachment")] {
            for (given, served) in types {
                let mut bench = Bench::with_uploads();
                let id = bench.slot("ann", &format!("filename='é\";.png' size='1' content-type='{given}'")).unwrap();
                let expected = (*served, format!("{disposition}; filename*=UTF-8''%C3%A9%22%3B.png"));
                assert_eq!(bench.files().get(&id).unwrap().presentation(), expected, "served with wrong headers");
            }
        }
    });
}

#[test]
fn an_id_names_its_shard_only_unchanged_and_with_its_key() {
    for shard in 0..440 {
        let key = keyed_hash(&[0; 32], &shard.to_string());
        let id = FileId::new(&key, key[..16].try_into().unwrap(), shard);
        let mut path = format!("{id}/name");
        assert_eq!([key, [0; 32]].map(|key| FileId::in_path(&key, &path)), [Some((id, shard)), None]);
        let at = usize::from(shard) % 44;
        let other =
            ["0", "f", "F", "é", "+", "/", ""].into_iter().cycle().skip(key[16].into()).find(|other| **other != path[at..=at]);
        path.replace_range(at..=at, other.unwrap());
        assert_eq!(FileId::in_path(&key, &path), None, "{path}");
    }
}
