use std::path::Path;

use conclave_daemon::run::Running;
use expect_test::expect;

use crate::cli::program;
use crate::fixtures::settings;

async fn typed(words: &'static str, dir: &Path) -> String {
    let dir = dir.to_owned();
    tokio::task::spawn_blocking(move || program::typed("user", words, &dir)).await.unwrap()
}

#[tokio::test]
async fn accounts_are_managed_beside_a_running_node() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("password"), "\u{feff}secret\r\nanything else\r\n").unwrap();
    std::fs::write(dir.path().join("empty"), "\n").unwrap();
    std::fs::write(dir.path().join("conclave.toml"), "domain = \"localhost\"\ndir = \".\"\ncertificate = \"c\"\nkey = \"k\"\n")
        .unwrap();
    let mut said = typed("list --dir DIR", dir.path()).await;
    let running = Running::start_seen(settings(dir.path(), &[]), Default::default()).await.unwrap();
    for words in [
        "add romeo --password-file DIR/password --dir DIR",
        "add Juliet@localhost --password-file DIR/password --config DIR/conclave.toml",
        "add romeo --password-file DIR/password --dir DIR",
        "add romeo@example.org --password-file DIR/password --dir DIR",
        "add tybalt --password-file DIR/empty --dir DIR",
        "add tybalt --password-file DIR/absent --dir DIR",
        "--dir DIR list",
        "passwd romeo --password-file DIR/password --dir DIR",
        "passwd tybalt --password-file DIR/password --dir DIR",
        "del romeo --dir DIR",
        "del romeo --dir DIR",
        "list --dir DIR",
        "list --dir DIR/elsewhere",
    ] {
        said += &format!("> {words}\n{}", typed(words, dir.path()).await);
    }
    expect![[r#"
        not done: no node is running here: nothing is listening on DIR/admin.sock. Start one with `conclave serve`, or pass the data directory of a running node with --dir
        > add romeo --password-file DIR/password --dir DIR
        romeo@localhost added
        > add Juliet@localhost --password-file DIR/password --config DIR/conclave.toml
        juliet@localhost added
        > add romeo --password-file DIR/password --dir DIR
        not done: the account romeo@localhost already exists; use `conclave user passwd` to change its password
        > add romeo@example.org --password-file DIR/password --dir DIR
        not done: romeo@example.org is not an account of this server, whose domain is localhost
        > add tybalt --password-file DIR/empty --dir DIR
        not done: the password is empty
        > add tybalt --password-file DIR/absent --dir DIR
        not done: cannot read the password from DIR/absent: No such file or directory (os error 2)
        > --dir DIR list
        juliet@localhost
        romeo@localhost
        > passwd romeo --password-file DIR/password --dir DIR
        romeo@localhost has a new password
        > passwd tybalt --password-file DIR/password --dir DIR
        not done: there is no account tybalt@localhost
        > del romeo --dir DIR
        romeo@localhost deleted
        > del romeo --dir DIR
        romeo@localhost deleted
        > list --dir DIR
        juliet@localhost
        > list --dir DIR/elsewhere
        not done: no node is running here: nothing is listening on DIR/elsewhere/admin.sock. Start one with `conclave serve`, or pass the data directory of a running node with --dir
    "#]].assert_eq(&said);
    let juliet = conclave_xmpp::BareJid::parse("juliet@localhost").unwrap();
    assert!(running.node.accounts.credentials(&juliet).unwrap().verify_plain("secret"));
    running.stop().await;
}
