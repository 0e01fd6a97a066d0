use super::*;
use crate::run::tests::lone_node;

/// The speakers share one node. That is enough to see that they enter, speak and hear.
#[tokio::test(flavor = "multi_thread")]
async fn the_three_chat() {
    let (_dir, running) = lone_node().await;
    for (account, _) in SPEAKERS {
        running.node.accounts.add(account, "password").await.unwrap();
    }
    let doors = [running.node.addresses.c2s[0]; 3];
    let ledger = Arc::new(Mutex::new(DemoLog::default()));
    let (talk, talking) = watch::channel(false);
    let mut speakers = start_speakers(&doors, &ledger, &talking).await.unwrap();
    talk.send_replace(true);
    let chatted = async {
        while ledger.locked().verdict().messages < 10 {
            sleep(LOOK_AGAIN).await;
        }
        talk.send_replace(false);
        await_silence(&ledger).await;
    };
    timeout(SOON, chatted).await.unwrap();
    let verdict = ledger.locked().verdict();
    assert!(verdict.holds() && verdict.broken.is_empty(), "{verdict}");
    assert!(speakers.try_join_next().is_none());
    speakers.shutdown().await;
    running.stop().await;
}
