//! `conclave backup check`: verifies a backup and shows what it contains.

use std::io::Write;
use std::path::Path;

use conclave_daemon::admin::call::CliError;
use conclave_node::storage::backup::{BackupHeader, BackupReader, Contents};
use conclave_xmpp::Timestamp;

use super::{name_of, open, refused};
use crate::complaint::complain;
use crate::plural::counted;

/// Reads a backup to its end, which verifies it.
pub(super) fn read(file: &Path) -> Result<(BackupHeader, Contents), CliError> {
    let read = BackupReader::open(open(file)?).and_then(|(head, mut reader)| {
        let contents = Contents::read(&mut reader)?;
        reader.close().map(|()| (head, contents))
    });
    read.map_err(|error| refused(format!("{} {error}", name_of(file))))
}

pub(super) fn check(file: &Path, accepts_loss: bool, out: &mut impl Write) -> Result<(), CliError> {
    let (head, contents) = read(file)?;
    write!(out, "{}", described(&name_of(file), &head, &contents)).map_err(CliError::Output)?;
    complain_of(&contents);

    if !contents.is_whole() && !accepts_loss {
        return Err(refused(format!("{} is incomplete. A restore brings back all that it has", name_of(file))));
    }
    Ok(())
}

/// Reports the messages and files that an existing backup lacks.
pub(super) fn complain_of(contents: &Contents) {
    let advice =
        "make a backup with `--files`, or copy the old nodes' `files` directories into the restored one before it starts";
    complain_with_advice(contents, advice);
}

/// Reports the messages and files that a backup lacks. `advice` is for missing files of the nodes' disks.
pub(super) fn complain_with_advice(contents: &Contents, advice: &str) {
    contents.lacks.iter().for_each(|lacks| complain(&format!("messages are missing from the archive: {lacks}")));

    let Contents { files, files_named, files_in_bucket, .. } = contents;
    if files < files_named {
        complain(&format!("the backup lacks {} of {files_named} files: {advice}", files_named - files));
    }
    if *files_in_bucket > 0 {
        complain(&format!(
            "the backup lacks the files in the bucket ({files_in_bucket}): copy the bucket too, for example with `rclone sync`"
        ));
    }
}

/// What is in a backup, in a few words.
pub(super) fn summary(head: &BackupHeader, contents: &Contents) -> String {
    let (accounts, rooms) = (counted(contents.accounts, "account"), counted(contents.rooms, "room"));
    let files = match contents.files_named {
        0 => String::new(),
        named => format!(", with {} of {}", contents.files, counted(named, "uploaded file")),
    };
    format!("{accounts} of {}, and {rooms} at {}{files}", head.domain, head.service_domain)
}

fn described(name: &str, head: &BackupHeader, contents: &Contents) -> String {
    let made = Timestamp(head.time.saturating_mul(1000));
    let how = if head.salvaged { "salvaged" } else { "created" };
    let missing = contents.missing(head);
    let shards = match missing.as_slice() {
        [] => format!("all {}", head.shards),
        missing => format!("{} of {}; without {missing:?}", usize::from(head.shards) - missing.len(), head.shards),
    };
    let state = if contents.is_whole() { "intact" } else { "undamaged, but incomplete" };
    format!(
        "{name} is {state}\n\
         accounts  {} of {}\n\
         rooms     {} at {}\n\
         shards    {shards}\n\
         messages  {} in archives\n\
         files     {} of {}\n\
         states    {} bytes\n\
         cluster   {}, feature level {}\n\
         {how:9} {made}, by Conclave {}\n",
        contents.accounts,
        head.domain,
        contents.rooms,
        head.service_domain,
        contents.archived,
        contents.files,
        contents.files_named,
        contents.bytes,
        head.cluster,
        head.feature_level,
        head.version,
    )
}

#[cfg(test)]
mod tests {
    use conclave_node::storage::backup::{Record, Writer};
    use conclave_raft::GroupId;
    use expect_test::expect;

    use super::*;

    #[test]
    fn a_backup_is_described() {
        let head = BackupHeader {
            version: "0.3.0".to_owned(),
            feature_level: 3,
            time: 1_793_239_200,
            cluster: "conclave-3f".to_owned(),
            domain: "example.org".to_owned(),
            service_domain: "rooms.example.org".to_owned(),
            shards: 3,
            salvaged: true,
        };
        let mut writer = Writer::begin(Vec::new(), &head).unwrap();
        let pair = |key: &'static str| Ok((key.as_bytes().into(), "value".as_bytes().into()));
        writer.group(GroupId(0), 1, [pair("account/a@example.org")].into_iter()).unwrap();
        let record = Record { index: 1, owner: 1, body: b"hello".to_vec(), ..Record::default() };
        writer.archive(GroupId(2), vec![record], None).unwrap();
        writer.group(GroupId(2), 1, [pair("room/r@rooms.example.org\0head")].into_iter()).unwrap();
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("backup");
        std::fs::write(&file, writer.end().unwrap()).unwrap();
        let mut said = Vec::new();
        check(&file, false, &mut said).unwrap();
        let said = String::from_utf8(said).unwrap().replace(dir.path().to_str().unwrap(), "DIR");
        expect![[r#"
            DIR/backup is intact
            accounts  1 of example.org
            rooms     1 at rooms.example.org
            shards    1 of 3; without [0, 2]
            messages  1 in archives
            files     0 of 0
            states    60 bytes
            cluster   conclave-3f, feature level 3
            salvaged  2026-10-29T02:00:00.000Z, by Conclave 0.3.0
        "#]]
        .assert_eq(&said);
    }
}
