use conclave_daemon::admin::operations::accounts::UserAdd;
use conclave_daemon::admin::operations::drill::{DrillBegin, DrillEnd};
use conclave_daemon::admin::operations::rooms::RoomShow;
use conclave_daemon::admin::operations::trash::TrashItems;
use conclave_daemon::admin::{AdminContext, Operation};
use tokio_rustls::rustls::RootCertStore;

use super::*;
use crate::fixtures::lone_node;

#[tokio::test(flavor = "multi_thread")]
async fn the_accounts_of_a_drill_talk_and_leave_no_trace() {
    let (_dir, running) = lone_node().await;
    let node = &running.node;
    let context = AdminContext::of_socket(&**node);
    node.accounts.add("conclave-drill-master", "password").await.unwrap();

    let begun = DrillBegin { accounts: 2 }.run(&context).await.unwrap();
    let accounts = Vec::from_iter(begun.accounts.iter().map(|account| BareJid::from_stored(account)));
    let person = |(account, nick): (&BareJid, &str)| Person { jid: account.with_resource("a").unwrap(), nick: nick.to_owned() };
    let cast = Cast {
        people: accounts.iter().zip(["A", "B"]).map(person).collect(),
        password: begun.password,
        rooms: begun.rooms.iter().map(|room| BareJid::from_stored(room)).collect(),
        entrance: Entrance { targets: vec![node.addresses.c2s[0].to_string()], roots: RootCertStore::empty() },
        patience: Duration::from_secs(20),
    };

    let mut talk = Talk::begin(cast).await.unwrap();
    talk.go_on(Duration::ZERO).await.unwrap();
    assert!(talk.settle().await.unwrap());
    assert_eq!(talk.take_findings().violation(), None);
    talk.end().await;

    let name = BareJid::of_drill(&[0; 32], "localhost").to_string();
    let refusal = UserAdd { name, password: "password".to_owned(), local: true }.run(&context).await.unwrap_err();
    assert!(refusal.text.contains("reserved for drills"), "{refusal:?}");

    let ended = DrillEnd {}.run(&context).await.unwrap();
    assert_eq!((ended.accounts, ended.rooms), (2, node.hub.shards().len()));
    assert_eq!(node.accounts.after(None, 10), [node.accounts.account("conclave-drill-master").unwrap()]);
    assert_eq!(node.accounts.meta().used_name(&accounts[0]), None);
    assert_eq!(TrashItems { temporary: true, ..TrashItems::default() }.run(&context).await.unwrap().rows, []);
    assert_eq!(RoomShow { room: begun.rooms[0].clone() }.run(&context).await.unwrap().exists, None);
    running.stop().await;
}
