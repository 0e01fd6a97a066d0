use conclave_xmpp::archive::Words;
use futures_util::FutureExt;

use super::*;

async fn search(archives: &Archives, words: &str) -> Result<String, StanzaError> {
    reply(archives, Selection { words: Words::parse(words).unwrap(), ..Selection::default() }).await
}

#[tokio::test]
async fn searches_and_other_queries_do_not_wait_for_each_other() {
    let (_dir, archives) = start();
    archives.begin(7, 0);
    archives.keep(7, &[kept(4, "tea")]);

    let all_readers = archives.reading.try_acquire_many(READING_MAX as u32).unwrap();
    assert!(search(&archives, "tea").await.unwrap().contains("<body>tea"));
    drop(all_readers);

    let requester = Requester::local(room());
    let mut endless = Box::pin(archives.searching.run::<()>(&requester, std::future::pending()));
    assert!(endless.as_mut().now_or_never().is_none());
    assert_eq!(said(&archives).await.unwrap(), "tea");
}

#[tokio::test]
async fn a_search_fails_in_an_archive_with_a_gap() {
    let (_dir, archives) = start();
    archives.begin(7, 5);
    archives.keep(7, &[kept(6, "tea")]);

    assert_eq!(search(&archives, "tea").await.unwrap_err().kind, ErrorKind::Wait);
}
