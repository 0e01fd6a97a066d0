use conclave_meta::Actor;
use conclave_node::accounts::ACCOUNT_BYTES_MAX;
use conclave_xmpp::BareJid;
use expect_test::expect;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::UnixStream;

use super::operations::accounts::page_of;
use super::operations::cluster::GetClusterStatus;
use super::operations::messages::RoomSay;
use super::operations::rooms::RoomSet;
use super::operations::upkeep::GetStatus;
use super::*;
use crate::fixtures::lone_node;

/// Sends `said`, and reads until the node closes the connection.
async fn conversation(directory: &Path, said: &[u8]) -> String {
    let mut stream = UnixStream::connect(socket(directory)).await.unwrap();
    // The node may close the connection before it has taken everything.
    let _ = stream.write_all(said).await;
    let _ = stream.shutdown().await;
    let mut answers = Vec::new();
    // That resets the connection after the node's answer.
    let _ = stream.read_to_end(&mut answers).await;
    String::from_utf8(answers).unwrap()
}

#[tokio::test]
async fn every_line_is_answered_by_one() {
    let (directory, running) = lone_node().await;
    let asked = r#"{"ask":"user_add","name":"romeo","password":"secret"}
{"ask":"user_add","name":"romeo","password":"secret"}
{"ask":"user_add","name":"romeo@example.org","password":"secret"}
{"ask":"user_add","name":"juliet","password":""}
{"ask":"user_passwd","name":"juliet","password":"x"}
{"ask":"user_list"}
{"ask":"user_list","behind":"romeo@localhost"}
{"ask":"user_del","name":"romeo@localhost"}
{"ask":"user_list","behind":null}
"#;
    expect![[r#"
        {"answer":"done","account":"romeo@localhost"}
        {"answer":"refused","reason":"exists","text":"the account romeo@localhost already exists; use `conclave user passwd` to change its password"}
        {"answer":"refused","reason":"invalid","text":"romeo@example.org is not an account of this server, whose domain is localhost"}
        {"answer":"refused","reason":"invalid","text":"the password is empty"}
        {"answer":"refused","reason":"absent","text":"there is no account juliet@localhost"}
        {"answer":"accounts","accounts":["romeo@localhost"],"more":false}
        {"answer":"accounts","accounts":[],"more":false}
        {"answer":"done","account":"romeo@localhost","notes":["the account waits in the trash for 72 h, and its files stay: `conclave trash undo romeo@localhost`"]}
        {"answer":"accounts","accounts":[],"more":false}
    "#]].assert_eq(&conversation(directory.path(), asked.as_bytes()).await);
    running.stop().await;
}

#[tokio::test]
async fn what_is_no_request_is_said_and_does_no_harm() {
    let (directory, running) = lone_node().await;
    let asked = b"\n{\n\xff\n{\"ask\":\"reboot\"}\n{\"ask\":\"user_add\",\"name\":\"romeo\"}\n{\"ask\":\"user_del\",\"name\":\"romeo\",\"force\":true}\n\
        [1]\n{\"ask\":\"user_list\"}\n{\"ask\":\"sta";
    expect![[r#"
        {"answer":"refused","reason":"malformed","text":"invalid request: EOF while parsing a value at line 1 column 0"}
        {"answer":"refused","reason":"malformed","text":"invalid request: EOF while parsing an object at line 1 column 1"}
        {"answer":"refused","reason":"malformed","text":"invalid request: expected value at line 1 column 1"}
        {"answer":"refused","reason":"malformed","text":"invalid request: unknown variant `reboot`, expected one of `status`, `user_add`, `user_add_new`, `user_passwd`, `grant_admin`, `revoke_admin`, `user_del`, `user_list`, `user_lines`, `user_suspend`, `user_unsuspend`, `user_suspension`, `user_name`, `user_set_name`, `user_names`, `user_source`, `user_set_source`, `user_invite`, `user_invitations`, `user_uninvite`, `user_reset`, `user_lockout`, `preview_invitations`, `cluster_status`, `invite`, `drain`, `drain_if_safe`, `undrain`, `can_stop`, `drain_when_safe`, `linger`, `stop_waits`, `events`, `feed_read`, `backup`, `backup_with_files`, `backup_within`, `file_delete`, `log`, `reload`, `certificate_status`, `certificate_renew`, `remove`, `remove_accepting_loss`, `plan_removal`, `cancel_removal`, `upgrade`, `repair_time`, `verify`, `settings`, `set`, `compare_and_set`, `room_list`, `room_show`, `room_create`, `room_set`, `room_options`, `room_affiliations`, `room_affiliate`, `room_requests`, `room_approve`, `room_decline`, `room_occupants`, `room_mute`, `room_unmute`, `room_role`, `room_moderations`, `room_kick`, `room_say`, `room_invite`, `room_messages`, `room_message`, `room_retract`, `sender_messages`, `purge`, `room_idle`, `user_check`, `user_rooms`, `user_conversations`, `user_export`, `group_list`, `group_create`, `group_show`, `group_set`, `group_delete`, `group_add`, `group_remove`, `group_attach`, `group_detach`, `session_list`, `session_end`, `announce`, `introduce`, `audit_list`, `report_list`, `close_reports`, `reopen_reports`, `ban_add`, `ban_del`, `ban_show`, `list_bans`, `trash_list`, `trash_undo`, `trash_erase`, `token_add`, `token_list`, `token_del`, `room_destroy`, `drill_begin`, `drill_end`, `import_terms`, `import_account`, `import_direct_messages`, `export_account`, `find_unused_imports`, `import_room`, `import_messages`, `export_many`, `find_join_requests`, `export_room` at line 1 column 15"}
        {"answer":"refused","reason":"malformed","text":"invalid request: missing field `password`"}
        {"answer":"refused","reason":"malformed","text":"invalid request: unknown field `force`, expected one of `name`, `now`, `erase_files`"}
        {"answer":"refused","reason":"malformed","text":"invalid request: invalid type: integer `1`, expected variant identifier at line 1 column 2"}
        {"answer":"accounts","accounts":[],"more":false}
    "#]].assert_eq(&conversation(directory.path(), asked).await);
    running.stop().await;
}

#[tokio::test]
async fn a_line_without_end_is_not_read_to_its_end() {
    let (directory, running) = lone_node().await;
    let answers = conversation(directory.path(), &vec![b' '; 4 * LINE_BYTES_MAX]).await;
    expect![[r#"
        {"answer":"refused","reason":"malformed","text":"invalid request: a line is longer than 65536 bytes"}
    "#]]
    .assert_eq(&answers);
    let longest = format!("{}{{\"ask\":\"user_list\"}}\n", " ".repeat(LINE_BYTES_MAX - 19));
    assert_eq!(
        conversation(directory.path(), longest.as_bytes()).await,
        "{\"answer\":\"accounts\",\"accounts\":[],\"more\":false}\n"
    );
    running.stop().await;
}

/// The clock stands still, and jumps to the next deadline.
#[tokio::test(start_paused = true)]
async fn who_says_nothing_is_sent_away() {
    let (directory, running) = lone_node().await;
    let mut stream = UnixStream::connect(socket(directory.path())).await.unwrap();
    assert_eq!(stream.read(&mut [0]).await.unwrap(), 0);
    running.stop().await;
}

#[tokio::test]
async fn the_status_says_where_the_node_listens() {
    let (directory, running) = lone_node().await;
    let answer = conversation(directory.path(), b"{\"ask\":\"status\"}\n").await;
    let expected = NodeStatus {
        pid: std::process::id(),
        domain: "localhost".to_owned(),
        service_domain: "conference.localhost".to_owned(),
        addresses: running.node.addresses.clone(),
    };
    assert_eq!(GetStatus::decode_response(&answer).unwrap().unwrap(), expected);
    running.stop().await;
}

#[test]
fn a_page_of_the_longest_names_fits_a_line() {
    let name = |number: usize| BareJid::parse(&format!("{number:0>width$}@localhost", width = ACCOUNT_BYTES_MAX - 10)).unwrap();
    let accounts: Vec<BareJid> = (0..LIST_MAX + 1).map(name).collect();
    let full = page_of(&accounts);
    assert!(serde_json::to_string(&full).unwrap().len() < LINE_BYTES_MAX);
    let counted = |page: Page<String>| (page.rows.len(), page.more);
    assert_eq!(counted(full), (LIST_MAX, true));
    assert_eq!(counted(page_of(&accounts[..LIST_MAX])), (LIST_MAX, false));
}

#[tokio::test]
async fn settings_of_the_service_are_listed_and_set() {
    let (directory, running) = lone_node().await;
    let asked = r#"{"ask":"set","key":"admins","value":"b@localhost a@localhost"}
{"ask":"set","key":"rooms_max","value":"10000"}
{"ask":"set","key":"rooms_max","value":"none"}
{"ask":"set","key":"domain","value":"other.example"}
{"ask":"settings"}
"#;
    let said = conversation(directory.path(), asked.as_bytes()).await;
    let (set, listed) = said.trim_end().rsplit_once('\n').unwrap();
    assert!(listed.starts_with(r#"{"answer":"settings","settings":[{"key":"domain","value":"localhost"},"#), "{listed}");
    assert!(listed.contains(r#",{"key":"admins","value":"a@localhost b@localhost"},"#), "{listed}");
    expect![[r#"
        {"answer":"set","from":"","to":"a@localhost b@localhost"}
        {"answer":"set","from":"10000","to":"10000"}
        {"answer":"refused","reason":"invalid","text":"`rooms_max` cannot be \"none\"; it takes a number from 1 to 10000000 (rooms)"}
        {"answer":"refused","reason":"unavailable","text":"`domain` cannot be changed after the cluster is created: it is part of every account or room address"}
    "#]].assert_eq(&format!("{set}\n"));
    running.stop().await;
}

#[test]
fn a_change_is_recorded_without_its_secrets() {
    let say = RoomSay { room: "garden".to_owned(), body: Some("the key is under the mat".to_owned()), ..RoomSay::default() };
    assert_eq!(say.audit().for_actor(&Actor::Socket).as_deref(), Some("send a message to the room garden"));
    let set = RoomSet { room: "garden".to_owned(), options: [("roomsecret".to_owned(), vec!["mat".to_owned()])].into() };
    assert_eq!(set.audit().for_actor(&Actor::Socket).as_deref(), Some("set roomsecret of the room garden"));
    assert_eq!(GetClusterStatus {}.audit().for_actor(&Actor::Socket), None);
}

/// Lines that commands and nodes have exchanged: each request, and then its response. Add new ones, and change none.
const EXCHANGES: &str = include_str!("../../tests/exchanges.jsonl");

fn exchanges() -> impl Iterator<Item = (&'static str, &'static str)> {
    EXCHANGES.lines().step_by(2).zip(EXCHANGES.lines().skip(1).step_by(2))
}

pub(super) fn encode_again<R: SocketRequest>(request: &R, response: &str) -> [String; 2] {
    let response = match R::decode_response(response).unwrap() {
        Ok(output) => R::encode_output(output),
        Err(refusal) => refusal.encode(),
    };
    [request.encode().unwrap(), response.unwrap()]
}

#[test]
fn recorded_exchanges_keep_their_bytes() {
    for (request, response) in exchanges() {
        let parsed: AdminRequest = serde_json::from_str(request).unwrap();
        assert_eq!(parsed.encode_again(response), [request, response]);
    }
}

#[test]
fn every_request_has_a_recorded_output() {
    let succeeded = || exchanges().filter(|(_, response)| serde_json::from_str::<Refusal>(response).is_err());
    for name in AdminRequest::NAMES {
        let start = format!(r#"{{"ask":"{name}""#);
        assert!(succeeded().any(|(request, _)| request.starts_with(&start)), "exchanges.jsonl lacks {name}");
    }
}

#[test]
fn the_answer_to_another_request_is_an_error_even_if_its_fields_fit() {
    let error = RoomSet::decode_response(r#"{"answer":"room_destroyed","room":"a@b"}"#).unwrap_err();
    assert_eq!(error.to_string(), r#""room_destroyed" is no answer to "room_set""#);
}
