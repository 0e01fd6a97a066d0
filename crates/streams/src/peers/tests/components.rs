//! One transport is a component of the other.

use conclave_xmpp::{StreamCondition, StreamError};

use super::*;

const BOT: &str = "conference.b.example";

/// A host, and a component whose first address of the host is a port that does not serve components.
async fn sites(listed: &str) -> (Site, Site) {
    let host = Site::start(with_secret(listed), LISTS_COMPONENTS);
    let (wrong, right) = (host.listen(Listener::Server).await, host.listen(Listener::Component).await);
    let toml = format!("domain = 'b.example'\naccounts = 'host'\nhost = ['{wrong}', '{right}']\nhost_secret_file = 'secret'");
    (host, Site::start(with_secret("open sesame\n"), &toml))
}

async fn connected() -> [(Site, RemoteStream); 2] {
    let (mut host, bot) = sites(&format!("{BOT} open sesame")).await;
    let (to_host, to_bot) = (bot.connect("a.example").await.unwrap(), soon(host.components.recv()).await.unwrap());
    [(host, to_bot), (bot, to_host)]
}

#[tokio::test]
async fn a_refusal_of_the_host_says_what_to_check() {
    ignore_stalls();
    sites(&format!("{BOT} another")).await.1.fails("a.example", "`host_secret_file`").await;
    sites("other.example open sesame").await.1.fails("a.example", "add a component of this name").await;
}

#[tokio::test]
async fn a_long_stanza_costs_an_error_and_a_forged_one_the_stream() {
    ignore_stalls();
    let [(mut host, to_bot), (_bot, mut to_host)] = connected().await;
    for (from, id) in [(BOT, &*"&apos;".repeat(60_000)), (BOT, "next"), ("a.example", "forged"), (BOT, "late")] {
        send(&mut to_host, from, "a.example", id).await;
    }
    host.hears(&format!("refused {BOT}")).await;
    host.hears("next").await;
    soon(to_bot.ended()).await;
    to_bot.close(None).await;
    assert!(
        soon(to_host.ended()).await.to_string().contains("the peer ended the stream with invalid-from") && host.lines.is_empty()
    );
}

#[tokio::test]
async fn a_closing_stream_is_read_until_the_remote_closes_too() {
    ignore_stalls();
    let [(mut host, to_bot), (_bot, mut to_host)] = connected().await;
    tokio::spawn(to_bot.close(Some(StreamError::new(StreamCondition::Conflict))));
    assert!(soon(to_host.ended()).await.to_string().contains("conflict"));
    send(&mut to_host, BOT, "a.example", "last").await;
    host.hears("last").await;
}

#[tokio::test]
async fn a_blocked_writer_holds_up_no_reading_and_an_abort_frees_it() {
    ignore_stalls();
    let [(mut host, mut to_bot), (_bot, mut to_host)] = connected().await;
    // After a closing tag, the remote reads no more.
    to_bot.write_all(b"</stream:stream>").await.unwrap();
    soon(to_host.ended()).await;
    let writing = tokio::spawn(async move { to_bot.write_all(&vec![b' '; 64 << 20]).await.is_ok() });
    send(&mut to_host, BOT, "a.example", "meanwhile").await;
    host.hears("meanwhile").await;
    send(&mut to_host, BOT, "a.example", "unread").await;
    assert!(!writing.is_finished());
    host.streams.abort();
    assert_eq!((soon(writing).await.unwrap(), soon(host.lines.recv()).await), (false, None));
}

#[tokio::test]
async fn an_abort_closes_a_connection_whose_stream_is_still_held() {
    ignore_stalls();
    let [(_host, to_bot), (bot, _to_host)] = connected().await;
    bot.streams.abort();
    assert_eq!(soon(to_bot.ended()).await.to_string(), "the peer closed the connection");
    bot.fails("a.example", "no longer the gateway").await;
}

#[tokio::test]
async fn a_new_secret_ends_the_old_stream_and_needs_no_restart() {
    ignore_stalls();
    let [(host, to_bot), (bot, _to_host)] = connected().await;
    std::fs::write(host.dir.path().join("secret"), format!("{BOT} new")).unwrap();
    assert!(soon(to_bot.ended()).await.to_string().contains("no longer allow"));
    std::fs::write(bot.dir.path().join("secret"), "new").unwrap();
    bot.connect("a.example").await.unwrap();
}
