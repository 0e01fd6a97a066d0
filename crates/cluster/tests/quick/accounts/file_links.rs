//! A file goes into the trash with the last direct message by which its uploader has shared it.

use std::sync::Arc;

use conclave_accounts::features::wipes::Undelivered;
use conclave_accounts::files::{FileAction, FileContent, FileId, FileRecords, TrashCause};
use conclave_cluster::delivery::request::RequestKind;
use conclave_xmpp::upload::{NAMESPACE, UploadSettings};
use conclave_xmpp::{Feature, Timestamp, ns};

use super::world::{World, account, after_each_step};
use crate::bench::finds;

fn with_uploads() -> World {
    let mut world = World::with(&["ann/1", "cat/1"]);
    let url = Some("https://o/files".to_owned());
    Arc::make_mut(&mut world.context.service).uploads =
        UploadSettings { url, key: [7; 32], file_bytes_max: 9, ..Default::default() };
    world
}

fn files(world: &World) -> FileRecords {
    world.homes[0].replica.shard().accounts().files.clone()
}

/// Ann uploads a file.
fn upload(world: &mut World) -> FileId {
    world.ask("ann/1", &format!("<iq type='get' id='s' to='upload.o'><request xmlns='{NAMESPACE}' filename='a' size='1'/></iq>"));
    let id = *files(world).iter().next().unwrap().0;

    world.ask_own(0, RequestKind::File(id, FileAction::Store(FileContent { hash: [1; 32], is_in_bucket: false })));
    world.settle();
    id
}

/// A line is the sender, the recipient, and `+ID` for a message with the link or `-ID` for its retraction.
fn send(world: &mut World, file: FileId, line: &str) {
    let [from, to, what] = Vec::from_iter(line.split(' '))[..] else { panic!("{line}") };
    let stanza = match what.split_at(1) {
        ("+", id) => format!("<message to='{to}@o' type='chat' id='{id}'><body>https://o/files/{file}/a</body></message>"),
        (_, id) => format!("<message to='{to}@o' type='chat' id='r'><retract xmlns='{}' id='{id}'/></message>", ns::RETRACT),
    };
    world.send(&format!("{from}/1"), &stanza);
}

fn cause(world: &World, file: FileId) -> Option<TrashCause> {
    files(world).get(&file).unwrap().trashed.map(|trashed| trashed.cause)
}

#[test]
fn a_file_follows_the_last_message_of_its_uploader() {
    finds("retracted-file-served", "ann bob -1", || {
        for (story, is_trashed) in [
            ("ann bob +1, ann bob -1", true),
            ("ann bob +1, ann dan +2, ann bob -1", false),
            ("ann bob +1, ann dan +1, ann bob -1", false),
            ("ann bob +1, ann dan +2, ann bob -1, ann dan -2", true),
            ("ann bob +1, ann bob -1, ann dan +2", false),
            ("ann bob +1, cat bob +1, cat bob -1", false),
            ("cat bob +1, cat bob -1", false),
            ("ann bob +1, cat bob +2, ann bob -1", true),
            ("ann bob +1, ann bob -1, cat bob +2", true),
        ] {
            let mut world = with_uploads();
            let file = upload(&mut world);
            for line in story.split(", ") {
                send(&mut world, file, line);
                world.release();
            }

            assert_eq!(cause(&world, file), is_trashed.then_some(TrashCause::Retracted), "{story}");
        }
    });
}

#[test]
fn a_file_follows_its_message_despite_a_crash_after_any_step() {
    for shard in 0..2 {
        let begin = || {
            let mut world = with_uploads();
            let file = upload(&mut world);
            send(&mut world, file, "ann bob +1");
            world.settle();
            send(&mut world, file, "ann bob -1");
            world
        };
        after_each_step(begin, |world| world.crash(shard), |world| assert_eq!(files(world).trashed_count(), 1));
    }
}

#[test]
fn the_uploader_cannot_bring_back_the_file_of_a_purged_message() {
    let mut world = with_uploads();
    let file = upload(&mut world);
    send(&mut world, file, "ann bob +1");
    world.release();

    let purged = Undelivered { sender: account("ann"), since: Timestamp(0), until: Timestamp(u64::MAX) };
    world.ask_own(1, RequestKind::PurgeUndelivered(purged));
    world.release();
    send(&mut world, file, "ann bob +2");
    world.release();

    assert_eq!(cause(&world, file), Some(TrashCause::Moderated));
}

#[test]
fn a_file_with_unknown_links_stays() {
    for (level, messages) in [(Feature::FileTrash.level() - 1, 1), (Feature::FileTrash.level(), 101)] {
        let mut world = with_uploads();
        world.set_level(level);
        let file = upload(&mut world);
        world.set_level(Feature::FileTrash.level());

        for sign in ['+', '-'] {
            (0..messages).for_each(|id| send(&mut world, file, &format!("ann bob {sign}{id}")));
            world.release();
        }
        assert_eq!(cause(&world, file), None, "{messages} messages");
    }
}
