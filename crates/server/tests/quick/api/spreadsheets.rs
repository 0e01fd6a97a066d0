//! Invitations and accounts from a spreadsheet.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use conclave_testkit::mock_directory::{Fault, MockDirectory, person};
use conclave_testkit::{Execute, Finished};
use expect_test::expect;
use serde_json::json;

use crate::common::account::{CHOSEN, use_link};
use crate::common::api::{Api, JSON};
use crate::common::{CONCLAVE, RawClient, Reach, between};

const STAFF: &str = "\u{feff}Our staff;;;;\r
\r
Login name;Full name;Groups;E-mail;Desk\r
zoe;Zoë <b>;garden, Kitchen;zoe@example.com;1\r
;;;;\r
cy;=1+1;Sales, east;;\r
old;;;;\r
sent;;;;\r
twin;;;;\r
Twin@localhost;;;;\r
root;;;;\r
dan;;\u{1b}[2J;;\r
eve;Eve\u{202e};;;\r
fay;;;Kitchen;\r
Gus Lee;;;;\r
";

/// Runs a command in the node's directory, where the files are.
fn run(api: &Api, words: &str) -> Finished {
    let words: Vec<&str> = words.split(' ').collect();
    CONCLAVE.at(&api.node.dir, &words).current_dir(&api.node.dir).execute()
}

#[test]
fn wrong_rows_are_named_by_line_and_the_others_get_links_that_work() {
    let api = Api::with_settings("admins = ['root@localhost']\n");
    let dir = &api.node.dir;
    for group in ["Garden", "Kitchen", "Sales, east"] {
        CONCLAVE.run(dir, &["group", "create", group]).success();
    }
    CONCLAVE.run(dir, &["user", "add", "old"]).success();
    run(&api, "user invite sent").success();
    fs::write(dir.join("staff.csv"), STAFF.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<u8>>()).unwrap();

    for (flags, part) in [
        ("--dry-run", "invitations: 2 new"),
        ("--out staff.csv", "not a file of links"),
        ("--out absent/links.csv", "cannot save the links"),
        ("--group Cellar", "there is no group"),
        ("--status-column Rank", "one column \"Rank\""),
    ] {
        let (succeeded, said) = run(&api, &format!("user invite --from staff.csv {flags}")).outcome();
        assert!(!succeeded && said.contains(part), "{flags}: {said}");
    }
    assert_eq!(run(&api, "user invitations").success().lines().count(), 1);

    let (_, said) = run(&api, "user invite --from staff.csv").outcome();
    expect![[r#"
        the links are in links.csv; send them privately, and then delete the file
        warning: few clients can open the links; for links that work in a browser, set `web_url` first
          staff.csv
        warning: only login name, full name, groups and mail are read, not Desk
          staff.csv
        left out: an invitation is open, but links.csv lacks its link; --renew replaces it
          line   8: sent@localhost
        left out: the account exists
          line   7: old@localhost
        refused: "Kitchen" is not one mail address
          line  14: fay@localhost
        refused: a full name must not contain the character U+202E
          line  13: eve@localhost
        refused: line 10 has the same login name
          line   9: twin@localhost
        refused: line 9 has the same login name
          line  10: twin@localhost
        refused: the login name is invalid: "Gus Lee@localhost" is not a JID: ' ' (U+0020) is not allowed before the @
          line  15
        refused: the login name is listed in `admins`; choose another, or invite this person alone
          line  11: root@localhost
        refused: there is no group "\u{1b}[2J"; create it first
          line  12: dan@localhost
        invitations: 2 new, 2 skipped, 7 refused
        conclave: not everything was accepted; see the lines that begin with "refused"
    "#]]
    .assert_eq(&said);

    let links = fs::read_to_string(dir.join("links.csv")).unwrap();
    assert_eq!(fs::metadata(dir.join("links.csv")).unwrap().permissions().mode() & 0o777, 0o600);
    assert!(links.contains("\r\n\"cy@localhost\",\"'=1+1\",\"\",\"xmpp:cy@"), "{links}");

    let stranger = RawClient::after(api.node.status().addresses.c2s[0], 1, "nobody", "unbound");
    use_link(stranger, &between(&links, "zoe@example.com\",\"", "\""), "zoe", CHOSEN);
    assert!(run(&api, "user name zoe").success().contains("Zoë <b>"));
    let groups = run(&api, "group list --account zoe").success();
    assert!(groups.contains("Garden") && groups.contains("Kitchen") && !groups.contains("Sales"), "{groups}");

    // A withdrawn link gives way to its successor.
    run(&api, &format!("user uninvite {}", between(&links, "'=1+1\",\"\",\"", "\""))).success();
    assert!(run(&api, "user invite --from staff.csv --renew").stdout.contains("invitations: 2 new, 2 skipped"));
    let links = fs::read_to_string(dir.join("links.csv")).unwrap();
    assert_eq!(links.lines().skip(1).map(|line| between(line, "\"", "@")).collect::<Vec<_>>(), ["zoe", "cy", "sent"]);
}

#[test]
fn a_preview_names_what_keeps_a_sheet_from_working() {
    let directory = MockDirectory::start(person("ann", "1"));
    let api = Api::with_settings(&directory.settings());
    let token = api.token("staff", "accounts,groups,names");
    let check = |csv: &str, status: u16, part: &str| {
        let said = api.ask("POST /v1/invitations/preview", &[&token, JSON], json!({"csv": csv}).to_string().as_bytes());
        assert!(said.status == status && said.body.contains(part), "{csv:.40}: {said:?}");
    };

    check("", 422, "no line is a header");
    check("login\n\n", 422, "no row follows the header");
    check(&format!("login\n{}", "a\n".repeat(501)), 422, "has 501 rows, but the maximum is 500");
    check("login,note\nann,a\u{b}b", 200, "belongs to a person in LDAP");

    directory.state().fault = Some(Fault::Closes);
    check("login\nann", 503, "the directory cannot say");

    for other in ["groups", "names"] {
        let token = api.token(other, &format!("accounts,{other}"));
        assert_eq!(api.ask("POST /v1/invitations/preview", &[&token, JSON], br#"{"csv": ""}"#).status, 403, "{other}");
    }
}

#[test]
fn an_import_adds_full_names_and_changes_none() {
    let api = Api::start();
    let import = |rows: &str| {
        fs::write(api.node.dir.join("staff.csv"), format!("name,password,Display name\n{rows}")).unwrap();
        run(&api, "user import staff.csv").success()
    };

    let said = import("ann,secret,Ann Lee\nbob,secret,#REF!");
    assert!(said.contains("left out: the spreadsheet has read the full name") && said.contains("2 new"), "{said}");

    import("ann,secret,Another\nbob,secret,Bob Ray");
    assert!(run(&api, "user name ann").success().contains("Ann Lee"));
    assert!(run(&api, "user name bob").success().contains("Bob Ray"));
}

#[test]
fn flags_choose_the_columns_the_statuses_and_a_group() {
    let api = Api::start();
    run(&api, "group create Garden").success();
    let sheet = "Kürzel;Rufname;Name;Weg;Stand\nal;Ann;Lee;FALSCH;da\nbr;Bob;Ray;WAHR;da\ncf;Cy;Fox;FALSCH;fort";
    fs::write(api.node.dir.join("staff.csv"), sheet).unwrap();

    let columns =
        "--login-column Kürzel --full-name-column Rufname --full-name-column Name --status-column Weg --status-column Stand";
    let invite = |flags: &str| run(&api, &format!("user invite --from staff.csv {columns} {flags}")).outcome().1;
    assert!(invite("--dry-run").contains("--active \"Weg=FALSCH\""));
    assert!(invite("--active Weg=FALSCH --active Stand=da --group Garden").contains("invitations: 1 new, 2 skipped"));

    let listed = run(&api, "user invitations").success();
    assert!(listed.contains("for al@localhost (Ann Lee)") && listed.contains("groups: 1"), "{listed}");
}
