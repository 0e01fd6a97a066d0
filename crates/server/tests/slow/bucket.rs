//! Files in the bucket of a real S3 server.

mod garage;

use conclave_testkit::Execute;
use rustix::process::Signal;

use crate::common::files::{Response, bytes, on_disk, serve, uploader, web};
use crate::common::monitor::Monitor;
use crate::common::{Bystanders, CONCLAVE, DevServer, Reach};
use crate::huge_pages::NO_HUGE_PAGES;
use garage::Garage;

#[test]
fn a_bucket_has_exactly_the_files_that_the_records_name() {
    let mut garage = Garage::start();
    let (url, keys) = (garage.url(), garage.keys_file());
    let settings = [("CONCLAVE_FILES_S3", &*url), ("CONCLAVE_FILES_S3_BUCKET", "files"), ("CONCLAVE_FILES_S3_KEYS_FILE", &keys)];
    let settings = [&settings[..], &[("CONCLAVE_SHARDS", "1"), NO_HUGE_PAGES]].concat();
    let server = DevServer::start_in(tempfile::tempdir().unwrap(), 2, &settings);
    crate::files::pass_100_mib(&server, 2);
    the_second_of_two_uploads_leaves_no_object(&server, &garage);
    a_backup_warns_of_the_bucket(&server);
    an_outage_stops_only_files(&server, &mut garage);
    server.dev.user(&["del", "user", "--now", "--erase-files"]);
    garage.await_objects(0);
    files_on_disk_stay_readable_and_wrong_keys_are_logged(&settings, &keys);
}

fn the_second_of_two_uploads_leaves_no_object(server: &DevServer, garage: &Garage) {
    let slot = server.bind("user", "race").slot(5, "text/html").unwrap();
    let [first, second] = [1, 2].map(|node| slot.begin_put(server.web(node), 5));
    Response::after(first, b"first").is(201, "");
    Response::after(second, b"other").is(409, "already has another file");
    slot.request(server.web(2), "GET", "Range: bytes=1-3\r\n").is(206, "attachment").has(b"irs");
    garage.await_objects(2);
}

fn a_backup_warns_of_the_bucket(server: &DevServer) {
    let (is_made, said) = CONCLAVE.run(&server.dev.node_dir(1), &["backup", "create", "/dev/null"]).outcome();
    assert!(is_made && said.contains("lacks the files in the bucket (2): copy the bucket"), "{said}");
}

fn an_outage_stops_only_files(server: &DevServer, garage: &mut Garage) {
    let (mut client, web, picture) = (server.bind("user", "outage"), server.web(1), bytes(700_000));
    let (old, new) = (client.upload(web, &picture), client.slot(picture.len(), "").unwrap());
    let under_way = new.begin_put(web, picture.len());
    garage.kill();
    Response::after(under_way, &picture).is(503, "cannot be reached");
    old.get(web).is(503, "cannot be reached");
    server.dev.on(1, &["file", "delete", &old.url, "--now"]);
    [&old, &new].into_iter().for_each(|slot| _ = slot.get(web).is(404, ""));
    Bystanders::of(server).still_chat();
    let said = server.dev.said();
    assert!(said.contains("the connection to the S3 server failed") && !said.contains("X-Amz"), "{said}");
    let monitor = Monitor(server.dev.address(0, "http"));
    monitor.await_outage("bucket");

    garage.start_again();
    monitor.await_recovery("bucket");
    new.put(web, &picture).is(201, "");
    new.get(server.web(2)).has(&picture);
    garage.await_objects(3);
    assert_eq!(on_disk(&server.dev.node_dir(1)).len(), 0);
}

fn files_on_disk_stay_readable_and_wrong_keys_are_logged(settings: &[(&str, &str)], keys: &str) {
    let dir = tempfile::tempdir().unwrap();
    let mut node = serve(dir.path(), "", &[]);
    let slot = uploader(&node).upload(web(&node), b"before");
    node.end(Signal::TERM);

    let check = || {
        let mut command = CONCLAVE.command(&["serve", "--check", "--config"]);
        command.arg(dir.path().join("conclave.toml")).envs(settings.iter().copied()).execute().success()
    };
    assert!(check().contains("bucket: wrote, read, listed and deleted an object"));
    std::fs::write(keys, "unknown keys").unwrap();
    assert!(check().contains("warning  bucket: the S3 server answered 403"));

    let node = serve(dir.path(), "", settings);
    slot.get(web(&node)).has(b"before");
    node.bind("user", "again").slot(5, "").unwrap().put(web(&node), b"after").is(503, "");
    node.await_said("the S3 server answered 403 Forbidden AccessDenied");
}
