use conclave_client::login;
use conclave_streams::clients::terms;
use conclave_streams::connection::silence::UNACKNOWLEDGED_MAX;
use conclave_streams::connection::{self, Entrance, ListenerSettings};
use conclave_xmpp::FullJid;
use socket2::SockRef;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::*;

/// No step of these tests takes longer, even on a slow machine.
const LIMIT: Duration = Duration::from_secs(20);

async fn talk(tcp: &mut TcpStream, say: &str, hear: &str) {
    tcp.write_all(say.as_bytes()).await.unwrap();
    let mut heard = String::new();
    while !heard.ends_with(hear) {
        let mut byte = [0];
        timeout(LIMIT, tcp.read_exact(&mut byte)).await.unwrap().unwrap();
        heard.push(byte[0].into());
    }
}

/// Simulating a peer that stops acknowledging needs privileges, so the test reads the socket's timeout option instead.
#[tokio::test(flavor = "multi_thread")]
async fn a_client_that_is_gone_is_noticed() {
    let (_dir, running) = lone_node().await;
    running.node.accounts.add("romeo", "password").await.unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
    let (accepted, peer) = listener.accept().await.unwrap();
    let accepted = accepted.into_std().unwrap();
    let same = accepted.try_clone().unwrap();
    let terms = ListenerSettings {
        blank_after: Duration::from_millis(50),
        ..terms(&running.node, None, Entrance::StartTls, true, running.node.new_parking())
    };
    let served = tokio::spawn(connection::serve(TcpStream::from_std(accepted).unwrap(), peer, None, Arc::new(terms)));

    for step in login::steps(&FullJid::parse("romeo@localhost/garden").unwrap(), "password") {
        talk(&mut client, &step.say, step.mark).await;
    }
    #[cfg(target_os = "linux")]
    assert_eq!(SockRef::from(&same).tcp_user_timeout().unwrap(), Some(UNACKNOWLEDGED_MAX));
    // The server sends whitespace keepalives to a silent client, so that TCP has data to acknowledge.
    talk(&mut client, "", "  ").await;
    talk(&mut client, "<iq type='get' id='p' to='localhost'><ping xmlns='urn:xmpp:ping'/></iq>", "id='p'").await;
    drop(client);
    timeout(LIMIT, served).await.unwrap().unwrap();
    running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_login_does_not_outlast_its_account() {
    let (_dir, running) = lone_node().await;
    let accounts = &running.node.accounts;
    accounts.add("romeo", "password").await.unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
    let (accepted, peer) = listener.accept().await.unwrap();
    let terms = terms(&running.node, None, Entrance::StartTls, true, running.node.new_parking());
    tokio::spawn(connection::serve(accepted, peer, None, Arc::new(terms)));

    let steps = login::steps(&FullJid::parse("romeo@localhost/garden").unwrap(), "password");
    let (bind, login) = steps.split_last().unwrap();
    for step in login {
        talk(&mut client, &step.say, step.mark).await;
    }
    accounts.delete("romeo", DeleteOptions { is_final: true, erases_files: false }, &Actor::Socket).await.unwrap();
    accounts.add("romeo", "of another person").await.unwrap();
    talk(&mut client, &bind.say, "<stream:error><not-authorized").await;
    drop(client);
    running.stop().await;
}
