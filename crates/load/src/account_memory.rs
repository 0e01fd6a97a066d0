//! The memory that an account costs while it is offline.

use std::collections::BTreeSet;
use std::num::NonZeroUsize;

use conclave_xmpp::ns;
use tokio::time::{Instant, sleep};

use crate::cluster::{Clusters, QUIET};
use crate::compare::SETTINGS;
use crate::{Result, accounts};

const CONTACTS: usize = 50;
/// A phone and a computer, each with the 100 prekeys that XEP-0384 recommends.
const DEVICES: [u32; 2] = [1_234_567, 7_654_321];
const PREKEYS: usize = 100;
const AVATAR_BYTES: usize = 21_000;
const OMEMO: &str = "eu.siacs.conversations.axolotl";

/// Also stops at half of the smallest size. The growth from there leaves out the caches and buffers, which fill only once.
pub async fn measure(clusters: &Clusters, sizes: &[NonZeroUsize]) -> Result<()> {
    let mut sizes: BTreeSet<usize> = sizes.iter().map(|size| size.get()).collect();
    sizes.extend(sizes.first().map(|smallest| smallest.div_ceil(2)));
    let (cluster, items) = (clusters.start_with(1, &SETTINGS).await?, keys() + &avatar());
    sleep(QUIET).await;
    let empty = cluster.processes().resident()?;
    println!("An account has {CONTACTS} contacts and publishes {} bytes. The empty node has {empty} KiB resident.", items.len());
    let (mut filled, mut before) = (0, empty);
    for size in sizes {
        let began = Instant::now();
        accounts::create(&cluster, filled..size).await?;
        accounts::fill(cluster.nodes[0].c2s, filled..size, |number| roster(number) + &items).await?;
        let seconds = began.elapsed().as_secs();
        sleep(QUIET).await;
        let now = cluster.processes().resident()?;
        let each = |since: u64, accounts: usize| (now as f64 - since as f64) / accounts as f64;
        let (added, of_all) = (size - filled, each(empty, size));
        println!(
            "{size} accounts: {now} KiB resident, {of_all:.1} KiB an account; the last {added} took {:.1} KiB each, and {seconds} s",
            each(before, added)
        );
        (filled, before) = (size, now);
    }
    cluster.end().await
}

/// The contacts have no subscriptions. Those take no memory of their own, but four more log entries each.
fn roster(number: usize) -> String {
    let set = |name| {
        let item = format!("<item jid='{name}@localhost' name='Contact {name}'><group>Colleagues</group></item>");
        format!("<iq type='set' id='c'><query xmlns='{}'>{item}</query></iq>", ns::ROSTER)
    };
    (number + 1..=number + CONTACTS).map(accounts::name).map(set).collect()
}

fn keys() -> String {
    let (key, signature) = (base64(33), base64(66));
    let prekeys: String = (0..PREKEYS).map(|id| format!("<preKeyPublic preKeyId='{id}'>{key}</preKeyPublic>")).collect();
    let bundle = format!(
        "<bundle xmlns='{OMEMO}'><signedPreKeyPublic signedPreKeyId='1'>{key}</signedPreKeyPublic>\
         <signedPreKeySignature>{signature}</signedPreKeySignature><identityKey>{key}</identityKey>\
         <prekeys>{prekeys}</prekeys></bundle>"
    );
    let list = format!("<list xmlns='{OMEMO}'>{}</list>", DEVICES.map(|id| format!("<device id='{id}'/>")).concat());
    let bundles = DEVICES.map(|id| publish(&format!("{OMEMO}.bundles:{id}"), "current", &bundle));
    bundles.concat() + &publish(&format!("{OMEMO}.devicelist"), "current", &list)
}

fn avatar() -> String {
    let hash = "0123456789".repeat(4);
    let data = format!("<data xmlns='{}'>{}</data>", ns::AVATAR_DATA, base64(AVATAR_BYTES));
    let info = format!("<info id='{hash}' bytes='{AVATAR_BYTES}' type='image/png' width='192' height='192'/>");
    let metadata = format!("<metadata xmlns='{}'>{info}</metadata>", ns::AVATAR_METADATA);
    publish(ns::AVATAR_DATA, &hash, &data) + &publish(ns::AVATAR_METADATA, &hash, &metadata)
}

/// The content does not matter, because the server neither compresses nor shares payloads.
fn base64(bytes: usize) -> String {
    "QUJD".repeat(bytes / 3)
}

fn publish(node: &str, id: &str, payload: &str) -> String {
    let publish = format!("<publish node='{node}'><item id='{id}'>{payload}</item></publish>");
    format!("<iq type='set' id='p'><pubsub xmlns='{}'>{publish}</pubsub></iq>", ns::PUBSUB)
}
