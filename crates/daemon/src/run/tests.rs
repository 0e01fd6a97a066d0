mod accounts;
mod clients;

use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use conclave_meta::{Actor, DeleteOptions, MetaRequest};
use conclave_node::sessions::session::handle::EndCause;
use conclave_xmpp::BareJid;
use expect_test::expect;
use tokio::net::TcpStream;

use super::*;
use crate::fixtures::{lone_node, settings};

impl Running {
    async fn start(settings: Settings) -> Result<Running, StartError> {
        Running::start_seen(settings, Arc::default()).await
    }
}

async fn refusal(settings: Settings, dir: &Path) -> String {
    let error = Running::start(settings).await.err().unwrap();
    error.to_string().replace(dir.to_str().unwrap(), "DIR")
}

#[tokio::test]
async fn a_node_that_stopped_listens_no_more_and_can_start_again() {
    let (dir, running) = lone_node().await;
    let address = running.node.addresses.c2s[0];
    assert_ne!(address.port(), 0);
    // This silent client must not delay the node's shutdown.
    let _silent = TcpStream::connect(address).await.unwrap();
    tokio::time::timeout(Duration::from_secs(10), running.stop()).await.unwrap();
    TcpStream::connect(address).await.unwrap_err();
    assert!(!admin::socket(dir.path()).exists());
    Running::start(settings(dir.path(), &[])).await.unwrap().stop().await;
}

#[tokio::test]
async fn what_keeps_a_node_from_starting_is_said() {
    let dir = tempfile::tempdir().unwrap();
    let holder = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let taken = holder.local_addr().unwrap();
    let said = refusal(settings(dir.path(), &[("CONCLAVE_C2S", &taken.to_string())]), dir.path()).await;
    expect!["cannot listen on ADDRESS: Address already in use (os error 98). Another process uses this port; stop it, or choose another port"].assert_eq(&said.replace(&taken.to_string(), "ADDRESS"));
    drop(holder);

    std::fs::write(dir.path().join("file"), "").unwrap();
    let said = refusal(settings(&dir.path().join("file/dir"), &[]), dir.path()).await;
    expect!["cannot create the data directory DIR/file/dir: Not a directory (os error 20); set `dir` to use another one"]
        .assert_eq(&said);

    let certificate = [("CONCLAVE_CERTIFICATE", "/nowhere.pem"), ("CONCLAVE_KEY", "/nowhere.pem")];
    expect!["/nowhere.pem cannot be read: No such file or directory (os error 2)"]
        .assert_eq(&refusal(settings(dir.path(), &certificate), dir.path()).await);

    let long = dir.path().join("d".repeat(100));
    let length = admin::socket(&long).as_os_str().len().to_string();
    let said = refusal(settings(&long, &[]), dir.path()).await;
    expect!["cannot create the admin socket DIR/LONG/admin.sock: path must be shorter than SUN_LEN. Its path is LENGTH bytes long, and the system limit is about 100; choose a data directory with a shorter path"].assert_eq(&said.replace(&"d".repeat(100), "LONG").replace(&length, "LENGTH"));
}

#[tokio::test]
async fn no_node_starts_on_an_interrupted_restore_which_can_then_be_repeated() {
    use conclave_node::storage::restore::{RestoreError, restore};

    let dir = tempfile::tempdir().unwrap();
    let settings = settings(dir.path(), &[]);
    let data = settings.dir.clone();
    std::fs::create_dir_all(data.join("restoring")).unwrap();

    let said = refusal(settings, dir.path()).await;
    assert!(said.contains("`conclave backup restore` has not finished"), "{said}");

    let repeated = restore(&data, Default::default(), std::io::empty()).err();
    assert!(matches!(repeated, Some(RestoreError::Backup(_))), "the directory is refused: {repeated:?}");
}

#[tokio::test]
async fn only_its_user_can_administer_a_node() {
    let dir = tempfile::tempdir().unwrap();
    let running = Running::start(settings(&dir.path().join("data"), &[])).await.unwrap();
    let mode = |path: &Path| std::fs::metadata(path).unwrap().permissions().mode() & 0o777;
    assert_eq!(mode(&dir.path().join("data")), 0o700);
    assert_eq!(mode(&admin::socket(&dir.path().join("data"))), 0o600);
    running.stop().await;
}

#[tokio::test]
async fn the_sessions_of_a_deleted_account_end() {
    let (_dir, running) = lone_node().await;
    running.node.accounts.add("romeo", "secret").await.unwrap();
    let handle = running.node.sessions.begin(&BareJid::parse("romeo@localhost").unwrap(), 0, "phone").unwrap();
    running.node.accounts.delete("romeo", DeleteOptions { is_final: true, erases_files: false }, &Actor::Socket).await.unwrap();
    assert_eq!(tokio::time::timeout(Duration::from_secs(10), handle.ended()).await.unwrap(), EndCause::AccountDeleted);
    running.stop().await;
}

#[tokio::test]
async fn what_a_node_is_told_of_the_service_counts_at_the_beginning_only() {
    let dir = tempfile::tempdir().unwrap();
    let running = Running::start(settings(dir.path(), &[("CONCLAVE_ROOMS_MAX", "5")])).await.unwrap();
    assert_eq!(holds(&running, "rooms_max"), "5");
    running.stop().await;
    let running = Running::start(settings(dir.path(), &[("CONCLAVE_ROOMS_MAX", "7")])).await.unwrap();
    assert_eq!(holds(&running, "rooms_max"), "5");
    let (meta, gaps) = (running.node.cluster.meta(), running.node.probes.clock_gaps());
    let (_, components) = tokio::sync::watch::channel(Vec::new());
    let mut terms = conclave_node::shards::home_settings::follow(&running.node.settings, 1, [0; 32], meta, gaps, components);
    assert_eq!(terms.borrow().rooms_max, 5);
    let set = |key: &str, value: &str| MetaRequest::Set { key: key.to_owned(), value: value.to_owned() };
    running.node.cluster.ask(set("rooms_max", "9")).await.unwrap();
    let followed = terms.wait_for(|terms| terms.rooms_max == 9);
    tokio::time::timeout(Duration::from_secs(10), followed).await.unwrap().unwrap();
    running.stop().await;

    let said = refusal(settings(dir.path(), &[("CONCLAVE_DOMAIN", "other.example")]), dir.path()).await;
    expect![[r#"the cluster refused to register this node: `domain` is "other.example" on node 1, but the cluster's value is "localhost" and cannot be changed: use that value, or create a new cluster"#]].assert_eq(&said);
}

fn holds(running: &Running, key: &str) -> String {
    running.node.cluster.meta().borrow().service()[key].clone()
}
