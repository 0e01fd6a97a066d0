//! The memory that an account costs while it is offline.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroUsize;
use std::time::Duration;

use conclave_xmpp::ns;
use tokio::time::{Instant, sleep};

use crate::cluster::{Clusters, MeasuredCluster, QUIET};
use crate::compare::SETTINGS;
use crate::{Result, accounts};

pub const CONTACTS: usize = 50;
/// A phone and a computer, each with the 100 prekeys that XEP-0384 recommends.
const DEVICES: [u32; 2] = [1_234_567, 7_654_321];
const PREKEYS: usize = 100;
const AVATAR_BYTES: usize = 21_000;
const OMEMO: &str = "eu.siacs.conversations.axolotl";

/// A node reads and checks all stored data when it starts.
const RESTART_MAX: Duration = Duration::from_secs(900);
const RETRY_AFTER: Duration = Duration::from_millis(500);
/// Enough accounts to have one in each shard.
const SAMPLED: usize = 100;

/// Measures each size twice: right after the writing, whose buffers the process still has, and after a restart.
pub async fn measure(clusters: &Clusters, sizes: &[NonZeroUsize]) -> Result<()> {
    let (mut cluster, items) = (clusters.start_with(1, &SETTINGS).await?, keys() + &avatar());
    sleep(QUIET).await;
    let empty = cluster.processes().resident()?;
    println!("An account has {CONTACTS} contacts and publishes {} bytes. The empty node has {empty} KiB resident.", items.len());
    let mut filled = 0;
    for size in BTreeSet::from_iter(sizes.iter().map(|size| size.get())) {
        let report = async |cluster: &MeasuredCluster, what: &str, began: Instant| {
            let seconds = began.elapsed().as_secs();
            sleep(QUIET).await;
            let now = cluster.processes().resident()?;
            let each = now.saturating_sub(empty) as f64 * 1.024 / size as f64;
            println!("{size} accounts, after {what} of {seconds} s: {now} KiB resident, {each:.1} KB an account");
            Result::Ok(())
        };
        let began = Instant::now();
        accounts::create(&cluster, filled..size).await?;
        accounts::fill(cluster.nodes[0].c2s, filled..size, |number| roster(number) + &items).await?;
        report(&cluster, "a filling", began).await?;
        let began = Instant::now();
        cluster.restart_lone_node(&SETTINGS).await?;
        await_rosters(&cluster, size.min(SAMPLED)).await?;
        report(&cluster, "a restart", began).await?;
        filled = size;
    }
    cluster.end().await
}

async fn await_rosters(cluster: &MeasuredCluster, accounts: usize) -> Result<()> {
    let began = Instant::now();
    while let Err(error) = accounts::fill(cluster.nodes[0].c2s, 0..accounts, |_| String::new()).await {
        if began.elapsed() > RESTART_MAX || cluster.processes().resident().is_err() {
            return Err(format!("the node does not serve after its restart: {error}").into());
        }
        sleep(RETRY_AFTER).await;
    }
    Ok(())
}

/// The contacts have no subscriptions. Those take no memory of their own, but four more log entries each.
fn roster(number: usize) -> String {
    let set = |item| format!("<iq type='set' id='c'><query xmlns='{}'>{item}</query></iq>", ns::ROSTER);
    (number + 1..=number + CONTACTS).map(contact).map(set).collect()
}

/// The roster item for the account with this number.
pub fn contact(number: usize) -> String {
    let name = accounts::name(number);
    format!("<item jid='{name}@localhost' name='Contact {name}'><group>Colleagues</group></item>")
}

fn keys() -> String {
    key_items().iter().map(|(node, payload)| publish(node, "current", payload)).collect()
}

/// The OMEMO payloads of an account, by their PEP nodes.
pub fn key_items() -> BTreeMap<String, String> {
    let (key, signature) = (base64(33), base64(66));
    let prekeys: String = (0..PREKEYS).map(|id| format!("<preKeyPublic preKeyId='{id}'>{key}</preKeyPublic>")).collect();
    let bundle = format!(
        "<bundle xmlns='{OMEMO}'><signedPreKeyPublic signedPreKeyId='1'>{key}</signedPreKeyPublic>\
         <signedPreKeySignature>{signature}</signedPreKeySignature><identityKey>{key}</identityKey>\
         <prekeys>{prekeys}</prekeys></bundle>"
    );
    let list = format!("<list xmlns='{OMEMO}'>{}</list>", DEVICES.map(|id| format!("<device id='{id}'/>")).concat());
    let bundles = DEVICES.map(|id| (format!("{OMEMO}.bundles:{id}"), bundle.clone()));
    bundles.into_iter().chain([(format!("{OMEMO}.devicelist"), list)]).collect()
}

fn avatar() -> String {
    let hash = "0123456789".repeat(4);
    let data = format!("<data xmlns='{}'>{}</data>", ns::AVATAR_DATA, base64(AVATAR_BYTES));
    let info = format!("<info id='{hash}' bytes='{AVATAR_BYTES}' type='image/png' width='192' height='192'/>");
    let metadata = format!("<metadata xmlns='{}'>{info}</metadata>", ns::AVATAR_METADATA);
    publish(ns::AVATAR_DATA, &hash, &data) + &publish(ns::AVATAR_METADATA, &hash, &metadata)
}

/// The content does not matter, because the server neither compresses nor shares payloads.
pub fn base64(bytes: usize) -> String {
    "QUJD".repeat(bytes / 3)
}

fn publish(node: &str, id: &str, payload: &str) -> String {
    let publish = format!("<publish node='{node}'><item id='{id}'>{payload}</item></publish>");
    format!("<iq type='set' id='p'><pubsub xmlns='{}'>{publish}</pubsub></iq>", ns::PUBSUB)
}
