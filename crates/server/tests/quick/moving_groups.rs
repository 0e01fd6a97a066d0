//! The groups of Prosody's `mod_groups` become groups here.

use std::path::Path;

use expect_test::expect;

use crate::common::CONCLAVE;
use crate::common::account::request;
use crate::common::outside::Site;
use crate::moving_accounts::{NO_MESSAGES, host, put, run};

fn start_site(dir: &Path, accounts: &[&str]) -> Site {
    let users = accounts.iter().map(|name| format!("<user name='{name}' password='pencil'>{NO_MESSAGES}</user>"));
    put(dir, "site.xml", host(&String::from_iter(users)));
    Site::start(dir, "password_iterations = 4096")
}

/// A member without a domain is at `localhost`.
fn group(attributes: &str, members: &[&str]) -> String {
    let member = |name: &&str| format!("<member jid='{name}{}'/>", if name.contains('@') { "" } else { "@localhost" });
    format!("<group xmlns='urn:conclave:account:1' {attributes}>{}</group>", String::from_iter(members.iter().map(member)))
}

fn manage(site: &Site, words: &str) -> String {
    CONCLAVE.run(&site.node.dir, &words.split(' ').collect::<Vec<_>>()).success()
}

#[test]
fn a_group_follows_its_file_until_it_has_a_room() {
    let dir = tempfile::tempdir().unwrap();
    let site = start_site(dir.path(), &["ann", "bob", "cy"]);
    let import = |words: &str, members: &[&str]| {
        put(dir.path(), "groups.xml", host(&group("name='Sales'", members)));
        run(&site, words, dir.path())
    };

    assert!(import("import --dry-run", &["ann", "bob"]).ends_with("accounts: 3 new\ngroups: 1 new\n"));
    assert_eq!(manage(&site, "group list"), "");
    assert_eq!(import("import", &["ann", "bob"]), "accounts: 3 new\ngroups: 1 new\n");
    assert_eq!(import("import", &["ann", "bob"]), "accounts: 3 unchanged\ngroups: 1 unchanged\n");

    // The files say nothing about this account.
    manage(&site, "group add Sales local");
    expect![[r#"
        warning: these join an existing group
          Sales: cy@localhost
        warning: these leave a group
          Sales: bob@localhost
        accounts: 3 unchanged
        groups: 1 changed
    "#]]
    .assert_eq(&import("import", &["ann", "cy"]));
    let roster = request(&mut site.session("ann", "pencil"), "get", "<query xmlns='jabber:iq:roster'/>");
    assert_eq!(["cy@", "local@", "bob@"].map(|contact| roster.contains(contact)), [true, true, false], "{roster}");

    manage(&site, "room create leads membersonly=1");
    manage(&site, "group attach Sales leads");
    assert!(import("import", &["ann", "bob", "cy"]).contains("refused: the group exists, differs from its file"));
    assert!(!manage(&site, "group show Sales").contains("bob@"));
}

#[test]
fn what_a_group_cannot_be_here_stops_the_import_before_it_writes() {
    let dir = tempfile::tempdir().unwrap();
    // The account `local` exists, and is another person's.
    let site = start_site(dir.path(), &["ann", "bob", "local"]);
    let groups = [
        group("name='All' public='true'", &["ann", "bob"]),
        group("name='Help' public='true'", &["ann", "local", "paris@example.net"]),
        group("name='HELP'", &["bob"]),
        group("name='..'", &["bob"]),
    ];
    put(dir.path(), "groups.xml", host(&groups.concat()));

    expect![[r#"
        left out: members of a group whose accounts this run does not import
          Help: local@localhost
        loss: contacts from a group, because its members here must be accounts of this cluster
          Help: paris@example.net
        loss: contacts of the accounts outside a public group, because here only its members see each other
          Help
        loss: the contacts from a group, because a group named "Help" already exists
          HELP
        loss: the contacts from a group, because the name of a group must not be ".."
          ..
        refused: the account exists, differs from its file, and was created or has a new login here; --replace-accounts overwrites it, and --merge=NAME adds only its messages
          local@localhost (PATH/accounts/site.xml)
        accounts: 1 refused
        groups: 2 skipped
        conclave: nothing was imported, because data would be lost; see the lines that begin with "loss". To go without that data, add --accept-loss
    "#]]
    .assert_eq(&run(&site, "import", dir.path()));
    assert_eq!(manage(&site, "group list"), "");

    assert!(run(&site, "import --accept-loss", dir.path()).contains("groups: 2 new, 2 skipped"));
    assert!(manage(&site, "group show Help").contains("1 member"));
}
