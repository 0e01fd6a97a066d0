//! Files at an S3 server that fails, changes its keys, or differs from Amazon's.

use std::fs;
use std::path::Path;

use conclave_testkit::mock_bucket::{Fault, MockBucket};
use conclave_testkit::{Execute, STEP_LIMIT, WITHOUT_TLS, within};

use crate::common::CONCLAVE;
use crate::common::files::{bytes, serve, uploader, web};

/// The report of a `serve --check` that exits with 0.
fn check(dir: &Path, settings: &str, environment: &[(&str, &str)]) -> String {
    fs::write(dir.join("settings"), format!("dir = 'data'\n{WITHOUT_TLS}{settings}")).unwrap();
    let mut command = CONCLAVE.command(&["serve", "--check", "--config", "settings"]);
    command.current_dir(dir).env_clear().env("SSL_CERT_FILE", "/dev/null").envs(environment.iter().copied());
    command.execute().success()
}

#[test]
fn a_transient_failure_is_retried_twice_and_a_broken_download_continues() {
    let (dir, bucket) = (tempfile::tempdir().unwrap(), MockBucket::start());
    let node = serve(dir.path(), &bucket.settings(dir.path()), &[]);
    let (web, picture) = (web(&node), bytes(600_000));

    bucket.state().faults = [Fault::Status(503), Fault::Cut].into();
    let slot = uploader(&node).upload(web, &picture);
    bucket.state().faults = [Fault::Status(500), Fault::Cut, Fault::Cut, Fault::Cut].into();
    slot.get(web).has(&picture);

    for (status, attempts) in [(429, 3), (403, 1)] {
        bucket.state().faults = [Fault::Status(status); 5].into();
        slot.get(web).is(503, "");
        assert_eq!(5 - bucket.state().faults.len(), attempts, "{status}");
    }
}

#[test]
fn a_deleted_file_leaves_the_bucket_and_the_quota() {
    let (dir, bucket) = (tempfile::tempdir().unwrap(), MockBucket::start());
    let node = serve(dir.path(), &(bucket.settings(dir.path()) + "limits.account_files_max = 2"), &[]);
    let mut client = uploader(&node);
    let [deleted, kept] = [(); 2].map(|()| client.upload(web(&node), b"note"));

    CONCLAVE.run(&node.dir, &["file", "delete", &deleted.url, "--now"]).success();
    within(STEP_LIMIT, "the deletion of the object", || (bucket.state().objects.len() == 1).then_some(()));
    within(STEP_LIMIT, "a free slot", || client.slot(1, "").ok());
    kept.get(web(&node)).has(b"note");
}

#[test]
fn a_restored_cluster_deletes_no_object_until_it_is_allowed_to() {
    let [dir, trial_dir] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let bucket = MockBucket::start();
    let node = serve(dir.path(), &bucket.settings(dir.path()), &[]);
    let mut client = uploader(&node);
    let [shared, own] = [(); 2].map(|()| client.upload(web(&node), b"note"));

    let backup = dir.path().join("backup").display().to_string();
    node.admin().run(&format!("backup create {backup}")).success();
    CONCLAVE.run(&trial_dir.path().join("data"), &["backup", "restore", &backup]).success();
    let trial = serve(trial_dir.path(), &bucket.settings(trial_dir.path()), &[]);
    trial.admin().succeeds("cluster status", "files_s3_deletes");
    trial.admin().run(&format!("file delete --now {}", shared.url)).success();

    // Both clusters look for ended files at the same moments, so the trial has had its turn afterwards.
    for slot in [own, client.upload(web(&node), b"note")] {
        let count = bucket.state().objects.len();
        node.admin().run(&format!("file delete --now {}", slot.url)).success();
        within(STEP_LIMIT, "the deletion of the object", || (bucket.state().objects.len() < count).then_some(()));
    }
    shared.get(web(&node)).has(b"note");

    trial.admin().run("settings set files_s3_deletes true").success();
    within(STEP_LIMIT, "the deletion by the trial", || bucket.state().objects.is_empty().then_some(()));
    assert!(!trial.admin().run("cluster status").success().contains("files_s3_deletes"));
}

#[test]
fn new_keys_apply_at_once_and_an_unusable_file_leaves_the_last_ones() {
    let (dir, bucket) = (tempfile::tempdir().unwrap(), MockBucket::start());
    let node = serve(dir.path(), &bucket.settings(dir.path()), &[]);
    let slot = uploader(&node).upload(web(&node), b"note");

    for keys in ["SECOND secret token\n", ""] {
        fs::write(dir.path().join("keys"), keys).unwrap();
        slot.get(web(&node)).has(b"note");
        let request = bucket.state().last_request.clone();
        assert!(request.contains("Credential=SECOND") && request.contains("X-Amz-Security-Token=token"), "{request}");
    }

    bucket.state().denied = Some("SECOND");
    slot.get(web(&node)).is(503, "");
    node.await_said("the node uses its earlier keys");
}

#[test]
fn a_check_warns_of_each_missing_permission() {
    let (dir, bucket) = (tempfile::tempdir().unwrap(), MockBucket::start());
    let settings = bucket.settings(dir.path());

    for (denied, action) in
        [("PUT ", "PutObject"), ("GET /bucket/probe", "GetObject"), ("list-type", "ListBucket"), ("DELETE ", "DeleteObject")]
    {
        assert!(bucket.state().objects.is_empty());
        bucket.state().denied = Some(denied);
        let said = check(dir.path(), &settings, &[]);
        assert!(
            said.contains(&format!("warning  bucket: the S3 server answered 403 Forbidden AccessDenied ({action})")),
            "{said}"
        );
    }
}

#[test]
fn a_check_tries_the_folder_of_uploads_and_leaves_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let files = dir.path().join("data/files");
    let check = || check(dir.path(), "websocket = ['127.0.0.1:0']", &[]);

    fs::create_dir_all(&files).unwrap();
    assert!(check().contains("uploads: wrote, read, listed and deleted a file"));
    assert_eq!(files.read_dir().unwrap().count(), 0);

    fs::write(files.join("drafts"), "").unwrap();
    assert!(check().contains("warning  uploads: cannot store a file"));
}

#[test]
fn the_proxy_of_the_environment_applies_only_with_the_setting() {
    let dir = tempfile::tempdir().unwrap();
    let [bucket, proxy] = [(); 2].map(|()| MockBucket::start());
    proxy.state().denied = Some("http://");

    for (setting, exempt, expected) in [
        ("", "", "deleted an object"),
        ("files_s3_use_proxy = true", "", "403 Forbidden"),
        ("files_s3_use_proxy = true", "127.0.0.1", "deleted an object"),
    ] {
        let settings = bucket.settings(dir.path()) + setting;
        let said = check(dir.path(), &settings, &[("HTTP_PROXY", &proxy.url), ("NO_PROXY", exempt)]);
        assert!(said.contains(expected), "{said}");
    }
}
